//! Translates MinIO's resource patterns.
//!
//! In identity policies, MinIO matches a request for a bucket as `BUCKET/`, or by a pattern that is exactly `BUCKET`. So
//! `BUCKET/*` includes the bucket, and `*-logs` names no bucket at all. A request for no bucket is matched as `/`. A pattern
//! without wildcards also matches the folder object of that name.

use super::change::{ChangeKind, Notes};
use super::conditions::variables;
use super::draft::{Draft, List};
use crate::pattern::{Pattern, Wildcards};
use crate::policy::Effect;

const S3: &str = "arn:aws:s3:::";
const EVERYTHING: &str = "arn:aws:s3:::*";
const WILDCARDS: [char; 2] = ['*', '?'];

/// Adapts a statement whose resources MinIO ignored. An `Allow` keeps them, since its author meant them as a limit.
pub(super) fn ignore(draft: &mut Draft, notes: &mut Notes) {
    let List { is_negated, items } = &draft.resources;
    if !*is_negated && items.iter().any(|arn| arn == EVERYTHING) {
        return;
    }
    if draft.effect == Effect::Allow && !items.is_empty() {
        notes.add(ChangeKind::Stricter("the action *, whose resources MinIO ignored,".to_owned()));
    } else {
        notes.add(ChangeKind::AllResources);
        draft.resources = List::of(&[EVERYTHING]);
    }
}

/// Checks the patterns, and translates their variables.
pub(super) fn translate(resources: &mut List<String>, notes: &mut Notes) -> Result<(), String> {
    if resources.items.is_empty() {
        return Err("it has no resource".to_owned());
    }
    for arn in &mut resources.items {
        *arn = variables(if *arn == "*" { EVERYTHING } else { arn.as_str() }, notes)?;
        let is_sound = |name: &str| {
            // Here `?` alone would also match the account, whose name is `*`.
            let is_vague = name.contains('?') && name.chars().all(|c| WILDCARDS.contains(&c));
            !(is_vague || name.is_empty() || name.starts_with('/'))
        };
        if !arn.strip_prefix(S3).is_some_and(is_sound) {
            return Err(format!("the resource `{arn}` has no equivalent"));
        }
    }
    Ok(())
}

/// Whether MinIO applied them to requests for no bucket, such as ListBuckets.
pub(super) fn include_account(resources: &List<String>) -> bool {
    let account = format!("{S3}/");
    let matches = |arn: &String| Pattern::plain(arn, Wildcards::Count).matches_plain(&account);
    resources.items.iter().any(matches) != resources.is_negated
}

/// Makes them match all buckets and objects that they did, but not the account. A bucket's name has at least three characters.
pub(super) fn exclude_account(resources: &mut List<String>) {
    if resources.is_negated {
        resources.items.push(format!("{S3}?"));
        return;
    }
    for arn in resources.items.iter_mut().filter(|arn| arn.trim_end_matches('*') == S3) {
        *arn = format!("{S3}??*");
    }
}

/// Whether matching too much errs towards refusing.
fn may_widen(draft: &Draft) -> bool {
    (draft.effect == Effect::Deny) != draft.resources.is_negated
}

/// Whether it matters that `?` is one byte in MinIO, and one character here. It does not in `?*`.
pub(super) fn counts_bytes(pattern: &str) -> bool {
    pattern.split(|c: char| !WILDCARDS.contains(&c)).any(|run| run == "?" || run.matches('?').count() > 1)
}

/// Makes the patterns err towards refusing where MinIO matched other keys.
pub(super) fn match_keys(draft: &mut Draft, notes: &mut Notes) -> Result<(), String> {
    let may_widen = may_widen(draft);
    let written = std::mem::take(&mut draft.resources.items);
    let arns = &mut draft.resources.items;
    for arn in &written {
        let (bucket, keys) = arn.split_once('/').unwrap_or_default();
        if counts_bytes(keys) {
            notes.add(ChangeKind::Stricter(arn.clone()));
            arns.extend(may_widen.then(|| format!("{bucket}/{}", keys.replace('?', "*"))));
            continue;
        }
        arns.push(arn.clone());
        let is_one_key = !keys.is_empty() && !keys.ends_with('/') && !arn.contains(WILDCARDS);
        if may_widen && is_one_key && !written.contains(&format!("{arn}/*")) {
            arns.push(format!("{arn}/"));
            notes.add(ChangeKind::AddedFolder(arn.clone()));
        }
    }
    if arns.is_empty() {
        return Err("`?` in a key has no equivalent, since MinIO matched one byte with it".to_owned());
    }
    Ok(())
}

/// Makes the patterns of an identity policy match the buckets that they matched in MinIO.
pub(super) fn match_buckets(draft: &mut Draft, notes: &mut Notes) {
    let may_widen = may_widen(draft);
    let written = std::mem::take(&mut draft.resources.items);
    let mut arns = Vec::new();
    for arn in &written {
        let is_exact = match arn.split_once('/') {
            Some((bucket, keys)) => {
                arns.push(arn.clone());
                let lacks_bucket =
                    keys.chars().all(|c| c == '*') && !written.iter().any(|other| other == bucket);
                // A wildcard crosses slashes, so a pattern for buckets may match further objects.
                let start = if keys.is_empty() { bucket } else { bucket.strip_suffix('*').unwrap_or(bucket) };
                let is_exact = !start.contains(WILDCARDS);
                if lacks_bucket && (is_exact || may_widen) {
                    arns.push(bucket.to_owned());
                    notes.add(ChangeKind::AddedBucket(bucket.to_owned()));
                }
                is_exact || !lacks_bucket
            }
            None => {
                let matched_buckets =
                    !arn.contains(WILDCARDS) || arn.ends_with('*') || written.contains(&format!("{arn}/*"));
                if matched_buckets || may_widen {
                    arns.push(arn.clone());
                }
                // In MinIO a last `?` also matched the slash after the bucket.
                let shorter = arn.trim_end_matches('*').strip_suffix('?');
                arns.extend(shorter.filter(|_| may_widen).map(str::to_owned));
                matched_buckets && shorter.is_none()
            }
        };
        if !is_exact {
            notes.add(ChangeKind::Stricter(arn.clone()));
        }
    }
    if arns.is_empty() && draft.resources.is_negated {
        draft.resources = List::of(&[EVERYTHING]);
    } else {
        draft.resources.items = arns;
    }
}
