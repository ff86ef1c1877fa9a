//! Seals secrets, so that neither rows nor session tokens give them away, and so that nobody can make up either.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use std::fmt;
use std::sync::OnceLock;

/// Seals the secrets of access keys and session tokens. It belongs to the cluster, and follows from no other key.
#[derive(Clone)]
pub struct IdentityKey([u8; 32]);

/// Random bytes that each sealed text needs.
pub(crate) type Salt = [u8; 16];

/// What is sealed. Something sealed for one purpose never opens as the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The secret of an access key, in its row.
    AccessKey,
    /// A session token, which its client keeps.
    Session,
    /// What the codes of an MFA device follow from, in its row.
    Device,
    /// A secret key of root, in the row of all of them.
    RootKey,
    /// A session of the web console, which its browser keeps.
    Cookie,
    /// The keys of an import's source, in its job's row.
    SourceKeys,
    /// The credentials of a webhook or a broker, in its target's row.
    TargetSecret,
}

impl Purpose {
    const fn label(self) -> &'static [u8] {
        match self {
            Purpose::AccessKey => b"esker/access-key/1",
            Purpose::Session => b"esker/session/1",
            Purpose::Device => b"esker/mfa-device/1",
            Purpose::RootKey => b"esker/root-key/1",
            Purpose::Cookie => b"esker/cookie/1",
            Purpose::TargetSecret => b"esker/target-secret/1",
            Purpose::SourceKeys => b"esker/source-keys/1",
        }
    }
}

impl IdentityKey {
    /// A key of these random bytes.
    pub fn new(bytes: [u8; 32]) -> IdentityKey {
        IdentityKey(bytes)
    }

    /// Seals a text, which opens only under the same name: salt, encrypted text and tag.
    pub(crate) fn seal(&self, purpose: Purpose, name: &str, salt: Salt, text: &[u8]) -> Option<Vec<u8>> {
        let mut sealed = text.to_vec();
        let key = self.key(purpose, salt)?;
        key.seal_in_place_append_tag(only_nonce(), Aad::from(name.as_bytes()), &mut sealed).ok()?;
        Some([&salt[..], &sealed].concat())
    }

    /// Opens what [`seal`](Self::seal) made. `None`: it was sealed for something else, with another key, or not at all.
    pub(crate) fn open(&self, purpose: Purpose, name: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (salt, sealed) = sealed.split_first_chunk()?;
        let mut text = sealed.to_vec();
        let opened =
            self.key(purpose, *salt)?.open_in_place(only_nonce(), Aad::from(name.as_bytes()), &mut text);
        let length = opened.ok()?.len();
        text.truncate(length);
        Some(text)
    }

    /// Seals a cookie of the web console with a random salt. It opens only under the same name.
    pub fn seal_cookie(&self, name: &str, salt: [u8; 16], text: &[u8]) -> Option<Vec<u8>> {
        self.seal(Purpose::Cookie, name, salt, text)
    }

    /// Opens what [`seal_cookie`](Self::seal_cookie) made.
    pub fn open_cookie(&self, name: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        self.open(Purpose::Cookie, name, sealed)
    }

    /// Seals the keys of an import's source with a random salt. They open only for the same source.
    pub fn seal_source_keys(&self, source: &str, salt: [u8; 16], keys: &[u8]) -> Option<Vec<u8>> {
        self.seal(Purpose::SourceKeys, source, salt, keys)
    }

    /// Opens what [`seal_source_keys`](Self::seal_source_keys) made.
    pub fn open_source_keys(&self, source: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        self.open(Purpose::SourceKeys, source, sealed)
    }

    /// Seals a target's secret with a random salt. It opens only for the same URL.
    pub fn seal_target_secret(&self, url: &str, salt: [u8; 16], secret: &[u8]) -> Option<Vec<u8>> {
        self.seal(Purpose::TargetSecret, url, salt, secret)
    }

    /// Opens what [`seal_target_secret`](Self::seal_target_secret) made.
    pub fn open_target_secret(&self, url: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        self.open(Purpose::TargetSecret, url, sealed)
    }

