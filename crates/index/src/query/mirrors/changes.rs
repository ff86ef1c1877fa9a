//! A source's changes, each with the version that it added (changes 16).

use super::version::{Earlier, mirrored};
use super::{PAGE_BYTES, PAGE_ITEMS, feed_for};
use crate::codec::{AtMost, wire};
use crate::feed::PositionError;
use crate::mirrors;
use crate::query::ChangePage;
use crate::query::spec::{QuerySpec, query};
use crate::records::{Event, MirroredChange, Position, Role, VersionBody, VersionEvent};
use crate::rows::{ReadRows, RowsError};
use crate::store::open_bucket;
use esker_types::{BucketId, Sequence, Timestamp};

/// A page of changes for a mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadForMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// The mirror's reader.
    pub reader: String,
    /// The mirror's position.
    pub after: Position,
    /// Whether the replica may hold the query for a moment if no change follows `after` yet.
    pub waits: bool,
}
query! { ReadForMirror { bucket, reader, after, waits } = 193, level: Five }

/// The answer to [`ReadForMirror`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorChanges {
    /// One for each sequence after the position.
    pub changes: Vec<MirroredChange>,
    /// The source's last sequence.
    pub sequence: Sequence,
    /// If the page reaches that: the time before which no later change is dated.
    pub horizon: Option<Timestamp>,
    /// How often the source's configuration was changed.
    pub settings_count: u64,
}
wire! { MirrorChanges { changes as AtMost<PAGE_ITEMS>, sequence, horizon, settings_count } }

impl QuerySpec for ReadForMirror {
    type Answer = Option<Result<MirrorChanges, PositionError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { bucket: id, ref reader, after, .. } = *self;
        let Some(bucket) = open_bucket(rows, id)? else { return Ok(None) };
        // During a handover the old primary follows a mirror that has yet to catch up with it.
        let is_behind = bucket.mirror.role == Role::Mirror && bucket.sequence < after.sequence;
        let feed = match feed_for(rows, (id, &bucket), reader, (!is_behind).then_some(after))? {
            Ok(feed) => feed,
            Err(error) => return Ok(Some(Err(error))),
        };
        let (mut changes, mut bytes) = (Vec::new(), 0);
        for (sequence, record) in
            ChangePage::read(rows, &feed, after, "", u32::try_from(PAGE_ITEMS).unwrap_or(u32::MAX))?.changes
        {
            let mut version = None;
            if let Event::Version(changed, VersionEvent::Added { tags, acl }) = &record.event {
                let Some(mut added) = mirrored(rows, id, (&changed.key, sequence), Earlier::Older)? else {
                    return Ok(Some(Err(PositionError::Expired)));
                };
                // Its row has what later changes have made of these.
                (added.tags, added.acl) = (tags.clone(), acl.clone());
                if let VersionBody::Object(object) = &mut added.record.body {
                    object.lock = changed.lock;
                }
                bytes += added.weight();
                version = Some(added);
            }
            changes.push(MirroredChange { record, version });
            if bytes >= PAGE_BYTES {
                break;
            }
        }
        let is_end = after.sequence.0.checked_add(changes.len() as u64) == Some(bucket.sequence.0);
        let horizon = is_end.then(|| mirrors::horizon(rows, (id, &bucket))).transpose()?;
        Ok(Some(Ok(MirrorChanges {
            changes,
            sequence: bucket.sequence,
            horizon,
            settings_count: bucket.settings,
        })))
    }
}
