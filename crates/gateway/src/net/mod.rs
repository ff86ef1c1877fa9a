//! Connections: accepting them, bounding what each can take, ending them well.

mod connection;
mod crowd;
mod listen;
mod port;
mod proxies;
mod stall;
mod transport;

pub(crate) use listen::{Handler, serve};
pub(crate) use port::{Peer, Port, Wire};
pub(crate) use proxies::{client_address, client_scheme};
