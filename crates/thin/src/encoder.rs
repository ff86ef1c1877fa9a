//! Compresses a version frame by frame, and collects its table.

use crate::entry::{Entry, STORED_BYTES_MAX, digest};
use crate::{FRAME_BYTES, FormatError, SIZE_MAX, WINDOW_BYTES_MAX};
use zstd_safe::{CCtx, CParameter, ResetDirective, compress_bound, get_error_name};

const WITHOUT_WINDOW: &[CParameter] = &[CParameter::CompressionLevel(3)];

const WITH_WINDOW: &[CParameter] = &[
    // Level 3 gains little here, and cuts noise into small blocks, which make an unchanged frame ten times as large.
    CParameter::CompressionLevel(1),
    // Matches must reach from the end of the frame to the start of the window.
    CParameter::WindowLog(22),
    // The level's own table is too small to remember 2 MiB.
    CParameter::HashLog(19),
    // Among similar rows, the ordinary search finds a short match nearby rather than the long one in the base.
    CParameter::EnableLongDistanceMatching(true),
];

/// Makes the stored form of one version: the results of [`frame`](Self::frame) in order, then that of
/// [`finish`](Self::finish).
#[derive(Default)]
pub struct Encoder {
    /// Kept between frames, because its tables take megabytes.
    context: CCtx<'static>,
    /// A copy of the frame's plaintext.
    input: Vec<u8>,
    table: Vec<u8>,
    plain_bytes: u64,
    stored_bytes: u64,
}

impl Encoder {
    /// Compresses the next frame: [`FRAME_BYTES`] of plaintext, or fewer for the last.
    ///
    /// `window` has the base's bytes from `window_start` on, and is empty for plain compression. An error adds no frame.
    pub fn frame(&mut self, plain: &[u8], window_start: u64, window: &[u8]) -> Result<Vec<u8>, FormatError> {
        let frame = self.plain_bytes.div_ceil(FRAME_BYTES);
        let failure = |why| FormatError::Encode { frame, why };
        if self.plain_bytes >= SIZE_MAX {
            return Err(FormatError::TooLarge);
        }
        if !self.plain_bytes.is_multiple_of(FRAME_BYTES) {
            return Err(failure("only the last frame may be shorter than 1 MiB"));
        }
        if plain.is_empty() || plain.len() as u64 > FRAME_BYTES {
            return Err(failure("it is empty or longer than 1 MiB"));
        }
        let window_length =
            length(window, WINDOW_BYTES_MAX).ok_or(failure("its window is longer than 2 MiB"))?;
        let stored = self.compress(plain, window).map_err(|code| failure(get_error_name(code)))?;
        let entry = Entry {
            offset: self.stored_bytes,
            length: length(&stored, STORED_BYTES_MAX).ok_or(failure("zstd exceeded its bound"))?,
            window_start: if window.is_empty() { 0 } else { window_start },
            window_length,
            digest: digest(frame, plain),
        };
        entry.append_to(&mut self.table);
        self.plain_bytes += plain.len() as u64;
        self.stored_bytes += stored.len() as u64;
        Ok(stored)
    }

    /// Returns the table.
    pub fn finish(self) -> Vec<u8> {
        self.table
    }

    fn compress(&mut self, plain: &[u8], window: &[u8]) -> Result<Vec<u8>, zstd_safe::ErrorCode> {
        self.context.reset(ResetDirective::SessionAndParameters)?;
        for parameter in if window.is_empty() { WITHOUT_WINDOW } else { WITH_WINDOW } {
            self.context.set_parameter(*parameter)?;
        }
        // zstd would ignore a window that overlaps the plaintext in memory.
        self.input.clear();
        self.input.extend_from_slice(plain);
        let mut stored = Vec::with_capacity(compress_bound(plain.len()));
        self.context.compress_with_prefix(&mut stored, &self.input, window)?;
        // A caller may collect thousands of tiny frames.
        stored.shrink_to_fit();
        Ok(stored)
    }
}

fn length(bytes: &[u8], limit: u64) -> Option<u32> {
    u32::try_from(bytes.len()).ok().filter(|length| u64::from(*length) <= limit)
}
