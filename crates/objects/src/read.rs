//! Reads the bytes of a version that was found, and decrypts them.

use crate::data::{DataKey, ReadError, VersionReader};
use crate::find_version::FoundObject;
use crate::handle::Objects;
use esker_index::records::ManifestRecord;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ByteRange;

impl Objects {
    /// Opens a range of an object that was found with `Detail::Manifest`, and takes its manifest. Without a range there are no
    /// bytes and no reader. `key` is the result of [`Objects::object_key`].
    ///
    /// # Errors
    /// `DataLost`; `ServiceUnavailable` while storage nodes are away; `InternalError` if no replica is intact, or the version
    /// was deleted meanwhile.
    pub async fn read(
        &self,
        object: &mut FoundObject,
        key: Option<&DataKey>,
        range: Option<ByteRange>,
    ) -> Result<Option<VersionReader>, S3Error> {
        let Some(range) = range else { return Ok(None) };
        let manifest = object.manifest.take().ok_or(ErrorCode::DataLost)?;
        match self.try_read(object, manifest, key, range).await {
            Ok(reader) => Ok(Some(reader)),
            Err(error) => Err(self.explain_read(object, error).await),
        }
    }

    /// The first half of [`Objects::read`], for a caller that looks the version up again before it gives up.
    pub fn try_read<'a>(
        &'a self,
        object: &FoundObject,
        manifest: ManifestRecord,
        key: Option<&'a DataKey>,
        range: ByteRange,
    ) -> impl Future<Output = Result<VersionReader, ReadError>> + use<'a> {
        VersionReader::open(&self.data, object.read_version(), manifest, key, range)
    }

    /// The S3 error for a failed [`Objects::try_read`]. Records the loss if it is new.
    pub async fn explain_read(&self, object: &FoundObject, error: ReadError) -> S3Error {
        self.data.losses.explain(&object.read_version(), error).await
    }
}
