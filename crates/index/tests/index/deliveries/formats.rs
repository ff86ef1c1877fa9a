//! The bytes of targets, queues and deliveries: commands, rows, outcomes and queries.

use crate::support::deliveries::{
    HOOK, QUEUE, backlog, create_queue, external, notify, on_delivery, on_queue, on_target, receive,
    remove_rules, report, send,
};
use crate::support::golden::{answer_at, command, pinned, query, record_at};
use crate::support::import::name;
use crate::support::requests::BUCKET;
use esker_index::command::{
    ChangeTarget, DeliveryChange, DeliveryReport, PutNotifications, QueueChange, SweepQueues, TargetChange,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Done, OutcomeRecord, Refusal};
use esker_index::query::{
    Answer, ChangePage, CountInFlight, DeliveryPage, DeliveryStatus, GetMessages, GetTarget,
    HasDroppedQueues, ListDeliveries, ListTargets, PeekQueue, ReadDelivery,
};
use esker_index::records::{
    DeliveryRecord, DeliveryRules, DeliveryState, ExternalTarget, MessageRecord, Position, QueueAttributes,
    QueueRecord, Receipt, TargetKind, TargetOptions, TargetRecord,
};
use esker_types::{FormatLevel, Sequence, Timestamp};
use expect_test::expect_file;

const LEVEL: FormatLevel = FormatLevel::Five;
const POSITION: Position = Position { sequence: Sequence(2), mark: 3 };
const RECEIPT: Receipt = Receipt { queue: 4, number: 5, receives: 6 };
const QUEUE_RECORD: QueueRecord = QueueRecord {
    id: 4,
    attributes: QueueAttributes { visibility_seconds: 1, retention_seconds: 60, wait_seconds: 2 },
    messages: 3,
    next: 9,
    oldest: (Timestamp(7), 5),
    first_visible: (Timestamp(8), 6),
};

