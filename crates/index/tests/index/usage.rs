//! What buckets hold, and how much they may.

use crate::support::commands::opening;
use crate::support::engines::Host;
use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{
    BUCKET, complete, copy, create_upload, data, delete, group_at, put, put_part, set_versioning, version,
};
use crate::support::rows::Group;
use esker_index::command::{
    AbortUpload, Command, CommandBody, CountUsage, NewData, NewObject, OpenBucket, PutAccountQuota,
    PutBucketQuota, PutObject, PutPart, RaiseLevel, SampleUsage, SealBucket, StoredData,
};
use esker_index::outcome::{Done, OutcomeRecord, Refusal, Step};
use esker_index::query::{
    Amount, Answer, FindUnheld, GetAccountUsage, GetUsage, GetUsageHistory, Usage, UsageReport,
};
use esker_index::records::{AccountUsage, BucketPhase, BucketRecord, BucketUsage, UsageHistory};
use esker_types::{
    BucketId, BucketName, FormatLevel, RequestId, Sequence, Timestamp, VersionId, VersioningState,
};
use expect_test::expect_file;
use std::sync::Arc;
use uuid::Uuid;

fn ask(limit: usize) -> GetUsage {
    GetUsage { bucket: BUCKET, limit }
}

fn report(group: &Group) -> UsageReport {
    group.answer(&ask(10)).expect("it exists")
}

/// An object of so many bytes.
fn sized(key: &str, size: u64, number: u64) -> PutObject {
    let put = put(key, NewData::Stored(StoredData::complete(data(number))));
    PutObject { object: NewObject { size, ..put.object }, ..put }
}

fn of(count: u64, bytes: u64) -> Amount {
    Amount { count, bytes }
}

#[test]
fn a_bucket_knows_what_is_under_each_of_its_folders() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let commands: [CommandBody; 7] = [
        sized("top", 1, 1).into(),
        sized("a/x", 10, 2).into(),
        sized("a/x", 20, 3).into(),
        copy("a/x", "a/y/z").into(),
        delete("top", None).into(),
        create_upload("b/x").into(),
        put_part("b/x", data(4)).into(),
    ];
    for command in commands {
        group.run(command).expect("it is done");
    }
    let usage = Usage::default();
    let expected = [
        ("", Usage { noncurrent: of(1, 1), markers: 1, ..usage }),
        ("a/", Usage { current: of(2, 40), noncurrent: of(1, 10), ..usage }),
        ("b/", Usage { uploads: of(1, 5), ..usage }),
    ];
    let UsageReport { total, is_complete, prefixes, .. } = report(&group);
    assert_eq!(prefixes, expected.map(|(prefix, usage)| (prefix.to_owned(), usage)));
    assert_eq!((total.bytes(), total.current, is_complete), (56, of(2, 40), true));

    group.run(complete("b/x").into()).expect("it completes");
    assert_eq!(report(&group).prefixes[2].1, Usage { current: of(1, 5), ..usage });
    let short = group.answer(&ask(0)).expect("it exists");
    assert_eq!((short.prefixes, short.total), (vec![], report(&group).total));
}

/// The group checks after each command that what is counted is what the rows say, as far as the job has come.
#[test]
fn an_older_bucket_is_counted_in_steps_while_it_is_written_to() {
    let mut group = group_at(FormatLevel::Two, VersioningState::Enabled);
    group.run(create_upload("k/0").into()).expect("it begins");
    group.run(put_part("k/0", data(1)).into()).expect("it is stored");
    let mut ids = Vec::new();
    for key in ["a", "z/1"].into_iter().chain(["k/1"; 600]) {
        match group.run(put(key, NewData::Inline("12345".into())).into()) {
            Ok(Done::Written(written)) => ids.push(written.shown_id),
            other => panic!("{other:?}"),
        }
    }
    let step = || CountUsage { bucket: BUCKET }.into();
    assert_eq!(group.run(step()), Err(Refusal::Malformed));
    group.run(RaiseLevel { level: FormatLevel::Three }.into()).expect("the level rises");
    group.run(PutBucketQuota { bucket: BUCKET, quota: Some(1) }.into()).expect("it has a quota");
    let mut write = |group: &mut Group| {
        for key in ["a", "k/1", "k/2", "z/1"] {
            group.run(put(key, NewData::Empty).into()).expect("nobody knows yet that the quota is exceeded");
        }
        // The newest, the oldest, and one between.
        for (key, id) in [("k/1", ids.pop()), ("k/1", Some(ids.remove(2))), ("k/1", Some(ids.remove(300)))] {
            group.run(delete(key, id.flatten()).into()).expect("it goes");
        }
        group.run(delete("z/1", None).into()).expect("it is deleted");
    };
    write(&mut group);
    assert_eq!(group.run(step()), Ok(Done::Step(Step::More)));
    assert!(!report(&group).is_complete);
    write(&mut group);
    // What is newest was counted, and what comes after it was not.
    for key in ["k/1", "k/1", "k/1"] {
        let newest = version(&group, key, None).found.expect("it is there");
        group.run(delete(key, Some(newest.record.id)).into()).expect("it goes");
    }
    assert_eq!(group.run(step()), Ok(Done::Step(Step::Finished)));
    assert_eq!(group.run(step()), Ok(Done::Step(Step::Finished)));
    assert!(report(&group).is_complete);
    assert_eq!(group.run(sized("a", 7, 9).into()), Err(Refusal::QuotaExceeded));
}

