//! Buckets: the directory of their names (group 0) and the incarnations that order versions.

use super::ShareQuotas;
use super::family::{Payload, Scope, family};
use super::{CommandBody, CountUsage, Fields, Origin, PutAccountQuota, PutBucketQuota, SampleUsage};
use crate::apply::{Applied, Context, buckets, locks};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{
    InitialSettings, SettingKind, read_bucket_lock, read_default_retention, read_initial_settings,
    read_mfa_delete, read_versioning, versioning_number, write_bucket_lock, write_default_retention,
    write_initial_settings, write_mfa_delete,
};
use crate::rows::Rows;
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

/// The tag of an optional field of [`CreateBucket`] and [`OpenBucket`].
const ORIGIN: u8 = 1;

fn origin_field(origin: Option<&Origin>) -> Fields {
    Fields::default().with(ORIGIN, origin, |w, origin| origin.write(w))
}

fn read_origin_field(tag: u8, r: &mut Reader) -> Result<Origin, Malformed> {
    if tag == ORIGIN { Origin::read(r) } else { Err(r.malformed()) }
}

impl Payload for CreateBucket {
    const NUMBER: u8 = 1;
    const EXTENDED_NUMBER: u8 = 16;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        w.text(self.name.as_str()).text(&self.owner).u16(self.group.0);
        if self.is_extended() {
            write_bucket_lock(w, self.lock);
            write_initial_settings(w, &self.settings);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(CreateBucket {
            name: read_name(r)?,
            owner: r.text()?,
            group: GroupId(r.u16()?),
            lock: None,
            settings: Vec::new(),
            origin: None,
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let create = Self::read(r)?;
        Ok(CreateBucket { lock: read_bucket_lock(r)?, settings: read_initial_settings(r)?, ..create })
    }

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

impl Payload for OpenBucket {
    const NUMBER: u8 = 2;
    const EXTENDED_NUMBER: u8 = 17;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).text(self.name.as_str()).text(&self.owner);
        if self.is_extended() {
            write_bucket_lock(w, self.lock);
            write_initial_settings(w, &self.settings);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(OpenBucket {
            bucket: BucketId(r.u64()?),
            name: read_name(r)?,
            owner: r.text()?,
            lock: None,
            settings: Vec::new(),
            origin: None,
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let open = Self::read(r)?;
        Ok(OpenBucket { lock: read_bucket_lock(r)?, settings: read_initial_settings(r)?, ..open })
    }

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

impl Payload for ActivateBucket {
    const NUMBER: u8 = 3;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.text(self.name.as_str()).u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ActivateBucket { name: read_name(r)?, bucket: BucketId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::activate(context, self)
    }
}

/// Closes an incarnation for good if it holds no version and no marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealBucket {
    /// The incarnation.
    pub bucket: BucketId,
}

impl Payload for SealBucket {
    const NUMBER: u8 = 4;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SealBucket { bucket: BucketId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::seal(context, self.bucket)
    }
}

/// Gives a sealed bucket's name back (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveBucket {
    /// The name.
    pub name: BucketName,
    /// The incarnation; another one under the name is left alone.
    pub bucket: BucketId,
}

impl Payload for RemoveBucket {
    const NUMBER: u8 = 5;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.text(self.name.as_str()).u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(RemoveBucket { name: read_name(r)?, bucket: BucketId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::remove(context, self)
    }
}

/// Cleans up one step of a sealed incarnation: aborts an upload, or removes the incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeBucket {
    /// The incarnation.
    pub bucket: BucketId,
}

impl Payload for PurgeBucket {
    const NUMBER: u8 = 6;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PurgeBucket { bucket: BucketId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::purge(context, self.bucket)
    }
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

impl Payload for PutVersioning {
    const NUMBER: u8 = 7;
    const EXTENDED_NUMBER: u8 = 18;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).u8(versioning_number(self.state));
        if let Some(mfa_delete) = self.mfa_delete {
            write_mfa_delete(w, mfa_delete);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutVersioning { bucket: BucketId(r.u64()?), state: read_versioning(r)?, mfa_delete: None })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let put = Self::read(r)?;
        Ok(PutVersioning { mfa_delete: Some(read_mfa_delete(r)?), ..put })
    }

    fn is_extended(&self) -> bool {
        self.mfa_delete.is_some()
    }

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

impl Payload for PutBucketSetting {
    const NUMBER: u8 = 14;
    const EXTENDED_NUMBER: u8 = 19;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).u8(self.kind.0).option(self.value.as_ref(), |w, value| {
            w.bytes(value);
        });
        if let Some(known) = self.known {
            w.u64(known);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutBucketSetting {
            bucket: BucketId(r.u64()?),
            kind: SettingKind(r.u8()?),
            value: r.option(Reader::bytes)?,
            known: None,
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let put = Self::read(r)?;
        Ok(PutBucketSetting { known: Some(r.u64()?), ..put })
    }

    fn is_extended(&self) -> bool {
        self.known.is_some()
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        buckets::put_setting(context, self)
    }

    fn adds_data(&self) -> bool {
        self.value.is_some()
    }

    fn level(&self) -> FormatLevel {
        if self.is_extended() { FormatLevel::Three } else { FormatLevel::Two }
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

impl Payload for PutBucketLock {
    const NUMBER: u8 = 15;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_default_retention(w.u64(self.bucket.0), self.lock.default);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let bucket = BucketId(r.u64()?);
        Ok(PutBucketLock { bucket, lock: BucketLock { default: read_default_retention(r)? } })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        locks::put_bucket_lock(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}

fn read_name(r: &mut Reader) -> Result<BucketName, Malformed> {
    BucketName::parse(&r.text()?).map_err(|_| r.malformed())
}
