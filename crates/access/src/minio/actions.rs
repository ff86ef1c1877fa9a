//! Which of MinIO's actions decide the requests that need each of ours.

use super::change::{ChangeKind, Notes};
use super::draft::{List, names};
use crate::action::{Action, ActionSet};
use crate::pattern::{Pattern, Wildcards};

/// The actions of MinIO that allow and deny what one of ours does. If there are two, either allows it. If there is none,
/// MinIO has no such request.
fn counterparts(action: Action) -> Vec<&'static str> {
    use Action::*;
    let same = match action {
        GetObjectVersion => GetObject,
        DeleteObjectVersion => DeleteObject,
        GetObjectVersionTagging => GetObjectTagging,
        PutObjectVersionTagging => PutObjectTagging,
        DeleteObjectVersionTagging => DeleteObjectTagging,
        ListBucketVersions => return vec![ListBucket.text(), ListBucketVersions.text()],
        GetBucketCORS => return vec!["s3:GetBucketCors"],
        PutBucketCORS => return vec!["s3:PutBucketCors"],
        ListTagsForResource => GetBucketTagging,
        TagResource | UntagResource => PutBucketTagging,
        GetBucketAcl
        | GetBucketLogging
        | GetBucketRequestPayment
        | GetBucketWebsite
        | GetAccelerateConfiguration
        | GetBucketOwnershipControls
        | GetBucketPublicAccessBlock => GetBucketPolicy,
        // In MinIO a policy alone opens a bucket. Whoever could not write one must not open it by other means.
        PutBucketAcl | PutBucketOwnershipControls | PutBucketPublicAccessBlock => PutBucketPolicy,
        _ if SHARED.split_whitespace().any(|name| action.text().strip_prefix("s3:") == Some(name)) => action,
        _ => return Vec::new(),
    };
    vec![same.text()]
}

/// The actions that mean the same in both.
const SHARED: &str = "
    AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket DeleteBucketPolicy DeleteObject
    DeleteObjectTagging GetBucketLocation GetBucketNotification GetBucketObjectLockConfiguration GetBucketPolicy
    GetBucketPolicyStatus GetBucketTagging GetBucketVersioning GetEncryptionConfiguration GetLifecycleConfiguration GetObject
    GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectVersionAttributes
    GetReplicationConfiguration ListAllMyBuckets ListBucket ListBucketMultipartUploads ListMultipartUploadParts
    PutBucketNotification PutBucketObjectLockConfiguration PutBucketPolicy PutBucketTagging PutBucketVersioning
    PutEncryptionConfiguration PutLifecycleConfiguration PutObject PutObjectLegalHold PutObjectRetention PutObjectTagging
    PutReplicationConfiguration RestoreObject ListenBucketNotification";

/// Further actions of MinIO whose `Deny` must reach one of ours, although they don't allow it.
fn vetoes(action: Action) -> &'static [&'static str] {
    match action {
        Action::DeleteObjectVersion => &["s3:DeleteObjectVersion"],
        Action::GetObjectVersionAttributes => &["s3:GetObjectVersion"],
        Action::PutBucketCORS => &["s3:DeleteBucketCors"],
        // A public ACL would let the user read the object without a signature.
        Action::PutObjectAcl | Action::PutObjectVersionAcl => &["s3:GetObject", "s3:PutBucketPolicy"],
        _ => &[],
    }
}

/// MinIO accepts these in an `Allow`, but they allow nothing.
const INERT: [&str; 5] = [
    "s3:DeleteObjectVersion",
    "s3:DeleteObjectVersionTagging",
    "s3:GetObjectVersionTagging",
    "s3:PutObjectVersionTagging",
    "s3:HeadBucket",
];

fn s3_actions() -> impl Iterator<Item = Action> {
    Action::ALL.iter().copied().filter(|action| action.service() == "s3")
}

/// Whether a pattern names an action in MinIO, where case matters and GetObjectVersion implies GetObject.
fn matches(pattern: &str, name: &str) -> bool {
    Pattern::plain(pattern, Wildcards::Count).matches_plain(name)
        || (pattern, name) == ("s3:GetObjectVersion", "s3:GetObject")
}

fn covers(written: &List<String>, name: &str) -> bool {
    written.items.iter().any(|pattern| matches(pattern, name)) != written.is_negated
}

/// The patterns of an `Action` element; none for `NotAction`.
fn listed(written: &List<String>) -> &[String] {
    if written.is_negated { &[] } else { written.items.as_slice() }
}

/// Whether the actions are all of S3's.
pub(super) fn are_all(written: &List<String>) -> bool {
    listed(written).iter().any(|pattern| pattern == "*" || pattern == "s3:*")
}

/// Whether they include `*`. MinIO takes it for an action of STS, and then ignores the resources for all actions.
pub(super) fn ignore_resources(written: &List<String>) -> bool {
    listed(written).iter().any(|pattern| pattern == "*")
}

/// Whether a pattern names actions of MinIO's other services, for which it ignores resources.
pub(super) fn is_administration(pattern: &str) -> bool {
    ["admin:", "kms:", "sts:"].iter().any(|start| pattern.starts_with(start))
}

