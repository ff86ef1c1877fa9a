//! Turns one statement of MinIO into the statements that mean the same here.

use super::change::{ChangeKind, Notes};
use super::draft::{Draft, List, names};
use super::{actions, conditions, resources};
use crate::action::{Action, Scope};
use crate::policy::Effect;

/// Only uploads, which include copies, have this key (access 21).
pub(super) const UPLOAD_KEY: &str = "s3:ObjectCreationOperation";
const ACL_KEY: &str = "s3:x-amz-acl";
/// MinIO ignores an upload's ACL. This one needs PutObjectAcl here, but opens the object to nobody else.
const OWNER_ACL: &str = "bucket-owner-full-control";
const ADMINISTRATION: [&str; 3] = ["iam:*", "sts:*", "esker:*"];

/// Whom a statement is attached to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Holder {
    Identity,
    Bucket,
}

/// The actions that an upload needs for its legal hold and tags, and a copy for the tags of its source (access 19, 20), each
/// with the one that suffices in MinIO. A policy for public downloads is not burdened with copies.
fn upload_needs(holder: Holder) -> &'static [(Action, Action)] {
    use Action::*;
    const ALL: &[(Action, Action)] = &[
        (PutObjectLegalHold, PutObject),
        (PutObjectTagging, PutObject),
        (GetObjectTagging, GetObject),
        (GetObjectVersionTagging, GetObjectVersion),
    ];
    if holder == Holder::Identity { ALL } else { &ALL[..2] }
}

/// Translates a statement of an identity or session policy.
pub(super) fn of_identity(mut draft: Draft, notes: &mut Notes) -> Result<Vec<Draft>, String> {
    if actions::ignore_resources(&draft.actions) {
        resources::ignore(&mut draft, notes);
    } else if actions::name_administration(&draft.actions) {
        if draft.effect == Effect::Allow
            || !draft.actions.items.iter().all(|name| actions::is_administration(name))
        {
            return Err("MinIO's admin:, kms: and sts: actions have no equivalent".to_owned());
        }
        // It may restrict a user who gets `admin` for MinIO's `consoleAdmin`.
        draft.conditions.clear();
        notes.add(ChangeKind::AdministrationDenied);
        return Ok(vec![deny_administration(draft)]);
    }
    translate_terms(&mut draft, notes)?;
    let is_administrative =
        actions::imply_administration(&draft.actions) && resources::include_account(&draft.resources);
    if draft.effect == Effect::Allow {
        if is_administrative {
            notes.add(ChangeKind::UnsupportedActions(vec!["admin:*".to_owned()]));
        }
        return Ok(allow(draft, Holder::Identity, notes));
    }
    let mut drafts = deny(draft.clone(), Holder::Identity, notes);
    if is_administrative {
        notes.add(ChangeKind::AddedActions(List::of(&ADMINISTRATION).items));
        draft.conditions.retain(|clause| clause.key.starts_with("aws:"));
        drafts.push(deny_administration(draft));
    }
    Ok(drafts)
}

/// Translates a statement of a bucket policy. MinIO consults it only for unsigned requests, whose name is empty.
pub(super) fn of_bucket(mut draft: Draft, notes: &mut Notes) -> Result<Vec<Draft>, String> {
    if draft.principals.is_negated || draft.principals.items.is_empty() {
        return Err("it needs a `Principal`".to_owned());
    }
    let written = std::mem::take(&mut draft.principals.items).into_iter().map(|(_, name)| name);
    let (everybody, named): (Vec<String>, Vec<String>) =
        written.partition(|name| name.chars().all(|c| c == '*' || c == '?'));
    notes.about(named, ChangeKind::InertPrincipals);
    if everybody.is_empty() {
        return Ok(Vec::new());
    }
    draft.principals.items.push(("AWS".to_owned(), "*".to_owned()));
    translate_terms(&mut draft, notes)?;
    if draft.effect == Effect::Deny {
        notes.add(ChangeKind::BindsUsers);
        return Ok(deny(draft, Holder::Bucket, notes));
    }
    notes.add(ChangeKind::AnonymousOnly);
    draft.require("StringEquals", "aws:PrincipalType", "Anonymous");
    Ok(allow(draft, Holder::Bucket, notes))
}

fn translate_terms(draft: &mut Draft, notes: &mut Notes) -> Result<(), String> {
    resources::translate(&mut draft.resources, notes)?;
    resources::match_keys(draft, notes)?;
    let effect = draft.effect;
    draft.conditions.iter_mut().try_for_each(|clause| conditions::translate(clause, effect, notes))
}

/// Spares the list of buckets, which is no administration (import 31).
fn deny_administration(draft: Draft) -> Draft {
    let actions = List { is_negated: true, ..List::of(&["s3:*", Action::ListPermittedBuckets.text()]) };
    Draft { actions, resources: List::of(&["*"]), ..draft }
}

/// Whether a condition of the statement can't be relied on for this action.
fn is_uncertain(draft: &Draft, action: Action) -> bool {
    draft.conditions.iter().any(|clause| conditions::differs(clause, action))
}

fn match_buckets(draft: &mut Draft, actions: &[Action], holder: Holder, notes: &mut Notes) {
    if holder == Holder::Identity && actions.iter().any(|action| action.scope() != Some(Scope::Object)) {
        resources::match_buckets(draft, notes);
    }
}

/// The statement for these actions, on uploads only (`Null` is `false`) or on other requests only.
fn by_upload(draft: &Draft, actions: &[Action]) -> Option<Draft> {
    let mut own = Draft { actions: List::of_actions(actions), ..draft.clone() };
    own.require("Null", UPLOAD_KEY, if draft.effect == Effect::Allow { "false" } else { "true" });
    (!actions.is_empty()).then_some(own)
}

