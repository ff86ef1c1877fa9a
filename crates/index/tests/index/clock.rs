//! Jumps of a group's time, and their correction (lock-lifecycle 14).

use crate::support::deliveries::{QUEUE, create_queue, on_queue, queue, receive, send};
use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::requests::{BUCKET, data, delete, group_at, put, target};
use crate::support::rows::Group;
use crate::support::snapshots::{change, drop_named, listed, named, schedule, take_for};
use esker_index::clock::{ClockDoubt, GroupClock};
use esker_index::command::{
    AdjustTime, Attachments, Command, CommandBody, Discard, Governance, HoldGarbage, NewData, PutBucketLock,
    PutObject, PutRetention, QueueChange, RaiseLevel, Reclaim, SnapshotChange,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{Answer, GetGroupClock, ListFutureBuckets, ListGarbage};
use esker_index::records::{GroupRecord, OutcomeHold, Schedule};
use esker_index::{DryRun, dry_run};
use esker_types::{
    BucketLock, BucketName, DefaultRetention, FormatLevel, GroupId, RequestId, Retention, RetentionMode,
    RetentionPeriod, Timestamp, VersionId, VersionLock, VersioningState,
};
use expect_test::expect_file;
use proptest::prelude::*;
use uuid::Uuid;

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;
const YEAR: u64 = 365 * DAY;

fn clock(group: &Group) -> GroupClock {
    group.answer(&GetGroupClock)
}

fn run(group: &mut Group, body: impl Into<CommandBody>) -> Done {
    group.run(body.into()).expect("it is done")
}

/// Does what a leader does whose clock shows `reading`.
fn read_clock(group: &mut Group, reading: Timestamp, witness: Option<Timestamp>) {
    group.now = clock(group).time.max(reading);
    if let Some(adjustment) = clock(group).due(group.now, reading, witness) {
        run(group, adjustment);
        group.now = clock(group).time;
    }
}

fn skip(group: &mut Group, millis: u64) {
    let reading = group.now.plus_millis(millis);
    read_clock(group, reading, None);
}

fn confirm(group: &mut Group, time: Timestamp) {
    read_clock(group, time, Some(time));
}

fn ticking() -> Group {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    group.now = Timestamp::from_millis(50 * YEAR);
    skip(&mut group, 0);
    group
}

fn add(group: &mut Group, retention: Option<Retention>) -> VersionId {
    let attachments =
        Attachments { lock: VersionLock { retention, legal_hold: None }, ..Attachments::default() };
    match run(group, PutObject { attachments, ..put("a", NewData::Empty) }) {
        Done::Written(written) => written.shown_id.expect("the bucket keeps versions"),
        other => panic!("{other:?}"),
    }
}

/// Adds things that last some days. Returns the commands that locks refuse until then, and those that remove what expired.
fn add_perishables(group: &mut Group) -> ([CommandBody; 3], [CommandBody; 2]) {
    run(group, PutBucketLock { bucket: BUCKET, lock: BucketLock { default: None } });
    let retention = Retention { mode: RetentionMode::Compliance, until: group.now.plus_millis(DAY) };
    let version = Some(add(group, Some(retention)));
    for body in [
        take_for("locked", None, Some(86_400)),
        take_for("brief", Some(86_400), None),
        create_queue(QUEUE),
        send(1),
    ] {
        run(group, body);
    }
    let lift = PutRetention {
        target: target("a"),
        version: version.clone(),
        retention: None,
        governance: Governance::Bypassed,
    };
    (
        [lift.into(), delete("a", version).into(), drop_named("locked")],
        [change(SnapshotChange::Expire), on_queue(QueueChange::Trim)],
    )
}

fn dated(group: &Group, body: CommandBody) -> Command {
    Command {
        request: RequestId(Uuid::max()),
        deadline: group.now.plus_millis(30_000),
        proposed_at: group.now,
        body,
    }
}

#[test]
fn a_jump_ends_no_lock_and_expires_nothing_until_it_is_confirmed() {
    let mut group = ticking();
    let ((locked, expiring), before) = (add_perishables(&mut group), group.now);
    let left = |group: &Group| (listed(group).snapshots.len(), queue(group).expect("it exists").messages);
    // A confirmation of another time counts for nothing.
    read_clock(&mut group, before.plus_millis(YEAR), Some(before));
    assert_eq!(clock(&group).doubt(group.now), Some(ClockDoubt::Jumped(YEAR / 1000)));
    locked.iter().for_each(|body| assert!(group.run(body.clone()).is_err(), "{body:?}"));
    expiring.iter().for_each(|body| _ = run(&mut group, body.clone()));
    assert_eq!(left(&group), (2, 1));

    confirm(&mut group, before.plus_millis(YEAR));
    locked.into_iter().chain(expiring).for_each(|body| _ = run(&mut group, body));
    assert_eq!(left(&group), (0, 0));
}

#[test]
fn a_dry_run_finds_what_depends_on_a_future_time_at_a_released_level() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
    let ((locked, expiring), real) = (add_perishables(&mut group), group.now);
    group.now = real.plus_millis(YEAR);
    let verdict =
        |body, reading| dry_run(&group.rows, group.id, &dated(&group, body), reading).expect("it reads");
    assert_eq!(verdict(put("b", NewData::Empty).into(), real), DryRun::Safe);
    for body in locked {
        assert!(matches!(verdict(body.clone(), real), DryRun::Refused(_)), "{body:?}");
        assert_eq!(verdict(body, real.plus_millis(DAY)), DryRun::Safe);
    }
    assert_eq!(expiring.map(|body| verdict(body, real)), [DryRun::Premature, DryRun::Premature]);
}

