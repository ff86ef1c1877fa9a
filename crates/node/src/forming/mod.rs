//! How a new node gets its cluster: it forms one with its peers, joins one, or is one by itself.
//!
//! The node with the smallest address of the list coordinates. It asks every peer who it is; only if all are empty
//! and were given the same list does it choose a cluster id, write its plan to disk, tell every peer, and begin the
//! first Raft group. Each step is durable before the next one, and repeated after a crash.
//!
//! **Architecture Invariant:** what to do next is decided by `decide` and `accept` alone, which do no IO. A
//! `Clearance` can only hold a new store back.

mod clearance;
mod decide;
mod expand;
mod founding;
mod plan;
mod seeds;
mod settle;
mod waiting;

#[cfg(test)]
mod model;
#[cfg(test)]
mod settle_tests;

pub(crate) use clearance::Clearance;
pub(crate) use decide::{Answer, Decision, Own, accept, decide};
pub(crate) use expand::founds_alone;
pub(crate) use founding::{Founding, Invitations};
pub use plan::PlanError;
pub(crate) use plan::{Plan, PlanStage};
pub(crate) use seeds::check_seeds;
pub(crate) use settle::{Peers, ask, exact_address, remedy, settle};
pub use settle::{SettleError, Settled};
pub use waiting::Waiting;
