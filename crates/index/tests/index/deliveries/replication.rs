//! Deliveries that replicate: their rules, scans, doubts and failures, and their bytes.

use super::write;
use crate::support::deliveries::{HOOK, deliveries, notify, remove_rules, replicate, report};
use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::import::created;
use crate::support::requests::BUCKET;
use crate::support::rows::Group;
use esker_index::command::DeliveryChange::{Claim, Report, ReportCopies, SkipAll, SkipOne};
use esker_index::command::{
    ChangeDelivery, CommandBody, CopyReport, DeliveryChange, DeliveryReport, PurgeBucket, PutVersioning,
    ScanStep, SealBucket,
};
use esker_index::outcome::{Outcome, Refusal};
use esker_index::query::{Answer, DeliveryStatus, DestinationStatus, GetReplication, ListDeliveries};
use esker_index::records::{
    DeliveryRecord, DeliveryState, Doubt, Failure, Failures, Position, ReplicationProgress,
};
use esker_types::{FormatLevel, Sequence, Timestamp, VersioningState};
use expect_test::expect_file;
use proptest::prelude::*;

fn versioning(state: VersioningState) -> CommandBody {
    PutVersioning { bucket: BUCKET, state, mfa_delete: None }.into()
}

fn replicating() -> Group {
    let mut group = created(None, None);
    group.run(versioning(VersioningState::Enabled)).expect("it is enabled");
    group.run(replicate(&["copy"]).into()).expect("the rules are set");
    group
}

fn status(group: &Group) -> DeliveryStatus {
    deliveries(group).into_iter().find(|delivery| delivery.replication.is_some()).expect("it exists")
}

fn progress(group: &Group) -> ReplicationProgress {
    group.answer(&GetReplication { bucket: BUCKET }).remove(0).progress
}

fn on_copy(change: DeliveryChange) -> ChangeDelivery {
    ChangeDelivery { bucket: BUCKET, target: DeliveryRecord::replication_name(HOOK, "copy"), change }
}

fn claim(group: &mut Group) {
    group.run(on_copy(Claim(status(group).revision)).into()).expect("it is claimed");
}

fn advance(group: &mut Group, position: Position, releases: bool, copies: CopyReport) -> Outcome {
    let report = DeliveryReport { releases, ..report(status(group).revision, position) };
    group.run(on_copy(ReportCopies(report, copies)).into())
}

fn scanned() -> CopyReport {
    CopyReport { scan: Some(ScanStep::Finished), ..CopyReport::default() }
}

fn failure(sequence: u64) -> Failure {
    Failure { sequence: Sequence(sequence), key: "k".into(), reason: "refused".into() }
}

// changes 28
#[test]
fn replication_and_suspended_versioning_exclude_each_other() {
    let mut group = replicating();
    assert_eq!(group.run(versioning(VersioningState::Suspended)), Err(Refusal::ReplicationNeedsVersioning));
    group.run(replicate(&[]).into()).expect("the rules are removed");
    group.run(versioning(VersioningState::Suspended)).expect("it is suspended");
    assert_eq!(group.run(replicate(&["copy"]).into()), Err(Refusal::ReplicationNeedsVersioning));
}

// changes 28
#[test]
fn notification_rules_and_replication_rules_leave_each_others_deliveries_alone() {
    let mut group = replicating();
    let kinds = |group: &Group| {
        deliveries(group).iter().map(|it| (it.replication.is_some(), it.is_ending)).collect::<Vec<_>>()
    };
    group.run(notify(&[HOOK], "one").into()).expect("they are set");
    write(&mut group, "a");
    group.run(remove_rules().into()).expect("they are removed");
    assert_eq!(kinds(&group), [(false, true), (true, false)]);
    // Its backlog goes at once.
    group.run(replicate(&[]).into()).expect("they are removed");
    assert_eq!(kinds(&group), [(false, true)]);
}

#[test]
fn a_replication_does_not_outlive_its_bucket() {
    let mut group = replicating();
    group.run(SealBucket { bucket: BUCKET }.into()).expect("it is empty");
    group.run(PurgeBucket { bucket: BUCKET }.into()).expect("it is purged");
    assert_eq!(deliveries(&group), []);
}

// changes 29, 31
#[test]
fn new_rules_keep_the_backlog_refuse_the_claimant_and_retry_the_failures() {
    let mut group = replicating();
    claim(&mut group);
    let (first, second) = (write(&mut group, "a"), write(&mut group, "b"));
    advance(&mut group, first, false, CopyReport { failures: vec![failure(first.sequence.0)], ..scanned() })
        .unwrap();
    assert!(!progress(&group).is_scan_owed && progress(&group).failures.contains(first.sequence));
    let stale = ReportCopies(report(status(&group).revision, second), scanned());
    group.run(replicate(&["copy"]).into()).expect("they are set again");
    assert_eq!(group.run(on_copy(stale).into()), Err(Refusal::JobChanged));
    let ReplicationProgress { exact_from, is_scan_owed, failures, .. } = progress(&group);
    assert_eq!(
        (exact_from, is_scan_owed, failures, status(&group).unread),
        (first.sequence, true, Failures::default(), 1)
    );
}

