//! The bytes of the queries and answers that no test of a feature pins.

use crate::support::golden::{answer_at, pinned, query};
use bytes::Bytes;
use esker_index::query::{
    Answer, BucketSetting, CountReferences, Detail, GarbageSpan, GetBucketSetting, GetGarbageSpan,
    GetVersion, LifecycleBucket, ListLifecycleBuckets, ListUsages, Query, QueryKind, SettingKind, Usage,
    UsageReport,
};
use esker_index::records::LifecycleWalk;
use esker_types::{
    BucketId, BucketName, FormatLevel, ManifestId, ObjectKey, Sequence, Timestamp, VersioningState,
};
use expect_test::expect_file;

#[test]
fn the_remaining_queries_and_answers_are_golden() {
    let (bucket, after, limit) = (BucketId(5), Some(BucketId(4)), 1000);
    let (name, key) = (BucketName::parse("photos").expect("a name"), ObjectKey::parse("a").expect("a key"));
    let setting = BucketSetting { settings: 2, value: Some(Bytes::from("v")) };
    let total = Usage { markers: 3, ..Usage::default() };
    let report = UsageReport { total, is_complete: true, quota: Some(9), prefixes: vec![] };
    let walk = LifecycleWalk {
        settings: 1,
        began: Timestamp(2),
        sequence: Sequence(3),
        versions: 4,
        next_due: Some(Timestamp(5)),
        position: Some("k".into()),
    };
    let with_rules = LifecycleBucket {
        bucket,
        name: name.clone(),
        versioning: VersioningState::Enabled,
        sequence: Sequence(6),
        versions: 7,
        settings: 8,
        rules: Bytes::from("r"),
        walk: Some(walk),
    };
    let answer = |answer| answer_at(FormatLevel::Four, answer);
    let all = [
        ("query: attachments", query(GetVersion { bucket, key, version: None, detail: Detail::Attachments })),
        ("query: setting", query(GetBucketSetting { bucket, kind: SettingKind::LIFECYCLE })),
        ("query: usages", query(ListUsages { after, limit })),
        ("query: lifecycle buckets", query(ListLifecycleBuckets { after, limit })),
        ("answer: setting", answer(Answer::GetBucketSetting(Some(setting)))),
        ("answer: usages", answer(Answer::ListUsages(vec![(bucket, name, report)]))),
        ("answer: lifecycle buckets", answer(Answer::ListLifecycleBuckets(vec![with_rules]))),
        ("answer: no bucket", answer(Answer::GetBucket(None))),
        ("answer: no bucket for a version", answer(Answer::GetVersion(None))),
        ("answer: no bucket for the past", answer(Answer::ListPast(None))),
        ("answer: no bucket for an undo", answer(Answer::ListUndoJobs(None))),
        ("answer: no next batch", answer(Answer::GetNextBatch(Some(None)))),
        ("answer: no batch job", answer(Answer::GetBatchJob(None))),
        ("answer: no batch failures", answer(Answer::ListBatchFailures(None))),
    ];
    pinned(&all, &expect_file!["../golden/level-4-queries.txt"]);
}

#[test]
fn the_queries_of_erasing_are_golden() {
    let (manifests, span) =
        (vec![ManifestId::from_bytes([7; 16])], GarbageSpan { first: 2, next: 5, first_held: Some(3) });
    let all = [
        ("query: garbage span", query(GetGarbageSpan { now: Timestamp(9) })),
        ("query: references", query(CountReferences { manifests })),
        ("answer: garbage span", answer_at(FormatLevel::Six, Answer::GetGarbageSpan(span))),
        ("answer: references", answer_at(FormatLevel::Six, Answer::CountReferences(vec![1, 4]))),
    ];
    pinned(&all, &expect_file!["../golden/level-6-erasing.txt"]);
}

/// The values in the golden files whose name, or whose file's name, contains `word`.
fn golden_values(word: &str) -> Vec<Bytes> {
    let mut values = Vec::new();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden")).expect("it exists") {
        let file = file.expect("it is listed");
        let file_name = file.file_name().into_string().expect("UTF-8");
        if !file_name.ends_with(".txt") {
            continue;
        }
        let text = std::fs::read_to_string(file.path()).expect("it is text");
        for (name, hex) in text.split("# ").skip(1).filter_map(|section| section.split_once('\n')) {
            if name.contains(word) || file_name.starts_with(word) {
                let hex = hex.replace('\n', "");
                let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
                values.push((0..hex.len()).step_by(2).map(byte).collect());
            }
        }
    }
    values
}

#[test]
fn every_kind_of_query_and_its_answer_have_golden_bytes() {
    let (queries, answers) = (golden_values("quer"), golden_values("answer"));
    for &kind in QueryKind::ALL {
        let is_query = |bytes: &Bytes| Query::decode(bytes.clone()).is_ok_and(|query| query.kind() == kind);
        assert!(queries.iter().any(is_query), "pin the bytes of {kind:?}, under a name with \"query\"");
        let is_answer = |bytes: &Bytes| Answer::decode(kind, bytes.clone()).is_ok();
        assert!(answers.iter().any(is_answer), "pin the answer to {kind:?}, under a name with \"answer\"");
    }
}

#[test]
fn the_answer_to_another_query_is_malformed() {
    let sequences = Answer::GetSequences(Some(vec![])).encode(FormatLevel::NEWEST);
    for &kind in QueryKind::ALL {
        assert_eq!(
            Answer::decode(kind, sequences.clone()).is_ok(),
            kind == QueryKind::GetSequences,
            "{kind:?}"
        );
    }
}
