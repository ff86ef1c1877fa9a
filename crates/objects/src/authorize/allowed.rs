//! What a request that was let in may do, as far as its head did not tell.

use super::existing::Existing;
use super::operations::Removes;
use super::{Allowed, BucketAccess, Need, Owner, object};
use crate::authorize::sender::Knowledge;
use crate::observer;
use crate::route::no_such_bucket;
use esker_access::{
    Account, Action, Asked, Context, KeyName, On, Operation as Row, Principal, Removal, Resource,
};
use esker_index::query::{GetStoredVersion, UndoSource};
use esker_s3::lifecycle::LifecycleConfiguration;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, BucketName, FormatLevel, ObjectKey, VersionId};
use std::sync::atomic::Ordering;

impl Allowed<'_> {
    /// Notices if the bucket's configuration is not the one by which the request was allowed: it must be decided again, and
    /// nothing may be told before.
    ///
    /// # Errors
    /// `OperationAborted`, for who asks [`Allowed::is_outdated`] then.
    pub(crate) fn check_current(&self, bucket: BucketId, settings: u64) -> Result<(), S3Error> {
        match self.presumed() {
            Some(access) if !access.is_as_of(bucket, settings) => Err(self.outdated()),
            _ => Ok(()),
        }
    }

    /// The bucket's configuration, if the request was decided by a cached one.
    pub(super) fn presumed(&self) -> Option<&BucketAccess> {
        self.bucket.as_deref().filter(|_| self.sender.knowledge == Knowledge::Presumed)
    }

    /// Whether the request was decided by a cached configuration of its bucket.
    pub fn is_presumed(&self) -> bool {
        self.presumed().is_some()
    }

    /// Finds out whether a request failed under a cached configuration that is outdated. [`Allowed::is_outdated`] then says so, unless
    /// it is a write that may have been applied.
    pub async fn review_failure(&self, error: &S3Error) {
        let Some(access) = self.presumed() else { return };
        let objects = self.sender.objects;
        if error.status().is_server_error() && error.code != ErrorCode::NotImplemented {
            // The index may not answer now, so the client's retry will ask it.
            objects.accesses.with(|kept| kept.remove_if(&access.id, |_| true));
        } else if !objects
            .bucket_access(&access.name)
            .await
            .is_ok_and(|now| now.is_as_of(access.id, access.settings))
        {
            self.is_outdated.store(true, Ordering::Relaxed);
        }
    }

    /// Notes that the request has to be decided again.
    pub(super) fn outdated(&self) -> S3Error {
        self.is_outdated.store(true, Ordering::Relaxed);
        ErrorCode::OperationAborted.into()
    }

    /// Whether the request has to be decided again.
    pub fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Relaxed)
    }

    /// Who sent the request.
    pub fn principal(&self) -> &Principal {
        &self.sender.caller.principal
    }

    /// The account that the request acts for; none if nobody signed.
    pub fn account(&self) -> Option<&Account> {
        self.principal().account()
    }

    /// What the request's bucket says about who may use it.
    ///
    /// # Errors
    /// `InternalError` if the request names no bucket that exists.
    pub fn bucket(&self) -> Result<&BucketAccess, S3Error> {
        self.bucket.as_deref().ok_or(ErrorCode::InternalError.into())
    }

    /// The same for the bucket that the request copies from.
    ///
    /// # Errors
    /// `InternalError` if it is not a copy.
    pub fn source(&self) -> Result<&BucketAccess, S3Error> {
        self.source.as_deref().ok_or(ErrorCode::InternalError.into())
    }

    /// The decision, for work that began earlier in this incarnation. The policy of a later namesake must not decide that.
    ///
    /// # Errors
    /// `NoSuchBucket` if it was made for another.
    pub fn for_incarnation(self, id: BucketId) -> Result<Self, S3Error> {
        let bucket = self.bucket()?;
        if bucket.id == id { Ok(self) } else { Err(no_such_bucket(&bucket.name)) }
    }

    /// The account that owns the request's bucket, or that the request acts for if it names none.
    pub fn owner(&self) -> Option<&Account> {
        self.bucket.as_ref().map(|bucket| &*bucket.account).or_else(|| self.account())
    }

    /// The lifecycle rules of the request's bucket, if it has any.
    pub fn lifecycle(&self) -> Option<&LifecycleConfiguration> {
        self.bucket.as_ref()?.lifecycle.as_ref()
    }

    /// Whether the request's write may remove a version for good.
    pub fn removal(&self) -> Removal {
        self.removal
    }

    /// Decides about an object of the request's bucket that its head did not name.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub async fn may(
        &self,
        action: Action,
        name: &BucketName,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> Result<Removal, S3Error> {
        let owner = Owner::of(self.bucket.as_deref());
        self.sender.look_again(action, owner, (name, key, version)).await?;
        self.may_at_once(action, name, key, version)
    }

    /// The same for a version that an undo brings back, which may be a kept one. That is decided as in a view (snapshots 5).
    ///
    /// # Errors
    /// `AccessDenied`.
    pub(crate) async fn may_restore(
        &self,
        action: Action,
        name: &BucketName,
        key: &ObjectKey,
        source: &UndoSource,
    ) -> Result<(), S3Error> {
        let (bucket, objects) = (self.bucket()?, self.sender.objects);
        let as_present = self.may(action, name, key, Some(&source.id)).await.map(drop);
        if !self.sender.depends_on_version(action, Owner::Bucket(bucket)) {
            return as_present;
        }
        let group = bucket.group;
        if objects.metadata.level(group) < FormatLevel::Five {
            return as_present;
        }
        // Asked second: a version that is present now was present for the first decision, too.
        let query = GetStoredVersion { bucket: bucket.id, key: key.clone(), sequence: source.sequence };
        let Some(kept) = objects.metadata.ask(group, query).await?.filter(|stored| stored.is_kept) else {
            return as_present;
        };
        let (owner, acl) = (kept.record.access.owner.as_deref(), kept.foreign_acl.as_ref());
        let existing = Existing::of_past(bucket, kept.tags, owner, acl)?;
        let need =
            Need { existing: Some(&existing), ..Need::new(action, object(name, key), Owner::Bucket(bucket)) };
        let specific = |context: Context| context.with(KeyName::VersionId, source.id.to_string());
        self.sender.decide(&need, Removes::Never, &specific).map(drop)
    }

    /// Decides about a further operation on the request's bucket.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_on_bucket(&self, row: Row) -> Result<(), S3Error> {
        let bucket = self.bucket()?;
        for need in row.needs(&Asked::default()).iter() {
            let need = Need::new(need.action, Resource::Bucket(bucket.name.as_str()), Owner::Bucket(bucket));
            self.sender.decide(&need, Removes::Never, &|context| context)?;
        }
        Ok(())
    }

    /// Refuses a sender who may neither write nor delete any key under a prefix of the request's bucket.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_change_under(&self, prefix: &str) -> Result<(), S3Error> {
        self.may_under(Action::DeleteObject, prefix).or_else(|_| self.may_under(Action::PutObject, prefix))
    }

    /// Refuses a sender who may do this to no key under a prefix of the request's bucket.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_under(&self, action: Action, prefix: &str) -> Result<(), S3Error> {
        let bucket = self.bucket()?;
        let resource = Resource::Prefix { bucket: bucket.name.as_str(), prefix };
        let need = Need::new(action, resource, Owner::Bucket(bucket));
        self.sender.decide(&need, Removes::Perhaps, &|context| context).map(drop)
    }

    /// Whether the sender may do something more, without which the request is carried out all the same. What decided about
    /// the request itself stays in the audit log.
    pub fn also(
        &self,
        action: Action,
        name: &BucketName,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> bool {
        let mut decision = None;
        observer::audited(|notes| decision = notes.decision.clone());
        let may = self.may_at_once(action, name, key, version).is_ok();
        observer::audited(|notes| notes.decision = decision);
        may
    }

    /// The same by what was looked up before.
    ///
    /// # Errors
    /// `AccessDenied`, also if something would have to be looked up.
    pub fn may_at_once(
        &self,
        action: Action,
        name: &BucketName,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> Result<Removal, S3Error> {
        let owner = Owner::of(self.bucket.as_deref());
        let existing = self.sender.known(action, owner, (key, version))?;
        let need = Need { existing: Some(&existing), ..Need::new(action, object(name, key), owner) };
        let version = version.map(ToString::to_string);
        let specific = |context: Context| context.with_some(KeyName::VersionId, version.clone());
        let removes = match action {
            Action::DeleteObject | Action::DeleteObjectVersion | Action::PutObject => Removes::Perhaps,
            _ => Removes::Never,
        };
        self.sender.decide(&need, removes, &specific)
    }

    /// Whether a read would have been allowed whatever is stored under its key.
    pub fn holds_for_any_object(&self) -> bool {
        !self.sender.depends_on_version(Action::GetObject, Owner::of(self.bucket.as_deref()))
    }

    /// Whether a read may be about this version, whose id was inside of the key that it named (access 19).
    pub(crate) async fn may_read_version(&self, key: &ObjectKey, version: &VersionId) -> bool {
        let asked = Asked { version: true, source_version: true, ..Asked::default() };
        let (on, bucket) = match self.row {
            Row::CopyObject | Row::UploadPartCopy => (On::Source, &self.source),
            _ => (On::Object, &self.bucket),
        };
        let Some(bucket) = bucket else { return false };
        if matches!(version, VersionId::Foreign(_)) && !bucket.is_imported() {
            return false;
        }
        let id = version.to_string();
        let specific = |context: Context| context.with(KeyName::VersionId, &*id);
        for need in self.row.needs(&asked).iter().filter(|need| need.on == on) {
            let owner = Owner::Bucket(bucket);
            let about = Some((&bucket.name, key, Some(version), None));
            let Ok(existing) = self.sender.existing(need.action, owner, about).await else { return false };
            let need = Need::new(need.action, object(&bucket.name, key), owner);
            let need = Need { existing: Some(&existing), ..need };
            if self.sender.decide(&need, Removes::Never, &specific).is_err() {
                return false;
            }
        }
        true
    }

    /// What the client is told of an error: whether there is such a key or version is for those to know who may list it
    /// (access 16).
    pub fn told(&self, error: S3Error) -> S3Error {
        let is_absence = match error.code {
            ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion => true,
            // What it names is a delete marker.
            ErrorCode::MethodNotAllowed => true,
            _ => false,
        };
        let about = self.source.as_ref().or(self.bucket.as_ref()).zip(self.sought.as_ref());
        let Some((bucket, key)) = about.filter(|_| is_absence) else { return error };
        let resource = Resource::Bucket(bucket.name.as_str());
        let list = Need::new(Action::ListBucket, resource, Owner::Bucket(bucket));
        match self
            .sender
            .decide(&list, Removes::Never, &|context: Context| context.with(KeyName::Prefix, key.as_str()))
        {
            Ok(_) => error,
            Err(denied) => denied,
        }
    }
}
