//! PutBucketReplication and DeleteBucketReplication (changes 28).

use super::OpContext;
use crate::reply::{Reply, empty};
use esker_access::Action;
use esker_index::command::{CommandBody, PutReplication, ReplicationRules};
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::replication::Replication;
use esker_s3::xml::read;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId, VersioningState};
use futures::future::try_join_all;
use hyper::http::StatusCode;

pub(super) async fn put(
    cx: OpContext<'_>,
    document: &[u8],
    skips_validation: bool,
) -> Result<Reply, S3Error> {
    let configuration = read::replication_configuration(document)?;
    let (bucket, target) = (cx.allowed.bucket()?, cx.allowed.may_pass_role(&configuration.role)?);
    // Each object is decided when it is sent. This only catches a sender who could read none.
    for rule in configuration.rules.iter().filter(|rule| rule.is_enabled) {
        cx.allowed.may_under(Action::GetObjectVersion, rule.prefix())?;
    }
    let (route, summary) = cx.core.bucket(&bucket.bound).await?;
    for group in [GroupId::DIRECTORY, route.group] {
        cx.core.metadata.needs_level(group, configuration.level())?;
    }
    if summary.versioning != VersioningState::Enabled {
        return Err(invalid(
            "Versioning must be 'Enabled' on the bucket to apply a replication configuration.".to_owned(),
        ));
    }
    let rules = Replication::new(
        configuration,
        &cx.allowed.creator()?.encode(),
        bucket.replication.as_ref(),
        summary.sequence,
    );
    let (setting, destinations): (_, Vec<_>) =
        (rules.encode(), rules.destinations().into_iter().cloned().collect());
    if destinations.len() > PutReplication::DESTINATIONS_MAX {
        return Err(invalid(format!(
            "The rules can name at most {} destinations.",
            PutReplication::DESTINATIONS_MAX
        )));
    }
    if setting.len() > CommandBody::SETTING_BYTES_MAX {
        return Err(invalid("The rules take more than 1 MiB. Use fewer or shorter ones.".to_owned()));
    }
    if !skips_validation {
        let jobs = cx.core.jobs.get().ok_or_else(|| S3Error::not_implemented("Jobs"))?;
        try_join_all(destinations.iter().map(|name| jobs.check_destination(&target, name))).await?;
    }
    commit(cx, Some(ReplicationRules { setting, target, destinations })).await?;
    Ok(empty(StatusCode::OK))
}

pub(super) async fn delete(cx: OpContext<'_>) -> Result<Reply, S3Error> {
    let name = cx.bucket()?;
    let level = cx.core.metadata.needs_level(cx.route()?.group, FormatLevel::Five);
    match level {
        Ok(()) => commit(cx, None).await?,
        // Rules can exist all the same, if this node has yet to learn of the upgrade.
        Err(unfinished) if cx.core.bucket_setting::<Replication>(name).await?.is_some() => {
            return Err(unfinished);
        }
        Err(_) => {}
    }
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn commit(cx: OpContext<'_>, rules: Option<ReplicationRules>) -> Result<(), S3Error> {
    let bucket = cx.allowed.bucket()?;
    let command = PutReplication { bucket: bucket.id, rules };
    cx.core.command(&bucket.bound, |_| command.clone().into()).await.map(drop)
}

fn invalid(message: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message)
}
