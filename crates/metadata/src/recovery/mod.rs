//! New rows for a stopped replica whose engine or log is corrupt, when no other replica can give it any.
//!
//! The rows that can be read are copied into a [`Seed`] and [repaired](esker_index::repair), and the log entries that follow them
//! are applied. The result differs from what any other replica has, so it begins a new history.

mod copy;
mod layout;
mod seed_rows;

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use esker_index::command::{Command, CommandBody, ErasureCommand, SetStripes};
use esker_index::keys;
use esker_index::outcome::{Done, Refusal};
use esker_index::records::{GroupRecord, Record as _};
use esker_index::repair::{Damage, Finding, LostCommits, Repair, RepairRows, ReplayRows, Rules};
use esker_index::rows::{Overlay, ReadRows, RowsError};
use esker_kv::Gap;
use esker_types::{BlobId, GroupId, RequestId, Timestamp};
use esker_wal::Wal;

use crate::Seed;
use crate::codec::Encoded as _;
use crate::export::replay;
use crate::types::LogId;
use copy::{Copied, copy_rows};
pub use layout::Layout;
use seed_rows::{SeedRows, SeedView};

/// How many blobs are noted between two flushes.
const BLOBS_PER_FLUSH: usize = 1000;

type CommandsFor<'a> = dyn Fn(&dyn ReadRows) -> Result<Vec<CommandBody>, RowsError> + 'a;

/// What is left of a replica.
pub struct Remains<'a> {
    /// The directory of its engine, which must be fjall.
    pub store: &'a Path,
    /// Where that has each group's rows.
    pub layout: &'a Layout,
    /// Its log, unless that can't be opened.
    pub wal: Option<&'a Wal>,
    /// The group's blobs on the node's disks, with their lengths.
    pub blobs: &'a mut dyn Iterator<Item = io::Result<(BlobId, u64)>>,
    /// Reads the trailer of a shard of this length: its blob, and that blob's length. None if it is unreadable.
    pub trailer: &'a dyn Fn(BlobId, u64) -> Option<(BlobId, u64)>,
    /// The last blobs of the coded data that other nodes had, of any group, with their lengths.
    pub coded_ends: &'a [(BlobId, u64)],
    /// The commands that the new rows need before they serve, such as raising their format level.
    pub commands: &'a CommandsFor<'a>,
}

/// What a recovery found, beside the [findings](Finding) of the repair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The term and index of the last log entry that the new rows include.
    pub last: (u64, u64),
    /// The group's time then.
    pub time: Timestamp,
    /// How many replicas the group has, as far as the rows say.
    pub replicas: usize,
    /// The files that had unreadable parts.
    pub corrupt_files: Vec<PathBuf>,
    /// Whether a keyspace was read without its manifest.
    pub lacks_manifest: bool,
    /// Whether the log is unreadable or cut short, so that changes after [`time`](Self::time) may be lost.
    pub lacks_log: bool,
    /// The journal that lost commits which the log no longer has.
    pub lost_commits: Option<PathBuf>,
    /// The log entries that neither the rows nor the log have.
    pub lost_entries: Option<RangeInclusive<u64>>,
    /// How many log entries could not be applied to the repaired rows.
    pub failed_entries: u64,
}

impl Recovery {
    /// Adds what the recovery of another group found. `last` stays that of the first.
    pub fn include(&mut self, other: Recovery) {
        if *self == Recovery::default() {
            *self = other;
            return;
        }
        let new_files: Vec<_> =
            other.corrupt_files.into_iter().filter(|file| !self.corrupt_files.contains(file)).collect();
        self.corrupt_files.extend(new_files);
        self.time = self.time.max(other.time);
        self.replicas = self.replicas.max(other.replicas);
        self.lacks_manifest |= other.lacks_manifest;
        self.lacks_log |= other.lacks_log;
        self.lost_commits = self.lost_commits.take().or(other.lost_commits);
        self.lost_entries = self.lost_entries.take().or(other.lost_entries);
        self.failed_entries += other.failed_entries;
    }

    /// Whether changes may be lost that no finding names.
    pub fn may_lack_changes(&self) -> bool {
        self.lacks_log
            || self.lacks_manifest
            || self.lost_commits.is_some()
            || self.lost_entries.is_some()
            || self.failed_entries > 0
    }
}

