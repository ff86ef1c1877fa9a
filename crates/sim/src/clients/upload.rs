//! Multipart uploads: with parts that are replaced or left out, and some that are aborted or abandoned.
//!
//! S3 wants 5 MiB in each part but the last, which takes long to simulate. So most uploads are completed with one of their
//! parts, and only those of [large](super::content::large) values with three.

use super::content::{bytes, is_large};
use super::s3::{Failure, S3Client};
use super::session::{BUCKET, LISTED_MAX, Session};
use esker_checker::Value;
use esker_client::{Method, Request};
use esker_env::Random as _;
use esker_index::query::{KeyFilter, ListUploads};
use esker_index::records::PartRecord;
use esker_objects::upload::Upload;
use esker_s3::S3Error;
use esker_types::limits::PART_BYTES_MIN;
use esker_types::{BlobId, ObjectKey, UploadId, blobs_of};

/// Part numbers that share a row of the index, and one that does not.
const NUMBERS: [u16; 3] = [1, 2, 70];
/// Most bytes of a part that is replaced or left out.
const SPARE_BYTES_MAX: usize = 8 << 10;

/// An upload whose parts are all acknowledged.
#[derive(Debug)]
pub(super) struct Prepared {
    key: ObjectKey,
    id: String,
    /// The elements that name them.
    parts: String,
}

impl Prepared {
    /// Creates an upload with this request, and sends its parts. After a failure it is left as it is.
    pub(super) async fn new(
        s3: &S3Client,
        create: Request,
        key: &ObjectKey,
        value: Value,
    ) -> Result<Prepared, Failure> {
        let id = s3.send(create.flag("uploads")).await?.element("UploadId");
        let mut upload = Prepared { key: key.clone(), id, parts: String::new() };
        let number = || NUMBERS[usize::try_from(s3.host.random.below(3)).unwrap_or(0)];
        let (mut spare, spare_number) = (bytes(s3.host.oracle.new_value()), number());
        spare.truncate(SPARE_BYTES_MAX);
        s3.send(upload.request(Method::PUT).query("partNumber", spare_number).body(spare)).await?;
        let (mut rest, numbers) =
            (bytes(value), if is_large(value) { NUMBERS.to_vec() } else { vec![number()] });
        for number in numbers {
            let body = rest.split_to(rest.len().min(usize::try_from(PART_BYTES_MIN).unwrap_or(0)));
            let reply = s3.send(upload.request(Method::PUT).query("partNumber", number).body(body)).await?;
            upload.parts += &format!(
                "<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>",
                reply.header("etag")
            );
            if number == spare_number {
                s3.host.oracle.saw("part replaced");
            }
        }
        Ok(upload)
    }

    pub(super) fn request(&self, method: Method) -> Request {
        Request::object(method, BUCKET, self.key.as_str()).query("uploadId", &self.id)
    }

    pub(super) fn completion(&self) -> Request {
        self.request(Method::POST)
            .body(format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", self.parts))
    }
}

impl Session {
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
        let (_, page) =
            self.objects.parts(Upload { bucket: &self.bucket, key, id }, 0, NUMBERS.len()).await?;
        let stored = page.parts.iter().filter_map(PartRecord::stored);
        Ok(stored.flat_map(|(data, length)| blobs_of(data, length)).collect())
    }
}
