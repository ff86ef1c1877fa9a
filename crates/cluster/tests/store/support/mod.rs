//! Nodes in memory, and a cluster of them.

mod arrival_world;
mod coded_world;
mod node;
mod world;

pub use arrival_world::{ArrivalWorld, expecting, upload};
pub use coded_world::CodedWorld;
pub use esker_rpc::testing::sample::placement as state;
pub use esker_rpc::testing::{Call, Fault};
pub use node::{corrupt, outage, unavailable};
pub use world::{FakeTopology, World, blob, body, content, record};
