//! Key rings: the keys that seal the data keys of objects, each with a name.
//!
//! A ring is a text with a line for each key: `NAME = BASE64`, or `NAME = vault MOUNT/KEY FINGERPRINT CIPHERTEXT` for one that
//! a key service has wrapped. The value may be in quotes, and `#` begins a comment.

use crate::{CipherKey, Envelope, WrappedKey};
use ring::hmac;
use std::sync::{PoisonError, RwLock};

/// The kind of key service in a wrapped line.
const VAULT: &str = "vault";
const FINGERPRINT_BYTES: usize = 16;

/// Named keys, in the order in which the ring has them. A wrapped key is *locked* until somebody [unlocks](KeyRing::unlock) it.
#[derive(Debug, PartialEq, Eq)]
pub struct KeyRing(Vec<Entry>);

#[derive(Debug)]
struct Entry {
    name: String,
    fingerprint: String,
    wrapped: Option<WrappedKey>,
    /// None while it is locked.
    key: RwLock<Option<CipherKey>>,
}

/// The fingerprint stands for the name and the key, locked or not.
impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        (&self.fingerprint, &self.wrapped) == (&other.fingerprint, &other.wrapped)
    }
}

impl Eq for Entry {}

/// A text is no key ring. Never shows a key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKeyRing {
    /// A line can't be read.
    #[error("line {line}: {what}")]
    Line {
        /// Its number, from 1.
        line: usize,
        /// What is wrong with it.
        what: &'static str,
    },
    /// It has no key at all.
    #[error("it has no key: esker admin key new NAME prints one")]
    Empty,
}

/// An unwrapped key does not match its line's fingerprint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the unwrapped key does not match the fingerprint in its line, so the name, fingerprint or ciphertext was changed: \
     restore the line from the ring's backup"
)]
pub struct OtherKey;

impl KeyRing {
    /// Reads a ring.
    ///
    /// # Errors
    /// The first line that is wrong, or that there is no key.
    pub fn parse(text: &str) -> Result<KeyRing, InvalidKeyRing> {
        let mut keys: Vec<Entry> = Vec::new();
        for (line, text) in (1..).zip(text.lines()) {
            // A ring that was joined from files, or put into a variable, keeps their byte order marks.
            let text = text.split('#').next().unwrap_or_default().trim_start_matches('\u{feff}').trim();
            if text.is_empty() {
                continue;
            }
            let invalid = |what| InvalidKeyRing::Line { line, what };
            let (name, value) = text.split_once('=').ok_or(invalid("it must be NAME = KEY"))?;
            let name = name.trim();
            if !is_name(name) {
                return Err(invalid("a name has 1 to 64 letters, digits, dashes and underscores"));
            }
            if keys.iter().any(|other| other.name == name) {
                return Err(invalid("an earlier key has the same name"));
            }
            keys.push(Entry::parse(name, value.trim().trim_matches(['"', '\''])).map_err(invalid)?);
        }
        if keys.is_empty() { Err(InvalidKeyRing::Empty) } else { Ok(KeyRing(keys)) }
    }

    /// The line of a ring that has this key; `None` if a key can't have this name.
    pub fn line(name: &str, key: &CipherKey) -> Option<String> {
        is_name(name).then(|| format!("{name} = {}", key.to_base64()))
    }

    /// As [`KeyRing::line`], for a key that a service has wrapped.
    pub fn wrapped_line(
        name: &str,
        key: &CipherKey,
        WrappedKey { by, ciphertext }: &WrappedKey,
    ) -> Option<String> {
        is_name(name).then(|| format!("{name} = {VAULT} {by} {} {ciphertext}", fingerprint(name, key)))
    }

    /// Whether it has a key of this name, locked or not.
    pub fn has(&self, name: &str) -> bool {
        self.entry(name).is_some()
    }

    /// The key of this name, unless it is locked.
    pub fn get(&self, name: &str) -> Option<CipherKey> {
        self.entry(name)?.key.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The wrapped keys, with their names.
    pub fn wrapped(&self) -> impl Iterator<Item = (&str, &WrappedKey)> {
        self.0.iter().filter_map(|entry| Some((entry.name.as_str(), entry.wrapped.as_ref()?)))
    }

    /// Makes a wrapped key usable.
    ///
    /// # Errors
    /// It is not the key of that line. Nothing is changed then.
    pub fn unlock(&self, name: &str, key: CipherKey) -> Result<(), OtherKey> {
        let entry = self.entry(name).filter(|entry| entry.fingerprint == fingerprint(name, &key));
        *entry.ok_or(OtherKey)?.key.write().unwrap_or_else(PoisonError::into_inner) = Some(key);
        Ok(())
    }

    /// Wipes a wrapped key. A plain one stays.
    pub fn lock(&self, name: &str) {
        if let Some(entry) = self.entry(name).filter(|entry| entry.wrapped.is_some()) {
            *entry.key.write().unwrap_or_else(PoisonError::into_inner) = None;
        }
    }

    /// The fingerprint of the key of this name: 32 hexadecimal digits that identify name and key, and reveal nothing of the key.
    pub fn fingerprint(&self, name: &str) -> Option<&str> {
        self.entry(name).map(|entry| entry.fingerprint.as_str())
    }

    /// The names and fingerprints of all keys.
    pub fn fingerprints(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|entry| (entry.name.as_str(), entry.fingerprint.as_str()))
    }

    fn entry(&self, name: &str) -> Option<&Entry> {
        self.0.iter().find(|entry| entry.name == name)
    }
}

