//! The past of a bucket is exact: after every random command, each earlier moment is what a copy of the bucket says that was
//! kept then, until the past before it is forgotten (undo 2 to 9).

mod jobs;

use crate::support::requests::{self, BUCKET};
use crate::support::rows::Group;
use esker_index::command::{
    CommandBody, DeleteObject, Expected, Guard, KeyRemovals, NewData, PutObject, PutVersioning, RaiseLevel,
    RemoveVersions, Target, UndoKeys, UndoneKey, VersionRemoval,
};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{
    GetBucket, GetPastVersion, KeyFilter, ListDifferences, ListPast, ListVersions, Listed, MomentAnswer,
    PastEntry, PastError, PastPage, ResolveMoment, TypedQuery,
};
use esker_types::{
    ETag, FormatLevel, GroupId, Moment, ObjectKey, Sequence, Timestamp, VersionId, VersioningState,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

const KEYS: [&str; 5] = ["a", "b/1", "b/2", "b/c/3", "d"];
const DAY_MILLIS: u64 = 24 * 3600 * 1000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Put(usize),
    Delete(usize),
    /// A version of a key, counted from the newest.
    Remove(usize, usize),
    /// So many versions of a key with one command, oldest first.
    RemoveOldest(usize, usize),
    Versioning(VersioningState),
    Wait(u64),
}

fn step() -> impl Strategy<Value = Step> {
    let key = 0..KEYS.len();
    prop_oneof![
        6 => key.clone().prop_map(Step::Put),
        3 => key.clone().prop_map(Step::Delete),
        6 => (key.clone(), 0usize..4).prop_map(|(key, version)| Step::Remove(key, version)),
        3 => (key, 1usize..4).prop_map(|(key, count)| Step::RemoveOldest(key, count)),
        1 => prop_oneof![Just(VersioningState::Enabled), Just(VersioningState::Suspended)]
            .prop_map(Step::Versioning),
        3 => prop_oneof![Just(1), Just(400), Just(1_000), Just(5 * DAY_MILLIS)].prop_map(Step::Wait),
    ]
}

/// A version as a copy keeps it: key, sequence, id, date, tag, and whether it is the newest.
type Line = (String, Sequence, VersionId, Timestamp, Option<ETag>, bool);

fn line(entry: &PastEntry) -> Line {
    let PastEntry { entry, .. } = entry;
    let etag = entry.record.object().map(|object| object.etag.clone());
    let date = entry.record.last_modified;
    (entry.key.as_str().to_owned(), entry.sequence, entry.record.id.clone(), date, etag, entry.latest)
}

fn objects(copy: &[Line]) -> BTreeMap<String, ETag> {
    copy.iter().filter(|line| line.5).filter_map(|line| Some((line.0.clone(), line.4.clone()?))).collect()
}

struct Bucket {
    group: Group,
    /// All versions as of each sequence, as they were listed then.
    copies: BTreeMap<Sequence, Vec<Line>>,
    /// The sequence at the end of each second.
    seconds: BTreeMap<u64, Sequence>,
    written: u64,
    is_disk_full: bool,
}

fn target(key: usize) -> Target {
    Target { bucket: BUCKET, key: ObjectKey::parse(KEYS[key]).expect("a key") }
}

impl Bucket {
    fn new(versioning: VersioningState) -> Bucket {
        Bucket::at_level(FormatLevel::Three, versioning)
    }

    fn at_level(level: FormatLevel, versioning: VersioningState) -> Bucket {
        let group = Group::new(GroupId::DIRECTORY);
        let mut bucket = Bucket {
            group,
            copies: BTreeMap::new(),
            seconds: BTreeMap::new(),
            written: 0,
            is_disk_full: false,
        };
        bucket.run(RaiseLevel { level }.into()).expect("it is raised");
        bucket.run(requests::open_bucket().into()).expect("it opens");
        if versioning != VersioningState::Unversioned {
            bucket
                .run(PutVersioning { bucket: BUCKET, state: versioning, mfa_delete: None }.into())
                .expect("it is set");
        }
        bucket.keep_copy();
        bucket
    }

    fn run(&mut self, body: CommandBody) -> Outcome {
        self.group.run(if self.is_disk_full { body.with(Guard::WithoutTraces) } else { body })
    }

    fn present(&self) -> Vec<Line> {
        let query = ListVersions { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 1000 };
        let page = self.group.answer(&query).expect("it exists");
        page.entries.into_iter().map(|entry| line(&PastEntry { entry, removed: None })).collect()
    }

    fn sequence(&self) -> Sequence {
        self.group.answer(&GetBucket { bucket: BUCKET }).expect("it exists").sequence
    }

    fn keep_copy(&mut self) {
        let sequence = self.sequence();
        self.copies.insert(sequence, self.present());
        self.seconds.insert(self.group.now.seconds(), sequence);
    }

