//! Keeps the small PUTs in the rest of the log, although the repair changes the counts that their guards name.
//!
//! Such a PUT was applied if [`Guard::AsConfigured`] named its bucket's count of configuration changes. Where damage has made that
//! count uncertain, only a lower bound is known: the count in the rows, or the highest that an earlier PUT named. A PUT below it was
//! refused. Any other is applied, since one version too many does less harm than an acknowledged one that is lost.
//!
//! Other commands keep their guards: a lifecycle rule that is in doubt must remove nothing.

use super::{LostCommits, Repair, bucket_of, decode};
use crate::command::{Command, CommandBody, Guard, ObjectCommand};
use crate::keys;
use crate::records::BucketRecord;
use crate::rows::RowsError;
use crate::store::load;
use esker_types::BucketId;
use std::collections::BTreeMap;

impl Repair<'_> {
    /// Does a part of the repair, and notes the buckets whose count is uncertain afterwards.
    pub(super) fn noting_counts(
        &mut self,
        repair: impl FnOnce(&mut Self) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        let before = self.counts()?;
        repair(self)?;
        for (id, count) in self.counts()? {
            let stored = before.get(&id).copied();
            // Setting a value that the bucket has already is no change, so lost settings make the log count differently.
            let lacks_settings =
                self.damage.commits == LostCommits::Earlier || self.is_damaged(&keys::bucket_settings(id));
            if stored != Some(count) || lacks_settings {
                self.count_floors.insert(id, stored.unwrap_or(0));
            }
        }
        Ok(())
    }

    fn counts(&mut self) -> Result<BTreeMap<BucketId, u64>, RowsError> {
        let mut counts = BTreeMap::new();
        self.each(&keys::buckets(), |_, row, value| {
            counts.insert(bucket_of(row)?, decode::<BucketRecord>(row, value)?.settings);
            Ok(())
        })?;
        Ok(counts)
    }

    /// Prepares the rows for the next command in the rest of the log, and returns the command to apply in its place.
    pub fn prepare(&mut self, command: &Command) -> Result<Command, RowsError> {
        let guarded = guard_of_put(&command.body);
        let count = guarded.map(|(id, _)| self.count_of(id)).transpose()?.flatten();
        let Some(((id, named), count)) = guarded.zip(count) else {
            return self.open_bucket_for(command).map(|()| command.clone());
        };
        let floor = self.count_floors.get(&id).copied();
        if named < floor.unwrap_or(count) {
            return Ok(with_count(command, count + 1));
        }
        self.open_bucket_for(command)?;
        let count = self.count_of(id)?.unwrap_or(count);
        if floor.is_some() || count != named {
            self.count_floors.insert(id, named);
        }
        Ok(with_count(command, count))
    }

    fn count_of(&self, id: BucketId) -> Result<Option<u64>, RowsError> {
        let record: Option<BucketRecord> = load(self.rows, &keys::bucket(id))?;
        Ok(record.map(|record| record.settings))
    }
}

fn guard_of_put(body: &CommandBody) -> Option<(BucketId, u64)> {
    let is_put = matches!(body.unguarded(), CommandBody::Object(ObjectCommand::PutObject(_)));
    body.guards().iter().find_map(|guard| match guard {
        Guard::AsConfigured { bucket, settings } if is_put => Some((*bucket, *settings)),
        _ => None,
    })
}

fn with_count(command: &Command, settings: u64) -> Command {
    let guards = command.body.guards().iter().map(|guard| match guard {
        Guard::AsConfigured { bucket, .. } => Guard::AsConfigured { bucket: *bucket, settings },
        other => other.clone(),
    });
    Command { body: guards.fold(command.body.unguarded().clone(), CommandBody::with), ..*command }
}
