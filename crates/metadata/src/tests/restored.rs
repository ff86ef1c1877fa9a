//! Voters that have forgotten what they acknowledged, as after a restored backup or a disk that lied about its syncs.

use std::collections::BTreeSet;
use std::time::Duration;

use esker_types::BucketId;
use openraft::vote::RaftLeaderId as _;

use crate::codec::Encoded as _;
use crate::network::Link;
use crate::node::are_two;
use crate::proto::{AppendRequest, VoteRequest, append_reply};
use crate::tests::machine::Machine;
use crate::tests::nodes::{Cluster, node_id};
use crate::tests::support::{Client, GROUP, PATIENCE, put, until};
use crate::types::{LeaderId, Vote};
use crate::{Formation, GroupStatus, Peer, Role, Settings};

async fn wait(client: &Client, what: &str, wanted: impl FnMut(&GroupStatus) -> bool) {
    let reached = tokio::time::timeout(PATIENCE, client.0.wait_for(GROUP, wanted)).await;
    assert!(reached.is_ok(), "{what}: {:?}", client.0.status(GROUP));
}

/// A leader stays one on a busy machine: only it knows what was acknowledged to it.
fn patient(settings: &mut Settings) {
    settings.election_timeout_min = Duration::from_millis(1_000);
    settings.election_timeout_max = Duration::from_millis(1_500);
}

/// A follower that was given a backup from before the last 40 writes.
struct Restored {
    at: usize,
    leader: Client,
    bucket: BucketId,
}

