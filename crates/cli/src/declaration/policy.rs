//! Policies in the tree: their normal form, their names, and the account's id in them.

use super::tree::{entries_mut, items, names};
use esker_access::canned::{self, CannedPolicy};
use esker_access::{AccountId, BucketGrant, Policy, PolicyKind, QueuePolicy};
use serde_json::Value;

/// The inline policy that denies a user everything while several of its restrictions change.
pub(super) const HOLD: &str = "esker-applying";

/// The caller's account. Every store draws its own ids, so a file has variables in their place.
#[derive(Clone, Debug)]
pub(super) struct Account {
    pub(super) id: AccountId,
    pub(super) region: String,
}

impl Account {
    /// For validating a file without a store.
    pub(super) fn example() -> Account {
        let id = AccountId::parse("111122223333").expect("these are twelve digits");
        Account { id, region: "us-east-1".to_owned() }
    }

    pub(super) fn canonical(&self) -> String {
        self.id.canonical().as_str().to_owned()
    }

    /// Replaces the variables in JSON.
    pub(super) fn bind(&self, json: &str) -> String {
        json.replace("${account}", &self.id.to_string()).replace("${canonical_id}", &self.canonical())
    }

    /// The reverse. An id that is part of a name, such as a bucket's, stays.
    pub(super) fn unbind(&self, json: &str) -> String {
        json.replace(&format!(":{}:", self.id), ":${account}:")
            .replace(&format!("\"{}\"", self.id), "\"${account}\"")
            .replace(&format!("\"{}\"", self.canonical()), "\"${canonical_id}\"")
    }
}

/// A document in which `Statement` is a list, and no other list has a single item.
pub(super) fn normalized(json: &str) -> Option<Value> {
    fn unwrap_single(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(unwrap_single),
            _ => entries_mut(Some(&mut *value)).for_each(|(_, member)| unwrap_single(member)),
        }
        if let Some([one]) = value.as_array_mut().map(Vec::as_mut_slice) {
            *value = one.take();
        }
    }
    let mut document = serde_json::from_str::<Value>(json).ok().filter(Value::is_object)?;
    unwrap_single(&mut document);
    document["Statement"] = items(&document["Statement"]).into();
    Some(document)
}

/// What the policy at a path is for.
pub(super) fn kind_at<'a>(path: &[&'a str]) -> PolicyKind<'a> {
    match path {
        ["buckets", name, ..] => PolicyKind::Bucket(name),
        ["queues", ..] => PolicyKind::Queue,
        ["groups", ..] => PolicyKind::OfGroup,
        ["users", _, "keys", ..] => PolicyKind::ServiceKey,
        ["users", ..] => PolicyKind::OfUser,
        _ => PolicyKind::Managed,
    }
}

/// The server's further checks of a policy that it is about to store.
pub(super) fn check_new(
    kind: PolicyKind<'_>,
    old: &Value,
    new: &Value,
    owner: AccountId,
) -> Result<(), String> {
    let (old, new) = (Policy::parse(&old.to_string(), kind).ok(), new.to_string());
    let checked = match kind {
        PolicyKind::Queue => QueuePolicy::parse(&new).and_then(|policy| policy.check_new(owner)),
        _ => Policy::parse(&new, kind).and_then(|policy| policy.check_new(kind, old.as_ref())),
    };
    checked.map_err(|error| error.to_string())
}

pub(super) fn denials(document: &Value) -> Vec<&Value> {
    items(&document["Statement"]).iter().filter(|statement| statement["Effect"] == "Deny").collect()
}

pub(super) fn is_public(bucket: &str, document: &Value) -> bool {
    Policy::parse(&document.to_string(), PolicyKind::Bucket(bucket)).is_ok_and(|policy| policy.is_public())
}

pub(super) fn all_built_in() -> impl Iterator<Item = &'static CannedPolicy> {
    canned::CANNED.iter().chain(canned::WELL_KNOWN.iter())
}

/// A built-in policy by name, alias or ARN. The tree refers to these by ARN, and to an account's own by name.
pub(super) fn built_in(name: &str) -> Option<&'static CannedPolicy> {
    let name = name.strip_prefix("arn:aws:iam::aws:policy/").unwrap_or(name);
    all_built_in().find(|policy| policy.name == name || policy.alias == Some(name))
}

pub(super) fn short_name(policy: &CannedPolicy) -> &'static str {
    policy.alias.unwrap_or(policy.name)
}

/// The inline policy behind an entry of `access`.
pub(super) fn grant(policy: &str, buckets: &Value) -> Option<BucketGrant> {
    Some(BucketGrant { policy: canned::named(policy)?, buckets: names(buckets).map(str::to_owned).collect() })
}

/// The grant that an inline policy is, if `access` can express it.
pub(super) fn as_grant(name: &str, json: &str) -> Option<BucketGrant> {
    let is_bucket = |name: &String| esker_types::BucketName::parse(name).is_ok();
    BucketGrant::parse(name, json).filter(|grant| grant.buckets.iter().all(is_bucket))
}

/// The managed policies of a user, group or role.
pub(super) fn policies_of(holder: &Value) -> impl Iterator<Item = &str> {
    names(&holder["policies"]).chain(holder["boundary"].as_str())
}

/// Renames the managed policies that a user or group refers to.
pub(super) fn rename_references(holder: &mut Value, rename: impl Fn(&str) -> String) {
    if let Some(Value::String(boundary)) = holder.get_mut("boundary") {
        *boundary = rename(boundary);
    }
    if let Some(policies) = holder.get_mut("policies") {
        *policies = super::tree::set(names(policies).map(rename));
    }
}
