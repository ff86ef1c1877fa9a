//! Random histories: replaying a feed onto an earlier copy of its bucket gives the bucket as of each later sequence.

use crate::support::commands::{KEYS, command, opening};
use crate::support::feed::{add_reader, align, below, bucket_record, later, page_after, random};
use crate::support::import::versioning;
use crate::support::model::Model;
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    ChangeReader, Command, CommandBody, FeedCommand, Guard, PutBucketLock, RaiseLevel, UndoKeys, UndoneKey,
};
use esker_index::keys::{self, RowKind};
use esker_index::query::{FeedStatus, GetFeed, ReadChanges};
use esker_index::records::{
    AclRecord, Cause, ChangeRecord, ChangedVersion, Event, Position, ReaderState, Record, TagsRecord,
    VersionEvent, VersionRecord,
};
use esker_index::rows::{MemoryRows, ReadRows as _};
use esker_types::{
    BucketId, BucketLock, ETag, FormatLevel, GroupId, MfaDelete, ObjectKey, Sequence, Timestamp, VersionId,
    VersionLock, VersioningState,
};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};

const BUCKETS: [BucketId; 2] = [BucketId(1), BucketId(2)];

#[derive(Clone, Debug, PartialEq)]
struct Version {
    id: VersionId,
    date: Timestamp,
    object: Option<(u64, ETag)>,
    lock: VersionLock,
    tags: Vec<(String, String)>,
    acl: Option<Bytes>,
}

/// All of a bucket that its feed must explain.
#[derive(Clone, Debug, PartialEq)]
struct Contents {
    versioning: (VersioningState, Option<MfaDelete>),
    lock: Option<BucketLock>,
    versions: BTreeMap<(Vec<u8>, Sequence), Version>,
}

fn load<T: Record>(rows: &MemoryRows, row: &[u8]) -> Option<T> {
    rows.get(row).expect("a row").map(|value| T::decode(value).expect("a record"))
}

impl Contents {
    fn of(rows: &MemoryRows, id: BucketId) -> Contents {
        let (bucket, prefix) = (bucket_record(rows, id), keys::bucket_versions(id));
        let mut versions = BTreeMap::new();
        for (row, value) in rows.iter().filter(|(row, _)| row.starts_with(&prefix)) {
            let (key, sequence) = keys::split_version(row).expect("a key");
            let record = VersionRecord::decode(value.clone()).expect("a version");
            let tags = load::<TagsRecord>(rows, &keys::tags(id, &key, sequence));
            let version = Version {
                id: record.id.clone(),
                date: record.last_modified,
                object: record.object().map(|object| (object.size, object.etag.clone())),
                lock: record.object().map(|object| object.lock).unwrap_or_default(),
                tags: tags.map(|record| record.tags).unwrap_or_default(),
                acl: load::<AclRecord>(rows, &keys::acl(id, &key, sequence)).map(|record| record.acl),
            };
            versions.insert((key, sequence), version);
        }
        Contents { versioning: (bucket.versioning, bucket.mfa_delete), lock: bucket.lock, versions }
    }

    fn replay(&mut self, change: ChangeRecord) {
        match change.event {
            Event::Versioning(state, mfa_delete) => self.versioning = (state, mfa_delete),
            Event::Lock(lock) => self.lock = Some(lock),
            Event::Version(version, event) => self.replay_on_version(version, event, change.date),
        }
    }

    fn replay_on_version(&mut self, changed: ChangedVersion, event: VersionEvent, date: Timestamp) {
        let ChangedVersion { key, id, sequence, object, lock } = changed;
        let place = (key.as_bytes().to_vec(), sequence);
        if let VersionEvent::Added { tags, acl } = event {
            self.versions.retain(|(key, _), version| *key != place.0 || version.id != id);
            self.versions.insert(place, Version { id, date, object, lock, tags, acl });
            return;
        }
        let mut version = self.versions.remove(&place).expect("the version was added");
        assert_eq!((&version.id, &version.object), (&id, &object));
        match event {
            VersionEvent::Added { .. } | VersionEvent::Removed => return,
            VersionEvent::Tags(tags) => version.tags = tags,
            VersionEvent::Acl(acl) => version.acl = acl,
            VersionEvent::Retention => version.lock.retention = lock.retention,
            VersionEvent::LegalHold => version.lock.legal_hold = lock.legal_hold,
        }
        self.versions.insert(place, version);
    }
}

