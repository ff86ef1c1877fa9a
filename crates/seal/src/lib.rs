//! Encryption of stored data: streams in authenticated blocks, and the envelopes that keep their keys.
//!
//! Each upload has a random *data key*. It is stored in an [`Envelope`], sealed with a key that is
//! in no row: one of the key ring, or the client's. Each stream of the upload, its body or one of its parts, is encrypted
//! with a key that follows from the data key and a salt of its own ([`StreamKey`]), in blocks that can be opened one by one
//! ([`Sealer`], [`Opener`]).
//!
//! This is format 1. AES-256-GCM and HKDF-SHA256 do all of the work, and no key meets a nonce twice: every stream and
//! every envelope has a key of its own.
//!
//! **Architecture Invariant:** nothing here draws random bytes. Whoever seals brings them.
//!
//! Our own copies of keys are wiped. ring keeps those that it works with in memory that it does not wipe.

mod envelope;
mod key_ring;
mod stream;
mod values;
mod wrapped_key;

pub use envelope::{Place, SealedKey, WrongKey, open_base_key, open_envelope, seal_base_key, seal_envelope};
pub use key_ring::{InvalidKeyRing, KeyRing, OtherKey};
pub use stream::{Damaged, Opener, Sealer, StreamKey, stored_range};
pub use values::{
    BLOCK_BYTES, CipherKey, DataIdentity, EncryptionMode, Envelope, SEALED_BLOCK_BYTES, Salt, TAG_BYTES,
    opened_length, sealed_length,
};
pub use wrapped_key::{TransitKey, WrappedKey, is_vault_path};

use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use ring::hkdf::{self, HKDF_SHA256};

/// The key that follows from a secret and a salt for one purpose.
fn derive(secret: &[u8], salt: &[u8], purpose: &[u8]) -> LessSafeKey {
    let extracted = hkdf::Salt::new(HKDF_SHA256, salt).extract(secret);
    let info = [purpose];
    let expanded = extracted.expand(&info, &AES_256_GCM).expect("HKDF gives up to 8160 bytes");
    LessSafeKey::new(UnboundKey::from(expanded))
}
