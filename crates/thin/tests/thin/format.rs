//! Golden bytes, which every later release must read. What the encoder writes may change with zstd; its table may not.

use crate::{MIB, entry, read_all};
use esker_thin::Encoder;

const COMPRESSED: &str = include_str!("compressed.hex");
const DELTA: &str = include_str!("delta.hex");

fn base() -> Vec<u8> {
    (0..200_000).flat_map(|number| format!("row {number}\n").into_bytes()).collect()
}

fn golden(text: &str) -> Vec<u8> {
    hex::decode(text.replace('\n', "")).unwrap()
}

#[test]
fn a_stored_compressed_version_still_reads() {
    let version = [&b"Esker ".repeat(200_000), &base()[..300]].concat();
    assert!(read_all(&golden(COMPRESSED), version.len(), b"").unwrap() == version);
}

#[test]
fn a_stored_delta_still_reads() {
    let base = base();
    let version = [&base[500_000..900_000], b"a new row\n", &base[901_000..1_700_000]].concat();
    assert!(read_all(&golden(DELTA), version.len(), &base).unwrap() == version);
}

#[test]
fn the_table_is_written_as_documented() {
    let mut encoder = Encoder::default();
    let first = encoder.frame(&vec![1; MIB], 0, b"").unwrap().len() as u32;
    let second = encoder.frame(b"the end", 5 << 32, b"window").unwrap().len() as u32;
    let entries = [
        entry((0, first), (0, 0), 0, &vec![1; MIB]),
        entry((first.into(), second), (5 << 32, 6), 1, b"the end"),
    ];
    assert_eq!(encoder.finish(), entries.concat());
}
