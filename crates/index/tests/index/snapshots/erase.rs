//! Erasing a key and releasing versions by plan (snapshots 9, 11).

use super::{run_all, stored, versions};
use crate::support::feed::reader;
use crate::support::golden::{answer_at, command, pinned, query};
use crate::support::requests::{BUCKET, delete, group_at, target};
use crate::support::rows::Group;
use crate::support::snapshots::{change, drop_named, listed, named, take, take_for};
use bytes::Bytes;
use esker_index::command::{Command, CommandBody, ReaderChange, ReleaseKept, ReleasePlanned, SnapshotChange};
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{Answer, PlanErase, PlanRelease};
use esker_index::rows::{MemoryRows, Overlay, ReadRows, RowsError, Visit};
use esker_types::{FormatLevel, RequestId, Sequence, VersioningState};
use expect_test::expect_file;
use proptest::prelude::*;
use std::cell::Cell;
use std::collections::BTreeMap;

fn plan() -> PlanErase {
    PlanErase { bucket: BUCKET, key: target("a").key }
}

fn planned(group: &Group) -> CommandBody {
    change(SnapshotChange::ErasePlanned(plan().key, group.answer(&plan()).expect("it exists")))
}

/// The snapshot `s` shows a removed version.
fn with_kept() -> Group {
    let mut group = group_at(FormatLevel::Six, VersioningState::Unversioned);
    run_all(&mut group, [stored("a", 1), take("s"), stored("a", 2)]);
    group
}

/// Counts the kept versions that are read.
struct Counting<'a>(&'a MemoryRows, Cell<usize>);

impl Counting<'_> {
    fn count(&self, row: &[u8]) {
        self.1.set(self.1.get() + usize::from(row.starts_with(RowKind::Kept.tag())));
    }
}

impl ReadRows for Counting<'_> {
    fn get(&self, row: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.count(row);
        self.0.get(row)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        self.0.scan(start, end, &mut |row, value| {
            self.count(row);
            visit(row, value)
        })
    }
}

fn kept_rows_read(group: &Group, body: CommandBody) -> usize {
    let (rows, request) = (Counting(&group.rows, Cell::new(0)), RequestId(uuid::Uuid::from_u128(u128::MAX)));
    let command = Command { request, deadline: group.now.plus_millis(1_000), proposed_at: group.now, body };
    let outcome = esker_index::apply(&mut Overlay::new(&rows), group.id, &command).expect("rows can be read");
    assert_eq!(outcome, Ok(Done::Step(Step::More)));
    rows.1.get()
}

#[test]
fn a_step_reads_few_rows_however_many_versions_and_locked_snapshots_there_are() {
    const KEPT: usize = 600;
    const SNAPSHOTS: usize = 20;
    let mut group = group_at(FormatLevel::Six, VersioningState::Unversioned);
    let mut setup: Vec<CommandBody> = vec![reader("mirror", ReaderChange::AddMirror).into()];
    setup.extend((1..).take(KEPT).map(|number| stored("a", number)));
    setup.extend([delete("a", None).into(), reader("mirror", ReaderChange::Remove).into()]);
    for number in (1_000..).take(SNAPSHOTS) {
        setup
            .extend([stored(&format!("b{number}"), number), take_for(&format!("s{number}"), None, Some(60))]);
    }
    for body in setup {
        group.run_unchecked(body).expect("it is applied");
    }
    assert_eq!(kept_rows_read(&group, planned(&group)), SNAPSHOTS + ReleaseKept::VERSIONS_MAX);
    assert!(kept_rows_read(&group, change(SnapshotChange::Erase(plan().key))) < 2 * KEPT);
    while group.run(planned(&group)) == Ok(Done::Step(Step::More)) {}
    assert_eq!(listed(&group).summary.kept.count, 0);
}

#[test]
fn a_snapshot_that_is_taken_or_locked_after_the_plan_is_respected() {
    let lock = change(SnapshotChange::Lock { name: named("s"), seconds: 60 });
    for (meanwhile, outcome) in
        [(lock, Err(Refusal::SnapshotLocked)), (take("t"), Ok(Done::Step(Step::More)))]
    {
        let mut group = with_kept();
        let (stale, kept) = (planned(&group), listed(&group).summary.kept);
        run_all(&mut group, [meanwhile]);
        assert_eq!((group.run(stale), listed(&group).summary.kept), (outcome, kept));
    }
}

