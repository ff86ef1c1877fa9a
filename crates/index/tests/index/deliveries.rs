//! Deliveries: which rules a change has, who may report progress, and how a delivery ends.

mod formats;
mod limits;
mod replication;

use crate::support::deliveries::{
    HOOK, QUEUE, backlog, deliveries, notify, on_delivery, remove_rules, report,
};
use crate::support::feed::{reader, status};
use crate::support::import::{created, filling, name};
use crate::support::requests::{BUCKET, delete, put};
use crate::support::rows::Group;
use esker_index::backup::portable;
use esker_index::command::DeliveryChange::{Cancel, Claim, Pause, Report, Resume, SkipAll, SkipOne};
use esker_index::command::{
    CommandBody, DeliveryChange, DeliveryReport, Guard, NewData, PurgeBucket, PutNotifications, RaiseLevel,
    ReaderChange, RemoveBucket, SealBucket, TrimFeed,
};
use esker_index::keys::RowKind;
use esker_index::outcome::{Done, Outcome, Refusal, Step};
use esker_index::query::{
    DeliveryPage, DeliveryStatus, GetBucketSetting, ListDeliveries, ListUnfinished, ReadDelivery, SettingKind,
};
use esker_index::records::{Position, ReaderRecord};
use esker_index::restore::{Suspended, suspend};
use esker_index::rows::{MemoryRows, Rows as _};
use esker_types::FormatLevel;

const LAG_MILLIS: u64 = ReaderRecord::LAG_SECONDS_DEFAULT as u64 * 1000;

/// A bucket without versions whose rules `one` name the target `HOOK`.
fn notifying() -> Group {
    let mut group = created(None, None);
    set_rules(&mut group, "one");
    group
}

fn set_rules(group: &mut Group, rules: &str) {
    group.run(notify(&[HOOK], rules).into()).expect("they are set");
}

/// Writes an object a second later, and returns the feed's end.
fn write(group: &mut Group, key: &str) -> Position {
    group.now = group.now.plus_millis(1_000);
    group.run(put(key, NewData::Empty).into()).expect("it is stored");
    status(group).end
}

fn delivery(group: &Group) -> DeliveryStatus {
    deliveries(group).into_iter().find(|delivery| delivery.target == HOOK).expect("it exists")
}

fn page(group: &Group) -> DeliveryPage {
    group.answer(&backlog()).expect("it can continue")
}

fn is_due(group: &Group) -> bool {
    !group.answer(&ListDeliveries { only_due: true }).is_empty()
}

/// The backlog as `KEY:RULES`.
fn pending(group: &Group) -> String {
    let DeliveryPage { rules, page, .. } = page(group);
    let changes = page.changes.iter().map(|(sequence, change)| {
        let rules = rules.at(*sequence).map_or("-".into(), |rules| String::from_utf8_lossy(rules));
        format!("{}:{rules}", change.version().expect("a version").key)
    });
    changes.collect::<Vec<_>>().join(" ")
}

fn change(group: &mut Group, change: DeliveryChange) -> Outcome {
    group.run(on_delivery(change).into())
}

fn claim(group: &mut Group) -> Outcome {
    change(group, Claim(delivery(group).revision))
}

/// Claims the delivery, and returns a report for this position.
fn claimed(group: &mut Group, position: Position) -> DeliveryReport {
    assert_eq!(claim(group), Ok(Done::Nothing));
    report(delivery(group).revision, position)
}

fn deliver(group: &mut Group, position: Position) {
    let report = claimed(group, position);
    assert_eq!(change(group, Report(report)), Ok(Done::Nothing));
}

fn fail(group: &mut Group) -> Position {
    let position = delivery(group).position.expect("it has one");
    let report = DeliveryReport { error: Some("down".into()), ..claimed(group, position) };
    assert_eq!(change(group, Report(report)), Ok(Done::Nothing));
    position
}

fn trim(group: &mut Group) {
    group.run(TrimFeed { bucket: BUCKET, keep_seconds: 0 }.into()).expect("it is trimmed");
}

