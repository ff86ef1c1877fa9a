//! The macro runs: the release binary and the floors, each a process of its own, driven by one client in one run.
//!
//! Subjects take turns, so that what else the machine does falls on all of them; medians are compared. Nothing is
//! asserted about time: a row that misses its target is marked, and that is all. Something that does not work ends a
//! run with an error.

mod cluster;
mod compare;
mod contention;
mod context;
mod copy;
mod encryption;
mod erasure;
mod events;
mod get;
mod growth;
mod histogram;
mod link;
mod list;
mod memory;
mod mirrors;
mod overhead;
mod past;
pub mod peers;
mod put;
mod replication;
mod scale;
mod snapshots;
mod texts;
mod watch;
mod webhook;

pub use context::{Context, RunError};
pub use scale::{Length, Scale};

use crate::row::{Row, Verdict};

/// A part of the run that can be chosen by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// Durable puts.
    Put,
    /// Gets.
    Get,
    /// Puts and gets of small objects with a key ring.
    EncryptedSmall,
    /// The same with large objects.
    EncryptedLarge,
    /// Small puts and gets with and without a policy.
    Policy,
    /// The same with and without TLS.
    Tls,
    /// The same by this binary and by another, if one is given.
    Baseline,
    /// Overwrites of one key, and conditional creates of one key.
    Contention,
    /// Lists of versions.
    List,
    /// Reads of the past.
    Views,
    /// What keeping the past costs writes.
    Past,
    /// The change feed, webhooks and queues.
    Events,
    /// Snapshots and forks.
    Snapshots,
    /// Replication to another store.
    Replication,
    /// A mirror behind a slow link.
    Mirrors,
    /// Copies and restores.
    Copy,
    /// Three nodes.
    Cluster,
    /// What a node holds in memory.
    Memory,
    /// Puts of 16 MiB at 2+1, against three replicas.
    ErasureRate,
    /// The same with smaller objects, one client, or a failed node.
    ErasureWrites,
    /// Large gets of coded objects.
    ErasureReads,
    /// What a code costs small requests.
    ErasureSmall,
    /// What coded objects write to disks, and occupy there.
    ErasureSpace,
    /// The memory that coding many uploads takes.
    ErasurePeak,
    /// The rates of conversion and repair.
    ErasureUpkeep,
    /// What conversion costs small requests.
    ErasureMeanwhile,
    /// Ten million versions.
    Growth,
}

impl Scenario {
    /// All of them, in the order of the table.
    pub const ALL: [Scenario; 27] = [
        Scenario::Put,
        Scenario::Get,
        Scenario::EncryptedSmall,
        Scenario::EncryptedLarge,
        Scenario::Policy,
        Scenario::Tls,
        Scenario::Baseline,
        Scenario::Contention,
        Scenario::List,
        Scenario::Views,
        Scenario::Past,
        Scenario::Events,
        Scenario::Snapshots,
        Scenario::Replication,
        Scenario::Mirrors,
        Scenario::Copy,
        Scenario::Cluster,
        Scenario::Memory,
        Scenario::ErasureRate,
        Scenario::ErasureWrites,
        Scenario::ErasureReads,
        Scenario::ErasureSmall,
        Scenario::ErasureSpace,
        Scenario::ErasurePeak,
        Scenario::ErasureUpkeep,
        Scenario::ErasureMeanwhile,
        Scenario::Growth,
    ];

    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Scenario::Put => "put",
            Scenario::Get => "get",
            Scenario::EncryptedSmall => "encrypted-small",
            Scenario::EncryptedLarge => "encrypted-large",
            Scenario::Policy => "policy",
            Scenario::Tls => "tls",
            Scenario::Baseline => "baseline",
            Scenario::Contention => "contention",
            Scenario::List => "list",
            Scenario::Views => "views",
            Scenario::Past => "past",
            Scenario::Events => "events",
            Scenario::Snapshots => "snapshots",
            Scenario::Replication => "replication",
            Scenario::Mirrors => "mirrors",
            Scenario::Copy => "copy",
            Scenario::Cluster => "cluster",
            Scenario::Memory => "memory",
            Scenario::ErasureRate => "erasure-rate",
            Scenario::ErasureWrites => "erasure-writes",
            Scenario::ErasureReads => "erasure-reads",
            Scenario::ErasureSmall => "erasure-small",
            Scenario::ErasureSpace => "erasure-space",
            Scenario::ErasurePeak => "erasure-peak",
            Scenario::ErasureUpkeep => "erasure-upkeep",
            Scenario::ErasureMeanwhile => "erasure-meanwhile",
            Scenario::Growth => "growth",
        }
    }

    /// Runs it. What went wrong is the last row.
    pub async fn run(self, cx: &Context) -> Vec<Row> {
        let rows = match self {
            Scenario::Put => put::run(cx).await,
            Scenario::Get => get::run(cx).await,
            Scenario::EncryptedSmall => overhead::encryption(cx).await,
            Scenario::EncryptedLarge => encryption::run(cx).await,
            Scenario::Policy => overhead::policy(cx).await,
            Scenario::Tls => overhead::tls(cx).await,
            Scenario::Baseline => overhead::change(cx).await,
            Scenario::Contention => contention::run(cx).await,
            Scenario::List => list::run(cx).await,
            Scenario::Views => past::views(cx).await,
            Scenario::Past => past::writes(cx).await,
            Scenario::Events => events::run(cx).await,
            Scenario::Snapshots => snapshots::run(cx).await,
            Scenario::Replication => replication::run(cx).await,
            Scenario::Mirrors => mirrors::run(cx).await,
            Scenario::Copy => copy::run(cx).await,
            Scenario::Cluster => cluster::run(cx).await,
            Scenario::Memory => memory::run(cx).await,
            Scenario::ErasureRate => erasure::speed::rate(cx).await,
            Scenario::ErasureWrites => erasure::speed::writes(cx).await,
            Scenario::ErasureReads => erasure::speed::reads(cx).await,
            Scenario::ErasureSmall => erasure::speed::small(cx).await,
            Scenario::ErasureSpace => erasure::cost::space(cx).await,
            Scenario::ErasurePeak => erasure::cost::peak(cx).await,
            Scenario::ErasureUpkeep => erasure::upkeep::rates(cx).await,
            Scenario::ErasureMeanwhile => erasure::upkeep::meanwhile(cx).await,
            Scenario::Growth => growth::run(cx).await,
        };
        rows.unwrap_or_else(|error| vec![Row::without(self.name(), Verdict::Failed(error.to_string()))])
    }
}
