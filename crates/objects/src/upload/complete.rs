//! Turns the parts of an upload into a version. No byte moves.

use super::chosen_parts::{ChosenParts, check_replay, invalid_part};
use super::{Upload, explain};
use crate::find_version::Wanted;
use crate::handle::Objects;
use crate::route::BucketRef;
use crate::write::{explain as explain_condition, written};
use esker_index::command::{CommandBody, CompletePart, CompleteUpload, Target};
use esker_index::outcome::Written;
use esker_index::query::Detail;
use esker_s3::checksum::multipart::multipart_etag;
use esker_s3::request::operation::CompleteMultipartUpload;
use esker_s3::xml::read::{CompletedPart, check_part_order};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Envelope;
use esker_types::ETag;
use esker_types::limits::PART_NUMBER_MAX;

impl Objects {
    /// Completes an upload with the named parts. Returns the version, and its envelope if it is encrypted. `guard` is as for
    /// [`Objects::put`].
    ///
    /// # Errors
    /// `NoSuchUpload`, `InvalidPart`, `InvalidPartOrder`, `EntityTooSmall`, `BadDigest`, `PreconditionFailed`.
    pub async fn complete_upload(
        &self,
        bucket: &BucketRef,
        input: &CompleteMultipartUpload,
        named: &[CompletedPart],
        guard: impl Fn(CommandBody) -> CommandBody,
    ) -> Result<(Written, Option<Envelope>), S3Error> {
        let CompleteMultipartUpload { key, upload, condition, .. } = input;
        check_part_order(named)?;
        let etags = named.iter().map(|part| part.etag.clone().ok_or_else(|| invalid_part(part.number)));
        let etags: Vec<ETag> = etags.collect::<Result<_, _>>()?;
        let etag = multipart_etag(etags.iter().cloned()).ok_or(ErrorCode::MalformedXml)?;

        let limit = usize::from(PART_NUMBER_MAX);
        let (_, page) = self.find_parts(Upload { bucket, key, id: *upload }, 0, limit).await?;
        // Without the upload this is a replay of a Complete that succeeded, which apply recognises, or an error.
        let checksum = match &page {
            None => None,
            Some(page) => {
                let chosen = ChosenParts::find(named, page)?;
                let checksum = chosen.object_checksum();
                chosen.check_object(input, checksum.as_ref())?;
                checksum
            }
        };
        // Their checksums have been checked; a part that is replaced by other bytes has another tag.
        let parts = named.iter().zip(etags);
        let parts: Vec<CompletePart> =
            parts.map(|(part, etag)| CompletePart { number: part.number, etag, checksum: None }).collect();
        let entropy = self.random.u64();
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
            guard(complete.into())
        };
        let done = self.command(bucket, command).await;
        let done = done.map_err(|error| explain(explain_condition(error, condition, key), *upload))?;
        let written = written(done)?;
        if let Some(page) = &page {
            return Ok((written, page.upload.attachments.envelope().cloned()));
        }
        let wanted = Wanted { bucket, key, version: written.shown_id.clone(), detail: Detail::Manifest };
        let (_, answer) = self.version(&wanted, key, written.shown_id.as_ref()).await?;
        let own = answer.found.filter(|found| found.sequence == written.sequence);
        let manifest = answer.manifest.filter(|_| own.is_some());
        check_replay(input, named, &written, &manifest.map(|manifest| manifest.parts).unwrap_or_default())?;
        Ok((written, own.and_then(|found| found.record.envelope().cloned())))
    }
}