#[test]
fn downtime_confirms_itself_and_a_lock_set_meanwhile_lasts_its_full_time() {
    let mut group = ticking();
    let default =
        Some(DefaultRetention { mode: RetentionMode::Compliance, period: RetentionPeriod::Days(5) });
    run(&mut group, PutBucketLock { bucket: BUCKET, lock: BucketLock { default } });
    skip(&mut group, 3 * DAY);
    let removal = delete("a", Some(add(&mut group, None)));
    for hours in 0..5 * 24 {
        assert_eq!(clock(&group).doubt(group.now).is_some(), hours < 3 * 24, "{hours}");
        assert_eq!(group.run(removal.clone().into()), Err(Refusal::VersionLocked));
        skip(&mut group, HOUR);
    }
    skip(&mut group, HOUR);
    run(&mut group, removal);
}

#[test]
fn default_retention_counts_from_the_corrected_time_in_a_bucket_with_future_dates() {
    let mut group = ticking();
    let default =
        Some(DefaultRetention { mode: RetentionMode::Compliance, period: RetentionPeriod::Days(1) });
    run(&mut group, PutBucketLock { bucket: BUCKET, lock: BucketLock { default } });
    let real = group.now;
    skip(&mut group, YEAR);
    add(&mut group, None);
    read_clock(&mut group, real, None);
    let removal = delete("a", Some(add(&mut group, None)));
    for hours in [12, 11, 2] {
        assert_eq!(group.run(removal.clone().into()), Err(Refusal::VersionLocked));
        skip(&mut group, hours * HOUR);
    }
    run(&mut group, removal);
}

#[test]
fn no_command_from_before_a_correction_applies_after_it() {
    let mut group = ticking();
    let (real, applied) = (group.now, dated(&group, put("a", NewData::Empty).into()));
    let first = group.apply(&applied).expect("it is done");
    skip(&mut group, YEAR);
    let in_flight = dated(&group, put("b", NewData::Empty).into());
    read_clock(&mut group, real, None);
    assert_eq!(group.apply(&applied), Ok(first));
    assert_eq!(group.apply(&in_flight), Err(Refusal::DeadlineTooLate));
    assert_eq!(clock(&group).doubt(real), None);
}

