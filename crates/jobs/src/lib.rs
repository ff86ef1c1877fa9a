//! The job runner, and all kinds of jobs: long work that no client waits for.
//!
//! The leader of a group works for the whole cluster: it deletes garbage, finishes buckets that were left half made, applies
//! lifecycle rules, decides where blobs belong, repairs stripes, and gives up lost nodes. Jobs that act for a user run on any gateway.
//!
//! A job reads what is left to do from the topology or from rows, so it may stop at any point, and two nodes that run it at
//! once do no harm: a command names what it expects, and the group applies it only if that still holds.
//!
//! `docs/internals/jobs.md` describes the runner, and how to add a kind.

mod account_quotas;
mod api;
mod batch;
mod cluster_jobs;
mod deliveries;
mod departed_nodes;
mod feeds;
mod findings;
mod garbage;
mod groups;
mod import;
mod input;
mod job;
mod lifecycle;
mod lost_nodes;
mod max_gauge;
mod mirrors;
mod placement;
mod queues;
mod remover;
mod request;
mod runner;
mod settings;
mod snapshots;
mod start;
mod stored;
mod stripes;
mod targets;
mod telemetry;
mod thin;
mod undo;
mod unfinished_buckets;
mod usage;
mod usage_history;

pub use api::UserJobs;
pub use deliveries::{NetworkSinks, Sinks};
pub use departed_nodes::RaftMembers;
pub use esker_sinks::{Message, Sink, SinkError, Target};
pub use findings::findings;
pub use import::{HttpSources, ImportSource, Sources};
pub use input::JobInput;
pub use runner::Jobs;
pub use settings::{FeedTiming, JobSettings, WalkTiming};
pub use start::{JobComponents, UserJobComponents};
pub use telemetry::METRICS;
