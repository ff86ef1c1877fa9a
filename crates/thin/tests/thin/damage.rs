//! Damaged and hostile input gives an error or the right bytes.

use crate::{MIB, encode, entry, noise, read, read_all, rows};
use esker_thin::{Encoder, FormatError, Layout, SIZE_MAX};

const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// Decodes `frame` as the only one of a version, with an entry that is right for `plain`.
fn decode(frame: &[u8], plain: &[u8]) -> Result<Vec<u8>, FormatError> {
    read_all(&[frame, &entry((0, frame.len() as u32), (0, 0), 0, plain)].concat(), plain.len(), b"")
}

fn why<T>(result: Result<T, FormatError>) -> &'static str {
    match result.err() {
        Some(FormatError::Entry { why, .. } | FormatError::Decode { why, .. }) => why,
        other => panic!("{other:?}"),
    }
}

/// A zstd frame with this header, and blocks that each repeat the byte 7.
fn runs(header: &[u8], lengths: &[u32]) -> Vec<u8> {
    let mut frame = [&MAGIC, header].concat();
    for (number, length) in lengths.iter().enumerate() {
        let block = length << 3 | 2 | u32::from(number + 1 == lengths.len());
        frame.extend(&block.to_le_bytes()[..3]);
        frame.push(7);
    }
    frame
}

/// A header with a window descriptor and a content size of eight bytes.
fn header(window_log: u8, size: u64) -> Vec<u8> {
    [&[0xc0, (window_log - 10) << 3][..], &size.to_le_bytes()].concat()
}

#[test]
fn damage_to_any_byte_gives_an_error_or_the_right_bytes() {
    let base = rows(1, MIB + 2000);
    let version = [&base[100..], &rows(2, 500)].concat();
    for (version, base) in [(&version[..], &base[..]), (&version[..3000], &[])] {
        let stored = encode(version, base);
        let mut errors = 0;
        for position in 0..stored.len() {
            for flipped in [1 << (position % 8), 0xff] {
                let mut damaged = stored.clone();
                damaged[position] ^= flipped;
                match read_all(&damaged, version.len(), base) {
                    Ok(bytes) => assert!(bytes == version, "wrong bytes after damage at {position}"),
                    Err(_) => errors += 1,
                }
            }
            assert!(read_all(&stored[..position], version.len(), base).is_err());
        }
        assert!(errors > stored.len(), "{errors} errors");
    }
}

#[test]
fn an_intact_entry_fails_in_the_place_of_another() {
    let version = [vec![1; MIB], vec![2; MIB], vec![3; MIB], vec![4; MIB]].concat();
    let mut stored = encode(&version, b"");
    let table = stored.len() - 4 * 32;
    stored.copy_within(table + 64..table + 96, table + 32);
    assert_eq!(
        why(read(&stored, 4 * MIB, b"", MIB..MIB + 1)),
        "its bytes do not match the digest in the table"
    );
}

#[test]
fn a_wrong_base_or_window_is_an_error() {
    let mut base = noise(1, 5000);
    let stored = encode(&base, &base);
    let (bytes, table) = stored.split_at(stored.len() - 32);
    let frames = Layout::new(5000, stored.len() as u64, 5000).unwrap().parse(0, table).unwrap();
    base[4000] ^= 1;
    assert_eq!(why(frames[0].decode(bytes, &base)), "its bytes do not match the digest in the table");
    assert!(why(frames[0].decode(bytes, b"")).contains("length that the table gives"));
}

#[test]
fn a_header_cannot_ask_for_memory() {
    let plain = [7; 1000];
    assert_eq!(decode(&runs(&header(17, 1000), &[1000]), &plain).unwrap(), plain);
    for size in [0, 999, 1001, 1 << 40, u64::MAX - 1, u64::MAX] {
        let frame = runs(&header(17, size), &[1000]);
        assert!(decode(&frame, &plain).is_err(), "{size}");
    }
    assert!(why(decode(&runs(&[0, 7 << 3], &[1000]), &plain)).contains("does not state the expected length"));
    // A window of 2 GiB is valid, but never allocated. Larger ones are invalid.
    assert_eq!(decode(&runs(&header(31, 1000), &[1000]), &plain).unwrap().capacity(), 1000);
    assert!(decode(&runs(&header(41, 1000), &[1000]), &plain).is_err());
}

