//! The client against scripted servers.

#![allow(clippy::unwrap_used, reason = "a test's helpers are tests")]

mod retries;
mod sockets;
mod source;
