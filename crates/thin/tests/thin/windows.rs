//! Windows follow the content, are no longer than they need to be, and are used in full.

use crate::{MIB, encode, index_of, noise, rows};
use esker_thin::{BaseIndex, Encoder, FRAME_BYTES, SIZE_MAX, WINDOW_BYTES_MAX};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use std::ops::Range;

fn windows(index: &BaseIndex, version: &[u8]) -> Vec<Range<usize>> {
    let window = |(number, plain)| index.window(number as u64 * FRAME_BYTES, plain);
    version
        .chunks(MIB)
        .enumerate()
        .map(window)
        .map(|range| range.start as usize..range.end as usize)
        .collect()
}

#[test]
fn an_identical_version_needs_one_frame_of_the_base_for_each_of_its_own() {
    for base in [noise(1, 4 * MIB), rows(1, 4 * MIB), noise(1, MIB).repeat(4)] {
        assert_eq!(
            windows(&index_of(&base), &base),
            [0, 1, 2, 3].map(|frame| frame * MIB..(frame + 1) * MIB)
        );
        let stored = encode(&base, &base).len();
        assert!(stored < 4 * 200, "{stored}");
    }
}

#[test]
fn every_part_of_the_longest_window_is_used() {
    let window = noise(1, 2 * MIB);
    for start in [0, 1, MIB / 2, MIB] {
        let stored = Encoder::default().frame(&window[start..][..MIB], 0, &window).unwrap().len();
        assert!(stored < 200, "{stored} bytes from {start}");
    }
}

#[test]
fn windows_follow_content_that_has_moved() {
    let base = noise(1, 8 * MIB);
    let version = [&base[6 * MIB + 5..][..MIB], &base[77..][..MIB + 9000]].concat();
    assert_eq!(
        windows(&index_of(&base), &version),
        [6 * MIB + 5..7 * MIB + 5, 77..MIB + 77, MIB + 77..MIB + 9077]
    );
}

#[test]
fn a_window_spans_a_deletion_or_else_takes_the_larger_side() {
    let base = noise(1, 6 * MIB);
    let without =
        |deleted: usize| [&base[MIB..][..MIB / 4], &base[MIB + MIB / 4 + deleted..][..3 * MIB / 4]].concat();
    assert_eq!(index_of(&base).window(0, &without(MIB / 2)), FRAME_BYTES..5 * FRAME_BYTES / 2);
    assert_eq!(index_of(&base).window(0, &without(3 * MIB)), 4 * FRAME_BYTES..5 * FRAME_BYTES);
}

#[test]
fn a_small_match_far_away_does_not_widen_the_window() {
    let base = noise(1, 3 * MIB);
    let mut plain = base[MIB..2 * MIB].to_vec();
    plain[5000..6500].copy_from_slice(&base[MIB / 8..][..1500]);
    assert_eq!(index_of(&base).window(0, &plain), FRAME_BYTES..2 * FRAME_BYTES);
}

#[test]
fn scattered_edits_cost_little_more_than_their_bytes() {
    for base in [noise(1, 4 * MIB), rows(1, 4 * MIB)] {
        let edit = |(number, piece): (usize, &[u8])| [&noise(2 + number as u64, 20), &piece[50..]].concat();
        let version: Vec<u8> = base.chunks(MIB / 64).enumerate().flat_map(edit).collect();
        let stored = encode(&version, &base).len();
        assert!(stored < 256 * 60, "{stored}");
    }
}

#[test]
fn boilerplate_does_not_outvote_what_is_unique() {
    let boilerplate = noise(0, 120 << 10);
    let base: Vec<u8> =
        (1..=96).flat_map(|seed| [&boilerplate[..], &noise(seed, 8 << 10)].concat()).collect();
    let stored = encode(&base[10 * MIB..][..MIB], &base).len();
    assert!(stored < 2000, "{stored}");
}

#[test]
fn periodic_content_is_found_at_any_shift() {
    for period in [1, 7, 4096, 300_001, MIB + 1] {
        let base = noise(1, period).repeat(5 * MIB / period);
        let stored = encode(&base[12_345..], &base).len();
        assert!(stored < 5 * 400, "{stored} bytes with a period of {period}");
    }
}

#[test]
fn unknown_content_gets_the_window_around_its_offset() {
    let around = [0..2 * MIB, MIB / 2..5 * MIB / 2, MIB..3 * MIB, MIB..3 * MIB, MIB..3 * MIB];
    assert_eq!(windows(&index_of(&noise(1, 3 * MIB)), &noise(2, 5 * MIB)), around);
    assert_eq!(index_of(b"").window(FRAME_BYTES, b"anything"), 0..0);
    assert_eq!(BaseIndex::new(u64::MAX).window(u64::MAX, b"anything"), SIZE_MAX - WINDOW_BYTES_MAX..SIZE_MAX);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn windows_lie_in_the_base_however_it_was_cut(
        size in 1..5 * MIB,
        piece_bytes in prop_oneof![1..40_usize, 1..2 * MIB],
        copies in vec((any::<Index>(), 0..MIB / 2), 1..8),
    ) {
        let base = noise(1, size);
        let copy = |(start, length): &(Index, usize)| &base[start.index(size)..size.min(start.index(size) + length)];
        let version = copies.iter().map(copy).collect::<Vec<_>>().concat();
        let mut index = BaseIndex::new(size as u64);
        base.chunks(piece_bytes).for_each(|piece| index.add(piece));
        let found = windows(&index, &version);
        prop_assert_eq!(&found, &windows(&index_of(&base), &version));
        for window in found {
            prop_assert!(window.end <= size && (1..=2 * MIB).contains(&window.len()), "{window:?}");
        }
    }
}
