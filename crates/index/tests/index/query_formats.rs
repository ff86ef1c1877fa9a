//! The bytes of the queries and answers that no test of a feature pins.

use crate::support::golden::{answer_at, pinned, query};
use bytes::Bytes;
use esker_index::query::{
    Answer, BatchAnswer, BucketSetting, Detail, LifecycleBucket, Query, SettingKind, UndoAnswer, Usage,
    UsageReport,
};
use esker_index::records::LifecycleWalk;
use esker_types::{BucketId, BucketName, FormatLevel, ObjectKey, Sequence, Timestamp, VersioningState};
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
        (
            "query: attachments",
            query(Query::Version { bucket, key, version: None, detail: Detail::Attachments }),
        ),
        ("query: setting", query(Query::BucketSetting { bucket, kind: SettingKind::LIFECYCLE })),
        ("query: usages", query(Query::Usages { after, limit })),
        ("query: lifecycle buckets", query(Query::LifecycleBuckets { after, limit })),
        ("answer: setting", answer(Answer::BucketSetting(Some(setting)))),
        ("answer: usages", answer(Answer::Usages(vec![(bucket, name, report)]))),
        ("answer: lifecycle buckets", answer(Answer::LifecycleBuckets(vec![with_rules]))),
        ("answer: no bucket", answer(Answer::Bucket(None))),
        ("answer: no bucket for a version", answer(Answer::Version(None))),
        ("answer: no bucket for the past", answer(Answer::Past(None))),
        ("answer: no bucket for an undo", answer(Answer::Undo(None))),
        ("answer: no next batch", answer(Answer::Undo(Some(UndoAnswer::NextBatch(None))))),
        ("answer: no batch job", answer(Answer::Batch(BatchAnswer::Job(None)))),
        ("answer: no batch failures", answer(Answer::Batch(BatchAnswer::Failures(None)))),
    ];
    pinned(&all, &expect_file!["../golden/level-4-queries.txt"]);
}
