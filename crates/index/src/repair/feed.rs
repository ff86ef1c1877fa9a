//! Closes the change feeds that no longer explain their buckets, so that no reader steps over a gap.

use super::buckets::Bucket;
use super::{Finding, Note, Repair, bucket_of, decode};
use crate::keys::{self, Remedy, RowKind};
use crate::records::{BucketPhase, BucketRecord, FeedPhase, FeedRecord, Position, ReaderRecord, ReaderState};
use crate::rows::RowsError;
use crate::store::rows_under;
use esker_types::{BucketId, Timestamp};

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
        if is_broken && had_feed {
            self.rows.put(Note::Feed.of(&id.0.to_be_bytes()), Vec::new());
            self.close_feed(id, record)?;
        }
        Ok(())
    }

    /// Notes that acknowledged changes may be missing from the log. Readers may have seen them, so all feeds will close.
    pub fn note_lost_changes(&mut self) {
        self.lacks_changes = true;
    }

    /// After the rest of the log, which may have reopened them: closes the broken feeds for good, and reports them.
    pub(super) fn settle_feeds(&mut self) -> Result<(), RowsError> {
        self.each(&keys::buckets(), |repair, row, value| {
            let (id, mut record) = (bucket_of(row)?, decode::<BucketRecord>(row, value)?);
            if record.feed == FeedPhase::Never || record.phase == BucketPhase::Sealed {
                return Ok(());
            }
            let is_lacking = repair.lacks_changes && record.feed == FeedPhase::Open;
            if is_lacking || repair.has(&Note::Feed.of(&id.0.to_be_bytes()))? {
                repair.close_feed(id, &mut record)?;
                repair.save(row.to_vec(), &record);
                (repair.report)(Finding::Feed(record.name));
            }
            Ok(())
        })
    }

    /// The caller saves the bucket.
    fn close_feed(&mut self, id: BucketId, record: &mut BucketRecord) -> Result<(), RowsError> {
        self.delete_under(&RowKind::Change.of_bucket(id))?;
        self.each(&RowKind::Reader.of_bucket(id), |repair, row, value| {
            repair.save(row.to_vec(), &ReaderRecord { state: ReaderState::Expired, ..decode(row, value)? });
            Ok(())
        })?;
        // A new mark, so that even a client at the last sequence learns of the repair.
        let start = Position { sequence: record.sequence, mark: self.group.time.0 };
        self.save(keys::feed(id), &FeedRecord { start, leased_until: Timestamp(0) });
        record.feed = FeedPhase::Closed;
        Ok(())
    }
}
