//! For the tests of this crate and of those that implement or use its traits: implementations in memory, a decorator
//! that injects faults, sample values, a captured log, and nodes on real sockets.

mod control;
mod delegate;
mod faulty;
mod log;
mod memory;
mod metadata;
mod node;
pub mod sample;
pub mod storage_contract;

pub use control::{Asked, ScriptedControl};
pub use delegate::{Delegate, MetadataDelegate};
pub use faulty::{Call, Fault, Faulty, FaultyMetadata, FaultyStorage, Seen};
pub use log::Log;
pub use memory::MemoryStorage;
pub use metadata::MemoryMetadata;
pub use node::{TestNode, identity, network};
