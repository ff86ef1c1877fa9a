//! The version index: a pure, synchronous, deterministic state machine over ordered rows.
//!
//! [`apply`] executes commands and [`answer`] answers queries. For tests, the feature `invariants` adds a check of what must
//! always hold.
//!
//! **Architecture Invariant:** no clock, no randomness, no IO, no async. Equal rows and equal commands give equal
//! rows, on every replica and in every version that speaks the same formats.

mod apply;
pub mod backup;
pub mod change;
pub mod clock;
pub mod codec;
pub mod command;
mod delivery;
mod erase;
mod feed;
pub mod hash;
#[cfg(feature = "invariants")]
pub mod invariants;
pub mod keys;
pub mod live;
mod mirrors;
pub mod outcome;
mod past;
pub mod query;
mod queue;
pub mod records;
pub mod repair;
pub mod restore;
pub mod rows;
mod snapshots;
mod store;

pub use apply::clock::{DryRun, dry_run};
pub use apply::{apply, apply_observed};
pub use hash::state_hash;
pub use query::answer;
pub use store::level;
