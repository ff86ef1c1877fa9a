//! Filling a bucket with versions as another store had them (import 34, 35). Both commands need [`Guard::Filler`].

use super::family::{Payload, command, family};
use super::stripes::{STRIPES, read_stripes_field, with_stripes};
use super::values::{attachment_fields, read_attachment_field};
use super::{
    Attachments, BucketCommand, CommandBody, CopyObject, DeleteObject, Expected, Fields, ForkCommand, Guard,
    NewObject, ObjectCommand, PutAcl, PutLegalHold, PutRetention, PutTags, RemoveVersions, StoredData,
    Target, UndoCommand, UploadCommand, VersionCommand,
};
use crate::apply::{Applied, Context, import};
use crate::codec::{Malformed, Reader, wire};
use crate::records::WithEncryption;
use esker_seal::sealed_length;
use esker_types::{BucketId, DataId, ETag, FormatLevel, ObjectChecksum, Timestamp, UploadId, VersionId};

family! {
    /// Commands about filling buckets.
    #[allow(clippy::large_enum_variant, reason = "nearly all are the large one")]
    Import(ImportCommand): WriteVersion, FinishFilling,
}

/// Adds a version as given, in the place of the key's version with the same id if there is one. It need not be the key's
/// newest. Neither quotas nor the default retention apply.
///
/// `InvalidBucketState` for a marker or an id other than `null` while the bucket is unversioned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteVersion {
    /// Where.
    pub target: Target,
    /// The id that clients see.
    pub id: VersionId,
    /// Its date, whose microseconds are its sequence. `DateOutOfRange` for 0 or after the group's time, `DateTaken` if another
    /// version of the key has it.
    pub date: Timestamp,
    /// What it is.
    pub content: VersionContent,
    /// What it keeps beside. A marker has only an author and an owner, and an upload has its encryption already.
    pub attachments: Attachments,
}
wire! { WriteVersion { target, id, date, content, attachments as WithEncryption } }

/// What an imported version is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionContent {
    /// A delete marker.
    DeleteMarker,
    /// An object with one new body.
    Object(NewObject),
    /// An object made of all parts of an upload, which ends with it.
    Upload(UploadedObject),
}
wire! { enum VersionContent { 0 => DeleteMarker, 1 => Object(object), 2 => Upload(upload) } }

/// An imported multipart object. Of its upload's own values only the encryption counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadedObject {
    /// An upload of the same key, whose id no other upload ever had.
    pub upload: UploadId,
    /// The upload has exactly the parts from 1 to this, of any sizes; else `InvalidPart`.
    pub parts: u16,
    /// Their length in bytes together; else `SizeMismatch`.
    pub size: u64,
    /// The object's entity tag.
    pub etag: ETag,
    /// Its checksum.
    pub checksum: Option<ObjectChecksum>,
    /// Stored headers.
    pub headers: Vec<(String, String)>,
}
wire! { UploadedObject { upload, parts, size, etag, checksum, headers } }

impl WriteVersion {
    /// The length of what is stored of a body of this size.
    pub(crate) fn stored_length(&self, size: u64) -> u64 {
        let salt = self.attachments.encryption.as_ref().and_then(|encryption| encryption.salt);
        if salt.is_some() { sealed_length(size) } else { size }
    }

    fn stored(&self) -> Option<(&StoredData, u64)> {
        let VersionContent::Object(object) = &self.content else { return None };
        Some((object.data.stored()?, self.stored_length(object.size)))
    }
}

impl Payload for WriteVersion {
    const NUMBER: u8 = 231;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const ADDS_DATA: bool = true;

    fn fields(&self) -> Fields {
        with_stripes(attachment_fields(&self.attachments), self.stored().map(|(stored, _)| stored))
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match (tag, &mut self.content) {
            (STRIPES, VersionContent::Object(object)) => read_stripes_field(object.data.stored_mut(), tag, r),
            _ => read_attachment_field(&mut self.attachments, tag, r),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        import::write_version(context, self)
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.stored().map_or_else(Vec::new, |(stored, length)| stored.new_data(length))
    }
}

/// Opens a filling bucket for good, sets its boundary, and pauses its lifecycle rules if it has any (import 7, 14).
/// `UploadsInProgress` while it has an upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinishFilling {
    /// The incarnation.
    pub bucket: BucketId,
}
command! {
    FinishFilling { bucket } = 232, level: Five, adds_data: false
        => |context, command| import::finish(context, command.bucket)
}

impl CommandBody {
    /// Whether it can have [`Guard::Filler`]. None of these takes a sequence from the bucket, which a filling one can't give.
    pub(super) fn serves_import(&self) -> bool {
        use BucketCommand::{PutBucketLock, PutBucketQuota, PutBucketSetting, PutVersioning, SealBucket};
        use UploadCommand::{AbortUpload, CreateUpload, PutPart};
        match self {
            CommandBody::Import(_)
            | CommandBody::Fork(ForkCommand::StartFork(_) | ForkCommand::ShareVersions(_))
            | CommandBody::Bucket(
                PutVersioning(_) | PutBucketLock(_) | PutBucketSetting(_) | PutBucketQuota(_) | SealBucket(_),
            )
            | CommandBody::Undo(UndoCommand::PutHistory(_))
            | CommandBody::Upload(CreateUpload(_) | PutPart(_) | AbortUpload(_))
            | CommandBody::Version(
                VersionCommand::PutTags(_)
                | VersionCommand::PutRetention(_)
                | VersionCommand::PutLegalHold(_),
            ) => true,
            CommandBody::Object(ObjectCommand::DeleteObject(delete)) => delete.version.is_some(),
            CommandBody::Version(VersionCommand::RemoveVersions(removals)) => {
                expected(removals).all(|expected| matches!(expected, Expected::Id(_)))
            }
            _ => false,
        }
    }

    /// Whether a released command has an id or an entity tag that only imports bring, and earlier releases can't read.
    pub(super) fn has_foreign_values(&self) -> bool {
        let is_foreign = |id: &VersionId| matches!(id, VersionId::Foreign(_));
        match self {
            CommandBody::Object(
                ObjectCommand::CopyObject(CopyObject { version, .. })
                | ObjectCommand::DeleteObject(DeleteObject { version, .. }),
            )
            | CommandBody::Version(
                VersionCommand::PutTags(PutTags { version, .. })
                | VersionCommand::PutRetention(PutRetention { version, .. })
                | VersionCommand::PutLegalHold(PutLegalHold { version, .. })
                | VersionCommand::PutAcl(PutAcl { version, .. }),
            ) => version.as_ref().is_some_and(is_foreign),
            CommandBody::Object(ObjectCommand::PutObject(put)) => put.object.etag.is_opaque(),
            CommandBody::Version(VersionCommand::RemoveVersions(removals)) => {
                expected(removals).any(|expected| matches!(expected, Expected::Id(id) if is_foreign(id)))
            }
            _ => self.guards().iter().any(|guard| match guard {
                Guard::IfUnchanged(seen) => {
                    seen.iter().filter_map(|seen| seen.version.as_ref()).any(is_foreign)
                }
                _ => false,
            }),
        }
    }
}

fn expected(removals: &RemoveVersions) -> impl Iterator<Item = &Expected> {
    removals.keys.iter().flat_map(|key| &key.versions).map(|version| &version.expected)
}
