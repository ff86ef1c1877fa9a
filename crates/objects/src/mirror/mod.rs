//! Both ends of mirroring, without the connection between them. See `docs/internals/mirrors.md`.

mod adopt;
pub mod exchange;
pub mod settings;
mod source;
mod stored;

pub use source::{Served, Visitor};

/// The owner of all mirrors' readers, so that a mirror outlives the user whose key it began with. No principal has this id.
pub const READER_OWNER: &str = "mirror";
