//! The engines, on real files.
//!
//! Two programs stay apart: `crash` spawns processes, which would inherit these stores' file locks, and `sled_pool` saturates
//! sled's process-wide threads.

mod contract;
mod corruption;
mod full;
mod journals;
mod reclaim;
mod shred;
mod steps;
mod torn_journal;