#[test]
fn later_prefixes_are_counted_together_until_none_of_them_is_left() {
    let host = Host::new(Arc::new(esker_kv::MemoryEngine::default()));
    let mut requests = 0u128;
    let mut run = |body: CommandBody| {
        requests += 1;
        let proposed_at = Timestamp::from_millis(2_000);
        let request = RequestId(Uuid::from_u128(requests));
        let command = Command { request, deadline: proposed_at.plus_millis(30_000), proposed_at, body };
        host.apply(&command).expect("it is done");
    };
    run(RaiseLevel { level: FormatLevel::Three }.into());
    opening().into_iter().for_each(|command| run(command.body));
    let name = |number: usize| format!("{number:04}/x");
    let listed = || {
        host.check().expect("all invariants hold");
        let report = host.answer(&ask(2_000)).expect("it exists");
        report.prefixes.len()
    };
    (0..1_002).for_each(|number| run(put(&name(number), NewData::Empty).into()));
    assert_eq!(listed(), 1_000);
    run(delete(&name(3), None).into());
    run(put(&name(2_000), NewData::Empty).into());
    assert_eq!(listed(), 999, "the free place stays free as long as others are counted together");
    [1_000, 1_001, 2_000].into_iter().for_each(|number| run(delete(&name(number), None).into()));
    run(put(&name(2_000), NewData::Empty).into());
    assert_eq!(listed(), 1_000);
}

#[test]
fn a_bucket_never_holds_more_than_its_quota() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Unversioned);
    group.run(PutBucketQuota { bucket: BUCKET, quota: Some(100) }.into()).expect("it has a quota");
    group.run(sized("a", 60, 1).into()).expect("there is room");
    assert_eq!(group.run(sized("b", 41, 2).into()), Err(Refusal::QuotaExceeded));
    let settled = group.answer(&FindUnheld { data: vec![data(2)] });
    assert_eq!(settled, vec![], "its data is garbage");
    group.run(sized("a", 100, 3).into()).expect("it replaces what is there");
    assert_eq!(group.run(copy("a", "b").into()), Err(Refusal::QuotaExceeded), "a copy counts in full");
    group.run(sized("b", 0, 4).into()).expect("no bytes need no room");

    set_versioning(&mut group, VersioningState::Enabled);
    assert_eq!(group.run(sized("a", 1, 5).into()), Err(Refusal::QuotaExceeded));
    group.run(delete("a", None).into()).expect("a marker needs no room");
    group.run(delete("a", Some(VersionId::Null)).into()).expect("removals are always allowed");
    group.run(create_upload("c").into()).expect("it begins");
    let part = |size, number| {
        let put = put_part("c", data(number));
        PutPart { size, ..put }.into()
    };
    group.run(part(90, 6)).expect("there is room");
    group.run(part(100, 7)).expect("it replaces the part");
    assert_eq!(group.run(part(101, 8)), Err(Refusal::QuotaExceeded));
    group
        .run(PutBucketQuota { bucket: BUCKET, quota: Some(10) }.into())
        .expect("it may be lower than the usage");
    group.run(complete("c").into()).expect("its bytes were there before");
    group.run(create_upload("d").into()).expect("it begins");
    let abort = AbortUpload { target: create_upload("d").target, upload: create_upload("d").upload };
    group.run(abort.into()).expect("it ends");
    group.run(PutBucketQuota { bucket: BUCKET, quota: None }.into()).expect("it has none any more");
    group.run(sized("e", 1 << 40, 10).into()).expect("nothing limits it");
}

