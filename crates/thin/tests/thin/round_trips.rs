//! Whatever is encoded reads back, in any range.

use crate::{MIB, encode, noise, read, read_all, rows};
use esker_thin::{Encoder, FormatError};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

/// Noise, text and runs of one byte.
fn content() -> impl Strategy<Value = Vec<u8>> {
    let piece =
        (0..3, 0..4_u8, prop_oneof![0..100_usize, 0..MIB]).prop_map(|(kind, seed, length)| match kind {
            0 => noise(seed.into(), length),
            1 => rows(seed.into(), length),
            _ => vec![seed; length],
        });
    vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn any_range_of_any_version_reads_back(version in content(), base in content(), ends: [Index; 2]) {
        let stored = encode(&version, &base);
        prop_assert!(read_all(&stored, version.len(), &base)? == version);
        let [one, other] = ends.map(|end| end.index(version.len() + 1));
        let range = one.min(other)..one.max(other);
        prop_assert!(read(&stored, version.len(), &base, range.clone())? == version[range]);
    }
}

#[test]
fn incompressible_versions_of_lengths_around_a_frame_read_back() {
    for size in [0, 1, MIB - 1, MIB, MIB + 1, 2 * MIB] {
        let version = noise(1, size);
        for base in [Vec::new(), vec![1], noise(2, 3 * MIB)] {
            assert!(read_all(&encode(&version, &base), size, &base).unwrap() == version, "{size}");
        }
    }
}

#[test]
fn a_window_may_begin_like_a_zstd_dictionary() {
    let base = [&[0x37, 0xa4, 0x30, 0xec][..], &noise(1, 5000)].concat();
    let stored = encode(&base, &base);
    assert!(stored.len() < 100);
    assert_eq!(read_all(&stored, base.len(), &base).unwrap(), base);
}

#[test]
fn frames_with_and_without_windows_may_alternate() {
    let (base, mut encoder) = (noise(1, MIB), Encoder::default());
    let mut stored = Vec::new();
    for window in [&base[..], &[], &base] {
        stored.extend(encoder.frame(&base, if window.is_empty() { 7 } else { 0 }, window).unwrap());
    }
    stored.extend(encoder.finish());
    assert!(read_all(&stored, 3 * MIB, &base).unwrap() == base.repeat(3));
}

#[test]
fn the_encoder_refuses_what_could_not_be_read_and_stays_usable() {
    let mut encoder = Encoder::default();
    let mut refuses = |plain: &[u8], window: &[u8]| {
        matches!(encoder.frame(plain, 0, window), Err(FormatError::Encode { frame: 0, .. }))
    };
    assert!(refuses(b"", b""));
    assert!(refuses(&vec![0; MIB + 1], b""));
    assert!(refuses(b"short", &vec![0; 2 * MIB + 1]));
    let frame = encoder.frame(b"short", 0, b"").unwrap();
    assert_eq!(
        encoder.frame(b"more", 0, b"").unwrap_err().to_string(),
        "frame 1 cannot be encoded: only the last frame may be shorter than 1 MiB"
    );
    let table = std::thread::spawn(|| encoder.finish()).join().unwrap();
    assert_eq!(read_all(&[frame, table].concat(), 5, b"").unwrap(), b"short");
}
