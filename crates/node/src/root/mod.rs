//! The keys of root: one set for the whole cluster, as a row of its first group.
//!
//! What a node's own settings give (`local`) counts until there is that row, which is made of it. From then on a node compares
//! both at each start, and `decide` says what becomes of a difference.

mod decide;
mod last_start;
mod local;
mod row;
mod settle;
#[cfg(test)]
mod tests;

pub use last_start::{LastStart, clear_corrupt_record, note_as_given};
pub use local::{OwnKeys, RootError, Source, generate, keep_copy, path, random_keys};
pub(crate) use local::{keep, own};
pub use row::RootRow;
pub(crate) use row::read_row;
pub use settle::Agreement;
pub(crate) use settle::Settling;
