//! GetBucketAcl, PutBucketAcl, GetObjectAcl, PutObjectAcl. Where access control lists don't count, each shows what is the case:
//! the bucket's owner may do everything, and nobody else anything (access 35).

use super::super::OpContext;
use super::super::acls::{GivenAcl, accepted};
use super::super::object_tagging::changed;
use crate::reply::{Reply, ReplyExt as _, empty, xml};
use esker_access::{Acl, CannedAcl, CanonicalId, Grant, Grantee};
use esker_index::command::{PutAcl, Target};
use esker_index::query::Detail;
use esker_objects::bucket_settings::{decode_acl, encode_acl};
use esker_objects::find_version::{FoundObject, Wanted};
use esker_s3::request::AclHeaders;
use esker_s3::request::operation::{GetObjectAcl, PutBucketAcl, PutObjectAcl};
use esker_s3::xml::read::access_control_policy;
use esker_s3::xml::write::{ShownGrantee, access_control_list};
use esker_s3::{ErrorCode, S3Error};
use esker_types::FormatLevel;
use hyper::http::StatusCode;

pub(in crate::ops) fn get_bucket(cx: OpContext<'_>) -> Result<Reply, S3Error> {
    let bucket = cx.allowed.bucket()?;
    let owner = &bucket.account.canonical;
    let acl = bucket.acl.clone().unwrap_or_else(|| CannedAcl::Private.for_bucket(owner));
    Ok(show(cx, owner, &acl))
}

pub(in crate::ops) async fn put_bucket(
    cx: OpContext<'_>,
    input: PutBucketAcl,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let given = given(cx, input.acl, document)?;
    let bucket = cx.allowed.bucket()?;
    let owner = &bucket.account.canonical;
    if let Some(acl) = accepted(cx, bucket, &given, given.for_bucket(owner))? {
        // One that is its owner's alone needs no list.
        let acl = Some(acl).filter(|acl| !acl.is_private_to(owner));
        cx.core.set_bucket_setting(cx.bucket()?, acl.as_ref()).await?;
    }
    Ok(empty(StatusCode::OK))
}

pub(in crate::ops) async fn get_object(cx: OpContext<'_>, input: &GetObjectAcl) -> Result<Reply, S3Error> {
    let GetObjectAcl { key, version, .. } = input;
    let name = cx.bucket()?;
    let route = cx.route()?;
    // Before level 3 there are no lists, and not everybody knows the question.
    let has_acls = cx.core.metadata.level(route.group) >= FormatLevel::Three;
    let detail = if has_acls { Detail::Attachments } else { Detail::Record };
    let object =
        cx.find(Wanted { bucket: name, key, version: version.clone(), detail }).await?.for_read(key)?;
    let bucket = cx.allowed.bucket()?;
    let own = &bucket.account.canonical;
    let (owner, acl) = match bucket.has_acls() {
        false => (own.clone(), None),
        true => {
            (owner_of(&object, own)?, object.acl.as_ref().map(|acl| decode_acl(acl).ok_or_else(unreadable)))
        }
    };
    let acl = acl.unwrap_or_else(|| Ok(CannedAcl::Private.for_bucket(&owner)))?;
    Ok(show(cx, &owner, &acl).with_version(object.shown_version))
}

pub(in crate::ops) async fn put_object(
    cx: OpContext<'_>,
    input: PutObjectAcl,
    document: &[u8],
) -> Result<Reply, S3Error> {
    let PutObjectAcl { key, version, acl, .. } = input;
    let name = cx.bucket()?;
    let wanted = Wanted { bucket: name, key: &key, version: version.clone(), detail: Detail::Record };
    let object = cx.find(wanted).await?.for_put_acl(&key)?;
    let given = given(cx, acl, document)?;
    let bucket = cx.allowed.bucket()?;
    let own = &bucket.account.canonical;
    let owner = owner_of(&object, own)?;
    let Some(acl) = accepted(cx, bucket, &given, given.for_object(&owner, own))? else {
        return Ok(empty(StatusCode::OK).with_version(object.shown_version));
    };
    let route = cx.route()?;
    cx.core.metadata.needs_level(route.group, FormatLevel::Three)?;
    let acl = Some(acl).filter(|acl| !acl.is_private_to(&owner)).map(|acl| encode_acl(&acl));
    // The version may have been named inside of the key.
    let version = if object.key == key { version } else { Some(object.version) };
    let command = |bucket| {
        let target = Target { bucket, key: object.key.clone() };
        cx.allowed.guarded(PutAcl { target, version: version.clone(), acl: acl.clone() }.into())
    };
    let version = changed(cx.core.command(name, command).await, &key, "PUT")?;
    Ok(empty(StatusCode::OK).with_version(version))
}

fn owner_of(object: &FoundObject, bucket_owner: &CanonicalId) -> Result<CanonicalId, S3Error> {
    let Some(owner) = &object.owner else { return Ok(bucket_owner.clone()) };
    CanonicalId::parse(owner).ok_or_else(unreadable)
}

fn unreadable() -> S3Error {
    tracing::error!("the access control list of a version can't be read");
    ErrorCode::InternalError.into()
}

/// The list that a request brings (access 37).
fn given(cx: OpContext<'_>, headers: Option<AclHeaders>, document: &[u8]) -> Result<GivenAcl, S3Error> {
    let message = "An access control list is either in x-amz-acl, or in x-amz-grant-…, or in the body";
    match (headers, document.trim_ascii().is_empty()) {
        (Some(headers), true) => GivenAcl::of_headers(cx, &headers),
        (None, false) => GivenAcl::of_grants(cx, &access_control_policy(document)?),
        (Some(_), false) => Err(S3Error::message(ErrorCode::InvalidRequest, message)),
        (None, true) => Err(S3Error::message(ErrorCode::MissingSecurityHeader, message)
            .with_extra("MissingHeaderName", "x-amz-acl")),
    }
}

fn show(cx: OpContext<'_>, owner: &CanonicalId, acl: &Acl) -> Reply {
    let grant = |Grant { grantee, permission }: &Grant| {
        let grantee = match grantee {
            Grantee::Account(id) => ShownGrantee::Account(cx.account_shown(id)),
            group => ShownGrantee::Group(group.uri().unwrap_or_default()),
        };
        (grantee, permission.text())
    };
    let grants: Vec<_> = acl.grants().iter().map(grant).collect();
    xml(access_control_list(&cx.account_shown(owner), &grants))
}
