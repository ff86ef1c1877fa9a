//! Tags and locks that a request gives to a version, as conditions ask for them.
//!
//! They come from the parsed request, never from its headers: what the operation ignores can't satisfy a condition, and what it
//! heeds can't escape one. Some requests have them in their bodies. If a policy asks for these, the request is decided when its
//! body is there, see [`Allowed::may_give`].

use super::context::{creates_object, of_headers};
use super::{Allowed, Need, Owner, Removes, Sender, object};
use esker_access::{Action, Asked, Context, Key, KeyName, Operation as Row, Resource};
use esker_s3::request::hoisted::effective_headers;
use esker_s3::request::operation::TaggingDirective;
use esker_s3::request::{CopySource, Operation};
use esker_s3::tags::TagSet;
use esker_s3::times::format_iso8601;
use esker_s3::xml::write::{legal_hold_name, mode_name};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ObjectKey, Timestamp, VersionId, VersionLock};
use std::sync::Arc;

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// What a request gives to a version, or the tags that it gives to a bucket.
#[derive(Clone, Copy, Debug, Default)]
pub struct Given<'a> {
    /// The tags.
    pub tags: &'a [(String, String)],
    /// The retention and the legal hold.
    pub lock: VersionLock,
}

impl<'a> Given<'a> {
    /// What the head of a request gives to the new version.
    pub(super) fn of(operation: &'a Operation) -> Given<'a> {
        let given = |tags: &'a TagSet, lock| Given { tags: tags.tags(), lock };
        match operation {
            Operation::PutObject(put) => given(&put.tags, put.lock),
            Operation::CreateMultipartUpload(create) => given(&create.tags, create.lock),
            Operation::CopyObject(copy) => match &copy.tags {
                TaggingDirective::Replace(tags) => given(tags, copy.lock),
                TaggingDirective::Copy => Given { tags: &[], lock: copy.lock },
            },
            _ => Given::default(),
        }
    }

    /// The context with what is given.
    pub(super) fn describe(self, mut context: Context, row: Row, now: Timestamp) -> Context {
        let (tag, keys) = match row {
            Row::TagResource => (KeyName::RequestTag, KeyName::TagKeys),
            _ => (KeyName::RequestObjectTag, KeyName::RequestObjectTagKeys),
        };
        for (key, value) in self.tags {
            context = context.with(Key::tag(tag, key), value).with(keys, key);
        }
        if let Some(retention) = self.lock.retention {
            // A day that has begun counts, so that 30 days are not 29 by the time that they arrive.
            let days = retention.until.millis().saturating_sub(now.millis()).div_ceil(DAY_MILLIS);
            context = context
                .with(KeyName::LockMode, mode_name(retention.mode))
                .with(KeyName::LockRetainUntil, format_iso8601(retention.until))
                .with(KeyName::LockRemainingDays, days.to_string());
        }
        context.with_some(KeyName::LockLegalHold, self.lock.legal_hold.map(legal_hold_name))
    }
}

/// The condition keys whose values are in the body of a request.
fn keys_in_body(row: Row) -> &'static [KeyName] {
    match row {
        Row::PutObjectTagging => &[KeyName::RequestObjectTag, KeyName::RequestObjectTagKeys],
        Row::PutObjectRetention => &[KeyName::LockMode, KeyName::LockRetainUntil, KeyName::LockRemainingDays],
        Row::PutObjectLegalHold => &[KeyName::LockLegalHold],
        Row::TagResource => &[KeyName::RequestTag, KeyName::TagKeys],
        Row::CreateBucket => &[KeyName::RequestTag, KeyName::TagKeys, KeyName::LocationConstraint],
        _ => &[],
    }
}

impl Sender<'_> {
    /// Whether a policy that has a say in this asks for one of the keys.
    fn is_asked_for(&self, keys: &[KeyName], need: &Need<'_>) -> bool {
        let bucket = match need.owner {
            Owner::Bucket(bucket) => Some(bucket.as_policies()),
            Owner::Caller | Owner::Cluster => None,
        };
        let policies = self.policies(bucket.as_ref());
        keys.iter().any(|key| policies.ask_for(*key, need.action))
    }

    /// Whether a need can only be decided when the request's body is there.
    pub(super) fn waits_for_body(&self, row: Row, need: &Need<'_>) -> bool {
        let keys = keys_in_body(row);
        !keys.is_empty() && self.is_asked_for(keys, need)
    }
}

