//! UploadPartCopy.
//!
//! A part has an MD5 and a checksum of its own, which a range of another object does not have: the range is
//! read, at one resolved version, and stored as new data.

use super::super::{OpContext, Recheck, copy_source};
use crate::reply::{COPY_SOURCE_VERSION_ID, Reply, ReplyExt as _, xml};
use esker_index::query::Detail;
use esker_objects::upload::{NewPart, Upload};
use esker_objects::write::{Content, DEFAULT_CHECKSUM};
use esker_s3::request::check_source_range;
use esker_s3::request::operation::UploadPartCopy;
use esker_s3::xml::results::CopyPartResult;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::ByteRange;
use esker_types::limits::PUT_BYTES_MAX;

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &UploadPartCopy,
    recheck: &dyn Recheck,
) -> Result<Reply, S3Error> {
    let UploadPartCopy { key, upload, part_number, customer_key, .. } = input;
    let bucket = cx.bucket()?;
    let (mut source, mut source_conditions) = (input.source.clone(), input.source_conditions.clone());
    Box::pin(cx.allowed.pin(&mut source, &mut source_conditions)).await?;
    let upload = Upload { bucket, key, id: *upload };
    let (route, record) = cx.allowed.upload()?;
    let envelope = record.attachments.envelope();
    let data_key =
        cx.core.upload_key(envelope, Place { bucket: route.bucket, key }, customer_key.as_ref())?;
    // The lookup itself knows of version ids that are embedded in keys.
    let mut source = copy_source::find(cx, &source, &source_conditions, Detail::Manifest).await?;
    let range = match input.source_range {
        None => ByteRange::whole(source.record.size),
        Some(range) => {
            check_source_range(range, source.record.size)?;
            Some(range)
        }
    };
    if range.is_some_and(|range| range.length() > PUT_BYTES_MAX) {
        return Err(S3Error::message(
            ErrorCode::InvalidRequest,
            format!("The specified copy source is larger than the maximum allowable size: {PUT_BYTES_MAX}"),
        ));
    }
    let algorithm = record.checksum.map_or(DEFAULT_CHECKSUM, |checksum| checksum.algorithm);
    let mut body =
        copy_source::read(cx, &mut source, input.source_key.as_ref(), range, algorithm, recheck).await?;
    let part = NewPart { upload, route, number: *part_number, algorithm, key: data_key.as_ref() };
    let (Content { etag, checksum, .. }, last_modified) = cx.core.put_part(part, &mut body).await?;
    let checksum = record.checksum.and(checksum);
    let reply = xml(CopyPartResult { etag, last_modified, checksum }.to_xml());
    let reply = cx.shown_opened(envelope, customer_key.as_ref()).on(reply);
    Ok(match source.shown_version {
        Some(id) => reply.with(COPY_SOURCE_VERSION_ID, id.to_string()),
        None => reply,
    })
}
