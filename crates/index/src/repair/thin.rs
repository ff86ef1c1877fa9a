//! Derives the references of deltas to their bases, and which buckets have thin versions (thin 6, 20).

use super::{Note, Repair, bucket_of, decode, field};
use crate::keys::{self, RowKind};
use crate::records::{DeltaCount, ManifestRecord, ThinningRecord};
use crate::rows::RowsError;
use crate::store::data::deltas;
use crate::store::{load, version_in};
use esker_types::{BucketId, FormatLevel, ManifestId};
use std::collections::{BTreeMap, BTreeSet};

impl Repair<'_> {
    /// Counts each delta that stays as a user of its base. A base whose row is lost gets it back from the delta, without its parts.
    /// The uses by versions must have been counted, and the garbage noted.
    pub(super) fn count_deltas(&mut self) -> Result<(), RowsError> {
        self.delete_under(RowKind::Deltas.tag())?;
        let mut lost = BTreeMap::new();
        self.each(RowKind::Manifest.tag(), |repair, row, value| {
            let (id, delta) = (ManifestId::from_bytes(field(row, 1)?), decode::<ManifestRecord>(row, value)?);
            let Some(base) = delta.base() else { return Ok(()) };
            // Without its version, an encrypted one has no key, and is adopted as mere bytes.
            if repair.is_used(id)? || (delta.encryption.is_none() && !repair.is_garbage(id)?) {
                repair.count(Note::Uses.of(base.manifest.as_bytes()), 1)?;
                let count = DeltaCount(deltas(repair.rows, base.manifest)? + 1);
                repair.save(keys::deltas(base.manifest), &count);
                if !repair.has(&keys::manifest(base.manifest))? {
                    lost.entry(base.manifest).or_insert_with(|| base.record());
                }
            }
            Ok(())
        })?;
        for (id, record) in lost {
            self.save(keys::manifest(id), &record);
        }
        Ok(())
    }

    /// Whether only deltas use the manifest, and a version of it may be lost.
    pub(super) fn is_base_in_doubt(&self, id: ManifestId) -> Result<bool, RowsError> {
        let deltas = deltas(self.rows, id)?;
        Ok(deltas > 0
            && self.counted(&Note::Uses.of(id.as_bytes()))? == deltas
            && [RowKind::Version, RowKind::Kept].iter().any(|kind| self.is_damaged(kind.tag())))
    }

    /// Whether versions of the bucket may have been given thin data, or whole data again.
    pub(super) fn may_be_thinned(&self, bucket: BucketId) -> Result<bool, RowsError> {
        let row = keys::thinning(bucket);
        Ok(self.has(&row)? || (self.group.level >= FormatLevel::Six && self.is_in_doubt(&row)?))
    }

    /// Has the job of each bucket with thin versions look at them again. A setting that may be stale is turned off.
    pub(super) fn settle_thinning(&mut self) -> Result<(), RowsError> {
        if self.group.level < FormatLevel::Six {
            return Ok(());
        }
        self.each(RowKind::Thinning.tag(), |repair, row, value| {
            if repair.is_stale(row)? {
                let record = ThinningRecord { setting: Default::default(), ..decode(row, value)? };
                repair.save(row.to_vec(), &record);
            }
            Ok(())
        })?;
        let mut buckets = BTreeSet::new();
        self.each_stored_version(|repair, row, value| {
            let bucket = bucket_of(row)?;
            if !buckets.contains(&bucket)
                && let Some(id) = version_in(row, value)?.object().and_then(|object| object.manifest)
                && load::<ManifestRecord>(repair.rows, &keys::manifest(id))?
                    .is_some_and(|it| it.thin().is_some())
            {
                buckets.insert(bucket);
            }
            Ok(())
        })?;
        for bucket in buckets {
            let mut record: ThinningRecord = load(self.rows, &keys::thinning(bucket))?.unwrap_or_default();
            record.arrivals += 1;
            self.save(keys::thinning(bucket), &record);
        }
        Ok(())
    }
}