/// Deletes a bucket after two changes, and returns their positions.
fn delete_bucket(group: &mut Group) -> [Position; 2] {
    let first = write(group, "a");
    group.run(delete("a", None).into()).expect("it is removed");
    let last = status(group).end;
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    group.run(RemoveBucket { name: name(), bucket: BUCKET }.into()).expect("its name is free");
    [first, last]
}

/// Purges the bucket as far as possible. Returns whether any of its rows are left.
fn purge(group: &mut Group) -> bool {
    assert_eq!(group.answer(&ListUnfinished { limit: 9 }).len(), 1);
    while group.run(PurgeBucket { bucket: BUCKET }.into()) == Ok(Done::Step(Step::More)) {}
    assert_eq!(group.answer(&ListUnfinished { limit: 9 }), []);
    group.rows.iter().any(|(row, _)| RowKind::of(row).expect("a kind").bucket_of(row) == Some(BUCKET))
}

// changes 7
#[test]
fn each_change_keeps_the_rules_of_its_sequence() {
    let mut group = created(None, None);
    group.run(put("earlier", NewData::Empty).into()).expect("it is stored");
    set_rules(&mut group, "one");
    let first = write(&mut group, "a");
    set_rules(&mut group, "unused");
    set_rules(&mut group, "two");
    write(&mut group, "b");
    group.run(notify(&[QUEUE], "other").into()).expect("they are set");
    write(&mut group, "c");
    group.run(notify(&[HOOK, QUEUE], "three").into()).expect("they are set");
    let last = write(&mut group, "d");
    assert_eq!(pending(&group), "a:one b:two c:- d:three");
    let states: Vec<_> = deliveries(&group).iter().map(|it| (it.unread, it.is_ending)).collect();
    assert_eq!(states, [(4, false), (2, false)]);

    deliver(&mut group, first);
    trim(&mut group);
    assert_eq!((pending(&group).as_str(), status(&group).start), ("b:two c:- d:three", first));
    deliver(&mut group, last);
    assert_eq!(page(&group).rules.0.len(), 1);
}

// changes 7
#[test]
fn a_target_gets_its_backlog_after_its_rule_is_removed() {
    let mut group = notifying();
    let [first, last] = ["a", "b"].map(|key| write(&mut group, key));
    group.run(remove_rules().into()).expect("they are removed");
    let setting = group.answer(&GetBucketSetting { bucket: BUCKET, kind: SettingKind::NOTIFICATION });
    assert_eq!(setting.expect("it exists").value, None);
    write(&mut group, "c");
    trim(&mut group);
    assert_eq!((pending(&group).as_str(), delivery(&group).unread), ("a:one b:one c:-", 2));
    deliver(&mut group, first);
    assert!(delivery(&group).is_ending);
    deliver(&mut group, last);
    trim(&mut group);
    assert_eq!((deliveries(&group), status(&group).is_open), (vec![], false));
}

#[test]
fn only_a_delivery_that_is_ending_can_be_cancelled_and_one_without_a_backlog_ends_at_once() {
    for has_backlog in [true, false] {
        let mut group = notifying();
        if has_backlog {
            write(&mut group, "a");
        }
        assert_eq!(change(&mut group, Cancel), Err(Refusal::JobChanged));
        group.run(remove_rules().into()).expect("they are removed");
        assert_eq!(change(&mut group, Cancel).is_ok(), has_backlog);
        assert_eq!((deliveries(&group), status(&group).readers), (vec![], vec![]));
    }
}

// changes 2
#[test]
fn a_deleted_bucket_is_purged_only_after_its_last_events() {
    let mut group = notifying();
    let [first, last] = delete_bucket(&mut group);
    assert!(purge(&mut group));
    assert_eq!((pending(&group).as_str(), page(&group).name), ("a:one a:one", name()));
    deliver(&mut group, first);
    assert_eq!(group.answer(&ListUnfinished { limit: 9 }), []);
    deliver(&mut group, last);
    assert!(!purge(&mut group));
}

