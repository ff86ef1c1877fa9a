//! Frequent small calls to a node share one stream.
//!
//! A unary call costs both sides several tasks, header blocks and a credential, which is far more than a heartbeat or a small
//! command costs to handle. On a stream a call is one message, and calls that are ready together share a write.
//!
//! The unary call stays the definition. It is made while no stream is open, so it is what meets a node that is down, refuses the
//! caller, or runs an earlier release; its status then says whether the call can have arrived.

mod client;
mod server;
#[cfg(test)]
mod tests;

pub use crate::grpc::proto::pipeline::Method;
pub use client::{Call, Pipelines};
pub use server::{Handler, decoded, with_pipeline};

/// The largest reply, in bytes: that of the services whose calls travel here, and its envelope.
const REPLY_BYTES_MAX: usize = 17 << 20;
