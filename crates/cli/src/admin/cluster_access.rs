//! How an operator's command reaches the cluster: the address of a node and the cluster's secret; or, without a secret, the S3
//! port and an account's keys.

use super::Session;
use super::s3_port::S3Port;
use crate::Error;
use crate::context::CommonArgs;
use crate::host::{Host, SecretArgs};
use clap::Args;
use esker_env::{OsDisk, SystemClock};
use esker_rpc::Control;
use esker_rpc::grpc::RemoteControl;
use esker_rpc::transport::{ClusterCell, Identity, Network, NodeTls, TlsConnect};
use esker_tls::Pki;
use esker_types::NodeId;
use std::sync::Arc;
use tokio::runtime::Handle;

const BY_SECRET: &str = "Or ask a cluster by its secret: --endpoint HOST:PORT and --cluster-secret-file FILE";

/// What every command takes.
#[derive(Args, Clone)]
pub struct ClusterAccess {
    /// The cluster port of any node: its --cluster-address, usually 9100
    #[arg(long, global = true, env = "ESKER_ENDPOINT", value_name = "HOST:PORT")]
    endpoint: Option<String>,

    /// This machine's own node, if no other is named
    #[arg(long, global = true, env = "ESKER_CLUSTER_ADDRESS", hide = true)]
    cluster_address: Option<String>,

    #[command(flatten)]
    secrets: SecretArgs,

    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl ClusterAccess {
    /// The S3 port, for what only a gateway can do.
    pub(super) fn gateway(self) -> Result<S3Port, Error> {
        if self.endpoint.is_some() {
            let why = "this command asks a gateway's S3 port (AWS_ENDPOINT_URL): leave out --endpoint and ESKER_ENDPOINT";
            return Err(Error::Usage(why.to_owned()));
        }
        Ok(S3Port(self.common.connection.client()?))
    }

    pub(super) fn connect(self, host: &Host) -> Result<Session, Error> {
        let usage = |error: &dyn std::fmt::Display| Error::Usage(error.to_string());
        let found = (host.cluster_credentials)(self.secrets).map_err(Error::Usage)?;
        if self.common.connection.names_store() && self.endpoint.is_some() {
            return Err(usage(
                &"--profile and --endpoint-url can't be combined with --endpoint or ESKER_ENDPOINT",
            ));
        }
        if self.common.connection.names_store() || (found.secret.is_none() && self.endpoint.is_none()) {
            let port = self
                .common
                .connection
                .client()
                .map(S3Port)
                .map_err(|why| Error::Usage(format!("{why}. {BY_SECRET}")))?;
            let (endpoint, gateway) = (port.0.endpoint(), Some(port.0.clone()));
            return Ok(Session { endpoint, control: Arc::new(port), others: None, gateway });
        }
        let endpoint = self.endpoint.clone().or(self.cluster_address.clone()).or(found.address);
        let endpoint =
            endpoint.ok_or_else(|| usage(&"name a node of the cluster with --endpoint HOST:PORT"))?;
        let missing = "the cluster's secret is missing: give --cluster-secret-file, or set ESKER_CLUSTER_SECRET. Without --endpoint \
                       the S3 port is asked (AWS_ENDPOINT_URL), with your keys";
        let secret = found.secret.ok_or_else(|| usage(&missing))?;
        found
            .warnings
            .iter()
            .for_each(|warning| crate::terminal::note(&format!("esker: warning: {warning}")));
        let pki = found.pki.map(|files| Pki::open(&files, Arc::new(OsDisk), Arc::new(SystemClock::new())));
        let pki = pki.transpose().map_err(|error| usage(&error))?;
        // A node that has yet to be upgraded is called without TLS.
        let connect = TlsConnect(NodeTls::with_pki(&secret, pki.as_ref()));
        let identity = Identity {
            secret,
            // An operator's tool is no node, and belongs to no cluster.
            node: NodeId(0),
            cluster: ClusterCell::default(),
            clock: Arc::new(SystemClock::new()),
        };
        let others = Network::new(identity, Arc::new(connect), Handle::current());
        let control = control_at(&others, &endpoint).map_err(Error::Usage)?;
        Ok(Session { endpoint, control, others: Some(others), gateway: None })
    }
}

/// Whichever node listens at an address.
pub(super) fn control_at(network: &Network, address: &str) -> Result<Arc<dyn Control>, String> {
    let control = RemoteControl::new(network, NodeId(0), address).map_err(|error| error.to_string())?;
    Ok(Arc::new(control))
}
