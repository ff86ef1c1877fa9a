//! Goes through everything that applies to a request, in the order that decides.

use super::grants::Grants;
use super::{Attached, BucketAccess, Decision, Policies, Reason, Request, Source, Verdict};
use crate::account::CanonicalId;
use crate::action::Action;
use crate::arn::ArnParts;
use crate::arn_pattern::Share;
use crate::condition::KeyName;
use crate::context::Keys;
use crate::policy::{Effect, Policy, Statement};
use crate::principal::Principal;
use crate::resource::Resource;
use crate::surface::{Reach, Surface};
use std::cell::OnceCell;

const LIST_PARAMETERS: [KeyName; 3] = [KeyName::Prefix, KeyName::Delimiter, KeyName::MaxKeys];

/// One decision under way.
pub(super) struct Evaluation<'r, 'a> {
    pub(super) request: &'r Request<'a>,
    policies: Policies<'a>,
    keys: Keys<'a>,
    /// Account and name in the resource's ARN, which only a statement that covers the action needs.
    arn: OnceCell<(String, String)>,
}

impl<'r, 'a> Evaluation<'r, 'a> {
    pub(super) fn new(request: &'r Request<'a>, policies: &Policies<'a>) -> Evaluation<'r, 'a> {
        let keys = Keys {
            context: Some(request.context),
            removes_version: request.removes_version,
            sees_unverified: false,
            is_issuer: false,
            is_any_version: false,
        };
        Evaluation { request, policies: *policies, keys, arn: OnceCell::new() }
    }

    /// Allows only what `decide` allows both without and with the session's unverified claims, so that they never grant, but
    /// still deny and exclude. Likewise a federated user is allowed only what its issuer is, whom conditions know by other names
    /// and tags.
    pub(super) fn both_ways(mut self, decide: impl Fn(&Self) -> Decision<'a>) -> Decision<'a> {
        let decision = decide(&self);
        match self.request.principal {
            _ if !matches!(decision.verdict, Verdict::Allow | Verdict::ImplicitDeny) => return decision,
            Principal::Session(session) if session.unverified_claims().next().is_some() => {
                self.keys.sees_unverified = true;
            }
            Principal::Federated(_) => {
                self.keys.is_issuer = true;
                self.policies.session = &[];
            }
            _ => return decision,
        }
        // An implicit denial is not final, since it is lifted for the sender's own uploads. A Deny of either pass must be.
        let second = decide(&self);
        if decision.is_allowed() || second.verdict == Verdict::ExplicitDeny { second } else { decision }
    }

    pub(super) fn decide(&self) -> Decision<'a> {
        let belongs_to_bucket_owner = self.belongs_to(self.request.owner);
        let is_about_policy = self.request.action.is_about_bucket_policy();
        let is_root = matches!(self.request.principal, Principal::Root(_));
        if is_about_policy && is_root && belongs_to_bucket_owner {
            return Decision { verdict: Verdict::Allow, reason: Reason::Owner };
        }
        if let Some(reason) = self.denial() {
            return Decision { verdict: Verdict::ExplicitDeny, reason };
        }
        match self.permission().and_then(|reason| self.within_service_key(reason)) {
            Ok(reason) if is_about_policy && !belongs_to_bucket_owner => {
                Decision { verdict: Verdict::OwnAccountOnly, reason }
            }
            Ok(reason) => Decision { verdict: Verdict::Allow, reason },
            Err(source) => Decision { verdict: Verdict::ImplicitDeny, reason: Reason::Nothing(source) },
        }
    }

    /// Whether the principal belongs to this account.
    pub(super) fn belongs_to(&self, owner: &CanonicalId) -> bool {
        self.request.principal.account().is_some_and(|account| account.canonical == *owner)
    }

