//! Copies an object to another Raft group, where it can't share its source's data (scale 24).

use super::KnownDigests;
use crate::data::{DataKey, Source, VersionReader};
use crate::find_version::FoundObject;
use crate::handle::Objects;
use crate::write::NewVersion;
use esker_index::command::CommandBody;
use esker_index::outcome::Written;
use esker_s3::S3Error;
use esker_types::{BucketName, ByteRange};

impl Objects {
    /// Stores the bytes of `source` again, as one body of any size. The new version has its ETag, checksum and parts, as a
    /// shared copy would. `source` was found in `from` with its manifest, and `key` opens it. The bytes pass through `wrap`, which
    /// can fail the copy before its commit.
    ///
    /// # Errors
    /// Those of [`Objects::read`] and [`Objects::put`]; `InternalError` if the bytes don't match the source's digests.
    pub async fn transfer<S: Source>(
        &self,
        (from, source): (&BucketName, &mut FoundObject),
        key: Option<&DataKey>,
        wrap: impl FnOnce(Option<VersionReader>) -> S,
        new: NewVersion<'_>,
        guard: impl Fn(CommandBody) -> CommandBody,
    ) -> Result<Written, S3Error> {
        let parts = source.manifest.as_ref().map(|manifest| manifest.parts.clone()).unwrap_or_default();
        let reader = self.read(source, key, ByteRange::whole(source.record.size)).await?;
        let mut body = self.pipeline(wrap(reader), KnownDigests::of(from, &source.key, &source.record));
        self.put_like(new, &mut body, Some((&source.record, &parts)), guard).await
    }
}
