//! The end of every shard, which says whose it is, so that blobs can be recovered without the index.
//!
//! It is read backwards, from the magic and the version. `docs/internals/erasure.md` has the table of its fields.

use crate::coder::byte;
use crate::{Coder, Digest, Layout, MAX_SHARDS, Stripe};
use esker_types::{BlobId, DataId};
use xxhash_rust::xxh3::xxh3_64;

const MAGIC: [u8; 4] = *b"ESKS";
const VERSION: u8 = 1;
/// Checksum, version and magic: the fields that the checksum does not cover.
const FOOTER_BYTES: usize = 8 + 1 + MAGIC.len();

/// The length of a trailer in a stripe of `width` shards.
pub(crate) const fn length(width: usize) -> usize {
    // The payloads' digests, the blob's digest, data id, chunk, length, k, m and the shard's number.
    16 * width + 16 + 16 + 4 + 4 + 3 + FOOTER_BYTES
}

/// Why some bytes don't end in a trailer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TrailerError {
    /// The magic is absent: this is not a shard, or it is truncated.
    #[error("there is no shard trailer")]
    Missing,
    /// A format that this release does not know.
    #[error("the shard trailer has format {0}, but this release reads format {VERSION}")]
    UnknownVersion(u8),
    /// It is incomplete, fails its checksum, or has impossible values.
    #[error("the shard trailer is corrupt")]
    Corrupt,
}

/// What a shard says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trailer {
    /// The stripe that it belongs to.
    pub stripe: Stripe,
    /// Its number in the stripe.
    pub number: usize,
    /// The digest of every shard's payload, by number.
    pub(crate) payloads: Vec<Digest>,
}

impl Trailer {
    /// No trailer is longer, so this much of a shard's end is enough for [`decode`](Self::decode).
    pub const MAX_BYTES: usize = length(MAX_SHARDS);

    /// The stored form.
    pub fn encode(&self) -> Vec<u8> {
        let Stripe { blob, layout, digest } = self.stripe;
        let coder = layout.coder();
        let mut bytes = Vec::with_capacity(length(coder.width()));
        bytes.extend(self.payloads.iter().flat_map(|digest| digest.0));
        bytes.extend(digest.0);
        bytes.extend(blob.data.as_bytes());
        bytes.extend(blob.chunk.to_be_bytes());
        bytes.extend(u32::try_from(layout.length()).expect("at most a chunk").to_be_bytes());
        bytes.extend([coder.data(), coder.parity(), self.number].map(byte));
        bytes.extend(xxh3_64(&bytes).to_be_bytes());
        bytes.push(VERSION);
        bytes.extend(MAGIC);
        bytes
    }

    /// Reads the trailer at the end of `bytes`, which may be a whole shard or only its end. The payload is not examined.
    pub fn decode(bytes: &[u8]) -> Result<Trailer, TrailerError> {
        match bytes.strip_suffix(&MAGIC).and_then(<[u8]>::split_last) {
            None => Err(TrailerError::Missing),
            Some((&VERSION, rest)) => decode_version_1(rest).ok_or(TrailerError::Corrupt),
            Some((&version, _)) => Err(TrailerError::UnknownVersion(version)),
        }
    }
}

fn decode_version_1(mut rest: &[u8]) -> Option<Trailer> {
    let checksum = u64::from_be_bytes(take_last(&mut rest)?);
    let covered = rest;
    let [data, parity, number] = take_last(&mut rest)?.map(usize::from);
    let coder = Coder::new(data, parity).ok()?;
    let layout = Layout::new(coder, u32::from_be_bytes(take_last(&mut rest)?).into()).ok()?;
    let chunk = u32::from_be_bytes(take_last(&mut rest)?);
    let blob = BlobId { data: DataId::from_bytes(take_last(&mut rest)?), chunk };
    let digest = Digest(take_last(&mut rest)?);
    let start = rest.len().checked_sub(16 * coder.width())?;
    if xxh3_64(&covered[start..]) != checksum || number >= coder.width() {
        return None;
    }
    let payloads = rest[start..].as_chunks().0.iter().copied().map(Digest).collect();
    Some(Trailer { stripe: Stripe { blob, layout, digest }, number, payloads })
}

fn take_last<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (rest, last) = bytes.split_last_chunk()?;
    *bytes = rest;
    Some(*last)
}
