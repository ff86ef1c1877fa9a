//! The bytes that pasts add to rows, logs and messages, and what reading a past costs.

use crate::support::engines::Host;
use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::requests::{self, BUCKET};
use bytes::Bytes;
use esker_index::command::{
    Command, CommandBody, NewData, PutObject, PutVersioning, RaiseLevel, UndoKeys, UndoneKey,
};
use esker_index::outcome::{Done, OutcomeRecord};
use esker_index::query::{
    Answer, Difference, DifferencesPage, GetPastVersion, KeyFilter, ListCurrent, ListDifferences, ListPast,
    Listed, MomentAnswer, PastEntry, PastError, PastMarker, PastPage, PastVersion, ResolveMoment, TypedQuery,
    VersionEntry,
};
use esker_index::records::{
    PastRecord, RemovalRecord, RemovedVersion, TraceRecord, VersionBody, VersionRecord,
};
use esker_kv::{MemoryEngine, Tombstones};
use esker_types::{
    ETag, FormatLevel, Moment, ObjectKey, RequestId, Sequence, Timestamp, VersionId, VersioningState,
};
use expect_test::expect_file;
use std::sync::Arc;
use uuid::Uuid;

const LEVEL: FormatLevel = FormatLevel::Three;

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text).expect("a key")
}

fn answer(answer: Answer) -> Vec<u8> {
    answer_at(LEVEL, answer)
}

fn entry() -> PastEntry {
    let (id, last_modified) = (VersionId::Null, Timestamp(5));
    let (access, body) = (Default::default(), VersionBody::DeleteMarker);
    let record = VersionRecord { id, last_modified, author: None, access, body };
    let entry = VersionEntry { key: key("a"), sequence: Sequence(7), record, latest: true };
    PastEntry { entry, removed: Some(Timestamp(9)) }
}

#[test]
fn what_pasts_add_is_golden() {
    let (one, two) = (Sequence(1), Sequence(2));
    let (removed, removed_at) = (two, Timestamp(6));
    let was = RemovedVersion {
        id: VersionId::Null,
        last_modified: Timestamp(5),
        removed,
        removed_at,
        object: Some((3, ETag::of_body([1; 16]))),
    };
    let removal = RemovalRecord {
        key: Bytes::from_static(b"a"),
        made: one,
        at: removed_at,
        was_current: true,
        exact_from: two,
        exact_since: removed_at,
        days: 35,
    };
    let past = PastRecord { exact_from: one, exact_since: removed_at, removals: 1, first_removal: two };
    let undone = UndoneKey { key: key("a"), expected: Some(two), restored: Some(one) };
    let undo = UndoKeys { bucket: BUCKET, keys: vec![undone], author: Some("root".into()), entropy: 9 };
    let filter = || KeyFilter { prefix: "p".into(), delimiter: Some("/".into()) };
    let after = || Some(PastMarker { key: "k".into(), version: Some(one), is_inside: true });
    let difference = Difference { key: key("a"), before: Some(entry()), after: None };
    let version = PastVersion {
        versioning: VersioningState::Enabled,
        found: Some(entry()),
        manifest: None,
        tags: vec![("a".into(), "b".into())],
        settings: 4,
    };
    let page = PastPage { entries: vec![entry()], common_prefixes: vec!["b/".into()], next: after() };
    let bucket = BUCKET;
    let list = |listed| ListPast { bucket, listed, filter: filter(), after: after(), limit: 5, at: one };
    let differences = DifferencesPage { entries: vec![difference], next: Some("a".into()) };
    let moment = |moment| answer(Answer::ResolveMoment(Some(moment)));
    let no_past = moment(MomentAnswer::NoPast);
    assert_eq!(answer(Answer::ListPast(Some(Err(PastError::NoPast)))), no_past);
    let all = [
        ("past of a bucket", record_at(LEVEL, past)),
        ("what a version was", record_at(LEVEL, TraceRecord::Was(was))),
        ("what was current then", record_at(LEVEL, TraceRecord::Then(Some(one)))),
        ("removal", record_at(LEVEL, removal)),
        ("undo keys", command(undo.into())),
        ("undone", record_at(LEVEL, OutcomeRecord(Ok(Done::Undone { skipped: vec![1] })))),
        ("query: second", query(ResolveMoment { bucket, moment: Moment::Second(8) })),
        ("query: sequence", query(ResolveMoment { bucket, moment: Moment::Sequence(one) })),
        (
            "query: version",
            query(GetPastVersion { bucket, key: key("a"), version: Some(VersionId::Null), at: one }),
        ),
        ("query: current", query(list(Listed::Current))),
        ("query: versions", query(list(Listed::Versions))),
        (
            "query: differences",
            query(ListDifferences {
                bucket,
                prefix: "p".into(),
                after: Some("k".into()),
                limit: 5,
                from: one,
                to: two,
            }),
        ),
        ("answer: exact", moment(MomentAnswer::Exact(one))),
        ("answer: not yet", moment(MomentAnswer::NotYet)),
        ("answer: too early", moment(MomentAnswer::TooEarly(one, removed_at))),
        ("answer: no past", no_past),
        ("answer: version", answer(Answer::GetPastVersion(Some(Ok(Box::new(version)))))),
        ("answer: page", answer(Answer::ListPast(Some(Ok(page))))),
        ("answer: differences", answer(Answer::ListDifferences(Some(Ok(differences))))),
        ("answer: forgotten", answer(Answer::ListPast(Some(Err(PastError::Forgotten(one, removed_at)))))),
    ];
    pinned(&all, &expect_file!["../golden/level-3-past.txt"]);
}