/// Fills a seed with all that can be recovered. Changes nothing of the remains, and blocks.
///
/// # Errors
/// Files can't be read for another reason than corruption, or the seed can't be written.
pub fn recover(
    remains: Remains<'_>,
    rules: &Rules,
    seed: &Seed,
    report: &mut dyn FnMut(Finding),
) -> io::Result<Recovery> {
    let Remains { store, layout, wal, blobs, trailer, coded_ends, commands } = remains;
    let group = seed.group();
    let log = wal.map(|wal| wal.state(group.0));
    let purged = log.as_ref().and_then(|log| log.purged.clone()).map(|(_, id)| LogId::decode(id));
    let purged = purged.transpose().map_err(io::Error::other)?;
    let log_end = log.and_then(|log| log.entries.map(|entries| *entries.end())).or(purged.map(|id| id.index));
    let continues = |applied: Option<LogId>| wal.is_some() && purged <= applied;
    let Copied { applied, gaps, mut recovery } = copy_rows(store, layout, seed, &continues)?;
    recovery.lacks_log =
        wal.is_some_and(Wal::has_lost_end) || log_end.is_none() || log_end < applied.map(|id| id.index);
    recovery.lost_entries = purged
        .filter(|purged| Some(*purged) > applied)
        .map(|purged| applied.map_or(0, |id| id.index + 1)..=purged.index);

    let may_hold = |row: &[u8]| gaps.iter().any(|(rows, gap)| rows.contains(row) && gap.may_hold(row));
    // Then an entry may be refused that was acknowledged when it was first applied.
    let may_differ = !gaps.is_empty() || recovery.may_lack_changes();
    let has_entries = log_end > applied.map(|id| id.index);
    let commits = match &recovery.lost_commits {
        Some(_) => LostCommits::Earlier,
        None if recovery.may_lack_changes() || (may_differ && has_entries) => LostCommits::Latest,
        None => LostCommits::None,
    };
    let refusals = if may_differ { Refusals::Discarded } else { Refusals::Applied };
    let ranges = gaps.iter().flat_map(|(rows, gap): &(_, Gap)| rows.ranges(gap)).collect();
    let damage = Damage { ranges, may_hold: &may_hold, commits };
    let view = SeedView::new(seed)?;
    let mut rows = SeedRows::new(&view);
    let mut repair = Repair::new(&mut rows, &damage, rules, report);
    repair.reconcile().map_err(io::Error::other)?;

    let mut last = applied.max(purged);
    if recovery.may_lack_changes() {
        repair.note_lost_changes();
    }
    if let Some(wal) = wal {
        if may_differ {
            replay(wal, group, last, &mut |command| {
                repair.preview(command);
                Ok(())
            })?;
        }
        last = replay(wal, group, last, &mut |command| {
            let command = repair.prepare(command).map_err(io::Error::other)?;
            recovery.failed_entries += u64::from(!apply(repair.rows(), group, &command, refusals)?);
            Ok(())
        })?;
    }
    recovery.last = last.map_or((0, 0), |id| (id.leader_id.term, id.index));
    recovery.time = time(repair.rows()).map_err(io::Error::other)?;
    for (number, body) in (0_u128..).zip(commands(repair.rows()).map_err(io::Error::other)?) {
        let request = RequestId(uuid::Uuid::from_u128(u128::from(recovery.time.0) << 64 | number));
        let command = Command { request, deadline: recovery.time, proposed_at: recovery.time, body };
        if !apply(repair.rows(), group, &command, Refusals::Applied)? {
            return Err(io::Error::other(format!("the repaired rows can't take {:?}", command.body)));
        }
    }
    for (count, blob) in blobs.enumerate() {
        let (blob, length) = blob?;
        repair.note_blob(blob, length).map_err(io::Error::other)?;
        if repair.needs_trailer(blob).map_err(io::Error::other)?
            && let Some((coded, length)) = trailer(blob, length)
        {
            repair.note_trailer(coded, length).map_err(io::Error::other)?;
        }
        if count % BLOBS_PER_FLUSH == 0 {
            repair.rows().flush().map_err(io::Error::other)?;
        }
    }
    for ends in coded_ends.chunks(BLOBS_PER_FLUSH) {
        let mut own = ends.iter().filter(|(blob, _)| blob.data.group() == group);
        own.try_for_each(|(blob, length)| repair.note_trailer(*blob, *length)).map_err(io::Error::other)?;
        repair.rows().flush().map_err(io::Error::other)?;
    }
    if recovery.failed_entries > 0 {
        repair.note_lost_changes();
    }
    repair.finish().map_err(io::Error::other)?;
    Ok(recovery)
}

/// What becomes of a command that is refused. Applying the refusal makes garbage of the command's data.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refusals {
    Applied,
    Discarded,
}