    /// Tells the key from others, and nothing of the key.
    pub(crate) fn fingerprint(&self) -> String {
        let own = hmac::Key::new(hmac::HMAC_SHA256, &self.0);
        let digest = hmac::sign(&own, b"esker/identity-key/1");
        digest.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Each text has a key of its own, so that random salts never come near the number of nonces that one key allows.
    fn key(&self, purpose: Purpose, salt: Salt) -> Option<LessSafeKey> {
        let own = hmac::Key::new(hmac::HMAC_SHA256, &self.0);
        let derived = hmac::sign(&own, &[purpose.label(), &salt].concat());
        UnboundKey::new(&AES_256_GCM, derived.as_ref()).ok().map(LessSafeKey::new)
    }
}

/// The secret of one row, kept once it has been opened: each request needs it, and opening derives a key.
#[derive(Clone)]
pub(crate) struct Opened<T>(OnceLock<(IdentityKey, T)>);

impl<T> Opened<T> {
    /// The result of `open`. Once one key has succeeded, no other can.
    pub(crate) fn get(&self, key: &IdentityKey, open: impl FnOnce() -> Option<T>) -> Option<&T> {
        let (opened_by, secret) = match self.0.get() {
            Some(known) => known,
            None => open().map(|secret| self.0.get_or_init(|| (key.clone(), secret)))?,
        };
        (opened_by.0 == key.0).then_some(secret)
    }
}

impl<T> Default for Opened<T> {
    fn default() -> Opened<T> {
        Opened(OnceLock::new())
    }
}

/// Rows are equal whether or not they were opened.
impl<T> PartialEq for Opened<T> {
    fn eq(&self, _: &Opened<T>) -> bool {
        true
    }
}

impl<T> fmt::Debug for Opened<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

fn only_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

impl fmt::Debug for IdentityKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IdentityKey")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_opened_secret_is_remembered_for_its_identity_key_alone() {
        let (opened, key, other) = (Opened::default(), IdentityKey([1; 32]), IdentityKey([2; 32]));
        assert_eq!(opened.get(&other, || None), None);
        assert_eq!(opened.get(&key, || Some("secret")), Some(&"secret"));
        assert_eq!(opened.get(&other, || None), None);
        assert_eq!(opened.get(&key, || None), Some(&"secret"));
    }

    // access 57
    #[test]
    fn only_the_same_key_purpose_and_name_open_a_text() {
        let key = IdentityKey::new([7; 32]);
        let sealed = key.seal(Purpose::AccessKey, "AKIA1", [1; 16], b"secret").expect("sealed");
        assert_eq!(key.open(Purpose::AccessKey, "AKIA1", &sealed).as_deref(), Some(&b"secret"[..]));
        assert_eq!(key.open(Purpose::AccessKey, "AKIA2", &sealed), None);
        assert_eq!(key.open(Purpose::Session, "AKIA1", &sealed), None);
        assert_eq!(IdentityKey::new([8; 32]).open(Purpose::AccessKey, "AKIA1", &sealed), None);
        for at in 0..sealed.len() {
            let mut forged = sealed.clone();
            forged[at] ^= 1;
            assert_eq!(key.open(Purpose::AccessKey, "AKIA1", &forged), None, "byte {at}");
            assert_eq!(key.open(Purpose::AccessKey, "AKIA1", &sealed[..at]), None, "{at} bytes");
        }
        assert_eq!(format!("{key:?}"), "IdentityKey");
    }

    /// Made with Python's `cryptography`: rows of today must open for ever.
    #[test]
    fn what_was_sealed_once_opens_for_ever() {
        let sealed = GOLDEN.as_bytes().chunks(2).map(|hex| {
            let hex = std::str::from_utf8(hex).expect("ASCII");
            u8::from_str_radix(hex, 16).expect("hex")
        });
        let sealed: Vec<u8> = sealed.collect();
        let key = IdentityKey::new([7; 32]);
        assert_eq!(key.open(Purpose::AccessKey, "AKIA1", &sealed).as_deref(), Some(&b"secret"[..]));
    }

    const GOLDEN: &str = "01010101010101010101010101010101b98742ec72420fe2f2a70cff6e8175c4f62c3bd49258";
}
