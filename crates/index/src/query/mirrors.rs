//! The state of mirrors, and what a source gives them. An answer about one bucket is none if that does not exist or is sealed.

mod changes;
mod copy;
mod version;

pub use changes::{MirrorChanges, ReadForMirror};
pub use copy::{CopyForMirror, CopyPage};

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::feed::{Feed, PositionError};
use crate::keys;
use crate::mirrors;
use crate::records::{
    Amount, BucketRecord, InitialSettings, MirrorRecord, OriginRecord, Position, ReaderRecord, ReaderState,
    SettingKind, SettingRecord, SourceSettings, SourceState,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::{history, load, open_bucket};
use esker_types::{BucketId, BucketName, Sequence, Timestamp};

/// A page for a mirror ends with the item that brings it to so many bytes, or to so many items.
const PAGE_BYTES: usize = 4 << 20;
const PAGE_ITEMS: usize = 1_000;

/// A bucket's part in mirroring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorStatus {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// The default if it never was a mirror.
    pub record: MirrorRecord,
    /// Its last sequence.
    pub sequence: Sequence,
    /// No later change is dated before this.
    pub horizon: Timestamp,
    /// How many versions and markers it holds.
    pub versions: u64,
    /// Its kept versions, also those for snapshots.
    pub kept: Amount,
    /// Whether it keeps every removed version, as a mirror or for one.
    pub keeps_removed: bool,
}
wire! { MirrorStatus { bucket, name, record, sequence, horizon, versions, kept, keeps_removed } }

impl MirrorStatus {
    fn of(rows: &dyn ReadRows, id: BucketId) -> Result<Option<MirrorStatus>, RowsError> {
        let Some(bucket) = open_bucket(rows, id)? else { return Ok(None) };
        Ok(Some(MirrorStatus {
            bucket: id,
            record: mirrors::record(rows, id)?,
            sequence: bucket.sequence,
            horizon: mirrors::horizon(rows, (id, &bucket))?,
            versions: bucket.versions,
            kept: bucket.snapshots.kept,
            keeps_removed: bucket.mirror.keeps_removed,
            name: bucket.name,
        }))
    }
}

/// One bucket's part in mirroring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetMirror {
    /// The incarnation.
    pub bucket: BucketId,
    /// Whether the answer has the stored settings of its source.
    pub with_settings: bool,
}
query! { GetMirror { bucket, with_settings } = 190, level: Five, is_lookup: true }

impl QuerySpec for GetMirror {
    type Answer = Option<(Box<MirrorStatus>, InitialSettings)>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let stored = if self.with_settings { load(rows, &keys::source_settings(self.bucket))? } else { None };
        let SourceSettings(settings) = stored.unwrap_or_default();
        Ok(MirrorStatus::of(rows, self.bucket)?.map(|status| (Box::new(status), settings)))
    }
}

/// The group's buckets that follow a source, or have warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListMirrors {}
query! { ListMirrors {} = 191, level: Five }

impl QuerySpec for ListMirrors {
    type Answer = Vec<MirrorStatus>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        mirrors::all(rows)?
            .into_iter()
            .filter(|(_, record)| record.link.is_some() || !record.warnings.is_empty())
            .filter_map(|(id, _)| MirrorStatus::of(rows, id).transpose())
            .collect()
    }
}

/// A source at the end of its feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetSourceHead {
    /// The incarnation.
    pub bucket: BucketId,
    /// The mirror's reader.
    pub reader: String,
    /// The settings to return.
    pub kinds: Vec<SettingKind>,
}
query! { GetSourceHead { bucket, reader, kinds } = 192, level: Five }

/// The answer to [`GetSourceHead`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceHead {
    /// Its state.
    pub state: SourceState,
    /// No later change is dated before this.
    pub horizon: Timestamp,
    /// Whether it has stopped taking writes, so that this reader's mirror may take them (changes 25).
    pub has_handed_over: bool,
    /// Its own reader at its source, if it is a mirror.
    pub own_reader: Option<String>,
    /// How often its configuration was changed.
    pub settings_count: u64,
    /// Those that are set, as far as they fit into [`SourceSettings::BYTES_MAX`].
    pub settings: InitialSettings,
}
wire! { SourceHead { state, horizon, has_handed_over, own_reader, settings_count, settings } }

impl QuerySpec for GetSourceHead {
    type Answer = Option<Result<Box<SourceHead>, PositionError>>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let id = self.bucket;
        let Some(bucket) = open_bucket(rows, id)? else { return Ok(None) };
        let feed = match feed_for(rows, (id, &bucket), &self.reader, None)? {
            Ok(feed) => feed,
            Err(error) => return Ok(Some(Err(error))),
        };
        let (mut settings, mut room) = (Vec::new(), SourceSettings::BYTES_MAX);
        for kind in &self.kinds {
            if let Some(SettingRecord { value }) = load(rows, &keys::bucket_setting(id, *kind))?
                && value.len() < room
            {
                room -= 1 + value.len();
                settings.push((*kind, value));
            }
        }
        let MirrorRecord { link, ancestors, .. } = mirrors::record(rows, id)?;
        let forked = load(rows, &keys::origin(id))?.map(|it: OriginRecord| it.origin.ancestors());
        let state = SourceState {
            position: feed.end(rows)?,
            date: bucket.last_modified,
            versioning: bucket.versioning,
            mfa_delete: bucket.mfa_delete,
            lock: bucket.lock,
            boundary: bucket.boundary,
            history_days: history(rows, id)?.days,
            ancestors: [vec![id], forked.unwrap_or_default(), ancestors].concat(),
        };
        let handover = link.as_ref().filter(|link| link.successor.as_ref() == Some(&self.reader));
        let horizon = match handover {
            // The successor dates its changes after the last one anyway, whose date may be from a jump of the clock.
            Some(link) => link.horizon,
            None => mirrors::horizon(rows, (id, &bucket))?,
        };
        Ok(Some(Ok(Box::new(SourceHead {
            state,
            horizon,
            has_handed_over: handover.is_some(),
            own_reader: link.map(|link| link.source.reader),
            settings_count: bucket.settings,
            settings,
        }))))
    }
}

/// The feed, if this mirror's reader is active and has kept every version that was removed after `at`.
fn feed_for(
    rows: &dyn ReadRows,
    (id, bucket): (BucketId, &BucketRecord),
    reader: &str,
    at: Option<Position>,
) -> Result<Result<Feed, PositionError>, RowsError> {
    let reader = load(rows, &keys::reader(id, reader))?.filter(|it: &ReaderRecord| it.mirrored_at.is_some());
    let Some((reader, feed)) = reader.zip(Feed::load(rows, id, bucket)?) else {
        return Ok(Err(PositionError::Diverged));
    };
    if reader.state == ReaderState::Expired || at.is_some_and(|at| at.sequence < reader.position.sequence) {
        return Ok(Err(PositionError::Expired));
    }
    Ok(at.map_or(Ok(Ok(())), |at| feed.check(rows, at))?.map(|()| feed))
}
