//! A source that sends false changes (changes 18, 22, 23).

use super::{DAY_MILLIS, DAY_SECONDS, stored, versioned, wipe};
use crate::support::import::listed;
use crate::support::mirrors::{Pair, forced, status};
use crate::support::requests::{BUCKET, delete, put, target};
use crate::support::snapshots::release_all;
use esker_index::command::{Governance, NewData, PutBucketLock, PutRetention};
use esker_index::outcome::Refusal;
use esker_index::query::{Answer, CopyPage, QueryKind};
use esker_index::records::{
    ChangedVersion, CopiedItem, CopyCursor, CopyNext, Event, MirroredChange, Position, VersionBody,
    VersionEvent,
};
use esker_types::{
    BucketLock, FormatLevel, Retention, RetentionMode, Sequence, Timestamp, VersionId, VersionLock,
    VersioningState,
};

fn changed(change: &mut MirroredChange) -> &mut ChangedVersion {
    let Event::Version(version, _) = &mut change.record.event else { panic!("no version has changed") };
    version
}

#[test]
fn a_source_cannot_backdate_a_version_or_date_it_ahead() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let first = listed(&pair.source)[0].record.last_modified;
    pair.wait(60_000);
    pair.report();
    pair.catch_up();
    pair.write([stored("b", 2)]);
    let now = pair.source.now;
    for (date, refusal) in [
        (now, None),
        (first, Some(Refusal::Malformed)),
        // After the last change, but a view of that time may have been answered.
        (first.plus_millis(30_000), Some(Refusal::Malformed)),
        (now.plus_millis(6_000), Some(Refusal::DateOutOfRange)),
    ] {
        assert_eq!(pair.refusal_of(|change| change.record.date = date), refusal, "{date:?}");
    }
}

#[test]
fn a_version_must_fit_its_place_and_its_data() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let taken = listed(&pair.source).remove(0).record.id;
    pair.write([stored("a", 2)]);
    let object = |change: &mut MirroredChange, size| {
        let VersionBody::Object(object) = &mut change.version.as_mut().expect("it is added").record.body
        else {
            panic!()
        };
        object.size = size;
    };
    let falsehoods: [&dyn Fn(&mut MirroredChange); 7] = [
        &|change| {
            object(change, 1 << 63);
            let version = change.version.as_mut().expect("it is added");
            (version.manifest, version.upload) = (None, None);
        },
        &|change| changed(change).id = taken.clone(),
        &|change| changed(change).id = VersionId::Null,
        &|change| changed(change).sequence = Sequence(1),
        &|change| change.version = None,
        &|change| object(change, 6),
        &|change| change.version.as_mut().expect("it is added").upload = None,
    ];
    for (number, falsify) in falsehoods.into_iter().enumerate() {
        assert_eq!(pair.refusal_of(falsify), Some(Refusal::Malformed), "{number}");
    }
}

#[test]
fn a_source_cannot_end_a_compliance_retention_even_through_a_promotion() {
    let mut source = versioned(&["a"]);
    let retention = Retention { mode: RetentionMode::Compliance, until: source.now.plus_millis(DAY_MILLIS) };
    let retain = PutRetention {
        target: target("a"),
        version: None,
        retention: Some(retention),
        governance: Governance::Respected,
    };
    source.run(PutBucketLock { bucket: BUCKET, lock: BucketLock::default() }.into()).expect("it is set");
    source.run(retain.into()).expect("it is locked");
    let mut pair = Pair::following(source, 0);
    let locked = listed(&pair.source).remove(0);
    pair.write([put("b", NewData::Empty).into()]);

    let on_locked = |retention, event| {
        let (key, id, sequence) = (locked.key.clone(), locked.record.id.clone(), locked.sequence);
        let lock = VersionLock { retention, legal_hold: None };
        Event::Version(ChangedVersion { key, id, sequence, object: None, lock }, event)
    };
    let weaker = [
        Retention { until: Timestamp(1), ..retention },
        Retention { mode: RetentionMode::Governance, ..retention },
    ];
    let weakenings =
        weaker.map(Some).into_iter().chain([None]).map(|it| on_locked(it, VersionEvent::Retention));
    let others =
        [on_locked(None, VersionEvent::Removed), Event::Versioning(VersioningState::Suspended, None)];
    for event in weakenings.chain(others) {
        let refusal = pair.refusal_of(|change| {
            (change.record.event, change.record.bypasses_governance, change.version) =
                (event.clone(), true, None);
        });
        assert!(
            matches!(refusal, Some(Refusal::VersionLocked | Refusal::InvalidBucketState)),
            "{event:?}: {refusal:?}"
        );
    }
    pair.mirror.run(forced()).expect("it is promoted");
    assert_eq!(pair.mirror.run(delete("a", Some(locked.record.id)).into()), Err(Refusal::VersionLocked));
}

#[test]
fn a_removal_with_an_old_date_is_kept_for_the_whole_period() {
    let mut pair = Pair::following(versioned(&["a"]), DAY_SECONDS);
    wipe(&mut pair);
    pair.wait(3 * DAY_MILLIS);
    pair.catch_up();
    release_all(&mut pair.mirror);
    assert_eq!(status(&pair.mirror).kept.count, 1);
}

#[test]
fn a_page_with_too_many_items_is_not_decoded() {
    for (count, is_decoded) in [(1_000, true), (1_001, false)] {
        let (items, next) = (vec![CopiedItem::Hour(1, 1); count], CopyNext::More(CopyCursor::Hours(2)));
        let page = CopyPage { items, next, end: Position { sequence: Sequence(1), mark: 1 } };
        let bytes = Answer::CopyForMirror(Some(Ok(page))).encode(FormatLevel::Five);
        assert_eq!(Answer::decode(QueryKind::CopyForMirror, bytes).is_ok(), is_decoded);
    }
}