/// The statement that allows uploads with [`OWNER_ACL`], or that denies all other ACLs.
fn by_acl(draft: &Draft, notes: &mut Notes) -> Draft {
    let mut own = Draft { actions: List::of_actions(&[Action::PutObjectAcl]), ..draft.clone() };
    let names = vec![format!("the ACL {OWNER_ACL}")];
    if draft.effect == Effect::Allow {
        own.require("Null", UPLOAD_KEY, "false");
        own.require("StringEquals", ACL_KEY, OWNER_ACL);
        notes.add(ChangeKind::AllowedOnUpload(names));
    } else {
        own.require("StringNotEquals", ACL_KEY, OWNER_ACL);
        notes.add(ChangeKind::NotDeniedOnUpload(names));
    }
    own
}

fn allow(mut draft: Draft, holder: Holder, notes: &mut Notes) -> Vec<Draft> {
    // A bucket's policy was for unsigned requests, and these can't watch here (changes 14).
    let needs_signature =
        |action: Action| holder == Holder::Bucket && action == Action::ListenBucketNotification;
    let (uncertain, mut allowed): (Vec<Action>, Vec<Action>) = actions::allowed(&draft.actions, notes)
        .into_iter()
        .partition(|action| is_uncertain(&draft, *action) || needs_signature(*action));
    notes.about(names(&uncertain), ChangeKind::StricterActions);
    let mut on_upload: Vec<Action> = upload_needs(holder)
        .iter()
        .filter(|(action, main)| allowed.contains(main) && !allowed.contains(action))
        .map(|(action, _)| *action)
        .collect();
    // MinIO never lets an unsigned request change an existing retention.
    if holder == Holder::Bucket && allowed.contains(&Action::PutObjectRetention) {
        allowed.retain(|action| *action != Action::PutObjectRetention);
        on_upload.push(Action::PutObjectRetention);
    }
    notes.about(names(&on_upload), ChangeKind::AllowedOnUpload);
    let uploads = by_upload(&draft, &on_upload);
    let keeps_wildcard =
        holder == Holder::Identity && uncertain.is_empty() && actions::are_all(&draft.actions);
    let needs_acl = holder == Holder::Identity && !keeps_wildcard && allowed.contains(&Action::PutObject);
    let acl = needs_acl.then(|| by_acl(&draft, notes));

    let includes_account = resources::include_account(&draft.resources);
    match_buckets(&mut draft, &allowed, holder, notes);
    if keeps_wildcard {
        return allow_all(draft, includes_account, notes);
    }
    draft.actions = List::of_actions(&allowed);
    (!allowed.is_empty()).then_some(draft).into_iter().chain(uploads).chain(acl).collect()
}

/// Keeps `s3:*`, since a list of its actions takes a quarter of a policy's length. Of the actions that it gains
/// on buckets and objects, those that could defeat a `Deny` are denied along with it.
fn allow_all(mut draft: Draft, includes_account: bool, notes: &mut Notes) -> Vec<Draft> {
    draft.actions = List::of(&["s3:*"]);
    resources::exclude_account(&mut draft.resources);
    if !includes_account {
        return vec![draft];
    }
    notes.add(ChangeKind::BucketsOnly);
    let actions = List::of_actions(&[Action::ListAllMyBuckets]);
    let list_buckets = Draft { actions, resources: List::of(&["*"]), ..draft.clone() };
    vec![draft, list_buckets]
}

fn deny(mut draft: Draft, holder: Holder, notes: &mut Notes) -> Vec<Draft> {
    let mut denied = actions::denied(&draft.actions, notes);
    // MinIO still listed the buckets that the user could use. Here the Deny is final (access 68).
    let hides_buckets = holder == Holder::Identity
        && denied.contains(&Action::ListAllMyBuckets)
        && resources::include_account(&draft.resources)
        && !(denied.contains(&Action::ListBucket) && denied.contains(&Action::GetBucketLocation));
    if hides_buckets {
        notes.about(names(&[Action::ListAllMyBuckets]), ChangeKind::StricterActions);
    }
    match_buckets(&mut draft, &denied, holder, notes);

    let uncertain: Vec<Action> =
        denied.iter().copied().filter(|action| is_uncertain(&draft, *action)).collect();
    notes.about(names(&uncertain), ChangeKind::StricterActions);
    let mut regardless = Draft { actions: List::of_actions(&uncertain), ..draft.clone() };
    regardless
        .conditions
        .retain(|clause| !uncertain.iter().any(|action| conditions::differs(clause, *action)));

    let mut not_on_upload: Vec<Action> = upload_needs(holder)
        .iter()
        .filter(|(action, main)| denied.contains(action) && !denied.contains(main))
        .map(|(action, _)| *action)
        .collect();
    notes.about(names(&not_on_upload), ChangeKind::NotDeniedOnUpload);
    let spares_acl = holder == Holder::Identity
        && denied.contains(&Action::PutObjectAcl)
        && !denied.contains(&Action::PutObject);
    let acl = spares_acl.then(|| by_acl(&draft, notes));
    not_on_upload.extend(spares_acl.then_some(Action::PutObjectAcl));
    denied.retain(|action| !not_on_upload.contains(action));
    let others = by_upload(&draft, &not_on_upload);

    draft.actions = actions::deny_list(&draft.actions, &denied);
    [draft, regardless]
        .into_iter()
        .chain(others)
        .chain(acl)
        .filter(|draft| !draft.actions.items.is_empty())
        .collect()
}
