//! What decisions know of the version that an action is about: its tags, its owner and its access control list (access 14, 23).
//!
//! It is looked up only where a decision can depend on it. Whoever then reads the version checks that it is still what was seen,
//! and whoever changes it lets the index check that, so that no change in between slips through.

use super::{Allowed, BucketAccess, Owner, Sender};
use crate::bucket_settings::decode_acl;
use crate::route::BucketRef;
use crate::view::At;
use bytes::Bytes;
use esker_access::{
    Acl, Action, CannedAcl, CanonicalId, Context, Grant, Grantee, Key, KeyName, ObjectAccess, Permission,
};
use esker_index::command::{SeenVersion, Target};
use esker_index::query::{GetStoredVersion, VersionAnswer, VersionEntry};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, BucketName, FormatLevel, Moment, ObjectKey, Sequence, SnapshotName, VersionId};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// A version as a request names it, perhaps as of a moment.
pub(super) type Named<'q> = (&'q BucketName, &'q ObjectKey, Option<&'q VersionId>, Option<Moment>);

/// What is known of a version.
#[derive(Debug, Default)]
pub(super) struct Existing {
    pub(super) tags: Vec<(String, String)>,
    /// Where access control lists count.
    access: Option<(CanonicalId, Acl)>,
}

/// Stands for a version that has no say in the decision, as in most.
static IRRELEVANT: LazyLock<Arc<Existing>> = LazyLock::new(Arc::default);

/// What was looked up for a request.
#[derive(Default)]
pub(super) struct Seen {
    versions: Mutex<Vec<(SeenVersion, Arc<Existing>)>>,
    /// A name may pass to another snapshot between the decision and the read, so a request resolves it once.
    snapshots: Mutex<Vec<(BucketName, SnapshotName, At)>>,
}

