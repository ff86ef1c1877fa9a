//! The one choice of cryptography.

use esker_types::Timestamp;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, CipherSuite, Error, RootCertStore};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// What everything here computes with.
#[expect(
    deprecated,
    reason = "it has no post-quantum key exchange, but what has takes more than a minute longer to compile"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: OnceLock<Arc<CryptoProvider>> = OnceLock::new();
    Arc::clone(PROVIDER.get_or_init(|| {
        let mut provider = rustls::crypto::ring::default_provider();
        // It takes a quarter less time than AES-256, and is as strong as the key exchange. Servers follow the client's order.
        provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
        Arc::new(provider)
    }))
}

pub(crate) fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

/// The methods that check a handshake's signature, which rustls requires of every verifier of certificates.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            shown: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            rustls::crypto::verify_tls12_signature(message, shown, signed, &$crate::crypto::algorithms())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            shown: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            rustls::crypto::verify_tls13_signature(message, shown, signed, &$crate::crypto::algorithms())
        }
    };
}
pub(crate) use signature_methods;

pub(crate) fn unix_time(now: Timestamp) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(now.seconds()))
}

/// Whether a certificate is valid at a time, whoever signed it.
///
/// # Errors
/// It is not valid yet, or not any more, or no certificate.
pub(crate) fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), Error> {
    let algorithms = algorithms().all;
    let parsed = ParsedCertificate::try_from(certificate)?;
    // Dates are looked at first. Without authorities, everything else ends in an error that is of no interest.
    let nobody = RootCertStore::empty();
    match verify_server_cert_signed_by_trust_anchor(&parsed, &nobody, &[], now, algorithms) {
        Err(Error::InvalidCertificate(
            why @ (CertificateError::Expired
            | CertificateError::ExpiredContext { .. }
            | CertificateError::NotValidYet
            | CertificateError::NotValidYetContext { .. }),
        )) => Err(why.into()),
        _ => Ok(()),
    }
}

/// When a certificate expires. rustls tells that only in an error, so it is asked about the end of time.
pub(crate) fn expiry(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    match check_dates(certificate, UnixTime::since_unix_epoch(Duration::MAX)) {
        Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            Some(Timestamp::from_millis(not_after.as_secs() * 1000))
        }
        _ => None,
    }
}
