//! What the job that thins versions asks: its buckets, the forms of their versions, and the bases of deltas.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys::{self, RowKind};
use crate::records::{
    BucketPhase, BucketRecord, DeltaCount, KeptRecord, ManifestBody, ManifestRecord, Role, ThinningRecord,
    VersionRecord,
};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::{deltas, references, versions_using};
use crate::store::scan::{collect, decode, key_of, malformed};
use crate::store::{load, manifest_of, newest, open_bucket, rows_from, stored};
use bytes::Bytes;
use esker_seal::EncryptionMode;
use esker_types::{BucketId, BucketName, Extent, ManifestId, ObjectKey, Sequence, VersionId};

/// A bucket, as its job needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Thinning {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// The sequence of its last change.
    pub sequence: Sequence,
    /// Whether an import, a fork or a mirror's first copy is still filling it, so that nothing in it can be rewritten.
    pub is_filling: bool,
    /// Its row, or the default.
    pub record: ThinningRecord,
}
wire! { Thinning { bucket, name, sequence, is_filling, record } }

impl Thinning {
    fn of(bucket: BucketId, found: BucketRecord, record: ThinningRecord) -> Thinning {
        let is_filling = found.phase == BucketPhase::Filling || found.mirror.role == Role::FillingMirror;
        Thinning { bucket, name: found.name, sequence: found.sequence, is_filling, record }
    }
}

/// One bucket's setting and progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetThinning {
    /// The incarnation.
    pub bucket: BucketId,
}
query! { GetThinning { bucket } = 234, level: Six, is_lookup: true }

impl QuerySpec for GetThinning {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<Thinning>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let record = load(rows, &keys::thinning(self.bucket))?.unwrap_or_default();
        Ok(open_bucket(rows, self.bucket)?.map(|found| Thinning::of(self.bucket, found, record)))
    }
}

/// The buckets that may have thin versions, in order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListThinning {
    /// Their ids are greater than this.
    pub after: Option<BucketId>,
    /// Most buckets.
    pub limit: usize,
}
query! { ListThinning { after, limit } = 235, level: Six }

impl QuerySpec for ListThinning {
    type Answer = Vec<Thinning>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let kind = RowKind::Thinning;
        let start = self.after.map_or(kind.tag().to_vec(), |after| keys::prefix_end(&keys::thinning(after)));
        collect(rows, &start, &keys::prefix_end(kind.tag()), self.limit, &mut |row, value| {
            let (id, record) =
                (kind.bucket_of(row).ok_or_else(|| malformed(row))?, decode(row, value.clone())?);
            Ok(open_bucket(rows, id)?.map(|found| Thinning::of(id, found, record)))
        })
    }
}

/// A manifest that has deltas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseEntry {
    /// Its id.
    pub manifest: ManifestId,
    /// How many deltas it has.
    pub deltas: u64,
    /// How many versions use it. With none, it holds bytes that were deleted (thin 16).
    pub versions: u64,
    /// Its data.
    pub extents: Vec<Extent>,
}
wire! { BaseEntry { manifest, deltas, versions, extents } }

/// The bases of a group's deltas, in order of their ids. A page may be short, and only an empty one is the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListBases {
    /// Their ids are greater than this.
    pub after: Option<ManifestId>,
    /// Most bases.
    pub limit: usize,
}
query! { ListBases { after, limit } = 236, level: Six }

/// A page ends once it has so many extents.
const EXTENTS_PER_PAGE: usize = 20_000;

impl QuerySpec for ListBases {
    type Answer = Vec<BaseEntry>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let start = self.after.map(|after| [keys::deltas(after), vec![0]].concat()).unwrap_or_default();
        let (mut bases, mut weight) = (Vec::new(), 0);
        for (row, value) in rows_from(rows, RowKind::Deltas.tag(), &start, self.limit)? {
            let manifest = keys::split_deltas(&row).ok_or_else(|| malformed(&row))?;
            let DeltaCount(deltas) = decode(&row, value)?;
            let extents = manifest_of(rows, manifest)?.map(|it| it.extents().to_vec()).unwrap_or_default();
            weight += extents.len();
            let versions = references(rows, manifest)?.saturating_sub(deltas);
            bases.push(BaseEntry { manifest, deltas, versions, extents });
            if weight >= EXTENTS_PER_PAGE {
                break;
            }
        }
        Ok(bases)
    }
}