// changes 2
#[test]
fn a_deleted_bucket_waits_no_longer_than_a_reader_may_lag() {
    let mut group = notifying();
    delete_bucket(&mut group);
    assert!(purge(&mut group));
    group.now = group.now.plus_millis(LAG_MILLIS);
    assert_eq!(claim(&mut group), Ok(Done::Gap));
    assert!(!purge(&mut group));
}

#[test]
fn the_restored_events_of_a_deleted_bucket_do_not_expire() {
    let mut group = notifying();
    let [_, last] = delete_bucket(&mut group);
    assert!(purge(&mut group));
    group.now = group.now.plus_millis(LAG_MILLIS);
    group.run(RaiseLevel { level: FormatLevel::Six }.into()).expect("it is raised");
    suspend(&mut group.rows, &mut Suspended::default()).expect("the rows are readable");
    assert_eq!(claim(&mut group), Ok(Done::Nothing));
    deliver(&mut group, last);
    assert!(!purge(&mut group));
}

// changes 10
#[test]
fn only_the_latest_claimant_reports_and_only_a_later_position_of_this_feed() {
    let mut group = notifying();
    let [first, last] = ["a", "b"].map(|key| write(&mut group, key));
    let idle = delivery(&group).revision;
    assert_eq!(change(&mut group, Report(report(idle, first))), Err(Refusal::JobChanged));
    let overtaken = claimed(&mut group, last);
    let latest = DeliveryReport { delivered: 1, ..claimed(&mut group, first) };
    let foreign = DeliveryReport { position: Position { mark: !last.mark, ..last }, ..latest.clone() };
    assert_eq!(change(&mut group, Claim(idle)), Err(Refusal::JobChanged));
    assert_eq!(change(&mut group, Report(overtaken)), Err(Refusal::JobChanged));
    assert_eq!(change(&mut group, Report(foreign)), Err(Refusal::HistoryDiverged));
    assert_eq!(change(&mut group, Report(latest.clone())), Ok(Done::Nothing));
    assert_eq!(change(&mut group, Report(latest)), Err(Refusal::JobChanged));
    let back = claimed(&mut group, status(&notifying()).start);
    assert_eq!(change(&mut group, Report(back)), Err(Refusal::Malformed));
    assert_eq!((pending(&group).as_str(), delivery(&group).delivered), ("b:one", 1));
}

#[test]
fn the_claimant_of_a_removed_delivery_cannot_move_its_successor() {
    let mut group = notifying();
    let start = status(&group).start;
    let stale = claimed(&mut group, start);
    group.run(remove_rules().into()).expect("they are removed");
    assert_eq!(change(&mut group, Report(stale.clone())), Err(Refusal::JobChanged));
    set_rules(&mut group, "two");
    let position = write(&mut group, "a");
    claimed(&mut group, start);
    assert_eq!(change(&mut group, Report(DeliveryReport { position, ..stale })), Err(Refusal::JobChanged));
}

#[test]
fn a_pause_ends_the_claim_and_outlasts_new_rules() {
    let mut group = notifying();
    let last = write(&mut group, "a");
    let report = claimed(&mut group, last);
    assert_eq!(change(&mut group, Pause), Ok(Done::Nothing));
    set_rules(&mut group, "two");
    assert_eq!(change(&mut group, Report(report)), Err(Refusal::JobChanged));
    assert_eq!((claim(&mut group), is_due(&group)), (Err(Refusal::JobChanged), false));
    assert_eq!((change(&mut group, Resume), is_due(&group)), (Ok(Done::Nothing), true));
    deliver(&mut group, last);
    assert!(!is_due(&group));
}

// changes 7
#[test]
fn a_test_event_is_due_until_the_latest_one_was_tried() {
    let mut group = notifying();
    let [earlier, latest] = [(); 2].map(|()| {
        group.now = group.now.plus_millis(1);
        group
            .run(PutNotifications { sends_test: true, ..notify(&[HOOK], "one") }.into())
            .expect("they are set");
        page(&group).record.test
    });
    for test in [None, earlier, latest] {
        assert!(is_due(&group));
        let start = status(&group).start;
        let report = DeliveryReport { test, ..claimed(&mut group, start) };
        assert_eq!(change(&mut group, Report(report)), Ok(Done::Nothing));
    }
    assert!(!is_due(&group));
}

