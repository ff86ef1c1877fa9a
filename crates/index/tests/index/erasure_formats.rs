//! The bytes of erasure coding's rows, commands, outcomes and queries.

use crate::support::golden::{answer_at, command, pinned, query, record_at};
use esker_index::command::{
    DiscardStaged, DropStripes, NewStripes, PutPart, PutReport, ReclaimStep, SetErasure, SetStripes,
    StageStripes, StoredData, StripeChange, Target,
};
use esker_index::keys;
use esker_index::outcome::{Done, OutcomeRecord, Refusal};
use esker_index::query::{
    Answer, ErasureStatus, FindStripes, GetErasure, GetErasureStatus, GetStripes, ListStaged, ListStripes,
};
use esker_index::records::{
    DataRecord, ErasureRecord, ReportRecord, ReportSource, ShardRef, StripeRecord, Tally,
};
use esker_types::{
    BlobId, BucketId, Code, DataId, ETag, ErasureMode, ErasureSettings, FormatLevel, GroupId, NodeId,
    ObjectKey, Timestamp, UploadId,
};
use expect_test::expect_file;
use std::time::Duration;
use uuid::Uuid;

const LEVEL: FormatLevel = FormatLevel::Five;
const TALLY: Tally = Tally { count: 1, bytes: 300_000 };

type Named = Vec<(&'static str, Vec<u8>)>;

fn blob() -> BlobId {
    BlobId { data: DataId::new(1, GroupId(0), 1), chunk: 2 }
}

fn shard(number: u64) -> DataId {
    DataId::shard(1, GroupId(0), number)
}

fn code() -> Code {
    Code::new(1, 1).expect("a code")
}

fn stripe(parity: u64) -> StripeRecord {
    let shards = [(7, 1), (8, parity)].map(|(node, id)| ShardRef { node: NodeId(node), data: shard(id) });
    StripeRecord { length: 300_000, code: code(), digest: [9; 16], shards: shards.to_vec() }
}

fn settings() -> ErasureRecord {
    let settings = ErasureSettings { mode: ErasureMode::Code(code()), ..ErasureSettings::default() };
    ErasureRecord { settings, ever_on: true }
}

fn report() -> ReportRecord {
    ReportRecord { at: Timestamp(5), figures: vec![(1, 2)] }
}

fn row_keys() -> Named {
    vec![
        ("key: stripe", keys::stripe(blob())),
        ("key: shards of a node", keys::node_shards(NodeId(7))),
        ("key: stripes of a code", keys::code_stripes(Code::new(4, 2).expect("a code"))),
        ("key: staged", keys::staged(blob().data)),
        ("key: settings", keys::erasure()),
        ("key: report of the walk", keys::report(ReportSource::Walk)),
        ("key: report of a node", keys::report(ReportSource::Node(NodeId(7)))),
    ]
}

fn rows() -> Named {
    vec![
        ("stripe", record_at(LEVEL, stripe(2))),
        ("tally", record_at(LEVEL, TALLY)),
        ("settings", record_at(LEVEL, settings())),
        ("report", record_at(LEVEL, report())),
        ("staged", record_at(LEVEL, DataRecord::Staged { stripes: 1, length: 2, at: Timestamp(3) })),
        ("shard", record_at(LEVEL, DataRecord::Shard(blob()))),
    ]
}

fn commands() -> Named {
    let data = blob().data;
    let stripes = NewStripes { staged_before: 1, stripes: vec![(2, stripe(2))] };
    let changes = vec![StripeChange { blob: blob(), seen: Some(stripe(2)), new: stripe(3) }];
    let steps = vec![ReclaimStep { entry: 1, reclaimed: 2 }];
    let set = SetErasure {
        mode: Some(ErasureMode::Auto),
        after: Some(Duration::new(1, 2)),
        bytes_per_second: Some(3),
        paused: Some(true),
        run_at: Some(Timestamp(5)),
    };
    let report = PutReport { source: ReportSource::Node(NodeId(7)), figures: report().figures };
    let part = PutPart {
        target: Target { bucket: BucketId(1), key: ObjectKey::parse("a").expect("a key") },
        upload: UploadId(Uuid::from_u128(2)),
        number: 3,
        size: 4,
        etag: ETag::of_body([5; 16]),
        checksums: Vec::new(),
        data: Some(StoredData { stripes: stripes.clone(), ..StoredData::complete(data) }),
        salt: None,
    };
    vec![
        ("set stripes", command(SetStripes { changes }.into())),
        ("stage stripes", command(StageStripes { data, length: 4, stripes }.into())),
        ("discard staged", command(DiscardStaged { data: vec![data], before: Timestamp(5) }.into())),
        ("drop stripes", command(DropStripes { steps, from: Some(blob()) }.into())),
        ("set erasure", command(set.into())),
        ("put report", command(report.into())),
        ("part with stripes", command(part.into())),
    ]
}

fn outcomes() -> Named {
    let outcome = |outcome| record_at(LEVEL, OutcomeRecord(outcome));
    let refused = vec![(0, Refusal::DataNotHeld), (1, Refusal::StripesMoved)];
    let dropped = Done::StripesDropped { shards: vec![(shard(1), 4)], next: Some(blob()) };
    vec![
        ("stripes set", outcome(Ok(Done::StripesSet { refused }))),
        ("stripes dropped", outcome(Ok(dropped))),
        ("has stripes", outcome(Err(Refusal::HasStripes))),
    ]
}

fn queries() -> Named {
    let (data, limit) = (Some(blob().data), 9);
    let answer = |answer| answer_at(LEVEL, answer);
    let status = ErasureStatus {
        erasure: settings(),
        nodes: vec![(NodeId(7), TALLY)],
        codes: vec![(code(), TALLY)],
        reports: vec![(ReportSource::Walk, report())],
    };
    vec![
        ("query: stripes", query(GetStripes { blobs: vec![blob()] })),
        ("query: list of stripes", query(ListStripes { after: Some(blob()), data, limit })),
        ("query: stripes of shards", query(FindStripes { shards: vec![shard(1)] })),
        ("query: staged", query(ListStaged { before: Timestamp(5), after: data, limit })),
        ("query: settings", query(GetErasure)),
        ("query: status", query(GetErasureStatus)),
        ("answer: stripes", answer(Answer::GetStripes(vec![None, Some(stripe(2))]))),
        ("answer: list of stripes", answer(Answer::ListStripes(vec![(blob(), stripe(2))]))),
        ("answer: stripes of shards", answer(Answer::FindStripes(vec![Some((blob(), stripe(2)))]))),
        ("answer: staged", answer(Answer::ListStaged(vec![blob().data]))),
        ("answer: settings", answer(Answer::GetErasure((settings(), 6)))),
        ("answer: status", answer(Answer::GetErasureStatus(status))),
    ]
}

#[test]
fn the_formats_of_erasure_coding_are_golden() {
    let all = [row_keys(), rows(), commands(), outcomes(), queries()].concat();
    pinned(&all, &expect_file!["../golden/level-5-erasure.txt"]);
}
