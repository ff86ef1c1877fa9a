//! Decodes one frame, trusting nothing in it.

use crate::entry::digest;
use crate::{FRAME_BYTES, FormatError};
use std::ops::Range;
use zstd_safe::{DCtx, MAGICNUMBER, find_frame_compressed_size, get_error_name, get_frame_content_size};

/// One frame, as its entry in the table describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The bytes of the version that it holds.
    pub plain: Range<u64>,
    /// Where it lies in the stored form.
    pub stored: Range<u64>,
    /// The bytes of the base that it needs. Empty if it needs none.
    pub window: Range<u64>,
    pub(crate) digest: u64,
}

impl Frame {
    /// Returns the bytes of [`plain`](Self::plain), given those of [`stored`](Self::stored) and [`window`](Self::window).
    ///
    /// It allocates the result and a context of fixed size, whatever the frame's header claims.
    pub fn decode(&self, stored: &[u8], window: &[u8]) -> Result<Vec<u8>, FormatError> {
        let frame = self.plain.start / FRAME_BYTES;
        let failure = |why| FormatError::Decode { frame, why };
        if stored.len() as u64 != length(&self.stored) || window.len() as u64 != length(&self.window) {
            return Err(failure("it or its window does not have the length that the table gives"));
        }
        let plain = decompress(stored, window, length(&self.plain)).map_err(failure)?;
        if digest(frame, &plain) != self.digest {
            return Err(failure("its bytes do not match the digest in the table"));
        }
        Ok(plain)
    }
}

fn length(range: &Range<u64>) -> u64 {
    range.end.saturating_sub(range.start)
}

fn decompress(stored: &[u8], window: &[u8], length: u64) -> Result<Vec<u8>, &'static str> {
    // zstd itself would pass over skippable frames, and join several frames.
    if !stored.starts_with(&MAGICNUMBER.to_le_bytes()) {
        return Err("it is not a zstd frame");
    }
    if find_frame_compressed_size(stored).map_err(get_error_name)? != stored.len() {
        return Err("other bytes follow the zstd frame");
    }
    if length > FRAME_BYTES || get_frame_content_size(stored).ok().flatten() != Some(length) {
        return Err("its header does not state the expected length");
    }
    let mut context = DCtx::try_create().ok_or("out of memory")?;
    // A prefix, because zstd would parse a dictionary that happens to begin with its magic number.
    context.ref_prefix(window).map_err(get_error_name)?;
    // In one call zstd writes straight into this buffer, and allocates none for the window size that the header names.
    let mut plain = Vec::with_capacity(usize::try_from(length).map_err(|_| "out of memory")?);
    context.decompress(&mut plain, stored).map_err(get_error_name)?;
    if plain.len() as u64 != length {
        return Err("it is shorter than its header states");
    }
    Ok(plain)
}
