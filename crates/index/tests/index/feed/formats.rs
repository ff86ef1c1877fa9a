//! The bytes of change feeds: commands, rows, outcomes and queries.

use super::id;
use crate::support::feed::{add_reader, page_after, reader};
use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::import::name;
use crate::support::requests::{BUCKET, delete, target};
use bytes::Bytes;
use esker_index::command::{ChangeReader, CommandBody, Guard, LeaseFeed, ReaderChange, TrimFeed};
use esker_index::keys;
use esker_index::outcome::{OutcomeRecord, Refusal};
use esker_index::query::{
    Answer, ChangePage, FeedStatus, GetFeed, ListFeeds, PositionError, ReadChanges, ReaderStatus,
};
use esker_index::records::{
    BucketPhase, BucketRecord, BucketUsage, Cause, ChangeRecord, ChangedVersion, Event, FeedPhase,
    FeedRecord, Position, ReaderRecord, ReaderState, Record as _, Requester, VersionEvent,
};
use esker_types::{
    BucketId, BucketLock, DefaultRetention, ETag, FormatLevel, LegalHold, MfaDelete, Retention,
    RetentionMode, RetentionPeriod, Sequence, Timestamp, VersionId, VersionLock, VersioningState,
};
use expect_test::expect_file;
use std::net::{IpAddr, Ipv6Addr};

const LEVEL: FormatLevel = FormatLevel::Five;
const START: Position = Position { sequence: Sequence(2), mark: 3 };
const END: Position = Position { sequence: Sequence(4), mark: 5 };

