//! A blob in memory: the pieces in which it arrived, cut at the shards' boundaries, and their parity (erasure 32).
//!
//! Nothing is copied or handed to another thread. Each piece is digested as it arrives, and parity follows the last data shard in
//! short steps.

use crate::stripe::PIECE_BYTES;
use bytes::{Buf as _, Bytes};
use esker_env::Buffer;
use esker_erasure::{Digester, Encoder, Layout, MAX_SHARDS, Stripe};
use esker_rpc::StorageError;
use esker_types::BlobId;
use std::collections::VecDeque;

/// The most bytes of a blob that are coded before other tasks get their turn: about a third of a millisecond.
const STEP_BYTES: usize = 1 << 20;
const CHANGED: &str = "a blob changed while it was in memory; check this machine's memory";

/// A blob that is being coded.
pub(super) struct Collected {
    layout: Layout,
    encoder: Encoder,
    pieces: Vec<Bytes>,
    /// Bytes in the data shards, with padding.
    filled: usize,
    /// Bytes in each parity shard.
    coded: usize,
    /// The part of each data shard that has no parity yet.
    uncoded: Vec<VecDeque<Bytes>>,
    shards: Vec<Vec<Bytes>>,
}

/// A blob that has passed its checks.
pub(super) struct Coded {
    pub(super) stripe: Stripe,
    /// The pieces of each shard, with its trailer.
    pub(super) shards: Vec<Vec<Bytes>>,
}

impl Collected {
    pub(super) fn new(layout: Layout) -> Collected {
        Collected {
            layout,
            encoder: Encoder::new(layout),
            pieces: Vec::new(),
            filled: 0,
            coded: 0,
            uncoded: vec![VecDeque::new(); layout.coder().data()],
            shards: vec![Vec::new(); layout.coder().width()],
        }
    }

    pub(super) fn layout(&self) -> Layout {
        self.layout
    }

    /// The bytes that have arrived.
    pub(super) fn length(&self) -> usize {
        self.filled.min(self.layout.length())
    }

    /// Adds the next piece, which must fit the layout, and codes what it completes.
    pub(super) async fn push(&mut self, piece: Bytes) {
        let (data, payload_length) = (self.uncoded.len(), self.layout.payload_length());
        self.encoder.absorb(&piece);
        self.pieces.push(piece.clone());
        self.distribute(piece);
        if self.filled == self.layout.length() {
            self.distribute(
                Bytes::from_static(&[0; MAX_SHARDS]).slice(..data * payload_length - self.filled),
            );
        }
        let arrived = self.filled.saturating_sub((data - 1) * payload_length);
        let step = PIECE_BYTES.min(STEP_BYTES / data.next_power_of_two());
        while self.coded < arrived && payload_length.min(self.coded + step) <= arrived {
            if self.coded > 0 {
                tokio::task::yield_now().await;
            }
            self.code(step.min(payload_length - self.coded));
        }
    }

    fn distribute(&mut self, mut bytes: Bytes) {
        while !bytes.is_empty() {
            let number = self.filled / self.layout.payload_length();
            let piece = bytes.split_to(bytes.len().min(self.layout.payload(number).end - self.filled));
            self.filled += piece.len();
            self.uncoded[number].push_back(piece.clone());
            self.shards[number].push(piece);
        }
    }

    /// Computes the next `length` bytes of each parity shard.
    fn code(&mut self, length: usize) {
        let shards = &mut self.shards[self.uncoded.len()..];
        let mut buffers: Vec<_> = shards.iter().map(|_| Buffer::take(length)).collect();
        let mut done = 0;
        while done < length {
            let run = self.uncoded.iter().map(|pieces| pieces[0].len()).fold(length - done, usize::min);
            let data: Vec<_> = self.uncoded.iter().map(|pieces| &pieces[0][..run]).collect();
            let mut parity: Vec<_> = buffers.iter_mut().map(|buffer| &mut buffer[done..][..run]).collect();
            self.encoder.code(&data, &mut parity);
            for pieces in &mut self.uncoded {
                pieces[0].advance(run);
                if pieces[0].is_empty() {
                    pieces.pop_front();
                }
            }
            done += run;
        }
        for (shard, buffer) in shards.iter_mut().zip(buffers) {
            shard.push(buffer.freeze());
        }
        self.coded += length;
    }

