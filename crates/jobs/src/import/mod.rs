//! Importing a bucket from another S3 store, with its history. `stored::import` makes jobs of it; see
//! `docs/internals/import.md`.
//!
//! **Architecture Invariant:** a pass decides from the two lists alone, so any step may be repeated.

mod compare;
mod copy;
mod cursor;
mod etags;
mod fault;
mod keys;
mod list;
mod page;
mod pass;
mod plan;
#[cfg(test)]
mod plan_tests;
mod policy;
mod properties;
mod removals;
mod report;
mod request;
mod settings;
mod sources;
mod start;
mod transfers;

pub(crate) use cursor::{Goal, compared};
pub(crate) use list::unfinished;
pub(crate) use pass::{StepContext, step};
pub(crate) use request::{open_keys, parse_request, seal_keys};
pub use sources::{HttpSources, ImportSource, Sources};
pub(crate) use start::{prepare_bucket, reconnect, status};