// changes 10
#[test]
fn after_an_expiry_the_target_is_owed_a_gap_and_gets_the_later_changes() {
    let mut group = notifying();
    let lost = write(&mut group, "a");
    set_rules(&mut group, "two");
    let late = claimed(&mut group, lost);
    group.now = group.now.plus_millis(LAG_MILLIS);
    trim(&mut group);
    assert_eq!(change(&mut group, Report(late)), Err(Refusal::ChangesExpired));
    assert_eq!(group.answer(&ReadDelivery { after: Some(lost), ..backlog() }), None);
    assert_eq!((delivery(&group).position, is_due(&group)), (None, true));

    assert_eq!(claim(&mut group), Ok(Done::Gap));
    let (gap, last) = (Some(group.now), write(&mut group, "b"));
    assert_eq!(pending(&group), "b:two");
    deliver(&mut group, last);
    assert_eq!((page(&group).record.gap, is_due(&group)), (gap, true));
    let report = DeliveryReport { gap, ..claimed(&mut group, last) };
    assert_eq!((change(&mut group, Report(report)), is_due(&group)), (Ok(Done::Nothing), false));
}

// changes 10
#[test]
fn an_operator_skips_the_one_event_that_fails_or_the_whole_backlog() {
    let mut group = notifying();
    let start = status(&group).start;
    let [_, _, last] = ["a", "b", "c"].map(|key| write(&mut group, key));
    assert_eq!(change(&mut group, SkipOne(start)), Err(Refusal::JobChanged));
    fail(&mut group);
    deliver(&mut group, start);
    assert_eq!(delivery(&group).error.as_deref(), Some("down"));
    assert_eq!(change(&mut group, SkipOne(start)), Ok(Done::Nothing));
    assert_eq!((delivery(&group).error, delivery(&group).is_claimed), (None, false));
    fail(&mut group);
    assert_eq!(change(&mut group, SkipOne(start)), Err(Refusal::JobChanged));
    assert_eq!((pending(&group).as_str(), page(&group).record.gap), ("b:one c:one", None));

    assert_eq!(change(&mut group, SkipAll), Ok(Done::Nothing));
    assert_eq!(page(&group).record.gap, Some(group.now));
    write(&mut group, "d");
    // What fails now is the message about the gap.
    assert_eq!(fail(&mut group), last);
    assert_eq!(change(&mut group, SkipOne(last)), Ok(Done::Nothing));
    assert_eq!((pending(&group).as_str(), page(&group).record.gap), ("d:one", None));
}

#[test]
fn a_restored_delivery_is_paused_and_keeps_its_backlog() {
    let mut group = notifying();
    let last = write(&mut group, "a");
    claimed(&mut group, last);
    let mut restored = MemoryRows::default();
    for (row, value) in group.rows.iter() {
        if let Some(value) = portable(row, value.clone()).expect("a row") {
            restored.put(row.to_vec(), value.to_vec());
        }
    }
    group.rows = restored;
    assert!(delivery(&group).is_paused && !is_due(&group));
    assert_eq!((claim(&mut group), pending(&group).as_str()), (Err(Refusal::JobChanged), "a:one"));
}

#[test]
fn no_client_changes_the_reader_of_a_delivery_and_a_filling_bucket_has_none() {
    let mut group = notifying();
    let mut remove = reader(&status(&group).readers[0].name, ReaderChange::Remove);
    remove.may_change_others = true;
    assert_eq!(group.run(remove.into()), Err(Refusal::Malformed));

    let (mut group, rules) = (filling(), CommandBody::from(notify(&[HOOK], "one")));
    assert!(group.run(rules.clone()).is_err() && group.run(rules.with(Guard::Filler)).is_err());
}
