//! The data of a fragment in the pieces that it came in. They are copied together when their run is written.

use bytes::{Bytes, BytesMut};

/// Smaller pieces are copied together after all, so that a fragment has few of them, and none keeps much more memory than
/// its own bytes.
const KEPT_BYTES_MIN: usize = 32 << 10;

/// Bytes in order.
#[derive(Debug, Default)]
pub(crate) struct Pieces {
    kept: Vec<Bytes>,
    /// Small pieces that came after those.
    copied: BytesMut,
    length: usize,
}

impl Pieces {
    /// The number of bytes.
    pub(crate) fn len(&self) -> usize {
        self.length
    }

    pub(crate) fn push(&mut self, piece: Bytes) {
        self.length += piece.len();
        if piece.len() < KEPT_BYTES_MIN {
            self.copied.extend_from_slice(&piece);
            return;
        }
        if !self.copied.is_empty() {
            self.kept.push(self.copied.split().freeze());
        }
        self.kept.push(piece);
    }

    /// The bytes, in as many slices as they are in memory.
    pub(crate) fn slices(&self) -> Vec<&[u8]> {
        let copied = (!self.copied.is_empty()).then_some(&self.copied[..]);
        self.kept.iter().map(|piece| &piece[..]).chain(copied).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_stay_in_order_and_only_small_pieces_are_copied() {
        let sizes = [1, KEPT_BYTES_MIN, 5, KEPT_BYTES_MIN - 1, 0, KEPT_BYTES_MIN + 1, KEPT_BYTES_MIN, 7];
        let all: Vec<Bytes> = (1..).zip(sizes).map(|(n, size)| Bytes::from(vec![n; size])).collect();
        let mut pieces = Pieces::default();
        all.iter().for_each(|piece| pieces.push(piece.clone()));
        assert_eq!(pieces.len(), sizes.iter().sum::<usize>());
        assert_eq!(pieces.slices().concat(), all.concat());
        let lengths: Vec<usize> = pieces.slices().iter().map(|slice| slice.len()).collect();
        assert_eq!(lengths, [1, KEPT_BYTES_MIN, KEPT_BYTES_MIN + 4, KEPT_BYTES_MIN + 1, KEPT_BYTES_MIN, 7]);
        assert_eq!(pieces.slices()[1].as_ptr(), all[1].as_ptr());
        assert!(Pieces::default().slices().is_empty());
    }
}