/// How a version is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredForm {
    /// Its key.
    pub key: ObjectKey,
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// Its id.
    pub id: VersionId,
    /// The next present or kept version of its key, or its removal if that came first. None for a current version.
    pub superseded: Option<Sequence>,
    /// The length of its content.
    pub size: u64,
    /// Who can open it.
    pub sealing: Sealing,
    /// Its manifest.
    pub manifest: ManifestId,
    /// What that stores.
    pub form: Form,
    /// In how many bytes, before redundancy and without its base.
    pub stored: u64,
    /// How many versions of any key use the manifest.
    pub versions: u64,
    /// How many deltas do.
    pub deltas: u64,
}
wire! { StoredForm { key, sequence, id, superseded, size, sealing, manifest, form, stored, versions, deltas } }

/// The encryption of a [`StoredForm`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sealing {
    /// It has none.
    Plain,
    /// A key of the ring opens it. Within a page, equal numbers stand for an equal mode, key and context.
    Ring(usize),
    /// Only its client's key does.
    Customer,
}
wire! { enum Sealing { 0 => Plain, 1 => Ring(number), 2 => Customer } }

/// The form of a manifest's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// It is in the index.
    Inline,
    /// The content itself.
    Whole,
    /// Frames that stand alone.
    Compressed,
    /// Frames that refer to a base.
    Delta(BaseState),
}
wire! { enum Form { 0 => Inline, 1 => Whole, 2 => Compressed, 3 => Delta(base) } }

/// The base of a delta.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BaseState {
    /// Its manifest.
    pub manifest: ManifestId,
    /// The version that it was named by, if that belongs to this key and still has it.
    pub version: Option<Sequence>,
    /// How many bytes it stores.
    pub stored: u64,
    /// How many deltas it has.
    pub deltas: u64,
}
wire! { BaseState { manifest, version, stored, deltas } }

/// The present and kept versions that have data, together: keys ascending, and within a key newest first. A page ends within a key
/// only if that key alone fills it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListForms {
    /// The incarnation.
    pub bucket: BucketId,
    /// Only keys with this prefix.
    pub prefix: String,
    /// Resume after this version. Sequence 0 stands for all of a key.
    pub after: Option<(String, Sequence)>,
    /// Most versions, delete markers included.
    pub limit: usize,
}
query! { ListForms { bucket, prefix, after, limit } = 237, level: Six }

/// A page of [`ListForms`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FormsPage {
    /// The versions.
    pub forms: Vec<StoredForm>,
    /// Where the next page resumes, if there is one.
    pub next: Option<(String, Sequence)>,
}
wire! { FormsPage { forms, next } }

/// A manifest counts towards a page's limit once more for so many parts, since all of it must be decoded.
const PARTS_PER_VERSION: usize = 512;

impl QuerySpec for ListForms {
    /// None if the bucket does not exist or is sealed.
    type Answer = Option<FormsPage>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if open_bucket(rows, self.bucket)?.is_none() {
            return Ok(None);
        }
        let mut reader = FormReader { rows, bucket: self.bucket, sealings: Vec::new(), weight: 0 };
        let (mut page, mut last) = (FormsPage::default(), self.after.clone());
        // The last version of the last whole key.
        let mut boundary = None;
        for (row, value) in self.merged(rows)? {
            let (key, sequence) = keys::split_version(&row).ok_or_else(|| malformed(&row))?;
            let key = key_of(&row, key)?;
            let newer = last.as_ref().filter(|(last, _)| last == key.as_str()).map(|(_, newer)| *newer);
            if newer.is_none() && reader.weight > 0 {
                boundary = Some((page.forms.len(), last.clone()));
            }
            if reader.weight >= self.limit.max(1) {
                let (length, next) = boundary.unwrap_or((page.forms.len(), last));
                page.forms.truncate(length);
                page.next = next;
                break;
            }
            last = Some((key.to_string(), sequence));
            page.forms.extend(reader.read((&row, value), (key, sequence), newer)?);
        }
        Ok(Some(page))
    }
}

