//! Clocks that jump: writes go on after a bounded gap, and the group's time does not jump with them.

use std::time::Duration;

use esker_env::{Clock, SystemClock};
use esker_index::command::{
    Command, DeleteObject, Governance, PutBucketLock, PutRetention, PutVersioning, RaiseLevel,
};
use esker_index::outcome::Refusal;
use esker_index::query::{GetGroupClock, GetGroupSummary};
use esker_rpc::MetadataExt as _;
use esker_rpc::metadata::{Metadata, Proposal};
use esker_rpc::testing::sample;
use esker_types::{BucketId, BucketLock, FormatLevel, Retention, RetentionMode, Timestamp, VersioningState};
use tokio::time::Instant;

use crate::tests::nodes::Cluster;
use crate::tests::support::{Client, GROUP, PATIENCE, put, request, until};

const HOUR_MILLIS: i64 = 3_600_000;

/// A write takes no longer than this when its leader has to be replaced, on a busy machine.
const GAP_MAX: Duration = Duration::from_secs(15);

async fn group_time(client: &Client) -> Timestamp {
    client.0.ask(GROUP, GetGroupSummary).await.unwrap().time
}

/// Writes as a gateway at this node does, by the group's clock.
async fn write(client: &Client, bucket: BucketId, name: &str) {
    let deadline = client.0.group_clock().now().plus_millis(20_000);
    let proposal = Proposal { request: request(), deadline, body: put(bucket, name) };
    let written = tokio::time::timeout(GAP_MAX, client.0.propose(GROUP, proposal)).await;
    written.expect("the gap is bounded").unwrap().unwrap();
}

fn right_now() -> Timestamp {
    SystemClock::new().now()
}

fn is_right(time: Timestamp) -> bool {
    Duration::from_micros(time.0.abs_diff(right_now().0)) < Duration::from_secs(10)
}

