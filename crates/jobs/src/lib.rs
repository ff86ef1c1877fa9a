//! Work that the leader of a group does for the whole cluster, and that no client waits for: deleting garbage,
//! finishing buckets that were left half made, applying lifecycle rules, deciding where blobs belong, giving up lost nodes.
//!
//! Every node runs every [`Job`], and a job acts only where its group is led. A job reads what is left to do from the
//! topology or from rows, so it may stop at any point, and two nodes that both believe they lead do no harm: a command
//! names what it expects, and the group applies it only if that still holds.
//!
//! To add a job, implement [`Job`] in a file of its own and list it in `start.rs`.

mod departed_nodes;
mod garbage;
mod job;
mod lifecycle;
mod lost_nodes;
mod placement;
mod runner;
mod settings;
mod start;
mod telemetry;
mod unfinished_buckets;
mod usage;
mod usage_history;

pub use departed_nodes::RaftMembers;
pub use job::{Job, Pause};
pub use settings::JobSettings;
pub use start::{JobComponents, Jobs};
pub use telemetry::METRICS;
