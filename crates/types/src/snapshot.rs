//! Names of snapshots (snapshots 1).

use std::fmt;

/// A snapshot's name. It is stored inline, so that a [`Moment`](crate::Moment) stays `Copy`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SnapshotName([u8; SnapshotName::BYTES_MAX]);

/// Why a text is not a snapshot's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSnapshotName {
    /// It has the wrong characters or length.
    #[error(
        "a name has up to 32 lower-case letters, digits and single hyphens, begins with a letter and does not end with a hyphen"
    )]
    Syntax,
    /// The command line reads it as a time.
    #[error("today and yesterday already name times")]
    Reserved,
}

impl SnapshotName {
    /// Longest name, in bytes.
    pub const BYTES_MAX: usize = 32;
    /// Longest name of a schedule, which leaves room for `-20261225t0000`.
    pub const SCHEDULE_BYTES_MAX: usize = 18;

    /// Checks a name.
    pub fn parse(text: &str) -> Result<SnapshotName, InvalidSnapshotName> {
        let is_word = |word: &str| {
            !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        };
        if text.len() > Self::BYTES_MAX
            || !text.starts_with(|first: char| first.is_ascii_lowercase())
            || !text.split('-').all(is_word)
        {
            return Err(InvalidSnapshotName::Syntax);
        }
        if matches!(text, "today" | "yesterday") {
            return Err(InvalidSnapshotName::Reserved);
        }
        let mut bytes = [0; Self::BYTES_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Ok(SnapshotName(bytes))
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.0).unwrap_or_default().trim_end_matches('\0')
    }
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // snapshots 1
    #[test]
    fn a_name_is_never_another_kind_of_moment_and_can_end_a_buckets_name() {
        for good in ["a", "release-3", "daily-20261225t0000", &"x".repeat(32)] {
            assert_eq!(SnapshotName::parse(good).map(|name| name.to_string()).as_deref(), Ok(good));
        }
        for bad in ["", "3", "3a", "-a", "a-", "a--at-b", "A", "a.b", "a_b", "a\0", "ä", &"x".repeat(33)] {
            assert_eq!(SnapshotName::parse(bad), Err(InvalidSnapshotName::Syntax), "{bad}");
        }
        assert_eq!(SnapshotName::parse("yesterday"), Err(InvalidSnapshotName::Reserved));
    }
}
