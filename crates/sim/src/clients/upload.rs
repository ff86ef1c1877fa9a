//! Multipart uploads: with parts that are replaced or left out, and some that are aborted or abandoned.
//!
//! S3 wants 5 MiB in each part but the last, which takes long to simulate. So most uploads are completed with one of their
//! parts, and only those of [large](super::content::large) values with two.

use super::content::{bytes, headers, is_large};
use super::read::Unread;
use super::session::{LISTED_MAX, Session, WriteOptions};
use bytes::Bytes;
use esker_checker::Value;
use esker_index::outcome::Written;
use esker_index::query::{KeyFilter, ListUploads};
use esker_index::records::PartRecord;
use esker_objects::upload::{NewPart, NewUpload, Upload};
use esker_objects::write::DEFAULT_CHECKSUM;
use esker_s3::request::ObjectHeaders;
use esker_s3::request::operation::CompleteMultipartUpload;
use esker_s3::xml::read::CompletedPart;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::limits::PART_BYTES_MIN;
use esker_types::{BlobId, ObjectKey, UploadId, blobs_of};
use std::convert::identity;

/// Part numbers that share a row of the index, and one that does not.
const NUMBERS: [u16; 3] = [1, 2, 70];
/// Most bytes of a part that is replaced or left out.
const SPARE_BYTES_MAX: usize = 8 << 10;

/// An upload whose parts are all acknowledged.
#[derive(Debug)]
pub(super) struct Prepared {
    key: ObjectKey,
    id: UploadId,
    parts: Vec<CompletedPart>,
}

impl Session {
    fn upload<'a>(&'a self, key: &'a ObjectKey, id: UploadId) -> Upload<'a> {
        Upload { bucket: &self.bucket, key, id }
    }

    /// Creates an upload and sends its parts. After a failure it is left as it is.
    pub(super) async fn prepare(
        &self,
        key: &ObjectKey,
        value: Value,
        options: &WriteOptions,
    ) -> Result<Prepared, S3Error> {
        let (_, encryption) = self.destination().await?;
        let new = NewUpload {
            bucket: &self.bucket,
            key,
            headers: &ObjectHeaders::from_pairs(headers(value)),
            checksum: None,
            condition_headers: None,
            attachments: &options.attachments(),
            encryption: encryption.as_ref(),
        };
        let upload = self.upload(key, self.objects.create_upload(new).await?);
        let number = || NUMBERS[usize::try_from(self.objects.random.below(3)).unwrap_or(0)];
        let mut last = bytes(value);
        let wanted = match is_large(value) {
            true => vec![(1, last.split_to(usize::try_from(PART_BYTES_MIN).unwrap_or(0))), (70, last)],
            false => vec![(number(), last)],
        };
        let mut spare = bytes(self.oracle.new_value());
        spare.truncate(SPARE_BYTES_MAX);
        let spare = self.put_part(upload, number(), spare).await?;
        let mut parts = Vec::new();
        for (number, body) in wanted {
            parts.push(self.put_part(upload, number, body).await?);
            if number == spare.number {
                self.oracle.saw("part replaced");
            }
        }
        Ok(Prepared { key: key.clone(), id: upload.id, parts })
    }

    async fn put_part(&self, upload: Upload<'_>, number: u16, body: Bytes) -> Result<CompletedPart, S3Error> {
        let (route, page) = self.objects.parts(upload, 0, 0).await?;
        let place = Place { bucket: route.bucket, key: upload.key };
        let key = self.objects.upload_key(page.upload.attachments.envelope(), place, None)?;
        let new = NewPart { upload, route, number, algorithm: DEFAULT_CHECKSUM, key: key.as_ref() };
        let (content, _) = self.objects.put_part(new, &mut self.body(body)).await?;
        Ok(CompletedPart {
            number,
            etag: Some(content.etag),
            checksums: content.checksum.into_iter().collect(),
        })
    }

    /// Makes the upload a version.
    pub(super) async fn complete(
        &self,
        upload: &Prepared,
        options: &WriteOptions,
    ) -> Result<Written, S3Error> {
        let request = CompleteMultipartUpload {
            bucket: (*self.bucket).clone(),
            key: upload.key.clone(),
            upload: upload.id,
            condition: options.condition.clone(),
            object_size: None,
            checksum: None,
            checksum_type: None,
        };
        let (written, _) =
            self.objects.complete_upload(&self.bucket, &request, &upload.parts, identity).await?;
        self.oracle.saw(if upload.parts.len() > 1 {
            "upload of two parts completed"
        } else {
            "upload completed"
        });
        Ok(written)
    }

    /// Aborts an upload, and checks that it can't be completed afterwards.
    pub(super) async fn abort(&self, upload: &Prepared, options: &WriteOptions) -> Result<(), Unread> {
        self.objects.abort_upload(self.upload(&upload.key, upload.id)).await?;
        self.oracle.saw("upload aborted");
        match self.complete(upload, options).await {
            Ok(written) => Err(Unread::Wrong(format!("{upload:?} was aborted, and then became {written:?}"))),
            Err(_) => Ok(()),
        }
    }

    /// The uploads that were neither completed nor aborted.
    pub async fn open_uploads(&self) -> Result<Vec<(ObjectKey, UploadId)>, S3Error> {
        let all =
            |bucket| ListUploads { bucket, filter: KeyFilter::default(), after: None, limit: LISTED_MAX };
        let (_, page) = self.objects.ask(&self.bucket, all).await?;
        Ok(page.entries.into_iter().map(|entry| (entry.key, entry.upload)).collect())
    }

    /// The blobs of an upload's parts, with their lengths.
    pub async fn blobs_of_upload(
        &self,
        key: &ObjectKey,
        id: UploadId,
    ) -> Result<Vec<(BlobId, u64)>, S3Error> {
        let (_, page) = self.objects.parts(self.upload(key, id), 0, NUMBERS.len()).await?;
        let stored = page.parts.iter().filter_map(PartRecord::stored);
        Ok(stored.flat_map(|(data, length)| blobs_of(data, length)).collect())
    }
}

/// Whether an error says that an upload or a part is missing. Each upload has one client, who names only what was acknowledged.
pub(super) fn is_loss(error: &S3Error) -> bool {
    matches!(error.code, ErrorCode::NoSuchUpload | ErrorCode::InvalidPart)
}
