//! Everything that happens to stored data: deletion, collection, sweeps, failures, walks and drains.

use super::broken::Broken;
use super::ids::Ids;
use super::state::{DRAINED, NODES_MAX, Phase, Replicas, State};
use super::timers::{Timer, Timers};
use super::world::World;

/// A step of a client, the collector, a storage node or the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    DeleteVersion,
    DiscardStaged,
    DropStripe {
        blob: usize,
    },
    /// The collector deletes garbage on its nodes and reclaims it: the data, or all shards that are due.
    Reclaim(Ids),
    /// A node has an id condemned, and deletes it if that succeeds.
    Sweep(Ids),
    /// The walk deletes a replaced shard, any time after its change. The garbage entry stays.
    Free(Ids),
    ReleaseReplicas {
        blob: usize,
    },
    DeleteReplicas {
        blob: usize,
    },
    ReturnToReplicas {
        blob: usize,
    },
    /// The node goes on with an empty disk.
    FailDisk {
        node: usize,
    },
    /// A walk finds no shard missing, and reports the damage as repaired.
    FinishWalk,
    DrainOrUndrain,
    /// The group hears of a drain or undrain, and closes or reopens the node.
    Announce {
        drain: u8,
    },
    DecideRemoval,
    Remove,
}

pub(crate) fn steps(world: &World, state: &State, offer: &mut dyn FnMut(Step)) {
    if world.deletes && state.group.has_version {
        offer(Step::DeleteVersion);
    }
    collector_steps(world, state, offer);
    if world.sweeps {
        orphans(world, state).iter().for_each(|id| offer(Step::Sweep(id)));
    }
    if world.frees {
        replaced(world, state).and(state.stored).iter().for_each(|id| offer(Step::Free(id)));
    }
    (0..world.blobs()).for_each(|blob| replica_steps(world, state, blob, offer));
    failure_steps(world, state, offer);
    drain_steps(world, state, offer);
}

// erasure 13
fn replaced(world: &World, state: &State) -> Ids {
    let is_done =
        |phase| phase == Phase::Applied || phase == Phase::Sent && world.lacks(Broken::FreedUnconfirmed);
    state.requests.iter().flatten().filter(|request| is_done(request.phase)).fold(
        Ids::NONE,
        |all, request| {
            let kept = if world.lacks(Broken::FreedWholeRow) { Ids::NONE } else { request.command.stripe };
            all.or(request.command.seen.without(kept))
        },
    )
}

/// The ids that a sweep asks to have condemned.
fn orphans(world: &World, state: &State) -> Ids {
    // An earlier blob of the upload may have fallen back to replicas, which lets a sweep find the data's id.
    let found = state.on_disk().or(if world.falls_back { Ids::DATA } else { Ids::NONE });
    found.without(state.group.held)
}

/// The state once all timers have ended, and the collector and the sweeps have run alone until nothing changes.
pub(crate) fn collected(world: &World, state: &State) -> State {
    // With its gateway stopped, any upload is abandoned.
    let world = World { aborts: true, ..*world };
    let mut state = State { timers: Timers::default(), ..*state };
    loop {
        let mut first = None;
        collector_steps(&world, &state, &mut |step| first = first.or(Some(step)));
        let step = first.unwrap_or_else(|| Step::Sweep(orphans(&world, &state)));
        let before = (state.group, state.stored, state.replicas);
        take(&world, &mut state, step);
        if before == (state.group, state.stored, state.replicas) {
            return state;
        }
    }
}

// erasure 16, 37
fn collector_steps(world: &World, state: &State, offer: &mut dyn FnMut(Step)) {
    let (group, due) = (&state.group, state.due());
    if world.aborts && group.staged > 0 && !world.lacks(Broken::StagedNotCollected) {
        offer(Step::DiscardStaged);
    }
    let droppable = if world.lacks(Broken::DropBeforeDue) { group.garbage } else { due };
    let first_stripe = group.stripes.iter().position(|stripe| !stripe.is_empty());
    let drops = droppable.contains(Ids::DATA) && !world.lacks(Broken::StripesNotDropped);
    if let Some(blob) = first_stripe.filter(|_| drops) {
        offer(Step::DropStripe { blob });
    }
    if due.contains(Ids::DATA) && (first_stripe.is_none() || state.seen_dropped) {
        offer(Step::Reclaim(Ids::DATA));
    }
    if !due.without(Ids::DATA).is_empty() {
        offer(Step::Reclaim(due.without(Ids::DATA)));
    }
}

