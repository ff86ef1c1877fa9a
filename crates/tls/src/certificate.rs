//! A certificate chain and its key, as they are in files.

use crate::crypto::provider;
use esker_env::{Disk, DiskError, read_file};
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use std::path::{Path, PathBuf};

/// Longer files hold something else.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Where a server's certificate is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// PEM: the server's certificate, and after it those that lead to an authority.
    pub chain: PathBuf,
    /// PEM: the private key.
    pub key: PathBuf,
}

/// Why a certificate can't be used.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A file can't be read.
    #[error("can't read a certificate or its key: {0}")]
    Unreadable(#[from] DiskError),
    /// A file is not there.
    #[error("there is no file {}", .0.display())]
    Missing(PathBuf),
    /// There is no certificate in the file.
    #[error("{} has no certificate: it must be PEM, with a line -----BEGIN CERTIFICATE-----", .0.display())]
    NoCertificate(PathBuf),
    /// There is no private key in the file.
    #[error("{} has no private key: it must be PEM, with a line -----BEGIN PRIVATE KEY-----", .0.display())]
    NoKey(PathBuf),
    /// The key needs a password.
    #[error("the private key in {key} is encrypted; `openssl pkey -in {key} -out FILE` decrypts it", key = .0.display())]
    Encrypted(PathBuf),
    /// The PEM is damaged, or holds something that TLS has no use for.
    #[error("{} can't be used: {why}", file.display())]
    Malformed {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// The key is of a kind or size that can't sign here, or is damaged.
    #[error(
        "the private key in {} is unsupported or damaged: use RSA with 2048, 3072 or 4096 bits, ECDSA with P-256 or P-384, or Ed25519",
        .0.display()
    )]
    UnsupportedKey(PathBuf),
    /// Key and certificate don't belong together.
    #[error("the key in {} is not that of the certificate in {}", .0.key.display(), .0.chain.display())]
    OtherKey(CertificateFiles),
}

/// What the files hold.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Texts {
    chain: Vec<u8>,
    key: Vec<u8>,
}

impl CertificateFiles {
    pub(crate) fn read(&self, disk: &dyn Disk) -> Result<Texts, CertificateError> {
        let read = |path: &Path| {
            read_file(disk, path, FILE_BYTES_MAX)?.ok_or_else(|| CertificateError::Missing(path.to_owned()))
        };
        Ok(Texts { chain: read(&self.chain)?, key: read(&self.key)? })
    }

    pub(crate) fn parse(&self, texts: &Texts) -> Result<CertifiedKey, CertificateError> {
        let chain = certificates(&self.chain, &texts.chain)?;
        let key = PrivateKeyDer::from_pem_slice(without_mark(&texts.key)).map_err(|error| match error {
            pem::Error::NoItemsFound if has_encrypted_key(&texts.key) => {
                CertificateError::Encrypted(self.key.clone())
            }
            pem::Error::NoItemsFound => CertificateError::NoKey(self.key.clone()),
            error => malformed(&self.key, &error),
        })?;
        let key = provider().key_provider.load_private_key(key);
        let certified =
            CertifiedKey::new(chain, key.map_err(|_| CertificateError::UnsupportedKey(self.key.clone()))?);
        match certified.keys_match() {
            Ok(()) => Ok(certified),
            Err(rustls::Error::InconsistentKeys(_)) => Err(CertificateError::OtherKey(self.clone())),
            Err(error) => Err(malformed(&self.chain, &error)),
        }
    }
}

/// All certificates of a PEM file; at least one.
pub(crate) fn certificates(
    file: &Path,
    text: &[u8],
) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(without_mark(text)).collect();
    match chain.map_err(|error| malformed(file, &error))? {
        chain if chain.is_empty() => Err(CertificateError::NoCertificate(file.to_owned())),
        chain => Ok(chain),
    }
}

/// The PEM parser takes a first line with a byte order mark for a comment, and skips the whole first section.
fn without_mark(text: &[u8]) -> &[u8] {
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}

pub(crate) fn malformed(file: &Path, why: &dyn std::fmt::Display) -> CertificateError {
    CertificateError::Malformed { file: file.to_owned(), why: why.to_string() }
}

fn has_encrypted_key(text: &[u8]) -> bool {
    String::from_utf8_lossy(text).contains("-----BEGIN ENCRYPTED PRIVATE KEY-----")
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::OsDisk;

    fn load(chain: &Path, key: &Path) -> Result<(), String> {
        let files = CertificateFiles { chain: chain.to_owned(), key: key.to_owned() };
        let parsed = files.read(&OsDisk).and_then(|texts| files.parse(&texts));
        parsed.map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn what_is_wrong_with_files_is_told_with_their_names() {
        let data = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/testdata"));
        let (chain, key) = (data.join("server.pem"), data.join("server.key"));
        assert_eq!(load(&chain, &key), Ok(()));

        let scratch = tempfile::tempdir().unwrap();
        let file = |name: &str, text: &[u8]| {
            let path = scratch.path().join(name);
            esker_env::write_atomically(&OsDisk, &path, text, esker_env::Permissions::OwnerOnly).unwrap();
            path
        };
        let marked = |name: &str| {
            let text = read_file(&OsDisk, &data.join(name), FILE_BYTES_MAX).unwrap().unwrap();
            file(name, &["\u{feff}".as_bytes(), &text].concat())
        };
        assert_eq!(load(&marked("server.pem"), &marked("server.key")), Ok(()));
        let encrypted = b"-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
        for (chain, key, named, why) in [
            (data.join("none.pem"), key.clone(), "none.pem", "there is no file"),
            (chain.clone(), data.join("none.key"), "none.key", "there is no file"),
            (file("words.pem", b"a certificate"), key.clone(), "words.pem", "has no certificate"),
            (key.clone(), key.clone(), "server.key", "has no certificate"),
            (chain.clone(), chain.clone(), "server.pem", "has no private key"),
            (chain.clone(), data.join("p521.key"), "p521.key", "ECDSA with P-256 or P-384"),
            (chain.clone(), file("locked.key", encrypted), "locked.key", "is encrypted"),
            (
                chain.clone(),
                file("half.key", b"-----BEGIN PRIVATE KEY-----\nAAAA\n"),
                "half.key",
                "can't be used",
            ),
            (
                chain.clone(),
                data.join("self-signed.key"),
                "self-signed.key",
                "is not that of the certificate in",
            ),
        ] {
            let error = load(&chain, &key).unwrap_err();
            assert!(error.contains(named) && error.contains(why), "{error}");
        }
    }
}
