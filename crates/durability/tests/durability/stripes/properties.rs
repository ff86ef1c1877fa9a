//! What must hold in every state, and what must happen in some.

use super::group::{Command, Kind};
use super::ids::{BLOBS, Ids, REQUESTS};
use super::state::{DRAINED, Phase, Replicas, State, Wrong};
use super::timers::Timer;
use super::upkeep;
use super::world::World;
use stateright::Property;

pub(crate) const NO_BLOB_IS_LOST: &str = "a blob in use has its replicas or k shards";
pub(crate) const PROMISE_IS_KEPT: &str =
    "a blob in use lacks redundancy only while a failure is being repaired";
pub(crate) const NO_STEP_WEAKENS: &str = "only failures lower the redundancy of a blob in use";
pub(crate) const ROWS_AGREE: &str = "an id is held exactly while it is either in use or listed as garbage";
pub(crate) const NO_STRAY_ROW: &str = "no stripe row outlives its data's row";
pub(crate) const NO_SHARD_LEAVES: &str = "no stripe names a node that has left";
pub(crate) const LATE_COPIES_ARE_HARMLESS: &str = "a late copy of a command does not end its upload";
pub(crate) const ALL_IS_COLLECTED: &str = "if all writers stop, everything that is not in use is collected";

pub(crate) const CODED: &str = "a worker has coded a blob, and its replicas are gone";
pub(crate) const DELETED_LATE: &str = "replicas are about to be deleted, over 60 s after a shard was lost";
pub(crate) const REPAIRED: &str = "a worker has repaired a stripe";
pub(crate) const FREED_EARLY: &str =
    "a command is under way whose stripe names a shard that was deleted early";
pub(crate) const OVERTAKEN: &str = "a worker's command is about to meet a newer row";
pub(crate) const SHARD_CONDEMNED: &str = "a command is about to meet a condemned shard";
pub(crate) const COPY_AFTER_RECLAIM: &str = "a copy of an applied command may name a reclaimed shard";
pub(crate) const CODED_WHEN_DUE: &str = "a stripe is about to be added to garbage that could be reclaimed";
pub(crate) const CODED_WHEN_RECLAIMED: &str = "a worker's command is about to meet reclaimed data";
pub(crate) const NODE_CLOSED: &str = "a command is about to meet a closed node";
pub(crate) const NODE_LEFT: &str = "a node that had a shard of a version has left";
pub(crate) const REMOVAL_VOID: &str = "a node is drained again while an earlier removal is pending";
pub(crate) const STAGED_COMMITTED: &str = "a version with a staged stripe is committed";
pub(crate) const STAGED_CHANGED: &str = "a worker has changed a staged stripe";
pub(crate) const STAGED_REFUSED: &str = "a refused version has left staged stripes as garbage";
pub(crate) const WOKE_UP_LATE: &str = "a version's command is about to meet reclaimed data";
pub(crate) const LATE_SHARD: &str = "a shard is stored after its aborted stripe was reclaimed";

pub(crate) fn all() -> Vec<Property<World>> {
    invariants().into_iter().chain(reached_by_workers()).chain(reached_by_uploads()).collect()
}

/// What must hold in every state.
pub(crate) fn invariants() -> Vec<Property<World>> {
    vec![
        Property::always(NO_BLOB_IS_LOST, |world, state| is_as_strong(world, state, 1)),
        Property::always(PROMISE_IS_KEPT, |world: &World, state: &State| {
            is_as_strong(world, state, world.promised_strength() - usize::from(state.is_damaged))
        }),
        Property::always(NO_STEP_WEAKENS, |_, state: &State| state.wrong != Some(Wrong::RedundancyGivenUp)),
        Property::always(ROWS_AGREE, |_, State { group, .. }: &State| {
            let used = group.named().or(if group.has_version { Ids::DATA } else { Ids::NONE });
            group.held == used.or(group.garbage)
                && !used.meets(group.garbage)
                && !group.held.meets(group.condemned)
        }),
        Property::always(NO_STRAY_ROW, |_, state: &State| {
            state.group.is_held_or_staged() || state.group.named().is_empty()
        }),
        Property::always(NO_SHARD_LEAVES, |_, state: &State| {
            !(state.has_left && state.group.named().meets(state.sent_to[DRAINED]))
        }),
        Property::always(LATE_COPIES_ARE_HARMLESS, |_, state: &State| {
            state.wrong != Some(Wrong::LateCopyEndedUpload)
        }),
        Property::always(ALL_IS_COLLECTED, all_is_collected),
    ]
}

