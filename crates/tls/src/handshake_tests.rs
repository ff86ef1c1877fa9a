//! Servers and clients of ours that meet.

use crate::{CertificateError, CertificateFiles, ClientTls, Renewal, ServerTls};
use esker_env::{ManualClock, OsDisk, Permissions, SystemClock, write_atomically};
use esker_types::Timestamp;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

fn data(name: &str) -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/testdata")).join(name)
}

fn serving(chain: PathBuf, key: PathBuf) -> ServerTls {
    let files = CertificateFiles { chain, key };
    ServerTls::open(files, Arc::new(OsDisk), Arc::new(SystemClock::new())).unwrap()
}

/// What a client that trusts `file` gets from the server.
async fn meet(server: &ServerTls, file: &str, host: &str) -> io::Result<String> {
    let (near, far) = tokio::io::duplex(1 << 16);
    let server = server.clone();
    let answering = tokio::spawn(async move {
        let mut stream = server.accept(near).await?;
        stream.write_all(b"hello").await?;
        stream.shutdown().await
    });
    let trust = ClientTls::trusting(Some(&data(file)), &OsDisk).unwrap();
    let mut heard = String::new();
    trust.connect(host, far).await?.read_to_string(&mut heard).await?;
    answering.await.unwrap()?;
    Ok(heard)
}

#[tokio::test]
async fn a_client_trusts_authorities_and_certificates_that_it_is_given_and_no_others() {
    let signed = serving(data("server.pem"), data("server.key"));
    let by_itself = serving(data("self-signed.pem"), data("self-signed.key"));
    for host in ["localhost", "127.0.0.1", "::1"] {
        assert_eq!(meet(&signed, "authority.pem", host).await.unwrap(), "hello", "{host}");
    }
    assert_eq!(meet(&signed, "server.pem", "localhost").await.unwrap(), "hello", "itself");
    assert_eq!(meet(&by_itself, "self-signed.pem", "localhost").await.unwrap(), "hello");
    for (server, trusted, host) in [
        (&signed, "self-signed.pem", "localhost"),
        (&by_itself, "authority.pem", "localhost"),
        (&signed, "authority.pem", "example.net"),
        (&by_itself, "self-signed.pem", "example.net"),
    ] {
        let refused = meet(server, trusted, host).await.unwrap_err().to_string();
        assert!(refused.contains("certificate"), "{refused}");
    }
}

#[tokio::test]
async fn a_new_certificate_comes_into_force_with_its_key_and_a_broken_one_does_not() {
    let scratch = tempfile::tempdir().unwrap();
    let (chain, key) = (scratch.path().join("c.pem"), scratch.path().join("k.pem"));
    let copy = |name: &str, to: &Path| {
        let text = esker_env::read_file(&OsDisk, &data(name), 1 << 20).unwrap().unwrap();
        write_atomically(&OsDisk, to, &text, Permissions::OwnerOnly).unwrap();
    };
    copy("server.pem", &chain);
    copy("server.key", &key);
    let server = serving(chain.clone(), key.clone());
    assert_eq!(server.renew().unwrap(), Renewal::Unchanged);

    copy("self-signed.pem", &chain);
    assert!(matches!(server.renew(), Err(CertificateError::OtherKey(_))));
    meet(&server, "authority.pem", "localhost").await.unwrap();

    copy("self-signed.key", &key);
    assert_eq!(server.renew().unwrap(), Renewal::Renewed);
    meet(&server, "self-signed.pem", "localhost").await.unwrap();
    assert!(meet(&server, "authority.pem", "localhost").await.is_err());
    assert_eq!(server.renew().unwrap(), Renewal::Unchanged);
}

#[tokio::test]
async fn our_client_gets_aes_128() {
    let server = serving(data("server.pem"), data("server.key"));
    let client = ClientTls::trusting(Some(&data("authority.pem")), &OsDisk).unwrap();
    let (near, far) = tokio::io::duplex(1 << 14);
    let (served, _calling) = tokio::try_join!(server.accept(near), client.connect("localhost", far)).unwrap();
    let suite = served.get_ref().1.negotiated_cipher_suite().unwrap().suite();
    assert_eq!(suite, rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
}

#[test]
fn dates_are_told_whoever_signed() {
    use crate::certificate::certificates;
    use crate::crypto::{check_dates, unix_time};
    use esker_env::Clock as _;
    for name in ["server.pem", "self-signed.pem"] {
        let text = esker_env::read_file(&OsDisk, &data(name), 1 << 20).unwrap().unwrap();
        let certificate = certificates(&data(name), &text).unwrap().remove(0);
        let told = |year: u64| {
            let clock = ManualClock::new(Timestamp::from_millis((year - 1970) * 31_557_600_000));
            check_dates(&certificate, unix_time(clock.now())).map_err(|error| error.to_string())
        };
        assert_eq!(told(2060), Ok(()));
        assert!(told(2130).unwrap_err().contains("expired"));
        assert!(told(2010).unwrap_err().contains("not valid yet"));
    }
}
