//! The stored bytes of shards (erasure 5, 6, 8). The golden bytes come from other programs, and are never regenerated.

use crate::{Coded, all_coders, noise};
use esker_erasure::{Coder, Layout, Trailer, TrailerError};
use esker_types::CHUNK_BYTES;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The parity shard of `hello` at 2+1, computed with ISA-L and the reference library of xxHash.
const GOLDEN_SHARD: &str = concat!(
    "109936",                           // payload
    "f6af8958f3e71bd5fe825c2a2852b8dd", // digests of the three payloads
    "7bb67399a05bab642708d95e7b20e40e",
    "8faf8c171ead622c0287a13f122a34d2",
    "b5e9c1ad071b3e7fc779cfaa5e523818", // digest of the blob
    "000102030405060708090a0b0c0d0e0f", // data id
    "00000007",                         // chunk
    "00000005",                         // length
    "020102",                           // k, m, number
    "0ddf4b89f32bb0e7",                 // checksum
    "0145534b53",                       // version, magic
);

fn golden_trailer() -> Vec<u8> {
    hex::decode(GOLDEN_SHARD).unwrap().split_off(3)
}

#[test]
fn parity_is_that_of_isal_for_every_code() {
    let mut golden = BTreeMap::<(usize, usize), _>::new();
    for line in include_str!("isal_parity.txt").lines() {
        let [data, number, payload]: [&str; 3] = line.split(' ').collect::<Vec<_>>().try_into().unwrap();
        golden.insert((data.parse().unwrap(), number.parse().unwrap()), hex::decode(payload).unwrap());
    }
    for coder in all_coders() {
        let coded = Coded::new(coder, noise(coder.data() * 66 + 1));
        let data: Vec<_> = (0..coder.data()).map(|number| (number, coded.payload(number))).collect();
        for number in coder.data()..coder.width() {
            let expected = &golden[&(coder.data(), number)];
            assert_eq!(coded.payload(number), expected, "{coder:?}, shard {number}");
            let mut portable = vec![0; expected.len()];
            coder.reconstruct_portable(&data, &mut [(number, &mut portable)]).unwrap();
            assert_eq!(&portable, expected, "{coder:?}, shard {number}, portable");
        }
    }
}

#[test]
fn format_1_is_written_and_read() {
    let coded = Coded::new(Coder::new(2, 1).unwrap(), b"hello".to_vec());
    assert_eq!([coded.payload(0), coded.payload(1)], [b"hel", b"lo\0"]);
    assert_eq!(hex::encode(&coded.shards[2]), GOLDEN_SHARD);
    let trailer = Trailer::decode(&golden_trailer()).unwrap();
    assert_eq!((trailer.stripe, trailer.number), (coded.stripe, 2));
}

#[test]
fn the_end_of_a_shard_identifies_it_for_every_code() {
    for coder in all_coders() {
        let coded = Coded::new(coder, noise(5001));
        for (number, shard) in coded.without(0) {
            assert_eq!(shard.len(), coded.stripe.layout.shard_length());
            let trailer = Trailer::decode(&shard[shard.len() - Trailer::MAX_BYTES..]).unwrap();
            assert_eq!((trailer.stripe, trailer.number), (coded.stripe, number));
        }
    }
}

/// Storage refuses anything longer than a chunk. That k = 1 exceeds it is a known gap in `docs/internals/erasure.md`.
#[test]
fn the_shards_of_a_full_blob_fit_in_storage_unless_k_is_1() {
    for coder in all_coders() {
        let shard_length = Layout::new(coder, CHUNK_BYTES).unwrap().shard_length() as u64;
        assert_eq!(shard_length <= CHUNK_BYTES, coder.data() >= 2, "{coder:?}: {shard_length} bytes");
    }
}

#[test]
fn every_flipped_bit_and_every_truncation_of_a_trailer_is_refused() {
    let golden = golden_trailer();
    for at in 0..golden.len() {
        assert!(Trailer::decode(&golden[..at]).is_err(), "the first {at} bytes");
        assert!(Trailer::decode(&golden[at + 1..]).is_err(), "the bytes after {at}");
        for bit in 0..8 {
            let mut flipped = golden.clone();
            flipped[at] ^= 1 << bit;
            let expected = match golden.len() - at {
                ..=4 => TrailerError::Missing,
                5 => TrailerError::UnknownVersion(flipped[at]),
                _ => TrailerError::Corrupt,
            };
            assert_eq!(Trailer::decode(&flipped), Err(expected), "bit {bit} of byte {at}");
        }
    }
}

#[test]
fn impossible_values_are_refused_despite_a_correct_checksum() {
    let decode = |length: u32, counts: [u8; 3]| {
        let fields = [&golden_trailer()[..84], &length.to_be_bytes(), &counts].concat();
        Trailer::decode(&[&fields[..], &xxh3_64(&fields).to_be_bytes(), b"\x01ESKS"].concat())
    };
    assert!(decode(8 << 20, [1, 2, 0]).is_ok());
    for (length, counts) in
        [(0, [2, 1, 2]), ((8 << 20) + 1, [2, 1, 2]), (5, [0, 3, 2]), (5, [3, 0, 2]), (5, [2, 1, 3])]
    {
        assert_eq!(decode(length, counts), Err(TrailerError::Corrupt), "{length}, {counts:?}");
    }
}
