//! Which identity key a cluster's secrets are sealed with. The row tells nothing of the key itself.

use crate::rows::{Format, Row, RowName};
use crate::seal::IdentityKey;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Tells an identity key from others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyMark {
    version: Format,
    /// 32 hexadecimal digits.
    fingerprint: String,
}

impl KeyMark {
    /// The name of its row.
    pub const ROW: &str = "identity-key/mark";
    /// A name before that row's, and behind those of all other kinds that sort before it.
    pub const BEFORE: &str = "identity-key/";

    /// The mark of a key.
    pub fn of(key: &IdentityKey) -> KeyMark {
        KeyMark { version: Format, fingerprint: key.fingerprint() }
    }

    /// What people can recognise the key by.
    pub fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Whether it is the mark of this key.
    pub fn is_of(&self, key: &IdentityKey) -> bool {
        self.fingerprint == key.fingerprint()
    }

    /// The row that says which key is in force.
    pub fn row(&self) -> (String, Option<Bytes>) {
        (RowName::KeyMark.to_string(), Some(Row::KeyMark(self.clone()).encode()))
    }

    /// Reads the row's value; `None` if a later release wrote it.
    pub fn read(value: &[u8]) -> Option<KeyMark> {
        serde_json::from_slice(value).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_knows_its_key_and_does_not_tell_it() {
        let [key, other] = [7, 8].map(|byte| IdentityKey::new([byte; 32]));
        let (name, value) = KeyMark::of(&key).row();
        let value = value.expect("it has a value");
        assert_eq!(name, KeyMark::ROW);
        assert!(KeyMark::BEFORE < KeyMark::ROW);
        let mark = KeyMark::read(&value).expect("readable");
        assert!(mark.is_of(&key) && !mark.is_of(&other));
        // printf 'esker/identity-key/1' | openssl dgst -sha256 -mac HMAC -macopt hexkey:0707…
        assert_eq!(value, r#"{"version":1,"fingerprint":"bd6de7e773fdf865ae170f5f0a069c53"}"#.as_bytes());
    }
}
