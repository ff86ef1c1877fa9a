//! Stored jobs: a step's effect and cursor commit together, and only for the revision that it was planned from.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{BUCKET, group_at, put, target, version};
use crate::support::rows::Group;
use esker_index::backup::portable;
use esker_index::command::{
    AdjustTime, ChangeJob, CommandBody, Expected, Guard, JobStep, KeyRemovals, NewData, PurgeBucket,
    RemoveVersions, SealBucket, StartJob, StepEnd, VersionRemoval,
};
use esker_index::keys;
use esker_index::outcome::{Done, Outcome, OutcomeRecord, Refusal, Step};
use esker_index::query::{Answer, GetJob, ListJobs, QuerySpec as _};
use esker_index::records::{JobFailure, JobId, JobRecord, JobSpec, JobState, Record as _};
use esker_types::{BucketId, FormatLevel, Sequence, Timestamp, VersioningState};
use expect_test::expect_file;

const JOB: JobId = JobId(7);

fn spec(owner: &str) -> JobSpec {
    JobSpec {
        kind: "k".into(),
        bucket: Some(BUCKET),
        parameters: "p".into(),
        owner: owner.into(),
        creator: "c".into(),
    }
}

fn start(group: &mut Group, id: u32, owner: &str) -> Outcome {
    group.run(StartJob { job: JobId(id), spec: spec(owner), secret: None }.into())
}

fn started() -> Group {
    let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
    start(&mut group, JOB.0, "o").expect("it starts");
    group
}

fn job(group: &Group) -> JobRecord {
    GetJob { job: JOB }.answer(&group.rows).expect("rows can be read").expect("it exists")
}

fn step(revision: u64, next: Option<&str>) -> JobStep {
    let end = StepEnd { next: next.map(str::to_owned), failures: Vec::new() };
    JobStep { job: JOB, revision, changed: 1, end: Some(end) }
}

fn write(group: &mut Group, key: &str, step: JobStep) -> Outcome {
    group.run(CommandBody::from(put(key, NewData::Empty)).with(Guard::Job(step)))
}

fn set(group: &mut Group, job: JobId, state: JobState) -> Outcome {
    group.run(ChangeJob::State { job, revision: None, state, creator: None }.into())
}

#[test]
fn a_step_takes_effect_once_and_together_with_its_cursor() {
    let mut group = started();
    write(&mut group, "a", JobStep { end: None, ..step(0, None) }).expect("the revision stays");
    write(&mut group, "b", step(0, Some("b"))).expect("it is the first");
    assert_eq!(write(&mut group, "c", step(0, Some("c"))), Err(Refusal::JobChanged));
    assert!(version(&group, "c", None).found.is_none());

    let mut refused = put("d", NewData::Empty);
    refused.target.bucket = BucketId(9);
    let refused = CommandBody::from(refused).with(Guard::Job(step(1, Some("d"))));
    assert_eq!(group.run(refused), Err(Refusal::NoSuchBucket));
    let now = job(&group);
    assert_eq!((now.revision, &*now.cursor, now.changed), (1, "b", 2));

    write(&mut group, "e", step(1, None)).expect("it is the last");
    assert_eq!(job(&group).state, JobState::Done);
    assert_eq!(set(&mut group, JOB, JobState::Running), Err(Refusal::JobChanged));
    assert_eq!(start(&mut group, JOB.0, "o"), Err(Refusal::JobChanged));
}

#[test]
fn a_command_from_before_a_pause_is_refused_even_after_the_job_resumes() {
    let mut group = started();
    set(&mut group, JOB, JobState::Paused(None)).expect("it was running");
    assert_eq!(write(&mut group, "a", step(1, Some("a"))), Err(Refusal::JobChanged));
    assert_eq!(group.run(ChangeJob::Renew(JOB).into()), Err(Refusal::JobChanged));
    set(&mut group, JOB, JobState::Running).expect("it was paused");
    assert_eq!(write(&mut group, "a", step(0, Some("a"))), Err(Refusal::JobChanged));
    write(&mut group, "a", step(2, Some("a"))).expect("it was planned anew");
}

