//! Managed policies: an account's own, and those that every account has.

use super::Directory;
use crate::rows::{Entity, EntityId, ManagedPolicy};
use esker_access::canned::{CANNED, CannedPolicy, WELL_KNOWN};
use esker_access::{AccountId, EntityArn, EntityKind, Policy};
use esker_types::FormatLevel;
use std::sync::{Arc, LazyLock};

/// A policy that users, groups and roles can share.
#[derive(Clone, Debug)]
pub(crate) enum Managed<'a> {
    /// Nobody can change it.
    Canned(&'a EntityId, &'static CannedPolicy),
    Own(&'a Directory, &'a Arc<Entity>, &'a ManagedPolicy),
}

/// The canned policies, by ids that follow from their names, so that rows name all policies in the same way. They are shorter or
/// longer than any other id.
static CANNED_IDS: LazyLock<Vec<(EntityId, &'static CannedPolicy)>> = LazyLock::new(|| {
    let id = |policy: &'static CannedPolicy| {
        let letters = policy.name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_uppercase());
        (EntityId::new(EntityKind::Policy, &format!("ESKER{}", letters.collect::<String>())), policy)
    };
    CANNED.iter().chain(&*WELL_KNOWN).map(id).collect()
});

impl Directory {
    /// The managed policy with this id.
    pub(crate) fn managed(&self, id: &EntityId) -> Option<Managed<'_>> {
        let canned = CANNED_IDS.iter().find(|(own, _)| own == id);
        canned
            .map(|(id, policy)| Managed::Canned(id, policy))
            .or_else(|| self.own_policy(self.entity(id.as_str())?))
    }

    /// The managed policy with this ARN.
    fn managed_by_arn(&self, arn: &str) -> Option<Managed<'_>> {
        if let Some(name) = arn.strip_prefix("arn:aws:iam::aws:policy/") {
            let id = CANNED_IDS.iter().find(|(_, own)| own.name == name || own.alias == Some(name));
            return id.map(|(id, policy)| Managed::Canned(id, policy));
        }
        self.own_policy(self.by_arn(&EntityArn::parse(arn)?)?)
    }

    /// The managed policy with this ARN that an account may use: one of its own, or a canned one.
    pub(crate) fn managed_in(&self, account: AccountId, arn: &str) -> Option<Managed<'_>> {
        self.managed_by_arn(arn).filter(|policy| match policy {
            Managed::Canned(..) => true,
            Managed::Own(_, entity, _) => entity.arn.account == account,
        })
    }

    pub(crate) fn own_policy<'a>(&'a self, entity: &'a Arc<Entity>) -> Option<Managed<'a>> {
        entity.policy().map(|policy| Managed::Own(self, entity, policy))
    }

    /// All canned policies.
    pub(crate) fn canned<'a>() -> impl Iterator<Item = Managed<'a>> {
        CANNED_IDS.iter().map(|(id, policy)| Managed::Canned(id, policy))
    }
}

impl Managed<'_> {
    pub(crate) fn id(&self) -> &EntityId {
        match self {
            Managed::Canned(id, _) => id,
            Managed::Own(_, entity, _) => &entity.id,
        }
    }

    /// The format level from which all nodes know it.
    pub(crate) fn level(&self) -> FormatLevel {
        match self {
            Managed::Canned(_, policy) if WELL_KNOWN.iter().any(|it| it.name == policy.name) => {
                FormatLevel::Five
            }
            _ => FormatLevel::One,
        }
    }

    pub(crate) fn arn(&self) -> String {
        match self {
            Managed::Canned(_, policy) => format!("arn:aws:iam::aws:policy/{}", policy.name),
            Managed::Own(_, entity, _) => entity.arn.to_string(),
        }
    }

    pub(crate) fn name(&self) -> &str {
        match self {
            Managed::Canned(_, policy) => policy.name,
            Managed::Own(_, entity, _) => &entity.arn.name,
        }
    }

    pub(crate) fn path(&self) -> &str {
        match self {
            Managed::Canned(..) => "/",
            Managed::Own(_, entity, _) => &entity.arn.path,
        }
    }

    /// What it says now.
    pub(crate) fn current(&self) -> Option<Arc<Policy>> {
        match self {
            Managed::Canned(_, policy) => Some(policy.policy.clone()),
            Managed::Own(directory, entity, policy) => {
                let document = directory.document(&entity.id, &version_name(policy.current))?;
                Some(document.policy.clone())
            }
        }
    }
}

/// What a version of a policy is called.
pub(crate) fn version_name(number: u32) -> String {
    format!("v{number}")
}

/// The number of the version with this name.
pub(crate) fn version_number(name: &str) -> Option<u32> {
    let digits = name.strip_prefix('v').filter(|digits| !digits.starts_with(['0', '+']))?;
    digits.parse().ok()
}