#[test]
fn blocks_must_add_up_to_the_stated_length() {
    let thirty_gigabytes = vec![128 << 10; 250_000];
    for lengths in [&[999][..], &[1000, 1], &thirty_gigabytes] {
        let result = decode(&runs(&header(17, 1000), lengths), &[7; 1000]);
        assert!(matches!(result, Err(FormatError::Decode { .. })));
    }
}

#[test]
fn an_entry_covers_exactly_one_ordinary_frame() {
    let frame = |plain: &[u8]| Encoder::default().frame(plain, 0, b"").unwrap();
    let skippable = vec![0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9];
    assert_eq!(why(decode(&[skippable.clone(), frame(b"ab")].concat(), b"ab")), "it is not a zstd frame");
    for frames in [[frame(b"ab"), skippable], [frame(b"a"), frame(b"b")], [frame(b"ab"), vec![0]]] {
        assert_eq!(why(decode(&frames.concat(), b"ab")), "other bytes follow the zstd frame");
    }
}

#[test]
fn entries_that_break_a_bound_are_refused() {
    const TABLE: u64 = 2 << 20;
    let layout = Layout::new(3 << 20, TABLE + 96, 4 << 20).unwrap();
    let refusal = |first, stored, window| why(layout.parse(first, &entry(stored, window, first, b"")));
    assert_eq!(refusal(3, (0, 1), (0, 0)), "the version has no such frame");
    assert_eq!(refusal(u64::MAX, (0, 1), (0, 0)), "the version has no such frame");
    assert_eq!(refusal(0, (1, 1), (0, 0)), "the frame does not start where the previous one ends");
    assert_eq!(refusal(1, (1, 0), (0, 0)), "the frame is empty or too long");
    assert_eq!(refusal(1, (1, (1 << 20) + 4097), (0, 0)), "the frame is empty or too long");
    assert_eq!(refusal(1, (TABLE, 1), (0, 0)), "the frame does not lie before the table");
    assert_eq!(refusal(1, (u64::MAX, 2), (0, 0)), "the frame does not lie before the table");
    assert_eq!(refusal(2, (TABLE - 2, 1), (0, 0)), "the last frame does not end at the table");
    assert_eq!(refusal(1, (1, 1), (4 << 20, 1)), "the window does not lie in the base");
    assert_eq!(refusal(1, (1, 1), (u64::MAX, 2)), "the window does not lie in the base");
    assert_eq!(refusal(1, (1, 1), (0, (2 << 20) + 1)), "the window is longer than 2 MiB");
    assert_eq!(refusal(1, (1, 1), (1, 0)), "an empty window has an offset");

    let largest = entry((0, (1 << 20) + 4096), (2 << 20, 2 << 20), 0, b"");
    assert_eq!(layout.parse(0, &largest).unwrap().len(), 1);
    assert_eq!(why(layout.parse(0, &largest[..31])), "it is truncated");
    assert_eq!(
        why(layout.parse(0, &largest.repeat(2))),
        "the frame does not start where the previous one ends"
    );
}

#[test]
fn impossible_lengths_are_refused() {
    assert_eq!(Layout::new(SIZE_MAX + 1, SIZE_MAX, 0), Err(FormatError::TooLarge));
    assert!(Layout::new(SIZE_MAX, SIZE_MAX, 0).is_ok());
    for (size, stored) in [(0, 1), (1, 0), (1, 32), (1, 2 << 20), (SIZE_MAX, u64::MAX)] {
        assert_eq!(Layout::new(size, stored, 0), Err(FormatError::StoredLength { size, stored }));
    }
}
