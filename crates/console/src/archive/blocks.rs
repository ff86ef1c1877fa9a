//! A deflate stream of uncompressed blocks (RFC 1951, section 3.2.4).
//!
//! An entry's checksum and size follow its data, so a streaming reader finds the end only if the data marks it. flate2 at level 0
//! writes the same, but passes every byte through its window.

use std::io::{self, Write};

/// Writes a block for each `write`.
pub(super) struct StoredBlocks<W>(pub(super) W);

impl<W: Write> StoredBlocks<W> {
    /// Writes the final block, which is empty.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.0.write_all(&[1, 0, 0, 0xff, 0xff])
    }
}

impl<W: Write> Write for StoredBlocks<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
        let [low, high] = length.to_le_bytes();
        self.0.write_all(&[0, low, high, !low, !high])?;
        self.0.write_all(&bytes[..usize::from(length)])?;
        Ok(usize::from(length))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