impl Allowed<'_> {
    /// Decides what the request's head could not tell: whether the sender may give this to a version, or to the bucket if none is
    /// named.
    ///
    /// # Errors
    /// `AccessDenied`.
    pub async fn may_give(
        &self,
        given: Given<'_>,
        version: Option<(&ObjectKey, Option<&VersionId>)>,
    ) -> Result<(), S3Error> {
        let bucket = self.bucket.as_deref().ok_or(ErrorCode::InternalError)?;
        let (name, id) = (&bucket.name, version.and_then(|(_, id)| id));
        let resource = match version {
            Some((key, _)) => object(name, key),
            None => Resource::Bucket(name.as_str()),
        };
        let asked = Asked { version: id.is_some(), ..Asked::default() };
        for need in self.row.needs(&asked).iter() {
            let need = Need::new(need.action, resource, Owner::Bucket(bucket));
            if !self.sender.waits_for_body(self.row, &need) {
                continue;
            }
            let about = version.map(|(key, id)| (name, key, id, None));
            let existing = self.sender.existing(need.action, need.owner, about).await?;
            let need = Need { existing: Some(&existing), ..need };
            let specific = |context: Context| {
                let context = context.with_some(KeyName::VersionId, id.map(ToString::to_string));
                given.describe(context, self.row, self.sender.arrived_at)
            };
            self.sender.decide(&need, Removes::Never, &specific)?;
        }
        Ok(())
    }

    /// Decides what the head of a CreateBucket could not tell, since its body names the bucket's tags and region (access 20).
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_create(
        &self,
        name: &BucketName,
        tags: &TagSet,
        location: Option<&str>,
    ) -> Result<(), S3Error> {
        let given = Given { tags: tags.tags(), ..Given::default() };
        let headers = effective_headers(&self.sender.request_head())?;
        let specific = |context| {
            let context = of_headers(context, &headers).with_some(KeyName::LocationConstraint, location);
            given.describe(context, Row::TagResource, self.sender.arrived_at)
        };
        for need in self.row.needs(&Asked { tags: !tags.is_empty(), ..self.asked }).iter() {
            let need = Need::new(need.action, Resource::Bucket(name.as_str()), Owner::Caller);
            if need.action == Action::TagResource || self.sender.waits_for_body(self.row, &need) {
                self.sender.decide(&need, Removes::Never, &specific)?;
            }
        }
        Ok(())
    }

    /// Decides about the object that a new fork gets under a key, as about a copy to there (snapshots 15).
    ///
    /// # Errors
    /// `AccessDenied`.
    pub fn may_share(
        &self,
        (source, fork): (&str, &BucketName),
        key: &ObjectKey,
        tags: &[(String, String)],
    ) -> Result<(), S3Error> {
        let specific = |context: Context| {
            let context = context
                .with_some(KeyName::ObjectCreationOperation, creates_object(Row::CopyObject))
                .with(KeyName::CopySource, format!("{source}/{key}"));
            Given { tags, ..Given::default() }.describe(context, Row::CopyObject, self.sender.arrived_at)
        };
        let tagging = (!tags.is_empty()).then_some(Action::PutObjectTagging);
        [Action::PutObject].into_iter().chain(tagging).try_for_each(|action| {
            let need = Need::new(action, object(fork, key), Owner::Caller);
            self.sender.decide(&need, Removes::Never, &specific).map(drop)
        })
    }

    /// Decides about the tags that a copy takes from its source (access 19).
    ///
    /// # Errors
    /// `AccessDenied`.
    pub async fn may_copy_tags(
        &self,
        source: &CopySource,
        name: &BucketName,
        key: &ObjectKey,
    ) -> Result<(), S3Error> {
        let action = match source.version {
            Some(_) => Action::GetObjectVersionTagging,
            None => Action::GetObjectTagging,
        };
        let owner = Owner::of(self.source.as_deref());
        let about = (&source.bucket, &source.key, source.version.as_ref(), source.at);
        let existing = self.sender.existing(action, owner, Some(about)).await?;
        let read = Need::new(action, object(&source.bucket, &source.key), owner);
        let read = Need { existing: Some(&existing), ..read };
        // Like the copy's other decisions, so that a policy can allow tags for copies alone.
        let headers = effective_headers(&self.sender.request_head())?;
        let of_copy = |context: Context| {
            of_headers(context, &headers)
                .with_some(KeyName::ObjectCreationOperation, creates_object(self.row))
                .with(KeyName::CopySource, format!("{}/{}", source.bucket, source.key))
        };
        let specific = |context: Context| {
            of_copy(context).with_some(KeyName::VersionId, source.version.as_ref().map(ToString::to_string))
        };
        self.sender.decide(&read, Removes::Never, &specific)?;

        let target = Owner::of(self.bucket.as_deref());
        let write = Need::new(Action::PutObjectTagging, object(name, key), target);
        let keys = [KeyName::RequestObjectTag, KeyName::RequestObjectTagKeys];
        let copied = match self.sender.is_asked_for(&keys, &write) {
            true => Box::pin(self.sender.look_up(action, owner, about)).await?,
            false => Arc::default(),
        };
        let given = Given { tags: &copied.tags, ..Given::default() };
        let specific = |context| given.describe(of_copy(context), self.row, self.sender.arrived_at);
        self.sender.decide(&write, Removes::Never, &specific).map(drop)
    }
}
