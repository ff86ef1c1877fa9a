//! Envelopes: data keys, sealed with keys that are in no row.
//!
//! The seal holds only for what it was made for: the mode, the name of the key, the client's context and the data. With a
//! client's key it holds for one object alone. So whoever can write rows can't exchange envelopes between objects.

use super::derive;
use crate::{CipherKey, EncryptionMode, Envelope, Salt};
use esker_types::{BucketId, ObjectKey};
use ring::aead::{Aad, LessSafeKey, Nonce};
use zeroize::Zeroizing;

/// The object that an envelope is of.
#[derive(Clone, Copy, Debug)]
pub struct Place<'a> {
    /// Its bucket.
    pub bucket: BucketId,
    /// Its key in the bucket.
    pub key: &'a ObjectKey,
}

/// The key is not the one that sealed the envelope, or the envelope is not of this object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key does not open the envelope")]
pub struct WrongKey;

/// Seals a data key with `master`. The envelope says everything else; its `sealed_key` is filled in.
///
/// `envelope.salt` must be fresh random bytes: the sealing key that follows from it is used only once.
pub fn seal_envelope(
    data_key: &CipherKey,
    master: &CipherKey,
    place: Place<'_>,
    envelope: Envelope,
) -> Envelope {
    let sealed_key = seal_key(data_key, &sealing_key(master, &envelope), &label(&envelope, place));
    Envelope { sealed_key, ..envelope }
}

/// The data key in an envelope.
///
/// # Errors
/// `master` is another key than the one it was sealed with, or something else about it is not as it was.
pub fn open_envelope(
    envelope: &Envelope,
    master: &CipherKey,
    place: Place<'_>,
) -> Result<CipherKey, WrongKey> {
    open_key(&envelope.sealed_key, &sealing_key(master, envelope), &label(envelope, place))
}

/// A data key and its tag.
pub type SealedKey = [u8; Envelope::SEALED_KEY_BYTES];

const BASE_KEY: &[u8] = b"esker/1/seal/base";

/// Seals the data key of a delta's base with the delta's `own` (thin 12). `salt` is that of the delta's stream.
pub fn seal_base_key(base: &CipherKey, own: &CipherKey, salt: &Salt) -> SealedKey {
    seal_key(base, &derive(own.expose(), &salt.0, BASE_KEY), &[])
}

/// The reverse of [`seal_base_key`].
///
/// # Errors
/// It was sealed for another delta, or has been changed.
pub fn open_base_key(sealed: &SealedKey, own: &CipherKey, salt: &Salt) -> Result<CipherKey, WrongKey> {
    open_key(sealed, &derive(own.expose(), &salt.0, BASE_KEY), &[])
}

fn seal_key(data_key: &CipherKey, sealing: &LessSafeKey, label: &[u8]) -> SealedKey {
    let mut sealed_key = [0; Envelope::SEALED_KEY_BYTES];
    let (key, tag) = sealed_key.split_at_mut(CipherKey::BYTES);
    key.copy_from_slice(data_key.expose());
    let sealed = sealing.seal_in_place_separate_tag(nonce(), Aad::from(label), key);
    tag.copy_from_slice(sealed.expect("a key is no longer than AES-GCM can seal").as_ref());
    sealed_key
}

fn open_key(sealed: &SealedKey, sealing: &LessSafeKey, label: &[u8]) -> Result<CipherKey, WrongKey> {
    let mut sealed = Zeroizing::new(*sealed);
    let opened = sealing.open_in_place(nonce(), Aad::from(label), &mut sealed[..]);
    opened.ok().and_then(|opened| CipherKey::from_slice(opened)).ok_or(WrongKey)
}

fn sealing_key(master: &CipherKey, envelope: &Envelope) -> LessSafeKey {
    let purpose: &[u8] = match envelope.mode {
        EncryptionMode::Managed => b"esker/1/seal/s3",
        EncryptionMode::Named => b"esker/1/seal/kms",
        EncryptionMode::Customer => b"esker/1/seal/c",
    };
    derive(master.expose(), &envelope.salt.0, purpose)
}

/// Each sealing key is used once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

/// What the seal holds for.
fn label(envelope: &Envelope, place: Place<'_>) -> Vec<u8> {
    let mut label = vec![Envelope::FORMAT, envelope.mode.number()];
    let mut add = |field: &[u8]| {
        let length = u32::try_from(field.len()).expect("a field is shorter than 4 GiB");
        label.extend_from_slice(&length.to_be_bytes());
        label.extend_from_slice(field);
    };
    add(envelope.key_name.as_bytes());
    add(envelope.context.as_bytes());
    add(&envelope.identity.0);
    if envelope.mode == EncryptionMode::Customer {
        add(&place.bucket.0.to_be_bytes());
        add(place.key.as_bytes());
    }
    label
}
