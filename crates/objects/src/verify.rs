//! Verifies the coded data of a version. Stored bytes are checked, so no key is needed.

use crate::handle::Objects;
use crate::route::Route;
use esker_index::query::VersionEntry;
use esker_index::records::ManifestBody;
use esker_rpc::StripeCondition;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{Code, blobs_of};

/// Encryption makes blobs longer than their objects, but never doubles one of this size.
const OBJECT_BYTES_MIN: u64 = Code::BLOB_BYTES_MIN / 2;

impl Objects {
    /// Reads all shards of a version that was listed along `route`. Returns how many stripes it has, and the condition of the
    /// worst.
    pub async fn verify_version(
        &self,
        route: Route,
        entry: &VersionEntry,
    ) -> Result<(u64, StripeCondition), S3Error> {
        let (mut stripes, mut worst) = (0, StripeCondition::Intact);
        if entry.record.object().is_none_or(|object| object.size < OBJECT_BYTES_MIN) {
            return Ok((stripes, worst));
        }
        let version = (&entry.record.id, entry.sequence);
        let answer = self.metadata.stored_version((route.group, route.bucket), &entry.key, version).await?;
        // The version may have been deleted or replaced since it was listed.
        let Some(answer) = answer else { return Ok((stripes, worst)) };
        let object = answer.found.as_ref().and_then(|found| found.record.object());
        let has_data = object.is_some_and(|object| object.size > 0);
        let extents = match answer.manifest.map(|manifest| manifest.body) {
            Some(ManifestBody::Extents(extents)) => extents,
            None if has_data => return Ok((stripes, StripeCondition::Unreadable)),
            Some(ManifestBody::Inline(_)) | None => return Ok((stripes, worst)),
        };
        for extent in extents {
            for (blob, length) in blobs_of(extent.data, extent.offset + extent.length) {
                if length < Code::BLOB_BYTES_MIN {
                    continue;
                }
                let found = self.data.storage.verify(blob).await;
                let found = found
                    .map_err(|error| S3Error::message(ErrorCode::ServiceUnavailable, error.to_string()))?;
                if let Some(condition) = found {
                    (stripes, worst) = (stripes + 1, worst.max(condition));
                }
            }
        }
        Ok((stripes, worst))
    }
}
