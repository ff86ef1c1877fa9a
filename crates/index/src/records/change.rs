//! The row that a feed has for each sequence (changes 1).

use super::{
    Attachments, Record, read_default_retention, read_mfa_delete, read_version_id, read_version_lock,
    read_versioning, versioning_number, write_default_retention, write_mfa_delete, write_version_id,
    write_version_lock,
};
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::{
    BucketLock, ETag, MfaDelete, ObjectKey, Sequence, Timestamp, VersionId, VersionLock, VersioningState,
};
use std::net::IpAddr;

/// One change, and how it came about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeRecord {
    /// The mark of its [`Position`](super::Position).
    pub mark: u64,
    /// Its date. Dates strictly rise with sequences.
    pub date: Timestamp,
    /// Who asked for it, and how.
    pub requester: Requester,
    /// Whether the request asked to bypass governance retention.
    pub bypasses_governance: bool,
    /// Whether the request had a valid MFA code.
    pub has_mfa_code: bool,
    /// What changed.
    pub event: Event,
}

/// Who asked for a change, and how.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requester {
    /// The unique id of the principal; none for anonymous requests and the cluster's own work.
    pub author: Option<String>,
    /// The `x-amz-request-id` of the reply; none for jobs.
    pub request: Option<u64>,
    /// The client's address.
    pub address: Option<IpAddr>,
    /// What made the change. A command's guard needs it only where the command does not tell: for a form, and for a copy
    /// that moves data.
    pub cause: Option<Cause>,
}

/// The operations that events distinguish (changes 8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// PutObject.
    Put = 1,
    /// An upload by a form.
    Post = 2,
    /// CopyObject.
    Copy = 3,
    /// CompleteMultipartUpload.
    CompleteUpload = 4,
    /// A lifecycle rule.
    Lifecycle = 5,
    /// An undo.
    Undo = 6,
}

/// What changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// One version.
    Version(ChangedVersion, VersionEvent),
    /// The bucket's versioning state and MFA delete.
    Versioning(VersioningState, Option<MfaDelete>),
    /// The bucket's Object Lock configuration.
    Lock(BucketLock),
}

/// The version that a change is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedVersion {
    /// Its key.
    pub key: ObjectKey,
    /// Its id.
    pub id: VersionId,
    /// The sequence at which it was added.
    pub sequence: Sequence,
    /// Its size and entity tag; none for a delete marker.
    pub object: Option<(u64, ETag)>,
    /// Its retention and legal hold after the change, or before its removal.
    pub lock: VersionLock,
}

/// What happened to a version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionEvent {
    /// It was added. If its id is `null`, it replaced any earlier version of its key with that id.
    Added {
        /// Its tags.
        tags: Vec<(String, String)>,
        /// Its ACL.
        acl: Option<Bytes>,
    },
    /// It was removed for good.
    Removed,
    /// It has these tags now.
    Tags(Vec<(String, String)>),
    /// It has this ACL now.
    Acl(Option<Bytes>),
    /// Its retention was set.
    Retention,
    /// Its legal hold was set.
    LegalHold,
}

impl ChangeRecord {
    /// The version that it is about; none if it is about the bucket.
    pub fn version(&self) -> Option<&ChangedVersion> {
        match &self.event {
            Event::Version(version, _) => Some(version),
            Event::Versioning(..) | Event::Lock(_) => None,
        }
    }

    /// Its event's name in S3's notifications, without `s3:` (changes 8). Those of legal holds and buckets are our own.
    pub fn name(&self) -> &'static str {
        let (version, event) = match &self.event {
            Event::Version(version, event) => (version, event),
            Event::Versioning(..) => return "BucketVersioning:Put",
            Event::Lock(_) => return "BucketObjectLock:Put",
        };
        match (event, self.requester.cause) {
            (VersionEvent::Added { .. }, cause) if version.object.is_some() => match cause {
                Some(Cause::Post) => "ObjectCreated:Post",
                Some(Cause::Copy | Cause::Undo) => "ObjectCreated:Copy",
                Some(Cause::CompleteUpload) => "ObjectCreated:CompleteMultipartUpload",
                Some(Cause::Put | Cause::Lifecycle) | None => "ObjectCreated:Put",
            },
            (VersionEvent::Added { .. }, Some(Cause::Lifecycle)) => "LifecycleExpiration:DeleteMarkerCreated",
            (VersionEvent::Added { .. }, _) => "ObjectRemoved:DeleteMarkerCreated",
            (VersionEvent::Removed, Some(Cause::Lifecycle)) => "LifecycleExpiration:Delete",
            (VersionEvent::Removed, _) => "ObjectRemoved:Delete",
            (VersionEvent::Tags(tags), _) if tags.is_empty() => "ObjectTagging:Delete",
            (VersionEvent::Tags(_), _) => "ObjectTagging:Put",
            (VersionEvent::Acl(_), _) => "ObjectAcl:Put",
            (VersionEvent::Retention, _) => "ObjectRetention:Put",
            (VersionEvent::LegalHold, _) => "ObjectLegalHold:Put",
        }
    }
}