#[test]
fn a_clock_in_the_past_sets_nothing_back() {
    let mut group = ticking();
    for jump in [0, YEAR] {
        skip(&mut group, jump);
        let before = clock(&group);
        run(&mut group, AdjustTime::Retract(Timestamp::from_millis(49 * YEAR)));
        assert_eq!(clock(&group), before);
    }
}

/// Returns the snapshots that are left afterwards.
fn take_scheduled(group: &mut Group, name: &str) -> Vec<String> {
    let slot = listed(group).schedules[0].1.open_slot(group.now).expect("a snapshot is due");
    run(group, change(SnapshotChange::TakeScheduled { schedule: named("often"), slot, name: named(name) }));
    run(group, change(SnapshotChange::Expire));
    let mut names: Vec<_> = listed(group).snapshots.iter().map(|(name, ..)| name.to_string()).collect();
    names.sort();
    names
}

// snapshots 6
#[test]
fn neither_jumps_nor_their_correction_displace_a_scheduled_snapshot_early() {
    let mut group = ticking();
    let (real, daily) = (group.now, Schedule { every_seconds: 86_400, count: 1, lock_seconds: None });
    let (name, schedule) = (named("often"), Some(daily));
    run(&mut group, change(SnapshotChange::Schedule { name, schedule, may_drop: false, author: None }));
    take_scheduled(&mut group, "aaa");
    skip(&mut group, YEAR);
    assert_eq!(take_scheduled(&mut group, "bbb"), ["aaa", "bbb"]);
    skip(&mut group, YEAR);
    assert_eq!(take_scheduled(&mut group, "ccc"), ["aaa", "ccc"]);
    read_clock(&mut group, real, None);
    skip(&mut group, HOUR);
    assert_eq!(take_scheduled(&mut group, "ddd"), ["aaa", "ddd"]);
    (0..2).for_each(|_| skip(&mut group, DAY / 2));
    assert_eq!(take_scheduled(&mut group, "eee"), ["eee"]);
}

// snapshots 6
#[test]
fn a_schedule_keeps_rotating_during_a_jump() {
    let mut group = ticking();
    run(&mut group, schedule("often", 1, false));
    take_scheduled(&mut group, "aaa");
    skip(&mut group, YEAR);
    take_scheduled(&mut group, "bbb");
    skip(&mut group, HOUR);
    assert_eq!(take_scheduled(&mut group, "ccc"), ["ccc"]);
}

#[test]
fn upkeep_does_not_wait_for_an_abandoned_time() {
    let mut group = ticking();
    let real = group.now;
    skip(&mut group, YEAR);
    run(&mut group, HoldGarbage { holder: 1 });
    run(&mut group, Discard { data: vec![(data(1), 5)] });
    for body in [schedule("often", 1, false), create_queue(QUEUE), send(1)] {
        run(&mut group, body);
    }
    take_scheduled(&mut group, "future");

    confirm(&mut group, real);
    skip(&mut group, HOUR + HoldGarbage::LIFETIME_MILLIS);
    let entry = group.answer(&ListGarbage { before: group.now, limit: 1 })[0].entry;
    run(&mut group, Reclaim { entry, reclaimed: 0 });
    take_scheduled(&mut group, "present");
    assert_eq!(group.run(drop_named("future")), Err(Refusal::NoSuchSnapshot));
    run(&mut group, drop_named("present"));
    run(&mut group, send(1));
    assert!(matches!(run(&mut group, receive(1)), Done::Received(receipts) if receipts.len() == 1));
}

/// Steps the clock under a running leader, whose adjustment is logged twice.
fn step(group: &mut Group, millis: u64) {
    let measured = group.now;
    group.now = measured.plus_millis(millis);
    let doubt = clock(group).due_by_measure(group.now, measured).expect("it is a jump");
    let logged = dated(group, doubt.into());
    assert_eq!(Command::decode(logged.encode()), Ok(logged));
    run(group, doubt);
    run(group, doubt);
}

