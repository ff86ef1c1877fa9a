//! GetBucketNotificationConfiguration and PutBucketNotificationConfiguration (changes 7).

use super::OpContext;
use crate::reply::{Reply, empty, xml};
use esker_access::AccountId;
use esker_index::command::PutNotifications;
use esker_index::records::TargetKind;
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::route::BucketRef;
use esker_objects::targets::target_id;
use esker_s3::notification::{NotificationConfiguration, NotificationRule, TargetArn};
use esker_s3::xml::read;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use hyper::http::StatusCode;
use std::collections::BTreeMap;

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let configuration: Option<NotificationConfiguration> = cx.core.bucket_setting(bucket).await?;
    Ok(xml(configuration.unwrap_or_default().to_xml()))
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
    if stored.as_ref().is_some_and(|stored| stored.len() > PutNotifications::BYTES_MAX) {
        let most = PutNotifications::BYTES_MAX;
        let message =
            format!("The rules take more than {most} bytes with their ids. Use fewer or shorter ones.");
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }

    let route = cx.route()?;
    let needs_level = |group| cx.core.metadata.needs_level(group, FormatLevel::Five);
    if let Err(unfinished) = needs_level(GroupId::DIRECTORY).and_then(|()| needs_level(route.group)) {
        // Rules can exist all the same, if this node has yet to learn of the upgrade.
        let old: Option<NotificationConfiguration> = cx.core.bucket_setting(&bucket.bound).await?;
        return if stored.is_none() && old.is_none() { Ok(empty(StatusCode::OK)) } else { Err(unfinished) };
    }

    let mut command = PutNotifications {
        bucket: bucket.id,
        configuration: stored,
        targets: Vec::new(),
        sends_test: !skips_validation,
    };
    for (id, (arn, rules)) in targets {
        match cx.core.target(&id).await?.map(|record| record.kind) {
            None if !skips_validation => {
                return Err(unusable(arn, "There is no such queue or target. Create it first."));
            }
            Some(TargetKind::External(target)) if target.is_store() => {
                return Err(unusable(arn, "The target is an S3 store, which takes no events."));
            }
            _ => {}
        }
        command.targets.push((id, rules.encode()));
    }
    cx.core.command(&bucket.bound, |_| command.clone().into()).await?;
    Ok(empty(StatusCode::OK))
}

/// The rules of each target, with the first ARN that names it, by the target's id. Refuses rules that the sender may not set.
fn by_target<'r>(
    cx: OpContext<'_>,
    rules: &'r [NotificationRule],
) -> Result<BTreeMap<String, (&'r TargetArn, NotificationConfiguration)>, S3Error> {
    let (owner, settings) = (cx.allowed.bucket()?.account.id, &cx.core.settings);
    let mut targets = BTreeMap::new();
    for rule in rules {
        let arn = &rule.target;
        let account = arn.account.as_deref().map_or(Some(owner), AccountId::parse);
        let account = account.ok_or_else(|| unusable(arn, "No account has this id."))?;
        cx.allowed.may_notify(account, &arn.name, &rule.filter.prefix)?;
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
        entry.or_insert_with(|| (arn, NotificationConfiguration::default())).1.rules.push(rule.clone());
    }
    if targets.len() > PutNotifications::TARGETS_MAX {
        let message = format!("A bucket's rules can name at most {} targets.", PutNotifications::TARGETS_MAX);
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }
    Ok(targets)
}

/// S3's error for a target that can't be used. Clients show only the message, so that repeats the details.
fn unusable(arn: &TargetArn, why: &str) -> S3Error {
    let message = format!("Unable to validate the following destination configurations: {}. {why}", arn.text);
    S3Error::message(ErrorCode::InvalidArgument, message)
        .with_extra("ArgumentName1", &arn.text)
        .with_extra("ArgumentValue1", why)
}
