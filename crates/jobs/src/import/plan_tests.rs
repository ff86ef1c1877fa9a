//! The planner against a model of the index, which refuses what `WriteVersion` refuses.

use super::plan::{Placement, Plan, Stored, Wanted, plan};
use esker_types::{Sequence, Timestamp};
use proptest::prelude::*;

const NOW: u64 = 1_800_000_000_000_000;
const PAST: u64 = 1_700_000_000_000_000;
const HOUR: u64 = 3_600_000_000;
const IDS: [&str; 8] = ["null", "a", "b", "c", "d", "e", "f", "g"];

type Source = Vec<Wanted<'static, u8>>;
type Local = Vec<Stored<'static, u8>>;

/// Takes the versions oldest first.
fn source(versions: &[(&'static str, u64)]) -> Source {
    versions.iter().rev().map(|&(id, date)| Wanted { id, modified: Timestamp(date), content: 0 }).collect()
}

fn write(local: &mut Local, source: &Source, placement: Placement, now: u64) {
    let (Wanted { id, content, .. }, sequence) = (source[placement.source].clone(), placement.sequence);
    assert!((1..=now).contains(&sequence.0), "{id} is written at {sequence:?}");
    local.retain(|stored| stored.id != id);
    assert!(local.iter().all(|stored| stored.sequence != sequence), "{id} collides at {sequence:?}");
    local.push(Stored { id, sequence, content });
}

/// Plans, and runs those actions whose bit is set in `done`: removals first, then the writes from the newest.
fn partial_pass(local: &mut Local, source: &Source, now: u64, done: u16) -> Plan {
    let planned = plan(source, local, Timestamp(now));
    let is_done = |bit: usize| (done >> (bit % 16)) & 1 == 1;
    let removed: Vec<&str> =
        planned.remove.iter().filter(|at| is_done(8 + **at)).map(|at| local[*at].id).collect();
    local.retain(|stored| !removed.contains(&stored.id));
    for placement in planned.write.iter().rev().filter(|placement| is_done(placement.source)) {
        write(local, source, *placement, now);
    }
    planned
}

fn pass(local: &mut Local, source: &Source, now: u64) -> Plan {
    partial_pass(local, source, now, u16::MAX)
}

fn imported(source: &Source) -> Local {
    let mut local = Local::new();
    pass(&mut local, source, NOW);
    local
}

fn oldest_first(local: &Local) -> Vec<(&'static str, u64)> {
    let mut versions: Vec<_> = local.iter().map(|stored| (stored.id, stored.sequence.0)).collect();
    versions.sort_by_key(|(_, sequence)| *sequence);
    versions
}

fn written(planned: &Plan, source: &Source) -> Vec<&'static str> {
    planned.write.iter().map(|placement| source[placement.source].id).collect()
}

#[test]
fn the_order_wins_over_dates_and_large_shifts_are_reported() {
    let source =
        source(&[("a", PAST), ("b", PAST), ("null", PAST - 998), ("c", PAST + 9), ("d", NOW + HOUR)]);
    let mut local = Local::new();
    let first = pass(&mut local, &source, NOW);
    let expected = [("a", PAST), ("b", PAST + 1), ("null", PAST + 2), ("c", PAST + 9), ("d", NOW)];
    assert_eq!(oldest_first(&local), expected);
    let shifted = |placements: &[Placement]| placements.iter().map(|it| it.is_shifted).collect::<Vec<_>>();
    assert_eq!(shifted(&first.write), [false, false, true, false, true]);
    // Neither a clock that went back nor the arrival of the future date moves anything.
    for now in [NOW - HOUR, NOW + 1, NOW + 2 * HOUR] {
        assert_eq!(shifted(&plan(&source, &local, Timestamp(now)).keep), shifted(&first.write));
    }
}

#[test]
fn removing_the_oldest_of_a_tie_moves_nothing() {
    let mut local = imported(&source(&[("a", PAST), ("null", PAST), ("b", PAST)]));
    let planned = pass(&mut local, &source(&[("null", PAST), ("b", PAST)]), NOW);
    assert_eq!((planned.write.len(), planned.remove.len()), (0, 1));
    assert_eq!(oldest_first(&local), [("null", PAST + 1), ("b", PAST + 2)]);
}

#[test]
fn a_late_arrival_renumbers_only_the_versions_that_leave_no_room() {
    let mut local = imported(&source(&[("a", PAST), ("c", PAST), ("e", PAST + 2_000)]));
    let source = source(&[("a", PAST), ("b", PAST), ("c", PAST), ("d", PAST + 1_000), ("e", PAST + 2_000)]);
    let planned = pass(&mut local, &source, NOW);
    assert_eq!(written(&planned, &source), ["b", "c", "d"]);
    let replaces: Vec<bool> = planned.write.iter().map(|placement| placement.local.is_some()).collect();
    assert_eq!(replaces, [false, true, false]);
}

#[test]
fn future_versions_that_were_copied_before_a_crash_stay() {
    let source = source(&[("a", NOW + HOUR), ("b", NOW + HOUR)]);
    let mut local = Local::new();
    partial_pass(&mut local, &source, NOW, 0b01);
    pass(&mut local, &source, NOW + 5_000);
    assert_eq!(oldest_first(&local), [("a", NOW - 1), ("b", NOW)]);
}

#[test]
fn a_changed_null_version_is_rewritten() {
    for (date, content) in [(PAST, 1), (PAST + 1, 0), (PAST - HOUR, 0)] {
        let mut local = imported(&source(&[("null", PAST)]));
        pass(&mut local, &vec![Wanted { id: "null", modified: Timestamp(date), content }], NOW);
        assert_eq!(local, [Stored { id: "null", sequence: Sequence(date), content }]);
    }
}

/// Dates crowd around the epoch, a moment in the past, now, and a moment in the future.
fn sources() -> impl Strategy<Value = Source> {
    let bases = prop::sample::select(vec![0, PAST, PAST + 1_000, NOW - 4, NOW + HOUR]);
    let ids = prop::sample::subsequence(IDS.to_vec(), 0..=IDS.len()).prop_shuffle();
    (ids, prop::collection::vec((bases, 0..6_u64, 0..2_u8), IDS.len())).prop_map(|(ids, properties)| {
        let mut source = Source::new();
        for (id, (base, offset, content)) in ids.into_iter().zip(properties) {
            let content = if id == "null" { content } else { 0 };
            source.push(Wanted { id, modified: Timestamp(base + offset), content });
        }
        source
    })
}

fn assert_converged(local: &Local, source: &Source, now: u64) {
    let stored = oldest_first(local).into_iter().rev().map(|(id, _)| id);
    let ids: Vec<&str> = stored.filter(|id| source.iter().any(|wanted| wanted.id == *id)).collect();
    assert_eq!(ids, source.iter().map(|wanted| wanted.id).collect::<Vec<_>>());
    for wanted in source {
        assert!(local.iter().any(|stored| (stored.id, stored.content) == (wanted.id, wanted.content)));
    }
    let next = plan(source, local, Timestamp(now));
    assert_eq!((next.write.len(), next.keep.len()), (0, source.len()));
    assert_eq!(next.remove.len(), local.len() - source.len());
}

proptest! {
    #[test]
    fn a_pass_converges_after_any_interrupted_passes(
        earlier in prop::collection::vec((sources(), any::<u16>()), 0..4),
        source in sources(),
        done in any::<u16>(),
        step in prop::sample::select(vec![0, 1, HOUR]),
    ) {
        let (mut local, mut now) = (Local::new(), NOW);
        for (other, done) in earlier.iter().chain([&(source.clone(), done)]) {
            partial_pass(&mut local, other, now, *done);
            now += step;
        }
        let mut without_removals = local.clone();
        partial_pass(&mut without_removals, &source, now, 0xff);
        assert_converged(&without_removals, &source, now);
        pass(&mut local, &source, now);
        assert_converged(&local, &source, now);
        prop_assert_eq!(local.len(), source.len());
    }

    #[test]
    fn an_interrupted_first_pass_is_not_repeated(mut source in sources(), done in any::<u16>()) {
        source.retain(|wanted| wanted.modified.micros() < NOW - HOUR);
        let mut local = Local::new();
        partial_pass(&mut local, &source, NOW, done);
        let copied = local.len();
        prop_assert_eq!(pass(&mut local, &source, NOW + HOUR).keep.len(), copied);
        let mut previous = 0;
        for (wanted, (_, sequence)) in source.iter().rev().zip(oldest_first(&local)) {
            prop_assert_eq!(sequence, wanted.modified.micros().max(previous + 1));
            previous = sequence;
        }
    }
}