fn release(group: &Group) -> CommandBody {
    group.answer(&PlanRelease { bucket: BUCKET }).expect("it exists").into()
}

#[test]
fn a_planned_release_reads_only_its_own_versions() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    run_all(&mut group, [reader("mirror", ReaderChange::AddMirror).into()]);
    // To find the version that `s` shows, a search passes all the newer ones, which other snapshots keep.
    let remove_newest = |group: &mut Group| {
        let id = versions(group, BUCKET)[0].record.id.clone();
        group.run_unchecked(delete("a", Some(id)).into()).expect("it is removed");
    };
    run_all(&mut group, [stored("a", 1)]);
    for number in 2..100 {
        group.run_unchecked(stored("a", number)).expect("it is put");
        group.run_unchecked(take(&format!("s{number}"))).expect("it is taken");
        remove_newest(&mut group);
    }
    run_all(&mut group, [take("s")]);
    remove_newest(&mut group);
    for number in 100..200 {
        group.run_unchecked(stored("a", number)).expect("it is put");
        remove_newest(&mut group);
    }
    run_all(&mut group, [reader("mirror", ReaderChange::Remove).into()]);
    assert!(kept_rows_read(&group, ReleaseKept { bucket: BUCKET }.into()) > 2 * ReleaseKept::VERSIONS_MAX);
    assert_eq!(kept_rows_read(&group, release(&group)), ReleaseKept::VERSIONS_MAX);
    while group.run(release(&group)) == Ok(Done::Step(Step::More)) {}
    assert_eq!(listed(&group).summary.kept.count, 99, "one for each snapshot");
}

#[test]
fn a_stale_plan_of_a_release_passes_over_nothing() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Unversioned);
    run_all(&mut group, [stored("a", 1), take("s")]);
    for meanwhile in [stored("a", 2), drop_named("s")] {
        let stale = release(&group);
        run_all(&mut group, [meanwhile]);
        assert_eq!((group.run(stale), listed(&group).summary.kept.count), (Ok(Done::Step(Step::More)), 1));
    }
    assert_eq!(
        (group.run(release(&group)), listed(&group).summary.kept.count),
        (Ok(Done::Step(Step::Finished)), 0)
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_plan_names_the_removed_version_that_was_current_at_each_pin(
        steps in prop::collection::vec((0..5_u8, 0..8_usize), 1..30)
    ) {
        let (mut group, mut expected) = (group_at(FormatLevel::Six, VersioningState::Enabled), BTreeMap::new());
        for (number, (kind, which)) in (1..).zip(steps) {
            let (all, name) = (versions(&group, BUCKET), format!("s{number}"));
            let body = match (kind, all.get(which % all.len().max(1))) {
                (0, _) => take(&name),
                (1 | 2, Some(version)) => delete("a", Some(version.record.id.clone())).into(),
                _ => stored("a", number),
            };
            run_all(&mut group, [body]);
            if kind == 0 {
                expected.insert(super::sequence_of(&group, &name), all.first().map(|version| version.sequence));
            }
        }
        let present = versions(&group, BUCKET);
        for made in expected.values_mut() {
            made.take_if(|made| present.iter().any(|version| version.sequence == *made));
        }
        prop_assert_eq!(BTreeMap::from_iter(group.answer(&plan()).expect("it exists").shown), expected);
    }
}

#[test]
fn the_bytes_of_plans_are_pinned() {
    let group = with_kept();
    let release =
        ReleasePlanned { bucket: BUCKET, pins: vec![Sequence(2)], shown: vec![(Sequence(3), true)] };
    let all = [
        ("command", command(planned(&group))),
        ("query", query(plan())),
        ("answer", group.answer_bytes(plan())),
        ("command: release", command(release.clone().into())),
        ("query: release", query(PlanRelease { bucket: BUCKET })),
        ("answer: release", answer_at(FormatLevel::Six, Answer::PlanRelease(Some(release)))),
    ];
    pinned(&all, &expect_file!["../../golden/level-6-erase.txt"]);
}
