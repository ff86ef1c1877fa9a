//! Finds and checks the entries of the table.

use crate::entry::{ENTRY_BYTES, Entry, STORED_BYTES_MAX};
use crate::{FRAME_BYTES, FormatError, Frame, SIZE_MAX, WINDOW_BYTES_MAX};
use std::ops::Range;

/// Where a thin version has its table, and what its entries may name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    size: u64,
    table_start: u64,
    base: u64,
}

impl Layout {
    /// `size` is the version's length, `stored` that of frames and table, and `base` that of the base, or 0 without one.
    pub fn new(size: u64, stored: u64, base: u64) -> Result<Layout, FormatError> {
        if size > SIZE_MAX {
            return Err(FormatError::TooLarge);
        }
        let frames = size.div_ceil(FRAME_BYTES);
        let table_start = stored
            .checked_sub(frames * ENTRY_BYTES as u64)
            .filter(|start| (frames..=frames * STORED_BYTES_MAX).contains(start))
            .ok_or(FormatError::StoredLength { size, stored })?;
        Ok(Layout { size, table_start, base })
    }

    /// Where the stored form has the entries of the frames with these numbers.
    ///
    /// # Panics
    ///
    /// If the version has no such frames.
    pub fn entries(&self, frames: Range<u64>) -> Range<u64> {
        assert!(
            frames.start <= frames.end && frames.end <= self.frames(),
            "no frames {frames:?} in {self:?}"
        );
        let position = |frame| self.table_start + frame * ENTRY_BYTES as u64;
        position(frames.start)..position(frames.end)
    }

    /// Parses consecutive entries, the first of them for frame `first`.
    ///
    /// The frames' stored ranges are contiguous and lie before the table. Each has at least one byte, and at most 4 KiB more
    /// than [`FRAME_BYTES`]. Each window lies in the base, and has at most [`WINDOW_BYTES_MAX`].
    pub fn parse(&self, first: u64, entries: &[u8]) -> Result<Vec<Frame>, FormatError> {
        let mut frames: Vec<Frame> = Vec::new();
        for bytes in entries.chunks(ENTRY_BYTES) {
            // No overflow: only a number within the version has a successor.
            let number = first + frames.len() as u64;
            let start = frames.last().map(|previous| previous.stored.end).or((number == 0).then_some(0));
            let frame = self.frame(number, start, bytes);
            frames.push(frame.map_err(|why| FormatError::Entry { frame: number, why })?);
        }
        Ok(frames)
    }

    fn frames(&self) -> u64 {
        self.size.div_ceil(FRAME_BYTES)
    }

    /// `start` is where the frame must begin, if that is known.
    fn frame(&self, number: u64, start: Option<u64>, bytes: &[u8]) -> Result<Frame, &'static str> {
        if number >= self.frames() {
            return Err("the version has no such frame");
        }
        let entry = Entry::decode(bytes.try_into().map_err(|_| "it is truncated")?);
        if !(1..=STORED_BYTES_MAX).contains(&entry.length.into()) {
            return Err("the frame is empty or too long");
        }
        let stored = within(entry.offset, entry.length, self.table_start)
            .ok_or("the frame does not lie before the table")?;
        if start.is_some_and(|start| start != stored.start) {
            return Err("the frame does not start where the previous one ends");
        }
        if number + 1 == self.frames() && stored.end != self.table_start {
            return Err("the last frame does not end at the table");
        }
        let window = within(entry.window_start, entry.window_length, self.base)
            .ok_or("the window does not lie in the base")?;
        if u64::from(entry.window_length) > WINDOW_BYTES_MAX {
            return Err("the window is longer than 2 MiB");
        }
        if window.is_empty() && window.start != 0 {
            return Err("an empty window has an offset");
        }
        let plain = number * FRAME_BYTES..self.size.min((number + 1) * FRAME_BYTES);
        Ok(Frame { plain, stored, window, digest: entry.digest })
    }
}

fn within(start: u64, length: u32, limit: u64) -> Option<Range<u64>> {
    start.checked_add(length.into()).filter(|end| *end <= limit).map(|end| start..end)
}