    /// The first statement that denies the request.
    pub(super) fn denial(&self) -> Option<Reason<'a>> {
        let Policies { identity, boundary, session, service_key, bucket, .. } = self.policies;
        let of = |list: &'a [Attached], source| self.first_of(list, source, Effect::Deny);
        let of_one =
            |one: Option<&'a Attached>, source| of(one.map(std::slice::from_ref).unwrap_or_default(), source);
        let of_bucket = || {
            let (number, statement) =
                self.applying(bucket?.policy?, Effect::Deny).find(|(_, statement)| {
                    let principals = statement.principals();
                    principals.is_some_and(|list| list.denies(self.request.principal, boundary.is_some()))
                })?;
            Some(Reason::Statement { source: Source::Bucket, policy: "", number, statement })
        };
        of(identity, Source::Identity)
            .or_else(|| of_one(boundary, Source::Boundary))
            .or_else(|| of(session, Source::Session))
            .or_else(|| of_one(service_key, Source::ServiceKey))
            .or_else(of_bucket)
    }

    /// What allows the request, service keys apart, or which kind of policy should and does not.
    fn permission(&self) -> Result<Reason<'a>, Source> {
        let is_own = self.belongs_to(self.owner());
        let grants = || Grants::of(self, self.policies.bucket);
        match self.request.principal {
            Principal::Anonymous => grants().to_itself.ok_or(Source::Bucket),
            Principal::Root(_) if is_own => Ok(Reason::Owner),
            Principal::Root(_) => grants().any().ok_or(Source::Bucket),
            // No policy names it in person, and a grant to `*` must not lift the limits that its issuer set.
            Principal::Federated(_) if is_own => {
                let grants = grants();
                self.within_limits(grants.to_itself.or(grants.to_role).or_else(|| self.by_identity()))
            }
            Principal::User(_) | Principal::Session(_) if is_own => {
                let grants = grants();
                match grants.to_itself {
                    // Neither boundary nor session policy limits what is granted in person.
                    Some(reason) => Ok(reason),
                    None => self.within_limits(grants.to_role.or_else(|| self.by_identity())),
                }
            }
            Principal::User(_) | Principal::Session(_) | Principal::Federated(_) => {
                self.within_limits(self.by_identity())?;
                grants().any().ok_or(Source::Bucket)
            }
        }
    }

    /// Who owns what the action is about. An object may belong to another account than its bucket. Then the bucket's account can
    /// still replace and delete it.
    fn owner(&self) -> &'a CanonicalId {
        self.foreign_object_owner().unwrap_or(self.request.owner)
    }

    /// The owner of the object, if that is not the bucket's account, and if the action is about the object itself.
    pub(super) fn foreign_object_owner(&self) -> Option<&'a CanonicalId> {
        let is_about_place = matches!(
            self.request.action,
            Action::PutObject
                | Action::DeleteObject
                | Action::DeleteObjectVersion
                | Action::BypassGovernanceRetention
                | Action::AbortMultipartUpload
                | Action::ListMultipartUploadParts
                | Action::ReplicateObject
                | Action::ReplicateDelete
                | Action::ReplicateTags
        );
        let is_object = matches!(self.request.resource, Resource::Object { .. });
        let owner = self.bucket_with_acls().and_then(|bucket| bucket.object).map(|object| object.owner);
        owner.filter(|owner| is_object && !is_about_place && *owner != self.request.owner)
    }

    /// The bucket, if ACLs count in it.
    pub(super) fn bucket_with_acls(&self) -> Option<&'a BucketAccess<'a>> {
        self.policies.bucket.filter(|bucket| bucket.ownership != crate::ObjectOwnership::BucketOwnerEnforced)
    }

    pub(super) fn has_boundary(&self) -> bool {
        self.policies.boundary.is_some()
    }

    pub(super) fn by_identity(&self) -> Option<Reason<'a>> {
        self.first_of(self.policies.identity, Source::Identity, Effect::Allow)
    }

    /// What was allowed, if boundary and session policies allow it as well.
    pub(super) fn within_limits(&self, allowed: Option<Reason<'a>>) -> Result<Reason<'a>, Source> {
        let reason = allowed.ok_or(Source::Identity)?;
        let boundary = self.policies.boundary.map(std::slice::from_ref).unwrap_or_default();
        for (limits, source) in [(boundary, Source::Boundary), (self.policies.session, Source::Session)] {
            if !limits.is_empty() && self.first_of(limits, source, Effect::Allow).is_none() {
                return Err(source);
            }
        }
        Ok(reason)
    }

    /// What was allowed, if the service key's policy allows it as well, however it was granted.
    pub(super) fn within_service_key(&self, reason: Reason<'a>) -> Result<Reason<'a>, Source> {
        let Some(key) = self.policies.service_key else { return Ok(reason) };
        let allows = || self.first_of(std::slice::from_ref(key), Source::ServiceKey, Effect::Allow).is_some();
        if !self.request.action.changes_identities() && allows() {
            Ok(reason)
        } else {
            Err(Source::ServiceKey)
        }
    }

    fn first_of(&self, list: &'a [Attached], source: Source, effect: Effect) -> Option<Reason<'a>> {
        let action = self.request.action;
        // The other kinds of policies only limit what an identity's policy grants.
        let needs_name = source == Source::Identity && effect == Effect::Allow && action.must_be_named();
        list.iter().find_map(|Attached { name, policy }| {
            let (number, statement) = self
                .applying(policy, effect)
                .find(|(_, statement)| !needs_name || statement.names(action))?;
            Some(Reason::Statement { source, policy: name, number, statement })
        })
    }

    /// The statements of a policy that have this effect on the request, whomever they name.
    pub(super) fn applying(
        &self,
        policy: &'a Policy,
        effect: Effect,
    ) -> impl Iterator<Item = (usize, &'a Statement)> {
        let statements = policy.statements().iter().enumerate();
        statements.filter(move |(_, statement)| {
            let Request { action, resource, .. } = *self.request;
            statement.effect() == effect
                && (statement.covers(action) && matches(statement, action, resource, &self.arn(), &self.keys)
                    || self.denies_plain_action(statement))
        })
    }

    /// Whether a statement refuses the request by denying one of its plain actions (access 70, 71).
    fn denies_plain_action(&self, statement: &Statement) -> bool {
        let Request { action, resource, .. } = *self.request;
        statement.denied_plain_actions(action, self.policies.surface).any(|(plain, reach)| {
            let (resource, name) = match (reach, resource) {
                (Reach::Bucket, _) if statement.keys().iter().any(|key| LIST_PARAMETERS.contains(key)) => {
                    return false;
                }
                (Reach::Objects, Resource::Bucket(bucket)) => {
                    (Resource::AllObjects(bucket), format!("{bucket}/"))
                }
                (Reach::Objects, Resource::Object { bucket, key }) => (resource, format!("{bucket}/{key}")),
                _ => return matches(statement, plain, resource, &self.arn(), &self.keys),
            };
            let keys = Keys {
                removes_version: (action == Action::DropSnapshot).then_some(true),
                is_any_version: true,
                ..self.keys
            };
            matches(statement, plain, resource, &["arn", "aws", "s3", "", "", &name], &keys)
        })
    }

    /// Whether the request can reveal removed versions, which public grants don't cover by default (access 72).
    pub(super) fn reads_history(&self) -> bool {
        self.policies.surface == Surface::History && self.request.action.reads_history()
    }

    fn arn(&self) -> ArnParts<'_> {
        let (service, region) = match self.request.resource {
            Resource::Whole => (self.request.action.service(), ""),
            Resource::Bucket(_)
            | Resource::Object { .. }
            | Resource::AllObjects(_)
            | Resource::Prefix { .. } => ("s3", ""),
            Resource::Entity(_) | Resource::CannedPolicy(_) => ("iam", ""),
            Resource::FederatedUser { .. } => ("sts", ""),
            Resource::Queue { region, .. } => ("sqs", region),
        };
        let (account, name) = self.arn.get_or_init(|| match self.request.resource {
            // So that `arn:aws:s3:::*` names it as well as `*` does, and no bucket's ARN.
            Resource::Whole => (String::new(), "*".to_owned()),
            Resource::Bucket(bucket) => (String::new(), bucket.to_owned()),
            // Erasing a key is granted on the bucket. The key matters only to the plain actions.
            Resource::Object { bucket, .. } if self.request.action == Action::DropSnapshot => {
                (String::new(), bucket.to_owned())
            }
            Resource::AllObjects(bucket) => (String::new(), format!("{bucket}/")),
            Resource::Object { bucket, key } | Resource::Prefix { bucket, prefix: key } => {
                (String::new(), [bucket, "/", key].concat())
            }
            Resource::Entity(arn) => (arn.account.to_string(), arn.last_part()),
            Resource::CannedPolicy(name) => ("aws".to_owned(), ["policy/", name].concat()),
            Resource::FederatedUser { account, name } => {
                (account.to_string(), ["federated-user/", name].concat())
            }
            Resource::Queue { account, name, .. } => (account.to_string(), name.to_owned()),
        });
        ["arn", "aws", service, region, account, name]
    }
}

/// Whether a statement's resources and conditions match an action on the resource that has this ARN.
fn matches(
    statement: &Statement,
    action: Action,
    resource: Resource<'_>,
    arn: &ArnParts<'_>,
    keys: &Keys<'_>,
) -> bool {
    match resource {
        Resource::Prefix { .. } => statement.applies_to_prefix(action, arn, Share::Some, keys),
        Resource::AllObjects(_) => statement.applies_to_prefix(action, arn, Share::All, keys),
        _ => statement.applies(arn, keys),
    }
}
