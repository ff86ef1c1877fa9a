//! The rules for changing stripes and for uploading them (erasure 12 to 16, 35 to 39), checked in every reachable state of
//! small worlds; and each check taken away in turn, to see that the checker then finds the race that it is for.
//!
//! All actors at once have too many states, so each world has those whose steps interact.

#![allow(clippy::print_stdout, reason = "a failing test is understood from its states and paths")]

mod broken;
mod group;
mod ids;
mod properties;
mod state;
mod timers;
mod upkeep;
mod world;
mod writers;

use broken::Broken;
use esker_durability::stripe::Code;
use properties::*;
use stateright::{Checker, HasDiscoveries, Model};
use world::{Start, World};

/// The data and the collector, and nobody else. The code is 1+1, or 2+1 in a long run.
fn only(start: Start) -> World {
    let data = if std::env::var_os("ESKER_LONG").is_some() { 2 } else { 1 };
    World {
        code: Code::new(data, 1).expect("both are codes"),
        start,
        workers: 0,
        failures: 0,
        drains: 0,
        deletes: false,
        sweeps: false,
        frees: false,
        aborts: false,
        falls_back: false,
        broken: None,
    }
}

/// Two workers code, repair and move one blob, while a disk fails, the version is deleted, and nodes look for orphans.
fn coding() -> World {
    World { workers: 2, failures: 1, deletes: true, sweeps: true, ..only(Start::Replicas) }
}

/// Two workers change a stripe, while disks fail one after the other.
fn repairing() -> World {
    World { workers: 2, failures: 2, ..only(Start::Stripe) }
}

/// Two workers move shards, while a node is drained, undrained and drained again.
fn draining() -> World {
    World { workers: 2, drains: 3, ..only(Start::Stripe) }
}

/// An upload that stages a stripe, and may end in every way.
fn uploading() -> World {
    World { deletes: true, sweeps: true, aborts: true, falls_back: true, ..only(Start::Upload(2)) }
}

