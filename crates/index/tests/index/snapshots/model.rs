//! After every random command, each snapshot shows what a copy of the bucket had when it was taken, with its data; and once the
//! release has caught up, nothing else is kept (snapshots 2, 7 to 9).

use super::{current, shown, stored, versions};
use crate::support::requests::{BUCKET, delete, group_at, set_versioning};
use crate::support::rows::Group;
use crate::support::snapshots::{change, drop_named, listed, named, release_all, take};
use esker_index::command::{CommandBody, Guard, ReleaseKept, SnapshotChange};
use esker_index::keys::RowKind;
use esker_index::outcome::Refusal;
use esker_index::query::{GetBucket, ListKept};
use esker_types::{FormatLevel, Sequence, VersioningState};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const KEYS: [&str; 3] = ["a", "b/1", "b/2"];
const DAY_MILLIS: u64 = 24 * 3600 * 1000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Put(usize),
    Delete(usize),
    /// One of the bucket's versions.
    Remove(usize),
    Versioning(VersioningState),
    Take,
    /// Of the moment so many changes ago.
    TakeEarlier(usize),
    Drop(usize),
    Release,
    Wait(u64),
    /// Whether removals leave traces.
    FillDisk(bool),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (0..KEYS.len()).prop_map(Step::Put),
        3 => (0..KEYS.len()).prop_map(Step::Delete),
        7 => (0usize..12).prop_map(Step::Remove),
        1 => Just(Step::Versioning(VersioningState::Enabled)),
        1 => Just(Step::Versioning(VersioningState::Suspended)),
        3 => Just(Step::Take),
        2 => (0usize..8).prop_map(Step::TakeEarlier),
        2 => (0usize..6).prop_map(Step::Drop),
        2 => Just(Step::Release),
        2 => prop_oneof![Just(1_000), Just(40 * DAY_MILLIS)].prop_map(Step::Wait),
        1 => any::<bool>().prop_map(Step::FillDisk),
    ]
}

struct Bucket {
    group: Group,
    /// The current objects after each change.
    copies: BTreeMap<Sequence, super::Objects>,
    snapshots: Vec<(String, Sequence)>,
    is_disk_full: bool,
}

impl Bucket {
    fn keep_copy(&mut self) -> Sequence {
        let now = self.group.answer(&GetBucket { bucket: BUCKET }).expect("it exists").sequence;
        self.copies.insert(now, current(&self.group, BUCKET));
        now
    }

    fn write(&mut self, body: CommandBody) {
        let body = if self.is_disk_full { body.with(Guard::WithoutTraces) } else { body };
        self.group.run(body).expect("it is done");
    }

    fn run(&mut self, number: u64, step: Step) {
        let (now, name) = (self.keep_copy(), format!("s{number}"));
        self.group.now = self.group.now.plus_millis(1);
        match step {
            Step::Put(key) => _ = self.group.run(stored(KEYS[key], number)).expect("it is stored"),
            Step::Delete(key) => self.write(delete(KEYS[key], None).into()),
            Step::Remove(pick) => {
                let all = versions(&self.group, BUCKET);
                if let Some(entry) = all.get(pick % all.len().max(1)) {
                    self.write(delete(entry.key.as_str(), Some(entry.record.id.clone())).into());
                }
            }
            Step::Versioning(state) => set_versioning(&mut self.group, state),
            Step::Take => {
                self.group.run(take(&name)).expect("it is taken");
                self.snapshots.push((name, now));
            }
            Step::TakeEarlier(back) => {
                let at = self.copies.keys().rev().nth(back).copied().unwrap_or(now);
                let (keep_seconds, lock_seconds, author) = (None, None, None);
                let take = SnapshotChange::Take {
                    name: named(&name),
                    at: Some(at),
                    keep_seconds,
                    lock_seconds,
                    author,
                };
                match self.group.run(change(take)) {
                    Ok(_) => self.snapshots.push((name, at)),
                    Err(refusal) => assert_eq!(refusal, Refusal::MomentNotWhole),
                }
            }
            Step::Drop(_) if self.snapshots.is_empty() => {}
            Step::Drop(pick) => {
                let (name, _) = self.snapshots.remove(pick % self.snapshots.len());
                self.group.run(drop_named(&name)).expect("it is dropped");
            }
            Step::Release => _ = self.group.run(ReleaseKept { bucket: BUCKET }.into()).expect("it runs"),
            Step::Wait(millis) => self.group.now = self.group.now.plus_millis(millis),
            Step::FillDisk(is_full) => self.is_disk_full = is_full,
        }
        self.check_snapshots();
    }

    fn check_snapshots(&self) {
        for (name, at) in &self.snapshots {
            assert_eq!(shown(&self.group, name), self.copies[at], "{name}");
        }
    }

    fn check_only_needed_is_kept(&mut self) {
        release_all(&mut self.group);
        self.check_snapshots();
        let present: BTreeSet<_> = versions(&self.group, BUCKET).iter().map(|entry| entry.sequence).collect();
        let copied = self.snapshots.iter().flat_map(|(_, at)| self.copies[at].values());
        let needed: BTreeSet<_> =
            copied.map(|object| object.sequence).filter(|made| !present.contains(made)).collect();
        let (kept, _) =
            self.group.answer(&ListKept { bucket: BUCKET, after: None, limit: 999 }).expect("it exists");
        assert_eq!(kept.iter().map(|entry| entry.sequence).collect::<BTreeSet<_>>(), needed);
        assert_eq!(listed(&self.group).summary.kept.bytes, 5 * needed.len() as u64);
    }
}

proptest! {
    #[test]
    fn snapshots_never_change_and_keep_only_what_they_show(
        versioning in prop_oneof![Just(VersioningState::Unversioned), Just(VersioningState::Enabled)],
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let group = group_at(FormatLevel::Five, versioning);
        let mut bucket = Bucket { group, copies: BTreeMap::new(), snapshots: Vec::new(), is_disk_full: false };
        for (number, step) in (1..).zip(steps) {
            bucket.run(number, step);
        }
        bucket.check_only_needed_is_kept();
        while !bucket.snapshots.is_empty() {
            bucket.run(0, Step::Drop(1));
            bucket.check_only_needed_is_kept();
        }
        for kind in [RowKind::Kept, RowKind::KeptQueue, RowKind::Pin, RowKind::Snapshot] {
            prop_assert!(!bucket.group.rows.iter().any(|(row, _)| row.starts_with(kind.tag())), "{:?}", kind);
        }
    }
}
