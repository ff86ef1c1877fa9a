//! Forks (snapshots 12 to 15).

use super::{Objects, current, run_all, stored, versions};
use crate::support::import::{created, fill};
use crate::support::requests::{BUCKET, delete};
use crate::support::rows::Group;
use crate::support::snapshots::{FORK, create_fork, create_fork_as, listed, release_all, take};
use esker_index::backup::portable;
use esker_index::command::{
    ChangeJob, DiscardFork, FinishFilling, PurgeBucket, SealBucket, ShareVersions, SharedVersion, StartFork,
    StartJob,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::records::{Amount, ForkRecord, JobId, JobSpec, JobState, ManifestRecord, SnapshotRecord};
use esker_index::rows::{ReadRows as _, Rows as _};
use esker_types::BucketId;

/// A source with a full batch of objects, and its started fork.
fn started(keep_seconds: Option<u32>) -> (Group, ShareVersions) {
    let mut group = created(None, None);
    for number in 1..=ShareVersions::VERSIONS_MAX as u64 {
        group.run_unchecked(stored(&number.to_string(), number)).expect("it is stored");
    }
    group.now = group.now.plus_millis(1_000);
    create_fork(&mut group);
    fill(&mut group, StartFork { bucket: FORK, source: BUCKET, at: None, keep_seconds }).expect("it starts");
    let versions = versions(&group, BUCKET)
        .into_iter()
        .map(|entry| SharedVersion { key: entry.key, sequence: entry.sequence, has_tags: false })
        .collect();
    (group, ShareVersions { bucket: FORK, versions, author: None })
}

fn empty_source(group: &mut Group) {
    for entry in versions(group, BUCKET) {
        group.run_unchecked(delete(entry.key.as_str(), None).into()).expect("it is removed");
    }
    release_all(group);
}

fn contents(objects: Objects) -> Vec<(String, ManifestRecord)> {
    objects.into_iter().map(|(key, object)| (key, object.manifest)).collect()
}

#[test]
fn a_fork_gets_its_moment_while_the_source_is_emptied_and_then_outlives_it() {
    let (mut group, share) = started(None);
    let before = contents(current(&group, BUCKET));
    empty_source(&mut group);
    assert_eq!(group.run(SealBucket { bucket: BUCKET }.into()), Err(Refusal::BucketHasSnapshots));
    // The second time is a retry.
    for _ in 0..2 {
        fill(&mut group, share.clone()).expect("they are shared");
    }
    fill(&mut group, FinishFilling { bucket: FORK }).expect("it finishes");
    release_all(&mut group);
    assert_eq!(listed(&group).summary.kept, Amount::default());
    run_all(&mut group, [SealBucket { bucket: BUCKET }.into()]);
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}

    group.now = group.now.plus_millis(1_000_000_000);
    assert_eq!(group.run(DiscardFork { bucket: FORK }.into()), Err(Refusal::PreconditionFailed));
    assert_eq!(contents(current(&group, FORK)), before);
}

#[test]
fn an_expired_fork_is_discarded_without_harm_to_its_source() {
    let (mut group, share) = started(Some(60));
    let before = current(&group, BUCKET);
    fill(&mut group, share).expect("they are shared");
    fill(&mut group, FinishFilling { bucket: FORK }).expect("it finishes");
    assert_eq!(group.run(DiscardFork { bucket: FORK }.into()), Err(Refusal::PreconditionFailed));
    group.now = group.now.plus_millis(61_000);
    run_all(&mut group, [DiscardFork { bucket: FORK }.into()]);
    while group.run(PurgeBucket { bucket: FORK }.into()) == Ok(Done::Step(Step::More)) {}
    assert_eq!(current(&group, BUCKET), before);

    empty_source(&mut group);
    for kind in [RowKind::Fork, RowKind::Version] {
        assert!(!group.rows.iter().any(|(row, _)| row.starts_with(kind.tag())), "{kind:?}");
    }
    let garbage = group.rows.iter().filter(|(row, _)| row.starts_with(RowKind::Garbage.tag()));
    assert_eq!(garbage.count(), before.len());
}

#[test]
fn a_fork_whose_job_never_starts_releases_its_source() {
    let (mut group, _) = started(None);
    assert_eq!(listed(&group).summary.pins, 1);
    group.now = group.now.plus_millis(121_000);
    run_all(&mut group, [DiscardFork { bucket: FORK }.into()]);
    assert_eq!(listed(&group).summary.pins, 0);
}

#[test]
fn filling_forks_have_a_limit_of_their_own_and_leave_all_places_to_snapshots() {
    let mut group = created(None, None);
    for number in 0..=ForkRecord::PINS_PER_SOURCE_MAX {
        let bucket = BucketId(FORK.0 + u64::from(number));
        create_fork_as(&mut group, &format!("fork-{number}"), bucket);
        let started = fill(&mut group, StartFork { bucket, source: BUCKET, at: None, keep_seconds: None });
        let is_surplus = number == ForkRecord::PINS_PER_SOURCE_MAX;
        assert_eq!(started.err(), is_surplus.then_some(Refusal::TooManyForks), "{number}");
    }
    for number in 0..SnapshotRecord::PER_BUCKET_MAX {
        group.run_unchecked(take(&format!("s{number}"))).expect("there is room");
    }
    assert_eq!(group.run(take("surplus")), Err(Refusal::TooManySnapshots));
}

#[test]
fn only_a_day_of_pause_discards_a_fork_and_neither_an_outage_nor_a_restore() {
    let (mut group, _) = started(None);
    let (job, kind) = (JobId(1), ForkRecord::JOB_KIND.to_owned());
    let (parameters, owner, creator) = Default::default();
    let spec = JobSpec { kind, bucket: Some(FORK), parameters, owner, creator };
    run_all(&mut group, [StartJob { job, spec, secret: None }.into()]);
    let is_discarded_a_day_later = |mut group: Group| {
        group.now = group.now.plus_millis(24 * 3_600_000);
        group.run(DiscardFork { bucket: FORK }.into()).is_ok()
    };
    assert!(!is_discarded_a_day_later(group.clone()));
    let pause = ChangeJob::State { job, revision: None, state: JobState::Paused(None), creator: None };
    run_all(&mut group, [pause.into()]);
    assert!(is_discarded_a_day_later(group.clone()));

    let row = keys::job(job);
    let saved = group.rows.get(&row).expect("it is readable").expect("it is there");
    group.rows.put(row.clone(), portable(&row, saved).expect("a row").expect("it is backed up").to_vec());
    assert!(!is_discarded_a_day_later(group));
}
