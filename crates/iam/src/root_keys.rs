//! The keys of the first account's root. They are state of the cluster, so that every node takes the same ones.
//!
//! Usually there is one pair. There are several while a pair is being changed, or if nodes had different ones when the row was
//! made.

use crate::rows::{Format, Row, RowName, Seconds, read_base64, write_base64};
use crate::seal::{IdentityKey, Opened, Purpose};
use bytes::Bytes;
use esker_types::{FormatLevel, Timestamp};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Half of what a row can hold, and enough for some 300 pairs.
const RETIRED_BYTES_MAX: usize = 64 << 10;

/// All pairs that root can sign with.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RootKeys {
    version: Format,
    pairs: Vec<RootKey>,
    /// Pairs that were replaced or retired, newest first, so that a node's old settings can't bring them back. From format level 6 on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    retired: Vec<RootKey>,
}

/// A pair whose secret key is sealed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RootKey {
    /// Tells the pair from others with the same access key: 8 hexadecimal digits, which say nothing of the secret key.
    pub id: String,
    /// Any text: earlier releases took every one.
    pub access_key: String,
    /// Where it came from, for people.
    pub origin: String,
    #[serde(serialize_with = "write_base64", deserialize_with = "read_base64")]
    secret: Vec<u8>,
    /// When it ends, if another pair took its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<Seconds>,
    #[serde(skip)]
    opened: Opened<(String, Arc<RootKeyDigest>)>,
}

/// Identifies a pair by its content and its id, so that keys which are set again after they ended count as another pair. It must
/// never be stored unsealed: a short secret could be guessed from its digest.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RootKeyDigest {
    /// The pair's access key.
    pub access_key: String,
    #[serde(serialize_with = "write_base64", deserialize_with = "read_base64")]
    digest: Vec<u8>,
}

impl RootKeyDigest {
    /// That of a pair which only a node's settings have, and which therefore has no id.
    pub fn without_id(access_key: &str, secret_key: &str) -> RootKeyDigest {
        RootKeyDigest::new("", access_key, secret_key)
    }

    fn new(id: &str, access_key: &str, secret_key: &str) -> RootKeyDigest {
        let digest = digest(&SHA256, [id, secret_key].concat().as_bytes()).as_ref()[..16].to_vec();
        RootKeyDigest { access_key: access_key.to_owned(), digest }
    }
}

impl fmt::Debug for RootKeyDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RootKeyDigest(…)")
    }
}

impl RootKey {
    /// Seals a pair. `None`: it can't be sealed, which never happens with texts of a sensible length.
    pub fn seal(
        access_key: &str,
        secret_key: &str,
        origin: &str,
        key: &IdentityKey,
        salt: [u8; 16],
    ) -> Option<RootKey> {
        let secret = key.seal(Purpose::RootKey, access_key, salt, secret_key.as_bytes())?;
        Some(RootKey {
            // The salt is random, and no secret.
            id: salt[..4].iter().map(|byte| format!("{byte:02x}")).collect(),
            access_key: access_key.to_owned(),
            origin: origin.to_owned(),
            secret,
            until: None,
            opened: Opened::default(),
        })
    }

    /// The secret key. `None`: it was sealed with another key than the cluster's.
    pub fn secret(&self, key: &IdentityKey) -> Option<&str> {
        self.open(key).map(|(secret, _)| secret)
    }

    /// The [secret key](Self::secret), and what sessions know the pair by.
    pub fn open(&self, key: &IdentityKey) -> Option<(&str, &Arc<RootKeyDigest>)> {
        let open = || {
            let secret =
                String::from_utf8(key.open(Purpose::RootKey, &self.access_key, &self.secret)?).ok()?;
            let digest = RootKeyDigest::new(&self.id, &self.access_key, &secret);
            Some((secret, Arc::new(digest)))
        };
        self.opened.get(key, open).map(|(secret, digest)| (secret.as_str(), digest))
    }

    /// When it ends, if another pair took its place.
    pub fn until(&self) -> Option<Timestamp> {
        self.until.map(Timestamp::from)
    }

    /// Has it end at some time, unless it ends sooner.
    pub fn end(&mut self, at: Timestamp) {
        let at = Seconds::from(at);
        self.until = Some(self.until.map_or(at, |until| until.min(at)));
    }

    /// Whether root can sign with it at this time.
    pub fn is_valid_at(&self, now: Timestamp) -> bool {
        self.until().is_none_or(|until| now < until)
    }
}

impl RootKeys {
    /// The name of the row.
    pub const ROW: &str = "root-keys/all";
    /// A name before that row's, and behind those of all other kinds.
    pub const BEFORE: &str = "root-keys/";

    /// These pairs.
    pub fn new(pairs: Vec<RootKey>) -> RootKeys {
        RootKeys { version: Format, pairs, retired: Vec::new() }
    }

    /// These pairs in place of the present ones. Those that are left out or have ended are remembered.
    #[must_use]
    pub fn followed_by(&self, pairs: Vec<RootKey>, now: Timestamp) -> RootKeys {
        let is_left_out = |old: &&RootKey| pairs.iter().all(|new| new.secret != old.secret);
        let left_out: Vec<RootKey> = self.pairs.iter().filter(is_left_out).cloned().collect();
        let (pairs, ended): (Vec<_>, Vec<_>) = pairs.into_iter().partition(|pair| pair.is_valid_at(now));
        let mut bytes = 0;
        let retired =
            ended.into_iter().chain(left_out).chain(self.retired.iter().cloned()).take_while(|pair| {
                bytes += serde_json::to_vec(pair).map_or(0, |text| text.len());
                bytes <= RETIRED_BYTES_MAX
            });
        RootKeys { version: Format, pairs, retired: retired.collect() }
    }

