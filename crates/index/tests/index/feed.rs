//! Change feeds: what a change records, which positions can be read, and how pages end.

mod formats;
mod readers;
mod replay;

use crate::support::feed::{add_reader, bucket_record, follow, page_after, read, reader, status, tag};
use crate::support::import::{filling, finish, open, versioning};
use crate::support::requests::{
    BUCKET, complete, copy, create_upload, data, delete, group_at, put, put_part, target,
};
use crate::support::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    Attachments, Command, CommandBody, DeleteObject, Expected, ExpireObjects, Governance, Guard, KeyRemovals,
    LeaseFeed, NewData, OpenBucket, PurgeBucket, PutAcl, PutBucketLock, PutBucketQuota, PutLegalHold,
    PutObject, PutRetention, PutTags, ReaderChange, RemoveVersions, SealBucket, TrimFeed, UndoKeys,
    UndoneKey, VersionRemoval,
};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{GetFeed, ListFeeds, PositionError, QueryHeader as _, ReadChanges};
use esker_index::records::{Cause, ChangeRecord, Event, Position, Requester, VersionEvent};
use esker_types::{
    BucketId, BucketLock, FormatLevel, LegalHold, RequestId, Sequence, VersionId, VersionUuid,
    VersioningState,
};
use uuid::Uuid;

/// A bucket at sequence 1 that keeps versions and has no feed.
fn bucket() -> Group {
    group_at(FormatLevel::Five, VersioningState::Enabled)
}

/// The same with the reader `r`.
fn followed() -> Group {
    let mut group = bucket();
    follow(&mut group, "r");
    group
}

fn wait(group: &mut Group, seconds: u64) {
    group.now = group.now.plus_millis(seconds * 1000);
}

fn object(key: &str) -> PutObject {
    put(key, NewData::Inline(Bytes::from_static(b"12345")))
}

/// Writes an object a second later, so that its date is the group's time. Returns the feed's end.
fn write(group: &mut Group, key: &str) -> Position {
    wait(group, 1);
    group.run(object(key).into()).expect("it is stored");
    status(group).end
}

fn lease(group: &mut Group, seconds: u32) {
    group.run(LeaseFeed { bucket: BUCKET, seconds }.into()).expect("it is leased");
}

fn trim(group: &mut Group, keep_seconds: u32) {
    assert_eq!(group.run(TrimFeed { bucket: BUCKET, keep_seconds }.into()), Ok(Done::Step(Step::Finished)));
}

/// Runs a command, and returns the changes that it made.
fn changes_of(group: &mut Group, command: CommandBody) -> Vec<ChangeRecord> {
    let end = status(group).end;
    group.run(command).expect("it is applied");
    read(group, end).expect("it is kept").changes.into_iter().map(|(_, change)| change).collect()
}

fn id(sequence: u64) -> VersionId {
    VersionId::Id(VersionUuid::new(Sequence(sequence), 0))
}

fn caused(cause: Cause) -> CommandBody {
    CommandBody::from(object("b"))
        .with(Guard::Requester(Requester { cause: Some(cause), ..Requester::default() }))
}

fn remove(sequence: u64, expected: Expected) -> CommandBody {
    let versions = vec![VersionRemoval { sequence: Sequence(sequence), expected }];
    let keys = vec![KeyRemovals { key: target("b").key, retained: Vec::new(), versions }];
    RemoveVersions { bucket: BUCKET, keys }.into()
}

fn undo(expected: u64, restored: Option<Sequence>) -> CommandBody {
    let keys = vec![UndoneKey { key: target("c").key, expected: Some(Sequence(expected)), restored }];
    UndoKeys { bucket: BUCKET, keys, author: None, entropy: 0 }.into()
}

