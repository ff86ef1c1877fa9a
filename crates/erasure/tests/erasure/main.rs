//! Tests of the coder. Codes and choices of missing shards are few enough to enumerate.
#![allow(clippy::unwrap_used, reason = "tests")]

mod coding;
mod format;
mod joining;
mod ranges;

use esker_erasure::{Coder, Layout, MAX_SHARDS, Stripe, encode};
use esker_types::{BlobId, DataId};

/// Every code of at most `width` shards.
fn coders(width: usize) -> impl Iterator<Item = Coder> {
    (1..width).flat_map(move |data| (1..=width - data).map(move |parity| Coder::new(data, parity).unwrap()))
}

fn all_coders() -> impl Iterator<Item = Coder> {
    coders(MAX_SHARDS)
}

/// Every set of `count` of a code's shards, as a bit mask.
fn choices(coder: Coder, count: usize) -> impl Iterator<Item = u32> {
    (0..1u32 << coder.width()).filter(move |mask| mask.count_ones() as usize == count)
}

/// The same bytes as in `isal_parity.c`.
fn noise(length: usize) -> Vec<u8> {
    let next = |state: &u32| Some(state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223));
    std::iter::successors(Some(1), next).skip(1).take(length).map(|state| state.to_be_bytes()[0]).collect()
}

fn blob_id() -> BlobId {
    BlobId { data: DataId::from_bytes([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]), chunk: 7 }
}

/// A blob and its shards as they are stored.
#[derive(Clone)]
struct Coded {
    blob: Vec<u8>,
    stripe: Stripe,
    shards: Vec<Vec<u8>>,
}

impl Coded {
    fn new(coder: Coder, blob: Vec<u8>) -> Coded {
        let layout = Layout::new(coder, blob.len() as u64).unwrap();
        // A buffer from a pool: too long, and with the bytes of its last user.
        let mut buffer = blob.clone();
        buffer.resize(layout.buffer_length() + 9, 0xaa);
        let encoded = encode(blob_id(), layout, &mut buffer).unwrap();
        assert_eq!(buffer[layout.buffer_length()..], [0xaa; 9]);
        let trailers = encoded.trailers.iter().enumerate();
        let shards = trailers.map(|(number, trailer)| [&buffer[layout.payload(number)], trailer].concat());
        Coded { blob, stripe: encoded.stripe, shards: shards.collect() }
    }

    fn of_noise(data: usize, parity: usize, length: usize) -> Coded {
        Coded::new(Coder::new(data, parity).unwrap(), noise(length))
    }

    fn payload(&self, number: usize) -> &[u8] {
        &self.shards[number][..self.stripe.layout.payload_length()]
    }

    /// The shards whose bits are not in the mask, with their numbers.
    fn without(&self, missing: u32) -> Vec<(usize, &[u8])> {
        self.shards
            .iter()
            .map(Vec::as_slice)
            .enumerate()
            .filter(|(number, _)| missing >> number & 1 == 0)
            .collect()
    }
}
