//! Where the certificates are: that of S3 and the console, and those between nodes.

use super::{Settings, SettingsError, SettingsSource, invalid};
use esker_env::{Clock, Disk};
use esker_tls::{CertificateError, CertificateFiles, PkiFiles, PkiMode, ServerTls};
use std::path::PathBuf;
use std::sync::Arc;

pub(super) fn files(
    chain: Option<PathBuf>,
    key: Option<PathBuf>,
) -> Result<Option<CertificateFiles>, SettingsError> {
    match (chain, key) {
        (None, None) => Ok(None),
        (Some(chain), Some(key)) => Ok(Some(CertificateFiles { chain, key })),
        (Some(_), None) => Err(invalid("tls_key", "missing, but tls_cert is given")),
        (None, Some(_)) => Err(invalid("tls_cert", "missing, but tls_key is given")),
    }
}

/// The certificates between nodes, if there are to be any.
pub(super) fn pki(given: &SettingsSource) -> Result<Option<PkiFiles>, SettingsError> {
    let files = [
        ("cluster_tls_cert", &given.cluster_tls_cert),
        ("cluster_tls_key", &given.cluster_tls_key),
        ("cluster_tls_ca", &given.cluster_tls_ca),
    ];
    let mode = match given.cluster_tls_mode.as_deref() {
        None if files.iter().all(|(_, file)| file.is_none()) => return Ok(None),
        Some("accept") => PkiMode::Accept,
        Some("use") => PkiMode::Use,
        Some("require") | None => PkiMode::Require,
        Some(_) => return Err(invalid("cluster_tls_mode", "must be accept, use or require")),
    };
    let missing =
        "missing: certificates between nodes need cluster_tls_cert, cluster_tls_key and cluster_tls_ca";
    let [chain, key, authorities] =
        files.map(|(name, file)| file.clone().ok_or_else(|| invalid(name, missing)));
    Ok(Some(PkiFiles { own: CertificateFiles { chain: chain?, key: key? }, authorities: authorities?, mode }))
}

impl Settings {
    /// Reads the certificate, if there is to be one.
    pub(crate) fn server_tls(
        &self,
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
    ) -> Result<Option<ServerTls>, CertificateError> {
        self.tls.clone().map(|files| ServerTls::open(files, disk, clock)).transpose()
    }
}
