//! What buckets say about who may use them, and of what each reply tells.
//!
//! It is kept here between requests, together with the number of changes that the bucket's configuration had seen then. Each
//! request asks for that number, so a changed policy is obeyed by the next request on every node.

use crate::bucket_route::Route;
use crate::bucket_settings::{BucketPolicy, Revocable, kind};
use crate::cache::Generations;
use crate::core::Core;
use esker_access::{
    Account, AccountId, Acl, BucketAccess as Access, ObjectAccess, ObjectOwnership, Policy, PublicAccessBlock,
};
use esker_index::query::{Answer, Query};
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::lifecycle::LifecycleConfiguration;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, BucketName, FormatLevel};
use std::sync::{Arc, Mutex, PoisonError};

/// Most buckets that are kept. A policy has up to 20 KiB, and few buckets have one.
const KEPT_MAX: usize = 20_000;

/// What a bucket says.
pub(crate) struct BucketAccess {
    pub(super) id: BucketId,
    pub(crate) name: BucketName,
    /// How often the bucket's configuration had been changed when this was read.
    settings: u64,
    /// The account that owns the bucket.
    pub(crate) account: Arc<Account>,
    /// Its name in the bucket's row, by which released clients know it, too.
    account_name: String,
    pub(crate) policy: Option<Policy>,
    pub(crate) public_access: PublicAccessBlock,
    pub(crate) ownership: ObjectOwnership,
    /// When objects expire, which replies announce.
    pub(super) lifecycle: Option<LifecycleConfiguration>,
    /// Where lists count; none if it is its owner's alone.
    pub(crate) acl: Option<Acl>,
    /// How its new objects are encrypted.
    pub(crate) encryption: BucketEncryption,
}

impl BucketAccess {
    /// Whether it is what this bucket says after so many changes of its configuration.
    pub(super) fn is_as_of(&self, bucket: BucketId, settings: u64) -> bool {
        self.id == bucket && self.settings == settings
    }

    /// Whether access control lists count in it.
    pub(crate) fn has_acls(&self) -> bool {
        self.ownership != ObjectOwnership::BucketOwnerEnforced
    }

    /// What decisions are made of.
    pub(super) fn as_policies(&self) -> Access<'_> {
        Access {
            policy: self.policy.as_ref(),
            public_access: self.public_access,
            ownership: self.ownership,
            acl: self.acl.as_ref(),
            object: None,
        }
    }

    /// What decisions are made of, with what its account and the version in question say.
    pub(super) fn as_decided<'a>(
        &'a self,
        of_account: PublicAccessBlock,
        object: Option<ObjectAccess<'a>>,
    ) -> Access<'a> {
        let public_access = self.public_access.and(of_account);
        Access { public_access, object, ..self.as_policies() }
    }

    /// Checks whom a client believes to own the bucket (access 17).
    ///
    /// # Errors
    /// `InvalidBucketOwnerAWSAccountID` for what is no account's id, `AccessDenied` for another account.
    pub(super) fn check_owner(&self, expected: &str) -> Result<(), S3Error> {
        if expected == self.account_name {
            return Ok(());
        }
        match AccountId::parse(expected) {
            Some(id) if id == self.account.id => Ok(()),
            None if expected != Core::FIRST_ACCOUNT => Err(ErrorCode::InvalidBucketOwner.into()),
            Some(_) | None => Err(ErrorCode::AccessDenied.into()),
        }
    }
}

/// What buckets said that were used lately.
pub(crate) struct BucketAccesses(Mutex<Generations<BucketId, Arc<BucketAccess>>>);

impl BucketAccesses {
    pub(crate) fn new() -> BucketAccesses {
        BucketAccesses(Mutex::new(Generations::new(KEPT_MAX)))
    }

    fn with<T>(&self, change: impl FnOnce(&mut Generations<BucketId, Arc<BucketAccess>>) -> T) -> T {
        // Every change leaves the cache whole, so a panic elsewhere does not make it unusable.
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Core {
    /// What a bucket says now about who may use it.
    ///
    /// # Errors
    /// `NoSuchBucket`.
    pub(crate) async fn bucket_access(&self, name: &BucketName) -> Result<Arc<BucketAccess>, S3Error> {
        let (route, settings) = self.settings_of(name).await?;
        let kept = self.accesses.with(|kept| kept.get(&route.bucket));
        if let Some(access) = kept.filter(|access| access.settings == settings) {
            return Ok(access);
        }
        // In a box, since it is rare and every request would be larger for it.
        let access = Arc::new(Box::pin(self.read_access(name, route.bucket, settings)).await?);
        self.accesses.with(|kept| kept.insert(route.bucket, Arc::clone(&access)));
        Ok(access)
    }

    /// How often a bucket's configuration was changed.
    async fn settings_of(&self, name: &BucketName) -> Result<(Route, u64), S3Error> {
        let (Route { group, .. }, _) = self.route(name).await?;
        if self.metadata.level(group) < FormatLevel::Two {
            // Such a group does not count, and its buckets have no configuration but the versioning.
            return self.bucket(name).await.map(|(route, _)| (route, 0));
        }
        let question = |bucket| Query::BucketSetting { bucket, kind: kind::NONE };
        let pick = |answer| match answer {
            Answer::BucketSetting(setting) => Some(setting),
            _ => None,
        };
        let (route, setting) = self.ask(name, question, pick).await?;
        Ok((route, setting.settings))
    }

    /// What a bucket said when it was asked last, if that is known: whoever decides by it must see later that it still says
    /// so, see [`BucketAccess::is_as_of`].
    ///
    /// # Errors
    /// `NoSuchBucket`.
    pub(crate) async fn presumed_access(
        &self,
        name: &BucketName,
    ) -> Result<Option<Arc<BucketAccess>>, S3Error> {
        let (Route { bucket, group }, _) = self.route(name).await?;
        let tells = self.metadata.level(group) >= FormatLevel::Three;
        Ok(if tells { self.accesses.with(|kept| kept.get(&bucket)) } else { None })
    }

    /// Reads what a bucket says. It may be newer than `settings`, and is read again then.
    async fn read_access(
        &self,
        name: &BucketName,
        id: BucketId,
        settings: u64,
    ) -> Result<BucketAccess, S3Error> {
        let (_, summary) = self.bucket(name).await?;
        let policy: Option<BucketPolicy> = self.bucket_setting(name).await?;
        let lifecycle = match self.bucket_setting(name).await {
            // Rules that this release can't read keep nobody out.
            Err(error) if error.code == ErrorCode::InternalError => None,
            lifecycle => lifecycle?,
        };
        let ownership = Revocable::in_force(self.bucket_setting(name).await?);
        let acl = match ownership {
            ObjectOwnership::BucketOwnerEnforced => None,
            _ => self.bucket_setting(name).await?,
        };
        Ok(BucketAccess {
            id,
            name: name.clone(),
            settings,
            account: self.account_named(&summary.owner)?,
            account_name: summary.owner,
            policy: policy.map(|policy| policy.policy),
            public_access: Revocable::in_force(self.bucket_setting(name).await?),
            ownership,
            acl,
            lifecycle,
            encryption: self.bucket_setting(name).await?.unwrap_or_default(),
        })
    }
}
