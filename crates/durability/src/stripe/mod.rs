//! Which erasure code a cluster uses, and which nodes get the shards of a stripe (erasure 1 to 4, 31).
//!
//! Everything starts from a [`Topology`]. All arithmetic is in integers and independent of the order in which nodes are
//! given, so nodes that see the same cluster reach the same result.

mod balance;
mod choose;
mod draw;
mod fit;
mod shares;
mod topology;

pub use balance::Balance;
pub use esker_types::{Code, InvalidCode};
pub use fit::Misfit;
pub use shares::Shares;
pub use topology::{Limits, NodeStatus, StripeNode, Tolerance, Topology};