#[test]
fn measured_jumps_count_only_twenty_hours_after_the_last() {
    let mut group = ticking();
    for jumps in 1..=3 {
        step(&mut group, HOUR);
        skip(&mut group, 19 * HOUR);
        assert_eq!(clock(&group).doubt(group.now), Some(ClockDoubt::Jumped(jumps * 3600)));
    }
    skip(&mut group, HOUR);
    assert_eq!(clock(&group).doubt(group.now), None);
}

#[test]
fn a_measured_jump_is_confirmed_neither_by_a_group_that_missed_it_nor_by_a_partial_correction() {
    let mut group = ticking();
    let before = clock(&group);
    step(&mut group, HOUR / 4);
    assert_eq!(before.witness_for(clock(&group)), None);
    assert_eq!(before.advanced(group.now).witness_for(clock(&group)), Some(group.now));
    step(&mut group, 10 * HOUR);
    read_clock(&mut group, before.time.plus_millis(5 * HOUR), None);
    assert_eq!(clock(&group).expiry_time(), before.time);
}

fn founded(at: Timestamp) -> Group {
    let mut group = Group::new(GroupId(1));
    group.now = at;
    run(&mut group, RaiseLevel { level: FormatLevel::Six });
    skip(&mut group, 0);
    group
}

/// Does what both leaders do while the clocks show `reading`, until nothing is due. Returns the time that they agree on.
fn follow(further: &mut Group, directory: &mut Group, reading: Timestamp) -> Timestamp {
    for _ in 0..5 {
        read_clock(directory, reading, None);
        let (theirs, now) = (clock(directory), directory.now);
        further.now = further.now.max(now);
        if let Some(due) = theirs.due_to_catch_up(now, reading, further.now) {
            run(directory, due);
        } else if let Some(due) = clock(further).due_to_follow(further.now, theirs, now, reading) {
            run(further, due);
            further.now = clock(further).time;
            assert!(further.now >= now, "its next command would be a jump that nobody measures");
        } else {
            assert_eq!(further.now, now);
            return now;
        }
    }
    panic!("the groups are adjusted again and again");
}

#[test]
fn confirming_the_clock_confirms_no_lead() {
    let mut group = ticking();
    let real = group.now;
    step(&mut group, HOUR);
    confirm(&mut group, real);
    assert_eq!(clock(&group).expiry_time(), real);
    // The clock reaches the logged time of an idle group, while its leader's has gone on at half speed.
    let (reading, date) = (real.plus_millis(HOUR), real.plus_millis(HOUR + HOUR / 2));
    assert_eq!(clock(&group).due(date, reading, Some(reading)), None);
}

#[test]
fn a_further_group_doubts_what_group_0_doubts_whenever_it_was_founded() {
    for (age, jump) in [(0, YEAR), (HOUR, 0), (YEAR, 0)] {
        let mut directory = ticking();
        let real = directory.now;
        step(&mut directory, HOUR);
        let (doubting, reading) = (clock(&directory), directory.now);
        let mut further = founded(real.plus_millis(age));
        skip(&mut further, jump);
        let now = follow(&mut further, &mut directory, reading);
        assert_eq!(clock(&further).expiry_time(), real);

        confirm(&mut directory, reading);
        follow(&mut further, &mut directory, reading);
        // A new leader's replica of group 0 may lack the confirmation for a while.
        let stale = clock(&further).due_to_follow(now, doubting, now, reading).expect("it doubts again");
        run(&mut further, stale);
        follow(&mut further, &mut directory, reading);
        assert_eq!(clock(&further).expiry_time(), now);
    }
}