// changes 30
#[test]
fn a_takeover_or_an_unknown_outcome_leaves_a_doubt_and_a_release_does_not() {
    let mut group = replicating();
    let afters = |group: &Group| progress(group).doubts.iter().map(|doubt| doubt.after).collect::<Vec<_>>();
    let (first, second) = (write(&mut group, "a"), write(&mut group, "b"));
    claim(&mut group);
    advance(&mut group, first, true, scanned()).unwrap();
    claim(&mut group);
    assert_eq!(afters(&group), []);
    claim(&mut group);
    advance(&mut group, second, false, CopyReport::default()).unwrap();
    advance(&mut group, second, false, CopyReport { has_doubt: true, ..CopyReport::default() }).unwrap();
    assert_eq!(afters(&group), [first.sequence, second.sequence]);

    let at = progress(&group).doubts[0].at;
    let due = [999, 1_000].map(|millis| progress(&group).scan_after(at.plus_millis(millis), 1_000));
    assert_eq!(due, [None, Some(first.sequence)]);
    let mut misdated = progress(&group);
    misdated.doubts[0].at = at.plus_millis(86_400_000);
    assert_eq!(misdated.scan_after(at, 1_000), Some(first.sequence), "the time was set back");
    advance(&mut group, second, false, CopyReport { uncovered: Some(first.sequence), ..scanned() }).unwrap();
    assert_eq!(afters(&group), [Sequence(first.sequence.0 - 1)]);
    advance(&mut group, second, true, scanned()).unwrap();
    assert_eq!(group.answer(&ListDeliveries { only_due: true }), []);
}

// changes 29
#[test]
fn a_skipped_backlog_is_made_up_for_by_a_scan() {
    let mut group = replicating();
    claim(&mut group);
    let start = status(&group).position.expect("it has one");
    let failed = DeliveryReport { error: Some("down".into()), ..report(status(&group).revision, start) };
    assert_eq!(group.run(on_copy(Report(failed.clone())).into()), Err(Refusal::Malformed));
    group.run(on_copy(ReportCopies(failed, scanned())).into()).unwrap();
    let end = write(&mut group, "a");
    assert_eq!(group.run(on_copy(SkipOne(start)).into()), Err(Refusal::JobChanged));
    group.run(on_copy(SkipAll).into()).unwrap();
    assert_eq!((progress(&group).exact_from, progress(&group).is_scan_owed), (end.sequence, true));
}

proptest! {
    // changes 31
    #[test]
    fn failures_stay_bounded_and_none_is_forgotten(sequences in prop::collection::btree_set(0..1_000u64, 0..300), turn in 0..300usize) {
        let (mut order, mut failures) = (Vec::from_iter(sequences.iter().copied()), Failures::default());
        order.rotate_left(turn.min(sequences.len()));
        order.iter().chain(&order).for_each(|sequence| failures.add(&failure(*sequence)));
        prop_assert!(failures.ranges.len() <= Failures::RANGES_MAX && failures.examples.len() <= Failures::EXAMPLES_MAX);
        prop_assert!(failures.ranges.is_sorted_by(|one, next| one.1 < next.0));
        prop_assert!(order.iter().all(|sequence| failures.contains(Sequence(*sequence))));
        if order.len() <= Failures::RANGES_MAX {
            prop_assert_eq!((0..1_000).filter(|it| failures.contains(Sequence(*it))).collect::<Vec<_>>(), Vec::from_iter(sequences));
            prop_assert_eq!(failures.count, order.len() as u64);
        }
    }
}

#[test]
fn the_bytes_of_replication_are_golden() {
    let (level, position) = (FormatLevel::Five, Position { sequence: Sequence(2), mark: 3 });
    let progress = ReplicationProgress {
        exact_from: Sequence(1),
        is_scan_owed: true,
        doubts: vec![Doubt { after: Sequence(2), at: Timestamp(3) }],
        cursor: Some("c".into()),
        unsettled: Some(Sequence(4)),
        stuck: Some(Sequence(8)),
        skipped: Some(Sequence(9)),
        failures: Failures { ranges: vec![(Sequence(5), Sequence(6))], count: 7, examples: vec![failure(5)] },
    };
    let record = DeliveryRecord {
        replication: Some(progress.clone()),
        ..super::formats::delivery(DeliveryState::Idle)
    };
    let copies = CopyReport {
        has_doubt: true,
        uncovered: Some(Sequence(4)),
        stuck: Some(Sequence(8)),
        scan: Some(ScanStep::Reached("c".into())),
        failures: vec![failure(5)],
    };
    let destination =
        DestinationStatus { destination: "copy".into(), position: Some(position), unread: 4, progress };
    let all = [
        ("put rules", command(replicate(&["copy"]).into())),
        ("delete rules", command(replicate(&[]).into())),
        ("report", command(on_copy(ReportCopies(report(1, position), copies)).into())),
        ("report the end of a scan", command(on_copy(ReportCopies(report(1, position), scanned())).into())),
        ("row", record_at(level, record)),
        ("query", query(GetReplication { bucket: BUCKET })),
        ("answer", answer_at(level, Answer::GetReplication(vec![destination]))),
    ];
    pinned(&all, &expect_file!["../../golden/level-5-replication.txt"]);
}
