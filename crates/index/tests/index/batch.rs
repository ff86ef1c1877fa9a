//! Batch jobs: each task takes effect once, whoever proposes it and however often.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{BUCKET, copy, group_at, put};
use crate::support::rows::Group;
use esker_index::command::BatchChange::{self, *};
use esker_index::command::{
    AdjustTime, ChangeBatchJob, CommandBody, CreateBatchJob, Guard, NewData, RaiseLevel,
};
use esker_index::outcome::{Outcome, OutcomeRecord, Refusal};
use esker_index::query::{GetBatchJob, GetBucket, ListBatchFailures, ListBatchJobs, ListDueBatchJobs, Query};
use esker_index::records::{BatchDefinition, BatchFailure, BatchId, BatchJob, BatchProgress, BatchStatus};
use esker_index::restore::{Suspended, suspend};
use esker_types::{FormatLevel, Timestamp, VersioningState};
use expect_test::expect_file;
use proptest::prelude::*;
use std::collections::BTreeSet;

const ID: BatchId = BatchId { account: 7, number: 9 };
const DAY_MILLIS: u64 = 86_400_000;

fn create() -> CreateBatchJob {
    let tags = vec![("k".into(), "v".into())];
    let definition = BatchDefinition { document: "doc".into(), creator: "who".into(), tags };
    CreateBatchJob { id: ID, operation: "Copy".into(), description: "d".into(), priority: 3, definition }
}

fn failure() -> BatchFailure {
    BatchFailure { status: 404, code: "NoSuchKey".into(), message: "m".into() }
}

fn task(task: u64, source: &str) -> CommandBody {
    CommandBody::from(copy(source, "copy")).with(Guard::BatchTask { id: ID, task })
}

fn change(group: &mut Group, change: BatchChange) -> Outcome {
    group.run(ChangeBatchJob { id: ID, change }.into())
}

fn job(group: &Group) -> BatchJob {
    group.answer(&GetBatchJob { id: ID }).expect("it exists").0
}

fn due(group: &Group) -> Vec<BatchId> {
    group.answer(&ListDueBatchJobs { now: group.now, limit: 10 }).iter().map(|job| job.id).collect()
}

fn suspended(total: u64) -> Group {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    group.run(put("source", NewData::Inline("12345".into())).into()).expect("it is stored");
    group.run(create().into()).expect("it is created");
    change(&mut group, Lease(1)).expect("it is free");
    change(&mut group, Prepared { total, needs_confirmation: true }).expect("it was preparing");
    group
}

fn active(total: u64) -> Group {
    let mut group = suspended(total);
    change(&mut group, Confirm("go".into())).expect("it was suspended");
    change(&mut group, Lease(1)).expect("it is renewed");
    group
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    // jobs-events 25
    #[test]
    fn tasks_settle_once_in_whatever_order_they_come(tries in prop::collection::vec((0..150u64, 0..4u8), 0..300)) {
        let mut group = active(150);
        let (mut settled, mut copies) = (BTreeSet::new(), 0u64);
        // At the end the first window is filled backwards, so that it slides by its whole width.
        let rest = (0..128).rev().chain(128..150).map(|number| (number, 3));
        for (number, kind) in tries.into_iter().chain(rest) {
            let expected = match (0..150).find(|number| !settled.contains(number)) {
                None => Err(Refusal::WrongBatchStatus),
                Some(_) if settled.contains(&number) => Err(Refusal::BatchTaskSettled),
                Some(position) if number >= position + BatchProgress::WINDOW => Err(Refusal::Malformed),
                Some(_) if kind == 1 => Err(Refusal::NoSuchKey),
                Some(_) => Ok(()),
            };
            let outcome = match kind {
                0 => change(&mut group, TaskFailed(number, failure())),
                1 => group.run(task(number, "missing")),
                _ => group.run(task(number, "source")),
            };
            prop_assert_eq!(outcome.map(drop), expected);
            if expected.is_ok() {
                settled.insert(number);
                copies += u64::from(kind > 1);
            }
        }
        let bucket = group.answer(&GetBucket { bucket: BUCKET }).expect("it exists");
        let BatchJob { status, progress, .. } = job(&group);
        prop_assert_eq!((status, progress.failed, bucket.versions), (BatchStatus::Completing, 150 - copies, 1 + copies));
    }
}

#[test]
fn a_lease_keeps_others_out_until_it_ends() {
    let mut group = active(1);
    assert_eq!(change(&mut group, Lease(2)), Err(Refusal::WrongBatchStatus));
    group.now = group.now.plus_millis(BatchJob::LEASE_MILLIS);
    change(&mut group, Lease(2)).expect("it has ended");
    assert_eq!(change(&mut group, Lease(1)), Err(Refusal::WrongBatchStatus));
}

#[test]
fn a_lease_from_a_jump_of_the_clock_ends_when_the_time_is_set_back() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    group.run(create().into()).expect("it is created");
    let real = group.now;
    group.now = real.plus_millis(3 * DAY_MILLIS);
    change(&mut group, Lease(1)).expect("it is free");
    group.run(AdjustTime::Confirm(real).into()).expect("the time is set back");
    group.now = real.plus_millis(600_000);
    change(&mut group, Lease(2)).expect("the lease was misdated");
    assert_eq!(change(&mut group, Lease(1)), Err(Refusal::WrongBatchStatus));
    let lagging = Timestamp::from_millis(group.now.millis() - 5_000);
    assert!(!job(&group).is_free_for(1, lagging));
}

