//! GetBucketNotificationConfiguration and PutBucketNotificationConfiguration (changes 7).

use super::OpContext;
use crate::reply::{Reply, empty, xml};
use esker_access::AccountId;
use esker_index::command::PutNotifications;
use esker_index::records::{TargetKind, TargetRecord};
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::route::BucketRef;
use esker_objects::subscription::{Subscription, is_same_rule};
use esker_objects::targets::target_id;
use esker_s3::events::Reading;
use esker_s3::notification::{NotificationConfiguration, NotificationRule, TargetArn};
use esker_s3::xml::read;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use hyper::http::StatusCode;
use std::collections::BTreeMap;

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let configuration: Option<NotificationConfiguration> = cx.core.bucket_setting(bucket).await?;
    let mut configuration = configuration.unwrap_or_default();
    if cx.allowed.is_from_minio_client() {
        configuration.spell_as_minio();
    }
    Ok(xml(configuration.to_xml()))
}

pub(super) async fn put(
    cx: OpContext<'_>,
    document: &[u8],
    skips_validation: bool,
) -> Result<Reply, S3Error> {
    let configuration = read::notification_configuration(document)?;
    let bucket = cx.allowed.bucket()?;
    // Every permission is decided before anything tells which targets exist.
    let targets = by_target(cx, &configuration.rules)?;
    let stored = (!targets.is_empty()).then(|| configuration.encode());
    let mut values = targets.values().map(|(_, rules)| rules.encode()).chain(stored.clone());
    if values.any(|value| value.len() > PutNotifications::BYTES_MAX) {
        let most = PutNotifications::BYTES_MAX;
        let message =
            format!("The rules take more than {most} bytes with their ids. Use fewer or shorter ones.");
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }

    let route = cx.route()?;
    let level = if configuration.has_minio_names() { FormatLevel::Six } else { FormatLevel::Five };
    let needs_level = |group| cx.core.metadata.needs_level(group, level);
    if let Err(unfinished) = needs_level(GroupId::DIRECTORY).and_then(|()| needs_level(route.group)) {
        // Rules can exist all the same, if this node has yet to learn of the upgrade.
        let old: Option<NotificationConfiguration> = cx.core.bucket_setting(&bucket.bound).await?;
        return if stored.is_none() && old.is_none() { Ok(empty(StatusCode::OK)) } else { Err(unfinished) };
    }

    let old: Option<NotificationConfiguration> = match stored {
        Some(_) => cx.core.bucket_setting(&bucket.bound).await?,
        None => None,
    };
    let old = old.unwrap_or_default();
    let mut command = PutNotifications {
        bucket: bucket.id,
        configuration: stored,
        targets: Vec::new(),
        sends_test: !skips_validation,
    };
    let mut knows_scopes = true;
    for (id, (arn, mut rules)) in targets {
        let target = cx.core.target(&id).await?;
        if has_scopes(cx)? && !keep_scopes(cx, &mut rules, &old, (&id, target.as_ref())).await? {
            if configuration != old {
                return Err(expired(arn));
            }
            knows_scopes = false;
        }
        match target {
            None if !skips_validation => {
                return Err(unusable(arn, "There is no such queue or target. Create it first."));
            }
            Some(TargetRecord { kind: TargetKind::External(target), .. }) if target.is_store() => {
                return Err(unusable(arn, "The target is an S3 store, which takes no events."));
            }
            Some(target) if target.has_minio_format() => {
                cx.core.metadata.needs_level(route.group, FormatLevel::Six)?;
                rules.use_minio_events();
                if rules.rules().any(|(_, shows_metadata)| !shows_metadata) {
                    let why = "events will lack metadata, since a rule's author may not read all versions of the bucket";
                    tracing::warn!(bucket = %bucket.name, to = %id, "{why}");
                }
            }
            Some(target) if !skips_validation => {
                if let Some(why) = cx.core.queue_refusal(&id, &target, bucket.name.as_str()) {
                    return Err(unusable(arn, &why));
                }
            }
            _ => {}
        }
        command.targets.push((id, rules.encode()));
    }
    // Otherwise these very rules are stored already, with the scopes that they must keep.
    if knows_scopes {
        cx.core.command(&bucket.bound, |_| command.clone().into()).await?;
    }
    Ok(empty(StatusCode::OK))
}

