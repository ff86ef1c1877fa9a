//! Multipart uploads: create, add parts, complete, abort.

mod chosen_parts;
mod complete;
mod id;

pub use id::may_be_of;
pub(crate) use id::new as new_id;

use crate::data::{DataKey, Pipeline, Source, Transform};
use crate::encryption::NewEncryption;
use crate::handle::Objects;
use crate::metadata::unexpected;
use crate::route::{BucketRef, Route};
use crate::write::{Content, Destination};
use esker_index::command::{AbortUpload, CreateUpload, NewData, PutPart, Target};
use esker_index::outcome::Done;
use esker_index::query::{ListUploadParts, PartsPage};
use esker_index::records::{Attachments, UploadChecksum};
use esker_s3::request::ObjectHeaders;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ChecksumAlgorithm, FormatLevel, ObjectKey, Timestamp, UploadId};

/// Names an upload.
#[derive(Clone, Copy, Debug)]
pub struct Upload<'a> {
    /// The bucket.
    pub bucket: &'a BucketRef,
    /// The key.
    pub key: &'a ObjectKey,
    /// The upload id.
    pub id: UploadId,
}

/// An upload to create.
pub struct NewUpload<'a> {
    /// The bucket.
    pub bucket: &'a BucketRef,
    /// The key.
    pub key: &'a ObjectKey,
    /// The content headers and user metadata.
    pub headers: &'a ObjectHeaders,
    /// The checksum that the object gets; none for the default.
    pub checksum: Option<UploadChecksum>,
    /// Author, tags, lock and ACL. The envelope is derived from `encryption`.
    pub attachments: &'a Attachments,
    /// The result of [`Objects::new_encryption`].
    pub encryption: Option<&'a NewEncryption>,
    /// The request's headers that later steps are authorized with; none below format level 5.
    pub condition_headers: Option<&'a [(String, String)]>,
}

/// Everything about a new part except its bytes.
pub struct NewPart<'a> {
    /// Its upload.
    pub upload: Upload<'a>,
    /// The route by which the upload was found.
    pub route: Route,
    /// Its number, from 1.
    pub number: u16,
    /// The algorithm of the checksum that the body's transform computes.
    pub algorithm: ChecksumAlgorithm,
    /// The result of [`Objects::upload_key`].
    pub key: Option<&'a DataKey>,
}

impl Objects {
    /// Creates an upload.
    ///
    /// # Errors
    /// `NoSuchBucket`, and the command's refusals.
    pub async fn create_upload(&self, new: NewUpload<'_>) -> Result<UploadId, S3Error> {
        let NewUpload { bucket, key, headers, checksum, attachments, encryption, condition_headers } = new;
        let upload = id::new(self, key);
        let command = |bucket| {
            CreateUpload {
                target: Target { bucket, key: key.clone() },
                upload,
                headers: headers.to_pairs(),
                checksum,
                condition_headers: condition_headers.map(<[_]>::to_vec),
                attachments: Attachments {
                    encryption: encryption.map(|new| new.of_upload(bucket, key)),
                    ..attachments.clone()
                },
            }
            .into()
        };
        self.command(bucket, command).await.map(|_| upload)
    }

    /// An upload with at most `limit` of its parts whose numbers are above `after`, and the route of its bucket.
    ///
    /// # Errors
    /// `NoSuchBucket`, `NoSuchUpload`.
    pub async fn parts(
        &self,
        of: Upload<'_>,
        after: u16,
        limit: usize,
    ) -> Result<(Route, PartsPage), S3Error> {
        match self.find_parts(of, after, limit).await? {
            (route, Some(page)) => Ok((route, page)),
            (_, None) => Err(explain(ErrorCode::NoSuchUpload.into(), of.id)),
        }
    }

    /// An upload and a page of its parts, and the route of its bucket; `None` if there is no such upload.
    pub(crate) async fn find_parts(
        &self,
        of: Upload<'_>,
        after: u16,
        limit: usize,
    ) -> Result<(Route, Option<PartsPage>), S3Error> {
        let Upload { bucket: name, key, id: upload } = of;
        let ask = |Route { bucket, group }| {
            self.metadata.ask(group, ListUploadParts { bucket, key: key.clone(), upload, after, limit })
        };
        let (route, _) = self.route(name).await?;
        let page = ask(route).await?;
        if page.is_some() {
            return Ok((route, page));
        }
        // The answer does not tell a missing upload from a missing bucket.
        let (live, _) = self.bucket(name).await?;
        if live == route {
            return Ok((route, None));
        }
        Ok((live, ask(live).await?))
    }

    /// Writes a body as a part. Returns its digests, and when it was committed.
    ///
    /// # Errors
    /// As [`Objects::write`].
    pub async fn put_part<S: Source, T: Transform>(
        &self,
        new: NewPart<'_>,
        body: &mut Pipeline<S, T>,
    ) -> Result<(Content, Timestamp), S3Error> {
        let NewPart { upload, route, number, algorithm, key } = new;
        // A part gets all checksums that combine, so that a Complete may state any of them for the whole. Before format level 2
        // it has only one.
        if self.metadata.level(route.group) >= FormatLevel::Two {
            let all = ChecksumAlgorithm::ALL.into_iter();
            body.add_further(all.filter(|other| other.combines() && *other != algorithm));
        }
        // Never in the index, which would have to move the bytes into a manifest later.
        let to = Destination { bucket: upload.bucket, route, inline_bytes_max: 0, key };
        let command = |content: &Content, bucket, data| {
            PutPart {
                target: Target { bucket, key: upload.key.clone() },
                upload: upload.id,
                number,
                size: content.size,
                etag: content.etag.clone(),
                // The first is the one that ListParts shows.
                checksums: content.checksum.iter().chain(&content.further).cloned().collect(),
                salt: content.salt,
                data: match data {
                    NewData::Stored(data) => Some(data),
                    NewData::Empty | NewData::Inline(_) => None,
                },
            }
            .into()
        };
        match self.write(to, body, command).await.map_err(|error| explain(error, upload.id))? {
            (Done::PartWritten { last_modified }, content) => Ok((content, last_modified)),
            (other, _) => Err(unexpected(&other)),
        }
    }

    /// Aborts an upload.
    ///
    /// # Errors
    /// `NoSuchBucket`, `NoSuchUpload`.
    pub async fn abort_upload(&self, upload: Upload<'_>) -> Result<(), S3Error> {
        let Upload { bucket, key, id } = upload;
        let command = |bucket| AbortUpload { target: Target { bucket, key: key.clone() }, upload: id }.into();
        self.command(bucket, command).await.map(drop).map_err(|error| explain(error, id))
    }
}

/// Names the upload in a refusal.
pub(crate) fn explain(error: S3Error, upload: UploadId) -> S3Error {
    match error.code {
        ErrorCode::NoSuchUpload => error.with_extra("UploadId", upload.to_string()),
        _ => error,
    }
}