type Named = Vec<(&'static str, Vec<u8>)>;

fn secured() -> ExternalTarget {
    ExternalTarget { secret: Some("sealed".into()), ca: Some("pem".into()), ..external("https://a") }
}

fn target(kind: TargetKind) -> TargetRecord {
    TargetRecord { created: Timestamp(1), modified: Timestamp(2), kind, options: None }
}

fn message() -> MessageRecord {
    let (sent, visible_at, first_received) = (Timestamp(1), Timestamp(3), Some(Timestamp(2)));
    MessageRecord { body: "event".into(), sent, visible_at, receives: 6, first_received }
}

pub(super) fn delivery(state: DeliveryState) -> DeliveryRecord {
    let (error, test, gap, ends_at) = (None, None, None, None);
    DeliveryRecord {
        revision: 7,
        state,
        delivered: 8,
        error,
        test,
        gap,
        ends_at,
        outlives_bucket: false,
        replication: None,
    }
}

fn rules() -> DeliveryRules {
    DeliveryRules(vec![(Sequence(1), Some("rules".into())), (Sequence(4), None)])
}

/// In an order in which most of them succeed, for the fuzzer.
fn commands() -> Named {
    let of_delivery = |change| command(on_delivery(change).into());
    let of_hook = |change| command(on_target(HOOK, change));
    let of_queue = |change| command(on_target(QUEUE, change));
    let (test, gap, error) = (Some(Timestamp(4)), Some(Timestamp(5)), Some("down".into()));
    let failure = DeliveryReport { delivered: 6, test, gap, error, releases: true, ..report(7, POSITION) };
    let (visibility_seconds, retention_seconds) = (Some(1), Some(60));
    let configure =
        TargetChange::ConfigureQueue { visibility_seconds, retention_seconds, wait_seconds: None };
    vec![
        ("add a target", of_hook(TargetChange::Add(external("http://a")))),
        ("replace a target", of_hook(TargetChange::Replace(secured()))),
        ("remove a target", of_hook(TargetChange::Remove)),
        ("create a queue", command(create_queue(QUEUE))),
        ("configure a queue", of_queue(configure)),
        ("send", command(send(3))),
        ("receive", command(receive(1))),
        ("receive with a timeout", command(on_queue(QueueChange::Receive { max: 2, visibility_seconds }))),
        ("set visibility", command(on_queue(QueueChange::SetVisibility(vec![(RECEIPT, 7)])))),
        ("delete messages", command(on_queue(QueueChange::Delete(vec![RECEIPT])))),
        ("trim a queue", command(on_queue(QueueChange::Trim))),
        ("purge a queue", of_queue(TargetChange::PurgeQueue)),
        ("delete a queue", of_queue(TargetChange::DeleteQueue)),
        ("sweep", command(SweepQueues.into())),
        (
            "put rules",
            command(PutNotifications { sends_test: true, ..notify(&[HOOK, QUEUE], "rules") }.into()),
        ),
        ("claim", of_delivery(DeliveryChange::Claim(7))),
        ("report", of_delivery(DeliveryChange::Report(report(7, POSITION)))),
        ("report a failure", of_delivery(DeliveryChange::Report(failure))),
        ("pause", of_delivery(DeliveryChange::Pause)),
        ("resume", of_delivery(DeliveryChange::Resume)),
        ("skip one", of_delivery(DeliveryChange::SkipOne(POSITION))),
        ("skip all", of_delivery(DeliveryChange::SkipAll)),
        ("remove rules", command(remove_rules().into())),
        ("cancel", of_delivery(DeliveryChange::Cancel)),
    ]
}

fn outcomes() -> Named {
    let outcome = |outcome| record_at(LEVEL, OutcomeRecord(outcome));
    vec![
        ("done: received", outcome(Ok(Done::Received(vec![RECEIPT])))),
        ("done: gap", outcome(Ok(Done::Gap))),
        ("refusal: no such target", outcome(Err(Refusal::NoSuchTarget))),
        ("refusal: target exists", outcome(Err(Refusal::TargetExists))),
        ("refusal: too many targets", outcome(Err(Refusal::TooManyTargets))),
        ("refusal: queue full", outcome(Err(Refusal::QueueFull))),
        ("refusal: too many rule changes", outcome(Err(Refusal::TooManyRuleChanges))),
        ("refusal: purges in progress", outcome(Err(Refusal::PurgesInProgress))),
    ]
}

fn rows() -> Named {
    let ending = DeliveryRecord {
        error: Some("down".into()),
        test: Some(Timestamp(1)),
        gap: Some(Timestamp(2)),
        ends_at: Some(Sequence(4)),
        outlives_bucket: true,
        ..delivery(DeliveryState::Claimed)
    };
    vec![
        ("key: target", keys::target(HOOK)),
        ("key: message", keys::message(4, 5)),
        ("key: visibility", keys::visibility(4, (Timestamp(3), 5))),
        ("key: dropped queue", keys::of_queue(RowKind::DroppedQueue, 4)),
        ("key: delivery", keys::delivery(BUCKET, HOOK)),
        ("key: rules", keys::delivery_rules(BUCKET, HOOK)),
        ("key: reader", keys::delivery_reader(BUCKET, HOOK)),
        ("external target", record_at(LEVEL, target(TargetKind::External(secured())))),
        ("queue", record_at(LEVEL, target(TargetKind::Queue(QUEUE_RECORD)))),
        ("dropped queue", record_at(LEVEL, QUEUE_RECORD)),
        ("message", record_at(LEVEL, message())),
        ("idle delivery", record_at(LEVEL, delivery(DeliveryState::Idle))),
        ("paused delivery", record_at(LEVEL, delivery(DeliveryState::Paused))),
        ("claimed delivery that is ending", record_at(LEVEL, ending)),
        ("rules", record_at(LEVEL, rules())),
    ]
}

fn queries() -> Named {
    let now = Timestamp(3);
    vec![
        ("query: delivery", query(ReadDelivery { after: Some(POSITION), waits: true, ..backlog() })),
        ("query: deliveries", query(ListDeliveries { only_due: true })),
        ("query: target", query(GetTarget { target: HOOK.into() })),
        ("query: targets", query(ListTargets { prefix: "0".into(), after: HOOK.into() })),
        ("query: peek", query(PeekQueue { target: QUEUE.into(), now, awaits: Some((4, 9)) })),
        ("query: in flight", query(CountInFlight { target: QUEUE.into(), now })),
        ("query: messages", query(GetMessages { receipts: vec![RECEIPT] })),
        ("query: dropped queues", query(HasDroppedQueues)),
    ]
}

fn answers() -> Named {
    let page = DeliveryPage {
        name: name(),
        owner: "root".into(),
        record: delivery(DeliveryState::Claimed),
        rules: rules(),
        page: ChangePage { changes: Vec::new(), next: POSITION, is_end: true },
    };
    let status = DeliveryStatus {
        bucket: BUCKET,
        name: name(),
        target: HOOK.into(),
        revision: 7,
        position: Some(POSITION),
        unread: 4,
        unread_since: Some(Timestamp(5)),
        delivered: 8,
        is_claimed: true,
        is_paused: false,
        is_ending: true,
        error: Some("down".into()),
        replication: None,
    };
    let (hook, queue) =
        (target(TargetKind::External(external("http://a"))), target(TargetKind::Queue(QUEUE_RECORD)));
    let all = [
        ("answer: delivery", Answer::ReadDelivery(Some(page))),
        ("answer: deliveries", Answer::ListDeliveries(vec![status])),
        ("answer: target", Answer::GetTarget(Some(hook.clone()))),
        ("answer: targets", Answer::ListTargets(vec![(HOOK.into(), hook)])),
        ("answer: peek", Answer::PeekQueue(Some((QUEUE_RECORD, true)))),
        ("answer: in flight", Answer::CountInFlight(Some((queue, 2)))),
        ("answer: messages", Answer::GetMessages(vec![(RECEIPT, message())])),
        ("answer: dropped queues", Answer::HasDroppedQueues(true)),
    ];
    all.map(|(name, answer)| (name, answer_at(LEVEL, answer))).into()
}

#[test]
fn the_bytes_of_notifications_are_golden() {
    let all = [commands(), outcomes(), rows(), queries(), answers()].concat();
    pinned(&all, &expect_file!["../../golden/level-5-notifications.txt"]);
}

#[test]
fn the_bytes_of_options_are_pinned() {
    let options =
        TargetOptions { policy: Some("{}".into()), message_bytes_max: Some(9), has_minio_format: true };
    let plain = target(TargetKind::External(external("a")));
    assert_eq!(record_at(FormatLevel::Six, plain.clone()), record_at(LEVEL, plain.clone()));
    let change = TargetChange::Add(external("a"));
    let all = [
        ("row", record_at(FormatLevel::Six, TargetRecord { options: Some(options.clone()), ..plain })),
        ("add a target", command(ChangeTarget { target: HOOK.into(), change, options }.into())),
        ("hide", command(on_queue(QueueChange::Hide(vec![(RECEIPT, 7)])))),
    ];
    pinned(&all, &expect_file!["../../golden/level-6-targets.txt"]);
}
