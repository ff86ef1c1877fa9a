//! Deletes a key, or removes one of its versions.

use crate::handle::Objects;
use crate::metadata::unexpected;
use crate::route::BucketRef;
use crate::write::explain;
use esker_index::command::{CommandBody, DeleteObject, Governance, Target};
use esker_index::outcome::{Done, Marker};
use esker_s3::S3Error;
use esker_types::{ETagCondition, ObjectKey, VersionId, WriteCondition};

/// A key or a version to delete.
#[derive(Clone, Debug)]
pub struct Deletion<'a> {
    /// The bucket.
    pub bucket: &'a BucketRef,
    /// The key.
    pub key: &'a ObjectKey,
    /// The version to remove for good; none to delete the key.
    pub version: Option<VersionId>,
    /// `If-Match`.
    pub condition: Option<&'a ETagCondition>,
    /// The author of a delete marker. Needs format level 3.
    pub author: Option<&'a str>,
    /// Whether retention in mode GOVERNANCE binds it.
    pub governance: Governance,
}

impl Objects {
    /// Deletes as the bucket's state says (versioning.md, "DELETE"). Returns the version that was removed or the marker that
    /// was added. `guard` is as for [`Objects::put`].
    ///
    /// # Errors
    /// `NoSuchBucket`, and the command's refusals.
    pub async fn delete(
        &self,
        deletion: Deletion<'_>,
        guard: impl Fn(DeleteObject) -> CommandBody,
    ) -> Result<(Option<VersionId>, Marker), S3Error> {
        let Deletion { bucket, key, version, condition, author, governance } = deletion;
        let entropy = self.random.u64();
        let command = |bucket| {
            guard(DeleteObject {
                target: Target { bucket, key: key.clone() },
                version: version.clone(),
                condition: condition.cloned(),
                entropy,
                author: author.map(str::to_owned),
                governance,
            })
        };
        let named = WriteCondition { if_match: condition.cloned(), if_none_match: None };
        match self.command(bucket, command).await.map_err(|error| explain(error, &named, key))? {
            Done::Deleted { version, marker } => Ok((version, marker)),
            other => Err(unexpected(&other)),
        }
    }
}