impl Seen {
    fn with<T>(&self, change: impl FnOnce(&mut Vec<(SeenVersion, Arc<Existing>)>) -> T) -> T {
        // Every change leaves the list whole.
        change(&mut self.versions.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn forget(&self, bucket: BucketId, key: &ObjectKey, version: Option<&VersionId>) {
        self.with(|all| {
            all.retain(|(seen, _)| {
                seen.target.bucket != bucket || seen.target.key != *key || seen.version.as_ref() != version
            });
        });
    }

    fn find(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        version: Option<&VersionId>,
    ) -> Option<(SeenVersion, Arc<Existing>)> {
        let is_it = |(seen, _): &&(SeenVersion, _)| {
            seen.target.bucket == bucket && seen.target.key == *key && seen.version.as_ref() == version
        };
        self.with(|all| all.iter().find(is_it).cloned())
    }
}

/// Whether an action takes the version away that is there. Tags can't guard against that.
fn replaces(action: Action) -> bool {
    matches!(
        action,
        Action::PutObject
            | Action::DeleteObject
            | Action::DeleteObjectVersion
            | Action::BypassGovernanceRetention
    )
}

impl Existing {
    /// Who may do what with it, where access control lists count.
    pub(super) fn access(&self) -> Option<ObjectAccess<'_>> {
        self.access.as_ref().map(|(owner, acl)| ObjectAccess { owner, acl })
    }

    /// A version of the past, which is its bucket's owner's alone (snapshots 5). If it belongs to another account, that owner
    /// has only what its list gave them. `acl` is needed only then.
    pub(super) fn of_past(
        bucket: &BucketAccess,
        tags: Vec<(String, String)>,
        owner: Option<&str>,
        acl: Option<&Bytes>,
    ) -> Result<Existing, S3Error> {
        let own = &bucket.account.canonical;
        let access = match owner.map(CanonicalId::parse).filter(|owner| owner.as_ref() != Some(own)) {
            _ if !bucket.has_acls() => None,
            None => Some((own.clone(), CannedAcl::Private.for_object(own, own))),
            Some(owner) => {
                let acl = acl.map_or_else(|| Some(Acl::default()), decode_acl);
                let (owner, acl) = owner.zip(acl).ok_or(ErrorCode::InternalError)?;
                let covers_own = |grant: &&Grant| match &grant.grantee {
                    Grantee::Account(account) => account == own,
                    Grantee::AllUsers | Grantee::AuthenticatedUsers => true,
                    Grantee::LogDelivery => false,
                };
                let narrowed = |grant: &Grant| Grant { grantee: Grantee::Account(own.clone()), ..*grant };
                // It has no more grants than before.
                let acl = Acl::new(acl.grants().iter().filter(covers_own).map(narrowed).collect());
                Some((owner, acl.unwrap_or_default()))
            }
        };
        Ok(Existing { tags, access })
    }

    /// Who may say what a new version of this bucket has: also those who may write to it by its list.
    fn to_be(bucket: &BucketAccess, tags: Vec<(String, String)>) -> Existing {
        let writes = |grant: &&Grant| matches!(grant.permission, Permission::Write | Permission::FullControl);
        let grants = bucket.acl.iter().flat_map(Acl::grants).filter(writes);
        let grants = grants.map(|Grant { grantee, .. }| Grant {
            grantee: grantee.clone(),
            permission: Permission::WriteAcp,
        });
        // It has no more grants than the bucket's list.
        let acl = Acl::new(grants.collect()).unwrap_or_default();
        let access = bucket.has_acls().then(|| (bucket.account.canonical.clone(), acl));
        Existing { tags, access }
    }

    /// Adds its tags to what conditions know.
    pub(super) fn describe(&self, action: Action, context: Context) -> Context {
        let tags = if replaces(action) { &[] } else { &*self.tags };
        tags.iter().fold(context, |context, (key, value)| {
            context.with(Key::tag(KeyName::ExistingObjectTag, key), value.as_str())
        })
    }
}

impl Sender<'_> {
    /// Resolves a moment, to the same sequence throughout the request.
    pub(super) async fn view(&self, bucket: &BucketRef, moment: Moment) -> Result<At, S3Error> {
        let Moment::Snapshot(name) = moment else { return self.objects.view(bucket, moment).await };
        let resolved = || self.seen.snapshots.lock().unwrap_or_else(PoisonError::into_inner);
        let known =
            resolved().iter().find(|known| (&known.0, known.1) == (&**bucket, name)).map(|known| known.2);
        if let Some(at) = known {
            return Ok(at);
        }
        let at = self.objects.view(bucket, moment).await?;
        resolved().push((BucketName::clone(bucket), name, at));
        Ok(at)
    }

    /// The snapshot that this request resolved to the sequence, if any, so that it is resolved only once (snapshots 2).
    pub(super) fn moment_of(&self, bucket: &BucketName, sequence: Sequence) -> Moment {
        let resolved = self.seen.snapshots.lock().unwrap_or_else(PoisonError::into_inner);
        let known = resolved.iter().find(|(of, _, at)| of == bucket && at.sequence == sequence);
        known.map_or(Moment::Sequence(sequence), |(_, name, _)| Moment::Snapshot(*name))
    }

    /// What a decision on this action needs to know of the version that it is about.
    ///
    /// # Errors
    /// What the metadata layer's failures mean.
    pub(super) async fn existing(
        &self,
        action: Action,
        owner: Owner<'_>,
        object: Option<Named<'_>>,
    ) -> Result<Arc<Existing>, S3Error> {
        match (owner, object) {
            (Owner::Bucket(_), Some(object)) if self.depends_on_version(action, owner) => {
                // In a box, since few policies ask for this and every request would be larger for it.
                Box::pin(self.look_up(action, owner, object)).await
            }
            _ => Ok(Arc::clone(&IRRELEVANT)),
        }
    }

    /// The same for what a new version brings along. Of the one that it replaces only the tags have a say.
    pub(super) async fn replaced(
        &self,
        action: Action,
        bucket: &BucketAccess,
        object: Option<Named<'_>>,
    ) -> Result<Arc<Existing>, S3Error> {
        let tags = match object.filter(|_| self.asks_for_tags(action, bucket)) {
            Some(object) => Box::pin(self.look_up(action, Owner::Bucket(bucket), object)).await?.tags.clone(),
            None if !bucket.has_acls() => return Ok(Arc::clone(&IRRELEVANT)),
            None => Vec::new(),
        };
        Ok(Arc::new(Existing::to_be(bucket, tags)))
    }

