//! Values that every part of Esker shares: names, identifiers, digests, ranges, conditions, limits, units.
//!
//! **Architecture Invariant:** nothing here knows how a value is stored, sent or obtained. No serde, no tokio,
//! no prost, no clock, no randomness: identifiers are built from bits that the caller hands in.

pub mod bucket;
pub mod checksum;
pub mod cluster;
pub mod code;
pub mod condition;
pub mod data;
pub mod erasure;
pub mod etag;
pub mod ids;
pub mod key;
pub mod level;
pub mod limits;
pub mod lock;
pub mod moment;
pub mod placement;
pub mod range;
pub mod snapshot;
pub mod storage_class;
pub mod timestamp;
pub mod units;
pub mod version;
mod website;

pub use bucket::{BucketName, InvalidBucketName, MfaDelete, VersioningState};
pub use checksum::{Checksum, ChecksumAlgorithm, ChecksumType, ObjectChecksum};
pub use cluster::{ClusterSettings, NodeInfo, NodeRole, NodeRoles, NodeState};
pub use code::{Code, InvalidCode};
pub use condition::{ETagCondition, WriteCondition};
pub use data::{BlobId, CHUNK_BYTES, DataId, Extent, blobs_of};
pub use erasure::{ErasureMode, ErasureSettings, InvalidErasureMode};
pub use etag::{ETag, InvalidETag};
pub use ids::{BucketId, ClusterId, GroupId, ManifestId, NodeId, RequestId, UploadId};
pub use key::{InvalidObjectKey, ObjectKey};
pub use level::FormatLevel;
pub use lock::{
    BucketLock, DefaultRetention, LegalHold, Retention, RetentionMode, RetentionPeriod, VersionLock,
};
pub use moment::Moment;
pub use placement::{Fence, PlacementEpoch, PlacementGroup, majority};
pub use range::{ByteRange, RangeSpec};
pub use snapshot::{InvalidSnapshotName, SnapshotName};
pub use storage_class::StorageClass;
pub use timestamp::Timestamp;
pub use version::{ForeignId, InvalidVersionId, Sequence, VersionId, VersionUuid};
pub use website::WEBSITE_REDIRECT;