    fn put(&mut self, key: usize) -> VersionId {
        self.written += 1;
        let mut md5 = [0; 16];
        md5[..8].copy_from_slice(&self.written.to_be_bytes());
        let mut put = PutObject { entropy: 1, ..requests::put_sized(KEYS[key], 0, NewData::Empty) };
        put.object.etag = ETag::of_body(md5);
        match self.run(put.into()) {
            Ok(Done::Written(written)) => written.shown_id.unwrap_or(VersionId::Null),
            other => panic!("{other:?}"),
        }
    }

    fn delete(&mut self, key: usize, version: Option<VersionId>) {
        let delete = DeleteObject { entropy: 1, ..requests::delete(KEYS[key], version) };
        self.run(delete.into()).expect("it is deleted");
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Put(key) => drop(self.put(key)),
            Step::Delete(key) => self.delete(key, None),
            Step::Remove(key, number) => {
                let versions = self.present().into_iter().filter(|line| line.0 == KEYS[key]);
                let ids: Vec<VersionId> = versions.map(|line| line.2).collect();
                if let Some(id) = ids.get(number) {
                    self.delete(key, Some(id.clone()));
                }
            }
            Step::RemoveOldest(key, count) => {
                let lines = self.present().into_iter().rev().filter(|line| line.0 == KEYS[key]);
                let removal =
                    |line: Line| VersionRemoval { sequence: line.1, expected: Expected::Id(line.2) };
                let versions = lines.take(count).map(removal).collect();
                let removals = KeyRemovals { key: target(key).key, retained: vec![], versions };
                let remove = RemoveVersions { bucket: BUCKET, keys: vec![removals] };
                self.run(remove.into()).expect("they are removed");
            }
            Step::Versioning(state) => {
                drop(self.run(PutVersioning { bucket: BUCKET, state, mfa_delete: None }.into()));
            }
            Step::Wait(millis) => self.group.now = self.group.now.plus_millis(millis),
        }
        self.keep_copy();
    }

    fn ask<T>(&self, query: &impl TypedQuery<Answer = Option<T>>) -> T {
        self.group.answer(query).expect("the bucket exists")
    }

    fn moment(&self, moment: Moment) -> MomentAnswer {
        self.ask(&ResolveMoment { bucket: BUCKET, moment })
    }

    /// A whole list, page by page.
    fn pages(&self, listed: Listed, filter: &KeyFilter, limit: usize, at: Sequence) -> PastPage {
        let (mut all, mut after) = (PastPage::default(), None);
        loop {
            let query = ListPast { bucket: BUCKET, listed, filter: filter.clone(), after, limit, at };
            let page = self.ask(&query).expect("the past is known");
            assert!(page.entries.len() + page.common_prefixes.len() <= limit);
            all.entries.extend(page.entries);
            all.common_prefixes.extend(page.common_prefixes);
            match page.next {
                None => return all,
                next => after = next,
            }
        }
    }

    /// Returns how many of the moments are still there.
    fn agrees(&self) -> usize {
        let mut exact = 0;
        for (&at, copy) in &self.copies {
            match self.moment(Moment::Sequence(at)) {
                MomentAnswer::Exact(sequence) => assert_eq!(sequence, at),
                MomentAnswer::TooEarly(from, _) => {
                    assert!(at < from && exact == 0, "{at:?} is forgotten, but an earlier moment is not");
                    let (key, version) = (target(0).key, None);
                    let read = self.ask(&GetPastVersion { bucket: BUCKET, key, version, at });
                    assert!(matches!(read, Err(PastError::Forgotten(..))), "{read:?}");
                    continue;
                }
                other => panic!("{other:?}"),
            }
            exact += 1;
            self.is_as_it_was(at, copy);
        }
        exact
    }

    fn is_as_it_was(&self, at: Sequence, copy: &[Line]) {
        let everything = KeyFilter::default();
        let versions = |filter: &KeyFilter, limit| self.pages(Listed::Versions, filter, limit, at);
        let current = |filter: &KeyFilter, limit| self.pages(Listed::Current, filter, limit, at);
        for limit in [1, 3, 1000] {
            let listed: Vec<Line> = versions(&everything, limit).entries.iter().map(line).collect();
            assert_eq!(listed, copy, "versions as of {at:?}, {limit} at a time");
        }
        let objects: Vec<Line> = copy.iter().filter(|line| line.5 && line.4.is_some()).cloned().collect();
        let listed: Vec<Line> = current(&everything, 2).entries.iter().map(line).collect();
        assert_eq!(listed, objects, "objects as of {at:?}");

        let folders = KeyFilter { prefix: String::new(), delimiter: Some("/".into()) };
        let page = current(&folders, 1);
        let in_folder = |line: &&Line| line.0.starts_with("b/");
        assert_eq!(page.common_prefixes.len(), usize::from(objects.iter().any(|line| in_folder(&line))));
        assert_eq!(page.entries.len(), objects.iter().filter(|line| !in_folder(line)).count());

        for (key, name) in KEYS.iter().enumerate() {
            let read = |version| {
                let query = GetPastVersion { bucket: BUCKET, key: target(key).key, version, at };
                self.ask(&query).expect("the past is known").found.as_ref().map(line)
            };
            let mut versions = copy.iter().filter(|line| line.0 == *name);
            assert_eq!(read(None), versions.clone().find(|line| line.5).cloned(), "{name} at {at:?}");
            assert!(versions.all(|line| read(Some(line.2.clone())).as_ref() == Some(line)));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_earlier_moment_stays_as_it_was(steps in proptest::collection::vec(step(), 1..50)) {
        let mut bucket = Bucket::new(VersioningState::Enabled);
        for step in steps {
            bucket.step(step);
            bucket.agrees();
        }
        for (second, sequence) in &bucket.seconds {
            let moment = Moment::Second(second + 1);
            match bucket.moment(moment) {
                MomentAnswer::Exact(found) => prop_assert_eq!(found, *sequence),
                MomentAnswer::TooEarly(..) => {}
                // The second in which the last command came has not passed.
                MomentAnswer::NotYet => prop_assert!(*second >= bucket.group.now.seconds()
                    || bucket.group.summary().time.seconds() <= *second),
                other => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn differences_are_those_of_the_copies(steps in proptest::collection::vec(step(), 1..30)) {
        let mut bucket = Bucket::new(VersioningState::Enabled);
        steps.into_iter().for_each(|step| bucket.step(step));
        let (&to, last) = bucket.copies.last_key_value().expect("the present");
        let last = objects(last);
        for (&from, copy) in &bucket.copies {
            let (prefix, limit) = (String::new(), 1000);
            let query = ListDifferences { bucket: BUCKET, prefix, after: None, limit, from, to };
            let Ok(page) = bucket.ask(&query) else { continue };
            let changed = page.entries.iter().map(|difference| difference.key.as_str().to_owned());
            let first = objects(copy);
            let expected = KEYS.iter().map(|key| (*key).to_owned()).filter(|key| first.get(key) != last.get(key));
            prop_assert_eq!(changed.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
        }
    }
}

#[test]
fn removals_are_forgotten_after_35_days_and_the_past_begins_later() {
    let mut bucket = Bucket::new(VersioningState::Enabled);
    let first = bucket.put(0);
    bucket.keep_copy();
    bucket.delete(0, Some(first));
    bucket.keep_copy();
    let moments = bucket.copies.len();
    bucket.group.now = bucket.group.now.plus_millis(34 * DAY_MILLIS);
    let second = bucket.put(1);
    bucket.delete(1, Some(second));
    bucket.keep_copy();
    assert_eq!(bucket.agrees(), moments + 1, "nothing is forgotten yet");

    bucket.group.now = bucket.group.now.plus_millis(2 * DAY_MILLIS);
    let third = bucket.put(2);
    bucket.delete(2, Some(third));
    bucket.keep_copy();
    assert_eq!(bucket.agrees(), 3, "the moments since the first removal are left");
}

#[test]
fn a_bucket_that_never_kept_versions_has_no_past() {
    let mut bucket = Bucket::new(VersioningState::Unversioned);
    bucket.put(0);
    let ask = |bucket: &Bucket, at| bucket.moment(Moment::Sequence(Sequence(at)));
    assert_eq!(ask(&bucket, 1), MomentAnswer::NoPast);
    bucket.step(Step::Versioning(VersioningState::Enabled));
    assert!(matches!(ask(&bucket, 1), MomentAnswer::TooEarly(Sequence(2), _)));
    assert_eq!(ask(&bucket, 2), MomentAnswer::Exact(Sequence(2)));
    assert_eq!(ask(&bucket, 3), MomentAnswer::NotYet);
}

fn undone(group: &mut Group, key: usize, expected: Option<Sequence>, restored: Option<Sequence>) -> Outcome {
    let keys = vec![UndoneKey { key: target(key).key, expected, restored }];
    group.run(UndoKeys { bucket: BUCKET, keys, author: None, entropy: 3 }.into())
}

// undo 12, 13
#[test]
fn keys_are_taken_back_by_new_versions_unless_they_were_written_meanwhile() {
    let mut bucket = Bucket::new(VersioningState::Enabled);
    bucket.put(0);
    let old = bucket.sequence();
    bucket.put(0);
    let new = bucket.sequence();
    let skipped = |skipped| Ok(Done::Undone { skipped });
    assert_eq!(undone(&mut bucket.group, 0, Some(old), Some(old)), skipped(vec![0]), "it was written since");
    assert_eq!(undone(&mut bucket.group, 0, Some(new), Some(old)), skipped(vec![]));
    let versions = bucket.present();
    assert_eq!((versions.len(), &versions[0].4), (3, &versions[2].4), "a third one is like the first");

    let current = Some(bucket.sequence());
    assert_eq!(undone(&mut bucket.group, 0, current, None), skipped(vec![]));
    assert_eq!(bucket.present()[0].4, None, "a delete marker");
    assert_eq!(undone(&mut bucket.group, 1, None, None), skipped(vec![0]), "there is nothing to delete");
    bucket.step(Step::Versioning(VersioningState::Suspended));
    let current = Some(versions[0].1);
    assert_eq!(undone(&mut bucket.group, 0, current, Some(old)), Err(Refusal::InvalidBucketState));
}
