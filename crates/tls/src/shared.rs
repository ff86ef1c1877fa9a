//! Mutual TLS among processes that share a secret. No files, no dates: from the secret each derives the same key pair, and
//! lets in whoever has it. Certificates of a [`Pki`] can take the place of that key pair.

use crate::crypto::provider;
use crate::known_keys::KnownKeys;
use crate::self_signed::self_signed;
use crate::server::Shown;
use crate::{ClientStream, Pki, PkiMode, ServerStream, buffered};
use rustls::client::Resumption;
use rustls::pki_types::{PrivatePkcs8KeyDer, ServerName};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::version::TLS13;
use rustls::{AlertDescription, CertificateError, ClientConfig, Error, PeerIncompatible, ServerConfig};
use std::fmt;
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Keeps these keys apart from all others that follow from the same secret.
const SALT: &[u8] = b"esker/node-tls/1";
/// Strangers can test guesses of the secret against the public key, so each is to cost them 16 MiB and a twentieth of a second.
/// More would make every command of operators slow. All processes of a cluster must agree on it.
const SCRYPT: (u8, u32, u32) = (14, 8, 1);
/// What stands before the 32 bytes of an Ed25519 key in PKCS #8.
const PKCS8_HEAD: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// How much is encrypted before it is written: a whole piece of a blob, which then takes one system call.
const UNSENT_BYTES_MAX: usize = 272 << 10;

/// What a process speaks TLS with among those that share its secret.
#[derive(Clone)]
pub struct SharedKeyTls {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
}

impl fmt::Debug for SharedKeyTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedKeyTls")
    }
}

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub enum MeetError {
    /// The other side has another secret.
    #[error("the other side has another secret")]
    OtherSecret,
    /// One side does not accept the other's certificate, or wants one and gets none.
    #[error("the two sides don't accept each other's certificates (cluster_tls_cert, cluster_tls_ca): {0}")]
    Certificate(io::Error),
    /// It hung up. So does whoever speaks no TLS.
    #[error("the other side hung up: {0}")]
    HungUp(io::Error),
    /// Something else broke.
    #[error(transparent)]
    Broken(io::Error),
}

impl From<io::Error> for MeetError {
    fn from(error: io::Error) -> MeetError {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
        match (cause, error.kind()) {
            (
                Some(
                    Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)
                    | Error::AlertReceived(AlertDescription::AccessDenied),
                ),
                _,
            ) => MeetError::OtherSecret,
            (Some(cause), _) if is_about_certificates(cause) => MeetError::Certificate(error),
            (
                _,
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe,
            ) => MeetError::HungUp(error),
            _ => MeetError::Broken(error),
        }
    }
}

fn is_about_certificates(error: &Error) -> bool {
    use AlertDescription::{
        BadCertificate, CertificateExpired, HandshakeFailure, UnknownCA, UnsupportedCertificate,
    };
    matches!(
        error,
        Error::InvalidCertificate(_)
            | Error::NoCertificatesPresented
            | Error::PeerIncompatible(PeerIncompatible::NoSignatureSchemesInCommon)
            | Error::AlertReceived(
                BadCertificate | CertificateExpired | HandshakeFailure | UnknownCA | UnsupportedCertificate
            )
    )
}

impl SharedKeyTls {
    /// Derives the keys, which takes a twentieth of a second of a processor for each secret. Who has `accepted` is let in, too.
    ///
    /// # Panics
    /// Never: every secret gives a key.
    pub fn derive(secret: &[u8], accepted: Option<&[u8]>, pki: Option<&Pki>) -> SharedKeyTls {
        let own = key_pair(secret);
        let public = |key: &dyn SigningKey| {
            key.public_key().expect("an Ed25519 key tells its public half").into_owned()
        };
        let mut keys = vec![public(&*own)];
        keys.extend(accepted.map(|secret| public(&*key_pair(secret))));
        let certificate = self_signed(&*own, &keys[0]);
        let shown = match pki.filter(|pki| pki.mode != PkiMode::Accept) {
            Some(pki) => pki.own.shown(),
            None => Shown::new(CertifiedKey::new(vec![certificate], own)),
        };
        if pki.is_some_and(|pki| pki.mode == PkiMode::Require) {
            keys.clear();
        }
        let known = Arc::new(KnownKeys { keys, pki: pki.cloned() });

        let server = ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13]);
        let mut server = server
            .expect("the provider has ciphers for TLS 1.3")
            .with_client_cert_verifier(Arc::clone(&known) as _)
            .with_cert_resolver(Arc::clone(&shown) as _);
        // Connections last. Each proves the secret anew.
        server.send_tls13_tickets = 0;
        let client = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&TLS13]);
        let mut client = client
            .expect("the provider has ciphers for TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(known)
            .with_client_cert_resolver(shown);
        client.resumption = Resumption::disabled();
        client.enable_sni = false;
        SharedKeyTls { acceptor: Arc::new(server).into(), connector: Arc::new(client).into() }
    }

    /// Answers a handshake. The caller sets the deadline.
    ///
    /// # Errors
    /// The other side has not proved a secret that is known here.
    pub async fn accept<S>(&self, stream: S) -> Result<ServerStream<S>, MeetError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        Ok(self
            .acceptor
            .accept_with(buffered(stream), |tls| tls.set_buffer_limit(Some(UNSENT_BYTES_MAX)))
            .await?)
    }

    /// Begins a handshake with `host`: a name, or an address without brackets. The caller sets the deadline.
    ///
    /// # Errors
    /// The other side has not proved a secret that is known here.
    pub async fn connect<S>(&self, host: &str, stream: S) -> Result<ClientStream<S>, MeetError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        // Only certificates of a PKI have names. A host that none could name is still reached with the secret's key.
        let nameless = |_| ServerName::try_from("esker.invalid").expect("it is a valid name");
        let name = ServerName::try_from(host.to_owned()).unwrap_or_else(nameless);
        Ok(self
            .connector
            .connect_with(name, buffered(stream), |tls| tls.set_buffer_limit(Some(UNSENT_BYTES_MAX)))
            .await?)
    }
}