struct History {
    group: Group,
    model: Model,
    last: Option<Command>,
    /// Each bucket as of each sequence. Those in the middle of a command come from their first replay.
    copies: BTreeMap<(BucketId, Sequence), Contents>,
    /// What has happened at least once.
    met: BTreeSet<&'static str>,
}

impl History {
    fn new() -> History {
        let (group, model) = (Group::new(GroupId::DIRECTORY), Model::default());
        let mut history = History { group, model, last: None, copies: BTreeMap::new(), met: BTreeSet::new() };
        for command in opening() {
            history.model.apply(&command);
            history.group.apply(&command).expect("the opening succeeds");
        }
        history.run(RaiseLevel { level: FormatLevel::NEWEST }.into());
        history
    }

    fn run(&mut self, body: CommandBody) {
        self.apply(later(&self.model, 0, body));
    }

    fn step(&mut self, runner: &mut TestRunner) {
        let next = match below(runner, 20) {
            0..=3 => random(&self.model, &self.group.rows, runner),
            4 => later(&self.model, 1, self.undo(runner).into()),
            _ => command(&self.model, self.last.clone()).new_tree(runner).expect("a command").current(),
        };
        self.apply(next);
    }

    /// Takes two keys back to an earlier version, or to a marker.
    fn undo(&self, runner: &mut TestRunner) -> UndoKeys {
        let bucket = BUCKETS[below(runner, 2) as usize];
        let (contents, first) = (Contents::of(&self.group.rows, bucket), below(runner, 5) as usize);
        let undone = |name: &&str| {
            let places = contents.versions.keys().rev().filter(|(key, _)| key.as_slice() == name.as_bytes());
            let mut sequences = places.map(|(_, sequence)| *sequence);
            let key = ObjectKey::parse(*name).expect("a key");
            UndoneKey { key, expected: sequences.next(), restored: sequences.next() }
        };
        UndoKeys {
            bucket,
            keys: KEYS[first..first + 2].iter().map(undone).collect(),
            author: None,
            entropy: 1,
        }
    }

    fn feed(&self, bucket: BucketId) -> Option<FeedStatus> {
        self.group.answer(&GetFeed { bucket }).flatten()
    }

    fn apply(&mut self, command: Command) {
        let before = BUCKETS.map(|bucket| self.feed(bucket));
        let outcome = self.group.apply(&command);
        self.model.apply(&command);
        align(&mut self.model, &self.group.rows);
        if outcome.is_err() || self.last.as_ref() == Some(&command) {
            let is_change = |row: &Vec<u8>| row.starts_with(RowKind::Change.tag());
            assert!(!self.group.written.iter().any(is_change), "{command:?}");
            self.met.insert(if outcome.is_err() { "refusal" } else { "repetition" });
        }
        for (bucket, before) in BUCKETS.into_iter().zip(before) {
            let sequence = bucket_record(&self.group.rows, bucket).sequence;
            let contents = Contents::of(&self.group.rows, bucket);
            let earlier = self.copies.insert((bucket, sequence), contents.clone());
            let Some(after) = self.feed(bucket) else { continue };
            if let Some(before) = before {
                assert!(earlier.is_none_or(|earlier| earlier == contents), "no sequence: {command:?}");
                self.keeps_its_promises(&before, &after, &command);
            }
            let active = after.readers.iter().filter(|reader| reader.record.state == ReaderState::Active);
            let start = after.is_open.then_some(after.start);
            for position in start.into_iter().chain(active.map(|reader| reader.record.position)) {
                assert_eq!(self.replay(bucket, position), sequence, "{command:?}");
            }
        }
        self.last = Some(command);
    }

