//! Streams of encrypted blocks.
//!
//! A block's nonce is its number in the stream and whether it is the last one. So a stream that was cut off, extended or put
//! together from other blocks does not open.

use super::derive;
use crate::{BLOCK_BYTES, CipherKey, SEALED_BLOCK_BYTES, Salt, TAG_BYTES, sealed_length};
use bytes::{Buf as _, Bytes, BytesMut};
use esker_types::ByteRange;
use ring::aead::{Aad, LessSafeKey, Nonce};

/// Sealed blocks are passed on so many bytes at a time: as much as storage nodes write at once.
const PIECE_BYTES: usize = 4 * SEALED_BLOCK_BYTES;

/// The key of one stream.
pub struct StreamKey(LessSafeKey);

impl StreamKey {
    /// The key that follows from the upload's data key and the stream's salt, which no other stream has.
    pub fn new(data_key: &CipherKey, salt: &Salt) -> StreamKey {
        StreamKey(derive(data_key.expose(), &salt.0, b"esker/1/stream"))
    }
}

impl std::fmt::Debug for StreamKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StreamKey")
    }
}

/// A block's place in its stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Followed {
    ByMore,
    ByNothing,
}

fn nonce(block: u64, followed: Followed) -> Nonce {
    let mut bytes = [0; 12];
    bytes[3..11].copy_from_slice(&block.to_be_bytes());
    bytes[11] = u8::from(followed == Followed::ByNothing);
    Nonce::assume_unique_for_key(bytes)
}

/// Encrypts a stream.
#[derive(Debug)]
pub struct Sealer {
    key: StreamKey,
    /// The number of the block that takes bytes.
    block: u64,
    /// Sealed blocks, then what the current one has so far. It is sealed once it is known whether another one follows.
    buffer: BytesMut,
    /// Where the current block begins.
    begin: usize,
}

impl Sealer {
    /// A sealer of a stream that nobody sealed anything of before.
    pub fn new(key: StreamKey) -> Sealer {
        Sealer { key, block: 0, buffer: BytesMut::new(), begin: 0 }
    }

    /// Takes the next bytes, and hands on what is ready to be stored.
    pub fn seal(&mut self, mut input: &[u8], mut ready: impl FnMut(Bytes)) {
        while !input.is_empty() {
            if self.buffer.len() - self.begin == BLOCK_BYTES {
                self.seal_block(Followed::ByMore);
                if self.buffer.len() == PIECE_BYTES {
                    ready(self.buffer.split().freeze());
                    self.begin = 0;
                }
            }
            if self.buffer.is_empty() {
                // Small objects take no more room than they need.
                let expected = if self.block == 0 { input.len() + TAG_BYTES } else { PIECE_BYTES };
                self.buffer.reserve(expected.min(PIECE_BYTES));
            }
            let (now, later) =
                input.split_at(input.len().min(BLOCK_BYTES - (self.buffer.len() - self.begin)));
            self.buffer.extend_from_slice(now);
            input = later;
        }
    }

    /// The stream's end; none if there is nothing left to store.
    pub fn finish(mut self) -> Option<Bytes> {
        if self.buffer.len() > self.begin {
            self.seal_block(Followed::ByNothing);
        }
        Some(self.buffer.freeze()).filter(|rest| !rest.is_empty())
    }

    fn seal_block(&mut self, followed: Followed) {
        let nonce = nonce(self.block, followed);
        let block = &mut self.buffer[self.begin..];
        let tag = self.key.0.seal_in_place_separate_tag(nonce, Aad::empty(), block);
        self.buffer.extend_from_slice(tag.expect("a block is no longer than AES-GCM can seal").as_ref());
        self.begin = self.buffer.len();
        self.block += 1;
    }
}

/// Stored bytes are not what was sealed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("block {block} of encrypted data is not what was stored")]
pub struct Damaged {
    /// The number of the first such block in its stream.
    pub block: u64,
}

/// The stored bytes of a stream of `length` bytes that hold a range of it.
pub fn stored_range(length: u64, range: ByteRange) -> ByteRange {
    let (block, sealed) = (BLOCK_BYTES as u64, SEALED_BLOCK_BYTES as u64);
    let end = ((range.last / block + 1) * sealed).min(sealed_length(length));
    ByteRange { first: range.first / block * sealed, last: end - 1 }
}

/// Decrypts a range of a stream.
#[derive(Debug)]
pub struct Opener {
    key: StreamKey,
    /// The number of the next block.
    block: u64,
    /// The stored bytes of the whole stream from the next block on.
    stored: u64,
    /// Bytes of the next block that lie before the range.
    skip: usize,
    /// Bytes of the range that have yet to come.
    remaining: u64,
    /// Stored bytes that are no whole block yet.
    buffer: BytesMut,
}

impl Opener {
    /// An opener of a range of a stream of `length` bytes. It is to be given the bytes of [`stored_range`].
    pub fn new(key: StreamKey, length: u64, range: ByteRange) -> Opener {
        let block = range.first / BLOCK_BYTES as u64;
        let skip = usize::try_from(range.first % BLOCK_BYTES as u64).unwrap_or(BLOCK_BYTES);
        let stored = sealed_length(length).saturating_sub(block * SEALED_BLOCK_BYTES as u64);
        Opener { key, block, stored, skip, remaining: range.length(), buffer: BytesMut::new() }
    }

    /// How many bytes of the range have yet to be returned.
    pub fn remaining(&self) -> u64 {
        self.remaining
    }

    /// Takes the next stored bytes, and gives those of the range that became readable by them; perhaps none.
    ///
    /// # Errors
    /// They are not what was stored. Nothing of them is returned, and the opener is of no further use.
    pub fn open(&mut self, input: Bytes) -> Result<Bytes, Damaged> {
        if self.buffer.is_empty() {
            // Copies nothing if nobody else has the bytes.
            self.buffer = input.into();
        } else {
            self.buffer.extend_from_slice(&input);
        }
        // Opened blocks are moved together over the tags between them.
        let (mut read, mut opened) = (0, 0);
        while self.stored > 0 {
            let length = usize::try_from(self.stored).unwrap_or(usize::MAX).min(SEALED_BLOCK_BYTES);
            if self.buffer.len() - read < length {
                break;
            }
            let followed = if self.stored == length as u64 { Followed::ByNothing } else { Followed::ByMore };
            let within = &mut self.buffer[opened..read + length];
            let nonce = nonce(self.block, followed);
            let plain = self.key.0.open_within(nonce, Aad::empty(), within, read - opened..);
            opened += plain.map_err(|_| Damaged { block: self.block })?.len();
            read += length;
            self.stored -= length as u64;
            self.block += 1;
        }
        let rest = self.buffer.split_off(read);
        let mut plain = std::mem::replace(&mut self.buffer, rest).freeze();
        plain.truncate(opened);
        if opened > 0 {
            plain.advance(std::mem::take(&mut self.skip).min(plain.len()));
        }
        plain.truncate(usize::try_from(self.remaining).unwrap_or(usize::MAX));
        self.remaining -= plain.len() as u64;
        Ok(plain)
    }
}