#[test]
fn no_task_takes_effect_before_confirmation_or_after_cancellation() {
    assert_eq!(suspended(1).run(task(0, "source")), Err(Refusal::WrongBatchStatus));
    let mut group = active(1);
    change(&mut group, Cancel(String::new())).expect("it was active");
    assert_eq!(group.run(task(0, "source")), Err(Refusal::WrongBatchStatus));
    change(&mut group, Finish(None)).expect("it was cancelling");
    assert_eq!(job(&group).status, BatchStatus::Cancelled);
}

fn restore(group: &mut Group) -> Suspended {
    let mut stopped = Suspended::default();
    suspend(&mut group.rows, &mut stopped).expect("the rows are readable");
    stopped
}

fn preparing() -> Group {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    group.run(put("source", NewData::Inline("12345".into())).into()).expect("it is stored");
    group.run(create().into()).expect("it is created");
    change(&mut group, Lease(1)).expect("it is free");
    group
}

#[test]
fn a_restored_job_awaits_confirmation_and_keeps_its_progress() {
    let mut group = preparing();
    change(&mut group, Prepared { total: 2, needs_confirmation: false }).expect("it was preparing");
    change(&mut group, Lease(1)).expect("it is renewed");
    group.run(task(0, "source")).expect("it is active");
    for _ in 0..2 {
        assert_eq!(restore(&mut group).batch_jobs, BTreeSet::from([ID]));
    }
    assert_eq!((due(&group), change(&mut group, Expire)), (vec![], Err(Refusal::WrongBatchStatus)));
    assert_eq!(group.run(task(1, "source")), Err(Refusal::WrongBatchStatus));
    change(&mut group, Confirm(String::new())).expect("it was suspended");
    assert_eq!(due(&group), [ID]);
    change(&mut group, Lease(2)).expect("the restore ended the lease");
    assert_eq!(group.run(task(0, "source")), Err(Refusal::BatchTaskSettled));
    group.run(task(1, "source")).expect("it is active");
    assert!(restore(&mut group).batch_jobs.is_empty());
    assert_eq!(job(&group).status, BatchStatus::Completing);
}

#[test]
fn a_restored_job_fails_if_its_manifest_was_not_checked() {
    let mut group = preparing();
    assert_eq!(restore(&mut group).failed_batch_jobs, BTreeSet::from([ID]));
    let BatchJob { status, failures, .. } = job(&group);
    assert_eq!((status, failures[0].code.as_str()), (BatchStatus::Failed, "StoreRestored"));
    assert!(due(&group).is_empty());
}

#[test]
fn the_queue_goes_by_priority() {
    let (mut group, other) = (active(1), BatchId { number: 10, ..ID });
    group.run(CreateBatchJob { id: other, priority: 4, ..create() }.into()).expect("it is created");
    assert_eq!(due(&group), [other, ID]);
    change(&mut group, Priority(5)).expect("it exists");
    assert_eq!(due(&group), [ID, other]);
}

// jobs-events 20
#[test]
fn a_job_that_nobody_confirms_fails_after_30_days() {
    let mut group = suspended(1);
    group.now = group.now.plus_millis(29 * DAY_MILLIS);
    assert_eq!((due(&group), change(&mut group, Expire)), (vec![], Err(Refusal::WrongBatchStatus)));
    group.now = group.now.plus_millis(2 * DAY_MILLIS);
    assert_eq!(due(&group), [ID]);
    change(&mut group, Expire).expect("it is due");
    assert_eq!(job(&group).status, BatchStatus::Failed);
}

#[test]
fn a_jump_of_the_clock_neither_fails_nor_removes_a_job_until_it_is_confirmed() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    group.run(AdjustTime::Tick.into()).expect("jumps are detected from now on");
    group.run(create().into()).expect("it is created");
    change(&mut group, Lease(1)).expect("it is free");
    change(&mut group, Prepared { total: 1, needs_confirmation: true }).expect("it was preparing");
    for status in [BatchStatus::Suspended, BatchStatus::Failed] {
        group.now = group.now.plus_millis(91 * DAY_MILLIS);
        assert_eq!(change(&mut group, Expire), Err(Refusal::WrongBatchStatus));
        assert_eq!(job(&group).status, status);
        let confirm = AdjustTime::Confirm(group.now);
        group.run(confirm.into()).expect("it is applied");
        change(&mut group, Expire).expect("it is due");
    }
    assert!(group.answer(&GetBatchJob { id: ID }).is_none());
}

