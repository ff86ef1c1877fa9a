//! Replicated blobs: which nodes keep them, writing and reading them, and keeping every node's replicas complete.
//!
//! Start with [`ReplicatedStore`], which the other roles use, and with [`background`], where a node looks after its own
//! data. Both follow the topology through a [`ViewHandle`].
//!
//! **Architecture Invariant:** everything here is decided from the topology, from rows of the index and from the answers
//! of storage nodes. What a process keeps in memory only saves time, so losing it never loses data.

pub mod background;
mod bases;
mod damage;
mod deadline;
mod delete;
mod health;
mod heirs;
mod interrupted;
mod latency;
mod loss_check;
mod nodes;
pub mod planning;
mod read;
mod recover;
mod replay_body;
pub mod room;
#[cfg(test)]
mod small_clusters;
mod stall;
mod store;
pub mod stripe;
mod tee;
mod telemetry;
pub mod topology;
mod topology_watch;
mod turns;
mod view;
mod wake_up;
mod write;

pub use bases::Bases;
pub use damage::{Damage, DamageSink};
pub use health::{Health, HealthOptions};
pub use heirs::IndexCandidate;
pub use interrupted::Interrupted;
pub use loss_check::{LossCheck, Undecided};
pub use nodes::{Dial, OwnStorage, StorageNodes};
pub use read::ReadOptions;
pub use store::{ReplicatedStore, StoreOptions};
pub use telemetry::METRICS;
pub use topology_watch::{TopologyWatchOptions, TopologyWatcher, ViewError, ViewHandle};
pub use turns::Turns;
pub use view::ClusterView;
pub use wake_up::WakeUp;
pub use write::{ErasureMemory, WriteOptions};