/// The rules of each target, with the first ARN that names it, by the target's id. Refuses rules that the sender may not set.
fn by_target<'r>(
    cx: OpContext<'_>,
    rules: &'r [NotificationRule],
) -> Result<BTreeMap<String, (&'r TargetArn, Subscription)>, S3Error> {
    let (owner, settings) = (cx.allowed.bucket()?.account.id, &cx.core.settings);
    let has_scopes = has_scopes(cx)?;
    let mut targets = BTreeMap::new();
    for rule in rules {
        let arn = &rule.target;
        let account = arn.account.as_deref().map_or(Some(owner), AccountId::parse);
        let account = account.ok_or_else(|| unusable(arn, "No account has this id."))?;
        let keys = has_scopes.then(|| rule.filter.keys.read_as(&Reading::ALL, &Reading::ALL)).transpose()?;
        let scope = cx.allowed.may_notify(account, &arn.name, keys.as_ref().unwrap_or(&rule.filter.keys))?;
        if keys.map_or_else(|| is_ambiguous(rule), |keys| keys.stems().count() > scope.readings.len()) {
            let (bucket, why) =
                (&cx.allowed.bucket()?.name, if has_scopes { "more permissions" } else { "format level 6" });
            tracing::warn!(%bucket, rule = ?rule.id, "a reading of a notification filter is left out, since it needs {why}");
        }
        // Otherwise a stranger's rule would go on revealing keys after the bucket's policy has revoked the stranger.
        if account != owner {
            let message = format!("{} belongs to another account than the bucket.", arn.text);
            return Err(S3Error::message(ErrorCode::AccessDenied, message));
        }
        if arn.region.as_ref().is_some_and(|region| !settings.regions().accepts(region)) {
            return Err(unusable(
                arn,
                &format!("The ARN must name the bucket's region, {}.", settings.region),
            ));
        }
        let entry = targets.entry(target_id(account, &arn.name));
        entry
            .or_insert_with(|| (arn, Subscription::default()))
            .1
            .push(rule.clone(), has_scopes.then_some(scope));
    }
    if targets.len() > PutNotifications::TARGETS_MAX {
        let message = format!("A bucket's rules can name at most {} targets.", PutNotifications::TARGETS_MAX);
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }
    Ok(targets)
}

/// Clients change one rule by writing all back, which must not lend the others this sender's permissions. False if a
/// scope that matters is unknown.
async fn keep_scopes(
    cx: OpContext<'_>,
    rules: &mut Subscription,
    old: &NotificationConfiguration,
    (id, target): (&str, Option<&TargetRecord>),
) -> Result<bool, S3Error> {
    let stored = cx.core.subscription(cx.route()?.group, cx.allowed.bucket()?.id, id).await?;
    // An expired delivery does not show its scopes. The narrowest will do for a rule that no other would change.
    let mut narrowest = Subscription::default();
    let is_old = |rule: &NotificationRule| old.rules.iter().any(|other| is_same_rule(rule, other));
    for (rule, _) in rules.rules().filter(|(rule, _)| stored.is_none() && is_old(rule)) {
        if is_ambiguous(rule) || target.is_some_and(TargetRecord::has_minio_format) {
            return Ok(false);
        }
        narrowest.push(rule.clone(), None);
    }
    rules.keep_scopes_of(&stored.unwrap_or(narrowest));
    Ok(true)
}

/// Whether a rule's filter has more than its literal reading.
fn is_ambiguous(rule: &NotificationRule) -> bool {
    rule.filter.keys.read_as(&Reading::ALL, &Reading::ALL).is_ok_and(|all| all != rule.filter.keys)
}

fn has_scopes(cx: OpContext<'_>) -> Result<bool, S3Error> {
    Ok(cx.core.metadata.level(cx.route()?.group) >= FormatLevel::Six)
}

fn expired(arn: &TargetArn) -> S3Error {
    let message = format!(
        "The backlog for {} has expired, and its rules can't be kept until their delivery runs again. Retry, resume it if \
         it is paused, or give them new ids.",
        arn.text
    );
    S3Error::message(ErrorCode::OperationAborted, message)
}

/// S3's error for a target that can't be used. Clients show only the message, so that repeats the details.
fn unusable(arn: &TargetArn, why: &str) -> S3Error {
    let message = format!("Unable to validate the following destination configurations: {}. {why}", arn.text);
    S3Error::message(ErrorCode::InvalidArgument, message)
        .with_extra("ArgumentName1", &arn.text)
        .with_extra("ArgumentValue1", why)
}
