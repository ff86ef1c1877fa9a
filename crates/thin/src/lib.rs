//! The stored form of a thin version: one zstd frame for each MiB, followed by a table of the frames.
//!
//! A frame of a delta is compressed against a *window*: a range of another version, its *base*.
//!
//! | to | use |
//! |---|---|
//! | write a version | [`Encoder`] |
//! | choose a frame's window | [`BaseIndex`] |
//! | find the frames of a range | [`Layout::entries`], then [`Layout::parse`] |
//! | read a frame | [`Frame::decode`] |
//!
//! ```
//! use esker_thin::{Encoder, Layout};
//!
//! let (base, version) = (b"to be or not to be", b"to be or not to be, that is the question");
//! let mut encoder = Encoder::default();
//! let frame = encoder.frame(version, 0, base)?;
//! let table = encoder.finish();
//!
//! let layout = Layout::new(version.len() as u64, (frame.len() + table.len()) as u64, base.len() as u64)?;
//! assert_eq!(layout.parse(0, &table)?[0].decode(&frame, base)?, version);
//! # Ok::<(), esker_thin::FormatError>(())
//! ```
//!
//! The format is described in `docs/internals/thin.md`.

mod base_index;
mod encoder;
mod entry;
mod error;
mod frame;
mod layout;
mod sampler;

pub use base_index::BaseIndex;
pub use encoder::Encoder;
pub use error::FormatError;
pub use frame::Frame;
pub use layout::Layout;

/// The plaintext of every frame but the last, which may be shorter.
pub const FRAME_BYTES: u64 = 1 << 20;

/// The longest window.
pub const WINDOW_BYTES_MAX: u64 = 2 << 20;

/// The longest version that has a thin form.
pub const SIZE_MAX: u64 = 64 << 30;
