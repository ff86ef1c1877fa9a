//! `esker lifecycle explain`

use super::store::{BucketState, Hold, Store, Version};
use super::{Present, day};
use crate::iam::IamError;
use esker_s3::lifecycle::{
    Action, Content, Due, Expiration, LifecycleConfiguration, Lock, Place, Rule, RuleStatus, Stays,
    VersionFacts,
};
use esker_types::VersionLock;
use std::fmt::Write as _;

/// Most versions that are explained.
const VERSIONS_MAX: usize = 1000;

pub(super) async fn explain(
    store: &Store,
    bucket: &str,
    key: &str,
    present: Present,
) -> Result<String, IamError> {
    let Some(rules) = store.rules(bucket).await? else {
        return Ok(format!("{bucket} has no lifecycle rules: nothing is removed by itself\n"));
    };
    let state = store.state(bucket).await?;
    let holds = store.holds(bucket, key).await?;
    let (mut versions, mut told, mut count) = (store.versions(bucket, key), String::new(), 0);
    if store.is_paused(bucket).await {
        told += &super::paused(bucket);
    }
    while let Some((version, place)) = versions.next().await? {
        // Longer keys with this beginning come later.
        if version.key != key {
            break;
        }
        count += 1;
        if count > VERSIONS_MAX {
            told += "… and older versions\n";
            break;
        }
        let tags = match version.size.is_some() && rules.asks_for_tags(key) {
            true => store.tags(bucket, &version).await?,
            false => Vec::new(),
        };
        let mut lock = VersionLock::default();
        if state.has_lock && version.size.is_some() {
            lock = store.lock(bucket, &version).await?;
        }
        let content =
            version.size.map_or(Content::Marker, |size| Content::Object { size, tags: &tags, lock });
        let facts = VersionFacts { key, last_modified: version.made, content, place };
        told += &heading(&version, place);
        match rules.due(&facts, present.calendar) {
            Some(due) => {
                told += &format!("    {}\n", what_happens(&due, state, present));
                for hold in holds.iter().filter(|hold| hold.versions.contains(&version.id)) {
                    let _ = writeln!(told, "      {}", held(hold, bucket));
                }
            }
            None => {
                told += "    stays\n";
                for (rule, why) in rules.without_effect(&facts) {
                    let _ = writeln!(told, "      {}", why_not(rule, why));
                }
            }
        }
    }
    if count == 0 {
        return Ok(format!("{bucket} has no version of {key}\n"));
    }
    for hint in hints(&rules, state) {
        told += &format!("\n{hint}\n");
    }
    Ok(told)
}

fn heading(version: &Version, place: Place) -> String {
    let what = version.size.map_or("delete marker".to_owned(), crate::format::bytes);
    let made = esker_s3::times::format_iso8601(version.made);
    match place {
        Place::Current(_) => format!("{}  current, {what}, of {made}\n", version.id),
        Place::Noncurrent { since, .. } => {
            let since = esker_s3::times::format_iso8601(since);
            format!("{}  noncurrent since {since}, {what}, of {made}\n", version.id)
        }
    }
}

fn what_happens(due: &Due<'_>, state: BucketState, present: Present) -> String {
    let when = match due.at <= present.now {
        true => format!("since {}, so it is next", day(due.at)),
        false => format!("on {}", day(due.at)),
    };
    let what = match due.action {
        Action::ExpireCurrent if state.is_versioned => "is hidden by a delete marker",
        _ => "is removed for good",
    };
    let lock = match due.lock {
        None => String::new(),
        Some(Lock::Retention(retention)) => format!(", but is locked until {}", day(retention.until)),
        Some(Lock::LegalHold) => ", but has a legal hold".to_owned(),
    };
    format!("{what} by the rule {:?}, due {when}{lock}", due.rule.id)
}

fn held(Hold { job, state, until, .. }: &Hold, bucket: &str) -> String {
    match until {
        Some(until) => format!("but undo job {job} holds it until {until}"),
        None => format!(
            "but undo job {job}, which is {state}, holds it until a day after its end: esker undo cancel {bucket} {job}"
        ),
    }
}

fn why_not(rule: &Rule, why: Stays) -> String {
    let why = match why {
        Stays::Disabled => "is disabled".to_owned(),
        Stays::OtherKeys => "is about other keys".to_owned(),
        Stays::OtherObjects => "is about other tags or sizes".to_owned(),
        Stays::OtherVersions => "does nothing to such a version".to_owned(),
        Stays::Kept(newest) => format!("keeps the newest noncurrent objects, up to {newest}"),
    };
    format!("the rule {:?} {why}", rule.id)
}

/// What people overlook.
fn hints(rules: &LifecycleConfiguration, state: BucketState) -> Vec<&'static str> {
    let any = |does: fn(&Rule) -> bool| {
        rules.rules.iter().filter(|rule| rule.status == RuleStatus::Enabled).any(does)
    };
    let expires = any(|rule| matches!(rule.expiration, Some(Expiration::Days(_) | Expiration::Date(_))));
    let removes = any(|rule| rule.noncurrent.is_some());
    let cleans = any(|rule| rule.expiration == Some(Expiration::ExpiredMarker(true)));
    let mut hints = Vec::new();
    if state.is_versioned && expires && !removes {
        hints.push(
            "The bucket keeps versions, so Expiration alone frees no space: what it hides stays as a noncurrent version.\n\
             NoncurrentVersionExpiration removes those.",
        );
    }
    if state.is_versioned && removes && !expires && !cleans {
        hints.push(
            "When all versions of a deleted key are gone, its delete marker stays for ever. A rule with\n\
             ExpiredObjectDeleteMarker removes it.",
        );
    }
    if rules.has_transitions() {
        hints.push("There is one storage class, so transitions do nothing.");
    }
    hints
}