// erasure 14, 15
fn replica_steps(world: &World, state: &State, blob: usize, offer: &mut dyn FnMut(Step)) {
    let row = state.group.stripes[blob];
    let is_confirmed = state.stored.contains(row) || world.lacks(Broken::ShardsUnconfirmed);
    match state.replicas[blob] {
        Replicas::Kept if !row.is_empty() && is_confirmed => offer(Step::ReleaseReplicas { blob }),
        Replicas::Released { .. } => offer(Step::DeleteReplicas { blob }),
        _ => {}
    }
    if !row.is_empty() && world.lacks(Broken::ReturnToReplicas) {
        offer(Step::ReturnToReplicas { blob });
    }
}

// erasure 39
fn failure_steps(world: &World, state: &State, offer: &mut dyn FnMut(Step)) {
    if state.is_damaged {
        let has_waited = !state.timers.is_running(Timer::Damage) || world.lacks(Broken::WalkNotRepeated);
        if has_waited && state.stored.contains(walked(world, state)) {
            offer(Step::FinishWalk);
        }
    } else if state.failures < world.failures {
        let with_shards = (0..NODES_MAX).filter(|node| state.sent_to[*node].meets(state.stored));
        with_shards.for_each(|node| offer(Step::FailDisk { node }));
    }
}

// erasure 38
fn drain_steps(world: &World, state: &State, offer: &mut dyn FnMut(Step)) {
    if state.has_left {
        return;
    }
    if state.drain < world.drains {
        offer(Step::DrainOrUndrain);
    }
    let oldest = if world.lacks(Broken::ClosingsUnordered) { 1 } else { state.group.drain + 1 };
    (oldest..=state.drain).for_each(|drain| offer(Step::Announce { drain }));
    if state.group.is_closed() && !walked(world, state).meets(state.sent_to[DRAINED]) {
        offer(Step::DecideRemoval);
    }
    let is_current = |drain| drain == state.drain || world.lacks(Broken::RemovalOutlivesDrain);
    if state.drain % 2 == 1 && state.removal.is_some_and(is_current) {
        offer(Step::Remove);
    }
}

/// The shards that walks and a node's count know of.
fn walked(world: &World, state: &State) -> Ids {
    if state.group.staged > 0 && world.lacks(Broken::StagedSkipped) { Ids::NONE } else { state.group.named() }
}

pub(crate) fn take(world: &World, state: &mut State, step: Step) {
    match step {
        Step::DeleteVersion => {
            state.group.has_version = false;
            state.group.garbage = state.group.garbage.or(Ids::DATA);
            state.timers.start(Timer::Readers);
        }
        Step::DiscardStaged => state.group.discard(Ids::DATA),
        Step::DropStripe { blob } => state.group.drop_stripe(blob),
        Step::Reclaim(ids) => {
            state.delete(ids);
            state.group.reclaim(ids);
        }
        Step::Sweep(id) => {
            let condemned = state.group.condemn(world, id);
            state.delete(condemned);
        }
        Step::Free(id) => state.delete(id),
        Step::ReleaseReplicas { blob } => state.replicas[blob] = Replicas::Released { is_outdated: false },
        Step::DeleteReplicas { blob } => state.replicas[blob] = Replicas::Absent,
        Step::ReturnToReplicas { blob } => {
            if state.replicas[blob] == Replicas::Absent {
                state.replicas[blob] = Replicas::Kept;
            }
            state.group.drop_stripe(blob);
        }
        Step::FailDisk { node } => {
            state.delete(state.sent_to[node]);
            state.failures += 1;
            state.is_damaged = true;
            state.timers.start(Timer::Damage);
        }
        Step::FinishWalk => state.is_damaged = false,
        Step::DrainOrUndrain => state.drain += 1,
        Step::Announce { drain } => state.group.drain = drain,
        Step::DecideRemoval => state.removal = Some(state.group.drain),
        Step::Remove => {
            state.delete(state.sent_to[DRAINED]);
            state.has_left = true;
        }
    }
}

/// What follows from any step by itself: failures outdate confirmations, and the collector looks at the rows.
pub(crate) fn observe(world: &World, last: &State, state: &mut State) {
    // The step is the failure itself, or a commit that it overtook and just after which it counts.
    if state.timers.is_running(Timer::Damage) {
        for blob in 0..world.blobs() {
            let is_whole = |state: &State| state.stored.contains(state.group.stripes[blob]);
            if matches!(state.replicas[blob], Replicas::Released { .. }) && is_whole(last) && !is_whole(state)
            {
                state.replicas[blob] = Replicas::Released { is_outdated: true };
            }
        }
    }
    if world.lacks(Broken::ReclaimUnchecked) {
        state.seen_dropped |= state.due().contains(Ids::DATA) && state.group.named().is_empty();
    }
}
