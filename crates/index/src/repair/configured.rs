//! Keeps the small PUTs in the rest of the log, although the repair changes the counts that their guards name.
//!
//! Such a PUT was applied if [`Guard::AsConfigured`] named its bucket's count of configuration changes. Where damage has made that
//! count uncertain, the log is read twice, because what follows a PUT can prove that it was refused:
//!
//! - The gateway proposed the same request again, which it does only after a refusal.
//! - Another PUT named a higher count, earlier or before the configuration could change again.
//!
//! Any other PUT is applied, since one version too many does less harm than an acknowledged one that is lost.
//!
//! Other commands keep their guards: a lifecycle rule that is in doubt must remove nothing.

use super::{Finding, LostCommits, Repair, bucket_of, decode};
use crate::command::{Command, CommandBody, Guard, ObjectCommand};
use crate::keys;
use crate::records::BucketRecord;
use crate::rows::RowsError;
use crate::store::load;
use esker_types::{BucketId, ObjectKey};
use std::collections::{BTreeMap, BTreeSet};

/// A client's PUT, by its bucket, its key and the id of its HTTP request.
type ClientPut = (BucketId, ObjectKey, u64);

/// What the rest of the log proves about its PUTs. A *stretch* is a run of commands that change no configuration.
#[derive(Default)]
pub(super) struct Evidence {
    /// The highest count that any attempt of a guarded PUT named. An attempt without the guard outranks all.
    attempts: BTreeMap<ClientPut, u64>,
    /// The highest count that was named for each bucket in each stretch.
    named: BTreeMap<(BucketId, u64), u64>,
    previewed_stretch: u64,
    prepared_stretch: u64,
    /// Each bucket's count before the log.
    first_counts: BTreeMap<BucketId, u64>,
    reported: BTreeSet<BucketId>,
}

impl Repair<'_> {
    /// Does a part of the repair, and notes the buckets whose count is uncertain afterwards.
    pub(super) fn noting_counts(
        &mut self,
        repair: impl FnOnce(&mut Self) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        let before = self.counts()?;
        repair(self)?;
        for (id, count) in self.counts()? {
            self.evidence.first_counts.insert(id, count);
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

    /// Takes the next command of a first pass over the rest of the log.
    pub fn preview(&mut self, command: &Command) {
        let (evidence, guarded) = (&mut self.evidence, guard_of_put(&command.body));
        evidence.previewed_stretch += u64::from(may_configure(&command.body));
        if let Some((id, named)) = guarded {
            let highest = evidence.named.entry((id, evidence.previewed_stretch)).or_default();
            *highest = named.max(*highest);
        }
        if let Some(put) = client_put(&command.body)
            && (guarded.is_some() || evidence.attempts.contains_key(&put))
        {
            let highest = evidence.attempts.entry(put).or_default();
            *highest = guarded.map_or(u64::MAX, |(_, named)| named).max(*highest);
        }
    }

    /// Prepares the rows for the next command in the rest of the log, and returns the command to apply in its place.
    pub fn prepare(&mut self, command: &Command) -> Result<Command, RowsError> {
        self.prepare_thinning(command)?;
        self.evidence.prepared_stretch += u64::from(may_configure(&command.body));
        let guarded = guard_of_put(&command.body);
        let count = guarded.map(|(id, _)| self.count_of(id)).transpose()?.flatten();
        let Some(((id, named), count)) = guarded.zip(count) else {
            return self.open_bucket_for(command).map(|()| command.clone());
        };
        let (floor, evidence) = (self.count_floors.get(&id).copied(), &self.evidence);
        let by_retry = client_put(&command.body).and_then(|put| evidence.attempts.get(&put));
        let by_others = evidence
            .named
            .get(&(id, evidence.prepared_stretch))
            .filter(|_| floor.is_some() || self.lacks_changes);
        if named < floor.unwrap_or(count) || Some(&named) < by_retry.max(by_others) {
            return Ok(with_count(command, count + 1));
        }
        if floor.is_some()
            && evidence.first_counts.get(&id) != Some(&count)
            && self.evidence.reported.insert(id)
        {
            let record: Option<BucketRecord> = load(self.rows, &keys::bucket(id))?;
            record.into_iter().for_each(|record| (self.report)(Finding::RefusedPuts(record.name)));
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

/// A wrong yes only weakens the evidence, while a wrong no could cost an acknowledged PUT.
fn may_configure(body: &CommandBody) -> bool {
    !matches!(
        body.unguarded(),
        CommandBody::Object(_) | CommandBody::Upload(_) | CommandBody::Version(_) | CommandBody::Data(_)
    )
}

fn client_put(body: &CommandBody) -> Option<ClientPut> {
    let CommandBody::Object(ObjectCommand::PutObject(put)) = body.unguarded() else { return None };
    body.guards().iter().find_map(|guard| match guard {
        Guard::Requester(requester) => Some((put.target.bucket, put.target.key.clone(), requester.request?)),
        _ => None,
    })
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
