//! Stages the data of an imported or mirrored object in an upload, whose finished parts survive a crash (import 4, 34).

use super::digests::{Checker, check_parts};
use super::{Filler, GivenObject, GivenVersion};
use crate::data::{DataKey, Source, Transform};
use crate::encryption::NewEncryption;
use crate::upload::new_id;
use crate::write::{Content, Destination};
use esker_index::command::{AbortUpload, CreateUpload, NewData, PutPart, UploadedObject, VersionContent};
use esker_index::query::{KeyFilter, ListUploadParts, ListUploads, UploadEntry};
use esker_index::records::{Attachments, PartRecord};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::limits::PART_NUMBER_MAX;
use esker_types::{ObjectKey, UploadId};

/// The only header of an import's upload. The version does not inherit it.
const IDENTITY_HEADER: &str = "x-esker-import";
const UPLOADS_PER_PAGE: usize = 100;

/// An upload that holds the data of one version until that is committed.
pub struct StagedUpload<'a> {
    filler: Filler<'a>,
    key: &'a ObjectKey,
    /// Its id.
    pub id: UploadId,
    data_key: Option<DataKey>,
    /// The parts that an earlier attempt has left.
    earlier: Vec<PartRecord>,
}

/// The upload of one imported version.
pub struct FillUpload<'a> {
    staged: StagedUpload<'a>,
    version: &'a GivenVersion,
    object: &'a GivenObject,
}

impl<'a> Filler<'a> {
    /// [`Filler::stage`] for an imported object, whose parts are checked against its digests.
    pub async fn upload(
        self,
        version: &'a GivenVersion,
        object: &'a GivenObject,
        identity: String,
    ) -> Result<FillUpload<'a>, S3Error> {
        let staged = self.stage(&version.key, identity, self.encryption(object).await?).await?;
        Ok(FillUpload { staged, version, object })
    }

    /// Resumes the key's upload with this identity, or creates one. `identity` must change whenever the bytes may have.
    pub async fn stage(
        self,
        key: &'a ObjectKey,
        identity: String,
        encryption: Option<NewEncryption>,
    ) -> Result<StagedUpload<'a>, S3Error> {
        let (bucket, headers) = (self.route.bucket, vec![(IDENTITY_HEADER.to_owned(), identity)]);
        // A key sorts before the others that it is a prefix of.
        let found = self.uploads(key.as_str()).await?.into_iter().find(|entry| {
            entry.key == *key
                && entry.record.headers == headers
                && entry.record.attachments.encryption.is_some() == encryption.is_some()
        });
        if let Some(UploadEntry { upload: id, record, .. }) = found {
            let data_key =
                self.objects.upload_key(record.attachments.envelope(), Place { bucket, key }, None)?;
            let earlier = self.parts(key, id).await?;
            return Ok(StagedUpload { filler: self, key, id, data_key, earlier });
        }
        let id = new_id(self.objects, key);
        let sealed = encryption.as_ref().map(|new| new.of_upload(bucket, key));
        let create = CreateUpload {
            target: self.target(key),
            upload: id,
            headers,
            checksum: None,
            attachments: Attachments { encryption: sealed, ..Attachments::default() },
            condition_headers: None,
        };
        self.commit(create.into(), 0).await?;
        Ok(StagedUpload {
            filler: self,
            key,
            id,
            data_key: encryption.map(|new| new.data),
            earlier: Vec::new(),
        })
    }

    /// Aborts all uploads of the bucket. None may be in use.
    pub async fn abort_uploads(&self) -> Result<(), S3Error> {
        loop {
            let uploads = self.uploads("").await?;
            if uploads.is_empty() {
                return Ok(());
            }
            for UploadEntry { key, upload, .. } in uploads {
                self.abort(&key, upload).await?;
            }
        }
    }

    async fn abort(&self, key: &ObjectKey, upload: UploadId) -> Result<(), S3Error> {
        match self.commit(AbortUpload { target: self.target(key), upload }.into(), 0).await {
            Err(error) if error.code != ErrorCode::NoSuchUpload => Err(error),
            _ => Ok(()),
        }
    }

    /// The first page of the uploads under a prefix.
    async fn uploads(&self, prefix: &str) -> Result<Vec<UploadEntry>, S3Error> {
        let filter = KeyFilter { prefix: prefix.to_owned(), delimiter: None };
        let query = ListUploads { bucket: self.route.bucket, filter, after: None, limit: UPLOADS_PER_PAGE };
        Ok(self.ask(query).await?.entries)
    }

    async fn parts(&self, key: &ObjectKey, upload: UploadId) -> Result<Vec<PartRecord>, S3Error> {
        let limit = usize::from(PART_NUMBER_MAX);
        let query = ListUploadParts { bucket: self.route.bucket, key: key.clone(), upload, after: 0, limit };
        // Only another node that has taken over the job can end the upload.
        let page = self.objects.metadata.ask(self.route.group, query).await?;
        Ok(page.ok_or(ErrorCode::OperationAborted)?.parts)
    }
}