type Named = Vec<(&'static str, Vec<u8>)>;

fn requester(address: IpAddr) -> Requester {
    Requester { author: Some("b".into()), request: Some(9), address: Some(address), cause: Some(Cause::Post) }
}

fn change(cause: Option<Cause>, event: Event) -> ChangeRecord {
    let requester = Requester { cause, ..Requester::default() };
    ChangeRecord {
        mark: 5,
        date: Timestamp(6),
        requester,
        bypasses_governance: false,
        has_mfa_code: false,
        event,
    }
}

fn versioning_change() -> ChangeRecord {
    let event = Event::Versioning(VersioningState::Suspended, Some(MfaDelete::Enabled));
    ChangeRecord { has_mfa_code: true, ..change(None, event) }
}

fn reader_record(state: ReaderState) -> ReaderRecord {
    ReaderRecord { owner: "alice".into(), position: START, lag_seconds_max: 60, state, mirrored_at: None }
}

fn bucket(feed: FeedPhase, boundary: Option<Sequence>) -> BucketRecord {
    BucketRecord {
        name: name(),
        owner: "root".into(),
        phase: BucketPhase::Open,
        versioning: VersioningState::Enabled,
        sequence: Sequence(4),
        last_modified: Timestamp(6),
        versions: 0,
        live: Default::default(),
        settings: 1,
        lock: None,
        usage: BucketUsage::default(),
        mfa_delete: None,
        boundary,
        feed,
        snapshots: Default::default(),
        mirror: Default::default(),
    }
}

fn commands() -> Named {
    let change = |change| command(reader("r", change).into());
    let guarded = |requester| {
        command(
            CommandBody::from(delete("a", None)).with(Guard::Requester(requester)).with(Guard::MfaVerified),
        )
    };
    let refusal = |refusal| record_at(LEVEL, OutcomeRecord(Err(refusal)));
    vec![
        ("add a reader", command(ChangeReader { may_change_others: true, ..add_reader("r") }.into())),
        ("add a reader with a lag", change(ReaderChange::Add { lag_seconds_max: Some(60) })),
        ("advance", change(ReaderChange::Advance(END))),
        ("skip", change(ReaderChange::Skip)),
        ("remove", change(ReaderChange::Remove)),
        ("lease", command(LeaseFeed { bucket: BUCKET, seconds: 7 }.into())),
        ("trim", command(TrimFeed { bucket: BUCKET, keep_seconds: 8 }.into())),
        ("guard: unknown requester", guarded(Requester::default())),
        ("guard: requester", guarded(requester(Ipv6Addr::LOCALHOST.into()))),
        ("refusal: diverged", refusal(Refusal::HistoryDiverged)),
        ("refusal: expired", refusal(Refusal::ChangesExpired)),
        ("refusal: no such reader", refusal(Refusal::NoSuchReader)),
        ("refusal: foreign reader", refusal(Refusal::ForeignReader)),
        ("refusal: too many readers", refusal(Refusal::TooManyReaders)),
    ]
}

/// Every event, and with them every cause.
fn changes() -> Named {
    let (key, sequence) = (target("a").key, Sequence(2));
    let marker =
        ChangedVersion { key, id: VersionId::Null, sequence, object: None, lock: VersionLock::default() };
    let of_marker =
        |cause, event| record_at(LEVEL, change(Some(cause), Event::Version(marker.clone(), event)));
    let retention = Some(Retention { mode: RetentionMode::Compliance, until: Timestamp(7) });
    let lock = VersionLock { retention, legal_hold: Some(LegalHold::On) };
    let object =
        ChangedVersion { id: id(2), object: Some((8, ETag::of_body([1; 16]))), lock, ..marker.clone() };
    let (tags, acl) = (vec![("k".to_owned(), "v".to_owned())], Some(Bytes::from_static(b"acl")));
    let added = ChangeRecord {
        requester: requester([192_u8, 0, 2, 1].into()),
        bypasses_governance: true,
        ..change(None, Event::Version(object, VersionEvent::Added { tags: tags.clone(), acl: acl.clone() }))
    };
    let default =
        Some(DefaultRetention { mode: RetentionMode::Governance, period: RetentionPeriod::Days(9) });
    vec![
        ("change: added", record_at(LEVEL, added)),
        ("change: removed", of_marker(Cause::Lifecycle, VersionEvent::Removed)),
        ("change: tags", of_marker(Cause::Put, VersionEvent::Tags(tags))),
        ("change: ACL", of_marker(Cause::Copy, VersionEvent::Acl(acl))),
        ("change: retention", of_marker(Cause::CompleteUpload, VersionEvent::Retention)),
        ("change: legal hold", of_marker(Cause::Undo, VersionEvent::LegalHold)),
        ("change: versioning", record_at(LEVEL, versioning_change())),
        ("change: lock", record_at(LEVEL, change(None, Event::Lock(BucketLock { default })))),
    ]
}

fn rows() -> Named {
    vec![
        ("key: change", keys::change(BUCKET, Sequence(4))),
        ("key: reader", keys::reader(BUCKET, "r")),
        ("key: feed", keys::feed(BUCKET)),
        ("feed", record_at(LEVEL, FeedRecord { start: START, leased_until: Timestamp(7) })),
        ("active reader", record_at(LEVEL, reader_record(ReaderState::Active))),
        ("expired reader", record_at(LEVEL, reader_record(ReaderState::Expired))),
        ("bucket with an open feed", record_at(LEVEL, bucket(FeedPhase::Open, None))),
        ("bucket with a closed feed", record_at(LEVEL, bucket(FeedPhase::Closed, None))),
        ("imported bucket with an open feed", record_at(LEVEL, bucket(FeedPhase::Open, Some(Sequence(2))))),
    ]
}

fn queries() -> Named {
    let (record, unread_since) = (reader_record(ReaderState::Active), Some(Timestamp(6)));
    let feed = FeedStatus {
        bucket: BUCKET,
        name: name(),
        is_open: true,
        start: START,
        end: END,
        oldest: Some(Timestamp(6)),
        leased_until: Timestamp(7),
        readers: vec![ReaderStatus { name: "r".into(), record, unread_since }],
    };
    let page = ChangePage { changes: vec![(END.sequence, versioning_change())], next: END, is_end: true };
    let changes = |answer| answer_at(LEVEL, Answer::ReadChanges(Some(answer)));
    vec![
        ("query: changes", query(ReadChanges { prefix: "p".into(), waits: true, ..page_after(START) })),
        ("query: feed", query(GetFeed { bucket: BUCKET })),
        ("query: feeds", query(ListFeeds { from: BucketId(2) })),
        ("answer: changes", changes(Ok(page))),
        ("answer: diverged", changes(Err(PositionError::Diverged))),
        ("answer: expired", changes(Err(PositionError::Expired))),
        ("answer: feed", answer_at(LEVEL, Answer::GetFeed(Some(Some(feed.clone()))))),
        ("answer: feeds", answer_at(LEVEL, Answer::ListFeeds((vec![feed], Some(BucketId(2)))))),
    ]
}

#[test]
fn the_bytes_of_feeds_are_golden() {
    let all = [commands(), changes(), rows(), queries()].concat();
    pinned(&all, &expect_file!["../../golden/level-5-feed.txt"]);
}

#[test]
fn a_bucket_record_with_impossible_flags_is_malformed() {
    let open = bucket(FeedPhase::Open, None);
    // No flag, both phases, and an unknown flag.
    for flags in [0, 6, 130] {
        let mut bytes = open.encode(LEVEL);
        *bytes.last_mut().expect("the flags") = flags;
        assert!(BucketRecord::decode(bytes.into()).is_err(), "{flags}");
    }
    let filling = BucketRecord { phase: BucketPhase::Filling, ..open };
    assert!(BucketRecord::decode(filling.encode(LEVEL).into()).is_err());
}
