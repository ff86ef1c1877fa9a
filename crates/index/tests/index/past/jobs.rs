//! Undo jobs (undo 11 to 14), and what decides how far the past reaches (undo 3, 4).

use super::*;
use esker_index::command::{
    ExpireObjects, PurgeBucket, PutHistory, SealBucket, SetUndoState, StartUndo, UndoBatch,
};
use esker_index::query::{GetNextBatch, ListRunningUndos, ListUndoJobs, NextBatch};
use esker_index::records::{UndoGoal, UndoJob, UndoSpec, UndoState};
use esker_index::rows::ReadRows as _;

fn bucket() -> Bucket {
    Bucket::at_level(FormatLevel::Four, VersioningState::Enabled)
}

impl Bucket {
    fn jobs(&self) -> Vec<UndoJob> {
        self.ask(&ListUndoJobs { bucket: BUCKET, job: None })
    }

    fn start(&mut self, prefix: &str, goal: UndoGoal) -> Result<u64, Refusal> {
        self.start_as("anna", prefix, goal)
    }

    fn start_as(&mut self, owner: &str, prefix: &str, goal: UndoGoal) -> Result<u64, Refusal> {
        let (prefix, base) = (prefix.to_owned(), self.sequence());
        let spec = UndoSpec { prefix, goal, base, planned: None, creator: format!("{owner}\n{{}}").into() };
        match self.run(StartUndo { bucket: BUCKET, spec }.into())? {
            Done::UndoStarted { job } => Ok(job),
            other => panic!("{other:?}"),
        }
    }

    /// The next batch, of two keys at most so that jobs take several.
    fn batch(&self, job: u64) -> Option<CommandBody> {
        let batch = self.ask(&GetNextBatch { bucket: BUCKET, job });
        let NextBatch { job: UndoJob { revision, .. }, keys, next } = *batch?;
        let planned = keys.expect("the past is known");
        let next = planned.get(1).map(|last| last.key.to_string()).or(next);
        let planned = planned.into_iter().take(2).map(|key| {
            let restored = key.source.map(|source| source.sequence);
            (UndoneKey { key: key.key, expected: key.expected, restored }, key.effect)
        });
        let (keys, effects) = planned.unzip();
        let undo = UndoKeys { bucket: BUCKET, keys, author: None, entropy: 1 };
        Some(UndoBatch { job, revision, undo, effects, next }.into())
    }

    fn finish(&mut self, job: u64) {
        while let Some(batch) = self.batch(job) {
            self.run(batch.clone()).expect("it is applied");
            assert_eq!(self.run(batch), Err(Refusal::PreconditionFailed), "a second gateway is too late");
        }
    }

    fn undo(&mut self, goal: UndoGoal) -> u64 {
        let job = self.start("", goal).expect("it starts");
        self.finish(job);
        job
    }

    fn set_state(&mut self, job: u64, state: UndoState) -> Outcome {
        self.run(SetUndoState { bucket: BUCKET, job, revision: None, state, creator: None }.into())
    }

    fn is_exact(&self, at: Sequence) -> bool {
        self.moment(Moment::Sequence(at)) == MomentAnswer::Exact(at)
    }

    fn put_at(&mut self, key: usize) -> Sequence {
        self.put(key);
        self.sequence()
    }

    /// Whether a lifecycle command did the one thing that it names.
    fn acts(&mut self, command: CommandBody) -> bool {
        let Ok(Done::Batch { outcomes }) = self.run(command) else { panic!("no batch") };
        outcomes[0].is_ok()
    }

