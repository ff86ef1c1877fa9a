//! ListMultipartUploads.

use super::super::OpContext;
use super::{checksum_kind, parties};
use crate::reply::{Reply, xml};
use esker_index::query::{KeyFilter, ListUploads, UploadsPage};
use esker_objects::upload::may_be_of;
use esker_s3::S3Error;
use esker_s3::request::operation::{ListMultipartUploads, UploadsMarker};
use esker_s3::xml::results::{ListMultipartUploadsResult, UploadEntry};

pub(in crate::ops) async fn run(cx: OpContext<'_>, request: &ListMultipartUploads) -> Result<Reply, S3Error> {
    let ListMultipartUploads { prefix, delimiter, max_uploads, marker, .. } = request;
    let bucket = cx.bucket()?;
    if let Some(UploadsMarker { key, upload: Some(upload) }) = marker
        && !may_be_of(*upload, key)
    {
        let message = "Invalid uploadId marker";
        return Err(S3Error::invalid_argument("upload-id-marker", upload.to_string(), message));
    }
    let filter = KeyFilter { prefix: prefix.clone(), delimiter: delimiter.clone() };
    let after = marker.clone().map(|marker| (marker.key, marker.upload));
    let query = |bucket| ListUploads {
        bucket,
        filter: filter.clone(),
        after: after.clone(),
        limit: usize::from(*max_uploads),
    };
    let UploadsPage { entries, common_prefixes, next } = match cx.allowed.bucket()?.hides_uploads() {
        // Its uploads are its import's (import 34).
        true => UploadsPage::default(),
        false => cx.core.ask(bucket, query).await?.1,
    };
    let uploads = entries.into_iter().map(|entry| {
        Ok(UploadEntry {
            key: entry.key,
            upload: entry.upload,
            initiator: parties::initiator(cx, &entry.record.attachments)?,
            owner: parties::owner(cx, &entry.record.attachments)?,
            storage_class: entry.record.attachments.storage_class,
            initiated: entry.record.initiated,
            checksum: checksum_kind(entry.record.checksum),
        })
    });
    let result = ListMultipartUploadsResult {
        request,
        uploads: uploads.collect::<Result<_, S3Error>>()?,
        common_prefixes,
        next: next.map(|(key, upload)| UploadsMarker { key, upload }),
    };
    Ok(xml(result.to_xml()))
}
