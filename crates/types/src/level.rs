//! Which stored and sent formats a cluster uses.

/// A set of formats and rules that every node of a cluster knows: rows, log entries, messages, and what applying a command
/// gives. A release reads all levels, and writes the one that its cluster is at, so that nodes of an earlier release go on
/// beside it and can come back. An operator raises the level once every node knows it.
///
/// The level of a release is frozen as it is there. What comes later belongs to a new one.
///
/// | level | released as of | adds |
/// |---|---|---|
/// | 1 | 0.1.0 (`87d550c`) | |
/// | 2 | 0.2.0 (`8d76959`) | the id `null` for copies into suspended buckets, the name of a copy's failed condition, several checksums for a part, settings of buckets; nodes call one another by TLS alone |
/// | 3 | 0.3.0 (`0c978fe`) | identities, writes that remove no version, authors and tags of versions, Object Lock, lifecycle rules, usage, pasts |
/// | 4 | 0.4.0 (`7e00831`), 0.4.1 (`b9f015f`) | encrypted objects, five more checksums, undo and batch jobs, settings of pasts, quotas of accounts, daily usage, holds on garbage, web identities, the last use of keys |
/// | 5 | 0.5.0 (`6f23743`) | unreadable data and accepted losses, undo jobs with owners, the holds on a key, stored jobs, any combination of guards, optional fields of commands, federated users, imported and named access keys, five more managed policies, the removal of accounts, the mark of a store's backups, nodes for single disks, storage classes, the condition headers of uploads, a checksum in `root-keys.given`, erasure coding: shards, stripes, staged data, settings and reports; imports: filling buckets, foreign version ids, opaque entity tags, the secrets of jobs; split placement groups, deferred deletions; change feeds, notifications, queues, snapshots, forks, mirrors, replication, websites, several Raft groups |
/// | 6 | not yet | see `docs/upgrades.md` |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FormatLevel {
    /// Level 1. What says no level is at this one.
    #[default]
    One,
    /// Level 2.
    Two,
    /// Level 3.
    Three,
    /// Level 4.
    Four,
    /// Level 5.
    Five,
    /// Level 6.
    Six,
}

impl FormatLevel {
    /// All levels that this release knows, in order.
    pub const ALL: [FormatLevel; 6] = [
        FormatLevel::One,
        FormatLevel::Two,
        FormatLevel::Three,
        FormatLevel::Four,
        FormatLevel::Five,
        FormatLevel::Six,
    ];
    /// The highest level that this release knows.
    pub const NEWEST: FormatLevel = FormatLevel::ALL[FormatLevel::ALL.len() - 1];

    /// Its number, as it is stored, sent and shown.
    pub fn number(self) -> u16 {
        match self {
            FormatLevel::One => 1,
            FormatLevel::Two => 2,
            FormatLevel::Three => 3,
            FormatLevel::Four => 4,
            FormatLevel::Five => 5,
            FormatLevel::Six => 6,
        }
    }

    /// The level with this number; none if a later release made it.
    pub fn from_number(number: u16) -> Option<FormatLevel> {
        FormatLevel::ALL.into_iter().find(|level| level.number() == number)
    }
}

impl std::fmt::Display for FormatLevel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.number().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_rise_with_their_numbers() {
        let numbers = FormatLevel::ALL.map(FormatLevel::number);
        assert!(numbers.iter().copied().eq(1..=FormatLevel::NEWEST.number()));
        assert!(FormatLevel::ALL.is_sorted());
        for level in FormatLevel::ALL {
            assert_eq!(FormatLevel::from_number(level.number()), Some(level));
        }
        assert_eq!(FormatLevel::from_number(0), None);
        assert_eq!(FormatLevel::from_number(FormatLevel::NEWEST.number() + 1), None);
    }
}
