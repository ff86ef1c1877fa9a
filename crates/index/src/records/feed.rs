//! A bucket's change feed and its readers (changes 2, 3). The changes themselves are in [`ChangeRecord`](super::ChangeRecord).

use super::{Record, record, trailing_field};
use crate::codec::wire;
use esker_types::{FormatLevel, Sequence, Timestamp};
use std::fmt;

/// Whether a bucket records its changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedPhase {
    /// It never did. Changes of tags, ACLs and locks take no sequence.
    Never,
    /// It does.
    Open,
    /// It did. Those changes still take a sequence, so that version ids don't depend on when the feed closed: a repair closes
    /// feeds before it replays the log.
    Closed,
}

/// The place after one change. A restored or recreated bucket reuses sequences, but not their marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The change's sequence.
    pub sequence: Sequence,
    /// Random bits of the command that made the change, or opened the feed.
    pub mark: u64,
}
wire! { Position { sequence, mark } }

impl Position {
    /// Reads what `Display` wrote, and no other spelling of it.
    pub fn parse(text: &str) -> Option<Position> {
        let (sequence, mark) = text.split_once('-')?;
        let position = Position {
            sequence: Sequence(sequence.parse().ok()?),
            mark: u64::from_str_radix(mark, 16).ok()?,
        };
        (position.to_string() == text).then_some(position)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:016x}", self.sequence.0, self.mark)
    }
}

/// The feed of a bucket that has or had one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedRecord {
    /// While the feed is open, every later sequence has a row, and no other has.
    pub start: Position,
    /// It stays open until then even without a reader.
    pub leased_until: Timestamp,
}
record! { "feed", FeedRecord { start, leased_until } }

/// Whether the feed keeps changes for a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderState {
    /// It keeps all that follow the reader's position.
    Active,
    /// The reader has missed changes. It stays, to show that, until it is skipped or removed.
    Expired,
}
wire! { enum ReaderState { 0 => Active, 1 => Expired } }

/// A named reader of a feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReaderRecord {
    /// The unique id of the principal that added it.
    pub owner: String,
    /// It has handled all changes up to here.
    pub position: Position,
    /// It expires when its first unread change is this old.
    pub lag_seconds_max: u32,
    /// Whether it has expired.
    pub state: ReaderState,
    /// For a mirror's reader, which also keeps the versions that are removed after its position (changes 6): when the mirror
    /// last reported progress.
    pub mirrored_at: Option<Timestamp>,
}
wire! { base ReaderRecord { position, owner, lag_seconds_max, state } without { mirrored_at } }

impl ReaderRecord {
    /// Most readers of a bucket, the expired ones included.
    pub const PER_BUCKET_MAX: usize = 100;
    /// Longest name, in bytes.
    pub const NAME_BYTES_MAX: usize = 128;
    /// The longest lag of a reader that names none: 7 days.
    pub const LAG_SECONDS_DEFAULT: u32 = 7 * 24 * 3600;
    /// The longest lag that a reader can have: 30 days.
    pub const LAG_SECONDS_MAX: u32 = 30 * 24 * 3600;

    /// Whether a client can give a reader this name: ASCII letters, digits, `.`, `_` and `-`.
    pub fn is_name(name: &str) -> bool {
        (1..=ReaderRecord::NAME_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    }

    /// When it expires, if its first unread change has this date. A mirror's does not while the mirror advances (changes 19).
    pub fn expires_at(&self, unread_since: Timestamp) -> Timestamp {
        self.mirrored_at
            .map_or(unread_since, |at| at.max(unread_since))
            .plus_millis(u64::from(self.lag_seconds_max) * 1000)
    }
}

impl Record for ReaderRecord {
    const NAME: &'static str = "reader";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    /// Only a mirror's reader needs the second version.
    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.mirrored_at.is_some() { FormatLevel::Five } else { FormatLevel::Four }
    }

    trailing_field!(mirrored_at);
}
