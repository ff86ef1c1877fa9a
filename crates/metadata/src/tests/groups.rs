//! Further groups: founded, moved and deleted as group 0 lists them.

use esker_index::clock::agree;
use esker_index::command::{AdjustTime, ChangeGroup, CommandBody, GroupChange, RaiseLevel};
use esker_index::query::{GetBucket, GetGroupClock, GetGroups};
use esker_rpc::MetadataExt as _;
use esker_rpc::metadata::{Metadata as _, Proposal};
use esker_rpc::testing::sample;
use esker_types::{BucketId, FormatLevel, GroupId};
use metrics_exporter_prometheus::PrometheusBuilder;

use crate::Remedy;
use crate::tests::machine::Machine;
use crate::tests::nodes::{Cluster, node_id};
use crate::tests::support::{GROUP, deadline_in, proposal, put, until};
use crate::{Role, Runtime, Settings};

const FURTHER: GroupId = GroupId(1);
const BUCKET: BucketId = BucketId(1);

/// Asks for these voters, and waits until they are the only holders.
async fn plan(cluster: &Cluster, epoch: u64, voters: &[usize]) {
    let (client, wanted) = (cluster.client(voters[0]), voters.iter().copied().map(node_id).collect());
    client.done(ChangeGroup { group: FURTHER, epoch, change: GroupChange::Plan(wanted) }.into()).await;
    until("the plan is carried out", async || {
        let groups = client.0.ask(GROUP, GetGroups).await.unwrap_or_default();
        groups
            .get(FURTHER)
            .is_some_and(|it| it.is_open() && it.has_wanted_voters() && it.holders == it.voters)
    })
    .await;
}

async fn write(cluster: &Cluster, through: usize, body: CommandBody) {
    let proposal = proposal(body);
    let is_done =
        async || matches!(cluster.client(through).0.propose(FURTHER, proposal.clone()).await, Ok(Ok(_)));
    until("the group takes a command", is_done).await;
}

async fn await_versions(cluster: &Cluster, through: usize, count: u64) {
    let ask = async || cluster.client(through).0.ask(FURTHER, GetBucket { bucket: BUCKET }).await;
    until("the group answers", async || {
        ask().await.map(|it| assert_eq!(it.unwrap().versions, count)).is_ok()
    })
    .await;
}

/// Three nodes, of which these have a further group with one object.
async fn with_group(voters: &[usize], adjust: fn(&mut Settings)) -> Cluster {
    let cluster = Cluster::form_on(Machine::simulated, adjust).await;
    cluster.client(0).done(RaiseLevel { level: FormatLevel::Five }.into()).await;
    for at in 0..3 {
        cluster.register(at).await;
    }
    plan(&cluster, 0, voters).await;
    write(&cluster, 0, sample::open_bucket(BUCKET, "alpha").into()).await;
    write(&cluster, 0, put(BUCKET, "first")).await;
    cluster
}

