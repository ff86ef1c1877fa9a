//! TLS: what a server shows, and what a client trusts.
//!
//! | module | is about |
//! |---|---|
//! | `certificate` | a certificate chain and its key, read from files |
//! | `server` | the certificate in force, which changes with its files |
//! | `client` | the authorities that a command trusts |
//! | `shared` | processes that prove one secret to one another, and need no files |
//! | `pki` | the same processes with certificates of an authority |
//!
//! **Architecture Invariant:** this crate alone names `rustls`, and so decides about protocols and cryptography for all.
//!
//! **Architecture Invariant:** a certificate and its key come into force together, or not at all.

mod certificate;
mod client;
mod crypto;
#[cfg(test)]
mod handshake_tests;
mod known_keys;
mod pki;
mod self_signed;
mod server;
mod shared;

pub use certificate::{CertificateError, CertificateFiles};
pub use client::{ClientTls, TrustError};
pub use pki::{Pki, PkiFiles, PkiMode};
pub use server::{Renewal, ServerTls, protocol_version};
pub use shared::{MeetError, SharedKeyTls};

use tokio::io::{AsyncRead, BufReader};

/// A client's stream over `S`.
pub type ClientStream<S> = tokio_rustls::client::TlsStream<BufReader<S>>;
/// A server's stream over `S`.
pub type ServerStream<S> = tokio_rustls::server::TlsStream<BufReader<S>>;

/// The first byte of whoever begins a TLS handshake. No other protocol that we speak begins so.
pub const HANDSHAKE_BYTE: u8 = 0x16;

/// Room for two records of TLS.
const BUFFER_BYTES: usize = 32 << 10;

/// rustls reads 4 KiB at a time; each would be a system call.
fn buffered<S: AsyncRead>(stream: S) -> BufReader<S> {
    BufReader::with_capacity(BUFFER_BYTES, stream)
}
