//! What identifies a coded blob, and whether a shard belongs to it.

use crate::{Layout, Trailer, TrailerError};
use esker_types::BlobId;
use std::fmt;
use twox_hash::XxHash3_128;

/// An XXH3-128, most significant byte first. It detects damage, not forgery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 16]);

impl Digest {
    /// The digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Digest {
        Digest(XxHash3_128::oneshot(bytes).to_be_bytes())
    }
}

/// Computes the [`Digest`] of bytes that arrive in pieces.
#[derive(Clone, Default)]
pub struct Digester(Box<XxHash3_128>);

impl Digester {
    /// Adds the next piece.
    pub fn update(&mut self, piece: &[u8]) {
        self.0.write(piece);
    }

    /// The digest of all pieces so far.
    pub fn digest(&self) -> Digest {
        Digest(self.0.finish_128().to_be_bytes())
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// A blob under one code. It determines every byte of every shard, so shards of equal stripes are interchangeable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stripe {
    /// The blob that was coded.
    pub blob: BlobId,
    /// Its length and code.
    pub layout: Layout,
    /// The digest of its bytes.
    pub digest: Digest,
}

/// Why some bytes are not the expected shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShardError {
    /// The trailer can't be read.
    #[error(transparent)]
    Trailer(#[from] TrailerError),
    /// The trailer is intact, but names another stripe or another number.
    #[error("the trailer is that of another shard")]
    OtherShard,
    /// The payload has the wrong length or digest.
    #[error("the shard's payload does not match its digest")]
    Payload,
}

impl Stripe {
    /// Checks that `shard`, payload and trailer, is this stripe's shard `number` and matches the digest in its trailer.
    pub fn verify(&self, number: usize, shard: &[u8]) -> Result<(), ShardError> {
        let trailer = Trailer::decode(shard)?;
        if trailer.stripe != *self || trailer.number != number {
            return Err(ShardError::OtherShard);
        }
        let intact = shard.len() == self.layout.shard_length()
            && Digest::of(&shard[..self.layout.payload_length()]) == trailer.payloads[number];
        if intact { Ok(()) } else { Err(ShardError::Payload) }
    }
}
