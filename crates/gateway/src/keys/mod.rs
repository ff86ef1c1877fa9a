//! The key ring: sealing and opening envelopes with it, and what operators do with its keys.

mod actions;
mod convert;
mod rewrap;
mod ring;
mod walk;

pub use actions::{KeyAction, KeyList, KeyStatus, KeyStep};
pub(crate) use ring::{MasterKey, no_key_ring};
