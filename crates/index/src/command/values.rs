//! What commands are made of.

use super::{Attachments, Fields, NewStripes};
use crate::codec::{Fingerprint, Malformed, OrZero, Reader, Writer, wire};
use crate::records::ObjectRecord;
use bytes::Bytes;
use esker_types::{
    BucketId, Checksum, DataId, ETag, ETagCondition, ManifestId, NodeId, ObjectChecksum, ObjectKey,
    PlacementEpoch, PlacementGroup, StorageClass, VersionLock,
};

/// A key in a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The incarnation of the bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: ObjectKey,
}
wire! { Target { bucket, key } }

/// The data of a new object or part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NewData {
    /// No bytes.
    Empty,
    /// The bytes themselves.
    Inline(Bytes),
    /// On the write quorum's disks already.
    Stored(StoredData),
}
wire! {
    NewData: |data, w| match data {
        NewData::Empty => _ = w.u8(0),
        NewData::Inline(bytes) => _ = w.u8(1).bytes(bytes),
        NewData::Stored(stored) => stored.write(w, [2, 3]),
    }, |r| match r.u8()? {
        0 => Ok(NewData::Empty),
        1 => r.bytes().map(NewData::Inline),
        2 => StoredData::read_complete(r).map(NewData::Stored),
        3 => StoredData::read_late(r).map(NewData::Stored),
        _ => Err(r.malformed()),
    };
}

impl NewData {
    pub(super) fn stored(&self) -> Option<&StoredData> {
        if let NewData::Stored(stored) = self { Some(stored) } else { None }
    }

    pub(super) fn stored_mut(&mut self) -> Option<&mut StoredData> {
        if let NewData::Stored(stored) = self { Some(stored) } else { None }
    }
}

/// Data that is durable on its write quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredData {
    /// Its id.
    pub data: DataId,
    /// The nodes that should have some of its blobs but did not in time: each gets a repair row. At most
    /// [`CommandBody::NODES_MAX`](super::CommandBody::NODES_MAX).
    pub late: Vec<NodeId>,
    /// Its coded blobs. They are an optional field of the command that carries it.
    pub stripes: NewStripes,
}

impl StoredData {
    /// Data that every node which should have it has.
    pub fn complete(data: DataId) -> StoredData {
        StoredData { data, late: Vec::new(), stripes: NewStripes::default() }
    }

    /// What a refusal lists as garbage: the data, which is `length` bytes long, and its new shards.
    pub(super) fn new_data(&self, length: u64) -> Vec<(DataId, u64)> {
        [(self.data, length)].into_iter().chain(self.stripes.new_shards()).collect()
    }

    /// Writes it under one of two numbers: of data that every node has, as it was written before there could be late
    /// ones, and of data with late nodes. So there is one encoding of each.
    pub(super) fn write(&self, w: &mut Writer, [complete, late]: [u8; 2]) {
        if self.late.is_empty() {
            w.u8(complete).raw(self.data.as_bytes());
        } else {
            w.u8(late).put(&self.data).put(&self.late);
        }
    }

    /// What follows the number of data that every node has.
    pub(super) fn read_complete(r: &mut Reader) -> Result<StoredData, Malformed> {
        Ok(StoredData::complete(DataId::from_bytes(r.array()?)))
    }

    /// What follows the number of data with late nodes; without any it has the other one.
    pub(super) fn read_late(r: &mut Reader) -> Result<StoredData, Malformed> {
        let complete = StoredData::read_complete(r)?;
        let stored = StoredData { late: r.get()?, ..complete };
        if stored.late.is_empty() { Err(r.malformed()) } else { Ok(stored) }
    }
}

/// A new object, as far as the client decides it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewObject {
    /// Length in bytes.
    pub size: u64,
    /// MD5 of the body.
    pub etag: ETag,
    /// Its verified checksum.
    pub checksum: Option<ObjectChecksum>,
    /// Stored headers.
    pub headers: Vec<(String, String)>,
    /// Its bytes.
    pub data: NewData,
}
wire! { NewObject { size, etag, checksum, headers, data } }

impl NewObject {
    /// Its record, before it has its attachments.
    pub(crate) fn record(&self, manifest: Option<ManifestId>, storage_class: StorageClass) -> ObjectRecord {
        ObjectRecord {
            size: self.size,
            etag: self.etag.clone(),
            checksum: self.checksum.clone(),
            parts: None,
            manifest,
            headers: self.headers.clone(),
            tags: 0,
            lock: VersionLock::default(),
            envelope: None,
            storage_class,
        }
    }
}

/// Conditions on the source of a copy. Dates are in whole seconds.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CopyCondition {
    /// `x-amz-copy-source-if-match`.
    pub if_match: Option<ETagCondition>,
    /// `x-amz-copy-source-if-none-match`.
    pub if_none_match: Option<ETagCondition>,
    /// `x-amz-copy-source-if-modified-since`, seconds since the epoch.
    pub if_modified_since: Option<u64>,
    /// `x-amz-copy-source-if-unmodified-since`, seconds since the epoch.
    pub if_unmodified_since: Option<u64>,
}
wire! { CopyCondition {
    if_match as OrZero, if_none_match as OrZero, if_modified_since, if_unmodified_since
} }

/// Which tags a copy has: `x-amz-tagging-directive`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum TaggingDirective {
    /// Those of the source version.
    #[default]
    Copy,
    /// Those that are attached to the copy.
    Replace,
}
wire! { enum TaggingDirective { 0 => Copy, 1 => Replace } }

/// Whether retention in mode GOVERNANCE binds a command. In mode COMPLIANCE it always does, and so do legal holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Governance {
    /// It does.
    #[default]
    Respected,
    /// Its sender may bypass it, and says so: `x-amz-bypass-governance-retention`.
    Bypassed,
}
wire! { enum Governance { 0 => Respected, 1 => Bypassed } }

/// One part that CompleteMultipartUpload names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletePart {
    /// Its number.
    pub number: u16,
    /// The entity tag that UploadPart returned.
    pub etag: ETag,
    /// Its checksum, if the client repeats it.
    pub checksum: Option<Checksum>,
}
wire! { CompletePart { number, etag as Fingerprint, checksum } }

/// A change of the nodes of one placement group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    /// The group.
    pub group: PlacementGroup,
    /// The epoch for which this was planned; at another one nothing is done.
    pub epoch: PlacementEpoch,
    /// The nodes that are to have the group's blobs, in order of preference.
    pub target: Vec<NodeId>,
}
wire! { PlannedMove { group, epoch, target } }

/// A step of a garbage entry that is to be reclaimed: its next [`CommandBody::DATA_IDS_MAX`] data ids.
///
/// [`CommandBody::DATA_IDS_MAX`]: super::CommandBody::DATA_IDS_MAX
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReclaimStep {
    /// The entry's number.
    pub entry: u64,
    /// How many of its data ids were reclaimed before; another number changes nothing.
    pub reclaimed: u32,
}
wire! { ReclaimStep { entry, reclaimed } }

/// The tag of the storage class among the optional fields of commands with attachments.
const STORAGE_CLASS: u8 = 1;

/// The optional fields of a command that its attachments need.
pub(super) fn attachment_fields(attachments: &Attachments) -> Fields {
    Fields::default().with(STORAGE_CLASS, attachments.storage_class.unless_standard().as_ref())
}

pub(super) fn read_attachment_field(
    attachments: &mut Attachments,
    tag: u8,
    r: &mut Reader,
) -> Result<(), Malformed> {
    match tag {
        STORAGE_CLASS => attachments.storage_class = r.get()?,
        _ => return Err(r.malformed()),
    }
    Ok(())
}