// changes 1, 8
#[test]
fn each_change_has_the_name_of_its_event() {
    let (mut group, bucket, governance) = (followed(), BUCKET, Governance::Respected);
    let lock = PutBucketLock { bucket, lock: BucketLock::default() };
    let retention = PutRetention { target: target("a"), version: None, retention: None, governance };
    let hold = PutLegalHold { target: target("a"), version: None, hold: LegalHold::Off };
    let expire = ExpireObjects { bucket, objects: vec![(target("b").key, Sequence(4))], entropy: 0 };
    // The first takes sequence 2. Those without a name take none.
    let commands: Vec<(CommandBody, &str)> = vec![
        (object("a").into(), "ObjectCreated:Put"),
        (caused(Cause::Post), "ObjectCreated:Post"),
        (caused(Cause::Copy), "ObjectCreated:Copy"),
        (copy("a", "c").into(), "ObjectCreated:Copy"),
        (undo(5, None), "ObjectRemoved:DeleteMarkerCreated"),
        (undo(6, Some(Sequence(5))), "ObjectCreated:Copy"),
        (expire.into(), "LifecycleExpiration:DeleteMarkerCreated"),
        (remove(3, Expected::Noncurrent { successor: Sequence(4) }), "LifecycleExpiration:Delete"),
        (remove(4, Expected::Id(id(4))), "ObjectRemoved:Delete"),
        (lock.clone().into(), "BucketObjectLock:Put"),
        (lock.into(), ""),
        (tag("a").into(), "ObjectTagging:Put"),
        (PutTags { tags: Vec::new(), ..tag("a") }.into(), "ObjectTagging:Delete"),
        (PutAcl { target: target("a"), version: None, acl: None }.into(), "ObjectAcl:Put"),
        (retention.into(), "ObjectRetention:Put"),
        (hold.into(), "ObjectLegalHold:Put"),
        (delete("a", None).into(), "ObjectRemoved:DeleteMarkerCreated"),
        (delete("a", Some(id(2))).into(), "ObjectRemoved:Delete"),
        (delete("a", Some(id(2))).into(), ""),
        (create_upload("d").into(), ""),
        (put_part("d", data(1)).into(), ""),
        (complete("d").into(), "ObjectCreated:CompleteMultipartUpload"),
        (versioning(VersioningState::Enabled).into(), "BucketVersioning:Put"),
        (PutBucketQuota { bucket, quota: Some(1 << 30) }.into(), ""),
    ];
    for (command, name) in commands {
        let names: Vec<_> = changes_of(&mut group, command.clone()).iter().map(ChangeRecord::name).collect();
        assert_eq!(names.join(" "), name, "{command:?}");
    }
}

// changes 1
#[test]
fn a_null_version_that_replaces_another_is_one_change() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    follow(&mut group, "r");
    write(&mut group, "a");
    let changes = changes_of(&mut group, object("a").into());
    assert!(matches!(
        &changes[..],
        [ChangeRecord { event: Event::Version(version, VersionEvent::Added { .. }), .. }] if version.id == VersionId::Null
    ));
}

// changes 1
#[test]
fn a_change_records_who_asked_and_with_which_proofs() {
    let mut group = followed();
    let mut how = |command| {
        let change = changes_of(&mut group, command).pop().expect("a change");
        (change.requester, change.bypasses_governance, change.has_mfa_code)
    };
    let lock = PutBucketLock { bucket: BUCKET, lock: BucketLock::default() };
    assert_eq!(how(lock.into()), (Requester::default(), false, false));

    // Without the guard, the version's author and the command still tell.
    let (bob, cause) = (Some("bob".to_owned()), Some(Cause::Put));
    let by_bob = PutObject { attachments: Attachments::by(bob.clone()), ..object("a") };
    assert_eq!(how(by_bob.into()), (Requester { author: bob, cause, ..Requester::default() }, false, false));

    let address = Some([192_u8, 0, 2, 1].into());
    let eve = Requester { author: Some("eve".into()), request: Some(7), address, cause: None };
    let removal = DeleteObject { governance: Governance::Bypassed, ..delete("a", Some(id(3))) };
    let removal = CommandBody::from(removal).with(Guard::Requester(eve.clone())).with(Guard::MfaVerified);
    assert_eq!(how(removal), (eve, true, true));

    let author = Some("a".repeat(Attachments::AUTHOR_BYTES_MAX + 1));
    let unbounded = Guard::Requester(Requester { author, ..Requester::default() });
    assert_eq!(group.run(CommandBody::from(object("a")).with(unbounded)), Err(Refusal::Malformed));
}

// changes 3
#[test]
fn a_mark_combines_both_halves_of_the_request_id() {
    let mut group = bucket();
    for (high, body, end) in [
        (0x10, CommandBody::from(add_reader("r")), "1-000000000000001f"),
        (0x20, object("a").into(), "2-000000000000002f"),
    ] {
        let request = RequestId(Uuid::from_u64_pair(high, 0x0f));
        group
            .apply(&Command { request, deadline: group.now, proposed_at: group.now, body })
            .expect("it is done");
        assert_eq!(status(&group).end.to_string(), end);
    }
}

