//! ListParts.

use super::super::OpContext;
use super::{checksum_kind, parties};
use crate::reply::{Reply, xml};
use esker_index::records::PartRecord;
use esker_objects::upload::Upload;
use esker_s3::request::operation::ListParts;
use esker_s3::xml::results::{ListPartsResult, PartEntry};
use esker_s3::{ErrorCode, S3Error};

pub(in crate::ops) async fn run(cx: OpContext<'_>, request: &ListParts) -> Result<Reply, S3Error> {
    if cx.allowed.bucket()?.hides_uploads() {
        // Its uploads are its import's (import 34).
        return Err(S3Error::new(ErrorCode::NoSuchUpload).with_extra("UploadId", request.upload.to_string()));
    }
    let upload = Upload { bucket: cx.bucket()?, key: &request.key, id: request.upload };
    let (_, page) = cx.core.parts(upload, request.part_number_marker, usize::from(request.max_parts)).await?;
    let initiated = page.upload.initiated;
    let result = ListPartsResult {
        request,
        initiator: parties::initiator(cx, &page.upload.attachments)?,
        owner: parties::owner(cx, &page.upload.attachments)?,
        checksum: checksum_kind(page.upload.checksum),
        storage_class: page.upload.attachments.storage_class,
        parts: page.parts.into_iter().map(entry).collect(),
        next: page.next,
    };
    Ok(cx.announce_abort(xml(result.to_xml()), &request.key, initiated))
}

fn entry(part: PartRecord) -> PartEntry {
    PartEntry {
        number: part.number,
        last_modified: part.last_modified,
        etag: part.etag,
        size: part.size,
        checksum: part.checksums.into_iter().next(),
    }
}
