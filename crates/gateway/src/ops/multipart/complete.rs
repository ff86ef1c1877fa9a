//! CompleteMultipartUpload: moves no byte, so that no white space is needed to keep the connection open
//! (s3-rules 18).

use super::super::commit::{explain as explain_condition, unless_null, written};
use super::super::{OpBody, OpContext, SentTo};
use super::chosen_parts::{ChosenParts, invalid_part};
use super::{UploadParts, explain, find};
use crate::reply::{Reply, ReplyExt as _, xml};
use esker_index::command::{CompletePart, CompleteUpload, Target};
use esker_s3::checksum::multipart::multipart_etag;
use esker_s3::request::operation::CompleteMultipartUpload;
use esker_s3::xml::read::{check_part_order, complete_multipart_upload};
use esker_s3::xml::results::CompleteMultipartUploadResult;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ETag;
use esker_types::limits::PART_NUMBER_MAX;

pub(in crate::ops) async fn run(
    cx: OpContext<'_>,
    input: &CompleteMultipartUpload,
    body: OpBody,
    sent_to: SentTo<'_>,
) -> Result<Reply, S3Error> {
    let CompleteMultipartUpload { bucket, key, upload, condition, .. } = input;
    let named = complete_multipart_upload(&body.document(cx).await?)?;
    check_part_order(&named)?;
    let etags = named.iter().map(|part| part.etag.clone().ok_or_else(|| invalid_part(part.number)));
    let etags: Vec<ETag> = etags.collect::<Result<_, _>>()?;
    let etag = multipart_etag(etags.iter().cloned()).ok_or(ErrorCode::MalformedXml)?;

    let limit = usize::from(PART_NUMBER_MAX);
    let (_, page) = find(cx, UploadParts { bucket, key, upload: *upload, after: 0, limit }).await?;
    // Without the upload this is a replay of a Complete that succeeded, which apply recognises, or an error.
    let checksum = match &page {
        None => None,
        Some(page) => {
            let chosen = ChosenParts::find(&named, page)?;
            let checksum = chosen.object_checksum();
            chosen.check_object(input, checksum.as_ref())?;
            checksum
        }
    };
    // Their checksums have been checked; a part that is replaced by other bytes has another tag.
    let parts = named.iter().zip(etags);
    let parts: Vec<CompletePart> =
        parts.map(|(part, etag)| CompletePart { number: part.number, etag, checksum: None }).collect();
    let entropy = cx.core.random.u64();
    let command = |bucket| {
        let complete = CompleteUpload {
            target: Target { bucket, key: key.clone() },
            upload: *upload,
            parts: parts.clone(),
            etag: etag.clone(),
            checksum: checksum.clone(),
            size: input.object_size,
            condition: condition.clone(),
            entropy,
        };
        cx.guarded(complete.into())
    };
    let done = cx.core.command(bucket, command).await;
    let done = done.map_err(|error| explain(explain_condition(error, condition, key), *upload))?;
    let written = written(done)?;
    let location = format!("{}://{}{}", sent_to.scheme.name(), sent_to.host, sent_to.path);
    let result = CompleteMultipartUploadResult {
        location: &location,
        bucket,
        key,
        etag: written.etag.clone(),
        checksum: written.checksum.clone(),
    };
    let reply = xml(result.to_xml()).with_version(unless_null(written.shown_id));
    let shown = match &page {
        Some(page) => cx.shown_of(page.upload.attachments.envelope()),
        None => {
            let found = cx.core.attached(bucket, key, written.shown_id).await?;
            let found = found.and_then(|(_, answer)| answer.found);
            let own = found.as_ref().filter(|found| found.sequence == written.sequence);
            cx.shown_of(own.and_then(|found| found.record.envelope()))
        }
    };
    Ok(cx.announce_written(shown.on(reply), cx.expiring(bucket, key), &written).await)
}
