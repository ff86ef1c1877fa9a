//! Descriptions of the changes that clients can see in a bucket. [`apply_observed`](crate::apply_observed) reports them.

use crate::records::{AclRecord, HistoryRecord, InitialSettings, SettingKind, TagsRecord, VersionRecord};
use bytes::Bytes;
use esker_types::{BucketLock, MfaDelete, ObjectKey, Sequence, VersioningState};

/// One change of a bucket.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// The bucket was created with these settings.
    Created(&'a InitialSettings),
    /// Its import finished at this boundary, and it is open.
    Filled(Sequence),
    /// The empty bucket was deleted. Its rows are purged later.
    Deleted,
    /// A part of its configuration was replaced.
    Configured(Configuration<'a>),
    /// An object or a delete marker was added, with these tags and this ACL.
    Added(Version<'a>, Option<&'a TagsRecord>, Option<&'a AclRecord>),
    /// A version was removed, or replaced by a new null version or an imported one with its id.
    Removed(Version<'a>),
    /// An attribute of a version was replaced.
    Updated(Version<'a>, Attribute<'a>),
}

/// The version that a change is about.
#[derive(Clone, Copy, Debug)]
pub struct Version<'a> {
    /// Its key.
    pub key: &'a ObjectKey,
    /// The sequence at which it was added.
    pub sequence: Sequence,
    /// Its record after the change, or before its removal.
    pub record: &'a VersionRecord,
}

/// What can be replaced in a version. The new value is in its record unless it has a row of its own.
#[derive(Clone, Copy, Debug)]
pub enum Attribute<'a> {
    /// Its tags.
    Tags(Option<&'a TagsRecord>),
    /// Its ACL.
    Acl(Option<&'a AclRecord>),
    /// Its retention.
    Retention,
    /// Its legal hold.
    LegalHold,
    /// Its envelope, and its manifest if it was not encrypted before.
    Encryption,
}

/// A part of a bucket's configuration, with its new value.
#[derive(Clone, Copy, Debug)]
pub enum Configuration<'a> {
    /// The versioning state and MFA delete.
    Versioning(VersioningState, Option<MfaDelete>),
    /// Object Lock.
    Lock(BucketLock),
    /// A setting that is opaque to the index, such as the policy.
    Setting(SettingKind, Option<&'a Bytes>),
    /// How the bucket keeps its history.
    History(&'a HistoryRecord),
    /// The quota in bytes.
    Quota(Option<u64>),
}
