//! PutObject.

use super::attach::{attachments, check_digest};
use super::commit::{explain, unless_null, written};
use super::encryption::Shown;
use super::{OpBody, OpContext};
use crate::data::{Pipeline, Source, StoreTarget, store};
use crate::reply::{Reply, ReplyExt as _, empty};
use esker_index::command::{self, NewObject, Target};
use esker_index::outcome::Written;
use esker_index::records::Attachments;
use esker_s3::S3Error;
use esker_s3::body::{BodyPlan, BodyReader};
use esker_s3::request::operation::PutObject;
use esker_types::{ChecksumAlgorithm, ObjectChecksum};
use hyper::http::{StatusCode, header};

/// The checksum of objects whose writers chose none, as in S3.
pub(super) const DEFAULT_CHECKSUM: ChecksumAlgorithm = ChecksumAlgorithm::Crc64Nvme;

pub(super) async fn run(cx: OpContext<'_>, input: PutObject, body: OpBody) -> Result<Reply, S3Error> {
    let expiring = cx.expiring(&input.bucket, &input.key);
    let (written, encryption) = write(cx, input, body.body, body.plan).await?;
    let reply = empty(StatusCode::OK)
        .with(header::ETAG, written.etag.quoted())
        .with_version(unless_null(written.shown_id))
        .with_checksum(written.checksum.as_ref());
    Ok(cx.announce_written(encryption.on(reply), expiring, &written).await)
}

/// Stores a body and makes it a version. Returns what replies tell of it.
pub(super) async fn write(
    cx: OpContext<'_>,
    input: PutObject,
    body: impl Source,
    plan: BodyPlan,
) -> Result<(Written, Shown), S3Error> {
    let PutObject { bucket, key, headers, tags, lock, acl, condition, encryption } = input;
    let core = cx.core;
    let inline_bytes_max = core.settings.inline_bytes_max;
    // Before the body is read: a client that waits for permission is refused before it sends anything.
    let small = plan.length().is_some_and(|length| length <= inline_bytes_max as u64);
    let route = if small { core.route(&bucket).await?.0 } else { core.confirmed_route(&bucket).await? };
    let attachments = attachments(cx, route, &tags, lock, acl.as_ref())?;
    check_digest(cx, &bucket, lock, &plan).await?;
    let encryption = cx.new_encryption(route, &encryption).await?;
    let (sealer, salt) = encryption.as_ref().map(|new| new.data.stream(&*core.random)).unzip();

    let reader = BodyReader::new(plan.or_compute(DEFAULT_CHECKSUM));
    let mut pipeline = Pipeline::new(body, reader, &core.digesters).sealed(sealer);
    let target = StoreTarget { group: route.group, inline_bytes_max };
    let stored = store(core, target, &mut pipeline).await?;
    let summary = pipeline.summary()?;
    let salt = salt.filter(|_| summary.size > 0);
    let etag = summary.etag();
    let etag = encryption.as_ref().map_or(etag.clone(), |new| new.data.etag(&*core.random, etag));

    let checksum = summary.checksum.clone().map(|value| ObjectChecksum { value, composite_of: None });
    let entropy = core.random.u64();
    let command = |bucket_id, data| {
        let put = command::PutObject {
            target: Target { bucket: bucket_id, key: key.clone() },
            object: NewObject {
                size: summary.size,
                etag: etag.clone(),
                checksum: checksum.clone(),
                headers: headers.to_pairs(),
                data,
            },
            condition: condition.clone(),
            entropy,
            attachments: Attachments {
                encryption: encryption.as_ref().map(|new| new.of_body(bucket_id, &key, salt)),
                ..attachments.clone()
            },
        };
        cx.guarded(put.into())
    };
    let done = core.commit_body(&bucket, route, stored, command).await;
    let written = written(done.map_err(|error| explain(error, &condition, &key))?)?;
    Ok((written, encryption.map(|new| new.shown).unwrap_or_default()))
}