// jobs-events 18, 25
#[test]
fn a_job_whose_tasks_fail_stops_and_leaves_no_row_after_90_days() {
    let mut group = active(5_000);
    for number in 0..1_000 {
        change(&mut group, TaskFailed(number, failure())).expect("it is active");
    }
    change(&mut group, Finish(None)).expect("it was failing");
    let failures = group.answer(&ListBatchFailures { id: ID, from: 0, limit: 1 });
    assert_eq!((job(&group).status, failures), (BatchStatus::Failed, None));
    for (days, rows) in [(89, 3), (2, 0)] {
        group.now = group.now.plus_millis(days * DAY_MILLIS);
        while due(&group) == [ID] {
            change(&mut group, Expire).expect("it is due");
        }
        assert_eq!(group.rows.iter().filter(|(row, _)| b"bcd".contains(&row[0])).count(), rows);
    }
}

// scale 8
#[test]
fn a_job_with_the_token_of_an_expired_one_runs_all_its_tasks_in_a_further_group() {
    let (mut directory, mut further) = (active(2), crate::groups::further());
    further.run(put("source", NewData::Inline("12345".into())).into()).expect("it is stored");
    change(&mut directory, Cancel(String::new())).expect("it was active");
    change(&mut directory, Finish(None)).expect("it was cancelling");
    let (started, expired) = (further.now, job(&directory).due().plus_millis(1));
    let mut run_both = |now| {
        further.now = now;
        [0, 1].map(|number| further.run(task(number, "source")).map(drop))
    };
    let settled = [Err(Refusal::BatchTaskSettled), Err(Refusal::BatchTaskSettled)];
    assert_eq!(run_both(started), [Ok(()), Ok(())]);
    assert_eq!(run_both(started.plus_millis(89 * DAY_MILLIS)), settled);
    assert_eq!(run_both(expired), [Ok(()), Ok(())]);
    assert_eq!(run_both(expired), settled);
}

// scale 8
#[test]
fn a_window_of_tasks_survives_a_jump_of_the_clock_and_lasts_no_longer_for_it() {
    let mut further = crate::groups::further();
    further.run(RaiseLevel { level: FormatLevel::Six }.into()).expect("the level rises");
    further.run(AdjustTime::Tick.into()).expect("jumps are detected from now on");
    further.run(put("source", NewData::Inline("12345".into())).into()).expect("it is stored");
    further.run(task(0, "source")).expect("it is new");
    let real = further.now;
    further.now = real.plus_millis(365 * DAY_MILLIS);
    assert_eq!(further.run(task(0, "source")), Err(Refusal::BatchTaskSettled));
    further.run(task(1, "source")).expect("it is new");

    further.run(AdjustTime::Retract(real).into()).expect("the time is set back");
    further.now = real.plus_millis(91 * DAY_MILLIS);
    further.run(AdjustTime::Confirm(further.now).into()).expect("it is applied");
    further.run(task(0, "source")).expect("it is that of a new job with the same token");

    further.now = further.now.plus_millis(91 * DAY_MILLIS);
    further.run(task(1, "source")).expect("it is new");
    further.run(AdjustTime::Confirm(further.now).into()).expect("the downtime is confirmed");
    assert_eq!(further.run(task(1, "source")), Err(Refusal::BatchTaskSettled));
}

#[test]
fn batch_jobs_need_level_4_and_are_golden() {
    let mut earlier = group_at(FormatLevel::Three, VersioningState::Enabled);
    assert_eq!(earlier.run(create().into()), Err(Refusal::Malformed));

    let (level, mut group) = (FormatLevel::Four, active(5));
    change(&mut group, TaskFailed(2, failure())).expect("it is active");
    change(&mut group, Fail(failure())).expect("it is active");
    let mut all = vec![("create", golden::command(create().into())), ("task", golden::command(task(1, "a")))];
    for (row, value) in group.rows.iter().filter(|(row, _)| b"bcd".contains(&row[0])) {
        all.extend([("row key", row.to_vec()), ("row value", value.to_vec())]);
    }
    let changes = [
        Lease(1),
        Prepared { total: 2, needs_confirmation: true },
        Confirm("a".into()),
        Cancel("b".into()),
        Priority(3),
        Tags(create().definition.tags),
        TaskFailed(4, failure()),
        Fail(failure()),
        Finish(Some(failure())),
        Expire,
    ];
    all.extend(changes.map(|change| ("change", golden::command(ChangeBatchJob { id: ID, change }.into()))));
    let statuses = BatchStatus::ALL.map(|(status, _)| status).to_vec();
    let queries: [Query; 4] = [
        GetBatchJob { id: ID }.into(),
        ListBatchJobs { from: ID, statuses, limit: 1 }.into(),
        ListDueBatchJobs { now: Timestamp(1), limit: 2 }.into(),
        ListBatchFailures { id: ID, from: 1, limit: 2 }.into(),
    ];
    for query in queries {
        all.extend([("query", golden::query(query.clone())), ("answer", group.answer_bytes(query))]);
    }
    let refusals = [
        Refusal::NoSuchBatchJob,
        Refusal::BatchTokenReused,
        Refusal::WrongBatchStatus,
        Refusal::BatchTaskSettled,
    ];
    all.extend(refusals.map(|refusal| ("refusal", record_at(level, OutcomeRecord(Err(refusal))))));
    pinned(&all, &expect_file!["../golden/level-4-batch.txt"]);
}
