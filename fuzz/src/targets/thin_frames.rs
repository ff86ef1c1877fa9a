//! The frames and the table of a thin version: parsed entries keep their bounds, and a frame that decodes has the right bytes.

use crate::input::Input;
use esker_thin::{Encoder, FRAME_BYTES, Frame, Layout, WINDOW_BYTES_MAX};
use std::ops::Range;
use std::sync::LazyLock;

/// The base, and also the content of every version: a version is as much of it as its size says.
static CONTENT: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let rows: String = (0..60).map(|row| format!("row {row}: {}\n", row * row * 7919)).collect();
    rows.repeat(3000).into_bytes()
});

/// A version's size, then its stored form: short and long, with and without windows.
pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |(size, window): (u64, Range<u64>)| {
        let mut encoder = Encoder::default();
        let mut seed = size.to_le_bytes().to_vec();
        for start in (0..size.div_ceil(FRAME_BYTES)).map(|frame| frame * FRAME_BYTES) {
            let plain = slice(&CONTENT, &(start..size.min(start + FRAME_BYTES)));
            seed.extend(encoder.frame(plain, window.start, slice(&CONTENT, &window)).expect("a frame"));
        }
        [seed, encoder.finish()].concat()
    };
    [(1, 0..0), (3000, 0..0), (3000, 100..700), (2 * FRAME_BYTES + 50, 9..2000)].map(seed).to_vec()
}

/// Reads the first frames of the stored form: together, and each by its own entry alone.
pub fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let size = input.u64();
    let stored = input.rest();
    let Ok(layout) = Layout::new(size, stored.len() as u64, CONTENT.len() as u64) else { return };
    let count = size.div_ceil(FRAME_BYTES).min(4);
    let parse = |frames: Range<u64>| layout.parse(frames.start, slice(stored, &layout.entries(frames)));
    let alone: Vec<Frame> = (0..count).flat_map(|number| parse(number..number + 1)).flatten().collect();
    if let Ok(together) = parse(0..count) {
        assert_eq!(together, alone);
        assert!(together.windows(2).all(|pair| pair[0].stored.end == pair[1].stored.start));
    }
    for frame in alone {
        assert!(!frame.stored.is_empty() && frame.stored.end <= layout.entries(0..0).start);
        assert!(frame.window.end - frame.window.start <= WINDOW_BYTES_MAX);
        if let Ok(plain) = frame.decode(slice(stored, &frame.stored), slice(&CONTENT, &frame.window)) {
            assert!(plain == slice(&CONTENT, &frame.plain), "wrong bytes");
        }
    }
}

fn slice<'a>(bytes: &'a [u8], range: &Range<u64>) -> &'a [u8] {
    let [start, end] = [range.start, range.end].map(|offset| usize::try_from(offset).expect("an offset"));
    &bytes[start..end]
}
