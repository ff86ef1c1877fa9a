//! What a backup needs to know about rows. Their [`RowKind`] says whether it copies them, and which data they keep alive.

use crate::keys::{self, Keeps, Owner, RowKind};
use crate::records::{
    BucketPhase, BucketRecord, DataRecord, DeliveryRecord, DeliveryState, ForkRecord, GarbageItem,
    GarbageRecord, GroupEntry, GroupRecord, JobRecord, LossRecord, ManifestRecord, MirrorRecord, PartPage,
    PartRecord, Record, ScheduleRecord, SnapshotRecord,
};
use crate::rows::RowsError;
use crate::store::data::decode_entry;
use crate::store::scan::{field, malformed};
use crate::store::version_in;
use bytes::Bytes;
use esker_types::{BucketName, DataId, Extent, FormatLevel, ManifestId, Sequence, UploadId, VersionId};
use std::collections::{BTreeMap, BTreeSet};

/// A row's value as another cluster should have it. None for rows that only mean something to this cluster.
pub fn portable(key: &[u8], value: Bytes) -> Result<Option<Bytes>, RowsError> {
    let kind = RowKind::of(key)?;
    Ok(match kind.owner() {
        Owner::Cluster => None,
        Owner::Group if kind == RowKind::Group => {
            let group = GroupRecord { repairs: 0, ..decode(key, &value)? };
            Some(group.encode(group.level).into())
        }
        Owner::Group if kind == RowKind::Job => {
            Some(decode::<JobRecord>(key, &value)?.restored().encode(FormatLevel::Five).into())
        }
        // A backup holds whole blobs, and only those of finished uploads (erasure 27).
        Owner::Group if kind == RowKind::Data => {
            let is_staged = matches!(DataRecord::decode(value.clone()), Ok(DataRecord::Staged { .. }));
            (!is_staged && !DataId::from_bytes(field(key, 1)?).is_shard()).then_some(value)
        }
        Owner::Group if kind == RowKind::GroupEntry => {
            let GroupEntry { phase, is_reserved, .. } = decode(key, &value)?;
            Some(GroupEntry { phase, is_reserved, ..GroupEntry::default() }.encode(FormatLevel::Five).into())
        }
        Owner::Group if kind == RowKind::Garbage => Some(without_shards(key, value)?),
        // A rehearsal of a restore must send nothing to production's targets.
        Owner::Bucket(_) if kind == RowKind::Delivery => {
            let paused = DeliveryRecord { state: DeliveryState::Paused, ..decode(key, &value)? };
            Some(paused.encode(FormatLevel::Five).into())
        }
        // An old backup must keep its contents once it is restored.
        Owner::Bucket(_) if kind == RowKind::Snapshot => {
            Some(SnapshotRecord { expires: None, ..decode(key, &value)? }.encode(FormatLevel::Five).into())
        }
        Owner::Bucket(_) if kind == RowKind::Schedule => {
            Some(ScheduleRecord { is_paused: true, ..decode(key, &value)? }.encode(FormatLevel::Five).into())
        }
        Owner::Bucket(_) if kind == RowKind::Fork => {
            Some(ForkRecord { expires: None, ..decode(key, &value)? }.encode(FormatLevel::Five).into())
        }
        Owner::Bucket(_) if kind == RowKind::Mirror => {
            Some(decode::<MirrorRecord>(key, &value)?.restored().encode(FormatLevel::Five).into())
        }
        Owner::Group | Owner::Bucket(_) => Some(value),
    })
}

/// A garbage entry without its shards. It stays even if that leaves it empty, because the group's row counts it.
fn without_shards(key: &[u8], value: Bytes) -> Result<Bytes, RowsError> {
    let GarbageRecord { since, reclaimed, item } = decode(key, &value)?;
    match item {
        GarbageItem::Data(data) if data.iter().any(|(id, _)| id.is_shard()) => {
            let left = data.into_iter().skip(reclaimed as usize).filter(|(id, _)| !id.is_shard());
            let entry = GarbageRecord { since, reclaimed: 0, item: GarbageItem::Data(left.collect()) };
            Ok(entry.encode(FormatLevel::Five).into())
        }
        GarbageItem::Data(_) | GarbageItem::Manifest(_) => Ok(value),
    }
}

/// Whether a row accepts the loss of stored data. A restore records these anew, because the backup may have that data.
pub fn is_accepted_loss(key: &[u8], value: &Bytes) -> bool {
    key.starts_with(keys::LOSSES) && LossRecord::decode(value.clone()) == Ok(LossRecord::Accepted)
}

/// Reads all rows in key order, and finds the buckets and the stored data that is in use.
#[derive(Debug, Default)]
pub struct Inventory {
    /// The group's own row.
    pub group: GroupRecord,
    /// Each bucket, with the sequence of its last change.
    pub buckets: Vec<(BucketName, Sequence)>,
    /// Garbage entries sort before the manifests that they name.
    garbage: BTreeSet<ManifestId>,
}

impl Inventory {
    /// Takes the next row. Returns the data that it keeps alive, with the stored length of each.
    pub fn add(&mut self, key: &[u8], value: &Bytes) -> Result<Vec<(DataId, u64)>, RowsError> {
        match RowKind::of(key)? {
            RowKind::Group => self.group = decode(key, value)?,
            RowKind::Bucket => {
                let bucket: BucketRecord = decode(key, value)?;
                if bucket.phase != BucketPhase::Sealed {
                    self.buckets.push((bucket.name, bucket.sequence));
                }
            }
            RowKind::Garbage => {
                if let GarbageItem::Manifest(manifest) = decode_entry(key, value.clone())?.1.item {
                    self.garbage.insert(manifest);
                }
            }
            RowKind::Manifest if self.garbage.contains(&ManifestId::from_bytes(field(key, 1)?)) => {}
            kind => return data_of(kind, key, value),
        }
        Ok(Vec::new())
    }
}

