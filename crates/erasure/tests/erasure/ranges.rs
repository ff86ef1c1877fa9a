//! Reading a range of a blob from its shards (erasure 5).

use crate::{Coded, coders, noise};
use esker_erasure::{Coder, Layout, Piece};
use esker_types::{ByteRange, CHUNK_BYTES};

/// Reads a range twice: from the shards that hold it, and with each of them decoded from the others.
fn assert_reads(coded: &Coded, first: usize, last: usize) {
    let layout = coded.stripe.layout;
    let (mut direct, mut decoded) = (Vec::new(), Vec::new());
    for Piece { shard, range } in layout.pieces(ByteRange { first: first as u64, last: last as u64 }).unwrap()
    {
        let range = usize::try_from(range.first).unwrap()..=usize::try_from(range.last).unwrap();
        let read = |number| &coded.payload(number)[range.clone()];
        direct.extend_from_slice(read(shard));
        let others = (0..layout.coder().width()).rev().filter(|number| *number != shard);
        let sources: Vec<_> = others.map(|number| (number, read(number))).collect();
        let mut buffer = vec![0; read(shard).len()];
        layout.coder().reconstruct(&sources, &mut [(shard, &mut buffer)]).unwrap();
        decoded.extend(buffer);
    }
    assert!(direct == coded.blob[first..=last], "{layout:?}, {first}-{last}");
    assert!(decoded == direct, "{layout:?}, {first}-{last}, decoded");
}

#[test]
fn every_range_of_small_blobs_is_read_with_and_without_its_shards() {
    for coder in coders(6) {
        for length in 1..=16 {
            let coded = Coded::new(coder, noise(length));
            for first in 0..length {
                (first..length).for_each(|last| assert_reads(&coded, first, last));
            }
        }
    }
}

#[test]
fn ranges_of_a_full_blob_are_read_with_and_without_its_shards() {
    let length = usize::try_from(CHUNK_BYTES).unwrap();
    let coded = Coded::of_noise(9, 3, length);
    let border = coded.stripe.layout.payload_length();
    for (first, last) in
        [(0, length - 1), (1, 4096), (border - 1001, border + 4000), (length - 777, length - 1)]
    {
        assert_reads(&coded, first, last);
    }
}

#[test]
fn a_range_within_a_shard_is_one_piece_and_one_beyond_the_blob_is_refused() {
    let layout = Layout::new(Coder::new(4, 2).unwrap(), 998).unwrap();
    let pieces = |first, last| layout.pieces(ByteRange { first, last }).map(Vec::from_iter);
    assert_eq!(pieces(250, 499), Some(vec![Piece { shard: 1, range: ByteRange { first: 0, last: 249 } }]));
    for (first, last) in [(0, 998), (998, 998), (5, 4), (0, u64::MAX)] {
        assert_eq!(pieces(first, last), None, "{first}-{last}");
    }
}

/// The cost of unaligned runs, as `docs/internals/erasure.md` states it.
#[test]
fn blocks_of_a_full_blob_stay_aligned_in_all_shards_only_if_k_is_a_power_of_two() {
    const BLOCK_BYTES: u64 = 64 << 10;
    for (data, aligned, split) in [(2, 128, 0), (4, 128, 0), (8, 128, 0), (3, 42, 2), (6, 21, 5), (9, 14, 8)]
    {
        let layout = Layout::new(Coder::new(data, 2).unwrap(), CHUNK_BYTES).unwrap();
        let mut counts = (0, 0);
        for first in (0..CHUNK_BYTES / BLOCK_BYTES).map(|block| block * BLOCK_BYTES) {
            let pieces: Vec<_> =
                layout.pieces(ByteRange { first, last: first + BLOCK_BYTES - 1 }).unwrap().collect();
            match pieces[..] {
                [piece] => counts.0 += usize::from(piece.range.first.is_multiple_of(BLOCK_BYTES)),
                _ => counts.1 += 1,
            }
        }
        assert_eq!(counts, (aligned, split), "k = {data}");
    }
}

#[test]
fn a_length_that_no_blob_has_is_refused() {
    for length in [0, CHUNK_BYTES + 1, u64::MAX] {
        assert!(Layout::new(Coder::new(4, 2).unwrap(), length).is_err(), "{length}");
    }
}
