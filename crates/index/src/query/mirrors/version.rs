//! A present or kept version as its mirror needs it.

use crate::keys;
use crate::records::{ManifestBody, ManifestRecord, MirroredVersion, ObjectRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::{is_lost, versions_using};
use crate::store::{Stored, acl_of, manifest_of, rows_from, stored, version_in};
use esker_types::{BucketId, ObjectKey, Sequence};

/// How many present versions of a key, and how many kept ones, are searched for one with the same data.
const SHARERS_MAX: usize = 32;

/// Which of a key's other versions the mirror has by the time it gets this one.
#[derive(Clone, Copy)]
pub(super) enum Earlier {
    /// The older ones: it replays changes.
    Older,
    /// The newer ones up to this sequence: it copies.
    NewerUpTo(Sequence),
}

/// None if it is neither present nor kept.
pub(super) fn mirrored(
    rows: &dyn ReadRows,
    bucket: BucketId,
    (key, sequence): (&ObjectKey, Sequence),
    earlier: Earlier,
) -> Result<Option<MirroredVersion>, RowsError> {
    let Some(Stored { record, tags, foreign_acl, is_kept }) = stored(rows, bucket, key, sequence)? else {
        return Ok(None);
    };
    let acl = if is_kept { foreign_acl } else { acl_of(rows, bucket, key, sequence, &record)? };
    let (mut manifest, mut shares) = (None, None);
    if let Some((object, id)) = record.object().and_then(|object| Some((object, object.manifest?)))
        && !is_lost(rows, id)?
    {
        manifest = manifest_of(rows, id)?.map(ManifestRecord::presented_whole);
        let is_stored = manifest.as_ref().is_some_and(|it| matches!(it.body, ManifestBody::Extents(_)));
        if is_stored && versions_using(rows, id)? > 1 {
            shares = sharer(rows, bucket, (key.as_bytes(), sequence), object, earlier)?;
        }
    }
    Ok(Some(MirroredVersion { record, tags, acl, manifest, shares, upload: None }))
}

/// Undo and copies in place share data within a key. Finding other keys would take an index from manifests to versions.
fn sharer(
    rows: &dyn ReadRows,
    bucket: BucketId,
    (key, sequence): (&[u8], Sequence),
    object: &ObjectRecord,
    earlier: Earlier,
) -> Result<Option<Sequence>, RowsError> {
    let (newest, oldest) = match earlier {
        Earlier::Older => (Sequence(sequence.0.saturating_sub(1)), Sequence(0)),
        Earlier::NewerUpTo(last) => (last, Sequence(sequence.0 + 1)),
    };
    let label = |object: &ObjectRecord| {
        object.envelope.as_ref().map(|it| (it.mode, it.key_name.clone(), it.context.clone(), it.bucket_key))
    };
    for (prefix, start) in [
        (keys::key_versions(bucket, key), keys::version(bucket, key, newest)),
        (keys::key_kept(bucket, key), keys::kept(bucket, key, newest)),
    ] {
        for (row, value) in rows_from(rows, &prefix, &start, SHARERS_MAX)? {
            let made = keys::split_version(&row).map(|(_, made)| made).filter(|made| *made >= oldest);
            let is_same =
                |other: &ObjectRecord| other.manifest == object.manifest && label(other) == label(object);
            if made.is_some() && version_in(&row, value)?.object().is_some_and(is_same) {
                return Ok(made);
            }
        }
    }
    Ok(None)
}
