//! Reads a bucket of any S3 store for an import, with GET and HEAD only (import 4, 5, 8–10, 18–26).
//!
//! **Architecture Invariant:** "none" and "gone" are reported only when the source says so. A missing permission, a missing
//! bucket or a list that can't be trusted is an error.

mod attachments;
mod bucket;
mod configuration;
mod error;
mod folder_walk;
mod history;
mod list;
pub mod losses;
mod parts;
mod read;
mod store;
mod uploads;
mod version;
mod walk;

pub use bucket::S3Bucket;
pub use configuration::Configuration;
pub use error::{Obstacle, SourceError};
pub use history::KEY_VERSIONS_MAX;
pub use store::{Product, StoreBucket, buckets, probe_product, product};
pub use uploads::{OpenUpload, OpenUploads};
pub use version::{
    Attachments, Description, KeyVersions, NULL_ID, Parts, SourceEncryption, SourceKey, SourceVersion,
};

use async_trait::async_trait;
use bytes::Bytes;
use esker_types::{ByteRange, Timestamp};
use futures::stream::BoxStream;

/// Whole keys, in strictly ascending byte order. It ends after an error.
pub type KeyStream = BoxStream<'static, Result<SourceKey, SourceError>>;

/// A version's bytes as they are stored. It yields exactly the length that was requested, or ends with an error.
pub type DataStream = BoxStream<'static, Result<Bytes, SourceError>>;

/// The bucket that an import reads.
///
/// Methods that take a [`SourceVersion`] fail with [`SourceError::Changed`] if it was removed or replaced after it was listed.
#[async_trait]
pub trait SourceBucket: Send + Sync {
    /// When it was created; `None` if the store does not list it for these credentials.
    async fn created(&self) -> Result<Option<Timestamp>, SourceError>;

    /// A configuration document as the store sends it; `None` if the bucket has none, or only the default.
    async fn configuration(&self, kind: Configuration) -> Result<Option<Bytes>, SourceError>;

    /// Its unfinished multipart uploads.
    async fn open_uploads(&self) -> Result<OpenUploads, SourceError>;

    /// All keys after `after`, or all keys. To resume a walk, pass the last key that it yielded.
    fn keys(&self, after: Option<&str>) -> KeyStream;

    /// The versions of one key, including a key that the store leaves out of its lists (import 25).
    async fn versions(&self, key: &str) -> Result<KeyVersions, SourceError>;

    /// A version's tags and lock. This needs no request if the list had them.
    async fn attachments(&self, key: &str, version: &SourceVersion) -> Result<Attachments, SourceError>;

    /// Describes an object without transferring its data.
    async fn describe(&self, key: &str, version: &SourceVersion) -> Result<Description, SourceError>;

    /// Describes an object and streams all its bytes, usually in one request.
    async fn open(
        &self,
        key: &str,
        version: &SourceVersion,
    ) -> Result<(Description, DataStream), SourceError>;

    /// Streams a range of an object's bytes.
    async fn read(
        &self,
        key: &str,
        version: &SourceVersion,
        range: ByteRange,
    ) -> Result<DataStream, SourceError>;

    /// Whether an object's ACL grants access to anyone but its owner. This needs a request unless the bucket has no ACLs.
    async fn has_grants(&self, key: &str, version: &SourceVersion) -> Result<bool, SourceError>;

    /// Whether the store confirms that a version or delete marker no longer exists (import 5).
    async fn is_gone(&self, key: &str, id: &str) -> Result<bool, SourceError>;
}
