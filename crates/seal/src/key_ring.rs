//! Key rings: the keys that seal the data keys of objects, each with a name.
//!
//! A ring is a text with a line `NAME = BASE64` for each key. The key may be in quotes, and `#` begins a comment.

use crate::{CipherKey, Envelope};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use zeroize::Zeroizing;

/// Named keys, in the order in which the ring has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRing(Vec<Entry>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    name: String,
    key: CipherKey,
    fingerprint: String,
}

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
            let (name, key) = text.split_once('=').ok_or(invalid("it must be NAME = KEY"))?;
            let name = name.trim();
            if !is_name(name) {
                return Err(invalid("a name has 1 to 64 letters, digits, dashes and underscores"));
            }
            if keys.iter().any(|other| other.name == name) {
                return Err(invalid("an earlier key has the same name"));
            }
            let key = STANDARD.decode(key.trim().trim_matches(['"', '\''])).ok().map(Zeroizing::new);
            let key = key.and_then(|key| CipherKey::from_slice(&key));
            let key =
                key.ok_or(invalid("a key is the Base64 of 32 bytes, and only a # comment may follow it"))?;
            keys.push(Entry { name: name.to_owned(), fingerprint: fingerprint(name, &key), key });
        }
        if keys.is_empty() { Err(InvalidKeyRing::Empty) } else { Ok(KeyRing(keys)) }
    }

    /// The line of a ring that has this key; `None` if a key can't have this name.
    pub fn line(name: &str, key: &CipherKey) -> Option<String> {
        is_name(name).then(|| format!("{name} = {}", STANDARD.encode(key.expose())))
    }

    /// The key of this name.
    pub fn get(&self, name: &str) -> Option<&CipherKey> {
        self.entry(name).map(|entry| &entry.key)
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

fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=Envelope::KEY_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain)
}

fn fingerprint(name: &str, key: &CipherKey) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.expose());
    let tag = hmac::sign(&key, format!("esker/1/fingerprint/{name}").as_bytes());
    tag.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()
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
        assert!(ring.get("2026") == Some(&first) && ring.get("a-b_c") == Some(&second));
        assert!(ring.get("other").is_none());
        let fingerprints: Vec<&str> = ring.fingerprints().map(|(_, print)| print).collect();
        // printf 'esker/1/fingerprint/2026' | openssl dgst -sha256 -mac HMAC -macopt hexkey:0101…
        assert_eq!(fingerprints[0], "df969151477ee1e072ad7ce563952d81");
        assert_ne!(fingerprints[0], fingerprints[1]);
        assert_eq!(KeyRing::line("a b", &first), None);
    }

    #[test]
    fn comments_quotes_and_marks_around_a_key_are_ignored() {
        let key = STANDARD.encode([7; 32]);
        let plain = KeyRing::parse(&format!("a={key}")).expect("a ring");
        for text in
            [format!("a = {key}  # b = c"), format!("a = \"{key}\"#"), format!("\u{feff}a = '{key}'\r\n")]
        {
            assert_eq!(KeyRing::parse(&text).as_ref(), Ok(&plain), "{text}");
        }
    }

    #[test]
    fn a_wrong_line_is_named_and_no_key_shown() {
        let key = STANDARD.encode([7; 32]);
        let secret = &key[..10];
        for (text, because) in [
            (String::new(), "it has no key"),
            ("# a = b".to_owned(), "it has no key"),
            (format!("\n{key}"), "line 2: a key"),
            (format!("a {secret}"), "line 1: it must be NAME = KEY"),
            (format!("a b = {key}"), "line 1: a name"),
            (format!("a = {secret}"), "line 1: a key is the Base64 of 32 bytes"),
            (format!("a = {key}\na = {key}"), "line 2: an earlier key"),
        ] {
            let error = KeyRing::parse(&text).expect_err(&text).to_string();
            assert!(error.contains(because) && !error.contains(secret), "{text}: {error}");
        }
    }
}