#[test]
fn a_further_group_that_is_far_ahead_of_the_clock_is_set_back() {
    const MINUTE: u64 = 60_000;
    // The steps that the two groups logged, and how far the further group's leader has gone on since.
    for (directory_step, further_step, unlogged, lead_left) in [
        (90 * MINUTE, 4 * HOUR, 0, 90 * MINUTE),
        (2 * HOUR + 30_000, 2 * HOUR + 30_000, 0, MINUTE),
        (3 * HOUR, 114 * MINUTE, 12 * MINUTE, MINUTE),
        (90 * MINUTE, 3 * HOUR, 0, MINUTE),
    ] {
        let mut directory = ticking();
        let real = directory.now;
        let mut further = founded(real);
        step(&mut directory, directory_step);
        step(&mut further, further_step);
        further.now = further.now.plus_millis(unlogged);
        assert_eq!(follow(&mut further, &mut directory, real), real.plus_millis(lead_left));
        assert!(clock(&further).expiry_time() <= real.plus_millis(MINUTE));
    }
}

#[test]
fn further_groups_that_alone_logged_a_jump_apply_no_command_twice_and_share_one_margin() {
    let mut directory = ticking();
    let real = directory.now;
    for mut further in [founded(real), founded(real)] {
        let applied = dated(&further, AdjustTime::Tick.into());
        further.apply(&applied).expect("it is done");
        skip(&mut further, YEAR);
        (0..2).for_each(|_| skip(&mut further, HOUR));
        let now = follow(&mut further, &mut directory, real);
        assert_eq!(now, real.plus_millis(Command::LIFETIME_MILLIS_MAX));
        assert_eq!(further.apply(&applied), Err(Refusal::Expired), "its outcome was forgotten");
    }
}

#[test]
fn group_0_catches_up_with_a_lead_that_is_not_set_back_and_doubts_a_long_one() {
    let mut group = ticking();
    let real = group.now;
    for lead in [1_000, 3 * HOUR] {
        assert_eq!(clock(&group).due_to_catch_up(real, real, real.plus_millis(lead)), None);
    }
    let (past, ahead) = (Timestamp::from_millis(49 * YEAR), real.plus_millis(HOUR));
    assert_eq!(clock(&group).due_to_catch_up(real, past, ahead), Some(AdjustTime::CatchUp(ahead)));
    for lead in [20_000, HOUR] {
        let due =
            clock(&group).due_to_catch_up(group.now, real, real.plus_millis(lead)).expect("it is behind");
        run(&mut group, due);
        group.now = clock(&group).time;
        assert_eq!(group.now, real.plus_millis(lead));
        assert_eq!(clock(&group).expiry_time(), real.plus_millis(20_000));
    }
    let before = clock(&group);
    for stale in [real, real.plus_millis(YEAR)] {
        run(&mut group, AdjustTime::CatchUp(stale));
        assert_eq!(clock(&group), before);
    }
}

fn outcomes(group: &Group) -> usize {
    group.rows.iter().filter(|(key, _)| key.starts_with(RowKind::Outcome.tag())).count()
}

#[test]
fn a_further_group_that_alone_logged_a_jump_keeps_its_outcomes_while_group_0_leads_the_clock() {
    let mut directory = ticking();
    let real = directory.now;
    step(&mut directory, HOUR);
    let mut further = founded(directory.now);
    let applied = dated(&further, AdjustTime::Tick.into());
    further.apply(&applied).expect("it is done");
    skip(&mut further, YEAR);
    assert!(follow(&mut further, &mut directory, real) < applied.deadline);
    assert!(further.rows.iter().any(|(key, _)| *key == keys::outcome(applied.deadline, applied.request)));
}

#[test]
fn a_jump_holds_only_the_outcomes_that_it_skipped_and_only_for_a_while() {
    let mut group = ticking();
    // More than one command forgets.
    (0..40).for_each(|_| _ = add(&mut group, None));
    let skipped = outcomes(&group);
    skip(&mut group, YEAR);
    for minutes in (2..=12).step_by(2) {
        skip(&mut group, 120_000);
        (0..3).for_each(|_| _ = add(&mut group, None));
        assert_eq!(outcomes(&group), if minutes < 10 { skipped + 3 } else { 3 }, "{minutes}");
    }
}

