//! Tells apart stores that have the same cluster id, as two restores of one backup or two copies of a data directory do.

use crate::rows::{Format, Row, RowName};
use bytes::Bytes;
use esker_types::{ClusterId, NodeId, Timestamp};
use serde::{Deserialize, Serialize};

/// How many of its backups a store remembers.
const TOKENS_MAX: usize = 1000;
/// How many nodes' data directories it remembers.
const DIRECTORIES_MAX: usize = 64;
/// How long a possible clone waits for a backup by its original: longer than a weekly schedule.
const PROBATION_MILLIS: u64 = 8 * 24 * 3600 * 1000;

/// A random number that a store draws before its first backup. Needs format level 5.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LineageMark {
    version: Format,
    /// The cluster that drew it. A restored cluster inherits the row, and must draw its own.
    cluster: String,
    /// 16 hexadecimal digits.
    nonce: String,
    /// Needs format level 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    trail: Option<Trail>,
    /// The cluster and the count of the mark that a restore brought. Needs format level 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    parent: Option<(String, u64)>,
    /// Needs format level 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mounts: Option<Mounts>,
}

/// Where a store has run. A block-level clone has all bytes of its original, but another boot or device, like a rebooted store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Mounts {
    /// Those of the latest backups, newest first.
    known: Vec<String>,
    /// The count and time of the first backup from each mount that is still on probation, oldest first.
    recent: Vec<(u64, u64)>,
    /// Backups below this count have just waited out a probation. Otherwise a store that reboots often would never prune.
    cleared: u64,
}

/// The backups that a store has begun. A copy of the store shares the trail up to the moment of the copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Trail {
    /// When it began, in microseconds. A later backup without a trail is another store's.
    since: u64,
    /// How many backups there were since.
    count: u64,
    /// A random number for each of the latest, newest first.
    tokens: Vec<u32>,
    /// The nodes that began the latest, each with the creation time of its data directory.
    directories: Vec<(u64, u64)>,
}

impl LineageMark {
    /// The name of its row.
    pub const ROW: &str = "lineage/mark";
    /// A name before that row's, and behind those of all other kinds that sort before it.
    pub const BEFORE: &str = "lineage/";

    /// A new mark.
    pub fn new(cluster: ClusterId, entropy: u64) -> LineageMark {
        LineageMark {
            version: Format,
            cluster: cluster.to_string(),
            nonce: format!("{entropy:016x}"),
            trail: None,
            parent: None,
            mounts: None,
        }
    }

    /// The mark for the next backup. `directory` is the node that begins it, and when its data directory was created. If that
    /// has changed, the store is a copy: it gets a new mark, and claims none of the earlier backups.
    #[must_use]
    pub fn advance(
        mut self,
        now: Timestamp,
        directory: Option<(NodeId, Timestamp)>,
        entropy: u64,
    ) -> LineageMark {
        let mut trail = self.trail.take().unwrap_or_else(|| Trail { since: now.0, ..Trail::default() });
        if let Some((NodeId(node), Timestamp(created))) = directory {
            if trail.directories.iter().any(|known| known.0 == node && known.1 != created) {
                (self.nonce, trail) = (format!("{entropy:016x}"), Trail::default());
                self.mounts = None;
            }
            trail.directories.retain(|known| known.0 != node);
            trail.directories.insert(0, (node, created));
            trail.directories.truncate(DIRECTORIES_MAX);
        }
        trail.count += 1;
        trail.tokens.insert(0, u32::try_from(entropy & u64::from(u32::MAX)).unwrap_or_default());
        trail.tokens.truncate(TOKENS_MAX);
        LineageMark { trail: Some(trail), ..self }
    }

