//! UploadPart.

use super::super::attach::check_digest;
use super::super::{OpContext, UploadBody};
use crate::reply::{Reply, ReplyExt as _, empty};
use esker_objects::upload::{NewPart, Upload};
use esker_objects::write::DEFAULT_CHECKSUM;
use esker_s3::S3Error;
use esker_s3::body::BodyReader;
use esker_s3::checksum::{header_name, to_text};
use esker_s3::request::operation::UploadPart;
use esker_seal::Place;
use hyper::http::{HeaderName, StatusCode, header};

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &UploadPart,
    body: UploadBody<'_>,
) -> Result<Reply, S3Error> {
    let UploadPart { key, upload, part_number, customer_key, .. } = input;
    let bucket = cx.bucket()?;
    // Before the body is read: there is no sense in sending 5 GiB to an upload that is not there.
    let upload = Upload { bucket, key, id: *upload };
    let (route, record) = cx.allowed.upload()?;
    check_digest(cx, record.attachments.lock, &body.plan)?;
    let envelope = record.attachments.envelope();
    let data_key =
        cx.core.upload_key(envelope, Place { bucket: route.bucket, key }, customer_key.as_ref())?;
    let stated = body.plan.stated_algorithm();
    let (plan, algorithm) = match record.checksum {
        Some(checksum) => (body.plan.require_algorithm(checksum.algorithm)?, checksum.algorithm),
        None => (body.plan.or_compute(DEFAULT_CHECKSUM), stated.unwrap_or(DEFAULT_CHECKSUM)),
    };
    let part = NewPart { upload, route, number: *part_number, algorithm, key: data_key.as_ref() };
    let (content, _) =
        cx.core.put_part(part, &mut cx.core.pipeline(body.body, BodyReader::new(plan))).await?;
    let reply = empty(StatusCode::OK).with(header::ETAG, content.etag.quoted());
    let reply = cx.shown_opened(envelope, customer_key.as_ref()).on(reply);
    let shown = content.checksum.filter(|_| stated.is_some() || record.checksum.is_some());
    Ok(match shown {
        Some(checksum) => {
            let name = HeaderName::from_static(header_name(checksum.algorithm()));
            reply.with(name, to_text(&checksum))
        }
        None => reply,
    })
}
