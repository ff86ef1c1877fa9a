//! The row that a feed has for each sequence (changes 1).

use super::{Attachments, record};
use crate::codec::{OrZero, wire};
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
record! { "change", ChangeRecord { mark, date, requester, bypasses_governance, has_mfa_code, event } }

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
wire! { Requester { author, request, address as OrZero, cause as OrZero } }

/// The operations that events distinguish (changes 8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// PutObject.
    Put,
    /// An upload by a form.
    Post,
    /// CopyObject.
    Copy,
    /// CompleteMultipartUpload.
    CompleteUpload,
    /// A lifecycle rule.
    Lifecycle,
    /// An undo.
    Undo,
}
wire! { enum Cause { 1 => Put, 2 => Post, 3 => Copy, 4 => CompleteUpload, 5 => Lifecycle, 6 => Undo } }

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
wire! { enum Event { 0 => Version(version, event), 1 => Versioning(state, mfa_delete), 2 => Lock(lock) } }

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
wire! { ChangedVersion { key, id, sequence, object, lock } }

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
wire! { enum VersionEvent {
    0 => Added { tags, acl },
    1 => Removed,
    2 => Tags(tags),
    3 => Acl(acl),
    4 => Retention,
    5 => LegalHold,
} }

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

impl Requester {
    pub(crate) fn is_bounded(&self) -> bool {
        self.author.as_ref().is_none_or(|author| author.len() <= Attachments::AUTHOR_BYTES_MAX)
    }
}