    /// Looks once more at what a request may change several times.
    pub(super) async fn look_again(
        &self,
        action: Action,
        owner: Owner<'_>,
        (name, key, version): (&BucketName, &ObjectKey, Option<&VersionId>),
    ) -> Result<(), S3Error> {
        if let Owner::Bucket(bucket) = owner {
            self.seen.forget(bucket.id, key, version);
        }
        self.existing(action, owner, Some((name, key, version, None))).await.map(drop)
    }

    /// The same as far as it was looked up before.
    ///
    /// # Errors
    /// `AccessDenied` if nobody looked.
    pub(super) fn known(
        &self,
        action: Action,
        owner: Owner<'_>,
        (key, version): (&ObjectKey, Option<&VersionId>),
    ) -> Result<Arc<Existing>, S3Error> {
        let Owner::Bucket(bucket) = owner else { return Ok(Arc::clone(&IRRELEVANT)) };
        if !self.depends_on_version(action, owner) {
            return Ok(Arc::clone(&IRRELEVANT));
        }
        let known = self.seen.find(bucket.id, key, version);
        known.map(|(_, existing)| existing).ok_or(ErrorCode::AccessDenied.into())
    }

    /// Whether a decision may depend on what the version says.
    pub(super) fn depends_on_version(&self, action: Action, owner: Owner<'_>) -> bool {
        let Owner::Bucket(bucket) = owner else { return false };
        let is_own = self.caller.principal.account().is_some_and(|account| account.id == bucket.account.id);
        // The bucket's account replaces and deletes whatever is there.
        let by_access = bucket.has_acls() && !(replaces(action) && is_own);
        by_access || !replaces(action) && self.asks_for_tags(action, bucket)
    }

    /// Looks up the very version that a list shows. `None`: it was removed or replaced since.
    pub(super) async fn look_up_listed(
        &self,
        action: Action,
        bucket: &BucketAccess,
        entry: &VersionEntry,
        at: Option<Moment>,
    ) -> Result<Option<Arc<Existing>>, S3Error> {
        let named = (&bucket.name, &entry.key, Some(&entry.record.id), at);
        let existing = self.look_up(action, Owner::Bucket(bucket), named).await?;
        let seen = self.seen.find(bucket.id, &entry.key, Some(&entry.record.id));
        let sequence = seen.and_then(|(seen, _)| seen.state).map(|state| state.sequence);
        Ok((at.is_some() || sequence == Some(entry.sequence)).then_some(existing))
    }

    /// The list of a present or kept version that belongs to another account; none if it has none, or is gone.
    async fn foreign_acl(
        &self,
        bucket: &BucketAccess,
        entry: &VersionEntry,
    ) -> Result<Option<Bytes>, S3Error> {
        let (objects, VersionEntry { key, sequence, record, .. }) = (self.objects, entry);
        let group = bucket.group;
        if objects.metadata.level(group) >= FormatLevel::Five {
            let query = GetStoredVersion { bucket: bucket.id, key: key.clone(), sequence: *sequence };
            return Ok(objects.metadata.ask(group, query).await?.and_then(|stored| stored.foreign_acl));
        }
        let present = objects.attached(&bucket.bound, key, Some(&record.id)).await?.map(|(_, answer)| answer);
        let is_same =
            |answer: &VersionAnswer| answer.found.as_ref().is_some_and(|it| it.sequence == *sequence);
        Ok(present.filter(is_same).and_then(|answer| answer.acl))
    }

