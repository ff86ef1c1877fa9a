//! Why a version has no readable replica: it was just deleted, its loss is accepted, or the loss is new.
//!
//! The index is asked only after a read has failed. So reads that succeed pay nothing, and data that has come back is served.

use super::errors::{ReadError, read_error};
use crate::cache::Generations;
use crate::metadata::MetadataClient;
use esker_index::command::RecordLoss;
use esker_index::query::GetLoss;
use esker_index::records::{LossState, ManifestRecord, ObjectRecord};
use esker_rpc::{StorageError, UNREADABLE_BLOBS_TOTAL};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BlobId, BucketId, FormatLevel, GroupId, ManifestId, ObjectKey, Sequence, VersionId};
use std::sync::{Arc, Mutex, PoisonError};

/// Most objects whose gap is remembered.
const GAPS_MAX: usize = 4096;

/// The version that is being read.
#[derive(Clone)]
pub(crate) struct ReadVersion {
    bucket: BucketId,
    key: ObjectKey,
    id: VersionId,
    sequence: Sequence,
    pub(super) manifest: Option<ManifestId>,
}

impl ReadVersion {
    pub(crate) fn new(
        bucket: BucketId,
        key: &ObjectKey,
        (id, sequence): (VersionId, Sequence),
        object: &ObjectRecord,
    ) -> ReadVersion {
        ReadVersion { bucket, key: key.clone(), id, sequence, manifest: object.manifest }
    }

    /// For reading data that the version does not have yet, and whose absence is therefore no loss.
    pub(crate) fn uncommitted(self) -> ReadVersion {
        ReadVersion { manifest: None, ..self }
    }
}

/// Explains failed reads, and reports new losses.
pub(crate) struct Losses {
    metadata: Arc<MetadataClient>,
    /// The offset at which a read under way last met an accepted loss.
    gaps: Mutex<Generations<Option<ManifestId>, u64>>,
}

impl Losses {
    pub(crate) fn new(metadata: Arc<MetadataClient>) -> Arc<Losses> {
        Arc::new(Losses { metadata, gaps: Mutex::new(Generations::new(GAPS_MAX)) })
    }

    /// The client's error for a read that failed.
    pub(crate) async fn explain(&self, version: &ReadVersion, error: ReadError) -> S3Error {
        // The blob store gives these errors only if the nodes of all replicas and shards have answered (erasure 18).
        if let (Some(blob), StorageError::NotFound | StorageError::Corrupt(_)) = (error.blob, &error.cause)
            && matches!(Box::pin(self.report(version, blob)).await, Ok(LossState::Accepted))
        {
            return ErrorCode::DataLost.into();
        }
        read_error(&error.cause)
    }

    /// Counts and records an unreadable blob, unless its loss is accepted or its version is gone. Returns what was known before.
    async fn report(&self, version: &ReadVersion, blob: BlobId) -> Result<LossState, S3Error> {
        let group = blob.data.group();
        let has_records = self.metadata.level(group) >= FormatLevel::Five;
        let mut known = LossState::None;
        if has_records {
            known = self.metadata.ask(group, GetLoss { data: blob.data }).await?;
        }
        if known == LossState::Accepted || !self.still_has_its_data(group, version).await? {
            return Ok(known);
        }
        tracing::error!(key = %version.key, version = %version.id, ?blob, "a blob has no intact replica");
        metrics::counter!(UNREADABLE_BLOBS_TOTAL).increment(1);
        if has_records && known == LossState::None {
            let record = RecordLoss { state: LossState::Found, blobs: vec![blob] };
            // A failure is logged there, and the next read tries again.
            let _ = self.metadata.propose(group, record.into(), None).await;
        }
        Ok(known)
    }

    /// False if the version was deleted, replaced, encrypted or rewritten since the read began.
    async fn still_has_its_data(&self, group: GroupId, version: &ReadVersion) -> Result<bool, S3Error> {
        Ok(self.present_manifest(group, version).await?.is_some_and(|(id, _)| Some(id) == version.manifest))
    }

    /// The manifest that the version has now.
    pub(super) async fn present_manifest(
        &self,
        group: GroupId,
        &ReadVersion { bucket, ref key, ref id, sequence, .. }: &ReadVersion,
    ) -> Result<Option<(ManifestId, ManifestRecord)>, S3Error> {
        let stored = self.metadata.stored_version((group, bucket), key, (id, sequence)).await?;
        Ok(stored.and_then(|answer| answer.found?.record.object()?.manifest.zip(answer.manifest)))
    }

    pub(super) fn gap(&self, version: &ReadVersion) -> Option<u64> {
        self.gaps.lock().unwrap_or_else(PoisonError::into_inner).get(&version.manifest)
    }

    pub(super) fn set_gap(&self, version: &ReadVersion, offset: Option<u64>) {
        let mut gaps = self.gaps.lock().unwrap_or_else(PoisonError::into_inner);
        match offset {
            Some(offset) => gaps.insert(version.manifest, offset),
            None => gaps.remove_if(&version.manifest, |_| true),
        }
    }
}
