//! Where the leader changed in a group's applied history. That outlasts the log, so that a snapshot can show which entries it includes.
//!
//! It is a row beside the pointer, which earlier releases neither read nor update. It may therefore lack changes, but every entry
//! that it names was committed.

use bytes::Bytes;
use crc_fast::crc32_iscsi;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_types::GroupId;
use openraft::EntryPayload;

use crate::codec::Encoded;
use crate::types::{Entry, LogId};

/// Enough for 500 elections, in at most 53 kB.
const BOUNDS_MAX: usize = 1000;

/// What identifies the latest terms of a history. Both lists are oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TermBounds {
    /// The last entry of each leader and the first of the next.
    pub(crate) ids: Vec<LogId>,
    /// Each leader's entries up to its first command. A restored node can win a term again, and then reuses its log ids.
    fingerprints: Vec<Fingerprint>,
}

/// What an entry contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Fingerprint {
    id: LogId,
    /// The checksum of its command, which has a random request id; none for a membership.
    command: Option<u32>,
}

impl TermBounds {
    /// What these entries, which follow `previous`, add.
    pub(crate) fn additions<'a>(
        &self,
        mut previous: Option<LogId>,
        entries: impl Iterator<Item = &'a Entry>,
    ) -> TermBounds {
        let mut new = TermBounds::default();
        for Entry { log_id: id, payload } in entries {
            if let Some(last) = previous.replace(*id).filter(|last| last.leader_id != id.leader_id) {
                new.ids.extend([last, *id]);
            }
            let latest = new.fingerprints.last().or(self.fingerprints.last());
            if latest
                .is_some_and(|it| it.id >= *id || it.id.leader_id == id.leader_id && it.command.is_some())
            {
                continue;
            }
            let command = match payload {
                EntryPayload::Blank => continue,
                EntryPayload::Normal(command) => Some(crc32_iscsi(&command.0)),
                EntryPayload::Membership(_) => None,
            };
            new.fingerprints.push(Fingerprint { id: *id, command });
        }
        new
    }

    /// Adds no ids, since the entries may be uncommitted.
    pub(crate) fn with_fingerprints_of<'a>(mut self, entries: impl Iterator<Item = &'a Entry>) -> TermBounds {
        self.fingerprints =
            latest(&self.fingerprints, &TermBounds::default().additions(None, entries).fingerprints);
        self
    }

    /// The latest of both.
    pub(super) fn merged(&self, other: &TermBounds) -> TermBounds {
        TermBounds {
            ids: latest(&self.ids, &other.ids),
            fingerprints: latest(&self.fingerprints, &other.fingerprints),
        }
    }

    /// The fingerprints for a message with the entries after `previous` up to `last`: those of its terms, and one more that
    /// rotates with `turn`, because a follower can compare an entry only once it has applied it.
    pub(crate) fn sample(&self, previous: Option<LogId>, last: Option<LogId>, turn: usize) -> TermBounds {
        let all = &self.fingerprints;
        let count_through = |id: Option<LogId>| all.partition_point(|it| Some(it.id) <= id);
        let leader = all[..count_through(previous)].last().map(|it| it.id.leader_id);
        let near =
            all.partition_point(|it| Some(it.id.leader_id) < leader)..count_through(last.max(previous));
        let rotating = turn.checked_rem(all.len()).map(|back| all[all.len() - 1 - back]);
        TermBounds { ids: Vec::new(), fingerprints: latest(&all[near], rotating.as_slice()) }
    }

    /// Whether one log id stands for different entries.
    pub(crate) fn contradicts(&self, other: &TermBounds) -> bool {
        other.fingerprints.iter().any(|theirs| {
            let found = self.fingerprints.binary_search_by_key(&theirs.id, |own| own.id);
            found.is_ok_and(|at| self.fingerprints[at] != *theirs)
        })
    }

    /// Sorts after the pointers, by whose first key a recovery recognises the keyspace.
    pub(super) fn key(group: GroupId) -> Vec<u8> {
        [b"terms/".as_slice(), &group.0.to_be_bytes()].concat()
    }

    pub(super) fn row(&self, generation: u64) -> Vec<u8> {
        [&generation.to_be_bytes()[..], &self.encode()].concat()
    }

    /// None for a row of another generation, which may have had another log.
    pub(super) fn from_row(row: &Bytes, generation: u64) -> Option<TermBounds> {
        TermBounds::decode(row.slice_ref(row.strip_prefix(&generation.to_be_bytes())?)).ok()
    }
}