fn assert_right(time: Timestamp, what: &str) {
    assert!(is_right(time), "{what} is {time:?} at {:?}", right_now());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_jumps_ahead_dates_nothing_and_lets_another_one_lead() {
    let cluster = Cluster::form(|_| ()).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    let wrong = cluster.leader().await;
    cluster.clocks[wrong].set_ahead(HOUR_MILLIS);
    // At once, through the node itself and through another one.
    let through = [cluster.client(wrong), cluster.client((wrong + 1) % 3)];
    tokio::join!(write(&through[0], bucket, "here"), write(&through[1], bucket, "there"));
    for at in 0..3 {
        let client = cluster.client(at);
        assert_right(group_time(&client).await, "the group's time");
        assert_right(client.0.group_clock().now(), "the group's clock");
    }
    assert_ne!(cluster.leader().await, wrong);

    // Its clock is set right; it may lead again.
    cluster.clocks[wrong].set_ahead(0);
    write(&through[0], bucket, "afterwards").await;
    cluster.assert_equal_states().await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_jumps_back_goes_on_from_the_groups_time_until_another_one_leads() {
    let cluster = Cluster::form(|_| ()).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    let wrong = cluster.leader().await;
    let before = group_time(&cluster.client(wrong)).await;
    cluster.clocks[wrong].set_ahead(-HOUR_MILLIS);
    write(&cluster.client(wrong), bucket, "at-once").await;
    assert!(group_time(&cluster.client(wrong)).await >= before);
    let client = cluster.client(wrong);
    let replaced =
        client.0.wait_for(GROUP, |status| status.leader.is_some_and(|leader| leader.0 != wrong as u64 + 1));
    tokio::time::timeout(PATIENCE, replaced).await.expect("another node leads").unwrap();
    write(&client, bucket, "afterwards").await;
    assert_right(group_time(&client).await, "the group's time");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_wrong_clock_never_leads_for_long() {
    for ahead in [HOUR_MILLIS, -HOUR_MILLIS] {
        let mut cluster = Cluster::form(|_| ()).await;
        let bucket = cluster.client(0).create_bucket("alpha").await;
        let leader = cluster.leader().await;
        let wrong = (leader + 1) % 3;
        cluster.clocks[wrong].set_ahead(ahead);
        // The group is so young that this follower may have applied nothing and had no heartbeat, which would leave it only its
        // own clock. The read makes it apply.
        let client = cluster.client(wrong);
        assert_right(group_time(&client).await, "the group's time");
        until("the leader's time", async || is_right(client.0.group_clock().now())).await;
        drop(client);
        for round in 0..3 {
            write(&cluster.client(wrong), bucket, &format!("before-{round}")).await;
        }
        assert_right(cluster.client(wrong).0.group_clock().now(), "the group's clock");
        assert_right(cluster.client(wrong).0.group_clock().local_now(), "the time of day");
        // One of the other two leads; without the leader there is the wrong clock and a right one.
        cluster.kill(leader).await;
        for round in 0..3 {
            write(&cluster.client(wrong), bucket, &format!("after-{round}")).await;
        }
        let time = group_time(&cluster.client(wrong)).await;
        assert!(time <= right_now().plus_millis(5_000), "time did not jump: {time:?}");
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_nodes_time_goes_on_slowly_when_its_clock_was_ahead_and_is_set_right() {
    let cluster = Cluster::alone(|_| ()).await;
    let client = cluster.client(0);
    let bucket = client.create_bucket("alpha").await;
    cluster.clocks[0].set_ahead(HOUR_MILLIS);
    write(&client, bucket, "in-an-hour").await;
    cluster.clocks[0].set_ahead(0);

    assert_right(client.0.group_clock().local_now(), "the time of day");

    let (begin, before) = (Instant::now(), client.0.group_clock().now());
    // sleep: time must pass, to see that the group's does
    tokio::time::sleep(Duration::from_millis(200)).await;
    write(&client, bucket, "now").await;
    let passed = Duration::from_micros(group_time(&client).await.0 - before.0);
    assert!(passed >= Duration::from_millis(99), "only {passed:?}");
    assert!(passed < begin.elapsed() * 3 / 4, "the clock would never be there: {passed:?}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_of_a_lone_nodes_clock_do_not_add_up_to_an_early_expiry() {
    let cluster = Cluster::alone(|_| ()).await;
    let client = cluster.client(0);
    client.done(RaiseLevel { level: FormatLevel::Six }.into()).await;
    let bucket = client.create_bucket("alpha").await;
    for minutes in [3, 6, 9, 12, 600, 1200, 1800] {
        cluster.clocks[0].set_ahead(minutes * 60_000);
        write(&client, bucket, "key").await;
        let expiry_time = client.0.ask(GROUP, GetGroupClock).await.unwrap().expiry_time();
        let tolerated = (minutes % 6).cast_unsigned() * 60_000_000;
        assert_right(
            Timestamp(expiry_time.0 - tolerated),
            &format!("{minutes} minutes ahead, the expiry time"),
        );
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_jump_during_which_nothing_was_logged_makes_no_later_command_late() {
    let cluster = Cluster::alone(|_| ()).await;
    let client = cluster.client(0);
    let bucket = client.create_bucket("alpha").await;
    let (deadline, body) = (right_now().plus_millis(20_000), put(bucket, "late"));
    let late = Command { request: request(), deadline, proposed_at: Timestamp(0), body };
    cluster.clocks[0].set_ahead(HOUR_MILLIS / 2);
    let refused = client.0.group(GROUP).unwrap().propose_here(&late, late.encode()).await;
    assert!(matches!(refused, Ok(Err(Refusal::Expired))));
    cluster.clocks[0].set_ahead(0);
    write(&client, bucket, "afterwards").await;
    assert_right(group_time(&client).await, "the group's time");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_sees_a_retention_that_is_still_in_rafts_queue() {
    let cluster = Cluster::alone(|_| ()).await;
    let client = cluster.client(0);
    client.done(RaiseLevel { level: FormatLevel::Five }.into()).await;
    let bucket = client.create_bucket("alpha").await;
    client.done(PutVersioning { bucket, state: VersioningState::Enabled, mfa_delete: None }.into()).await;
    client.done(PutBucketLock { bucket, lock: BucketLock { default: None } }.into()).await;
    let (target, version) = (sample::target(bucket, "key"), client.put(bucket, "key").await.shown_id);
    // It has ended by the group's time, but not by the clock once that is set back.
    let until = Timestamp::from_millis(right_now().millis() - HOUR_MILLIS.cast_unsigned());
    let retention = Some(Retention { mode: RetentionMode::Compliance, until });
    let delete = DeleteObject { version: version.clone(), ..sample::delete(target.clone()) };
    let retain = PutRetention { target, version, retention, governance: Governance::Bypassed };
    let (group, deadline) = (client.0.group(GROUP).unwrap(), right_now().plus_millis(20_000));
    let [retain, delete] = [retain.into(), delete.into()].map(|body| Command {
        request: request(),
        deadline,
        proposed_at: Timestamp(0),
        body,
    });
    let mut retaining = Box::pin(group.propose_here(&retain, retain.encode()));
    let _ = futures::poll!(&mut retaining);
    cluster.clocks[0].set_ahead(-3 * HOUR_MILLIS);
    let deleted = group.propose_here(&delete, delete.encode()).await;
    assert!(matches!(deleted, Ok(Err(Refusal::VersionLocked))));
    cluster.shutdown().await;
}
