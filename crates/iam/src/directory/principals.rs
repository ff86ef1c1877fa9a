//! The users and roles that bucket and trust policies name.
//!
//! A policy is stored with their unique ids, so that a later namesake inherits nothing, and shown with their ARNs.

use super::Directory;
use esker_access::{EntityName, MalformedPolicy, Policy, PolicyKind, PrincipalName};

impl Directory {
    /// The text that is stored of a bucket or trust policy: as it was written, but for the names of users and roles.
    /// What it takes over from the policy `replaced` is not checked again.
    ///
    /// # Errors
    /// It can't be read, a statement can't do what was meant, or nobody has a name in it.
    pub fn policy_to_store(
        &self,
        text: &str,
        kind: PolicyKind<'_>,
        replaced: Option<&Policy>,
    ) -> Result<String, MalformedPolicy> {
        let mut policy = Policy::parse(text, kind)?;
        policy.check_new(kind, replaced)?;
        let written = entity_names(&mut policy);
        policy.pin_principals(|name| match name {
            EntityName::Arn(arn) => self.by_arn(arn).and_then(|entity| entity.id.to_unique()),
            EntityName::Id(id) => self.entity(id.as_str()).map(|_| id.clone()),
        })?;
        Ok(renamed(text, kind, &written, policy))
    }

    /// The text that is shown of a stored bucket or trust policy.
    pub fn policy_to_show(&self, text: &str, kind: PolicyKind<'_>) -> String {
        let Ok(mut policy) = Policy::parse(text, kind) else { return text.to_owned() };
        let stored = entity_names(&mut policy);
        self.name_principals(&mut policy);
        renamed(text, kind, &stored, policy)
    }

    /// Replaces the ids of users and roles by their ARNs, before a policy is shown. Those of who is gone stay.
    fn name_principals(&self, policy: &mut Policy) {
        for name in policy.principals_mut() {
            if let PrincipalName::Entity(entity) = name
                && let EntityName::Id(id) = entity
                && let Some(known) = self.entity(id.as_str())
            {
                *entity = EntityName::Arn(known.arn.clone());
            }
        }
    }
}

/// The users and roles that a policy names, in quotes.
fn entity_names(policy: &mut Policy) -> Vec<String> {
    let names = policy.principals_mut().filter_map(|name| match name {
        PrincipalName::Entity(entity) => Some(format!("\"{entity}\"")),
        _ => None,
    });
    names.collect()
}

/// The text of `policy`, which is `text` with other names than `before`. Clients compare texts, so the rest stays as it is. The
/// policy is printed anew only if that would mean something else, as when a condition has one of the names, too.
fn renamed(text: &str, kind: PolicyKind<'_>, before: &[String], mut policy: Policy) -> String {
    let pairs = before.iter().zip(entity_names(&mut policy));
    let text = pairs.fold(text.to_owned(), |text, (old, new)| text.replace(old.as_str(), &new));
    if Policy::parse(&text, kind).is_ok_and(|read| read == policy) { text } else { policy.to_string() }
}