/// Whether one of them does.
pub(super) fn name_administration(written: &List<String>) -> bool {
    listed(written).iter().any(|pattern| is_administration(pattern))
}

/// Whether a wildcard or `NotAction` may extend beyond S3.
pub(super) fn imply_administration(written: &List<String>) -> bool {
    if written.is_negated {
        !written.items.iter().any(|pattern| pattern == "*" || pattern == "admin:*")
    } else {
        written.items.iter().any(|pattern| !pattern.starts_with("s3:"))
    }
}

/// Our actions that an `Allow` of MinIO's grants.
pub(super) fn allowed(written: &List<String>, notes: &mut Notes) -> Vec<Action> {
    let is_allowed = |action: &Action| {
        // MinIO also asks for this one, which GetObject does not imply.
        let is_complete =
            *action != Action::GetObjectVersionAttributes || covers(written, "s3:GetObjectVersion");
        is_complete && counterparts(*action).into_iter().any(|name| covers(written, name))
    };
    let actions: Vec<Action> = s3_actions().filter(is_allowed).collect();
    let (inert, unsupported): (Vec<String>, Vec<String>) =
        unused(written, &actions).into_iter().partition(|name| INERT.contains(&name.as_str()));
    note_differences(written, &actions, notes);
    notes.about(inert, ChangeKind::InertActions);
    notes.about(unsupported, ChangeKind::UnsupportedActions);
    actions
}

/// Our actions that a `Deny` of MinIO's must refuse.
pub(super) fn denied(written: &List<String>, notes: &mut Notes) -> Vec<Action> {
    let (mut actions, mut stricter) = (Vec::new(), Vec::new());
    let is_covered = |name: &&str| covers(written, name);
    for action in s3_actions() {
        let counterparts = counterparts(action);
        let is_certain = if counterparts.is_empty() {
            covers(written, action.text())
        } else {
            counterparts.iter().all(is_covered)
        };
        if is_certain || vetoes(action).iter().any(is_covered) {
            actions.push(action);
        } else if counterparts.iter().any(is_covered)
            || listed(written).iter().any(|name| name == action.text())
        {
            // MinIO still allowed the request by another action, or ignored the one that its author named.
            actions.push(action);
            stricter.push(action);
        }
    }
    note_differences(written, &actions, notes);
    notes.about(unused(written, &actions), ChangeKind::InertActions);
    notes.about(names(&stricter), ChangeKind::StricterActions);
    actions
}

/// Reports the actions that the original would treat differently here.
fn note_differences(written: &List<String>, actions: &[Action], notes: &mut Notes) {
    let named = named_by(&written.items);
    let was_covered = |action: &Action| named.contains(*action) != written.is_negated;
    let added: Vec<Action> = actions.iter().copied().filter(|action| !was_covered(action)).collect();
    notes.about(names(&added), ChangeKind::AddedActions);
    if written.is_negated {
        let is_exempt = |action: &Action| {
            was_covered(action) && !actions.contains(action) && !counterparts(*action).is_empty()
        };
        let exempt: Vec<Action> = s3_actions().filter(is_exempt).collect();
        notes.about(names(&exempt), ChangeKind::ExemptedActions);
    }
}

/// The patterns that contribute none of the actions.
fn unused(written: &List<String>, actions: &[Action]) -> Vec<String> {
    let is_unused = |pattern: &&String| {
        !actions.iter().any(|action| {
            let all = [counterparts(*action), vetoes(*action).to_vec(), vec![action.text()]].concat();
            all.into_iter().any(|name| matches(pattern, name))
        })
    };
    listed(written).iter().filter(is_unused).cloned().collect()
}

fn named_by(patterns: &[String]) -> ActionSet {
    patterns.iter().fold(ActionSet::default(), |set, pattern| set.union(ActionSet::named(pattern)))
}

/// The element for a `Deny` of these actions. It keeps the original's wildcards and `NotAction`, which are shorter, and also
/// deny the actions of later releases.
pub(super) fn deny_list(written: &List<String>, denied: &[Action]) -> List<String> {
    let spared: Vec<Action> = s3_actions().filter(|action| !denied.contains(action)).collect();
    if spared.is_empty() {
        return List::of(&["s3:*"]);
    }
    if denied.is_empty() {
        return List::default();
    }
    let (inside, outside) =
        if written.is_negated { (spared.as_slice(), denied) } else { (denied, spared.as_slice()) };
    let fits = |pattern: &&String| {
        let named = ActionSet::named(pattern);
        let is_wildcard = pattern.starts_with("s3:") && pattern.contains('*');
        is_wildcard && !named.is_empty() && !outside.iter().any(|action| named.contains(*action))
    };
    let mut items: Vec<String> = written.items.iter().filter(fits).cloned().collect();
    let named = named_by(&items);
    items.extend(
        inside.iter().filter(|action| !named.contains(**action)).map(|action| action.text().to_owned()),
    );
    List { is_negated: written.is_negated, items }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_shared_action_exists() {
        for name in SHARED.split_whitespace() {
            let action = Action::parse(&format!("s3:{name}")).expect(name);
            assert_eq!(counterparts(action), [action.text()]);
        }
    }
}