    /// Notes the boot and device of the node that has just [advanced](Self::advance) it.
    ///
    /// A probation ends by `expiry_time`, which leaves out unconfirmed jumps of the clock. It begins at `now`: a clone of an
    /// old snapshot starts in such a jump, and confirming that must not end it.
    #[must_use]
    pub fn mounted(mut self, now: Timestamp, expiry_time: Timestamp, mount: &str) -> LineageMark {
        let count = self.count();
        let Mounts { known, recent, cleared } = self.mounts.get_or_insert_default();
        // The first mount is on probation too: the store may have been cloned before it noted any.
        if known.iter().all(|other| other != mount) {
            recent.truncate(DIRECTORIES_MAX - 1);
            recent.push((count, now.0));
        }
        known.retain(|other| other != mount);
        known.insert(0, mount.to_owned());
        known.truncate(DIRECTORIES_MAX);
        while recent
            .first()
            .is_some_and(|(_, since)| Timestamp(*since).plus_millis(PROBATION_MILLIS) <= expiry_time)
        {
            *cleared = recent.remove(0).0;
        }
        if recent.is_empty() {
            *cleared = 0;
        }
        self
    }

    /// Whether a backup of its history may also be that of an original which has yet to back up again.
    pub fn may_share(&self, earlier: Option<&LineageMark>) -> bool {
        let shared = self.mounts.as_ref().and_then(|mounts| Some(mounts.cleared..mounts.recent.last()?.0));
        shared.is_some_and(|counts| counts.contains(&earlier.map_or(0, LineageMark::count)))
    }

    /// Notes the value of the row that it replaces, if another cluster wrote that.
    #[must_use]
    pub fn replacing(self, value: Option<&[u8]>) -> LineageMark {
        let old = value.and_then(|value| serde_json::from_slice::<LineageMark>(value).ok());
        let parent =
            old.filter(|old| old.cluster != self.cluster).map(|old| (old.cluster.clone(), old.count()));
        LineageMark { parent: parent.or(self.parent), ..self }
    }

    /// Whether its store was restored from an earlier backup of the other mark's store.
    pub fn branched_before(&self, other: &LineageMark) -> bool {
        self.parent
            .as_ref()
            .is_some_and(|(cluster, count)| *cluster == other.cluster && *count < other.count())
    }

    /// How often it has advanced.
    pub fn count(&self) -> u64 {
        self.trail.as_ref().map_or(0, |trail| trail.count)
    }

    /// Whether a backup with this mark and time is in its history, as far as it remembers.
    pub fn follows(&self, earlier: Option<&LineageMark>, time: Timestamp) -> bool {
        earlier.is_none_or(|earlier| earlier.nonce == self.nonce)
            && match (&self.trail, earlier.and_then(|earlier| earlier.trail.as_ref())) {
                (None, earlier) => earlier.is_none(),
                (Some(own), None) => time.0 <= own.since,
                (Some(own), Some(earlier)) => {
                    let age = own.count.checked_sub(earlier.count).and_then(|age| usize::try_from(age).ok());
                    age.and_then(|age| own.tokens.get(age))
                        .is_some_and(|token| earlier.tokens.first() == Some(token))
                }
            }
    }

    /// Whether an earlier mark of its store is too old for [`Self::follows`] to recognise.
    pub fn has_forgotten(&self, earlier: &LineageMark) -> bool {
        earlier.nonce == self.nonce && self.count().saturating_sub(earlier.count()) >= TOKENS_MAX as u64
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
    fn neither_a_jump_of_the_clock_nor_its_confirmation_ends_a_probation() {
        let day = |day: u64| Timestamp::from_millis(day * 86_400_000);
        // Each backup has a day, and the day of the expiry time.
        let is_on_probation = |backups: &[(u64, u64)]| {
            let mut mark = LineageMark::new(ClusterId::from_bytes([0x11; 16]), 7);
            for &(now, expiry) in backups {
                mark = mark.advance(day(now), None, 0).mounted(day(now), day(expiry), "clone");
            }
            mark.may_share(None)
        };
        assert!(is_on_probation(&[(10, 10), (40, 17)]));
        assert!(!is_on_probation(&[(10, 10), (41, 18)]));
        assert!(is_on_probation(&[(40, 10), (47, 47)]));
        assert!(!is_on_probation(&[(40, 10), (48, 48)]));
    }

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
