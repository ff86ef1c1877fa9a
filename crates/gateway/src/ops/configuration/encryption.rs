//! GetBucketEncryption and PutBucketEncryption.

use super::{OpContext, absent};
use crate::reply::{Reply, empty, xml};
use esker_objects::key_ring::is_locked_key;
use esker_objects::route::BucketRef;
use esker_s3::bucket_encryption::{BucketEncryption, DefaultEncryption};
use esker_s3::xml::read;
use esker_s3::{ErrorCode, S3Error};
use hyper::http::StatusCode;

/// What new objects get, whether the bucket says so or the server.
pub(super) async fn get(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let own: Option<BucketEncryption> = cx.core.bucket_setting(bucket).await?;
    let is_set = own.is_some();
    let mut encryption = own.unwrap_or_default();
    if encryption.default.is_none() && cx.core.has_active_key().await? {
        encryption.default = Some(DefaultEncryption::Managed);
    }
    match is_set || encryption.default.is_some() {
        true => Ok(xml(encryption.to_xml())),
        false => Err(absent(ErrorCode::ServerSideEncryptionConfigurationNotFound, bucket)),
    }
}

pub(super) async fn put(cx: OpContext<'_>, bucket: &BucketRef, document: &[u8]) -> Result<Reply, S3Error> {
    let encryption = read::bucket_encryption(document)?;
    // A default that no write could follow is refused now.
    if let Some(default) = &encryption.default {
        let id = match default {
            DefaultEncryption::Managed => None,
            DefaultEncryption::Named(id) => id.as_deref(),
        };
        // A locked key is expected back, and a start with `--apply` must not wait for it (enterprise 4).
        if let Err(error) = cx.core.named_key(id).await
            && !is_locked_key(&error)
        {
            return Err(error);
        }
    }
    cx.core.set_bucket_setting(bucket, Some(&encryption)).await?;
    Ok(empty(StatusCode::OK))
}