#[test]
fn items_that_a_command_refuses_are_not_counted() {
    let mut group = started();
    group.run(put("a", NewData::Empty).into()).expect("it is stored");
    let found = version(&group, "a", None).found.expect("it exists");
    let removal = |sequence| VersionRemoval { sequence, expected: Expected::Id(found.record.id.clone()) };
    let versions = vec![removal(found.sequence), removal(Sequence(99))];
    let keys = vec![KeyRemovals { key: target("a").key, retained: Vec::new(), versions }];
    let remove = CommandBody::from(RemoveVersions { bucket: BUCKET, keys });
    group.run(remove.with(Guard::Job(JobStep { changed: 2, ..step(0, None) }))).expect("it is applied");
    assert_eq!(job(&group).changed, 1);
}

#[test]
fn failures_are_all_counted_but_only_a_few_are_named() {
    let mut group = started();
    let failures = (0..1_000).map(|item| (item.to_string(), (item / 100).to_string())).collect();
    let end = Some(StepEnd { next: None, failures });
    group.run(ChangeJob::Step(JobStep { end, ..step(0, None) }).into()).expect("it is applied");
    let done = job(&group);
    assert_eq!(done.failed, 1_000);
    let named: Vec<_> = done.failures.iter().map(|failure| (failure.count, failure.items.len())).collect();
    assert_eq!(named, [vec![(100, 20)], vec![(100, 5); 7]].concat());
}

#[test]
fn unfinished_jobs_are_limited_and_ended_ones_expire() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
    let count =
        |group: &Group| ListJobs { with_ended: true }.answer(&group.rows).expect("rows can be read").len();
    for round in [0, 1_000] {
        for id in 0..128 {
            start(&mut group, round + id, &(id / 16).to_string()).expect("there is room");
            if id % 16 == 15 {
                assert_eq!(start(&mut group, 999, &(id / 16).to_string()), Err(Refusal::QuotaExceeded));
            }
        }
        assert_eq!(start(&mut group, 999, "another"), Err(Refusal::QuotaExceeded));
        for id in 0..128 {
            group.now = group.now.plus_millis(1);
            set(&mut group, JobId(round + id), JobState::Cancelled).expect("it was running");
        }
    }
    assert_eq!(count(&group), JobRecord::ENDED_MAX);
    assert_eq!(GetJob { job: JobId(0) }.answer(&group.rows).expect("rows can be read"), None);
    group.now = group.now.plus_millis(31 * 86_400_000);
    start(&mut group, 999, "o").expect("there is room");
    set(&mut group, JobId(999), JobState::Cancelled).expect("it was running");
    assert_eq!(count(&group), 1);
}

#[test]
fn an_ended_job_outlasts_a_jump_of_the_clock_until_it_is_confirmed() {
    let mut group = group_at(FormatLevel::Six, VersioningState::Enabled);
    group.run(AdjustTime::Tick.into()).expect("jumps are detected from now on");
    let end = |group: &mut Group, id| {
        start(group, id, "o").expect("there is room");
        set(group, JobId(id), JobState::Cancelled).expect("it was running");
        group.answer(&ListJobs { with_ended: true }).iter().map(|job| job.id.0).collect::<Vec<_>>()
    };
    assert_eq!(end(&mut group, 1), [1]);
    group.now = group.now.plus_millis(31 * 86_400_000);
    assert_eq!(end(&mut group, 2), [1, 2]);
    let confirm = AdjustTime::Confirm(group.now);
    group.run(confirm.into()).expect("it is applied");
    assert_eq!(end(&mut group, 3), [2, 3]);
}

#[test]
fn removing_a_bucket_cancels_its_jobs() {
    let mut group = started();
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    assert_eq!(start(&mut group, 8, "o"), Err(Refusal::NoSuchBucket));
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}
    assert_eq!(job(&group).state, JobState::Cancelled);
}

