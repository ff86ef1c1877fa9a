//! Verifies the coded data of a version. Stored bytes are checked, so no key is needed.

use crate::handle::Objects;
use crate::route::Route;
use esker_index::query::VersionEntry;
use esker_rpc::StripeCondition;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{Code, Extent, ManifestId, blobs_of};
use std::collections::BTreeMap;

/// Encryption makes blobs longer than their objects, but never doubles one of this size.
const OBJECT_BYTES_MIN: u64 = Code::BLOB_BYTES_MIN / 2;

/// The bases that were verified for their deltas, so that a page of versions reads each only once.
pub type VerifiedBases = BTreeMap<ManifestId, StripeCondition>;

impl Objects {
    /// Reads all shards of a version that was listed along `route`, and of its base. Returns how many stripes that were, and the
    /// condition of the worst.
    pub async fn verify_version(
        &self,
        route: Route,
        entry: &VersionEntry,
        bases: &mut VerifiedBases,
    ) -> Result<(u64, StripeCondition), S3Error> {
        let nothing = (0, StripeCondition::Intact);
        if entry.record.object().is_none_or(|object| object.size < OBJECT_BYTES_MIN) {
            return Ok(nothing);
        }
        let version = (&entry.record.id, entry.sequence);
        let answer = self.metadata.stored_version((route.group, route.bucket), &entry.key, version).await?;
        // The version may have been deleted or replaced since it was listed.
        let Some(answer) = answer else { return Ok(nothing) };
        let object = answer.found.as_ref().and_then(|found| found.record.object());
        let Some(manifest) = answer.manifest else {
            let has_data = object.is_some_and(|object| object.size > 0);
            return Ok(if has_data { (0, StripeCondition::Unreadable) } else { nothing });
        };
        let (mut stripes, mut worst) = (0, StripeCondition::Intact);
        // First, since more depends on it.
        if let Some(base) = manifest.base() {
            (stripes, worst) = match bases.get(&base.manifest) {
                Some(known) => (0, *known),
                None => self.verify_extents(&base.extents).await?,
            };
            bases.insert(base.manifest, worst);
        }
        let (own, condition) = self.verify_extents(manifest.extents()).await?;
        Ok((stripes + own, worst.max(condition)))
    }

    async fn verify_extents(&self, extents: &[Extent]) -> Result<(u64, StripeCondition), S3Error> {
        let (mut stripes, mut worst) = (0, StripeCondition::Intact);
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
