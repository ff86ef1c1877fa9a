//! The configurations that a bucket can have, as the index keeps them: their numbers, their stored bytes, and how they are
//! loaded and saved.
//!
//! A bucket without a row has the default. Nothing is cached here.

mod acl;
mod documents;
pub(crate) mod kind;
mod policy;
mod repair;
mod revocable;

pub use acl::{decode_acl, encode_acl};
pub use kind::{BUCKET_SETTINGS, SettingFacts};
pub use policy::BucketPolicy;
pub use repair::{POLICY_SETTING, closed_policy, policy_text};
pub use revocable::{Revocable, Revoke};

use crate::handle::Objects;
use crate::route::{BucketRef, Route};
use bytes::Bytes;
use esker_index::command::PutBucketSetting;
use esker_index::query::{GetBucketSetting, SettingKind};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel};

/// How often a change is made anew because others changed something meanwhile.
const CHANGE_TRIES_MAX: usize = 20;

/// A configuration of one kind.
pub trait BucketSetting: Sized {
    /// Its number.
    const KIND: SettingKind;
    /// The format level from which on it may be set.
    const LEVEL: FormatLevel = FormatLevel::Two;

    /// Its stored bytes. They begin with the version of their format.
    fn encode(&self) -> Bytes;

    /// Reads what [`BucketSetting::encode`] wrote for this bucket; `None` if a later release wrote it, or it is damaged.
    fn decode(bucket: &BucketName, stored: &Bytes) -> Option<Self>;
}

impl Objects {
    /// A bucket's configuration; `None` if it was never set.
    ///
    /// # Errors
    /// `NoSuchBucket`. `InternalError` if this release can't read it: to go on without it could let in whom it keeps out.
    pub async fn bucket_setting<S: BucketSetting>(&self, name: &BucketRef) -> Result<Option<S>, S3Error> {
        self.counted_bucket_setting(name).await.map(|(_, setting)| setting)
    }

    /// The same, and how often the bucket's configuration was changed.
    async fn counted_bucket_setting<S: BucketSetting>(
        &self,
        name: &BucketRef,
    ) -> Result<(u64, Option<S>), S3Error> {
        let (Route { group, .. }, _) = self.route(name).await?;
        if self.metadata.level(group) < FormatLevel::Two {
            // Such a group has none, and may not know the question.
            return self.bucket(name).await.map(|_| (0, None));
        }
        let question = |bucket| GetBucketSetting { bucket, kind: S::KIND };
        let (_, setting) = self.ask(name, question).await?;
        let Some(stored) = setting.value else { return Ok((setting.settings, None)) };
        let value = S::decode(name, &stored).ok_or_else(|| {
            tracing::error!(bucket = %name, kind = S::KIND.0, "a bucket's configuration can't be read");
            S3Error::new(ErrorCode::InternalError)
        })?;
        Ok((setting.settings, Some(value)))
    }

    /// Sets a bucket's configuration, or removes it.
    ///
    /// # Errors
    /// `NoSuchBucket`; `NotImplemented` until an upgrade is finished.
    pub async fn set_bucket_setting<S: BucketSetting>(
        &self,
        name: &BucketRef,
        setting: Option<&S>,
    ) -> Result<(), S3Error> {
        let (Route { group, .. }, _) = self.route(name).await?;
        if setting.is_none() && self.metadata.level(group) < FormatLevel::Two {
            return self.bucket(name).await.map(|_| ());
        }
        self.metadata.needs_level(group, setting.map_or(FormatLevel::Two, |_| S::LEVEL))?;
        self.put_bucket_setting(name, setting, None).await
    }

    /// Makes a bucket's configuration from the one that it has, without undoing what others change meanwhile.
    ///
    /// # Errors
    /// Those of `change`; `NoSuchBucket`; `NotImplemented` until an upgrade is finished; `OperationAborted` if others change
    /// the bucket's configuration all the time.
    pub async fn change_bucket_setting<S: BucketSetting>(
        &self,
        name: &BucketRef,
        change: impl Fn(Option<S>) -> Result<Option<S>, S3Error>,
    ) -> Result<(), S3Error> {
        let (Route { group, .. }, _) = self.route(name).await?;
        self.metadata.needs_level(group, FormatLevel::Three)?;
        let mut tries = 0..CHANGE_TRIES_MAX;
        loop {
            let (known, setting) = self.counted_bucket_setting(name).await?;
            let changed = change(setting)?;
            match self.put_bucket_setting(name, changed.as_ref(), Some(known)).await {
                Err(error) if error.code == ErrorCode::OperationAborted && tries.next().is_some() => {}
                other => return other,
            }
        }
    }

    async fn put_bucket_setting<S: BucketSetting>(
        &self,
        name: &BucketRef,
        setting: Option<&S>,
        known: Option<u64>,
    ) -> Result<(), S3Error> {
        let value = setting.map(S::encode);
        let command = |bucket| PutBucketSetting { bucket, kind: S::KIND, value: value.clone(), known }.into();
        self.command(name, command).await.map(|_| ())
    }
}