proptest! {
    /// Each step takes a second. It sets the clock, puts a version, and retries all earlier puts.
    #[test]
    fn no_retry_applies_twice_however_often_the_clock_jumps_and_is_corrected(
        errors in prop::collection::vec(prop::sample::select(&[0, 0, HOUR, 3 * HOUR, YEAR, 2 * YEAR][..]), 1..12),
    ) {
        let mut group = ticking();
        skip(&mut group, HOUR);
        let (mut real, mut puts) = (group.now, Vec::<(Command, Done)>::new());
        for (number, error) in (1..).zip(errors) {
            real = real.plus_millis(1_000);
            let (measured, reading) = (group.now.plus_millis(1_000), real.plus_millis(error));
            if let Some(doubt) = clock(&group).due_by_measure(reading, measured) {
                group.now = reading;
                run(&mut group, doubt);
            }
            read_clock(&mut group, reading, None);
            let request = RequestId(Uuid::from_u128(u128::MAX - number));
            let new = Command { request, ..dated(&group, put("a", NewData::Empty).into()) };
            puts.extend(group.apply(&new).map(|done| (new, done)));
            for (command, first) in &puts {
                match group.apply(&Command { proposed_at: group.now, ..command.clone() }) {
                    Ok(again) => prop_assert_eq!(&again, first),
                    Err(refusal) => prop_assert!(refusal.is_untimely()),
                }
            }
        }
        (0..4).for_each(|_| skip(&mut group, HOUR));
        let passed = keys::outcomes_from(Timestamp(0))..keys::outcomes_from(group.now);
        prop_assert!(!group.rows.iter().any(|(key, _)| passed.contains(&key.to_vec())));
    }

    #[test]
    fn whatever_years_the_clock_shows_expiry_keeps_to_real_time_and_the_right_clock_heals(
        steps in prop::collection::vec((0..10 * HOUR, 0..4u64), 1..12),
    ) {
        let mut group = ticking();
        let mut real = group.now;
        for (passed, years_ahead) in steps {
            real = real.plus_millis(passed);
            read_clock(&mut group, real.plus_millis(years_ahead * YEAR), None);
            prop_assert!(clock(&group).expiry_time() <= real.plus_millis(Command::LIFETIME_MILLIS_MAX));
            prop_assert!(clock(&group).time <= real.plus_millis(years_ahead * YEAR + Command::LIFETIME_MILLIS_MAX));
        }
    }
}

#[test]
fn the_bytes_of_clocks_are_golden() {
    let mut group = ticking();
    skip(&mut group, 2 * YEAR);
    read_clock(&mut group, Timestamp::from_millis(51 * YEAR), None);
    let (level, clock) = (FormatLevel::Six, clock(&group));
    let record =
        GroupRecord { time: clock.time, level, clock_history: clock.history, ..GroupRecord::default() };
    let name = BucketName::parse("abc").expect("a valid name");
    let all = [
        ("command: tick", command(AdjustTime::Tick.into())),
        ("command: retract", command(AdjustTime::Retract(Timestamp(5)).into())),
        ("command: confirm", command(AdjustTime::Confirm(Timestamp(6)).into())),
        ("record: group", record_at(level, record)),
        ("query: clock", query(GetGroupClock)),
        ("answer: clock", answer_at(level, Answer::GetGroupClock(clock))),
        ("command: doubt", command(AdjustTime::Doubt(Timestamp(7)).into())),
        ("query: future buckets", query(ListFutureBuckets { limit: 4 })),
        ("answer: future buckets", answer_at(level, Answer::ListFutureBuckets(vec![name]))),
        ("command: catch up", command(AdjustTime::CatchUp(Timestamp(8)).into())),
        (
            "record: hold on outcomes",
            record_at(level, OutcomeHold { from: Timestamp(9), to: Timestamp(10), until: Timestamp(11) }),
        ),
    ];
    pinned(&all, &expect_file!["../golden/level-6-clock.txt"]);
}