// changes 3
#[test]
fn a_position_has_one_spelling() {
    let position = Position { sequence: Sequence(12), mark: 0xab };
    assert_eq!(Position::parse("12-00000000000000ab"), Some(position));
    let last = Position { sequence: Sequence(u64::MAX), mark: u64::MAX };
    assert_eq!(Position::parse(&last.to_string()), Some(last));
    for text in [
        "",
        "12",
        "12-",
        "12-ab",
        "-00000000000000ab",
        "012-00000000000000ab",
        "+12-00000000000000ab",
        "12-00000000000000AB",
        "12-+0000000000000ab",
        "12-00000000000000ab ",
        "18446744073709551616-00000000000000ab",
    ] {
        assert_eq!(Position::parse(text), None, "{text}");
    }
}

// changes 3
#[test]
fn a_position_diverges_when_a_restored_bucket_reuses_its_sequence() {
    let mut group = followed();
    let (shared, backup) = (write(&mut group, "a"), group.rows.clone());
    let lost = write(&mut group, "lost");
    group.rows = backup;
    assert_eq!(read(&group, lost), Err(PositionError::Diverged));
    assert_eq!(write(&mut group, "other").sequence, lost.sequence);
    assert_eq!(read(&group, lost), Err(PositionError::Diverged));
    assert_eq!(group.run(reader("r", ReaderChange::Advance(lost)).into()), Err(Refusal::HistoryDiverged));
    assert_eq!(read(&group, shared).expect("it is in both histories").changes.len(), 1);
}

// changes 3
#[test]
fn a_position_diverges_when_its_bucket_is_created_again() {
    let mut group = followed();
    let old = status(&group).end;
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    assert_eq!(group.answer(&page_after(old)), None);
    assert_eq!(group.answer(&ListFeeds { from: BucketId(0) }), (Vec::new(), None));
    assert_eq!(group.run(add_reader("s").into()), Err(Refusal::NoSuchBucket));
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}

    group.run(open(None).into()).expect("it opens");
    group.run(versioning(VersioningState::Enabled).into()).expect("it is set");
    assert_eq!(read(&group, old), Err(PositionError::Diverged));
    lease(&mut group, 60);
    assert_eq!((status(&group).end.sequence, status(&group).readers), (old.sequence, Vec::new()));
    assert_eq!(read(&group, old), Err(PositionError::Diverged));
}

// changes 3
#[test]
fn a_position_expires_when_a_change_after_it_is_trimmed() {
    let mut group = bucket();
    lease(&mut group, 60);
    let [first, second, third] = ["a", "b", "c"].map(|key| write(&mut group, key));
    trim(&mut group, 1);
    assert_eq!(read(&group, first), Err(PositionError::Expired));
    assert_eq!(read(&group, second).map(|page| (page.changes.len(), page.next)), Ok((1, third)));
    assert_eq!(read(&group, Position { mark: 0, ..second }), Err(PositionError::Diverged));
}

// changes 3
#[test]
fn a_position_outlasts_a_closed_feed_only_if_nothing_changed_meanwhile() {
    let mut group = bucket();
    lease(&mut group, 0);
    let end = write(&mut group, "a");
    trim(&mut group, 60);
    assert_eq!(read(&group, end), Err(PositionError::Expired));
    lease(&mut group, 0);
    assert_eq!(read(&group, end).map(|page| page.next), Ok(end));

    trim(&mut group, 60);
    group.run(tag("a").into()).expect("it is tagged");
    lease(&mut group, 0);
    assert_eq!(read(&group, end), Err(PositionError::Expired));
}

/// The sequences of a page, the last one that it examined, and whether that is the feed's end.
fn page(group: &Group, after: Position, prefix: &str, max: u32) -> (Vec<u64>, u64, bool) {
    let query = ReadChanges { prefix: prefix.into(), max, ..page_after(after) };
    let page = group.answer(&query).expect("it exists").expect("it is kept");
    assert!(read(group, page.next).is_ok());
    (page.changes.iter().map(|(sequence, _)| sequence.0).collect(), page.next.sequence.0, page.is_end)
}

// changes 4
#[test]
fn a_page_passes_over_changes_outside_its_prefix() {
    let mut group = followed();
    let start = status(&group).start;
    let [first, _, third] = ["a/1", "b/1", "a/2"].map(|key| write(&mut group, key));
    group.run(versioning(VersioningState::Suspended).into()).expect("it is set");
    assert_eq!(page(&group, start, "", 10), (vec![2, 3, 4, 5], 5, true));
    assert_eq!(page(&group, start, "", 4), (vec![2, 3, 4, 5], 5, true));
    assert_eq!(page(&group, start, "", 0), (vec![2], 2, false));
    assert_eq!(page(&group, start, "a/", 10), (vec![2, 4], 5, true));
    assert_eq!(page(&group, first, "a/", 1), (vec![4], 4, false));
    assert_eq!(page(&group, third, "a/", 1), (vec![], 5, true));
    assert_eq!(page(&group, status(&group).end, "", 1), (vec![], 5, true));
}

