//! The simulated machines, their network, and what runs on them.

pub mod clock;
mod cluster;
pub mod coding;
pub mod deal;
pub mod engine;
pub mod gateway;
pub mod grouping;
pub mod link;
pub mod machine;
pub mod net;
pub mod node;
pub mod operator;
pub mod plan;
pub mod process;
pub mod server;
pub mod thinning;
pub mod traffic;

pub use cluster::{COPIES, Cluster, End};
