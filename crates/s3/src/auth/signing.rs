//! Keys and signatures.

use super::CredentialScope;
use crate::sha256::{Sha256, to_hex};
use crate::times::amz_date;
use ring::hmac::{self, HMAC_SHA256, Key};
use std::fmt;
use std::sync::Arc;
use subtle::ConstantTimeEq as _;

/// The SHA-256 of nothing, which signatures of chunks and trailers contain.
const EMPTY_SHA256: &[u8] = b"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// A key derived from a secret key for one scope. Safe to cache for the scope's day; treat it as a secret.
///
/// It holds both padded blocks of HMAC already hashed, which saves each signature two of its six blocks.
#[derive(Clone)]
pub struct SigningKey(Arc<Key>);

impl SigningKey {
    /// Derives the key.
    pub fn derive(secret_key: &str, scope: &CredentialScope) -> SigningKey {
        let seed = format!("AWS4{secret_key}");
        let steps = [scope.date.as_str(), &scope.region, scope.service.name(), "aws4_request"];
        let key = |bytes: &[u8]| Key::new(HMAC_SHA256, bytes);
        let next = |previous: Key, step: &str| key(hmac::sign(&previous, step.as_bytes()).as_ref());
        SigningKey(Arc::new(steps.into_iter().fold(key(seed.as_bytes()), next)))
    }

    /// The signature of a text, in lower-case hex.
    pub fn sign(&self, text: &[u8]) -> String {
        self.signature(text).iter().copied().map(char::from).collect()
    }

    fn signature(&self, text: &[u8]) -> [u8; 64] {
        to_hex(hmac::sign(&self.0, text))
    }

    /// Whether `signature` is that of `text`; takes the same time wherever they differ.
    pub(crate) fn verifies(&self, text: &[u8], signature: &str) -> bool {
        self.signature(text).ct_eq(signature.as_bytes()).into()
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(…)")
    }
}

/// Verifies the chain of chunk signatures of one body; each signature covers the one before it.
#[derive(Clone, Debug)]
pub struct ChunkSigner {
    key: SigningKey,
    time: u64,
    scope: CredentialScope,
    previous: String,
}

impl ChunkSigner {
    /// A chain that begins at the request's own signature; `time` is the signing time in seconds.
    pub fn new(key: SigningKey, time: u64, scope: &CredentialScope, seed: String) -> ChunkSigner {
        ChunkSigner { key, time, scope: scope.clone(), previous: seed }
    }

    /// Whether `signature` is that of the next chunk, whose data has this SHA-256; then it is the chain's
    /// newest link.
    #[must_use]
    pub fn accept_chunk(&mut self, data_sha256: [u8; 32], signature: &str) -> bool {
        let hash = to_hex(data_sha256);
        self.accept("AWS4-HMAC-SHA256-PAYLOAD", &[EMPTY_SHA256, &hash], signature)
    }

    /// Whether `signature` is that of the trailers, whose canonical text (`name:value\n` each) is given.
    #[must_use]
    pub fn accept_trailer(&mut self, canonical: &[u8], signature: &str) -> bool {
        let hash = to_hex(Sha256::digest(canonical));
        self.accept("AWS4-HMAC-SHA256-TRAILER", &[&hash], signature)
    }

    fn accept(&mut self, algorithm: &str, hashes: &[&[u8]], signature: &str) -> bool {
        let mut lines = vec![self.previous.as_bytes()];
        lines.extend_from_slice(hashes);
        let text = string_to_sign(algorithm, self.time, &self.scope, &lines);
        let accepted = self.key.verifies(&text, signature);
        if accepted {
            signature.clone_into(&mut self.previous);
        }
        accepted
    }
}

/// The text that is signed: algorithm, time, scope, and what else there is, a line each.
pub(super) fn string_to_sign(
    algorithm: &str,
    time: u64,
    scope: &CredentialScope,
    lines: &[&[u8]],
) -> Vec<u8> {
    let (mut text, date) = (Vec::with_capacity(128 + 65 * lines.len()), amz_date(time));
    for part in [algorithm, "\n", date.as_str(), "\n"].into_iter().chain(scope.parts()) {
        text.extend_from_slice(part.as_bytes());
    }
    for line in lines {
        text.push(b'\n');
        text.extend_from_slice(line);
    }
    text
}
