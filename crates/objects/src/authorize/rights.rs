//! What somebody could do, asked ahead of any request, so that a page offers only what can work.
//!
//! **Architecture Invariant:** nothing is allowed because of these answers. The request that follows is decided as any other.

use super::operations::Removes;
use super::{Actor, Authenticated, Need, Owner, Sender, is_read};
use crate::bucket_access::BucketAccess;
use crate::handle::Objects;
use esker_access::{Action, Context, EntityArn, EntityKind, KeyName, Resource, Surface};
use esker_s3::ErrorCode;
use esker_s3::bucket_encryption::CustomerKeys;
use esker_types::{BucketName, Timestamp};
use http::request::Parts;
use std::collections::BTreeSet;
use std::sync::Arc;

/// What conditions know only once the request names an object, or brings a body.
const OF_SINGLE_REQUESTS: [KeyName; 9] = [
    KeyName::ExistingObjectTag,
    KeyName::RequestObjectTag,
    KeyName::RequestObjectTagKeys,
    KeyName::LockMode,
    KeyName::LockLegalHold,
    KeyName::LockRemainingDays,
    KeyName::LockRetainUntil,
    KeyName::ObjectCreationOperation,
    KeyName::VersionId,
];

/// The permissions of somebody who is authenticated, at one time and from one address.
pub struct Rights {
    objects: Arc<Objects>,
    head: Parts,
    at: Timestamp,
    actor: Actor,
    signed: Authenticated,
}

/// The same within one bucket.
pub struct BucketRights<'a> {
    rights: &'a Rights,
    /// None if it can't be read. Everything is offered then, and the request says what is wrong.
    bucket: Option<Arc<BucketAccess>>,
    is_missing: bool,
}

impl Rights {
    /// `head` has what conditions ask of every request, such as the user agent.
    pub fn new(objects: Arc<Objects>, head: Parts, actor: Actor, signed: Authenticated) -> Rights {
        Rights { at: objects.clock.local_now(), objects, head, actor, signed }
    }

    /// Whether an operator's action on the cluster is allowed.
    pub fn on_cluster(&self, action: Action) -> bool {
        self.allows(&Need::new(action, Resource::Whole, Owner::Cluster), &|context| context)
    }

    /// Whether an action of IAM is allowed on all users, groups or policies; or, if it is a change, perhaps on some.
    pub fn on_entities(&self, action: Action, kind: EntityKind) -> bool {
        let Some(account) = self.signed.caller.principal.account() else { return false };
        let any = EntityArn { account: account.id, kind, path: "/".to_owned(), name: String::new() };
        self.allows(&Need::new(action, Resource::Entity(&any), Owner::Caller), &|context| context)
            || !is_read(action) && self.is_allowed_by_name(action)
    }

    /// Whether an action of SQS is allowed on the list of queues; or, if it is not that, perhaps on some queue.
    pub fn on_queues(&self, action: Action) -> bool {
        let Some(account) = self.signed.caller.principal.account() else { return false };
        let all = Resource::Queue { region: &self.objects.settings.region, account: account.id, name: "*" };
        self.allows(&Need::new(action, all, Owner::Caller), &|context| context)
            || action != Action::ListQueues && self.is_allowed_by_name(action)
    }

    /// Whether ListBuckets is allowed, if only for the buckets that the caller may use.
    pub fn to_list_buckets(&self) -> bool {
        let action = self.sender().or_permitted_list(Action::ListAllMyBuckets);
        self.allows(&Need::new(action, Resource::Whole, Owner::Caller), &|context| context)
    }

    /// Whether a bucket may be created, if only under certain names.
    pub fn to_create_buckets(&self) -> bool {
        let action = Action::CreateBucket;
        self.allows(&Need::new(action, Resource::Bucket("new"), Owner::Caller), &|context| context)
            || self.is_allowed_by_name(action)
    }

    /// The buckets and folders that the caller's own policies name, in order. They need not exist.
    pub fn places(&self) -> BTreeSet<(String, String)> {
        let (sender, caller) = (self.sender(), &self.signed.caller);
        let Some(account) = caller.principal.account() else { return BTreeSet::new() };
        let context = Context::new(&sender.circumstances(account.id));
        let policies = caller.identity.iter().chain(&caller.service_key);
        policies.flat_map(|attached| attached.policy.places(&context)).collect()
    }

