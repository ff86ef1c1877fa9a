//! Looks a version up again for upkeep, wherever it is stored now.

use super::MetadataClient;
use esker_index::query::{Detail, GetStoredVersion, GetVersion, VersionAnswer, VersionEntry};
use esker_s3::S3Error;
use esker_types::{BucketId, FormatLevel, GroupId, ObjectKey, Sequence, VersionId, VersioningState};

impl MetadataClient {
    /// The version that a sequence made, with its manifest, if it is still present or kept for a snapshot.
    pub(crate) async fn stored_version(
        &self,
        (group, bucket): (GroupId, BucketId),
        key: &ObjectKey,
        (id, sequence): (&VersionId, Sequence),
    ) -> Result<Option<VersionAnswer>, S3Error> {
        let key = key.clone();
        if self.level(group) < FormatLevel::Five {
            let query = GetVersion { bucket, key, version: Some(id.clone()), detail: Detail::Manifest };
            let is_same =
                |answer: &VersionAnswer| answer.found.as_ref().is_some_and(|it| it.sequence == sequence);
            return Ok(self.ask(group, query).await?.filter(is_same));
        }
        let stored = self.ask(group, GetStoredVersion { bucket, key: key.clone(), sequence }).await?;
        Ok(stored.filter(|stored| stored.record.id == *id).map(|stored| VersionAnswer {
            versioning: VersioningState::Enabled,
            found: Some(VersionEntry { key, sequence, record: stored.record, latest: false }),
            manifest: stored.manifest,
            tags: stored.tags,
            acl: None,
            key_exists: true,
            settings: 0,
        }))
    }
}