    /// Replays all changes after a position, and compares the copies on the way. Returns the last sequence.
    fn replay(&mut self, bucket: BucketId, after: Position) -> Sequence {
        let page = self.group.answer(&ReadChanges { bucket, ..page_after(after) });
        let page = page.expect("it exists").expect("the changes are kept");
        let (mut contents, mut last) = (self.copies[&(bucket, after.sequence)].clone(), after.sequence);
        for (sequence, change) in page.changes {
            last.0 += 1;
            assert_eq!(sequence, last);
            self.met.insert(change.name());
            self.met.extend((change.requester.cause == Some(Cause::Undo)).then_some("undo"));
            contents.replay(change);
            let copy = self.copies.entry((bucket, sequence)).or_insert_with(|| contents.clone());
            assert_eq!(contents, *copy, "from {after} to {sequence:?}");
        }
        last
    }

    /// Readers move only when asked to, and expire only when they lag. A trim that `needs_trim` omits would do nothing.
    fn keeps_its_promises(&mut self, before: &FeedStatus, after: &FeedStatus, command: &Command) {
        let now = command.proposed_at;
        let (named, keep_seconds) = match command.body.unguarded() {
            CommandBody::Feed(FeedCommand::ChangeReader(change)) => (Some(&change.name), None),
            CommandBody::Feed(FeedCommand::TrimFeed(trim)) => (None, Some(trim.keep_seconds)),
            _ => (None, None),
        };
        if keep_seconds.is_some_and(|keep_seconds| !before.needs_trim(now, keep_seconds)) {
            assert_eq!(before, after, "{command:?}");
        }
        let is_disk_low = command.body.guards().contains(&Guard::WithoutTraces);
        for was in before.readers.iter().filter(|reader| Some(&reader.name) != named) {
            let is = after.readers.iter().find(|reader| reader.name == was.name).expect("it stays");
            assert_eq!(is.record.position, was.record.position, "{command:?}");
            if is.record.state != was.record.state {
                let since = was.unread_since.expect("it lagged");
                assert!(is_disk_low || was.record.expires_at(since) <= now, "{command:?}");
                self.met.insert("expiry");
            }
        }
        self.met.extend((after.is_open && before.is_open && before.start != after.start).then_some("trim"));
        self.met.extend((before.is_open && !after.is_open).then_some("closing"));
        self.met.extend((!before.is_open && after.is_open).then_some("reopening"));
    }
}

// changes 1, 2
#[test]
fn replaying_a_feed_gives_its_bucket_at_every_sequence() {
    let (mut runner, mut met) = (TestRunner::deterministic(), BTreeSet::<&str>::new());
    let histories: u32 = if std::env::var_os("ESKER_LONG").is_some() { 1_000 } else { 24 };
    for number in 0..histories {
        let mut history = History::new();
        // The other bucket has contents before it has a feed.
        history.run(ChangeReader { bucket: BUCKETS[0], ..add_reader("0") }.into());
        if number.is_multiple_of(2) {
            history.run(versioning(VersioningState::Enabled).into());
            history.run(PutBucketLock { bucket: BUCKETS[0], lock: BucketLock::default() }.into());
        }
        (0..250).for_each(|_| history.step(&mut runner));
        met.extend(history.met);
    }
    let events = [
        "ObjectCreated:Put",
        "ObjectCreated:Copy",
        "ObjectCreated:CompleteMultipartUpload",
        "ObjectRemoved:Delete",
        "ObjectRemoved:DeleteMarkerCreated",
        "LifecycleExpiration:Delete",
        "LifecycleExpiration:DeleteMarkerCreated",
        "ObjectTagging:Put",
        "ObjectAcl:Put",
        "ObjectRetention:Put",
        "ObjectLegalHold:Put",
        "BucketVersioning:Put",
        "BucketObjectLock:Put",
    ];
    let others = ["undo", "refusal", "repetition", "trim", "expiry", "closing", "reopening"];
    let missing: Vec<_> = events.into_iter().chain(others).filter(|name| !met.contains(name)).collect();
    assert!(missing.is_empty(), "no history had {missing:?}");
}
