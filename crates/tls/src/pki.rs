//! Certificates of an organisation's own authority between nodes, in place of the keys that follow from the cluster's secret.

use crate::certificate::malformed;
use crate::client::named_by;
use crate::crypto::{provider, unix_time};
use crate::{CertificateError, CertificateFiles, ServerTls};
use esker_env::{Clock, Disk};
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use std::path::PathBuf;
use std::sync::Arc;

/// How far a process has moved to certificates. Neighbouring modes work together, so a running cluster can move node by node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PkiMode {
    /// Shows the secret's key, and accepts certificates as well.
    Accept,
    /// Shows its certificate, and accepts the secret's key as well.
    Use,
    /// Shows and accepts certificates only.
    Require,
}

/// Where the certificates are, and how they are used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PkiFiles {
    /// The process's own, as a server and as a client.
    pub own: CertificateFiles,
    /// PEM: the authorities that sign for nodes and operators.
    pub authorities: PathBuf,
    /// What is shown and accepted.
    pub mode: PkiMode,
}

/// A process's certificate, and the authorities that it trusts.
#[derive(Clone, Debug)]
pub struct Pki {
    /// The certificate, for whoever lets it follow its files.
    pub own: ServerTls,
    /// What is shown and accepted.
    pub mode: PkiMode,
    pub(crate) servers: Arc<WebPkiServerVerifier>,
    pub(crate) clients: Arc<dyn ClientCertVerifier>,
}

impl Pki {
    /// Reads the files.
    ///
    /// # Errors
    /// One can't be used, or a process with the same authorities would refuse this one's calls.
    pub fn open(
        files: &PkiFiles,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
    ) -> Result<Pki, CertificateError> {
        let unusable = |why: &dyn std::fmt::Display| malformed(&files.authorities, why);
        let mut roots = RootCertStore::empty();
        for authority in named_by(&files.authorities, &*disk)? {
            roots.add(authority).map_err(|error| unusable(&error))?;
        }
        let roots = Arc::new(roots);
        let servers = WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), provider()).build();
        let servers = servers.map_err(|error| unusable(&error))?;
        let clients = WebPkiClientVerifier::builder_with_provider(roots, provider()).build();
        let clients = clients.map_err(|error| unusable(&error))?;

        let now = unix_time(clock.now());
        let own = ServerTls::open(files.own.clone(), disk, clock)?;
        if let Some((first, rest)) = own.shown().current().cert.split_first() {
            clients.verify_client_cert(first, rest, now).map_err(|error| {
                let why =
                    format!("nodes that trust {} would refuse it: {error}", files.authorities.display());
                malformed(&files.own.chain, &why)
            })?;
        }
        Ok(Pki { own, mode: files.mode, servers, clients })
    }
}