    /// Codes a blob again that ended before its expected length.
    pub(super) async fn recut(mut self, blob: BlobId, layout: Layout) -> Result<Collected, StorageError> {
        let (pieces, digest) = (std::mem::take(&mut self.pieces), self.encoder.digest());
        self = Collected::new(layout);
        for piece in pieces {
            self.push(piece).await;
        }
        if self.encoder.digest() == digest { Ok(self) } else { Err(fault(blob, CHANGED)) }
    }

    /// Completes the shards with their trailers. After an error the bytes can't be trusted, so they must not become replicas either.
    pub(super) fn finish(&mut self, blob: BlobId) -> Result<Coded, StorageError> {
        let encoded = self.encoder.finish(blob).map_err(|error| fault(blob, &error.to_string()))?;
        let mut shards = std::mem::take(&mut self.shards);
        shards.iter_mut().zip(encoded.trailers).for_each(|(shard, trailer)| shard.push(trailer.into()));
        Ok(Coded { stripe: encoded.stripe, shards })
    }

    /// The pieces as they arrived, verified.
    pub(super) fn into_pieces(self, blob: BlobId) -> Result<Vec<Bytes>, StorageError> {
        let mut digester = Digester::default();
        self.pieces.iter().for_each(|piece| digester.update(piece));
        if digester.digest() != self.encoder.digest() {
            return Err(fault(blob, CHANGED));
        }
        Ok(self.pieces)
    }
}

fn fault(blob: BlobId, fault: &str) -> StorageError {
    tracing::error!(?blob, fault, "could not code an upload");
    StorageError::Failed(fault.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_erasure::{Coder, encode};
    use esker_types::{DataId, GroupId};
    use proptest::prelude::*;

    fn blob() -> BlobId {
        BlobId { data: DataId::new(1, GroupId::DIRECTORY, 1), chunk: 0 }
    }

    fn layout(data: usize, parity: usize, length: usize) -> Layout {
        Layout::new(Coder::new(data, parity).unwrap(), length as u64).unwrap()
    }

    #[tokio::test]
    async fn a_bit_that_flips_in_memory_fails_the_blob_in_every_form() {
        for (kept, passes) in [("hel", true), ("iel", false)] {
            let half = async || {
                let mut collected = Collected::new(layout(2, 1, 5));
                collected.push("hel".into()).await;
                (collected.pieces[0], collected.uncoded[0][0]) = (kept.into(), kept.into());
                collected
            };
            assert_eq!(half().await.into_pieces(blob()).is_ok(), passes);
            assert_eq!(half().await.recut(blob(), layout(2, 1, 3)).await.is_ok(), passes);
            let mut collected = half().await;
            collected.push("lo".into()).await;
            assert_eq!(collected.finish(blob()).is_ok(), passes);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn shards_do_not_depend_on_the_pieces(
            (data, parity) in (1..12_usize, 1..5_usize),
            mut lengths in prop::collection::vec(prop_oneof![0..20_usize, 0..600_000_usize], 1..8),
        ) {
            lengths[0] += 1;
            let layout = layout(data, parity, lengths.iter().sum());
            let mut buffer = Vec::from_iter(0..251_u8).repeat(layout.buffer_length().div_ceil(251));
            let encoded = encode(blob(), layout, &mut buffer).unwrap();
            let (mut collected, mut rest) = (Collected::new(layout), Bytes::from(buffer.clone()));
            tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
                for length in lengths {
                    collected.push(rest.split_to(length)).await;
                }
                let Coded { stripe, shards } = collected.finish(blob()).unwrap();
                assert_eq!(stripe, encoded.stripe);
                for (number, trailer) in encoded.trailers.iter().enumerate() {
                    assert!(shards[number].concat() == [&buffer[layout.payload(number)], trailer].concat());
                }
            });
        }
    }
}
