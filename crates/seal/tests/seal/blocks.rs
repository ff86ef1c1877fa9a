//! Any range of any stream reads as it was written, and nothing else reads at all.

use bytes::Bytes;
use esker_seal::{BLOCK_BYTES, CipherKey, Opener, SEALED_BLOCK_BYTES, Salt, Sealer, StreamKey, stored_range};
use esker_types::ByteRange;
use proptest::prelude::*;

fn key(salt: u8) -> StreamKey {
    StreamKey::new(&CipherKey::new([1; 32]), &Salt([salt; 32]))
}

fn text(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at * 7 + at / 65_520).to_le_bytes()[0]).collect()
}

fn seal(salt: u8, plain: &[u8]) -> Vec<u8> {
    let (mut sealer, mut stored) = (Sealer::new(key(salt)), Vec::new());
    sealer.seal(plain, |ready: Bytes| stored.extend_from_slice(&ready));
    stored.extend(sealer.finish().into_iter().flatten());
    stored
}

/// Reads a range of `stored` in pieces; `None` if it is damaged or not all there.
fn read(stored: &[u8], length: usize, range: ByteRange, piece: usize) -> Option<Vec<u8>> {
    let within = stored_range(length as u64, range);
    let within = stored.get(usize::try_from(within.first).ok()?..=usize::try_from(within.last).ok()?)?;
    let (mut opener, mut plain) = (Opener::new(key(1), length as u64, range), Vec::new());
    for piece in within.chunks(piece) {
        plain.extend_from_slice(&opener.open(Bytes::copy_from_slice(piece)).ok()?);
    }
    (opener.remaining() == 0).then_some(plain)
}

fn whole(stored: &[u8], length: usize) -> Option<Vec<u8>> {
    read(stored, length, ByteRange::whole(length as u64)?, 256 << 10)
}

/// Lengths around whole blocks, and others.
fn lengths() -> impl Strategy<Value = usize> {
    prop_oneof![
        (0..6usize, 0..3usize).prop_map(|(blocks, more)| blocks * BLOCK_BYTES + more),
        1..400_000usize
    ]
    .prop_map(|length| length.max(1))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn every_range_reads_as_it_was_written(
        length in lengths(),
        a in any::<prop::sample::Index>(),
        b in any::<prop::sample::Index>(),
        piece in prop_oneof![1_000..300_000usize, Just(SEALED_BLOCK_BYTES)],
    ) {
        let (a, b) = (a.index(length), b.index(length));
        let (first, last) = (a.min(b), a.max(b));
        let plain = text(length);
        let range = ByteRange { first: first as u64, last: last as u64 };
        let read = read(&seal(1, &plain), length, range, piece);
        prop_assert!(read.as_deref() == Some(&plain[first..=last]), "{range:?} of {length}");
    }

    #[test]
    fn a_changed_byte_is_never_served(length in lengths(), at in any::<prop::sample::Index>(), bit in 0..8) {
        let mut stored = seal(1, &text(length));
        let at = at.index(stored.len());
        stored[at] ^= 1u8 << bit;
        prop_assert_eq!(whole(&stored, length), None);
    }
}

#[test]
fn blocks_open_only_in_their_place() {
    let length = 4 * BLOCK_BYTES;
    let stored = seal(1, &text(length));
    assert!(whole(&stored, length).is_some());
    let block = |number: usize| stored[number * SEALED_BLOCK_BYTES..][..SEALED_BLOCK_BYTES].to_vec();
    let of = |blocks: &[usize]| blocks.iter().flat_map(|number| block(*number)).collect::<Vec<u8>>();
    for (what, blocks) in [
        ("swapped", [1, 0, 2, 3]),
        ("repeated", [0, 1, 1, 3]),
        ("the last one early", [0, 1, 3, 2]),
        ("the last one replaced", [0, 1, 2, 2]),
    ] {
        assert_eq!(whole(&of(&blocks), length), None, "{what}");
    }
    // Who can change the length in a row can't cut or extend the stream either.
    assert_eq!(whole(&of(&[0, 1, 2]), 3 * BLOCK_BYTES), None, "cut");
    assert_eq!(whole(&of(&[0, 1, 2, 3, 3]), 5 * BLOCK_BYTES), None, "extended");
    assert_eq!(whole(&seal(2, &text(length)), length), None, "of another stream");
}
