//! SHA-256 of requests and bodies. It is ring's, which has vector code for processors without SHA extensions.

use ring::digest::{Context, SHA256};
use std::fmt;

/// A running hash. It is boxed because most requests have none, and their futures are moved.
#[derive(Clone)]
pub(crate) struct Sha256(Box<Context>);

impl Sha256 {
    pub(crate) fn new() -> Sha256 {
        Sha256(Box::new(Context::new(&SHA256)))
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    pub(crate) fn finalize(self) -> [u8; 32] {
        to_array(self.0.finish())
    }

    pub(crate) fn digest(bytes: impl AsRef<[u8]>) -> [u8; 32] {
        to_array(ring::digest::digest(&SHA256, bytes.as_ref()))
    }
}

impl fmt::Debug for Sha256 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sha256(…)")
    }
}

fn to_array(digest: ring::digest::Digest) -> [u8; 32] {
    digest.as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// A digest or an HMAC in lower-case hex.
pub(crate) fn to_hex(digest: impl AsRef<[u8]>) -> [u8; 64] {
    let mut digits = [0; 64];
    hex::encode_to_slice(digest, &mut digits).expect("two digits for each of 32 bytes");
    digits
}