impl Entry {
    fn parse(name: &str, value: &str) -> Result<Entry, &'static str> {
        let (fingerprint, wrapped, key) = match *value.split_whitespace().collect::<Vec<_>>() {
            [VAULT, by, fingerprint, ciphertext] => {
                let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
                if fingerprint.len() != 2 * FINGERPRINT_BYTES || !fingerprint.bytes().all(is_digit) {
                    return Err("a fingerprint has 32 hexadecimal digits");
                }
                (fingerprint.to_owned(), Some(WrappedKey::new(by.parse()?, ciphertext)?), None)
            }
            [VAULT, ..] => return Err("a wrapped key is: vault MOUNT/KEY FINGERPRINT CIPHERTEXT"),
            [kind, _, _, _] if is_name(kind) => return Err("the only kind of key service is vault"),
            _ => {
                let key = CipherKey::from_base64(value)
                    .ok_or("a key is the Base64 of 32 bytes, and only a # comment may follow it")?;
                (fingerprint(name, &key), None, Some(key))
            }
        };
        Ok(Entry { name: name.to_owned(), fingerprint, wrapped, key: RwLock::new(key) })
    }
}

fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=Envelope::KEY_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain)
}

fn fingerprint(name: &str, key: &CipherKey) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.expose());
    let tag = hmac::sign(&key, format!("esker/1/fingerprint/{name}").as_bytes());
    tag.as_ref()[..FINGERPRINT_BYTES].iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_has_the_keys_of_its_lines() {
        let [first, second] = [1, 2].map(|byte| CipherKey::new([byte; 32]));
        let lines = [("2026", &first), ("a-b_c", &second)].map(|(name, key)| KeyRing::line(name, key));
        let text = lines.map(|line| line.expect("a name")).join("\n\n  # old\n");
        let ring = KeyRing::parse(&text).expect("a ring");
        assert!(ring.get("2026").as_ref() == Some(&first) && ring.get("a-b_c") == Some(second));
        assert!(ring.get("other").is_none());
        let fingerprints: Vec<&str> = ring.fingerprints().map(|(_, print)| print).collect();
        // printf 'esker/1/fingerprint/2026' | openssl dgst -sha256 -mac HMAC -macopt hexkey:0101…
        assert_eq!(fingerprints[0], "df969151477ee1e072ad7ce563952d81");
        assert_ne!(fingerprints[0], fingerprints[1]);
        assert_eq!(KeyRing::line("a b", &first), None);
    }

    // enterprise 1, 3
    #[test]
    fn a_wrapped_key_is_locked_until_it_is_given_the_key_of_its_fingerprint() {
        let [key, other] = [1, 2].map(|byte| CipherKey::new([byte; 32]));
        let wrapped = WrappedKey {
            by: "team/transit/esker".parse().expect("a key"),
            ciphertext: "vault:v1:AA==".to_owned(),
        };
        let line = KeyRing::wrapped_line("2026", &key, &wrapped).expect("a name");
        assert_eq!(line, "2026 = vault team/transit/esker df969151477ee1e072ad7ce563952d81 vault:v1:AA==");
        let ring = KeyRing::parse(&format!("{line} # new\nold = {}", other.to_base64())).expect("a ring");
        assert_eq!(ring.wrapped().collect::<Vec<_>>(), [("2026", &wrapped)]);
        assert!(ring.has("2026") && ring.get("2026").is_none());
        assert_eq!(ring.unlock("2026", other.clone()), Err(OtherKey));
        assert!(ring.get("2026").is_none());
        assert_eq!(ring.unlock("2026", key.clone()), Ok(()));
        assert_eq!(ring.get("2026"), Some(key));
        ring.lock("2026");
        ring.lock("old");
        assert_eq!((ring.get("2026"), ring.get("old")), (None, Some(other)));
    }

    #[test]
    fn comments_quotes_and_marks_around_a_key_are_ignored() {
        let key = CipherKey::new([7; 32]).to_base64();
        let plain = KeyRing::parse(&format!("a={key}")).expect("a ring");
        for text in
            [format!("a = {key}  # b = c"), format!("a = \"{key}\"#"), format!("\u{feff}a = '{key}'\r\n")]
        {
            assert_eq!(KeyRing::parse(&text).as_ref(), Ok(&plain), "{text}");
        }
    }

    #[test]
    fn a_wrong_line_is_named_and_no_key_shown() {
        let key = CipherKey::new([7; 32]).to_base64();
        let (secret, print) = (&key[..10], "0".repeat(32));
        for (text, because) in [
            (String::new(), "it has no key"),
            ("# a = b".to_owned(), "it has no key"),
            (format!("\n{key}"), "line 2: a key"),
            (format!("a {secret}"), "line 1: it must be NAME = KEY"),
            (format!("a b = {key}"), "line 1: a name"),
            (format!("a = {secret}"), "line 1: a key is the Base64 of 32 bytes"),
            (format!("a = {key}\na = {key}"), "line 2: an earlier key"),
            (format!("a = vault {key}"), "line 1: a wrapped key is"),
            (format!("a = kmip transit/k {print} vault:v1:x"), "line 1: the only kind"),
            (format!("a = vault transit/../k {print} vault:v1:x"), "line 1: a transit key"),
            (format!("a = vault transit/k {secret} vault:v1:x"), "line 1: a fingerprint"),
            (format!("a = vault transit/k {print} {key}"), "line 1: a ciphertext"),
        ] {
            let error = KeyRing::parse(&text).expect_err(&text).to_string();
            assert!(error.contains(because) && !error.contains(secret), "{text}: {error}");
        }
    }
}
