//! Who signed a request, with everything that limits or allows what they do.

use super::{AccessKey, Directory};
use crate::root_keys::RootKeyDigest;
use crate::rows::{Entity, EntityId, Tag};
use crate::session::{Federation, RoleSession};
use crate::signer::Signer;
use esker_access::{
    Account, Attached, BucketAccess, EntityKind, FederatedUser, Policies, Principal, Session, TemporaryKey,
    User, canned,
};
use std::sync::Arc;

/// Who signed, and all policies that limit or allow what they do.
#[derive(Clone, Debug)]
pub struct Caller {
    /// Who it is.
    pub principal: Principal,
    /// The policies of the user and of its groups, or those of the role.
    pub identity: Vec<Attached>,
    /// The permissions boundary of the user or role.
    pub boundary: Option<Attached>,
    /// The policies that were given when the session began.
    pub session: Vec<Attached>,
    /// The policy of the service key that signed, or that the session began with.
    pub service_key: Option<Attached>,
    /// What is known of the access key, if it is a temporary one.
    pub temporary: Option<TemporaryKey>,
    /// The user's key or the temporary key that signed; see [`Signer::of`].
    pub signer: Option<Signer>,
    /// The pair of root's keys that signed, or that the session began with.
    pub root_key: Option<Arc<RootKeyDigest>>,
}

impl Caller {
    /// Somebody without any policy.
    pub fn new(principal: Principal) -> Caller {
        Caller {
            principal,
            identity: Vec::new(),
            boundary: None,
            session: Vec::new(),
            service_key: None,
            temporary: None,
            signer: None,
            root_key: None,
        }
    }

    /// An account's root, which needs no policy.
    pub fn root(account: Arc<Account>) -> Caller {
        Caller::new(Principal::Root(account))
    }

    /// Somebody whom this user or root has federated, and who has the same policies.
    pub(crate) fn federate(self, federation: &Federation) -> Option<Caller> {
        let (account, issuer, identity) = match self.principal {
            Principal::User(user) => (user.account.clone(), Some(user), self.identity),
            Principal::Root(account) => {
                let all = canned::named("AdministratorAccess")?;
                (account, None, vec![Attached { name: all.arn().into(), policy: all.policy.clone() }])
            }
            Principal::Session(_) | Principal::Federated(_) | Principal::Anonymous => return None,
        };
        let inherited = issuer.as_ref().map(|user| user.tags.as_slice()).unwrap_or_default();
        let (name, tags) = (federation.name.clone(), session_tags(&federation.tags, inherited));
        let principal = Principal::Federated(FederatedUser { account, issuer, name, tags });
        Some(Caller { identity, boundary: self.boundary, ..Caller::new(principal) })
    }

    /// What has a say in a decision on what the caller does, in a bucket or elsewhere.
    pub fn policies<'a>(&'a self, bucket: Option<&'a BucketAccess<'a>>) -> Policies<'a> {
        Policies {
            identity: &self.identity,
            boundary: self.boundary.as_ref(),
            session: &self.session,
            service_key: self.service_key.as_ref(),
            bucket,
            ..Policies::default()
        }
    }
}

impl Directory {
    /// Who signs with a key.
    pub(super) fn collect_caller(&self, key: &AccessKey) -> Option<Caller> {
        let user = self.entity(key.user().as_str())?;
        let signer = Some(Signer::key(key));
        Some(Caller { service_key: self.ceiling(key), signer, ..self.caller_as_user(user)? })
    }

    /// The policy of a service key. Its name is the key's reference, which session tokens keep.
    pub(crate) fn ceiling(&self, key: &AccessKey) -> Option<Attached> {
        key.policy.clone().map(|policy| Attached { name: key.reference().into(), policy })
    }

    pub(crate) fn caller_as_user(&self, user: &Entity) -> Option<Caller> {
        let arn = user.arn.clone();
        let account = self.account(arn.account)?.clone();
        let id = user.id.to_unique().filter(|_| arn.kind == EntityKind::User)?;
        let principal = Principal::User(User { account, arn, id, tags: user.tags.clone() });
        let mut identity = self.policies_of(user)?;
        for group in user.groups() {
            identity.extend(self.policies_of(self.entity(group.as_str())?)?);
        }
        Some(Caller { identity, boundary: self.boundary_of(user)?, ..Caller::new(principal) })
    }

    /// Somebody who took on a role. The session's tags replace those of the role.
    pub(crate) fn caller_as_role(&self, session: &RoleSession) -> Option<Caller> {
        let RoleSession { id, session: name, tags, provider, claims, source_identity } = session.clone();
        let role = self.entity(id.as_str())?;
        let account = self.account(role.arn.account)?.clone();
        let role_id = role.id.to_unique().filter(|_| role.arn.kind == EntityKind::Role)?;
        let principal = Principal::Session(Session {
            account,
            role: role.arn.clone(),
            role_id,
            name,
            tags: session_tags(&tags, &role.tags),
            provider,
            claims,
            source_identity,
        });
        let (identity, boundary) = (self.policies_of(role)?, self.boundary_of(role)?);
        Some(Caller { identity, boundary, ..Caller::new(principal) })
    }

    /// The inline and managed policies of a user, group or role. `None`: one is gone, and it may have denied something.
    pub(crate) fn policies_of(&self, entity: &Entity) -> Option<Vec<Attached>> {
        let inline = self.documents(&entity.id).map(|document| {
            let name = document.row.name.as_str().into();
            Some(Attached { name, policy: document.policy.clone() })
        });
        let managed = entity.policies.iter().map(|id| self.attached(id));
        inline.chain(managed).collect()
    }

    /// The boundary of a user or role, if there is one; `None` if there should be one.
    fn boundary_of(&self, entity: &Entity) -> Option<Option<Attached>> {
        match &entity.boundary {
            Some(id) => self.attached(id).map(Some),
            None => Some(None),
        }
    }

    /// What a managed policy says now.
    pub(crate) fn attached(&self, id: &EntityId) -> Option<Attached> {
        let policy = self.managed(id)?;
        Some(Attached { name: policy.arn().into(), policy: policy.current()? })
    }
}

/// A session's own tags, and the inherited ones that they don't replace.
fn session_tags(own: &[Tag], inherited: &[Tag]) -> Vec<Tag> {
    let is_replaced = |key: &String| own.iter().any(|(own, _)| own.eq_ignore_ascii_case(key));
    own.iter().chain(inherited.iter().filter(|(key, _)| !is_replaced(key))).cloned().collect()
}