fn is_as_strong(world: &World, state: &State, strength: usize) -> bool {
    !state.is_in_use() || (0..world.blobs()).all(|blob| world.strength(state, blob) >= strength)
}

/// All messages are lost, and only the collector and the sweeps run, as long as they like.
fn all_is_collected(world: &World, state: &State) -> bool {
    let end = upkeep::collected(world, state);
    let in_use = if end.group.has_version { end.group.named().or(Ids::DATA) } else { Ids::NONE };
    in_use.contains(end.on_disk().or(end.group.held)) && end.group.staged == 0
}

fn reached_by_workers() -> Vec<Property<World>> {
    vec![
        Property::sometimes(CODED, |_, state: &State| {
            state.is_in_use()
                && state.replicas[0] == Replicas::Absent
                && changed(state, |set| set.seen.is_empty())
        }),
        Property::sometimes(DELETED_LATE, |_, state: &State| {
            matches!(state.replicas[0], Replicas::Released { .. })
                && !state.stored.contains(state.group.stripes[0])
                && state.is_in_use()
                && !state.timers.is_running(Timer::Damage)
        }),
        Property::sometimes(REPAIRED, |_, state: &State| {
            state.failures > 0 && !state.is_damaged && changed(state, |set| !state.stored.contains(set.seen))
        }),
        Property::sometimes(FREED_EARLY, |_, state: &State| {
            let freed = state.timers.waiting().without(state.stored);
            state.failures == 0 && in_flight(state, |command| command.stripe.meets(freed))
        }),
        Property::sometimes(OVERTAKEN, |_, state: &State| {
            state.is_in_use() && in_flight(state, |command| state.group.stripes[command.blob] != command.seen)
        }),
        Property::sometimes(SHARD_CONDEMNED, |_, state: &State| {
            in_flight(state, |command| command.new_shards().meets(state.group.condemned))
        }),
        Property::sometimes(COPY_AFTER_RECLAIM, |_, state: &State| {
            changed(state, |set| !state.group.held.contains(set.new_shards()))
        }),
        Property::sometimes(CODED_WHEN_DUE, |world, state: &State| {
            let is_dropped = state.due().contains(Ids::DATA) && state.group.named().is_empty();
            is_dropped && in_flight(state, |command| state.group.accepts(world, command, Ids::NONE))
        }),
        Property::sometimes(CODED_WHEN_RECLAIMED, |_, state: &State| {
            !state.group.is_held_or_staged() && in_flight(state, |command| command.kind == Kind::SetStripes)
        }),
        Property::sometimes(NODE_CLOSED, |_, state: &State| {
            state.group.is_closed()
                && in_flight(state, |command| command.new_shards().meets(state.sent_to[DRAINED]))
        }),
        Property::sometimes(NODE_LEFT, |_, state: &State| {
            state.has_left
                && state.is_in_use()
                && changed(state, |set| set.seen.meets(state.sent_to[DRAINED]))
        }),
        Property::sometimes(REMOVAL_VOID, |_, state: &State| state.drain == 3 && state.removal == Some(1)),
    ]
}

fn reached_by_uploads() -> Vec<Property<World>> {
    vec![
        Property::sometimes(STAGED_COMMITTED, |_, state: &State| {
            state.group.has_version && !state.group.stripes[1].is_empty()
        }),
        Property::sometimes(STAGED_CHANGED, |_, state: &State| {
            state.group.staged > 0 && changed(state, |_| true)
        }),
        Property::sometimes(STAGED_REFUSED, |_, state: &State| {
            let is_refused = |put: Command| state.group.garbage.contains(put.stripe.or(Ids::DATA));
            !state.abandoned
                && !state.group.named().is_empty()
                && state.command_in(1, Phase::Sent).is_some_and(is_refused)
        }),
        Property::sometimes(WOKE_UP_LATE, |_, state: &State| {
            !state.group.known().contains(Ids::DATA)
                && in_flight(state, |command| command.kind == Kind::PutObject && command.blob > 0)
        }),
        Property::sometimes(LATE_SHARD, |_, state: &State| {
            let has_only_the_last = state.aborted.and(state.stored).count() == 1 && state.late.is_empty();
            has_only_the_last && !state.aborted.meets(state.group.known())
        }),
    ]
}

/// Whether such a command may still apply.
fn in_flight(state: &State, is_such: impl Fn(Command) -> bool) -> bool {
    (0..REQUESTS).filter_map(|request| state.in_flight(request)).any(is_such)
}

/// Whether such a command of a worker was applied.
fn changed(state: &State, is_such: impl Fn(Command) -> bool) -> bool {
    (BLOBS..REQUESTS).filter_map(|request| state.command_in(request, Phase::Applied)).any(is_such)
}