#[test]
fn usage_is_golden() {
    let at_3 = FormatLevel::Three;
    let total = Usage { current: of(1, 2), noncurrent: of(3, 4), markers: 5, uploads: of(6, 7) };
    let bucket = |counted_below| BucketRecord {
        name: BucketName::parse("photos").expect("a name"),
        owner: "root".into(),
        phase: BucketPhase::Open,
        versioning: VersioningState::Enabled,
        sequence: Sequence(7),
        last_modified: Timestamp(8),
        versions: 9,
        live: Default::default(),
        settings: 10,
        lock: None,
        mfa_delete: None,
        usage: BucketUsage { total, prefixes: 2, counted_below, quota: Some(3) },
        boundary: None,
        feed: esker_index::records::FeedPhase::Never,
        snapshots: Default::default(),
        mirror: Default::default(),
    };
    let prefixes = vec![("a/".to_owned(), total)];
    let report = UsageReport { total, is_complete: true, quota: Some(3), prefixes };
    let all = [
        ("bucket record", record_at(at_3, bucket(None))),
        ("bucket record while it is counted", record_at(at_3, bucket(Some(vec![b'V', 1])))),
        ("prefix", record_at(at_3, total)),
        ("count usage", golden::command(CountUsage { bucket: BUCKET }.into())),
        ("put bucket quota", golden::command(PutBucketQuota { bucket: BUCKET, quota: Some(3) }.into())),
        ("quota exceeded", record_at(at_3, OutcomeRecord(Err(Refusal::QuotaExceeded)))),
        ("query", golden::query(ask(10))),
        ("answer", Answer::GetUsage(Some(report)).encode(at_3).to_vec()),
    ];
    pinned(&all, &expect_file!["../golden/level-3-usage.txt"]);
}

#[test]
fn a_bucket_keeps_the_first_sample_of_each_day_for_a_year() {
    let sample = |day| CommandBody::from(SampleUsage { bucket: BUCKET, day: Timestamp(day) });
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    for command in (1..=400).map(sample).chain([sized("a", 7, 1).into(), sample(400), sample(401)]) {
        group.run(command).expect("it is done");
    }
    let expected = (36..=400).map(|day| (Timestamp(day), 0)).chain([(Timestamp(401), 7)]).collect();
    let history = group.answer(&GetUsageHistory { bucket: BUCKET });
    assert_eq!(history, UsageHistory(expected));
}

#[test]
fn the_history_of_usage_keeps_its_bytes() {
    let history = UsageHistory(vec![(Timestamp(1), 2), (Timestamp(3), 4)]);
    let all = [
        ("history", record_at(FormatLevel::Four, history.clone())),
        ("sample usage", golden::command(SampleUsage { bucket: BUCKET, day: Timestamp(3) }.into())),
        ("query", golden::query(GetUsageHistory { bucket: BUCKET })),
        ("answer", Answer::GetUsageHistory(history).encode(FormatLevel::Four).to_vec()),
    ];
    pinned(&all, &expect_file!["../golden/level-4-usage.txt"]);
}

#[test]
fn an_accounts_buckets_share_its_quota() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Unversioned);
    for (bucket, owner) in [(2, "root"), (3, "other")] {
        let (bucket, name) = (BucketId(bucket), BucketName::parse(owner).expect("a name"));
        group
            .run(
                OpenBucket { bucket, name, owner: owner.into(), lock: None, settings: vec![], origin: None }
                    .into(),
            )
            .expect("it opens");
    }
    let put_in = |bucket, size, number| {
        let mut put = sized("a", size, number);
        put.target.bucket = BucketId(bucket);
        CommandBody::from(put)
    };
    let limit = |quota| CommandBody::from(PutAccountQuota { owner: "root".into(), quota });
    group.run(put_in(1, 55, 1)).expect("nothing limits it");
    group.run(put_in(3, 500, 2)).expect("nothing limits it");
    group.run(limit(Some(100))).expect("it has a quota");
    group.run(create_upload("u").into()).expect("it begins");
    group.run(put_part("u", data(3)).into()).expect("there is room for 5 bytes");
    assert_eq!(group.run(put_in(2, 41, 4)), Err(Refusal::AccountQuotaExceeded));
    group.run(put_in(2, 40, 5)).expect("it fits exactly");
    assert_eq!(group.run(copy("a", "b").into()), Err(Refusal::AccountQuotaExceeded));
    group.run(put_in(3, 900, 6)).expect("it is another account's");
    group.run(delete("a", None).into()).expect("removals are always allowed");
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it has only an upload");
    group.run(put_in(2, 100, 7)).expect("the upload went with its bucket");

    let (level, query) = (FormatLevel::Four, GetAccountUsage { owner: "root".into() });
    let all = [
        ("row", record_at(level, AccountUsage { bytes: 1, quota: Some(2) })),
        ("put account quota", golden::command(limit(Some(3)))),
        ("quota exceeded", record_at(level, OutcomeRecord(Err(Refusal::AccountQuotaExceeded)))),
        ("query", golden::query(query.clone())),
        ("answer", group.answer_bytes(query.clone())),
    ];
    pinned(&all, &expect_file!["../golden/level-4-account-quota.txt"]);
    group.run(limit(None)).expect("it has none any more");
    group.run(put_in(2, 101, 8)).expect("nothing limits it");
    assert_eq!(group.answer(&query), AccountUsage { bytes: 101, quota: None });
}
