//! Reed-Solomon coding of blobs: k data shards and m parity shards, any k of which give the blob back.
//!
//! A shard is a *payload* followed by a [`Trailer`]. Shards are numbered from 0, data before parity.
//!
//! | to | use |
//! |---|---|
//! | turn a blob into shards | [`encode()`], or [`Encoder`] while it arrives |
//! | read a range | [`Layout::pieces`], and [`Coder::reconstruct`] for a piece whose shard is missing |
//! | check one shard | [`Stripe::verify`] |
//! | recover the blob, find wrong shards and rebuild them | [`join()`] |
//! | identify a shard without its row | [`Trailer::decode`] |
//!
//! ```
//! use esker_erasure::{Coder, Layout, encode, join};
//! # let id = esker_types::BlobId { data: esker_types::DataId::from_bytes([7; 16]), chunk: 0 };
//!
//! let layout = Layout::new(Coder::new(2, 1)?, 5)?;
//! let mut buffer = b"hello".to_vec();
//! buffer.resize(layout.buffer_length(), 0);
//! let encoded = encode(id, layout, &mut buffer)?;
//! let shard = |number| [&buffer[layout.payload(number)], &encoded.trailers[number][..]].concat();
//!
//! let mut recovered = vec![0; layout.buffer_length()];
//! join(&encoded.stripe, &[(1, &shard(1)), (2, &shard(2))], &mut recovered)?;
//! assert_eq!(&recovered[..layout.length()], b"hello");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The format is described in `docs/internals/erasure.md`.

mod coder;
mod encode;
mod field;
mod join;
mod kernel;
mod layout;
mod stripe;
mod trailer;

pub use coder::{Coder, InvalidShardCounts, MAX_SHARDS, TooFewShards};
pub use encode::{CheckFailed, Encoded, Encoder, encode};
pub use join::{JoinError, Joined, join};
pub use kernel::vector_instructions;
pub use layout::{InvalidLength, Layout, Piece};
pub use stripe::{Digest, Digester, ShardError, Stripe};
pub use trailer::{Trailer, TrailerError};
