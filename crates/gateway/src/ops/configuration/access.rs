//! The public access block, and the ownership controls. Every bucket has both until somebody deletes them.

use super::{OpContext, absent};
use crate::reply::{Reply, empty, xml};
use esker_access::{Acl, ObjectOwnership, PublicAccessBlock};
use esker_objects::bucket_settings::{Revocable, Revoke};
use esker_objects::route::BucketRef;
use esker_s3::xml::results::PublicAccessBlockConfiguration;
use esker_s3::xml::{read, write};
use esker_s3::{ErrorCode, S3Error};
use hyper::http::StatusCode;

pub(super) async fn get_block(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    Ok(shown_block(shown(cx, bucket, ErrorCode::NoSuchPublicAccessBlock).await?))
}

/// The document of a block.
pub(super) fn shown_block(block: PublicAccessBlock) -> Reply {
    let PublicAccessBlock {
        block_public_acls,
        ignore_public_acls,
        block_public_policy,
        restrict_public_buckets,
    } = block;
    let document = PublicAccessBlockConfiguration {
        block_public_acls,
        ignore_public_acls,
        block_public_policy,
        restrict_public_buckets,
    };
    xml(document.to_xml())
}

pub(super) async fn put_block(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let block = block_of(document)?;
    cx.core.set_bucket_setting(bucket, Some(&Revocable::Set(block))).await?;
    Ok(empty(StatusCode::OK))
}

/// The block that a body describes.
pub(super) fn block_of(document: &[u8]) -> Result<PublicAccessBlock, S3Error> {
    let document = read::public_access_block(document)?;
    Ok(PublicAccessBlock {
        block_public_acls: document.block_public_acls,
        ignore_public_acls: document.ignore_public_acls,
        block_public_policy: document.block_public_policy,
        restrict_public_buckets: document.restrict_public_buckets,
    })
}

pub(super) async fn delete_block(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    revoke::<PublicAccessBlock>(cx, bucket).await
}

pub(super) async fn get_ownership(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    let ownership: ObjectOwnership = shown(cx, bucket, ErrorCode::OwnershipControlsNotFound).await?;
    Ok(xml(write::ownership_controls(ownership.text())))
}

pub(super) async fn put_ownership(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let name = read::ownership_controls(document)?;
    let ownership = ObjectOwnership::parse(&name).ok_or_else(|| {
        let message = "<ObjectOwnership> must be BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter.";
        S3Error::message(ErrorCode::MalformedXml, message)
    })?;
    if ownership == ObjectOwnership::BucketOwnerEnforced {
        // access 35: whom the list lets in would be shut out unnoticed.
        let acl: Option<Acl> = cx.core.bucket_setting(bucket).await?;
        if acl.is_some_and(|acl| cx.allowed.owner().is_none_or(|owner| acl.names_others(&owner.canonical))) {
            return Err(ErrorCode::InvalidBucketAclWithObjectOwnership.into());
        }
    }
    cx.core.set_bucket_setting(bucket, Some(&Revocable::Set(ownership))).await?;
    Ok(empty(StatusCode::OK))
}

pub(super) async fn delete_ownership(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    revoke::<ObjectOwnership>(cx, bucket).await
}

/// What a GET shows: what is in force, unless it was deleted.
async fn shown<T: Revoke>(cx: OpContext<'_>, bucket: &BucketRef, deleted: ErrorCode) -> Result<T, S3Error> {
    match cx.core.bucket_setting(bucket).await? {
        Some(Revocable::Deleted) => Err(absent(deleted, bucket)),
        stored => Ok(Revocable::in_force(stored)),
    }
}

async fn revoke<T: Revoke>(cx: OpContext<'_>, bucket: &BucketRef) -> Result<Reply, S3Error> {
    cx.core.set_bucket_setting(bucket, Some(&Revocable::<T>::Deleted)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}