#[test]
fn a_backup_has_running_jobs_paused() {
    let running = job(&started());
    let row = portable(&keys::job(JOB), running.encode(FormatLevel::Five).into()).expect("it is known");
    let restored = JobRecord::decode(row.expect("it is kept")).expect("it is a job");
    assert!(matches!(restored.state, JobState::Paused(Some(_))), "{restored:?}");
    assert_eq!(JobRecord { state: JobState::Running, ..restored }, running);
}

#[test]
fn jobs_need_level_5() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    assert_eq!(start(&mut group, JOB.0, "o"), Err(Refusal::Malformed));
    assert_eq!(write(&mut group, "a", step(0, None)), Err(Refusal::Malformed));
}

// import 1
#[test]
fn a_secret_is_kept_until_its_job_ends_in_any_way() {
    let ends: [fn(&mut Group) -> Outcome; 3] = [
        |group| group.run(ChangeJob::Step(step(2, None)).into()),
        |group| set(group, JOB, JobState::Cancelled),
        |group| {
            group.run(SealBucket { bucket: BUCKET }.into())?;
            while group.run(PurgeBucket { bucket: BUCKET }.into())? == Done::Step(Step::More) {}
            Ok(Done::Nothing)
        },
    ];
    let start = |length| StartJob { job: JOB, spec: spec("o"), secret: Some(vec![7; length].into()) };
    for end in ends {
        let mut group = group_at(FormatLevel::Five, VersioningState::Enabled);
        assert_eq!(group.run(start(JobRecord::SECRET_BYTES_MAX + 1).into()), Err(Refusal::Malformed));
        group.run(start(JobRecord::SECRET_BYTES_MAX).into()).expect("it starts");
        set(&mut group, JOB, JobState::Paused(None)).expect("it was running");
        set(&mut group, JOB, JobState::Running).expect("it was paused");
        assert_eq!(job(&group).secret, start(JobRecord::SECRET_BYTES_MAX).secret);
        end(&mut group).expect("it ends");
        assert_eq!((job(&group).state.has_ended(), job(&group).secret), (true, None));
    }
}

#[test]
fn the_bytes_of_jobs_are_golden() {
    let (level, state) = (FormatLevel::Five, JobState::Paused(Some("why".into())));
    let record = JobRecord {
        id: JOB,
        spec: spec("o"),
        state: state.clone(),
        revision: 2,
        created: Timestamp(3),
        updated: Timestamp(4),
        cursor: "at".into(),
        changed: 5,
        failed: 6,
        failures: vec![JobFailure { reason: "r".into(), count: 6, items: vec!["i".into()] }],
        secret: None,
    };
    let end = Some(StepEnd { next: Some("n".into()), failures: vec![("i".into(), "r".into())] });
    let removal = CommandBody::from(RemoveVersions { bucket: BUCKET, keys: Vec::new() });
    let set_state =
        |state| ChangeJob::State { job: JOB, revision: Some(2), state, creator: Some("c".into()) };
    let all = [
        ("start", golden::command(StartJob { job: JOB, spec: spec("o"), secret: None }.into())),
        ("step", golden::command(ChangeJob::Step(JobStep { end, ..step(2, None) }).into())),
        ("guard", golden::command(removal.with(Guard::Job(JobStep { end: None, ..step(2, None) })))),
        ("renew", golden::command(ChangeJob::Renew(JOB).into())),
        ("pause", golden::command(set_state(state).into())),
        ("resume", golden::command(set_state(JobState::Running).into())),
        ("cancel", golden::command(set_state(JobState::Cancelled).into())),
        ("refusal", record_at(level, OutcomeRecord(Err(Refusal::JobChanged)))),
        ("row keys", [keys::job(JOB), keys::ended_job(JOB)].concat()),
        ("row", record_at(level, record.clone())),
        ("query: list", golden::query(ListJobs { with_ended: true })),
        ("query: get", golden::query(GetJob { job: JOB })),
        (
            "answer: list",
            golden::answer_at(level, Answer::ListJobs(vec![JobRecord { state: JobState::Done, ..record }])),
        ),
        ("answer: get", golden::answer_at(level, Answer::GetJob(None))),
    ];
    pinned(&all, &expect_file!["../golden/level-5-jobs.txt"]);
}