// changes 4
#[test]
fn a_page_ends_after_a_bounded_number_of_bytes_whether_or_not_they_match() {
    let mut group = followed();
    let after = write(&mut group, "a");
    let acl = Some(Bytes::from(vec![0; Attachments::ACL_BYTES_MAX]));
    let fitting = (ReadChanges::EXAMINED_BYTES_MAX / Attachments::ACL_BYTES_MAX) as u64;
    for _ in 0..=fitting {
        group.run(PutAcl { target: target("a"), version: None, acl: acl.clone() }.into()).expect("it is set");
    }
    let last = after.sequence.0 + fitting;
    assert_eq!(page(&group, after, "a", 1_000), ((3..=last).collect::<Vec<_>>(), last, false));
    assert_eq!(page(&group, after, "b", 1_000), (vec![], last, false));
}

#[test]
fn a_groups_feeds_are_listed_in_pages() {
    let mut group = bucket();
    let last = ListFeeds::PAGE_MAX as u64 + 2;
    for bucket in (2..=last).map(BucketId) {
        group.run(OpenBucket { bucket, ..open(None) }.into()).expect("it opens");
        group.run(LeaseFeed { bucket, seconds: 1 }.into()).expect("it is leased");
    }
    let list = |from| {
        let (feeds, next) = group.answer(&ListFeeds { from: BucketId(from) });
        (feeds.iter().map(|feed| feed.bucket.0).collect::<Vec<_>>(), next)
    };
    assert_eq!(list(0), ((2..last).collect::<Vec<_>>(), Some(BucketId(last))));
    assert_eq!(list(last), (vec![last], None));
}

// changes 1
#[test]
fn tags_acls_and_locks_take_a_sequence_only_in_a_bucket_that_has_or_had_a_feed() {
    let sequences_taken = |mut group: Group| {
        group.run(object("a").into()).expect("it is stored");
        let (before, governance) = (bucket_record(&group.rows, BUCKET).sequence, Governance::Respected);
        let commands: [CommandBody; 5] = [
            PutBucketLock { bucket: BUCKET, lock: BucketLock::default() }.into(),
            tag("a").into(),
            PutAcl { target: target("a"), version: None, acl: None }.into(),
            PutRetention { target: target("a"), version: None, retention: None, governance }.into(),
            PutLegalHold { target: target("a"), version: None, hold: LegalHold::On }.into(),
        ];
        for command in commands {
            group.run(command).expect("it is applied");
        }
        bucket_record(&group.rows, BUCKET).sequence.0 - before.0
    };
    let mut closed = bucket();
    lease(&mut closed, 0);
    trim(&mut closed, 0);
    assert!(!status(&closed).is_open);
    assert_eq!([bucket(), followed(), closed].map(sequences_taken), [0, 5, 5]);
}

fn feed_commands() -> [CommandBody; 3] {
    let bucket = BUCKET;
    [
        add_reader("r").into(),
        LeaseFeed { bucket, seconds: 1 }.into(),
        TrimFeed { bucket, keep_seconds: 1 }.into(),
    ]
}

#[test]
fn a_filling_bucket_gets_no_feed_until_its_import_is_finished() {
    let mut group = filling();
    for command in feed_commands() {
        assert_eq!(group.run(command.clone()), Err(Refusal::BucketFilling));
        assert_eq!(group.run(command.with(Guard::Filler)), Err(Refusal::Malformed));
    }
    let boundary = finish(&mut group);
    follow(&mut group, "r");
    assert_eq!(status(&group).start.sequence, boundary);
    assert_eq!(write(&mut group, "a").sequence.0, boundary.0 + 1);
}

#[test]
fn feeds_need_level_5() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Enabled);
    for command in feed_commands().into_iter().chain([caused(Cause::Put)]) {
        assert_eq!(group.run(command), Err(Refusal::Malformed));
    }
    assert_eq!(group.answer(&GetFeed { bucket: BUCKET }), Some(None));
    assert_eq!([ReadChanges::LEVEL, GetFeed::LEVEL, ListFeeds::LEVEL], [FormatLevel::Five; 3]);
}
