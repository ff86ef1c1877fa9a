//! A storage node: immutable blobs in append-only segment files, with an index that the files can rebuild.
//!
//! * [`NodeStore`]: the blobs of a node, on all of its disks (`disks`); each disk has a [`SegmentStore`].
//! * [`format`](mod@format): the bytes of a segment; [`scan`](mod@scan) reads them without trusting any.
//! * `log`: where the next record goes. `commit`: the one thread that makes records durable and changes the index.
//! * `put`, `get`: the two streams. `index`: the rows. `fence`: the states of placement groups that puts are held
//!   to. `recover`: opening after anything. [`maintain`]: compaction
//!   and scrubbing. [`datadir`]: the marker and the lock of a node's data directory.
//!
//! **Architecture Invariant:** the set of blobs is a function of the records in the segments, whatever their order.
//! The index only makes it fast.
//!
//! **Architecture Invariant:** bytes are returned only if their checksum, which covers the blob's name and the
//! block's number, verifies.

mod client_load;
mod commit;
mod core;
pub mod datadir;
mod direct_read;
mod disks;
mod fence;
mod files;
pub mod format;
mod get;
mod index;
mod log;
pub mod lost_fences;
pub mod lost_marker;
pub mod maintain;
mod marker;
mod options;
mod pieces;
mod place;
mod prefetch;
mod put;
mod recover;
pub mod scan;
mod store;
mod suspects;
mod telemetry;
mod usage;

#[cfg(feature = "testing")]
pub use esker_rpc::testing::storage_contract as contract;

pub use datadir::{Affiliation, ClusterChoice, DataDir, DataDirError, Identity, Origin};
pub use disks::{
    DiskId, NodeOpenError, NodeStore, Opened, Opening, Release, ReleaseError, Rescue, RosterError, Unusable,
    has_data_disks,
};
pub use esker_types::ClusterId;
pub use log::segment_path;
pub use maintain::{CompactReport, Round, ScrubReport, SegmentFacts};
pub use marker::MarkerError;
pub use options::{Components, FreeSpace, IndexStart, StorageOptions};
pub use recover::{OpenError, OpenReport, RebuildReason};
pub use scan::decode_records;
pub use store::SegmentStore;
pub use telemetry::{DISK_IN_USE, METRICS};
