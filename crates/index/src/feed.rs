//! The lookups in a change feed that both `apply` and `query` need.

use crate::keys::{self, RowKind};
use crate::records::{
    BucketRecord, ChangeRecord, FeedPhase, FeedRecord, Position, ReaderRecord, Record as _,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, records_under};
use esker_types::{BucketId, Sequence, Timestamp};
use std::ops::ControlFlow;

/// Why a feed can't be read from a position (changes 3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PositionError {
    /// The bucket never had this position: it was restored or created again.
    Diverged,
    /// Changes that follow it may have been trimmed, or never recorded.
    Expired,
}

/// The feed of one incarnation that has or had one.
pub(crate) struct Feed {
    pub(crate) bucket: BucketId,
    pub(crate) record: FeedRecord,
    pub(crate) is_open: bool,
    /// The bucket's last sequence.
    pub(crate) last: Sequence,
}

impl Feed {
    /// None if the bucket never had a feed.
    pub(crate) fn load(
        rows: &dyn ReadRows,
        id: BucketId,
        bucket: &BucketRecord,
    ) -> Result<Option<Feed>, RowsError> {
        if bucket.feed == FeedPhase::Never {
            return Ok(None);
        }
        let row = keys::feed(id);
        let record = load(rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the feed is missing"))?;
        Ok(Some(Feed { bucket: id, record, is_open: bucket.feed == FeedPhase::Open, last: bucket.sequence }))
    }

    fn change(&self, rows: &dyn ReadRows, sequence: Sequence) -> Result<ChangeRecord, RowsError> {
        let row = keys::change(self.bucket, sequence);
        load(rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the change is missing"))
    }

    /// The position at a sequence from the open feed's start to its end.
    pub(crate) fn position(&self, rows: &dyn ReadRows, sequence: Sequence) -> Result<Position, RowsError> {
        if sequence == self.record.start.sequence {
            return Ok(self.record.start);
        }
        Ok(Position { sequence, mark: self.change(rows, sequence)?.mark })
    }

    /// The position after the last change that it recorded.
    pub(crate) fn end(&self, rows: &dyn ReadRows) -> Result<Position, RowsError> {
        if self.is_open { self.position(rows, self.last) } else { Ok(self.record.start) }
    }

    /// Whether all changes after this position can be read.
    pub(crate) fn check(
        &self,
        rows: &dyn ReadRows,
        position: Position,
    ) -> Result<Result<(), PositionError>, RowsError> {
        Ok(if position.sequence > self.last {
            Err(PositionError::Diverged)
        } else if !self.is_open || position.sequence < self.record.start.sequence {
            Err(PositionError::Expired)
        } else if self.position(rows, position.sequence)? == position {
            Ok(())
        } else {
            Err(PositionError::Diverged)
        })
    }

    /// The date of the change after this sequence, if the feed has it.
    pub(crate) fn date_after(
        &self,
        rows: &dyn ReadRows,
        sequence: Sequence,
    ) -> Result<Option<Timestamp>, RowsError> {
        let has_next = self.is_open && (self.record.start.sequence..self.last).contains(&sequence);
        has_next.then(|| Ok(self.change(rows, Sequence(sequence.0 + 1))?.date)).transpose()
    }
}

/// A bucket's readers, in the order of their names.
pub(crate) fn readers(
    rows: &dyn ReadRows,
    bucket: BucketId,
) -> Result<Vec<(String, ReaderRecord)>, RowsError> {
    records_under(rows, &RowKind::Reader.of_bucket(bucket), keys::split_reader)
}

/// Visits the changes after a sequence, in order, until `visit` returns false. It also gets each row's length.
pub(crate) fn scan(
    rows: &dyn ReadRows,
    feed: &Feed,
    after: Sequence,
    mut visit: impl FnMut(Sequence, ChangeRecord, usize) -> bool,
) -> Result<(), RowsError> {
    if after >= feed.last {
        return Ok(());
    }
    let (mut next, mut has_stopped, mut failed) = (Sequence(after.0 + 1), false, None);
    let end = keys::prefix_end(&RowKind::Change.of_bucket(feed.bucket));
    rows.scan(&keys::change(feed.bucket, next), &end, &mut |row, value| {
        match ChangeRecord::decode(value.clone()) {
            Ok(_) if keys::split_change(row) != Some(next) => return ControlFlow::Break(()),
            Ok(change) => has_stopped = !visit(next, change, value.len()),
            Err(error) => failed = Some(RowsError::corrupt(row, error.to_string())),
        }
        next.0 += 1;
        if has_stopped || failed.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    match failed {
        Some(error) => Err(error),
        None if has_stopped || next > feed.last => Ok(()),
        // Readers must never step over a gap.
        None => Err(RowsError::corrupt(&keys::change(feed.bucket, next), "the change is missing")),
    }
}