async fn restore_a_follower(cluster: &mut Cluster) -> Restored {
    let bucket = cluster.client(0).create_bucket("alpha").await;
    let leader = cluster.client(cluster.leader().await);
    let at = cluster.follower().await;
    cluster.client(at).wait_applied(leader.applied()).await;
    let backup = cluster.back_up(at);
    for i in 0..40 {
        leader.put(bucket, &format!("key-{i}")).await;
    }
    cluster.client(at).wait_applied(leader.applied()).await;
    cluster.kill(at).await;
    cluster.restore(at, backup);
    cluster.start(at).await;
    Restored { at, leader, bucket }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_lost_entries_is_filled_again_without_a_vote() {
    let mut cluster = Cluster::form_on(Machine::simulated, |settings| {
        patient(settings);
        // So that it needs a snapshot.
        settings.entries_per_snapshot = 10;
        settings.entries_kept = 0;
    })
    .await;
    let Restored { at, leader, bucket } = restore_a_follower(&mut cluster).await;
    wait(&leader, "it loses its vote", |status| !status.voters.contains(&node_id(at))).await;
    cluster.client(at).wait_applied(leader.applied()).await;
    assert_eq!(cluster.client(at).versions(bucket).await, 40);
    // Nodes that the topology doesn't name get no vote.
    for at in 0..3 {
        cluster.register(at).await;
    }
    cluster.wait_members(&[0, 1, 2], &[]).await;
    let members = leader.0.status(GROUP).unwrap().members;
    assert!(members.iter().all(|member| !member.lost_entries), "{members:?}");
    cluster.assert_equal_states().await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_voters_that_lost_entries_is_filled_again_and_keeps_its_vote() {
    let mut cluster = Cluster::alone_on(Machine::simulated, patient).await;
    cluster.join().await;
    cluster.wait_members(&[0, 1], &[]).await;
    let Restored { at, leader, bucket } = restore_a_follower(&mut cluster).await;
    leader.put(bucket, "both have it").await;
    cluster.client(at).wait_applied(leader.applied()).await;
    wait(&leader, "all is well", |status| status.members.iter().all(|member| !member.lost_entries)).await;
    assert_eq!(cluster.client(at).versions(bucket).await, 41);
    assert_eq!(leader.0.status(GROUP).unwrap().voters.len(), 2);
    cluster.assert_equal_states().await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_voters_that_lost_entries_elects_the_other_one_again() {
    let mut cluster = Cluster::alone_on(Machine::simulated, patient).await;
    cluster.join().await;
    for at in 0..2 {
        let mut replica = cluster.client(at).0.group(GROUP).unwrap().observe();
        let two = replica.wait(|metrics| are_two(metrics).then_some(()));
        tokio::time::timeout(PATIENCE, two).await.expect("both vote").unwrap();
    }
    // From now on a leader does not fill it again, as one that fails at once.
    cluster.adjust = |settings| {
        patient(settings);
        settings.membership_interval = Duration::from_secs(3_600);
    };
    for at in 0..2 {
        cluster.kill(at).await;
    }
    for at in 0..2 {
        cluster.start(at).await;
    }
    let Restored { at, leader, bucket } = restore_a_follower(&mut cluster).await;
    wait(&leader, "both know of it", |status| status.members.iter().any(|member| member.lost_entries)).await;
    let other = 1 - at;
    cluster.kill(other).await;
    cluster.start(other).await;
    assert_eq!(cluster.leader().await, other);
    assert_eq!(cluster.client(other).versions(bucket).await, 40);
    cluster.assert_equal_states().await;
    cluster.shutdown().await;
}

/// Three nodes that were stopped after a last write, and started again.
struct Forgotten {
    cluster: Cluster,
    bucket: BucketId,
    /// Has the write.
    leader: usize,
    /// Had it, and was given a backup from before it.
    restored: usize,
    /// Missed it.
    away: usize,
}

/// Nobody stands for election by itself.
async fn forget_the_last_write(restarted: fn(&mut Settings)) -> Forgotten {
    let mut cluster = Cluster::form_on(Machine::simulated, |_| ()).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    let leader = cluster.leader().await;
    let [restored, away] = [1, 2].map(|next| (leader + next) % 3);
    cluster.client(away).wait_applied(cluster.client(leader).applied()).await;
    cluster.client(restored).wait_applied(cluster.client(leader).applied()).await;
    let backup = cluster.back_up(restored);
    cluster.kill(away).await;
    cluster.client(leader).put(bucket, "late").await;
    cluster.kill(leader).await;
    cluster.kill(restored).await;
    cluster.restore(restored, backup);
    cluster.adjust = restarted;
    for at in [leader, restored, away] {
        cluster.start(at).await;
        cluster.client(at).0.group(GROUP).unwrap().raft().runtime_config().elect(false);
    }
    Forgotten { cluster, bucket, leader, restored, away }
}

/// A polite stop would wait for an election.
async fn kill_all(mut cluster: Cluster) {
    for at in 0..3 {
        cluster.kill(at).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_voter_elects_nobody_who_lacks_what_another_one_has() {
    let Forgotten { cluster, bucket, leader, away, .. } = forget_the_last_write(patient).await;
    // sleep: a restarted follower honours its former leader's lease, whose end is no event
    tokio::time::sleep(Duration::from_millis(1_600)).await;
    cluster.client(away).0.group(GROUP).unwrap().raft().trigger().elect(true).await.unwrap();
    // sleep: an election that comes to nothing leaves no trace
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert_ne!(cluster.client(away).0.status(GROUP).unwrap().role, Role::Leader);
    cluster.client(leader).0.group(GROUP).unwrap().raft().runtime_config().elect(true);
    assert_eq!(cluster.leader().await, leader);
    assert!(cluster.client(leader).exists(bucket, "late").await);
    kill_all(cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_voter_has_not_caught_up_with_a_leader_that_got_no_further_than_a_heartbeat() {
    // A voter waits a quarter of this for the others' answers, and the test needs no election.
    let slow = |settings: &mut Settings| {
        (settings.election_timeout_min, settings.election_timeout_max) = (PATIENCE, PATIENCE * 2);
    };
    let Forgotten { cluster, leader, restored, away, .. } = forget_the_last_write(slow).await;
    let ask = |from: usize| {
        let group = cluster.client(from).0.group(GROUP).unwrap();
        let address = cluster.addresses[restored].to_string();
        group.peers().client(GROUP, node_id(restored), &address, Link::Replication).unwrap()
    };
    let group = cluster.client(away).0.group(GROUP).unwrap();
    let (term, last) = group.observe().look(|metrics| (metrics.current_term, metrics.last_applied));
    let vote = |term: u64, at: usize, committed: bool| {
        Vote { leader_id: LeaderId::new(term, node_id(at).0), committed }.encode()
    };
    // The node that has the write is elected, and hangs.
    let heartbeat = AppendRequest { vote: vote(term + 1, leader, true), ..AppendRequest::default() };
    let taken = ask(leader).append(heartbeat).await.unwrap().into_inner();
    assert_eq!(taken.result, Some(append_reply::Result::Success(true)));
    // Another one stands, and a leader's lease doesn't matter.
    let candidate = VoteRequest {
        vote: vote(term + 2, away, false),
        last_log_id: last.unwrap().encode(),
        leadership_transfer: true,
        two_voters: false,
    };
    let refused = ask(away).vote(candidate).await.expect_err("it would lose the write");
    assert!(refused.message().contains("longer log"), "{refused}");
    kill_all(cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_uncommitted_entries_of_a_demoted_node_block_no_election() {
    let mut cluster = Cluster::form_on(Machine::simulated, patient).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    let leader = cluster.leader().await;
    let [away, demoted] = [1, 2].map(|next| (leader + next) % 3);
    cluster.client(away).wait_applied(cluster.client(leader).applied()).await;
    cluster.kill(away).await;
    let promoted = cluster.add(Formation::Wait).await;
    // The leader's metrics may show this entry only later.
    let change = {
        let group = cluster.client(leader).0.group(GROUP).unwrap();
        let peer = Peer { address: cluster.addresses[promoted].to_string() };
        group.raft().add_learner(node_id(promoted).0, peer, true).await.unwrap();
        let voters = BTreeSet::from([leader, away, promoted].map(|at| node_id(at).0));
        group.raft().change_membership(voters, true).await.unwrap().log_id.index
    };
    // Until it knows that the change is committed, it may still stand itself.
    cluster.client(demoted).wait_applied(change).await;

    cluster.cuts.cut(node_id(leader), node_id(promoted));
    let log_end =
        |at: usize| cluster.client(at).0.group(GROUP).unwrap().observe().look(|it| it.last_log_index);
    let (client, before) = (cluster.client(leader), log_end(leader).max(Some(change)));
    let proposing = tokio::spawn(async move { client.propose(put(bucket, "uncommitted")).await.is_ok() });
    until("only the demoted node gets the entry", async || log_end(demoted) > before).await;
    proposing.abort();
    cluster.kill(leader).await;

    cluster.start(away).await;
    assert_eq!(cluster.leader_of(&[away, promoted]).await, promoted);
    for at in cluster.running() {
        cluster.kill(at).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_new_engines_need_the_word_of_all_voters_to_elect_a_leader() {
    let mut cluster = Cluster::form_on(Machine::simulated, |_| ()).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    cluster.client(0).put(bucket, "kept").await;
    for at in 0..3 {
        cluster.kill(at).await;
    }
    cluster.adjust = |settings| settings.engine_is_new = true;
    cluster.start(0).await;
    cluster.start(1).await;
    let group = cluster.client(0).0.group(GROUP).unwrap();
    let address = cluster.addresses[1].to_string();
    let (term, last) = group.observe().look(|metrics| (metrics.current_term, metrics.last_applied));
    let candidate = VoteRequest {
        vote: Vote { leader_id: LeaderId::new(term + 1, node_id(0).0), committed: false }.encode(),
        last_log_id: last.unwrap().encode(),
        leadership_transfer: true,
        two_voters: false,
    };
    let other = group.peers().client(GROUP, node_id(1), &address, Link::Replication);
    let refused = other.unwrap().vote(candidate).await.expect_err("the third voter may have more");
    assert!(refused.message().contains("does not answer"), "{refused}");
    drop(group);
    cluster.start(2).await;
    let leader = cluster.leader().await;
    assert!(cluster.client(leader).exists(bucket, "kept").await);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_of_another_history_does_not_overwrite_the_forgotten_writes() {
    let mut cluster = Cluster::form_on(Machine::simulated, |settings| {
        patient(settings);
        (settings.entries_per_snapshot, settings.entries_kept) = (10, 0);
    })
    .await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    cluster.assert_equal_states().await;
    let witness = cluster.leader().await;
    let forgetful = [(witness + 1) % 3, (witness + 2) % 3];
    let backups = forgetful.map(|at| (at, cluster.back_up(at)));
    cluster.client(witness).put(bucket, "forgotten").await;
    cluster.assert_equal_states().await;
    let applied = cluster.client(witness).applied();
    cluster.kill(witness).await;
    for (at, backup) in backups {
        cluster.kill(at).await;
        cluster.restore(at, backup);
    }

    // Twice, so that the leader knows of the fork only from its disk.
    for _ in 0..2 {
        for at in cluster.running() {
            cluster.kill(at).await;
        }
        for at in forgetful {
            cluster.start(at).await;
        }
        let leader = cluster.client(cluster.leader().await);
        for i in 0..30 {
            leader.put(bucket, &format!("key-{i}")).await;
        }
        wait(&leader, "the fork is purged", |status| status.purged_index > Some(applied + 5)).await;
    }
    cluster.start(witness).await;
    let returned = cluster.client(witness);
    until("it notices the other history", async || returned.0.has_diverged()).await;
    assert_eq!(*cluster.engine(witness).snapshots.borrow(), 0);
}

/// Starts two nodes and has the first elected. Returns its term.
async fn start_and_elect(cluster: &mut Cluster, nodes: [usize; 2]) -> u64 {
    let group = |cluster: &Cluster, at| cluster.client(at).0.group(GROUP).unwrap();
    cluster.start(nodes[1]).await;
    group(cluster, nodes[1]).raft().runtime_config().elect(false);
    cluster.start(nodes[0]).await;
    wait(&cluster.client(nodes[0]), "it is elected", |status| status.role == Role::Leader).await;
    group(cluster, nodes[0]).observe().look(|metrics| metrics.current_term)
}

/// A restored leader wins the same term again, with the vote of a node that missed it.
async fn lead_one_term_twice(adjust: fn(&mut Settings), is_ready: fn(&GroupStatus) -> bool) {
    let mut cluster = Cluster::form_on(Machine::simulated, adjust).await;
    let bucket = cluster.client(0).create_bucket("alpha").await;
    cluster.assert_equal_states().await;
    let restored = cluster.leader().await;
    let [witness, away] = [1, 2].map(|next| (restored + next) % 3);
    for at in [witness, away, restored] {
        cluster.kill(at).await;
    }
    let backup = cluster.back_up(restored);
    let term = start_and_elect(&mut cluster, [restored, witness]).await;
    cluster.client(restored).put(bucket, "forgotten").await;
    cluster.assert_equal_states().await;
    for at in [witness, restored] {
        cluster.kill(at).await;
    }

    cluster.restore(restored, backup);
    assert_eq!(start_and_elect(&mut cluster, [restored, away]).await, term);
    let leader = cluster.client(restored);
    for i in 0..40 {
        leader.put(bucket, &format!("key-{i}")).await;
    }
    wait(&leader, "its log is as the case needs it", is_ready).await;
    cluster.start(witness).await;
    let returned = cluster.client(witness);
    until("it notices the other history", async || returned.0.has_diverged()).await;
    assert_eq!(*cluster.engine(witness).snapshots.borrow(), 0);
    assert!(returned.applied() < 20, "it applied nothing of the other history");
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_of_a_term_that_was_led_twice_are_refused() {
    lead_one_term_twice(patient, |status| status.purged_index.is_none()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_term_that_was_led_twice_is_noticed_after_its_start_was_purged() {
    let purging = |settings: &mut Settings| {
        patient(settings);
        (settings.entries_per_snapshot, settings.entries_kept) = (10, 0);
    };
    lead_one_term_twice(purging, |status| status.purged_index > Some(20)).await;
}
