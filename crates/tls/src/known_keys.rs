//! Whom a process lets in that shares a secret with others: who has a key that follows from it.

use crate::Pki;
use crate::crypto::{algorithms, signature_methods};
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DistinguishedName, Error, SignatureScheme};

/// Lets in who has one of these keys, whatever else its certificate says, or a valid certificate of the PKI.
#[derive(Debug)]
pub(crate) struct KnownKeys {
    pub(crate) keys: Vec<SubjectPublicKeyInfoDer<'static>>,
    pub(crate) pki: Option<Pki>,
}

impl KnownKeys {
    fn schemes(&self) -> Vec<SignatureScheme> {
        if self.pki.is_some() { algorithms().supported_schemes() } else { vec![SignatureScheme::ED25519] }
    }

    fn check(&self, shown: &CertificateDer<'_>) -> Result<(), Error> {
        let key = ParsedCertificate::try_from(shown)?.subject_public_key_info();
        match self.keys.contains(&key) {
            true => Ok(()),
            false => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }
}

impl ServerCertVerifier for KnownKeys {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match (self.check(shown), &self.pki) {
            (Err(_), Some(pki)) => pki.servers.verify_server_cert(shown, intermediates, host, ocsp, now),
            (known, _) => known.map(|()| ServerCertVerified::assertion()),
        }
    }

    signature_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }
}

impl ClientCertVerifier for KnownKeys {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match (self.check(shown), &self.pki) {
            (Err(_), Some(pki)) => pki.clients.verify_client_cert(shown, intermediates, now),
            (known, _) => known.map(|()| ClientCertVerified::assertion()),
        }
    }

    signature_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }
}