struct Store {
    host: Host,
    engine: Arc<MemoryEngine>,
    commands: u64,
}

impl Store {
    fn new() -> Store {
        let engine = Arc::new(MemoryEngine::new(Tombstones::Kept));
        let mut store = Store { host: Host::new(engine.clone()), engine, commands: 0 };
        store.run(RaiseLevel { level: LEVEL }.into());
        store.run(requests::open_bucket().into());
        store.run(PutVersioning { bucket: BUCKET, state: VersioningState::Enabled, mfa_delete: None }.into());
        store
    }

    fn run(&mut self, body: CommandBody) {
        self.commands += 1;
        let (proposed_at, request) = (Timestamp::from_millis(1_000), Uuid::from_u128(self.commands.into()));
        let deadline = proposed_at.plus_millis(30_000);
        let command = Command { request: RequestId(request), deadline, proposed_at, body };
        self.host.apply(&command).expect("it is done");
    }

    fn put(&mut self, name: &str) {
        let put = PutObject { entropy: 5, ..requests::put_sized(name, 0, NewData::Empty) };
        self.run(put.into());
    }

    fn cost(&self, query: &impl TypedQuery) -> u64 {
        let before = self.engine.steps();
        self.host.answer(query);
        self.engine.steps() - before
    }
}

#[test]
fn a_version_as_of_any_moment_costs_the_same_with_many_versions() {
    let mut store = Store::new();
    (0..2_000).for_each(|_| store.put("key"));
    for at in [2, 1_000, 2_001].map(Sequence) {
        let cost = store.cost(&GetPastVersion { bucket: BUCKET, key: key("key"), version: None, at });
        assert!(cost < 10, "{cost} steps as of {at:?}");
    }
}

#[test]
fn a_page_of_the_past_costs_little_more_than_one_of_the_present() {
    let mut store = Store::new();
    (0..1_000).for_each(|number| store.put(&format!("{number:04}")));
    let present = ListCurrent { bucket: BUCKET, filter: KeyFilter::default(), after: None, limit: 1_000 };
    let (filter, after, at) = (KeyFilter::default(), None, Sequence(1_001));
    let past = ListPast { bucket: BUCKET, listed: Listed::Current, filter, after, limit: 1_000, at };
    let (present, past) = (store.cost(&present), store.cost(&past));
    assert!(past <= 3 * present, "{past} steps instead of {present}");
}