impl Record for ChangeRecord {
    const NAME: &'static str = "change";

    fn write(&self, w: &mut Writer) {
        self.requester.write(w.u64(self.mark).time(self.date));
        w.flag(self.bypasses_governance).flag(self.has_mfa_code);
        match &self.event {
            Event::Version(version, event) => {
                version.write(w.u8(0));
                event.write(w);
            }
            Event::Versioning(state, mfa_delete) => {
                w.u8(1).u8(versioning_number(*state)).option(*mfa_delete, write_mfa_delete);
            }
            Event::Lock(lock) => write_default_retention(w.u8(2), lock.default),
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ChangeRecord {
            mark: r.u64()?,
            date: r.time()?,
            requester: Requester::read(r)?,
            bypasses_governance: r.flag()?,
            has_mfa_code: r.flag()?,
            event: match r.u8()? {
                0 => Event::Version(ChangedVersion::read(r)?, VersionEvent::read(r)?),
                1 => Event::Versioning(read_versioning(r)?, r.option(read_mfa_delete)?),
                2 => Event::Lock(BucketLock { default: read_default_retention(r)? }),
                _ => return Err(r.malformed()),
            },
        })
    }
}

impl Requester {
    pub(crate) fn is_bounded(&self) -> bool {
        self.author.as_ref().is_none_or(|author| author.len() <= Attachments::AUTHOR_BYTES_MAX)
    }

    pub(crate) fn write(&self, w: &mut Writer) {
        w.option(self.author.as_ref(), |w, author| _ = w.text(author));
        w.option(self.request, |w, request| _ = w.u64(request));
        match self.address {
            None => w.u8(0),
            Some(IpAddr::V4(address)) => w.u8(4).raw(&address.octets()),
            Some(IpAddr::V6(address)) => w.u8(6).raw(&address.octets()),
        };
        w.u8(self.cause.map_or(0, |cause| cause as u8));
    }

    pub(crate) fn read(r: &mut Reader) -> Result<Requester, Malformed> {
        Ok(Requester {
            author: r.option(Reader::text)?,
            request: r.option(Reader::u64)?,
            address: match r.u8()? {
                0 => None,
                4 => Some(r.array::<4>()?.into()),
                6 => Some(r.array::<16>()?.into()),
                _ => return Err(r.malformed()),
            },
            cause: match r.u8()? {
                0 => None,
                1 => Some(Cause::Put),
                2 => Some(Cause::Post),
                3 => Some(Cause::Copy),
                4 => Some(Cause::CompleteUpload),
                5 => Some(Cause::Lifecycle),
                6 => Some(Cause::Undo),
                _ => return Err(r.malformed()),
            },
        })
    }
}

impl ChangedVersion {
    fn write(&self, w: &mut Writer) {
        write_version_id(w.text(self.key.as_str()), &self.id);
        w.u64(self.sequence.0)
            .option(self.object.as_ref(), |w, (size, etag)| _ = w.u64(*size).object_etag(etag));
        write_version_lock(w, self.lock);
    }

    fn read(r: &mut Reader) -> Result<ChangedVersion, Malformed> {
        Ok(ChangedVersion {
            key: ObjectKey::parse(r.text()?).map_err(|_| r.malformed())?,
            id: read_version_id(r)?,
            sequence: Sequence(r.u64()?),
            object: r.option(|r| Ok((r.u64()?, r.object_etag()?)))?,
            lock: read_version_lock(r)?,
        })
    }
}

impl VersionEvent {
    fn write(&self, w: &mut Writer) {
        let write_acl = |w: &mut Writer, acl: &Bytes| _ = w.bytes(acl);
        match self {
            VersionEvent::Added { tags, acl } => w.u8(0).pairs(tags).option(acl.as_ref(), write_acl),
            VersionEvent::Removed => w.u8(1),
            VersionEvent::Tags(tags) => w.u8(2).pairs(tags),
            VersionEvent::Acl(acl) => w.u8(3).option(acl.as_ref(), write_acl),
            VersionEvent::Retention => w.u8(4),
            VersionEvent::LegalHold => w.u8(5),
        };
    }

    fn read(r: &mut Reader) -> Result<VersionEvent, Malformed> {
        Ok(match r.u8()? {
            0 => VersionEvent::Added { tags: r.pairs()?, acl: r.option(Reader::bytes)? },
            1 => VersionEvent::Removed,
            2 => VersionEvent::Tags(r.pairs()?),
            3 => VersionEvent::Acl(r.option(Reader::bytes)?),
            4 => VersionEvent::Retention,
            5 => VersionEvent::LegalHold,
            _ => return Err(r.malformed()),
        })
    }
}