/// A `SetStripes` without its refused changes, whose new shards may be the only copy of their blobs by now.
fn without_changes(command: &Command, refused: &[(u32, Refusal)]) -> Command {
    let mut changes = Vec::new();
    if let CommandBody::Erasure(ErasureCommand::SetStripes(set)) = command.body.unguarded() {
        let kept =
            (0..).zip(&set.changes).filter(|(position, _)| refused.iter().all(|(at, _)| at != position));
        changes.extend(kept.map(|(_, change)| change.clone()));
    }
    Command { body: SetStripes { changes }.into(), ..*command }
}

/// Applies a command wholly or not at all. False if it needs a row that is lost, or is discarded.
fn apply(
    rows: &mut dyn RepairRows,
    group: GroupId,
    command: &Command,
    refusals: Refusals,
) -> io::Result<bool> {
    let base = ReplayRows::new(&*rows, command);
    // Such a command changes nothing, and gets its first outcome again whatever its body.
    let outcome_row = base.get(&keys::outcome(command.deadline, command.request));
    let is_repeated = outcome_row.map_err(io::Error::other)?.is_some();
    let mut overlay = Overlay::new(&base);
    match esker_index::apply(&mut overlay, group, command) {
        Ok(Err(_)) if refusals == Refusals::Discarded => return Ok(false),
        Ok(Ok(Done::StripesSet { refused }))
            if refusals == Refusals::Discarded && !refused.is_empty() && !is_repeated =>
        {
            return apply(rows, group, &without_changes(command, &refused), refusals).map(|_| false);
        }
        Ok(_) => {}
        Err(RowsError::Corrupt { .. }) => return Ok(false),
        Err(error) => return Err(io::Error::other(error)),
    }
    for (row, change) in overlay.into_changes() {
        match change {
            Some(value) => rows.put(row, value.into()),
            None => rows.delete(row),
        }
    }
    rows.flush().map(|()| true).map_err(io::Error::other)
}

fn time(rows: &dyn ReadRows) -> Result<Timestamp, RowsError> {
    let row = keys::group();
    let group = rows.get(&row)?.map(GroupRecord::decode).transpose();
    Ok(group.map_err(|error| RowsError::corrupt(&row, error.to_string()))?.unwrap_or_default().time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::command::{RaiseLevel, StripeChange};
    use esker_index::records::{ShardRef, StripeRecord};
    use esker_kv::{EngineKind, Options};
    use esker_types::{Code, DataId, FormatLevel, NodeId};

    fn command(number: u128, body: CommandBody) -> Command {
        let request = RequestId(uuid::Uuid::from_u128(number));
        Command { request, deadline: Timestamp(2), proposed_at: Timestamp(1), body }
    }

    #[test]
    fn a_refused_stripe_makes_no_garbage_and_one_that_was_refused_before_ends_too() {
        let folder = tempfile::tempdir().unwrap();
        let engine = esker_kv::open(EngineKind::Fjall, folder.path(), &Options::default()).unwrap();
        let seed = Seed::begin(engine, GroupId::DIRECTORY).unwrap();
        seed.apply(&command(0, RaiseLevel { level: FormatLevel::Five }.into())).unwrap();
        let view = SeedView::new(&seed).unwrap();
        let mut rows = SeedRows::new(&view);

        let shard = ShardRef { node: NodeId(1), data: DataId::shard(1, GroupId::DIRECTORY, 1) };
        let other = ShardRef { node: NodeId(2), data: DataId::shard(2, GroupId::DIRECTORY, 2) };
        let code = Code::new(1, 1).unwrap();
        let new = StripeRecord { length: 1, code, digest: [0; 16], shards: vec![shard, other] };
        let blob = BlobId { data: DataId::new(1, GroupId::DIRECTORY, 3), chunk: 0 };
        let set = SetStripes { changes: vec![StripeChange { blob, seen: None, new }] };
        assert!(
            !apply(&mut rows, GroupId::DIRECTORY, &command(1, set.clone().into()), Refusals::Discarded)
                .unwrap()
        );
        assert_eq!(rows.get(&keys::data(shard.data)).unwrap(), None);

        let set = command(2, set.into());
        assert!(apply(&mut rows, GroupId::DIRECTORY, &set, Refusals::Applied).unwrap());
        assert!(rows.get(&keys::data(shard.data)).unwrap().is_some());
        assert!(apply(&mut rows, GroupId::DIRECTORY, &set, Refusals::Discarded).unwrap());
    }
}