impl ListForms {
    /// More rows than the limit, if there are so many.
    fn merged(&self, rows: &dyn ReadRows) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
        let Self { bucket, ref prefix, ref after, limit } = *self;
        let from = |prefix: Vec<u8>, row: fn(BucketId, &[u8], Sequence) -> Vec<u8>| {
            let start =
                after.as_ref().map(|(key, made)| [row(bucket, key.as_bytes(), *made), vec![0]].concat());
            rows_from(rows, &prefix, &start.unwrap_or_default(), limit.saturating_add(2))
        };
        let mut found = from(keys::versions_from(bucket, prefix.as_bytes()), keys::version)?;
        found.extend(from(keys::kept_from(bucket, prefix.as_bytes()), keys::kept)?);
        // Both kinds have a tag of one byte, and the same fields.
        found.sort_by(|one, other| one.0[1..].cmp(&other.0[1..]));
        Ok(found)
    }
}

struct FormReader<'a> {
    rows: &'a dyn ReadRows,
    bucket: BucketId,
    sealings: Vec<(EncryptionMode, String, String)>,
    weight: usize,
}

impl FormReader<'_> {
    /// `newer` is the next version of the key. None if this one has no data.
    fn read(
        &mut self,
        (row, value): (&[u8], Bytes),
        (key, sequence): (ObjectKey, Sequence),
        newer: Option<Sequence>,
    ) -> Result<Option<StoredForm>, RowsError> {
        self.weight += 1;
        let (version, superseded) = if row.starts_with(RowKind::Kept.tag()) {
            let kept: KeptRecord = decode(row, value)?;
            if !kept.has_object() {
                return Ok(None);
            }
            (kept.version, Some(newer.map_or(kept.removed, |newer| newer.min(kept.removed))))
        } else {
            // The newer one may be a kept one.
            let is_current = newer.is_none()
                || newest(self.rows, self.bucket, key.as_bytes())?.is_some_and(|(it, _)| it == sequence);
            (decode::<VersionRecord>(row, value)?, newer.filter(|_| !is_current))
        };
        let Some((size, id)) = version.object().and_then(|object| Some((object.size, object.manifest?)))
        else {
            return Ok(None);
        };
        let Some(manifest) = manifest_of(self.rows, id)?.filter(|_| size > 0) else { return Ok(None) };
        self.weight += manifest.parts.len() / PARTS_PER_VERSION;
        Ok(Some(StoredForm {
            form: self.form(&key, &manifest)?,
            sealing: self.sealing(&version),
            key,
            sequence,
            id: version.id,
            superseded,
            size,
            manifest: id,
            stored: manifest.stored_length(),
            versions: versions_using(self.rows, id)?,
            deltas: deltas(self.rows, id)?,
        }))
    }

    fn form(&self, key: &ObjectKey, manifest: &ManifestRecord) -> Result<Form, RowsError> {
        let Some(base) = manifest.base() else {
            return Ok(match manifest.body {
                ManifestBody::Inline(_) => Form::Inline,
                ManifestBody::Extents(_) if manifest.thin().is_some() => Form::Compressed,
                ManifestBody::Extents(_) => Form::Whole,
            });
        };
        let named = stored(self.rows, self.bucket, key, base.sequence)?;
        let has_it = named.and_then(|named| named.record.object()?.manifest) == Some(base.manifest);
        Ok(Form::Delta(BaseState {
            manifest: base.manifest,
            version: has_it.then_some(base.sequence),
            stored: base.stored_length(),
            deltas: deltas(self.rows, base.manifest)?,
        }))
    }

    fn sealing(&mut self, version: &VersionRecord) -> Sealing {
        match version.sealing() {
            None => Sealing::Plain,
            Some((EncryptionMode::Customer, ..)) => Sealing::Customer,
            Some(sealing @ (mode, key, context)) => {
                let known = self.sealings.iter().position(|it| (it.0, &*it.1, &*it.2) == sealing);
                Sealing::Ring(known.unwrap_or_else(|| {
                    self.sealings.push((mode, key.to_owned(), context.to_owned()));
                    self.sealings.len() - 1
                }))
            }
        }
    }
}
