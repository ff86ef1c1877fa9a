//! Keys, envelopes and lengths: the values that rows and requests carry.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::fmt;
use subtle::ConstantTimeEq as _;
use zeroize::{Zeroize as _, Zeroizing};

/// A key of 256 bits. It is wiped when it is dropped, compared in constant time, and never printed.
#[derive(Clone)]
pub struct CipherKey([u8; CipherKey::BYTES]);

impl CipherKey {
    /// Its length.
    pub const BYTES: usize = 32;

    /// The key with these bytes.
    pub fn new(bytes: [u8; CipherKey::BYTES]) -> CipherKey {
        CipherKey(bytes)
    }

    /// The key with these bytes, if they are as many as a key has.
    pub fn from_slice(bytes: &[u8]) -> Option<CipherKey> {
        bytes.try_into().ok().map(CipherKey)
    }

    /// The key that this is the Base64 of.
    pub fn from_base64(text: &str) -> Option<CipherKey> {
        CipherKey::from_slice(&Zeroizing::new(STANDARD.decode(text).ok()?))
    }

    /// The bytes in Base64, for a key ring or a key service.
    pub fn to_base64(&self) -> String {
        STANDARD.encode(self.0)
    }

    /// The bytes, for whoever encrypts with them.
    pub fn expose(&self) -> &[u8; CipherKey::BYTES] {
        &self.0
    }
}

impl Drop for CipherKey {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

impl PartialEq for CipherKey {
    fn eq(&self, other: &CipherKey) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl Eq for CipherKey {}

impl fmt::Debug for CipherKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CipherKey")
    }
}

/// Random bytes that make the key of one stream of data, or of one envelope, unlike any other. No secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Salt(pub [u8; Salt::BYTES]);

impl Salt {
    /// Its length.
    pub const BYTES: usize = 32;

    /// The salt of the whole form of a thin stream that has this one (thin 18). It is as unique as a second random one.
    #[must_use]
    pub fn of_whole_form(self) -> Salt {
        Salt(self.0.map(|byte| !byte))
    }
}

/// Which data an envelope is of: random bytes that the data's manifest has, too. Zeros for an object without bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DataIdentity(pub [u8; DataIdentity::BYTES]);

impl DataIdentity {
    /// Its length.
    pub const BYTES: usize = 16;
}

/// Whose key opens an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EncryptionMode {
    /// The cluster's: SSE-S3.
    Managed,
    /// One that the client named: SSE-KMS.
    Named,
    /// One that the client brings with each request: SSE-C.
    Customer,
}

impl EncryptionMode {
    /// All modes.
    pub const ALL: [EncryptionMode; 3] =
        [EncryptionMode::Managed, EncryptionMode::Named, EncryptionMode::Customer];

    /// Its number, as it is stored and authenticated.
    pub fn number(self) -> u8 {
        match self {
            EncryptionMode::Managed => 1,
            EncryptionMode::Named => 2,
            EncryptionMode::Customer => 3,
        }
    }

    /// The mode with this number.
    pub fn from_number(number: u8) -> Option<EncryptionMode> {
        EncryptionMode::ALL.into_iter().find(|mode| mode.number() == number)
    }
}

/// An object's data key, sealed with a key that no row has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// Whose key opens it.
    pub mode: EncryptionMode,
    /// The name of that key; empty if the client brings it.
    pub key_name: String,
    /// What the client binds the object to (`x-amz-server-side-encryption-context`), as it was sent; mostly empty.
    pub context: String,
    /// Whether the client asked for a bucket key, which replies echo. It has no other effect.
    pub bucket_key: bool,
    /// Which data it is of.
    pub identity: DataIdentity,
    /// What the sealing key was derived with.
    pub salt: Salt,
    /// The data key and its tag.
    pub sealed_key: [u8; Envelope::SEALED_KEY_BYTES],
}

impl Envelope {
    /// The format that this release writes, of envelopes and of the data that they are of.
    pub const FORMAT: u8 = 1;
    /// Length of a sealed data key.
    pub const SEALED_KEY_BYTES: usize = CipherKey::BYTES + TAG_BYTES;
    /// Longest name of a key.
    pub const KEY_NAME_BYTES_MAX: usize = 64;
    /// Longest context.
    pub const CONTEXT_BYTES_MAX: usize = 8 << 10;

    /// The name of the ring's key that opens it; none if the client brings the key.
    pub fn ring_key(&self) -> Option<&str> {
        (self.mode != EncryptionMode::Customer).then_some(&self.key_name)
    }
}

/// Data is encrypted in blocks of so many bytes. Part of the stored format, as [`CHUNK_BYTES`](esker_types::CHUNK_BYTES) is.
pub const BLOCK_BYTES: usize = SEALED_BLOCK_BYTES - TAG_BYTES;
/// A block as it is stored. A power of two, so that none crosses the end of a chunk.
pub const SEALED_BLOCK_BYTES: usize = 64 << 10;
/// What each block is longer by: the tag that tells whether it was changed.
pub const TAG_BYTES: usize = 16;

/// The stored length of a stream of `length` bytes that is encrypted. Saturates.
pub fn sealed_length(length: u64) -> u64 {
    length.saturating_add(length.div_ceil(BLOCK_BYTES as u64).saturating_mul(TAG_BYTES as u64))
}

/// The length of an encrypted stream of `stored` bytes, the reverse of [`sealed_length`]; `None` if there is none.
pub fn opened_length(stored: u64) -> Option<u64> {
    let length = stored.checked_sub(stored.div_ceil(SEALED_BLOCK_BYTES as u64) * TAG_BYTES as u64)?;
    (sealed_length(length) == stored).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::CHUNK_BYTES;
    use proptest::prelude::*;

    #[test]
    fn lengths_are_golden() {
        for (length, stored) in
            [(0, 0), (1, 17), (65_519, 65_535), (65_520, 65_536), (65_521, 65_553), (8 << 20, 8_390_672)]
        {
            assert_eq!(sealed_length(length), stored, "{length}");
            assert_eq!(opened_length(stored), Some(length), "{stored}");
        }
        for stored in [1, 16, 65_537, 65_552] {
            assert_eq!(opened_length(stored), None, "{stored}");
        }
        assert_eq!(CHUNK_BYTES % SEALED_BLOCK_BYTES as u64, 0);
    }

    #[test]
    fn keys_are_not_printed() {
        assert_eq!(format!("{:?}", CipherKey::new([7; 32])), "CipherKey");
        assert!(CipherKey::new([7; 32]) == CipherKey::new([7; 32]));
        assert!(CipherKey::new([7; 32]) != CipherKey::new([8; 32]));
    }

    proptest! {
        #[test]
        fn every_length_follows_from_the_stored_one(length in 0..=u64::MAX >> 1) {
            prop_assert_eq!(opened_length(sealed_length(length)), Some(length));
        }
    }
}
