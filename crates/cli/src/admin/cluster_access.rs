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
const BY_KEYS: &str = "To ask the S3 port with your keys, give its URL: --endpoint http://HOST:9000";

/// What every command takes.
#[derive(Args, Clone)]
pub struct ClusterAccess {
    /// The S3 address as a URL, asked with your keys; or a node's --cluster-address, asked with the cluster's secret
    #[arg(long, global = true, env = "ESKER_ENDPOINT", value_name = "URL|HOST:PORT")]
    endpoint: Option<String>,

    /// This machine's own node, if no other is named
    #[arg(long, global = true, env = "ESKER_CLUSTER_ADDRESS", hide = true)]
    cluster_address: Option<String>,

    #[command(flatten)]
    pub(super) secrets: SecretArgs,

    #[command(flatten)]
    pub(super) common: CommonArgs,
}

impl ClusterAccess {
    /// Takes a URL in `--endpoint` as the S3 address. The cluster port has no scheme.
    fn resolve_url(&mut self) -> Result<(), Error> {
        let connection = &mut self.common.connection;
        if let Some(url) = self.endpoint.take_if(|it| it.contains("://") && connection.endpoint_url.is_none())
        {
            // Other commands ignore the variable, and would act on another store than this one.
            if std::env::var("ESKER_ENDPOINT").is_ok_and(|exported| exported == url) {
                let why = "ESKER_ENDPOINT names a cluster port, as HOST:PORT; export the S3 address as AWS_ENDPOINT_URL instead";
                return Err(Error::Usage(why.to_owned()));
            }
            connection.endpoint_url = Some(url);
        }
        if connection.names_store() && self.endpoint.is_some() {
            let why = "--profile and --endpoint-url can't be combined with --endpoint HOST:PORT or ESKER_ENDPOINT; name the store once";
            return Err(Error::Usage(why.to_owned()));
        }
        Ok(())
    }

    /// The S3 port, for what only a gateway can do.
    pub(super) fn gateway(mut self) -> Result<S3Port, Error> {
        self.resolve_url()?;
        if let Some(endpoint) = &self.endpoint {
            return Err(Error::Usage(format!(
                "only the S3 port answers this command, and {endpoint} in --endpoint or ESKER_ENDPOINT means a cluster port. {BY_KEYS}"
            )));
        }
        Ok(S3Port(self.common.connection.client()?))
    }

    fn connect_by_keys(self) -> Result<Session, Error> {
        let client =
            self.common.connection.client().map_err(|why| Error::Usage(format!("{why}. {BY_SECRET}")))?;
        let (endpoint, gateway) = (client.endpoint(), Some(client.clone()));
        Ok(Session { endpoint, control: Arc::new(S3Port(client)), others: None, gateway })
    }

    pub(super) fn connect(mut self, host: &Host) -> Result<Session, Error> {
        let usage = |error: &dyn std::fmt::Display| Error::Usage(error.to_string());
        self.resolve_url()?;
        // Before the node's files are read, which this user may not be allowed to do.
        if self.common.connection.names_store() {
            return self.connect_by_keys();
        }
        let found = (host.cluster_credentials)(self.secrets.clone()).map_err(Error::Usage)?;
        if found.secret.is_none() && self.endpoint.is_none() {
            return self.connect_by_keys();
        }
        // No fallback to AWS_ENDPOINT_URL, which may be another store than the secret's.
        let endpoint = self.endpoint.or(self.cluster_address).or(found.address).ok_or_else(|| {
            usage(&format!("a cluster's secret is set, so name a node of the cluster with --endpoint HOST:PORT. {BY_KEYS}"))
        })?;
        let missing = format!(
            "the cluster's secret is missing: give --cluster-secret-file, or set ESKER_CLUSTER_SECRET. {BY_KEYS}"
        );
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