// scale 2
#[tokio::test(flavor = "multi_thread")]
async fn a_group_moves_away_and_back_and_survives_restarts() {
    let mut cluster = with_group(&[0], |_| ()).await;
    for (epoch, from, to) in [(1, 0, 1), (2, 1, 2), (3, 2, 0)] {
        plan(&cluster, epoch, &[to]).await;
        until("the old replica stops", async || cluster.client(from).0.group(FURTHER).is_err()).await;
        write(&cluster, to, put(BUCKET, &epoch.to_string())).await;
        for at in [from, to] {
            cluster.kill(at).await;
            cluster.start(at).await;
        }
        await_versions(&cluster, to, 1 + epoch).await;
    }
    assert_eq!(cluster.client(0).0.ask(GROUP, GetBucket { bucket: BUCKET }).await.unwrap(), None);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_founder_that_lost_its_log_gets_the_group_back_from_the_others() {
    let mut cluster = with_group(&[0, 1, 2], |_| ()).await;
    cluster.kill(0).await;
    let starting = cluster.start_without_log(0).await;
    cluster.await_start(0, starting).await;
    cluster.kill(1).await;
    write(&cluster, 0, put(BUCKET, "second")).await;
    await_versions(&cluster, 0, 2).await;
    cluster.shutdown().await;
}

#[tokio::test]
async fn the_gauges_of_a_retired_replica_are_zeroed_after_its_last_round() {
    // Only the first node runs on this thread, so only its gauges are recorded.
    let recorder = PrometheusBuilder::new().build_recorder();
    let _recording = metrics::set_default_local_recorder(&recorder);
    let cluster = with_group(&[0], |settings| {
        if settings.node == node_id(0) {
            settings.runtime = Runtime::Current;
        }
    })
    .await;
    let is_zero = || recorder.handle().render().lines().any(|it| it == "esker_metadata_term{group=\"1\"} 0");
    let replica = cluster.client(0).0.group(FURTHER).unwrap();
    plan(&cluster, 1, &[1]).await;
    until("the old replica stops", async || replica.status().role == Role::Stopped).await;
    crate::node::show(&replica);
    assert!(!is_zero());
    drop(replica);
    until("its gauges are zeroed", async || is_zero()).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_voter_of_a_further_group_knows_that_nobody_can_replace_its_rows() {
    let cluster = with_group(&[0], |_| {}).await;
    assert_eq!(cluster.client(0).0.voter_sets()[1..], [vec![node_id(0)]]);
    let remedy = |at| {
        let directory = cluster.client(at).0.group(GROUP).unwrap();
        Remedy::by_rows(&**directory.rows().engine(), node_id(at))
    };
    assert_eq!(remedy(0), Remedy::RestoreBackup);
    assert_ne!(remedy(1), Remedy::RestoreBackup);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_groups_doubt_a_jump_of_all_clocks_and_follow_its_correction_or_confirmation() {
    const YEAR_MILLIS: u64 = 365 * 24 * 3_600_000;
    // An operator has vouched for one year from now, but not for two.
    let cluster = with_group(&[0, 1, 2], |settings| {
        settings.confirmed_time = (settings.node == node_id(2)).then(|| deadline_in(YEAR_MILLIS));
    })
    .await;
    write(&cluster, 0, RaiseLevel { level: FormatLevel::Six }.into()).await;
    let client = cluster.client(0);
    client.done(RaiseLevel { level: FormatLevel::Six }.into()).await;
    for (years, confirmed_years) in [(0, 0), (2, 0), (0, 0), (2, 0), (1, 1)] {
        cluster.clocks.iter().for_each(|clock| clock.set_ahead((years * YEAR_MILLIS).cast_signed()));
        let (time, expiry_time) =
            (deadline_in(years * YEAR_MILLIS), deadline_in(confirmed_years * YEAR_MILLIS));
        for group in [GROUP, FURTHER] {
            until(&format!("{group:?} is {years} years ahead"), async || {
                let clock = client.0.ask(group, GetGroupClock).await.unwrap_or_default();
                clock.history.is_some() && agree(clock.time, time) && agree(clock.expiry_time(), expiry_time)
            })
            .await;
        }
        until("a write by the cluster's time", async || {
            let deadline = client.0.group_clock().now().plus_millis(5_000);
            matches!(
                client.0.propose(FURTHER, Proposal { deadline, ..proposal(put(BUCKET, "k")) }).await,
                Ok(Ok(_))
            )
        })
        .await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_further_group_that_is_left_ahead_of_group_0_takes_writes_and_expires_nothing_early() {
    let cluster = with_group(&[0, 1, 2], |_| ()).await;
    write(&cluster, 0, RaiseLevel { level: FormatLevel::Six }.into()).await;
    let client = cluster.client(0);
    client.done(RaiseLevel { level: FormatLevel::Six }.into()).await;
    let clock = async |group: GroupId| client.0.ask(group, GetGroupClock).await.unwrap_or_default();
    // As after a jump that only group 0 has taken back.
    let ahead = deadline_in(90 * 60_000);
    until("the group is ahead", async || {
        _ = client.0.propose(FURTHER, proposal(AdjustTime::CatchUp(ahead).into())).await;
        clock(FURTHER).await.time >= ahead
    })
    .await;
    until("a write by the cluster's time", async || {
        let deadline = client.0.group_clock().now().plus_millis(10_000);
        let write = Proposal { deadline, ..proposal(put(BUCKET, "k")) };
        matches!(client.0.propose(FURTHER, write).await, Ok(Ok(_)))
    })
    .await;
    for group in [GROUP, FURTHER] {
        assert!(clock(group).await.expiry_time() < deadline_in(60_000), "{group:?}");
    }
    cluster.shutdown().await;
}
