//! A gateway on real sockets, with the other roles in memory.

pub mod client;
pub mod metadata;
pub mod people;
pub mod source;
pub mod storage;
pub mod world;

pub use client::{Keys, Reply, parsed};
pub use metadata::{FakeMetadata, Fault, is_discard};
pub use storage::FakeStorage;
pub use world::{World, ask_until};
