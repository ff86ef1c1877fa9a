//! Closes the change feeds that no longer explain their buckets, so that no reader steps over a gap.

use super::buckets::Bucket;
use super::{Finding, Repair, decode};
use crate::keys::{self, Remedy, RowKind};
use crate::records::{BucketPhase, FeedPhase, FeedRecord, Position, ReaderRecord, ReaderState};
use crate::rows::RowsError;
use crate::store::rows_under;
use esker_types::Timestamp;

impl Repair<'_> {
    /// Closes the feed and expires its readers if it is damaged, or if the repair changed the bucket.
    pub(super) fn repair_feed(&mut self, bucket: &mut Bucket, has_changed: bool) -> Result<(), RowsError> {
        let (id, record) = (bucket.id, &mut bucket.record);
        if record.phase == BucketPhase::Filling {
            // Any rows are from after a commit that opened it, which is lost.
            return RowKind::with_remedy(Remedy::CloseFeed)
                .try_for_each(|kind| self.delete_under(&kind.of_bucket(id)));
        }
        let (mut is_broken, mut had_feed) = (has_changed, record.feed != FeedPhase::Never);
        for prefix in RowKind::with_remedy(Remedy::CloseFeed).map(|kind| kind.of_bucket(id)) {
            is_broken |= self.is_damaged(&prefix);
            // A lost or stale bucket record does not know.
            had_feed |= !rows_under(self.rows, &prefix, 1)?.is_empty();
        }
        if !is_broken || !had_feed {
            return Ok(());
        }
        self.delete_under(&RowKind::Change.of_bucket(id))?;
        self.each(&RowKind::Reader.of_bucket(id), |repair, row, value| {
            repair.save(row.to_vec(), &ReaderRecord { state: ReaderState::Expired, ..decode(row, value)? });
            Ok(())
        })?;
        // A new mark, so that even a client at the last sequence learns of the repair.
        let start = Position { sequence: record.sequence, mark: self.group.time.0 };
        self.save(keys::feed(id), &FeedRecord { start, leased_until: Timestamp(0) });
        record.feed = FeedPhase::Closed;
        (self.report)(Finding::Feed(bucket.name()));
        Ok(())
    }
}
