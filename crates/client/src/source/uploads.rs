//! A bucket's unfinished uploads. MinIO lists those of all buckets in each, so there they are looked up one by one (import 10).

use super::error::means_none;
use super::{Product, S3Bucket, SourceError};
use crate::{ListKind, Listing, Method, Request};
use futures::future::join_all;

/// MinIO's list has no pages, so it can be of any length.
const LOOKUPS_MAX: usize = 1_000;
const CONCURRENT_LOOKUPS: usize = 16;

/// The first page of a bucket's unfinished uploads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenUploads {
    /// The uploads on that page.
    pub uploads: Vec<OpenUpload>,
    /// Whether there are further uploads.
    pub has_more: bool,
}

/// An unfinished upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenUpload {
    /// Its key.
    pub key: String,
    /// Its id, which an abort needs.
    pub id: String,
    /// Whether it may belong to another bucket.
    pub may_be_elsewhere: bool,
}

impl S3Bucket {
    pub(super) async fn first_uploads(&self) -> Result<OpenUploads, SourceError> {
        let page = match self.client.list_page(&Listing::new(ListKind::Uploads, &self.name, "")).await {
            Ok(page) => page,
            Err(error) if means_none(&error) => return Ok(OpenUploads::default()),
            Err(error) => return Err(SourceError::of("s3:ListBucketMultipartUploads", error)),
        };
        let may_be_elsewhere = self.product == Product::Minio;
        let listed: Vec<OpenUpload> = page
            .entries
            .into_iter()
            .map(|it| OpenUpload { key: it.key, id: it.id, may_be_elsewhere })
            .collect();
        let (doubted, rest) =
            listed.split_at(if may_be_elsewhere { listed.len().min(LOOKUPS_MAX) } else { 0 });
        let mut uploads: Vec<OpenUpload> = Vec::new();
        for batch in doubted.chunks(CONCURRENT_LOOKUPS) {
            let mut lookups = Vec::new();
            for upload in batch {
                lookups.push(self.look_up_upload(upload.clone()));
            }
            let found = join_all(lookups).await;
            uploads.extend(found.into_iter().flatten());
        }
        uploads.extend_from_slice(rest);
        Ok(OpenUploads { uploads, has_more: page.next.is_some() })
    }

    /// None only if the store says that this bucket has no such upload.
    async fn look_up_upload(&self, upload: OpenUpload) -> Option<OpenUpload> {
        let request = Request::object(Method::GET, &self.name, &upload.key).query("uploadId", &upload.id);
        match self.client.send(request.query("max-parts", 1)).await {
            Ok(_) => Some(OpenUpload { may_be_elsewhere: false, ..upload }),
            Err(error) if error.is("NoSuchUpload") => None,
            Err(_) => Some(upload),
        }
    }
}
