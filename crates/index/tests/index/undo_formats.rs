//! The bytes that undo jobs and history settings add to rows, logs and messages.

use crate::support::golden::{answer_at, command, pinned, query, record_at};
use esker_index::command::{
    CommandBody, Guard, PutHistory, SetUndoState, StartUndo, UndoBatch, UndoKeys, UndoneKey,
};
use esker_index::keys;
use esker_index::outcome::{Done, OutcomeRecord};
use esker_index::query::{
    Answer, GetHistory, GetNextBatch, GetSequences, History, ListHolds, ListRecoverable, ListRunningUndos,
    ListSkippedKeys, ListUndoJobs, NextBatch, PlannedKey, RunningUndo, UndoSource,
};
use esker_index::records::{
    HistoryRecord, JournalEntry, JournalPage, PastRecord, RemovalRecord, UndoEffect, UndoGoal, UndoJob,
    UndoSpec, UndoState,
};
use esker_types::{BucketId, BucketName, FormatLevel, Moment, ObjectKey, Sequence, Timestamp, VersionId};
use expect_test::expect_file;

const BUCKET: BucketId = BucketId(1);
const LEVEL: FormatLevel = FormatLevel::Four;
const OLD: Sequence = Sequence(2);
const NEW: Sequence = Sequence(3);
const DATE: Timestamp = Timestamp(4);
const SETTINGS: HistoryRecord = HistoryRecord { days: 90, is_lifecycle_paused: true };

type Samples = Vec<(&'static str, Vec<u8>)>;

fn key() -> ObjectKey {
    ObjectKey::parse("a").expect("a key")
}

fn job(goal: UndoGoal, state: UndoState) -> UndoJob {
    let spec = UndoSpec { prefix: "p".into(), goal, base: NEW, planned: Some(9), creator: "c".into() };
    let (position, counts) = (Some("k".into()), [1, 2, 3, 4, 5, 6]);
    UndoJob { id: 7, spec, state, revision: 8, created: DATE, updated: Timestamp(5), position, counts }
}

fn running() -> UndoJob {
    job(UndoGoal::Exact(OLD), UndoState::Running)
}

fn journal() -> JournalPage {
    JournalPage(
        UndoEffect::ALL
            .map(|effect| JournalEntry { key: key(), effect, replaced: Some(OLD), added: Some(NEW) })
            .into(),
    )
}

fn rows() -> Samples {
    let removal = RemovalRecord {
        key: "a".into(),
        made: OLD,
        at: DATE,
        was_current: true,
        exact_from: NEW,
        exact_since: DATE,
        days: 90,
    };
    let row = |goal, state| record_at(LEVEL, job(goal, state));
    vec![
        ("key: job", keys::undo_job(BUCKET, 7)),
        ("key: journal", keys::undo_journal(BUCKET, 7, b"a")),
        ("key: running", keys::running_undo(BUCKET, 7)),
        ("key: history", keys::history(BUCKET)),
        ("running job", record_at(LEVEL, running())),
        ("paused job", row(UndoGoal::Incomplete(Moment::Second(6)), UndoState::Paused(Some("why".into())))),
        ("done job", row(UndoGoal::Reverse { job: 6, base: OLD }, UndoState::Done)),
        ("forgotten job", row(UndoGoal::Incomplete(Moment::Sequence(OLD)), UndoState::Forgotten)),
        ("journal", record_at(LEVEL, journal())),
        ("history", record_at(LEVEL, SETTINGS)),
        ("removal", record_at(LEVEL, removal)),
        ("started", record_at(LEVEL, OutcomeRecord(Ok(Done::UndoStarted { job: 7 })))),
    ]
}

fn commands() -> Samples {
    let keys = vec![UndoneKey { key: key(), expected: Some(NEW), restored: Some(OLD) }];
    let undo = UndoKeys { bucket: BUCKET, keys, author: None, entropy: 9 };
    let batch =
        UndoBatch { job: 7, revision: 8, undo, effects: vec![UndoEffect::Returned], next: Some("k".into()) };
    let (state, creator) = (UndoState::Cancelled, Some("c".into()));
    let history = PutHistory { bucket: BUCKET, days: Some(90), is_lifecycle_paused: Some(true) };
    vec![
        ("start", command(StartUndo { bucket: BUCKET, spec: running().spec }.into())),
        ("batch", command(batch.into())),
        (
            "set state",
            command(SetUndoState { bucket: BUCKET, job: 7, revision: Some(8), state, creator }.into()),
        ),
        ("put history", command(history.clone().into())),
        ("without traces", command(CommandBody::from(history).with(Guard::WithoutTraces))),
    ]
}

fn queries() -> Samples {
    let (bucket, prefix, from) = (BUCKET, "p".into(), Moment::Second(6));
    vec![
        ("query: jobs", query(ListUndoJobs { bucket, job: Some(7) })),
        ("query: next batch", query(GetNextBatch { bucket, job: 7 })),
        ("query: skipped", query(ListSkippedKeys { bucket, job: 7, after: Some("k".into()) })),
        ("query: history", query(GetHistory { bucket })),
        ("query: sequences", query(GetSequences { bucket, seconds: vec![6] })),
        ("query: running", query(ListRunningUndos)),
        (
            "query: recoverable",
            query(ListRecoverable { bucket, prefix, after: None, limit: 5, from, to: NEW }),
        ),
    ]
}

fn answers() -> Samples {
    let source = Some(UndoSource { sequence: OLD, id: VersionId::Null, has_tags: true });
    let keys =
        Some(vec![PlannedKey { key: key(), effect: UndoEffect::Returned, expected: Some(NEW), source }]);
    let batch = Box::new(NextBatch { job: running(), keys, next: Some("k".into()) });
    let past = Some(PastRecord { exact_from: OLD, exact_since: DATE, removals: 1, first_removal: NEW });
    let history = History { settings: SETTINGS, past, sequence: NEW, last_modified: DATE };
    let name = BucketName::parse("bucket").expect("a name");
    let all = [
        ("answer: jobs", Answer::ListUndoJobs(Some(vec![running()]))),
        ("answer: next batch", Answer::GetNextBatch(Some(Some(batch)))),
        ("answer: skipped", Answer::ListSkippedKeys(Some((journal(), Some("k".into()))))),
        ("answer: history", Answer::GetHistory(Some(history))),
        ("answer: sequences", Answer::GetSequences(Some(vec![OLD]))),
        (
            "answer: running",
            Answer::ListRunningUndos(vec![RunningUndo { bucket: BUCKET, name, job: 7, revision: 8 }]),
        ),
    ];
    Vec::from(all.map(|(name, answer)| (name, answer_at(LEVEL, answer))))
}

#[test]
fn what_undo_jobs_add_is_golden() {
    pinned(&[rows(), commands(), queries(), answers()].concat(), &expect_file!["../golden/level-4-undo.txt"]);
}

#[test]
fn the_query_for_holds_is_golden() {
    let holds = Answer::ListHolds(Some(vec![(running(), vec![VersionId::Null])]));
    let all = [
        ("query: holds", query(ListHolds { bucket: BUCKET, key: key() })),
        ("answer: holds", answer_at(FormatLevel::Five, holds)),
    ];
    pinned(&all, &expect_file!["../golden/level-5-holds.txt"]);
}