    /// Looks a bucket up, for any number of questions about it.
    pub async fn in_bucket(&self, name: &str) -> BucketRights<'_> {
        let found = match BucketName::parse(name) {
            Ok(name) => self.objects.bucket_access(&name).await.map_err(|error| error.code),
            Err(_) => Err(ErrorCode::NoSuchBucket),
        };
        BucketRights {
            rights: self,
            is_missing: matches!(found, Err(ErrorCode::NoSuchBucket)),
            bucket: found.ok(),
        }
    }

    fn is_allowed_by_name(&self, action: Action) -> bool {
        self.signed.caller.identity.iter().any(|attached| attached.policy.allows_by_name(action))
    }

    fn sender(&self) -> Sender<'_> {
        Sender::new(
            &self.objects,
            &self.head,
            self.at,
            self.actor.address,
            self.actor.scheme,
            Some(&self.signed),
        )
        .on(Surface::Tool)
    }

    fn allows(&self, need: &Need<'_>, specific: &dyn Fn(Context) -> Context) -> bool {
        self.sender().decide(need, Removes::Never, specific).is_ok()
    }
}

impl BucketRights<'_> {
    /// Whether it is certain that there is no such bucket.
    pub fn is_missing(&self) -> bool {
        self.is_missing
    }

    /// Whether it refuses writes until its import is finished.
    pub fn is_importing(&self) -> bool {
        self.bucket.as_ref().is_some_and(|bucket| bucket.is_filling() && !bucket.is_filling_fork())
    }

    /// Whether it was forked from another bucket.
    pub fn is_fork(&self) -> bool {
        self.bucket.as_ref().is_some_and(|bucket| bucket.forked_from().is_some())
    }

    /// Whether an action on the bucket itself is allowed.
    pub fn on_bucket(&self, action: Action) -> bool {
        self.with(action, &|context| context)
    }

    /// Whether a kind of list is allowed for one folder.
    pub fn to_list(&self, action: Action, prefix: &str) -> bool {
        self.with(action, &|context| context.with(KeyName::Prefix, prefix).with(KeyName::Delimiter, "/"))
    }

    /// Whether a kind of list is allowed for a folder with all its subfolders.
    pub fn to_list_all(&self, action: Action, prefix: &str) -> bool {
        self.with(action, &|context| context.with(KeyName::Prefix, prefix))
    }

    /// Whether an action may be allowed on some key that begins with the prefix. If not, it is allowed on none.
    pub fn under(&self, action: Action, prefix: &str) -> bool {
        if self.is_importing() && matches!(action, Action::PutObject | Action::DeleteObject) {
            return false;
        }
        self.bucket.as_deref().is_none_or(|bucket| {
            let resource = Resource::Prefix { bucket: bucket.name.as_str(), prefix };
            self.rights.allows(&Need::new(action, resource, Owner::Bucket(bucket)), &|context| context)
                || self.depends_on_request(action, bucket)
        })
    }

    /// Whether it is certain that this key can be read without trying.
    pub fn surely_reads(&self, action: Action, key: &str) -> bool {
        self.bucket.as_deref().is_some_and(|bucket| {
            let need = Need::new(
                action,
                Resource::Object { bucket: bucket.name.as_str(), key },
                Owner::Bucket(bucket),
            );
            bucket.encryption.customer_keys == CustomerKeys::Blocked
                && !self.depends_on_request(action, bucket)
                && self
                    .rights
                    .sender()
                    .on(Surface::History)
                    .decide(&need, Removes::Never, &|context| context)
                    .is_ok()
        })
    }

    fn depends_on_request(&self, action: Action, bucket: &BucketAccess) -> bool {
        let of_bucket = bucket.as_policies();
        let sender = self.rights.sender();
        let policies = sender.policies(Some(&of_bucket));
        bucket.has_acls() || OF_SINGLE_REQUESTS.into_iter().any(|key| policies.ask_for(key, action))
    }

    fn with(&self, action: Action, specific: &dyn Fn(Context) -> Context) -> bool {
        self.bucket.as_deref().is_none_or(|bucket| {
            let resource = Resource::Bucket(bucket.name.as_str());
            self.rights.allows(&Need::new(action, resource, Owner::Bucket(bucket)), specific)
        })
    }
}
