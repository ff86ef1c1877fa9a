//! No version goes that is current, locked, or not yet due. A lock must have ended both by the true time and by its group's.
//!
//! The dates are computed here and not by the product's calendar, and locks are those that the client asked for.

use super::rows::MachineRows;
use crate::clients::content::value_of;
use crate::oracle::Oracle;
use crate::scenarios::expiry::{BUCKET, DAY_SECONDS};
use crate::world::Cluster;
use bytes::Bytes;
use esker_index::query::VersionEntry;
use esker_types::{LegalHold, Sequence, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The past of the bucket that has rules.
#[derive(Debug, Default)]
pub struct Expiry {
    /// The last applied entry at the last look.
    applied: Bytes,
    /// The group's time then, as far as it was believable. It falls when a jump is corrected.
    bound: Timestamp,
    /// The latest time by which a version may have been removed between the last two looks.
    time: Timestamp,
    /// Every version that it ever had.
    seen: BTreeMap<Sequence, VersionEntry>,
    /// Those that it had at the last look.
    present: BTreeSet<Sequence>,
}

impl Expiry {
    /// Checks the versions that are gone since the last look.
    ///
    /// # Errors
    /// One of them should have stayed.
    pub fn look(&mut self, cluster: &Cluster) -> Result<(), String> {
        // Rows go back in time when the machine with the newest ones loses power.
        let newest = MachineRows::of_bucket(&cluster.machines, BUCKET)?;
        let Some((bucket, rows)) = newest.filter(|(_, rows)| rows.applied > self.applied) else {
            return Ok(());
        };
        let Some(versions) = rows.versions(bucket)? else { return Ok(()) };
        let bound = rows.time().min(cluster.time.latest_believable());
        (self.time, self.bound) = (bound.max(self.bound), bound);
        self.applied = rows.applied;
        let before = std::mem::replace(&mut self.present, versions.iter().map(|it| it.sequence).collect());
        self.seen.extend(versions.into_iter().map(|version| (version.sequence, version)));
        before.difference(&self.present).try_for_each(|gone| self.judge(&self.seen[gone], cluster))
    }

    fn judge(&self, gone: &VersionEntry, cluster: &Cluster) -> Result<(), String> {
        let oracle = &cluster.oracle;
        let wrong = |why: String| Err(format!("{gone:?} was removed by {:?}, although {why}", self.time));
        let Some(due) = self.due(gone) else { return wrong("it was current".to_owned()) };
        // The job decides this, and the leader that applies its command may be a new one whose clock is behind.
        if self.time.max(cluster.time.now()) < due {
            return wrong(format!("it is due at {due:?}"));
        }
        let lock = gone.record.object().map(|object| oracle.lock_of(value_of(object))).unwrap_or_default();
        if lock.legal_hold == Some(LegalHold::On) || lock.retention.is_some_and(|it| it.until > self.time) {
            return wrong(format!("it was written with {lock:?}"));
        }
        oracle.saw("version expired");
        if lock.retention.is_some_and(|retention| retention.until > due) {
            oracle.saw("version expired after its retention");
        }
        Ok(())
    }

    /// The first midnight that is a day or more after the version was replaced; none if it never was.
    fn due(&self, version: &VersionEntry) -> Option<Timestamp> {
        let mut newer = self.seen.range(version.sequence..).skip(1).map(|(_, newer)| newer);
        let replaced = newer.find(|newer| newer.key == version.key)?.record.last_modified;
        let day = u64::from(DAY_SECONDS.get()) * 1_000_000;
        Some(Timestamp((replaced.0 + day).next_multiple_of(day)))
    }

    /// Counts the versions that are left although they are due. Once all else has expired, those are the held ones.
    pub fn count_held(&self, oracle: &Oracle) {
        let overdue =
            |sequence: &&Sequence| self.due(&self.seen[*sequence]).is_some_and(|due| due < self.time);
        for object in self.present.iter().filter(overdue).filter_map(|held| self.seen[held].record.object()) {
            if object.lock.legal_hold == Some(LegalHold::On) {
                oracle.saw("version kept by a legal hold");
            }
        }
    }
}
