//! Tells apart stores that have the same cluster id, as two restores of one backup can.

use crate::rows::{Format, Row, RowName};
use bytes::Bytes;
use esker_types::ClusterId;
use serde::{Deserialize, Serialize};

/// A random number that a store draws before its first backup. Needs format level 5.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LineageMark {
    version: Format,
    /// The cluster that drew it. A restored cluster inherits the row, and must draw its own.
    cluster: String,
    /// 16 hexadecimal digits.
    nonce: String,
}

impl LineageMark {
    /// The name of its row.
    pub const ROW: &str = "lineage/mark";
    /// A name before that row's, and behind those of all other kinds that sort before it.
    pub const BEFORE: &str = "lineage/";

    /// A new mark.
    pub fn new(cluster: ClusterId, entropy: u64) -> LineageMark {
        LineageMark { version: Format, cluster: cluster.to_string(), nonce: format!("{entropy:016x}") }
    }

    /// The row that stores it.
    pub fn row(&self) -> (String, Option<Bytes>) {
        (RowName::LineageMark.to_string(), Some(Row::LineageMark(self.clone()).encode()))
    }

    /// Reads the row's value; `None` unless this cluster drew it.
    pub fn read(value: &[u8], cluster: ClusterId) -> Option<LineageMark> {
        serde_json::from_slice(value).ok().filter(|mark: &LineageMark| mark.cluster == cluster.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inherited_mark_does_not_count() {
        let [cluster, restored] = [0x11, 0x22].map(|byte| ClusterId::from_bytes([byte; 16]));
        let mark = LineageMark::new(cluster, 7);
        let (name, value) = mark.row();
        let value = value.expect("it has a value");
        let golden =
            r#"{"version":1,"cluster":"11111111-1111-1111-1111-111111111111","nonce":"0000000000000007"}"#;
        assert_eq!((&*name, &*value), ("lineage/mark", golden.as_bytes()));
        assert_eq!(LineageMark::read(&value, cluster), Some(mark));
        assert_eq!(LineageMark::read(&value, restored), None);
    }
}