    /// Looks it up, whether or not a decision depends on it.
    pub(super) async fn look_up(
        &self,
        action: Action,
        owner: Owner<'_>,
        (name, key, version, at): Named<'_>,
    ) -> Result<Arc<Existing>, S3Error> {
        let Owner::Bucket(bucket) = owner else { return Ok(Arc::clone(&IRRELEVANT)) };
        let own = &bucket.account.canonical;
        if let Some(moment) = at {
            // Nothing changes it any more.
            let at = self.view(&bucket.bound, moment).await?;
            let past = self.objects.past_version(&bucket.bound, key, version, at).await?;
            let entry = past.found.map(|found| found.entry);
            let foreign = entry.filter(|entry| bucket.has_acls() && entry.record.access.owner.is_some());
            let acl = match &foreign {
                Some(entry) => self.foreign_acl(bucket, entry).await?,
                None => None,
            };
            let owner = foreign.as_ref().and_then(|entry| entry.record.access.owner.as_deref());
            return Existing::of_past(bucket, past.tags, owner, acl.as_ref()).map(Arc::new);
        }
        if let Some((_, existing)) = self.seen.find(bucket.id, key, version) {
            return Ok(existing);
        }
        let Some((id, answer)) = self.objects.attached(&bucket.bound, key, version).await? else {
            return Ok(Arc::clone(&IRRELEVANT));
        };
        let target = Target { bucket: id, key: key.clone() };
        let state = answer.found.as_ref().map(|found| found.record.state(found.sequence));
        let access = match &answer.found {
            _ if !bucket.has_acls() => None,
            None if replaces(action) => None,
            // Nothing is there to be read or changed. Whether the sender is told so depends on the bucket (access 16).
            None => Some((own.clone(), anybody()?)),
            Some(found) => {
                let owner = found.record.access.owner.as_deref().map(CanonicalId::parse);
                let owner = owner.unwrap_or_else(|| Some(own.clone()));
                let acl = match (&answer.acl, &owner) {
                    (Some(stored), _) => decode_acl(stored),
                    (None, Some(owner)) => Some(CannedAcl::Private.for_object(owner, own)),
                    (None, None) => None,
                };
                Some(owner.zip(acl).ok_or_else(|| {
                    tracing::error!(bucket = %name, %key, "the access control list of a version can't be read");
                    S3Error::new(ErrorCode::InternalError)
                })?)
            }
        };
        let existing = Arc::new(Existing { tags: answer.tags, access });
        let seen = SeenVersion { target, version: version.cloned(), state };
        self.seen.with(|all| all.push((seen, Arc::clone(&existing))));
        Ok(existing)
    }
}

fn anybody() -> Result<Acl, S3Error> {
    let grant = Grant { grantee: Grantee::AllUsers, permission: Permission::FullControl };
    Acl::new(vec![grant]).map_err(|_| ErrorCode::InternalError.into())
}

impl Allowed<'_> {
    /// Notices if a version is not what it was when the request was allowed by its tags, its owner or its list: the request must
    /// be decided again, and nothing may be told before.
    ///
    /// # Errors
    /// `OperationAborted`, for who asks [`Allowed::is_outdated`] then.
    pub(crate) fn check_seen(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        version: Option<&VersionId>,
        answer: &VersionAnswer,
    ) -> Result<(), S3Error> {
        let now = answer.found.as_ref().map(|found| found.record.state(found.sequence));
        let has_changed = |(seen, _): &(SeenVersion, _)| match (seen.state, now) {
            _ if seen.target.bucket != bucket || seen.target.key != *key => false,
            // However the two requests named it.
            (Some(before), Some(now)) if before.sequence == now.sequence => before != now,
            (before, now) => seen.version.as_ref() == version && before != now,
        };
        if self.sender.seen.with(|all| all.iter().any(has_changed)) { Err(self.outdated()) } else { Ok(()) }
    }

    /// What was seen of the versions that a write names, for the index to check.
    pub(crate) fn seen(&self, named: &[(&Target, Option<&VersionId>)]) -> Vec<SeenVersion> {
        let is_about = |(seen, _): &&(SeenVersion, _)| named.contains(&(&seen.target, seen.version.as_ref()));
        self.sender.seen.with(|all| all.iter().filter(is_about).map(|(seen, _)| seen.clone()).collect())
    }
}
