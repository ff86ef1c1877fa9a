//! What a cluster knows of its key ring: names and fingerprints, never a key.
//!
//! A gateway that lacks a key can't read what others encrypt with it, so a key is used only once every gateway has it.

use crate::rows::{Format, Row, RowName};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What gateways have registered of their rings. Needs format level 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RingMark {
    version: Format,
    /// The name of the key that new objects are encrypted with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    active: Option<String>,
    /// The fingerprints of all keys that were ever registered. A name never means another key, since backups may need the first.
    keys: BTreeMap<String, String>,
    /// The names of the keys that each gateway has, by node id.
    gateways: BTreeMap<String, BTreeSet<String>>,
}

/// Why a key can't be registered or activated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RingError {
    /// The name is that of another key.
    #[error(
        "the key {0} is not the one that the cluster knows by this name: copy its line from another gateway or from the backup, or give the new key another name"
    )]
    OtherKey(String),
    /// No gateway ever had it. The name is left out, since it may be key material and messages are logged.
    #[error("no gateway has a key of that name: add it to the key ring of each, and restart them")]
    Unknown,
    /// These gateways don't have it.
    #[error("the key {} is missing on node {}: add it to the key ring there, and restart the node", .0, .1.join(", "))]
    Lacking(String, Vec<String>),
}

impl RingMark {
    /// The name of its row.
    pub const ROW: &str = "key-ring/mark";
    /// A name before that row's, and behind those of all other kinds that sort before it.
    pub const BEFORE: &str = "key-ring/";

    /// Notes which gateways the cluster has now. New ones have no key until they register.
    pub fn set_gateways(&mut self, gateways: impl IntoIterator<Item = String>) {
        let mut before = std::mem::take(&mut self.gateways);
        for gateway in gateways {
            let keys = before.remove(&gateway).unwrap_or_default();
            self.gateways.entry(gateway).or_insert(keys);
        }
    }

    /// Notes a gateway's keys: names and fingerprints, in the order of its ring. If no key is active yet, the first that all
    /// gateways have becomes so.
    ///
    /// # Errors
    /// Another key has one of the names. Nothing is changed then.
    pub fn register(&mut self, gateway: &str, ring: &[(&str, &str)]) -> Result<(), RingError> {
        for (name, own) in ring {
            if self.fingerprint(name).is_some_and(|known| known != *own) {
                return Err(RingError::OtherKey((*name).to_owned()));
            }
        }
        self.keys.extend(ring.iter().map(|(name, own)| ((*name).to_owned(), (*own).to_owned())));
        let mut names = ring.iter().map(|(name, _)| (*name).to_owned());
        self.gateways.insert(gateway.to_owned(), names.clone().collect());
        if self.active.is_none() {
            self.active = names.find(|name| self.lacking(name).is_empty());
        }
        Ok(())
    }

    /// Makes a key the one for new objects.
    ///
    /// # Errors
    /// Not every gateway has it.
    pub fn activate(&mut self, name: &str) -> Result<(), RingError> {
        self.fingerprint(name).ok_or(RingError::Unknown)?;
        let lacking = self.lacking(name);
        if !lacking.is_empty() {
            return Err(RingError::Lacking(name.to_owned(), lacking));
        }
        self.active = Some(name.to_owned());
        Ok(())
    }

    /// The key that new objects are encrypted with.
    pub fn active(&self) -> Option<&str> {
        self.active.as_deref()
    }

    /// The names and fingerprints of all keys, in order of the names.
    pub fn keys(&self) -> impl Iterator<Item = (&str, &str)> {
        self.keys.iter().map(|(name, fingerprint)| (name.as_str(), fingerprint.as_str()))
    }

    /// The fingerprint of the key of this name.
    pub fn fingerprint(&self, name: &str) -> Option<&str> {
        self.keys.get(name).map(String::as_str)
    }

    /// The gateways that don't have a key.
    pub fn lacking(&self, name: &str) -> Vec<String> {
        let lacking = self.gateways.iter().filter(|(_, keys)| !keys.contains(name));
        lacking.map(|(gateway, _)| gateway.clone()).collect()
    }

    /// Whether a gateway has registered any key. Others list a new one before it does.
    pub fn has_registered(&self, gateway: &str) -> bool {
        self.gateways.get(gateway).is_some_and(|keys| !keys.is_empty())
    }

    /// Its row.
    pub fn row(&self) -> (String, Option<Bytes>) {
        (RowName::RingMark.to_string(), Some(Row::RingMark(self.clone()).encode()))
    }

    /// Reads the row's value; `None` if a later release wrote it.
    pub fn read(value: &[u8]) -> Option<RingMark> {
        serde_json::from_slice(value).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_used_only_once_every_gateway_has_it() {
        let mut mark = RingMark::default();
        mark.set_gateways(["a", "b"].map(str::to_owned));
        mark.register("a", &[("y", "2"), ("x", "1")]).expect("new");
        assert_eq!(mark.active(), None);
        assert_eq!(mark.register("b", &[("x", "3")]), Err(RingError::OtherKey("x".to_owned())));
        mark.register("b", &[("x", "1")]).expect("known");
        assert_eq!(mark.active(), Some("x"));
        assert_eq!(mark.activate("y"), Err(RingError::Lacking("y".to_owned(), vec!["b".to_owned()])));
        assert_eq!(mark.activate("z"), Err(RingError::Unknown));
        mark.set_gateways(["a".to_owned()]);
        mark.register("a", &[("y", "2"), ("x", "1")]).expect("known");
        assert_eq!(mark.active(), Some("x"), "only an operator changes it");
        mark.activate("y").expect("the gateway without it has left");
        assert_eq!(mark.active(), Some("y"));
    }

    #[test]
    fn the_row_is_golden() {
        let mut mark = RingMark::default();
        mark.register("a", &[("x", "1")]).expect("new");
        let (name, value) = mark.row();
        let value = value.expect("it has a value");
        assert_eq!(name, RingMark::ROW);
        assert_eq!(value, r#"{"version":1,"active":"x","keys":{"x":"1"},"gateways":{"a":["x"]}}"#.as_bytes());
        assert_eq!(RingMark::read(&value), Some(mark));
    }
}
