//! Buckets: the directory of their names (group 0) and the incarnations that order versions.

use super::ShareQuotas;
use super::family::{Payload, Scope, command, extended_fields, family};
use super::{CommandBody, CountUsage, Fields, Origin, PutAccountQuota, PutBucketQuota, SampleUsage};
use crate::apply::{Applied, Context, buckets, locks};
use crate::codec::{Malformed, Reader, wire};
use crate::records::{InitialSettings, SettingKind};
use bytes::Bytes;
use esker_types::{BucketId, BucketLock, BucketName, FormatLevel, GroupId, MfaDelete, VersioningState};

family! {
    /// Commands about buckets.
    Bucket(BucketCommand):
        CreateBucket, OpenBucket, ActivateBucket, SealBucket, RemoveBucket, PurgeBucket, PutVersioning,
        PutBucketSetting, PutBucketLock, CountUsage, PutAccountQuota, PutBucketQuota, SampleUsage, ShareQuotas,
}

/// Takes a name (group 0). The bucket becomes visible by [`ActivateBucket`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBucket {
    /// The name.
    pub name: BucketName,
    /// The account that will own it.
    pub owner: String,
    /// The group that will order its versions.
    pub group: GroupId,
    /// The Object Lock that it will have from its first moment, whoever finishes its creation.
    pub lock: Option<BucketLock>,
    /// The settings that it will have from then on, at most [`CommandBody::SETTING_BYTES_MAX`] together.
    pub settings: InitialSettings,
    /// What it is imported from, if it is to be filling.
    pub origin: Option<Origin>,
}
wire! { CreateBucket { name, owner, group } without { lock, settings, origin } }

/// The tag of an optional field of [`CreateBucket`] and [`OpenBucket`].
const ORIGIN: u8 = 1;

fn origin_field(origin: Option<&Origin>) -> Fields {
    Fields::default().with(ORIGIN, origin)
}

fn read_origin_field(tag: u8, r: &mut Reader) -> Result<Origin, Malformed> {
    if tag == ORIGIN { r.get() } else { Err(r.malformed()) }
}

impl Payload for CreateBucket {
    const NUMBER: u8 = 1;
    const EXTENDED_NUMBER: u8 = 16;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = true;

    extended_fields!(lock, settings);

    fn is_extended(&self) -> bool {
        self.lock.is_some() || !self.settings.is_empty()
    }

    fn fields(&self) -> Fields {
        origin_field(self.origin.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        read_origin_field(tag, r).map(|origin| self.origin = Some(origin))
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::create(context, self)
    }
}

/// Opens an incarnation in the group that orders it; opening it again is fine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenBucket {
    /// The incarnation that [`CreateBucket`] gave out.
    pub bucket: BucketId,
    /// Its name.
    pub name: BucketName,
    /// Its owner.
    pub owner: String,
    /// Its Object Lock. With one it keeps versions, too.
    pub lock: Option<BucketLock>,
    /// Its first settings.
    pub settings: InitialSettings,
    /// The origin in its directory entry. With one it is filling.
    pub origin: Option<Origin>,
}
wire! { OpenBucket { bucket, name, owner } without { lock, settings, origin } }

impl Payload for OpenBucket {
    const NUMBER: u8 = 2;
    const EXTENDED_NUMBER: u8 = 17;
    const ADDS_DATA: bool = true;

    extended_fields!(lock, settings);

    fn is_extended(&self) -> bool {
        self.lock.is_some() || !self.settings.is_empty()
    }

    fn fields(&self) -> Fields {
        origin_field(self.origin.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        read_origin_field(tag, r).map(|origin| self.origin = Some(origin))
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::open(context, self)
    }
}

/// Makes an opened bucket visible (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActivateBucket {
    /// The name.
    pub name: BucketName,
    /// The incarnation; another one under the name is left alone.
    pub bucket: BucketId,
}
command! { ActivateBucket { name, bucket } = 3, level: One, adds_data: false => buckets::activate }

/// Closes an incarnation for good if it holds no version and no marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealBucket {
    /// The incarnation.
    pub bucket: BucketId,
}
command! {
    SealBucket { bucket } = 4, level: One, adds_data: false
        => |context, command| buckets::seal(context, command.bucket)
}

/// Gives a sealed bucket's name back (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveBucket {
    /// The name.
    pub name: BucketName,
    /// The incarnation; another one under the name is left alone.
    pub bucket: BucketId,
}
command! { RemoveBucket { name, bucket } = 5, level: One, adds_data: false => buckets::remove }

/// Cleans up one step of a sealed incarnation: aborts an upload, or removes the incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeBucket {
    /// The incarnation.
    pub bucket: BucketId,
}
command! {
    PurgeBucket { bucket } = 6, level: One, adds_data: false
        => |context, command| buckets::purge(context, command.bucket)
}

/// PutBucketVersioning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutVersioning {
    /// The incarnation.
    pub bucket: BucketId,
    /// `Enabled` or `Suspended`.
    pub state: VersioningState,
    /// Its MFA delete from now on; none to leave it as it is.
    pub mfa_delete: Option<MfaDelete>,
}
wire! { PutVersioning { bucket, state } without { mfa_delete } }

impl Payload for PutVersioning {
    const NUMBER: u8 = 7;
    const EXTENDED_NUMBER: u8 = 18;
    const ADDS_DATA: bool = false;

    extended_fields!(Some(mfa_delete));

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::put_versioning(context, self)
    }
}

/// Changes one setting of a bucket, and counts the change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketSetting {
    /// The incarnation.
    pub bucket: BucketId,
    /// Which setting.
    pub kind: SettingKind,
    /// Its new value, at most [`CommandBody::SETTING_BYTES_MAX`]; none to remove it.
    pub value: Option<Bytes>,
    /// How often the bucket's configuration had been changed when the new value was made from the old one: after another change
    /// it would undo that. None: whatever there is, this replaces it.
    pub known: Option<u64>,
}
wire! { PutBucketSetting { bucket, kind, value } without { known } }

impl Payload for PutBucketSetting {
    const NUMBER: u8 = 14;
    const EXTENDED_NUMBER: u8 = 19;
    const LEVEL: FormatLevel = FormatLevel::Two;
    const ADDS_DATA: bool = true;

    extended_fields!(Some(known));

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::put_setting(context, self)
    }

    fn adds_data(&self) -> bool {
        self.value.is_some()
    }
}

/// PutObjectLockConfiguration: gives a bucket that keeps versions Object Lock, for good, and says which retention new
/// versions get that ask for none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketLock {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its lock from now on.
    pub lock: BucketLock,
}
command! { PutBucketLock { bucket, lock } = 15, level: Three, adds_data: false => locks::put_bucket_lock }
