//! Why a thin version can't be read or written.

/// Stored bytes, or what an [`Encoder`](crate::Encoder) was given, do not fit the format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// The version is longer than [`SIZE_MAX`](crate::SIZE_MAX).
    #[error("a thin version holds at most 64 GiB")]
    TooLarge,
    /// The stored length is too short or too long for the version.
    #[error("{stored} stored bytes cannot be the frames and the table of a version of {size} bytes")]
    StoredLength {
        /// The version's length.
        size: u64,
        /// The length of frames and table.
        stored: u64,
    },
    /// An entry of the table is invalid.
    #[error("the table entry of frame {frame} is invalid: {why}")]
    Entry {
        /// The frame's number.
        frame: u64,
        /// What is wrong with it.
        why: &'static str,
    },
    /// A frame does not give the bytes that were encoded.
    #[error("frame {frame} cannot be decoded: {why}")]
    Decode {
        /// The frame's number.
        frame: u64,
        /// What is wrong with it.
        why: &'static str,
    },
    /// A frame could not be made.
    #[error("frame {frame} cannot be encoded: {why}")]
    Encode {
        /// The frame's number.
        frame: u64,
        /// What is wrong with it.
        why: &'static str,
    },
}