/// A version or an upload that can't be read in full.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Its bucket.
    pub bucket: BucketName,
    /// Its key.
    pub key: String,
    /// Which one it is.
    pub item: LostItem,
    /// Whether an operator has accepted the loss of all that it lacks.
    pub is_accepted: bool,
}

/// What a [`Loss`] is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LostItem {
    /// A version.
    Version(VersionId),
    /// A removed version that is kept for a snapshot.
    Kept(VersionId),
    /// A multipart upload in progress.
    Upload(UploadId),
}

/// Reads all rows in key order, and finds what uses data that is gone. One pass is enough, because accepted losses, buckets,
/// manifests and parts sort before uploads and versions.
#[derive(Debug, Default)]
pub struct LossFinder {
    gone: BTreeSet<DataId>,
    /// The part of `gone` whose loss nobody has accepted.
    new: BTreeSet<DataId>,
    is_past_losses: bool,
    buckets: BTreeMap<[u8; 8], BucketName>,
    /// Those that lack data, and whether that is accepted.
    manifests: BTreeMap<ManifestId, bool>,
    uploads: BTreeMap<[u8; 16], bool>,
}

impl LossFinder {
    /// Looks for the users of this data.
    pub fn new(gone: BTreeSet<DataId>) -> LossFinder {
        LossFinder { new: gone.clone(), gone, ..LossFinder::default() }
    }

    /// Whether it is certain by now that the remaining rows name no loss.
    pub fn is_done(&self) -> bool {
        self.is_past_losses && self.gone.is_empty() && self.manifests.is_empty()
    }

    /// Takes the next row.
    pub fn add(&mut self, key: &[u8], value: &Bytes) -> Result<Option<Loss>, RowsError> {
        let kind = RowKind::of(key)?;
        let used = match kind.keeps() {
            Keeps::Extents => decode::<ManifestRecord>(key, value)?.needed_extents().map(stored).collect(),
            _ => data_of(kind, key, value)?,
        };
        let lacks_data = used.iter().any(|(data, _)| self.gone.contains(data));
        let is_accepted = !used.iter().any(|(data, _)| self.new.contains(data));
        self.is_past_losses = key.first() > keys::LOSSES.first();
        match kind {
            RowKind::Loss => {
                let data = DataId::from_bytes(field(key, 1)?);
                self.new.remove(&data);
                if decode::<LossRecord>(key, value)? == LossRecord::ManifestLost {
                    self.manifests.insert(data.manifest(), true);
                }
            }
            RowKind::Bucket => {
                self.buckets.insert(field(key, 1)?, decode::<BucketRecord>(key, value)?.name);
            }
            _ => {}
        }
        match kind.keeps() {
            Keeps::Extents if lacks_data => {
                self.manifests.insert(ManifestId::from_bytes(field(key, 1)?), is_accepted);
            }
            Keeps::Parts if lacks_data => {
                *self.uploads.entry(field(key, 9)?).or_insert(true) &= is_accepted;
            }
            Keeps::Upload => {
                let (object, upload) = keys::split_upload(key).ok_or_else(|| malformed(key))?;
                if let Some(is_accepted) = self.uploads.get(upload.as_bytes()) {
                    return self.loss(key, &object, LostItem::Upload(upload), *is_accepted).map(Some);
                }
            }
            Keeps::Manifest => {
                let version = version_in(key, value.clone())?;
                let manifest = version.object().and_then(|object| object.manifest);
                if let Some(is_accepted) = manifest.and_then(|manifest| self.manifests.get(&manifest)) {
                    let (object, _) = keys::split_version(key).ok_or_else(|| malformed(key))?;
                    let item = if kind == RowKind::Kept { LostItem::Kept } else { LostItem::Version };
                    return self.loss(key, &object, item(version.id), *is_accepted).map(Some);
                }
            }
            Keeps::Extents | Keeps::Parts | Keeps::Nothing => {}
        }
        Ok(None)
    }

    fn loss(&self, key: &[u8], object: &[u8], item: LostItem, is_accepted: bool) -> Result<Loss, RowsError> {
        let bucket = self.buckets.get(&field::<8>(key, 1)?).cloned();
        let bucket = bucket.ok_or_else(|| RowsError::corrupt(key, "its bucket is missing"))?;
        Ok(Loss { bucket, key: String::from_utf8_lossy(object).into_owned(), item, is_accepted })
    }
}

/// The data that a row refers to, with stored lengths.
fn data_of(kind: RowKind, key: &[u8], value: &Bytes) -> Result<Vec<(DataId, u64)>, RowsError> {
    Ok(match kind.keeps() {
        Keeps::Extents => decode::<ManifestRecord>(key, value)?.extents().iter().map(stored).collect(),
        Keeps::Parts => {
            let page: PartPage = decode(key, value)?;
            page.parts.iter().filter_map(PartRecord::stored).collect()
        }
        Keeps::Manifest | Keeps::Upload | Keeps::Nothing => Vec::new(),
    })
}

fn stored(extent: &Extent) -> (DataId, u64) {
    (extent.data, extent.length)
}

fn decode<T: Record>(key: &[u8], value: &Bytes) -> Result<T, RowsError> {
    T::decode(value.clone()).map_err(|error| RowsError::corrupt(key, error.to_string()))
}
