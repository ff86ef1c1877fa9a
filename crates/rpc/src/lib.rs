//! How the roles talk: a gateway asks the metadata layer and storage nodes through these traits, in domain types.
//! Inside one process the call is direct; adapters for other processes implement the same traits.

pub mod admin;
mod blobs;
pub mod control;
mod directory;
pub mod grpc;
pub mod index_disks;
pub mod listing;
pub mod losses;
pub mod metadata;
pub mod proposer;
pub mod shards;
pub mod storage;
pub mod stripe_worker;
#[cfg(feature = "testing")]
pub mod testing;
pub mod trace;
pub mod transport;

pub use admin::{
    AdminApi, AdminRequest, BackupReply, BackupRequest, ControlError, DataLoss, DisksRequest, EMPTY_REPLY,
    ErasureChange, ErasureRequest, LossStep, RootKeysRequest, SettingsChange, ShredTicket,
};
pub use blobs::{
    BlobCheck, BlobStore, Patience, PutHint, Redundancy, StoredBlob, StripeCondition, UNREADABLE_BLOBS_TOTAL,
    Unconfirmed, WrittenStripe,
};
pub use control::{Control, Formation, Hello, IdentityKeyBytes, JoinStage, Levels};
pub use directory::walk_directory;
pub use listing::{GroupFilter, ListOrder, PageDigest};
pub use losses::{Loss, Losses, NoLosses};
pub use metadata::{Metadata, MetadataError, MetadataExt, Proposal, founding_level};
pub use proposer::Proposer;
pub use shards::{BlobDigest, Headroom, PutKind, SHARD_BYTES_MAX};
pub use storage::{
    BlobBody, BlobInfo, BlobPage, BlobReader, BodyAborted, DiskCondition, DiskState, DiskUsage, STAT_MAX,
    Scrubbed, Storage, StorageError, StorageUsage, Tenants, Wholeness,
};
pub use stripe_worker::{StripeOutcome, StripePurpose, StripeTask, StripeWorker, WorkerSlot};
