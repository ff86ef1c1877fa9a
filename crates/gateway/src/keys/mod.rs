//! What operators do with the keys of the key ring.

mod actions;
mod convert;
mod rewrap;
mod walk;

pub use actions::KeyAction;