fn key_pair(secret: &[u8]) -> Arc<dyn SigningKey> {
    let (log_n, r, p) = SCRYPT;
    let params = scrypt::Params::new(log_n, r, p).expect("they are in range");
    let mut key = PKCS8_HEAD.to_vec();
    key.resize(PKCS8_HEAD.len() + 32, 0);
    scrypt::scrypt(secret, SALT, &params, &mut key[PKCS8_HEAD.len()..]).expect("the length is in range");
    let key = provider().key_provider.load_private_key(PrivatePkcs8KeyDer::from(key).into());
    key.expect("all 32 bytes are an Ed25519 key")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    async fn meet(
        client: &SharedKeyTls,
        server: &SharedKeyTls,
    ) -> (Result<(), MeetError>, Result<(), MeetError>) {
        let (near, far) = tokio::io::duplex(1 << 16);
        let asking = async {
            let mut stream = client.connect("localhost", near).await?;
            stream.write_all(b"ping").await?;
            stream.read_exact(&mut [0; 4]).await?;
            Ok(())
        };
        let answering = async {
            let mut stream = server.accept(far).await?;
            stream.read_exact(&mut [0; 4]).await?;
            stream.write_all(b"pong").await?;
            Ok(())
        };
        tokio::join!(asking, answering)
    }

    #[tokio::test]
    async fn only_who_knows_the_secret_or_an_accepted_one_gets_through() {
        let (old, new) = (b"the old secret..", b"the new secret..");
        let [only_old, both, swapped, only_new] = [
            SharedKeyTls::derive(old, None, None),
            SharedKeyTls::derive(old, Some(new), None),
            SharedKeyTls::derive(new, Some(old), None),
            SharedKeyTls::derive(new, None, None),
        ];
        // Neighbours in this order are in a cluster at once while its secret is changed.
        for (one, other) in
            [(&only_old, &only_old), (&only_old, &both), (&both, &swapped), (&swapped, &only_new)]
        {
            for (client, server) in [(one, other), (other, one)] {
                let met = meet(client, server).await;
                assert!(matches!(met, (Ok(()), Ok(()))), "{met:?}");
            }
        }
        for (client, server) in
            [(&only_old, &only_new), (&only_new, &only_old), (&only_old, &swapped), (&swapped, &only_old)]
        {
            let met = meet(client, server).await;
            assert!(matches!(met, (Err(MeetError::OtherSecret), Err(MeetError::OtherSecret))), "{met:?}");
        }
    }

    fn with_certificate(mode: PkiMode) -> SharedKeyTls {
        let data = std::path::Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/testdata"));
        let own = crate::CertificateFiles { chain: data.join("server.pem"), key: data.join("server.key") };
        let files = crate::PkiFiles { own, authorities: data.join("authority.pem"), mode };
        let pki = Pki::open(&files, Arc::new(esker_env::OsDisk), Arc::new(esker_env::SystemClock::new()));
        SharedKeyTls::derive(b"secret", None, Some(&pki.unwrap()))
    }

    #[tokio::test]
    async fn only_neighbours_on_the_way_to_certificates_work_together() {
        let mut steps = vec![SharedKeyTls::derive(b"secret", None, None)];
        steps.extend([PkiMode::Accept, PkiMode::Use, PkiMode::Require].map(with_certificate));
        for (from, client) in steps.iter().enumerate() {
            for (to, server) in steps.iter().enumerate() {
                let met = meet(client, server).await;
                match from.abs_diff(to) {
                    0 | 1 => assert!(matches!(met, (Ok(()), Ok(()))), "{from} to {to}: {met:?}"),
                    _ => assert!(
                        matches!(met, (Err(_), Err(MeetError::Certificate(_)))),
                        "{from} to {to}: {met:?}"
                    ),
                }
            }
        }
    }

    #[tokio::test]
    async fn a_certificate_must_name_the_host_that_is_called() {
        let (tls, (near, far)) = (with_certificate(PkiMode::Require), tokio::io::duplex(1 << 16));
        let (called, _) = tokio::join!(tls.connect("other.test", near), tls.accept(far));
        assert!(matches!(called, Err(MeetError::Certificate(_))));
    }

    #[tokio::test]
    async fn who_speaks_no_tls_hangs_up() {
        let tls = SharedKeyTls::derive(b"the secret of all tests", None, None);
        let (near, far) = tokio::io::duplex(1 << 16);
        drop(far);
        assert!(matches!(tls.connect("localhost", near).await, Err(MeetError::HungUp(_))));
    }

    /// Nodes of different releases have to derive the same.
    #[test]
    fn the_key_of_a_known_secret_never_changes() {
        let key = key_pair(b"0123456789abcdef");
        let public = key.public_key().unwrap();
        let text: String = public.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            text,
            "302a300506032b65700321003d7ada2dc56765509a0891705d474d3469e2595b9c36af2f6d759361dd172129"
        );
    }
}
