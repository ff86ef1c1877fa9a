//! Commands and queries about targets, queues and deliveries: plain ones for examples, and random ones.

use super::feed::{below, later};
use super::model::Model;
use super::requests::BUCKET;
use super::rows::Group;
use bytes::Bytes;
use esker_index::command::{
    ChangeDelivery, ChangeQueue, ChangeTarget, Command, CommandBody, CopyReport, DeliveryChange,
    DeliveryReport, PutNotifications, PutReplication, QueueChange, ReplicationRules, SweepQueues,
    TargetChange,
};
use esker_index::query::{DeliveryStatus, GetTarget, ListDeliveries, QuerySpec as _, ReadDelivery};
use esker_index::records::{ExternalTarget, Position, QueueAttributes, QueueRecord};
use esker_index::rows::MemoryRows;
use esker_types::{BucketId, BucketName};
use proptest::test_runner::TestRunner;

/// The ids of two targets, in their order.
pub(crate) const HOOK: &str = "000000000001:hook";
pub(crate) const QUEUE: &str = "000000000001:queue";

pub(crate) fn external(url: &str) -> ExternalTarget {
    ExternalTarget { url: url.into(), secret: None, ca: None }
}

pub(crate) fn on_target(target: &str, change: TargetChange) -> CommandBody {
    ChangeTarget { target: target.into(), change, options: Default::default() }.into()
}

pub(crate) fn create_queue(target: &str) -> CommandBody {
    on_target(target, TargetChange::CreateQueue(QueueAttributes::default()))
}

pub(crate) fn on_queue(change: QueueChange) -> CommandBody {
    ChangeQueue { target: QUEUE.into(), change }.into()
}

pub(crate) fn send(count: usize) -> CommandBody {
    on_queue(QueueChange::Send(vec![Bytes::from_static(b"event"); count]))
}

pub(crate) fn receive(max: u32) -> CommandBody {
    on_queue(QueueChange::Receive { max, visibility_seconds: None })
}

pub(crate) fn queue(group: &Group) -> Option<QueueRecord> {
    group.answer(&GetTarget { target: QUEUE.into() })?.queue()
}

/// Gives each of these targets the same rules, and takes all others' away.
pub(crate) fn notify(targets: &[impl AsRef<str>], rules: &str) -> PutNotifications {
    let rules = Bytes::from(rules.to_owned());
    PutNotifications {
        bucket: BUCKET,
        configuration: (!targets.is_empty()).then(|| rules.clone()),
        targets: targets.iter().map(|target| (target.as_ref().to_owned(), rules.clone())).collect(),
        sends_test: false,
    }
}

/// Replicates to these buckets at the target `HOOK`, or to none.
pub(crate) fn replicate(destinations: &[&str]) -> PutReplication {
    let names = destinations.iter().map(|name| BucketName::parse(name).expect("a name")).collect();
    let rules = ReplicationRules { setting: "rules".into(), target: HOOK.into(), destinations: names };
    PutReplication { bucket: BUCKET, rules: (!destinations.is_empty()).then_some(rules) }
}

pub(crate) fn remove_rules() -> PutNotifications {
    notify(&[""; 0], "")
}

/// The ids of so many targets, in their order.
pub(crate) fn many(account: usize, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{account:012}:{number:04}")).collect()
}

pub(crate) fn on_delivery(change: DeliveryChange) -> ChangeDelivery {
    ChangeDelivery { bucket: BUCKET, target: HOOK.into(), change }
}

pub(crate) fn report(revision: u64, position: Position) -> DeliveryReport {
    DeliveryReport { revision, position, delivered: 0, test: None, gap: None, error: None, releases: false }
}

pub(crate) fn deliveries(group: &Group) -> Vec<DeliveryStatus> {
    group.answer(&ListDeliveries { only_due: false })
}

pub(crate) fn backlog() -> ReadDelivery {
    ReadDelivery { bucket: BUCKET, target: HOOK.into(), after: None, max: 1_000, waits: false }
}

/// A command about a target, a queue or a delivery.
pub(crate) fn random(model: &Model, rows: &MemoryRows, runner: &mut TestRunner) -> Command {
    let (bucket, number) = (BucketId(u64::from(1 + below(runner, 2))), below(runner, 3));
    let all = ListDeliveries { only_due: false }.answer(rows).expect("rows can be read");
    let has_queue = GetTarget { target: QUEUE.into() }.answer(rows).expect("rows can be read").is_some();
    let body = match (below(runner, 12), all.get(number as usize).or(all.first())) {
        (0, _) => on_target(HOOK, TargetChange::Replace(external(&number.to_string()))),
        (1..=4, _) if !has_queue => create_queue(QUEUE),
        (1 | 2, _) => send(3),
        (3, _) => receive(2),
        (4, _) if number == 0 => SweepQueues.into(),
        (4, _) => on_target(QUEUE, TargetChange::PurgeQueue),
        (7, _) => PutReplication { bucket, ..replicate(&["copy-1", "copy-2"][..number as usize]) }.into(),
        (5 | 6, _) | (_, None) => {
            let rules = notify(&[HOOK, QUEUE][..number as usize], &below(runner, 2).to_string());
            PutNotifications { bucket, ..rules }.into()
        }
        (_, Some(status)) => {
            let (bucket, target) = (status.bucket, status.target.clone());
            let page = ReadDelivery { bucket, target: target.clone(), max: number, ..backlog() }.answer(rows);
            let change = match page.expect("rows can be read").filter(|_| status.is_claimed) {
                Some(_) if below(runner, 4) == 0 => DeliveryChange::SkipAll,
                Some(page) if status.replication.is_some() => DeliveryChange::ReportCopies(
                    report(status.revision, page.page.next),
                    CopyReport::default(),
                ),
                Some(page) => DeliveryChange::Report(report(status.revision, page.page.next)),
                None => DeliveryChange::Claim(status.revision),
            };
            ChangeDelivery { bucket, target, change }.into()
        }
    };
    later(model, 0, body)
}
