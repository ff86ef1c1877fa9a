//! The decision: may this principal do this with that?
//!
//! Source: "Policy evaluation logic" and "Cross-account policy evaluation logic" in the IAM user guide.

mod decision;
mod evaluation;
mod grants;
mod trust;

pub use decision::{Decision, Reason, Source, Verdict};
pub use trust::{decide_trust, decide_web_trust};

use crate::account::CanonicalId;
use crate::acl::Acl;
use crate::action::Action;
use crate::condition::KeyName;
use crate::context::Context;
use crate::ownership::{ObjectOwnership, PublicAccessBlock};
use crate::policy::{Policy, Statement};
use crate::principal::Principal;
use crate::resource::Resource;
use crate::surface::Surface;
use evaluation::Evaluation;
use std::ops::Deref;
use std::sync::Arc;

/// One thing that somebody wants to do. A request of the S3 API is one of these for each of its needs.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// Who.
    pub principal: &'a Principal,
    /// What.
    pub action: Action,
    /// With what.
    pub resource: Resource<'a>,
    /// The account that the resource belongs to. For objects it is the bucket's; what belongs to no bucket is the principal's
    /// own, and the cluster is the first account's.
    pub owner: &'a CanonicalId,
    /// What conditions may ask for. Behind a `LazyLock` it costs nothing until one does.
    pub context: &'a dyn Deref<Target = Context>,
    /// Whether the request removes a version for good; `None` if it is no write. See [`decide_write`].
    pub removes_version: Option<bool>,
}

/// All that may have a say in a decision.
#[derive(Clone, Copy, Debug, Default)]
pub struct Policies<'a> {
    /// Those of the user and of its groups, or those of the role.
    pub identity: &'a [Attached],
    /// The permissions boundary of the user or role.
    pub boundary: Option<&'a Attached>,
    /// Those that were given when the session began.
    pub session: &'a [Attached],
    /// The policy of the service key that signed: a ceiling on everything that its user may do.
    pub service_key: Option<&'a Attached>,
    /// What the bucket says; `None` if the resource is in no bucket.
    pub bucket: Option<&'a BucketAccess<'a>>,
    /// How the request reaches the bucket, which decides how strictly all of these are read.
    pub surface: Surface,
}

/// A policy and the name by which people know it.
#[derive(Clone, Debug)]
pub struct Attached {
    /// The name of an inline policy, or the ARN of a managed one.
    pub name: Arc<str>,
    /// What it says.
    pub policy: Arc<Policy>,
}

/// What a bucket says about who may use it.
#[derive(Clone, Copy, Debug, Default)]
pub struct BucketAccess<'a> {
    /// The bucket's policy.
    pub policy: Option<&'a Policy>,
    /// The bucket's block and its account's together.
    pub public_access: PublicAccessBlock,
    /// Whether ACLs count.
    pub ownership: ObjectOwnership,
    /// The bucket's ACL, where ACLs count.
    pub acl: Option<&'a Acl>,
    /// The version that is read or changed, or that a write replaces, where ACLs count.
    pub object: Option<ObjectAccess<'a>>,
}

/// What a version says about who may use it.
#[derive(Clone, Copy, Debug)]
pub struct ObjectAccess<'a> {
    /// The account that the version belongs to.
    pub owner: &'a CanonicalId,
    /// The version's ACL.
    pub acl: &'a Acl,
}

/// Decides. An explicit `Deny` wins over everything but the way of an account's root out of a lockout.
pub fn decide<'a>(request: &Request<'a>, policies: &Policies<'a>) -> Decision<'a> {
    Evaluation::new(request, policies).both_ways(Evaluation::decide)
}

/// Whether a write that is allowed may also remove a version for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// It may.
    Allowed,
    /// It may only add one. Whoever carries the write out checks that, because nobody knows before whether a version goes.
    Refused,
}

/// Decides on a write of which nobody knows yet whether it removes a version, since that depends on the bucket's versioning at
/// that moment.
pub fn decide_write<'a>(request: &Request<'a>, policies: &Policies<'a>) -> (Decision<'a>, Removal) {
    let decide_if = |removes| decide(&Request { removes_version: Some(removes), ..*request }, policies);
    let decision = decide_if(false);
    let depends = decision.is_allowed() && policies.ask_for(KeyName::RemovesVersion, request.action);
    let removal = if depends && !decide_if(true).is_allowed() { Removal::Refused } else { Removal::Allowed };
    (decision, removal)
}

impl Policies<'_> {
    /// Whether the decision on an action may depend on a condition key. What is expensive to know, such as an object's tags,
    /// need not be looked up otherwise.
    pub fn ask_for(&self, key: KeyName, action: Action) -> bool {
        self.statements().filter(|statement| statement.keys().contains(&key)).any(|statement| {
            statement.covers(action) || statement.denied_plain_actions(action, self.surface).next().is_some()
        })
    }

    pub(crate) fn statements(&self) -> impl Iterator<Item = &Statement> {
        let own = self.identity.iter().chain(self.boundary).chain(self.session).chain(self.service_key);
        let bucket = self.bucket.and_then(|bucket| bucket.policy);
        own.map(|attached| &*attached.policy).chain(bucket).flat_map(Policy::statements)
    }
}
