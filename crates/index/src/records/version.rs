//! Rows of versions.

use super::Record;
use super::access::{VersionAccess, VersionState, read_access, write_access};
use super::encryption::format_level;
use crate::codec::{Malformed, PartCount, Reader, Writer, wire};
use esker_seal::{EncryptionMode, Envelope};
use esker_types::{
    ETag, FormatLevel, ManifestId, ObjectChecksum, Sequence, StorageClass, Timestamp, VersionId, VersionLock,
    VersionUuid, VersioningState,
};

/// An immutable object: everything that HEAD shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectRecord {
    /// Length of the body in bytes.
    pub size: u64,
    /// The entity tag.
    pub etag: ETag,
    /// The checksum that the client chose, or the default one.
    pub checksum: Option<ObjectChecksum>,
    /// The number of parts, for an object made by a multipart upload.
    pub parts: Option<u16>,
    /// Where its bytes are; none if it has no bytes and no parts.
    pub manifest: Option<ManifestId>,
    /// Headers that are stored and returned as they came: lower-case name and exact value.
    pub headers: Vec<(String, String)>,
    /// How many tags it has. They are in a row of their own, since lists and reads of the object don't need them.
    pub tags: u8,
    /// What keeps it from being removed.
    pub lock: VersionLock,
    /// The key of its data, sealed; none if the data is not encrypted.
    pub envelope: Option<Box<Envelope>>,
    /// A label, which does not affect how the data is stored.
    pub storage_class: StorageClass,
}
wire! { ObjectRecord {
    size, etag, checksum, parts as PartCount, manifest, headers
} without { tags, lock, envelope, storage_class } }

/// What a version is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionBody {
    /// The key was deleted.
    DeleteMarker,
    /// An object.
    Object(ObjectRecord),
}
wire! { enum VersionBody { 0 => DeleteMarker, 1 => Object(object) } }

/// One version of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRecord {
    /// Its id. `Null` for at most one version of a key.
    pub id: VersionId,
    /// When it was ordered.
    pub last_modified: Timestamp,
    /// The unique id of the principal that made it. None if that was before level 3, or nobody who has one.
    pub author: Option<String>,
    /// Whose it is, and who else may do something with it.
    pub access: VersionAccess,
    /// What it is.
    pub body: VersionBody,
}
wire! { base VersionRecord { id, last_modified, body } without { author, access } }

impl VersionRecord {
    /// The object, unless this is a delete marker.
    pub fn object(&self) -> Option<&ObjectRecord> {
        match &self.body {
            VersionBody::DeleteMarker => None,
            VersionBody::Object(object) => Some(object),
        }
    }

    /// The sealed key of its data, if it is an encrypted object.
    pub fn envelope(&self) -> Option<&Envelope> {
        self.object()?.envelope.as_deref()
    }

    /// What its envelope says about who may read it: the mode, the name of the key and the context.
    pub(crate) fn sealing(&self) -> Option<(EncryptionMode, &str, &str)> {
        self.envelope().map(|envelope| (envelope.mode, &*envelope.key_name, &*envelope.context))
    }

    /// Its state, if this is its place in the bucket's order.
    pub fn state(&self, sequence: Sequence) -> VersionState {
        VersionState { sequence, changes: self.access.changes }
    }
}

impl Record for VersionRecord {
    const NAME: &'static str = "version record";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 2, 3, 4, 4];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        match self.object().and_then(|object| object.storage_class.unless_standard()) {
            Some(_) => FormatLevel::Five,
            None => format_level(self.envelope(), group),
        }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if w.level() > FormatLevel::Two {
            w.put(&self.author);
            write_access(w, &self.access);
            if let VersionBody::Object(object) = &self.body {
                w.u8(object.tags).put(&object.lock);
            }
        }
        if let Some(object) = self.object().filter(|_| w.level() >= FormatLevel::Five) {
            w.put(&object.envelope).put(&object.storage_class);
        } else if let Some(envelope) = self.envelope() {
            w.put(envelope);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let mut record = Self::read_old(r, 2)?;
        let VersionBody::Object(object) = &mut record.body else { return Err(r.malformed()) };
        object.envelope = r.get()?;
        // STANDARD would have two encodings.
        object.storage_class = r.get::<StorageClass>()?.unless_standard().ok_or(r.malformed())?;
        Ok(record)
    }

    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        let mut record = Self::read_base(r)?;
        if version == 1 {
            return Ok(record);
        }
        record.author = r.option(Reader::text)?;
        record.access = read_access(r)?;
        if let VersionBody::Object(object) = &mut record.body {
            object.tags = r.u8()?;
            object.lock = r.get()?;
        }
        if version == 3 {
            let VersionBody::Object(object) = &mut record.body else { return Err(r.malformed()) };
            object.envelope = Some(r.get()?);
        }
        Ok(record)
    }
}

/// The id of the version that `sequence` made, as the bucket's state decides.
pub(crate) fn version_id(state: VersioningState, sequence: Sequence, entropy: u64) -> VersionId {
    match state {
        VersioningState::Enabled => VersionId::Id(VersionUuid::new(sequence, entropy)),
        VersioningState::Unversioned | VersioningState::Suspended => VersionId::Null,
    }
}
