//! Turns frames into whole pages, for direct writes.
//!
//! The log is rarely read, and filling the system's cache takes almost half of the processor time of a write and its sync. Frames
//! are not aligned, so a write repeats the bytes before the frame in its first page, exactly as the cache's write-back would.

use esker_env::{DiskFile, DiskResult, PAGE_BYTES};

/// The bytes of a segment from its last page boundary to its end.
#[derive(Debug, Default)]
pub(crate) struct Tail(Vec<u8>);

impl Tail {
    /// The tail of a segment whose frames end at `end`.
    pub(crate) fn read(file: &dyn DiskFile, end: u64) -> DiskResult<Tail> {
        let length = end % PAGE_BYTES as u64;
        let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
        file.read_exact_at(&mut bytes, end - length)?;
        Ok(Tail(bytes))
    }

    /// Appends the frame in `buffer`, and rearranges the buffer into the pages to write: the previous tail, the frame, and at least
    /// so many `zeros`.
    pub(crate) fn append<'a>(&mut self, buffer: &'a mut Vec<u8>, zeros: usize) -> &'a [u8] {
        let (before, frame) = (self.0.len(), buffer.len());
        let end = before + frame;
        let length = (end + zeros).next_multiple_of(PAGE_BYTES);
        buffer.resize(length + PAGE_BYTES, 0);
        let start = buffer.as_ptr().addr().wrapping_neg() % PAGE_BYTES;
        buffer.copy_within(..frame, start + before);
        let pages = &mut buffer[start..][..length];
        pages[..before].copy_from_slice(&self.0);
        pages[end - end % PAGE_BYTES..end].clone_into(&mut self.0);
        pages
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn pages_are_aligned_and_hold_the_end_of_the_log_and_then_zeros(
            frames in prop::collection::vec((prop_oneof![1..10_000_usize, Just(PAGE_BYTES)], 0..6000_usize), 1..12)
        ) {
            let (mut tail, mut log, mut buffer) = (Tail::default(), Vec::new(), Vec::new());
            for (length, zeros) in frames {
                let start = log.len() / PAGE_BYTES * PAGE_BYTES;
                buffer.clear();
                buffer.extend((1..=251_u8).cycle().take(length));
                log.extend_from_slice(&buffer);
                let mut expected = log[start..].to_vec();
                expected.resize((expected.len() + zeros).next_multiple_of(PAGE_BYTES), 0);
                let pages = tail.append(&mut buffer, zeros);
                prop_assert_eq!(pages.as_ptr().addr() % PAGE_BYTES, 0);
                prop_assert!(pages == expected);
            }
        }
    }
}
