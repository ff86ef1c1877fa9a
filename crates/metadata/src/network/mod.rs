//! How metadata nodes talk: gRPC clients for openraft and for forwarding, and the service that routes calls to the
//! groups of this node.

mod client;
mod commit_notices;
mod conditions;
mod convert;
mod departure;
mod divergence;
mod export;
mod fetch_rows;
mod first_vote;
mod followers;
mod group_header;
mod lost_log;
mod moment;
mod peers;
mod send_snapshot;
mod server;
mod take_snapshot;

pub(crate) use client::NetworkFactory;
pub(crate) use conditions::{Conditions, Room};
pub use departure::Departure;
pub use export::export_from;
pub(crate) use fetch_rows::fetch_rows;
pub(crate) use first_vote::stand_when_whole;
pub(crate) use followers::Followers;
pub(crate) use lost_log::LostLog;
pub use moment::{GroupBatches, export_moment};
pub(crate) use peers::{Client, Destination, Link, NoWay, Peers};
pub(crate) use server::{RaftService, Registry};

/// The largest message that is sent or accepted, in bytes: a batch of entries that ends in the longest command, or a
/// snapshot chunk that ends in the largest row.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
