//! GetBucketLifecycleConfiguration, PutBucketLifecycleConfiguration (lock-lifecycle 17, 19, 27).

use super::super::OpContext;
use super::absent;
use crate::reply::{Reply, ReplyExt as _, empty, xml};
use crate::settings::Transitions;
use esker_index::command::CommandBody;
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::route::BucketRef;
use esker_s3::lifecycle::{LifecycleConfiguration, TRANSITION_MINIMUM, TransitionMinimum};
use esker_s3::request::operation::PutBucketLifecycleConfiguration;
use esker_s3::xml::read::lifecycle_rules;
use esker_s3::{ErrorCode, S3Error};
use hyper::http::{HeaderName, StatusCode};

pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let rules = cx.core.bucket_setting::<LifecycleConfiguration>(bucket).await?;
    let rules = rules.ok_or_else(|| absent(ErrorCode::NoSuchLifecycleConfiguration, bucket))?;
    Ok(with_minimum(xml(rules.to_xml()), rules.transition_minimum))
}

pub(in crate::ops) async fn put(
    cx: OpContext<'_>,
    input: PutBucketLifecycleConfiguration,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let PutBucketLifecycleConfiguration { transition_minimum, .. } = input;
    let bucket = cx.bucket()?;
    let rules = lifecycle_rules(document)?;
    let configuration = LifecycleConfiguration { rules, transition_minimum };
    if configuration.has_transitions() && cx.core.settings.transitions == Transitions::Refused {
        let message = "Storage classes are only labels here, and no rule changes them. Remove the transitions, or set \
                       --lifecycle-transitions keep to store them without effect.";
        return Err(S3Error::message(ErrorCode::InvalidStorageClass, message));
    }
    if configuration.encode().len() > CommandBody::SETTING_BYTES_MAX {
        return Err(ErrorCode::MaxMessageLengthExceeded.into());
    }
    cx.core.set_bucket_setting(bucket, Some(&configuration)).await?;
    Ok(with_minimum(empty(StatusCode::OK), transition_minimum))
}

/// Terraform waits until it reads what it wrote.
fn with_minimum(reply: Reply, minimum: TransitionMinimum) -> Reply {
    reply.with(HeaderName::from_static(TRANSITION_MINIMUM), minimum.name())
}