    fn has_rows(&self, from: &[u8], to: &[u8]) -> bool {
        let mut found = false;
        let scanned = self.group.rows.scan(from, to, &mut |_, _| {
            found = true;
            std::ops::ControlFlow::Break(())
        });
        scanned.expect("rows can be read");
        found
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_job_returns_to_the_moment_and_its_reversal_to_the_base(
        steps in proptest::collection::vec(step(), 1..40),
        moment in any::<prop::sample::Index>(),
    ) {
        let mut bucket = bucket();
        steps.into_iter().for_each(|step| bucket.step(step));
        bucket.step(Step::Versioning(VersioningState::Enabled));
        let exact: Vec<Sequence> = bucket.copies.keys().copied().filter(|at| bucket.is_exact(*at)).collect();
        let (to, base, damaged) = (*moment.get(&exact), bucket.sequence(), bucket.present());
        let mut expected = objects(&bucket.copies[&to]);
        // Keys whose old version is gone stay as they are.
        for (key, etag) in expected.clone() {
            if !damaged.iter().any(|line| line.4.as_ref() == Some(&etag)) {
                expected.remove(&key);
                expected.extend(objects(&damaged).remove_entry(&key));
            }
        }
        let job = bucket.undo(UndoGoal::Exact(to));
        prop_assert_eq!(objects(&bucket.present()), expected);
        let undone = bucket.sequence();
        bucket.undo(UndoGoal::Exact(to));
        prop_assert_eq!(bucket.sequence(), undone, "a repeated undo changes nothing");
        bucket.undo(UndoGoal::Reverse { job, base });
        prop_assert_eq!(objects(&bucket.present()), objects(&damaged));
    }

    #[test]
    fn views_are_exact_or_refused_while_the_disk_is_full_at_times(
        steps in proptest::collection::vec((step(), any::<bool>()), 1..60),
    ) {
        let mut bucket = bucket();
        for (step, is_full) in steps {
            bucket.is_disk_full = is_full;
            bucket.step(step);
            prop_assert!(bucket.is_exact(bucket.sequence()));
            for (&at, copy) in bucket.copies.iter().filter(|(at, _)| bucket.is_exact(**at)) {
                let page = bucket.pages(Listed::Current, &KeyFilter::default(), 10, at);
                let listed: Vec<Line> = page.entries.iter().map(line).collect();
                prop_assert_eq!(objects(&listed), objects(copy));
            }
        }
    }

    #[test]
    fn an_incomplete_undo_brings_back_what_is_left_and_deletes_nothing(
        steps in proptest::collection::vec(step(), 1..60),
        moment in any::<prop::sample::Index>(),
    ) {
        let mut bucket = bucket();
        bucket.is_disk_full = true;
        steps.into_iter().for_each(|step| bucket.step(step));
        bucket.step(Step::Versioning(VersioningState::Enabled));
        let second = *moment.get(&bucket.seconds.keys().copied().collect::<Vec<u64>>());
        let left = bucket.present();
        let mut expected = objects(&left);
        for key in KEYS {
            let newest = left.iter().find(|line| line.0 == key && line.3.seconds() < second);
            expected.extend(newest.and_then(|line| Some((key.to_owned(), line.4.clone()?))));
        }
        bucket.undo(UndoGoal::Incomplete(Moment::Second(second)));
        prop_assert_eq!(objects(&bucket.present()), expected);
    }
}

// undo 3
#[test]
fn a_removal_on_a_full_disk_writes_no_rows_and_frees_those_that_are_of_no_use() {
    let mut bucket = bucket();
    let before = [0, 1].map(|key| bucket.put_at(key))[1];
    bucket.step(Step::Remove(0, 0));
    assert!(bucket.has_rows(b"p", b"r") && bucket.is_exact(before));
    bucket.is_disk_full = true;
    bucket.step(Step::Remove(1, 0));
    assert!(!bucket.has_rows(b"p", b"r") && !bucket.is_exact(before));
}

// undo 3
#[test]
fn the_days_of_history_count_for_later_removals_only() {
    let mut bucket = bucket();
    let remove_after = |bucket: &mut Bucket, waited: u64, days| {
        bucket.step(Step::Wait(waited * DAY_MILLIS));
        bucket
            .run(PutHistory { bucket: BUCKET, days: Some(days), is_lifecycle_paused: None }.into())
            .expect("it is set");
        let made = bucket.put_at(0);
        bucket.step(Step::Remove(0, 0));
        made
    };
    let first = remove_after(&mut bucket, 0, 90);
    let second = remove_after(&mut bucket, 89, 1);
    assert!(bucket.is_exact(first));
    let third = remove_after(&mut bucket, 2, 1);
    assert_eq!([first, second, third].map(|at| bucket.is_exact(at)), [false, false, true]);
}

#[test]
fn the_end_of_an_upgrade_is_the_first_exact_moment() {
    let mut bucket = Bucket::at_level(FormatLevel::Two, VersioningState::Enabled);
    let [earlier, last] = [0, 0].map(|key| bucket.put_at(key));
    bucket.run(RaiseLevel { level: FormatLevel::Four }.into()).expect("it is raised");
    bucket.put(0);
    assert!(bucket.is_exact(last) && !bucket.is_exact(earlier), "though all was within one second");
}

// undo 12
#[test]
fn lifecycle_leaves_what_a_job_needs_until_a_day_after_it() {
    let mut bucket = bucket();
    let [outside, old, between, damaged, newer_outside] = [0, 1, 1, 1, 0].map(|key| bucket.put_at(key));
    let remove = |key, sequence, successor| -> CommandBody {
        let versions = vec![VersionRemoval { sequence, expected: Expected::Noncurrent { successor } }];
        RemoveVersions {
            bucket: BUCKET,
            keys: vec![KeyRemovals { key: target(key).key, retained: vec![], versions }],
        }
        .into()
    };
    let job = bucket.start("b/", UndoGoal::Exact(old)).expect("it starts");
    bucket.step(Step::Wait(3 * DAY_MILLIS));
    assert!(bucket.acts(remove(0, outside, newer_outside)) && bucket.acts(remove(1, between, damaged)));
    assert!(!bucket.acts(remove(1, old, damaged)));
    assert!(
        !bucket.acts(
            ExpireObjects { bucket: BUCKET, objects: vec![(target(1).key, damaged)], entropy: 1 }.into()
        )
    );
    bucket.finish(job);
    let restored = bucket.sequence();
    bucket.step(Step::Wait(DAY_MILLIS - 1));
    assert!(!bucket.acts(remove(1, damaged, restored)), "a reversal needs it");
    bucket.step(Step::Wait(1));
    assert!(bucket.acts(remove(1, old, damaged)) && bucket.acts(remove(1, damaged, restored)));
}

// undo 14
#[test]
fn a_pause_voids_the_batch_that_is_under_way() {
    let mut bucket = bucket();
    let to = bucket.sequence();
    let base = bucket.put_at(0);
    let job = bucket.start("", UndoGoal::Exact(to)).expect("it starts");
    let batch = bucket.batch(job).expect("there is work");
    bucket.set_state(job, UndoState::Paused(None)).expect("it pauses");
    assert_eq!((bucket.run(batch), bucket.batch(job)), (Err(Refusal::PreconditionFailed), None));
    assert_eq!(bucket.start("", UndoGoal::Reverse { job, base }), Err(Refusal::PreconditionFailed));
    bucket.set_state(job, UndoState::Cancelled).expect("it ends");
    assert_eq!(bucket.set_state(job, UndoState::Running), Err(Refusal::PreconditionFailed));
    assert_eq!(bucket.sequence(), base);
}

#[test]
fn jobs_are_bounded_and_end_with_their_bucket() {
    let mut bucket = bucket();
    let goal = UndoGoal::Exact(bucket.sequence());
    bucket.start("", goal).expect("it starts, and never ends");
    bucket.put(0);
    for _ in 0..UndoJob::KEPT_MAX {
        bucket.undo(goal);
    }
    let jobs = bucket.jobs();
    assert_eq!((jobs.len(), jobs[0].id, jobs[1].id), (UndoJob::KEPT_MAX, 1, 3));
    assert!(!bucket.has_rows(b"v", b"w"), "the journal went with its job");
    bucket.put(0);
    bucket.undo(goal);
    assert!((1..UndoJob::UNFINISHED_MAX).all(|_| bucket.start("", goal).is_ok()));
    assert_eq!(bucket.start("", goal), Err(Refusal::QuotaExceeded));

    bucket.step(Step::RemoveOldest(0, 4));
    bucket.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    assert_eq!(bucket.group.answer(&ListRunningUndos), vec![]);
    while bucket.run(PurgeBucket { bucket: BUCKET }.into())
        == Ok(Done::Step(esker_index::outcome::Step::More))
    {}
    assert!(!bucket.has_rows(b"u", b"x"));
}

// undo 14
#[test]
fn from_level_5_on_one_owner_cannot_take_all_places() {
    for (level, expected) in [(FormatLevel::Four, [16, 0, 0, 0, 0]), (FormatLevel::Five, [16, 16, 16, 16, 0])]
    {
        let mut bucket = Bucket::at_level(level, VersioningState::Enabled);
        let goal = UndoGoal::Exact(bucket.sequence());
        let started = ["a", "b", "c", "d", "e"]
            .map(|owner| (0..17).filter(|_| bucket.start_as(owner, "", goal).is_ok()).count());
        assert_eq!(started, expected, "{level}");
    }
}

// undo 14
#[test]
fn from_level_5_on_the_owner_with_the_most_jobs_loses_the_oldest() {
    let mut bucket = Bucket::at_level(FormatLevel::Five, VersioningState::Enabled);
    let goal = UndoGoal::Exact(bucket.sequence());
    let mut run = |owner: &str, count: usize| {
        for _ in 0..count {
            let job = bucket.start_as(owner, "", goal).expect("it starts");
            bucket.set_state(job, UndoState::Cancelled).expect("it ends");
        }
        let jobs = bucket.jobs();
        let kept = ["a", "b", "c"]
            .map(|owner| jobs.iter().filter(|job| job.spec.owner() == owner.as_bytes()).count());
        (kept, [jobs[0].id, jobs[jobs.len().min(3) - 1].id])
    };
    assert_eq!(run("a", 2), ([2, 0, 0], [1, 2]));
    assert_eq!(run("b", 105), ([2, 100, 0], [1, 8]));
    assert_eq!(run("c", 105).0, [2, 99, 99], "the bucket is full");
}
