//! What a bucket itself grants: by its policy, by its ACL and by those of its objects.

use super::evaluation::Evaluation;
use super::{BucketAccess, Reason, Source};
use crate::acl::{Acl, AclOf, Grant, Grantee, Permission};
use crate::action::Action;
use crate::policy::{Effect, Relation};
use crate::principal::Principal;

/// What a bucket grants to a principal, by how it names it.
#[derive(Default)]
pub(super) struct Grants<'a> {
    /// In person, or as one of everybody.
    pub(super) to_itself: Option<Reason<'a>>,
    /// By its role.
    pub(super) to_role: Option<Reason<'a>>,
    /// By its account, which decides itself who of its own may use the grant.
    to_account: Option<Reason<'a>>,
}

impl<'a> Grants<'a> {
    pub(super) fn of(evaluation: &Evaluation<'_, 'a>, bucket: Option<&'a BucketAccess<'a>>) -> Grants<'a> {
        let mut grants = Grants::default();
        if let Some(bucket) = bucket {
            grants.add_policy(evaluation, bucket);
        }
        if let Some(bucket) = evaluation.bucket_with_acls() {
            grants.add_acl(evaluation, bucket);
        }
        grants
    }

    /// A grant of any kind.
    pub(super) fn any(self) -> Option<Reason<'a>> {
        self.to_itself.or(self.to_role).or(self.to_account)
    }

    fn add(&mut self, relation: Relation, reason: Reason<'a>) {
        let grant = match relation {
            Relation::Itself => &mut self.to_itself,
            Relation::Role => &mut self.to_role,
            Relation::Account => &mut self.to_account,
            Relation::Provider => return,
        };
        grant.get_or_insert(reason);
    }

    fn add_policy(&mut self, evaluation: &Evaluation<'_, 'a>, bucket: &'a BucketAccess<'a>) {
        let Some(policy) = bucket.policy else { return };
        let request = evaluation.request;
        let is_own = request.principal.account().is_some_and(|account| account.canonical == *request.owner);
        // One public statement takes the grants to named others with it.
        let is_restricted = || !is_own && bucket.public_access.restrict_public_buckets && policy.is_public();
        // The bucket's account may delete what others own there, and can't let a third one do it.
        let deletes_others = || !is_own && deletes_others_object(evaluation);
        if evaluation.foreign_object_owner().is_some() || is_restricted() || deletes_others() {
            return;
        }
        for (number, statement) in evaluation.applying(policy, Effect::Allow) {
            let is_public = || *request.principal == Principal::Anonymous || statement.is_public();
            if evaluation.reads_history() && is_public() && !statement.publishes_history() {
                continue;
            }
            let relation = statement.principals().and_then(|list| list.grant_to(request.principal));
            if let Some(relation) = relation {
                self.add(
                    relation,
                    Reason::Statement { source: Source::Bucket, policy: "", number, statement },
                );
            }
            // Nothing is better than that.
            if self.to_itself.is_some() {
                return;
            }
        }
    }

    fn add_acl(&mut self, evaluation: &Evaluation<'_, 'a>, bucket: &'a BucketAccess<'a>) {
        let request = evaluation.request;
        let Some((of, needed)) = Permission::for_action(request.action) else { return };
        let acl = match of {
            AclOf::Bucket => bucket.acl,
            AclOf::Object => bucket.object.map(|object| object.acl),
        };
        if needed == Permission::Write && replaces_others_object(request.principal, bucket) {
            return;
        }
        // The ACL of a past version has already been narrowed to the bucket's account (snapshots 5).
        let ignores_public = bucket.public_access.ignore_public_acls
            || matches!(of, AclOf::Bucket) && evaluation.reads_history();
        for grant in acl.into_iter().flat_map(Acl::grants) {
            let is_ignored = ignores_public && grant.grantee.is_public();
            if grant.permission.covers(needed) && !is_ignored {
                let relation = relation(grant, request.principal);
                relation.into_iter().for_each(|relation| self.add(relation, Reason::Acl(grant)));
            }
        }
    }
}

/// Whether a request deletes an object that belongs neither to the bucket's account nor to the requester's.
fn deletes_others_object(evaluation: &Evaluation<'_, '_>) -> bool {
    let request = evaluation.request;
    let deletes = matches!(
        request.action,
        Action::DeleteObject | Action::DeleteObjectVersion | Action::BypassGovernanceRetention
    );
    let is_others = |bucket: &BucketAccess<'_>| {
        let is_foreign = bucket.object.is_some_and(|object| object.owner != request.owner);
        is_foreign && replaces_others_object(request.principal, bucket)
    };
    deletes && evaluation.bucket_with_acls().is_some_and(is_others)
}

/// Whether a write would replace an object of another account, which an ACL never allows.
fn replaces_others_object(principal: &Principal, bucket: &BucketAccess<'_>) -> bool {
    let own = principal.account().map_or(&crate::CanonicalId::ANONYMOUS, |account| &account.canonical);
    bucket.object.is_some_and(|object| object.owner != own)
}

/// How a grant names a principal.
fn relation(grant: &Grant, principal: &Principal) -> Option<Relation> {
    match &grant.grantee {
        Grantee::AllUsers => Some(Relation::Itself),
        Grantee::AuthenticatedUsers => principal.account().map(|_| Relation::Itself),
        Grantee::Account(id) => {
            principal.account().is_some_and(|account| account.canonical == *id).then_some(Relation::Account)
        }
        Grantee::LogDelivery => None,
    }
}
