//! Writes zeros ahead of small frames.
//!
//! The first write to a reserved block also changes the file's extent tree, which makes a small sync slower. So while
//! frames are small, one of them now and then initialises the blocks of many that follow. A recycled segment needs none of
//! that, and a copy-on-write file system gains nothing.

/// For larger frames, writing their blocks twice costs more than it saves.
const SMALL_FRAME_BYTES_MAX: u64 = 16 << 10;
/// How many frames in a row must be small.
const STREAK: u32 = 8;
/// How far ahead a frame is filled, at least.
const AHEAD_BYTES: u64 = 256 << 10;
const BLOCK_BYTES: u64 = 4096;

/// The state of one segment.
#[derive(Debug, Default)]
pub(crate) struct ZeroFill {
    /// Up to where zeros were written.
    filled: u64,
    streak: u32,
}

impl ZeroFill {
    /// For a recycled segment, whose blocks were written in its earlier life.
    pub(crate) const NOT_NEEDED: ZeroFill = ZeroFill { filled: u64::MAX, streak: 0 };

    /// How many bytes to write for a frame at `offset` of a file of `file_bytes`: its own, and at times zeros behind them.
    pub(crate) fn bytes_to_write(&mut self, offset: u64, frame_bytes: u64, file_bytes: u64) -> u64 {
        self.streak = if frame_bytes <= SMALL_FRAME_BYTES_MAX { self.streak.saturating_add(1) } else { 0 };
        let end = offset + frame_bytes;
        if self.streak < STREAK || end <= self.filled {
            return frame_bytes;
        }
        self.filled = (end + AHEAD_BYTES).next_multiple_of(BLOCK_BYTES).min(file_bytes).max(end);
        self.filled - offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The frames that are written with zeros, and where those end.
    fn filled(frames: impl Iterator<Item = u64>, file_bytes: u64) -> Vec<(usize, u64)> {
        let (mut fill, mut offset, mut found) = (ZeroFill::default(), 0, Vec::new());
        for (number, bytes) in frames.enumerate() {
            let written = fill.bytes_to_write(offset, bytes, file_bytes);
            found.extend((written != bytes).then_some((number, offset + written)));
            offset += bytes;
        }
        found
    }

    #[test]
    fn a_streak_of_small_frames_is_filled_ahead_but_never_beyond_the_file() {
        assert_eq!(filled(std::iter::repeat_n(4096, 100), 400 << 10), [(7, 288 << 10), (72, 400 << 10)]);
    }

    #[test]
    fn small_frames_among_large_ones_are_written_as_they_are() {
        assert_eq!(filled([4096, 4096, 40_960].into_iter().cycle().take(100), 64 << 20), []);
    }
}