    /// The same as a level can store it. Below 6, retired pairs stand among the others, with an end that no clock is before.
    #[must_use]
    pub fn at_level(mut self, level: FormatLevel) -> RootKeys {
        if level < FormatLevel::Six {
            self.retired.iter_mut().for_each(|pair| pair.end(Timestamp(0)));
            self.pairs.append(&mut self.retired);
        }
        self
    }

    /// The pairs that are known to have ended.
    pub fn ended(&self, now: Timestamp) -> impl Iterator<Item = &RootKey> {
        self.pairs.iter().filter(move |pair| !pair.is_valid_at(now)).chain(&self.retired)
    }

    /// All pairs, also those that have ended.
    pub fn pairs(&self) -> &[RootKey] {
        &self.pairs
    }

    /// The row that has them.
    pub fn row(&self) -> (String, Option<Bytes>) {
        (RowName::RootKeys.to_string(), Some(Row::RootKeys(self.clone()).encode()))
    }

    /// Reads the row's value; `None` if a later release wrote it.
    pub fn read(value: &[u8]) -> Option<RootKeys> {
        serde_json::from_slice(value).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_opens_only_with_the_cluster_s_key_and_its_row_does_not_tell_it() {
        let [key, other] = [7, 8].map(|byte| IdentityKey::new([byte; 32]));
        let pair = RootKey::seal("admin", "hunter2", "a test", &key, [1; 16]).expect("sealed");
        let (name, value) = RootKeys::new(vec![pair]).row();
        let value = value.expect("it has a value");
        assert_eq!(name, RootKeys::ROW);
        assert!(RootKeys::BEFORE < RootKeys::ROW);
        // What is stored once is read for ever.
        assert_eq!(String::from_utf8_lossy(&value), GOLDEN);
        let read = || RootKeys::read(GOLDEN.as_bytes()).expect("readable").pairs()[0].clone();
        assert_eq!(read().secret(&key), Some("hunter2"));
        assert_eq!(read().secret(&other), None);
        let opened = read();
        opened.secret(&key);
        assert!(!format!("{opened:?}").contains("hunter2"));
    }

    #[test]
    fn a_pair_that_is_replaced_ends_at_the_earliest_time_that_was_set() {
        let key = IdentityKey::new([7; 32]);
        let mut pair = RootKey::seal("admin", "hunter2", "a test", &key, [1; 16]).expect("sealed");
        let at = |seconds: u64| Timestamp::from_millis(seconds * 1000);
        assert!(pair.is_valid_at(at(1 << 40)));
        pair.end(at(50));
        pair.end(at(90));
        assert!(pair.is_valid_at(at(49)) && !pair.is_valid_at(at(50)));
    }

    #[test]
    fn the_row_remembers_the_latest_pairs_that_have_ended_and_stays_bounded() {
        let (key, now) = (IdentityKey::new([7; 32]), Timestamp::from_millis(1000));
        let mut keys = RootKeys::default();
        for number in 0..800_u128 {
            let pair = RootKey::seal("admin", &number.to_string(), "a test", &key, number.to_le_bytes());
            keys = keys.followed_by(Vec::from_iter(pair), now);
        }
        let stored = keys.row().1.expect("it has a value");
        assert!(stored.len() < RETIRED_BYTES_MAX + 2000, "{}", stored.len());
        let read = RootKeys::read(&stored).expect("readable");
        let ended: Vec<_> = read.ended(now).take(2).map(|pair| pair.secret(&key)).collect();
        assert_eq!(ended, [Some("798"), Some("797")]);
    }

    #[test]
    fn pairs_that_end_below_level_six_are_remembered_in_the_released_format() {
        let (key, now) = (IdentityKey::new([7; 32]), Timestamp(0));
        let mut keys = RootKeys::default();
        for (number, level) in
            (0..).zip([FormatLevel::Three, FormatLevel::Five, FormatLevel::Five, FormatLevel::Six])
        {
            let pair = RootKey::seal("admin", &number.to_string(), "a test", &key, [number; 16]);
            let stored =
                keys.followed_by(Vec::from_iter(pair), now).at_level(level).row().1.expect("a value");
            assert_eq!(String::from_utf8_lossy(&stored).contains("retired"), level == FormatLevel::Six);
            keys = RootKeys::read(&stored).expect("readable");
            assert_eq!(keys.pairs().iter().filter(|pair| pair.is_valid_at(now)).count(), 1);
        }
        let ended: Vec<_> = keys.ended(now).filter_map(|pair| pair.secret(&key)).collect();
        assert_eq!(ended, ["2", "1", "0"]);
    }

    /// Made with Python's `cryptography`.
    const GOLDEN: &str = r#"{"version":1,"pairs":[{"id":"01010101","access_key":"admin","origin":"a test","secret":"AQEBAQEBAQEBAQEBAQEBAUI584t3BOpNcjTKeKuChjBN7N6mtraz"}]}"#;
}
