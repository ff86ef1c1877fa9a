//! The repair of targets, queues and deliveries: nothing goes to a revoked address, and no event is lost unannounced.

use super::import::{repair_in, under};
use super::{Table, table};
use crate::support::deliveries::{
    HOOK, QUEUE, backlog, create_queue, deliveries, external, notify, on_delivery, on_queue, on_target,
    queue, receive, send,
};
use crate::support::feed::status;
use crate::support::import::{created, name};
use crate::support::requests::{BUCKET, delete, put};
use crate::support::rows::Group;
use esker_index::command::{
    CommandBody, DeliveryChange, NewData, PurgeBucket, QueueChange, RemoveBucket, SealBucket, TargetChange,
};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::{Done, Step};
use esker_index::query::{GetBucketSetting, GetTarget, SettingKind};
use esker_index::repair::Finding;

fn run(group: &mut Group, commands: impl IntoIterator<Item = CommandBody>) {
    for command in commands {
        group.run(command).expect("it is done");
    }
}

/// An empty bucket with two unread changes for `HOOK`, and its rows from when `QUEUE` was a target, too.
fn notifying() -> (Group, Table) {
    let mut group = created(None, None);
    run(&mut group, [notify(&[HOOK, QUEUE], "one").into()]);
    let earlier = table(&group.rows);
    run(
        &mut group,
        [notify(&[HOOK], "two").into(), put("a", NewData::Empty).into(), delete("a", None).into()],
    );
    (group, earlier)
}

/// A queue with the messages 2 to 4, of which the first is in flight; and the rows from when it had 0 to 2.
fn with_messages() -> (Group, Table) {
    let mut group = created(None, None);
    run(&mut group, [on_target(HOOK, TargetChange::Add(external("revoked"))), create_queue(QUEUE), send(1)]);
    run(&mut group, [on_target(QUEUE, TargetChange::PurgeQueue), send(3)]);
    let earlier = table(&group.rows);
    let Ok(Done::Received(receipts)) = group.run(receive(2)) else { panic!("it has messages") };
    run(&mut group, [on_queue(QueueChange::Delete(receipts)), send(2), receive(1)]);
    run(&mut group, [on_target(HOOK, TargetChange::Replace(external("new")))]);
    (group, earlier)
}

fn received(group: &mut Group) -> Vec<u64> {
    let Ok(Done::Received(receipts)) = group.run(receive(10)) else { panic!("it is a queue") };
    receipts.iter().map(|receipt| receipt.number).collect()
}

#[test]
fn damaged_deliveries_are_dropped_with_their_rules_and_readers_and_that_is_reported() {
    let kinds = [RowKind::Delivery, RowKind::DeliveryRules, RowKind::Bucket].map(|kind| kind.tag().to_vec());
    for prefix in kinds.into_iter().chain([keys::bucket_setting(BUCKET, SettingKind::NOTIFICATION)]) {
        for is_stale in [false, true] {
            let (mut group, earlier) = notifying();
            let findings =
                repair_in(&mut group, &if is_stale { earlier } else { Table::new() }, &under(&prefix));
            assert!(findings.contains(&Finding::Notifications(name())), "{prefix:?}: {findings:?}");
            let setting = group.answer(&GetBucketSetting { bucket: BUCKET, kind: SettingKind::NOTIFICATION });
            assert_eq!(setting.expect("it exists").value, None);
            assert_eq!((deliveries(&group), status(&group).readers), (vec![], vec![]));
        }
    }
}

// changes 10
#[test]
fn a_delivery_whose_reader_or_feed_is_damaged_continues_after_a_gap() {
    for kind in [RowKind::Reader, RowKind::Change, RowKind::Feed] {
        for is_stale in [false, true] {
            let (mut group, earlier) = notifying();
            let findings =
                repair_in(&mut group, &if is_stale { earlier } else { Table::new() }, &under(kind.tag()));
            assert!(!findings.contains(&Finding::Notifications(name())), "{kind:?}: {findings:?}");
            let claim = on_delivery(DeliveryChange::Claim(deliveries(&group)[0].revision));
            assert_eq!(group.run(claim.into()), Ok(Done::Gap), "{kind:?}");
            run(&mut group, [put("b", NewData::Empty).into()]);
            let page = group.answer(&backlog()).expect("it continues");
            let rules: Vec<_> =
                page.page.changes.iter().map(|(sequence, _)| page.rules.at(*sequence)).collect();
            assert_eq!((rules, page.record.gap), (vec![Some(&"two".into())], Some(group.now)));
            assert_eq!(status(&group).readers.len(), 1);
        }
    }
}

// changes 2
#[test]
fn a_deleted_bucket_whose_last_events_are_damaged_is_purged() {
    let purge = || CommandBody::from(PurgeBucket { bucket: BUCKET });
    for kind in [RowKind::Delivery, RowKind::DeliveryRules, RowKind::Reader, RowKind::Change, RowKind::Feed] {
        let (mut group, _) = notifying();
        let remove = RemoveBucket { name: name(), bucket: BUCKET };
        run(&mut group, [SealBucket { bucket: BUCKET }.into(), remove.into(), purge()]);
        assert_eq!(deliveries(&group).len(), 1);
        repair_in(&mut group, &Table::new(), &under(kind.tag()));
        assert_eq!(deliveries(&group), [], "{kind:?}");
        while group.run(purge()) == Ok(Done::Step(Step::More)) {}
        assert!(!table(&group.rows).contains_key(&keys::bucket(BUCKET)), "{kind:?}");
    }
}

// changes 13
#[test]
fn a_queue_keeps_the_messages_that_are_left_and_reuses_no_number() {
    use RowKind::{DroppedQueue, Message, Target, Visibility};
    for (kind, is_stale, visible, in_flight) in [
        (Message, false, &[5][..], 0),
        (Message, true, &[0, 1, 2, 5], 0),
        (Visibility, false, &[3, 4, 5], 1),
        (Visibility, true, &[3, 4, 5], 1),
        (DroppedQueue, false, &[3, 4, 5], 1),
        (Target, true, &[3, 4, 5], 1),
    ] {
        let (mut group, earlier) = with_messages();
        let findings =
            repair_in(&mut group, &if is_stale { earlier } else { Table::new() }, &under(kind.tag()));
        assert!(findings.contains(&Finding::Targets), "{kind:?}: {findings:?}");
        run(&mut group, [send(1)]);
        assert_eq!(received(&mut group), visible, "{kind:?}");
        assert_eq!(queue(&group).map(|queue| queue.messages), Some(visible.len() as u64 + in_flight));
        assert_eq!(group.answer(&GetTarget { target: HOOK.into() }).is_some(), kind != Target, "{kind:?}");
    }
}

#[test]
fn the_messages_of_a_lost_queue_are_deleted() {
    let (mut group, _) = with_messages();
    let findings = repair_in(&mut group, &Table::new(), &under(&keys::target(QUEUE)));
    assert!(findings.contains(&Finding::Targets), "{findings:?}");
    assert!(!group.rows.iter().any(|(row, _)| row.starts_with(RowKind::Message.tag())));
    assert!(group.answer(&GetTarget { target: HOOK.into() }).is_some());
}