impl StagedUpload<'_> {
    /// Whether an earlier attempt has written this part.
    pub fn has_part(&self, number: u16, size: u64) -> bool {
        let found = self.earlier.binary_search_by_key(&number, |part| part.number);
        found.is_ok_and(|at| self.earlier[at].size == size)
    }

    /// Writes a part.
    ///
    /// # Errors
    /// Those of [`Objects::write`](crate::Objects::write).
    pub async fn write_part(
        &self,
        number: u16,
        body: impl Source,
        check: impl Transform,
    ) -> Result<(), S3Error> {
        let Filler { objects, bucket, route, .. } = self.filler;
        let to = Destination { bucket, route, inline_bytes_max: 0, key: self.data_key.as_ref() };
        let command = |content: &Content, _, data| {
            let part = PutPart {
                target: self.filler.target(self.key),
                upload: self.id,
                number,
                size: content.size,
                etag: content.etag.clone(),
                checksums: content.checksum.iter().cloned().collect(),
                salt: content.salt,
                data: match data {
                    NewData::Stored(data) => Some(data),
                    NewData::Empty | NewData::Inline(_) => None,
                },
            };
            self.filler.guarded(part.into(), 0)
        };
        objects.write(to, &mut objects.pipeline(body, check), command).await.map(drop)
    }
}

impl FillUpload<'_> {
    /// Whether an earlier attempt has written this part.
    pub fn has_part(&self, number: u16, size: u64) -> bool {
        self.staged.has_part(number, size)
    }

    /// Writes a part.
    ///
    /// # Errors
    /// `BadDigest` if the body has another size; those of [`Objects::write`](crate::Objects::write).
    pub async fn write_part(&self, number: u16, size: u64, body: impl Source) -> Result<(), S3Error> {
        self.staged.write_part(number, body, Checker::of_part(self.object, size)).await
    }

    /// Turns the parts into the version.
    ///
    /// # Errors
    /// `BadDigest` if they are not what the object describes. The upload is then aborted, since any part may be the wrong one.
    pub async fn complete(&self) -> Result<(), S3Error> {
        let FillUpload { staged: StagedUpload { filler, id, .. }, version, object } = *self;
        let parts = filler.parts(&version.key, id).await?;
        if let Err(error) = check_parts(object, &parts) {
            filler.abort(&version.key, id).await?;
            return Err(error);
        }
        let uploaded = UploadedObject {
            upload: id,
            parts: parts.last().map_or(0, |part| part.number),
            size: object.size,
            etag: object.etag.clone(),
            checksum: object.checksum.clone(),
            headers: object.headers.clone(),
        };
        let command = filler.command(version, VersionContent::Upload(uploaded), object.attachments.clone());
        filler.commit(command, 1).await.map(drop)
    }
}