fn latest<T: Copy + Ord>(one: &[T], other: &[T]) -> Vec<T> {
    let mut both = [one, other].concat();
    both.sort_unstable();
    both.dedup();
    both.drain(..both.len().saturating_sub(BOUNDS_MAX));
    both
}

impl Encoded for TermBounds {
    const NAME: &'static str = "term bounds";
    const VERSION: u8 = 2;

    fn write(&self, w: &mut Writer) {
        w.list(&self.ids, |w, id| id.write(w)).list(&self.fingerprints, |w, Fingerprint { id, command }| {
            id.write(w);
            w.put(command);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let ids = r.list(LogId::read)?;
        let fingerprints = r.list(|r| Ok(Fingerprint { id: LogId::read(r)?, command: r.get()? }))?;
        Ok(TermBounds { ids, fingerprints })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(TermBounds { ids: r.list(LogId::read)?, fingerprints: Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;
    use proptest::prelude::*;

    use super::*;
    use crate::types::{CommandBytes, LeaderId, Membership};

    /// 0 begins a term, 1 is a membership, and any other number a command.
    fn log(kinds: &[u8]) -> Vec<Entry> {
        let mut term = 1;
        let entry = |(index, kind): (u64, &u8)| {
            term += u64::from(*kind == 0);
            let payload = match kind {
                0 => EntryPayload::Blank,
                1 => EntryPayload::Membership(Membership::default()),
                _ => EntryPayload::Normal(CommandBytes(vec![*kind].into())),
            };
            Entry { log_id: LogId::new(LeaderId::new(term, 7).to_committed(), index), payload }
        };
        (0..).zip(kinds).map(entry).collect()
    }

    fn apply(mut bounds: TermBounds, log: &[Entry], chunk: usize) -> TermBounds {
        let mut previous = None;
        for entries in log.chunks(chunk) {
            bounds = bounds.merged(&bounds.additions(previous, entries.iter()));
            previous = entries.last().map(|entry| entry.log_id);
        }
        bounds
    }

    fn of(log: &[Entry]) -> TermBounds {
        apply(TermBounds::default(), log, usize::MAX)
    }

    fn kinds() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(0..4_u8, 0..30)
    }

    proptest! {
        #[test]
        fn chunks_replays_and_late_starts_of_one_history_agree(kinds in kinds(), chunk in 1..5_usize, cut in 0..30_usize) {
            let log = log(&kinds);
            let (whole, (early, late)) = (of(&log), log.split_at(cut.min(log.len())));
            prop_assert_eq!(&apply(of(early), &log, chunk), &whole);
            prop_assert!(!whole.contradicts(&of(late)));
        }

        #[test]
        fn a_term_that_was_led_twice_shows_in_its_messages_and_in_later_ones(
            before in kinds(),
            after in kinds(),
            other in 1..3_u8,
        ) {
            let [own, leader] = [3, other].map(|kind| log(&[&before[..], &[0, kind, 2], &after].concat()));
            let (own, bounds) = (of(&own), of(&leader));
            let [fork, last] = [before.len() + 2, leader.len() - 1].map(|at| Some(leader[at].log_id));
            prop_assert!(own.contradicts(&TermBounds::default().with_fingerprints_of(leader.iter())));
            prop_assert!(own.contradicts(&bounds.sample(fork, None, 0)));
            prop_assert!(own.contradicts(&bounds.sample(None, last, 0)));
            prop_assert!((0..leader.len()).any(|turn| own.contradicts(&bounds.sample(last, None, turn))));
        }
    }

    #[test]
    fn both_stored_forms_are_read() {
        let id = |term: u64, index| [term, 7, index].map(u64::to_be_bytes).concat();
        let (bounds, ids) = (of(&log(&[1, 0, 2])), [&[0, 0, 0, 2][..], &id(1, 0), &id(2, 1)].concat());
        let golden =
            [&[2][..], &ids, &[0, 0, 0, 2], &id(1, 0), &[0], &id(2, 2), b"\x01\xb3\x46\x23\xa6"].concat();
        assert_eq!(bounds.encode(), golden);
        assert_eq!(TermBounds::decode(golden.into()).unwrap(), bounds);
        let old = TermBounds::decode([&[1][..], &ids].concat().into()).unwrap();
        assert_eq!(old, TermBounds { fingerprints: Vec::new(), ..bounds });
    }
}
