//! UploadPartCopy.
//!
//! A part has an MD5 and a checksum of its own, which a range of another object does not have: the range is
//! read, at one resolved version, and stored as new data.

use super::super::OpContext;
use super::super::copy_source;
use super::super::put_object::DEFAULT_CHECKSUM;
use super::upload_part::{NewPart, PartEncryption, commit, further_checksums, target};
use super::{UploadParts, require};
use crate::data::store;
use crate::reply::{COPY_SOURCE_VERSION_ID, Reply, ReplyExt as _, xml};
use esker_index::query::Detail;
use esker_s3::request::check_source_range;
use esker_s3::request::operation::UploadPartCopy;
use esker_s3::xml::results::CopyPartResult;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ByteRange;
use esker_types::limits::PUT_BYTES_MAX;

pub(in crate::ops) async fn run(cx: OpContext<'_>, input: &UploadPartCopy) -> Result<Reply, S3Error> {
    let UploadPartCopy { bucket, key, upload, part_number, customer_key, .. } = input;
    let (mut source, mut source_conditions) = (input.source.clone(), input.source_conditions.clone());
    Box::pin(cx.core.pin(&mut source, &mut source_conditions)).await?;
    let wanted = UploadParts { bucket, key, upload: *upload, after: 0, limit: 0 };
    let (route, page) = require(cx, wanted).await?;
    let encryption = PartEncryption::begin(cx, route, &page.upload, key, customer_key.as_ref())?;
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
    let algorithm = page.upload.checksum.map_or(DEFAULT_CHECKSUM, |checksum| checksum.algorithm);
    let pipeline = copy_source::read(cx, &mut source, input.source_key.as_ref(), range, algorithm).await?;
    let pipeline = pipeline.with_further(further_checksums(cx, route, algorithm));
    let mut pipeline = pipeline.sealed(encryption.sealer);
    let stored = store(cx.core, target(route), &mut pipeline).await?;
    let further = pipeline.take_further();
    let (size, etag, checksum) = pipeline.digests()?;
    let etag = encryption.opened.etag(cx, etag);
    let part = NewPart {
        bucket,
        key,
        upload: *upload,
        number: *part_number,
        size,
        etag: etag.clone(),
        checksums: [checksum.clone()].into_iter().chain(further).collect(),
        salt: encryption.salt,
    };
    let last_modified = commit(cx, route, stored, part).await?;
    let checksum = page.upload.checksum.map(|_| checksum);
    let reply = encryption.opened.shown.on(xml(CopyPartResult { etag, last_modified, checksum }.to_xml()));
    Ok(match source.shown_version {
        Some(id) => reply.with(COPY_SOURCE_VERSION_ID, id.to_string()),
        None => reply,
    })
}
