//! Which deliveries and schedules are reported, and how.

use super::*;
use esker_index::records::{Failures, ReplicationProgress, Schedule};
use esker_types::{BucketName, Sequence};

fn delivery(bucket: &str, error: Option<&str>, unread: u64) -> DeliveryStatus {
    DeliveryStatus {
        bucket: BucketId(1),
        name: BucketName::parse(bucket).unwrap(),
        target: "root:hook".to_owned(),
        revision: 1,
        position: None,
        unread,
        unread_since: None,
        delivered: 0,
        is_claimed: true,
        is_paused: false,
        is_ending: false,
        error: error.map(str::to_owned),
        replication: None,
    }
}

fn lines(found: &[Finding]) -> Vec<String> {
    found.iter().map(|finding| format!("{}: {}", finding.kind, finding.text)).collect()
}

#[test]
fn each_delivery_in_trouble_is_counted_once_and_without_its_error() {
    let error = Some("http://secret.test refused");
    let replication = Some(ReplicationProgress {
        exact_from: Sequence(0),
        is_scan_owed: false,
        doubts: Vec::new(),
        cursor: None,
        unsettled: None,
        stuck: None,
        skipped: None,
        failures: Failures { count: 1, ..Failures::default() },
    });
    let mut all = vec![
        delivery("well", None, LAGGING_UNREAD - 1),
        delivery("slow", None, LAGGING_UNREAD),
        DeliveryStatus { unread_since: Some(Timestamp(0)), ..delivery("late", None, 1) },
        DeliveryStatus { is_paused: true, ..delivery("held", error, LAGGING_UNREAD) },
        DeliveryStatus { replication, ..delivery("odd", None, 0) },
    ];
    all.extend(["aaa", "bbb", "ccc", "ddd"].map(|name| delivery(name, error, 1)));
    assert_eq!(
        lines(&of_deliveries(&all, Timestamp::from_millis(DELIVERY_LAG_SECONDS * 1000))),
        [
            "delivery_failing: 4 deliveries of events are failing: aaa to hook, bbb to hook, ccc to hook and others. See \
             esker target list",
            "delivery_paused: 1 delivery of events is paused: held to hook. See esker job list",
            "delivery_lagging: 2 deliveries of events are lagging: slow to hook, late to hook. See esker target list",
            "replication_incomplete: 1 replication is missing objects: odd to hook. See esker job list",
        ]
    );
}

#[test]
fn a_schedule_is_reported_once_it_is_paused_or_overdue_or_its_author_is_removed() {
    let (since, author) = (Timestamp(1_800_000_000_000), format!("AIDA{}", "A".repeat(17)));
    let due = ScheduleRecord {
        schedule: Schedule { every_seconds: 60, count: 1, lock_seconds: None },
        author: None,
        since,
        last_slot: Timestamp(0),
        is_paused: false,
    };
    let removed = BTreeSet::from([author_row(&author).unwrap()]);
    let all = [
        ("held", ScheduleRecord { is_paused: true, ..due.clone() }),
        ("held", ScheduleRecord { is_paused: true, ..due.clone() }),
        ("orphan", ScheduleRecord { author: Some(author), ..due.clone() }),
        ("late", due),
    ]
    .map(|(bucket, schedule)| (bucket.to_owned(), schedule));
    let after = |millis| lines(&of_schedules(&all, &removed, since.plus_millis(millis)));
    let paused = "snapshots_missed: Snapshot schedules are paused in held, orphan. Set them again with esker snapshot schedule";
    let overdue = "snapshots_missed: scheduled snapshots are overdue in late. See the leader's log";
    assert_eq!(after(OVERDUE_MILLIS - 1), [paused]);
    assert_eq!(after(OVERDUE_MILLIS), [paused, overdue]);
}
