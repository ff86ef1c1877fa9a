//! What must hold of a bucket's change feed.

use super::ensure;
use crate::feed::{self, Feed};
use crate::keys::{self, RowKind};
use crate::records::{BucketRecord, ChangeRecord, ReaderState};
use crate::rows::{ReadRows, RowsError};
use crate::store::{records_under, rows_under};
use esker_types::BucketId;

/// An open feed has a change for each sequence after its start, with rising dates, and every active reader can continue. Other
/// buckets have neither changes nor active readers.
pub(super) fn check(rows: &dyn ReadRows, id: BucketId, bucket: &BucketRecord) -> Result<(), String> {
    let text = |error: RowsError| error.to_string();
    let changes: Vec<(_, ChangeRecord)> =
        records_under(rows, &RowKind::Change.of_bucket(id), keys::split_change).map_err(text)?;
    let readers = feed::readers(rows, id).map_err(text)?;
    let Some(feed) = Feed::load(rows, id, bucket).map_err(text)? else {
        let has_feed = !rows_under(rows, &keys::feed(id), 1).map_err(text)?.is_empty();
        let has_rows = has_feed || !changes.is_empty() || !readers.is_empty();
        return ensure(!has_rows, || format!("bucket {} never had a feed, but has its rows", id.0));
    };
    let (start, last) = (feed.record.start.sequence.0, bucket.sequence.0);
    let found: Vec<u64> = changes.iter().map(|(sequence, _)| sequence.0).collect();
    let expected = (start + 1..=last).filter(|_| feed.is_open);
    ensure(start <= last && found.iter().copied().eq(expected), || {
        format!("the feed of bucket {} begins after {start} of {last}, but has {found:?}", id.0)
    })?;
    let rise = changes.is_sorted_by(|(_, one), (_, next)| one.date < next.date);
    ensure(rise, || format!("dates in the feed of bucket {} do not strictly rise", id.0))?;
    for (name, reader) in readers.iter().filter(|(_, reader)| reader.state == ReaderState::Active) {
        let checked = feed.check(rows, reader.position).map_err(text)?;
        ensure(checked.is_ok(), || {
            format!("reader {name} at {} is active, but {checked:?}", reader.position)
        })?;
    }
    Ok(())
}
