//! A client's side: whom it trusts.

use crate::certificate::certificates;
use crate::crypto::{algorithms, check_dates, provider, signature_methods};
use crate::{CertificateError, ClientStream, buffered};
use esker_env::{Disk, read_file};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, Error, RootCertStore, SignatureScheme};
use std::borrow::Cow;
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

/// A bundle of all authorities of the world has a fifth of this.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Why nobody can be trusted.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// The file with authorities is of no use.
    #[error(transparent)]
    File(#[from] CertificateError),
    /// The system has none.
    #[error("this system has no certificates of authorities, so name a file with those to trust{0}")]
    NoneKnown(String),
    /// None of them can be used.
    #[error("none of the certificates can be used: {0}")]
    Unusable(String),
}

/// What a client speaks TLS with.
#[derive(Clone)]
pub struct ClientTls {
    connector: TlsConnector,
    /// Where users name the certificates to trust, if errors should say so.
    setting: Option<&'static str>,
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientTls")
    }
}

impl ClientTls {
    /// Trusts the certificates in a PEM file and what they signed, or without a file the authorities that the system knows.
    ///
    /// # Errors
    /// There is nobody to trust.
    pub fn trusting(file: Option<&Path>, disk: &dyn Disk) -> Result<ClientTls, TrustError> {
        let named = match file {
            Some(file) => named_by(file, disk)?,
            None => Vec::new(),
        };
        ClientTls::trusting_named(named)
    }

    /// As [`ClientTls::trusting`], with the file's text instead of its path.
    ///
    /// # Errors
    /// There is nobody to trust.
    pub fn trusting_pem(pem: Option<&str>) -> Result<ClientTls, TrustError> {
        let named = pem.map(|pem| certificates(Path::new("the CA file"), pem.as_bytes())).transpose()?;
        ClientTls::trusting_named(named.unwrap_or_default())
    }

    fn trusting_named(named: Vec<CertificateDer<'static>>) -> Result<ClientTls, TrustError> {
        let mut roots = RootCertStore::empty();
        if named.is_empty() {
            let found = rustls_native_certs::load_native_certs();
            if roots.add_parsable_certificates(found.certs).0 == 0 {
                let why = found.errors.first().map(|error| format!(": {error}"));
                return Err(TrustError::NoneKnown(why.unwrap_or_default()));
            }
        }
        for certificate in &named {
            roots.add(certificate.clone()).map_err(|error| TrustError::Unusable(error.to_string()))?;
        }
        Ok(ClientTls::with(Trust { roots, named, thumbprints: Vec::new() }))
    }

    /// Trusts the system's authorities, if it has any, and those certificates of a server's chain whose SHA-1 digest is listed in
    /// lower-case hex. The first call reads files.
    pub fn trusting_thumbprints(thumbprints: Vec<String>) -> ClientTls {
        static SYSTEM: LazyLock<RootCertStore> = LazyLock::new(|| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            roots
        });
        ClientTls::with(Trust { roots: SYSTEM.clone(), named: Vec::new(), thumbprints })
    }

    fn with(trust: Trust) -> ClientTls {
        let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let mut config = config
            .expect("the provider has ciphers for TLS 1.2 and 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(trust))
            .with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        ClientTls { connector: Arc::new(config).into(), setting: None }
    }

    /// The same client, which offers these protocols instead, the preferred one first.
    #[must_use]
    pub fn speaking(self, protocols: &[&str]) -> ClientTls {
        let mut config = ClientConfig::clone(self.connector.config());
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.as_bytes().to_vec()).collect();
        ClientTls { connector: Arc::new(config).into(), ..self }
    }

    /// The configuration, for libraries that open their own connections.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(self.connector.config())
    }

    /// Does the handshake with a server, which must have a certificate for `host`: a name, or an address without brackets. The
    /// caller sets the deadline.
    ///
    /// # Errors
    /// The server speaks no TLS, or is not trusted.
    pub async fn connect<S>(&self, host: &str, stream: S) -> io::Result<ClientStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let host = ServerName::try_from(host.to_owned());
        let host = host.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        self.connector.connect(host, buffered(stream)).await.map_err(|error| match self.setting {
            Some(setting) if has_unknown_issuer(&error) => io::Error::new(
                error.kind(),
                format!("{error}; to trust this certificate, name a PEM file with it or its CA in {setting}"),
            ),
            _ => error,
        })
    }

    /// The same, with errors that tell the user which setting names further certificates to trust.
    #[must_use]
    pub fn configured_by(self, setting: &'static str) -> ClientTls {
        ClientTls { setting: Some(setting), ..self }
    }
}

/// Whether a handshake failed for lack of trust. `Other` is how a self-signed certificate fails that calls itself a CA.
fn has_unknown_issuer(error: &io::Error) -> bool {
    use rustls::CertificateError::{BadSignature, Other, UnknownIssuer};
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
    matches!(cause, Some(Error::InvalidCertificate(UnknownIssuer | BadSignature | Other(_))))
}

pub(crate) fn named_by(
    file: &Path,
    disk: &dyn Disk,
) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let text = read_file(disk, file, FILE_BYTES_MAX)?;
    certificates(file, &text.ok_or_else(|| CertificateError::Missing(file.to_owned()))?)
}

/// Trusts what leads to an authority, and a certificate that is itself named. A self-signed one, as people make them by hand,
/// mostly says that it is an authority, which a server's must not.
#[derive(Debug)]
struct Trust {
    roots: RootCertStore,
    named: Vec<CertificateDer<'static>>,
    thumbprints: Vec<String>,
}

impl Trust {
    fn has_thumbprint(&self, certificate: &CertificateDer<'_>) -> bool {
        self.thumbprints.contains(&hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, certificate)))
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(shown)?;
        if self.named.iter().any(|named| named == shown) || self.has_thumbprint(shown) {
            check_dates(shown, now)?;
        } else {
            // Anybody can send a listed certificate along, so it counts only if it signed the chain.
            let mut roots = Cow::Borrowed(&self.roots);
            for listed in intermediates.iter().filter(|certificate| self.has_thumbprint(certificate)) {
                roots.to_mut().add(listed.clone())?;
            }
            verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, now, algorithms().all)?;
        }
        verify_server_name(&parsed, host)?;
        Ok(ServerCertVerified::assertion())
    }

    signature_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}
