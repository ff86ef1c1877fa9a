//! Walks the directory of buckets.

use super::MetadataClient;
use esker_index::records::DirectoryEntry;
use esker_rpc::walk_directory;
use esker_s3::S3Error;
use esker_types::{BucketName, GroupId};
use futures::stream::BoxStream;

impl MetadataClient {
    /// All accounts' buckets with this prefix, in the order of their names. Each page is read when it is needed.
    pub fn buckets(
        &self,
        prefix: &str,
        after: Option<String>,
    ) -> BoxStream<'_, Result<(BucketName, DirectoryEntry), S3Error>> {
        walk_directory(prefix, after, move |page| self.ask(GroupId::DIRECTORY, page))
    }
}