/// Every invariant holds in every state, and each of `reached` happens in some.
fn holds(world: World, reached: &[&'static str]) {
    let checker = world.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("{} states, reached {} times", checker.unique_state_count(), checker.state_count());
    for invariant in invariants() {
        checker.assert_no_discovery(invariant.name);
    }
    for name in reached {
        println!("{name}: {:?}", checker.assert_any_discovery(name).into_actions());
    }
}

/// Without the check, the checker must find a state where `invariant` does not hold.
fn breaks(world: World, broken: Broken, invariant: &'static str) {
    let wanted = HasDiscoveries::AllOf([invariant].into());
    let checker = World { broken: Some(broken), ..world }.checker().finish_when(wanted).spawn_bfs().join();
    let path = checker.assert_any_discovery(invariant);
    println!("{broken:?}, {} states: {invariant}: {:?}", checker.unique_state_count(), path.into_actions());
}

#[test]
fn coding_is_safe() {
    holds(coding(), &[CODED, REPAIRED, OVERTAKEN, SHARD_CONDEMNED, CODED_WHEN_DUE, CODED_WHEN_RECLAIMED]);
}

#[test]
fn repairing_is_safe() {
    holds(repairing(), &[REPAIRED, OVERTAKEN, COPY_AFTER_RECLAIM]);
}

#[test]
fn draining_is_safe() {
    holds(draining(), &[NODE_CLOSED, NODE_LEFT, REMOVAL_VOID]);
}

#[test]
fn uploading_is_safe() {
    holds(uploading(), &[STAGED_COMMITTED, STAGED_REFUSED, SHARD_CONDEMNED, WOKE_UP_LATE, LATE_SHARD]);
}

#[test]
fn an_upload_that_a_worker_repairs_is_safe() {
    let world = World { workers: 1, failures: 1, drains: 1, ..only(Start::Upload(2)) };
    holds(world, &[STAGED_COMMITTED, STAGED_CHANGED, REPAIRED, NODE_CLOSED]);
}

#[test]
fn an_upload_that_fails_under_a_worker_is_safe() {
    let world = World { workers: 1, aborts: true, falls_back: true, ..only(Start::Upload(2)) };
    holds(world, &[STAGED_CHANGED, STAGED_REFUSED, CODED_WHEN_DUE, CODED_WHEN_RECLAIMED]);
}

#[test]
fn an_upload_that_two_workers_drain_is_safe() {
    let world = World { workers: 2, drains: 1, ..only(Start::Upload(2)) };
    holds(world, &[STAGED_COMMITTED, STAGED_CHANGED, OVERTAKEN, NODE_CLOSED, NODE_LEFT]);
}

// erasure 12
#[test]
fn a_worker_stalls_while_its_disks_are_replaced_and_then_retires_the_good_stripe() {
    let world = World { workers: 1, ..repairing() };
    breaks(world, Broken::NoReadBack, NO_BLOB_IS_LOST);
    breaks(world, Broken::ReadBackBeforeDeadline, NO_BLOB_IS_LOST);
}

// erasure 12
#[test]
fn shards_of_an_expired_command_are_reclaimed_just_after_a_second_read() {
    breaks(World { workers: 1, ..only(Start::Stripe) }, Broken::DeadlineRenewed, NO_BLOB_IS_LOST);
}

// erasure 13
#[test]
fn a_slow_repair_commits_over_a_newer_stripe() {
    breaks(repairing(), Broken::RowUnchecked, ROWS_AGREE);
    breaks(World { failures: 0, ..repairing() }, Broken::RowUnchecked, NO_STEP_WEAKENS);
}

// erasure 13, 35
#[test]
fn the_orphan_sweep_condemns_a_new_shard() {
    breaks(World { workers: 1, sweeps: true, ..only(Start::Stripe) }, Broken::IdsUnchecked, NO_STEP_WEAKENS);
    breaks(uploading(), Broken::IdsUnchecked, NO_BLOB_IS_LOST);
}

// erasure 13
#[test]
fn a_reply_is_lost_and_the_refused_retry_discards_the_committed_shards() {
    breaks(repairing(), Broken::RefusalListsAll, NO_BLOB_IS_LOST);
}

// erasure 13
#[test]
fn replaced_shards_are_forgotten() {
    breaks(repairing(), Broken::ReplacedNotListed, ALL_IS_COLLECTED);
}

// erasure 13
#[test]
fn replaced_shards_may_be_deleted_as_soon_as_their_change_is_applied() {
    let world = World { frees: true, failures: 1, ..repairing() };
    holds(world, &[FREED_EARLY, REPAIRED]);
    holds(World { start: Start::Replicas, ..world }, &[CODED, REPAIRED]);
    holds(World { start: Start::Upload(2), workers: 1, ..world }, &[STAGED_CHANGED, STAGED_COMMITTED]);
    breaks(world, Broken::FreedUnconfirmed, NO_BLOB_IS_LOST);
    breaks(world, Broken::FreedWholeRow, NO_STEP_WEAKENS);
}

// erasure 13, 16
#[test]
fn data_is_deleted_while_it_is_being_coded() {
    breaks(coding(), Broken::DataUnchecked, NO_STRAY_ROW);
    breaks(coding(), Broken::ReclaimUnchecked, NO_STRAY_ROW);
}

// erasure 14
#[test]
fn replicas_are_deleted_although_a_shard_is_missing() {
    breaks(World { workers: 1, ..coding() }, Broken::ShardsUnconfirmed, NO_STEP_WEAKENS);
}

// erasure 14
#[test]
fn a_node_may_stall_between_the_confirmations_and_the_deletion() {
    holds(World { workers: 1, failures: 2, ..only(Start::Replicas) }, &[DELETED_LATE]);
}

// erasure 15
#[test]
fn a_blob_returns_to_replicas_that_are_about_to_be_deleted() {
    breaks(coding(), Broken::ReturnToReplicas, NO_BLOB_IS_LOST);
}

// erasure 16
#[test]
fn stripes_are_dropped_under_a_reader_or_a_backup() {
    breaks(World { deletes: true, ..only(Start::Stripe) }, Broken::DropBeforeDue, NO_BLOB_IS_LOST);
}

// erasure 16
#[test]
fn deleted_data_keeps_its_stripes_for_ever() {
    breaks(World { deletes: true, ..only(Start::Stripe) }, Broken::StripesNotDropped, ALL_IS_COLLECTED);
}

// erasure 34
#[test]
fn a_shards_node_dies_in_mid_blob() {
    breaks(uploading(), Broken::PartialStripe, PROMISE_IS_KEPT);
}

// erasure 36, 37
#[test]
fn a_gateway_stalls_until_its_staged_data_is_reclaimed_and_then_commits() {
    breaks(uploading(), Broken::CountUnchecked, NO_BLOB_IS_LOST);
}

// erasure 36
#[test]
fn the_exact_count_of_staged_stripes_only_guards_against_bugs() {
    let world = World { aborts: true, broken: Some(Broken::CountInexact), ..only(Start::Upload(3)) };
    holds(world, &[STAGED_COMMITTED, WOKE_UP_LATE]);
}

// erasure 36
#[test]
fn a_late_copy_of_stage_stripes_arrives_during_the_upload_or_after_its_commit() {
    breaks(only(Start::Upload(2)), Broken::RefusedStageDiscardsData, LATE_COPIES_ARE_HARMLESS);
    breaks(only(Start::Upload(2)), Broken::RefusalListsAll, NO_BLOB_IS_LOST);
}

// erasure 37
#[test]
fn an_upload_fails_after_stripes_were_staged() {
    breaks(uploading(), Broken::StagedNotCollected, ALL_IS_COLLECTED);
    breaks(uploading(), Broken::StagedCondemned, NO_STRAY_ROW);
}

// erasure 38
#[test]
fn a_node_is_drained_and_removed_between_a_shards_write_and_its_commit() {
    let world = World { drains: 1, ..only(Start::Upload(2)) };
    breaks(world, Broken::ClosingIgnored, PROMISE_IS_KEPT);
    breaks(world, Broken::StagedSkipped, NO_SHARD_LEAVES);
    breaks(draining(), Broken::ClosingIgnored, NO_SHARD_LEAVES);
}

// erasure 38
#[test]
fn a_reopening_or_a_removal_arrives_during_the_next_drain() {
    let world = World { drains: 3, ..only(Start::Upload(1)) };
    breaks(world, Broken::ClosingsUnordered, NO_SHARD_LEAVES);
    breaks(world, Broken::RemovalOutlivesDrain, NO_SHARD_LEAVES);
}

// erasure 39
#[test]
fn a_disk_is_replaced_and_the_walk_ends_before_the_upload_commits() {
    let world = World { failures: 1, ..only(Start::Upload(2)) };
    breaks(world, Broken::NoReadBack, PROMISE_IS_KEPT);
    breaks(world, Broken::WalkNotRepeated, PROMISE_IS_KEPT);
    breaks(world, Broken::StagedSkipped, PROMISE_IS_KEPT);
}
