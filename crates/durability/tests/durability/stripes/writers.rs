//! Those who write shards and propose them: workers, and the gateway of an upload. Their view of the nodes is as old as can be.

use super::broken::Broken;
use super::group::{Command, Kind};
use super::ids::{BLOBS, Ids};
use super::state::{DRAINED, Phase, Replicas, Request, State, Wrong};
use super::timers::Timer;
use super::world::{Start, World};

/// A step of a writer, or the arrival of its command. Plain numbers are requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    /// A worker reads a blob and writes a whole new stripe.
    Code {
        request: usize,
        blob: usize,
    },
    /// A worker reads a stripe and writes one of its shards anew, to repair or move it.
    Replace {
        request: usize,
        blob: usize,
        position: usize,
        node: usize,
    },
    /// The gateway writes a stripe, and will need a later deadline than 60 s from now.
    Upload(usize),
    /// It writes a stripe and proposes it without reading it back.
    UploadAndSend(usize),
    /// It gives up a stripe whose last shard is late, and proposes the blob as replicas.
    FallBack(usize),
    StoreLate,
    DiscardAborted,
    FixDeadline(usize),
    ReadBack(usize),
    Arrive(usize),
    /// The version's command arrives, and its condition fails.
    FailCondition(usize),
    /// The gateway's discard of the upload arrives.
    Abandon,
}

pub(crate) fn steps(world: &World, state: &State, offer: &mut dyn FnMut(Step)) {
    if let Some(request) = (BLOBS..BLOBS + world.workers).find(|request| state.requests[*request].is_none()) {
        (0..world.blobs()).for_each(|blob| worker_steps(world, state, request, blob, offer));
    }
    if let Start::Upload(blobs) = world.start {
        gateway_steps(world, state, blobs, offer);
    }
    for (number, request) in state.requests.iter().enumerate() {
        let Some(Request { command, phase }) = *request else { continue };
        let is_intact = state.stored.contains(command.new_shards());
        match phase {
            Phase::Sent | Phase::Applied => offer(Step::Arrive(number)),
            _ if number < BLOBS && state.abandoned => {}
            Phase::Written if !world.lacks(Broken::ReadBackBeforeDeadline) => {
                offer(Step::FixDeadline(number));
            }
            Phase::Checked => offer(Step::FixDeadline(number)),
            Phase::Written | Phase::Dated if is_intact => offer(Step::ReadBack(number)),
            Phase::Written | Phase::Dated => {}
        }
        if phase == Phase::Sent && world.lacks(Broken::DeadlineRenewed) {
            offer(Step::FixDeadline(number));
        }
        if world.aborts && command.kind == Kind::PutObject && state.in_flight(number).is_some() {
            offer(Step::FailCondition(number));
        }
    }
}

fn worker_steps(world: &World, state: &State, request: usize, blob: usize, offer: &mut dyn FnMut(Step)) {
    if !state.group.is_held_or_staged() || world.strength(state, blob) == 0 {
        return;
    }
    offer(Step::Code { request, blob });
    let (row, width) = (state.group.stripes[blob], world.code.width());
    for position in (0..width).filter(|_| !row.is_empty()) {
        // The spare node, or the shard's own if it has lost the shard.
        let others = row.without(row.at(position).without(state.stored));
        let free = (0..=width).filter(|node| !state.sent_to[*node].meets(others));
        free.for_each(|node| offer(Step::Replace { request, blob, position, node }));
    }
}

fn gateway_steps(world: &World, state: &State, blobs: usize, offer: &mut dyn FnMut(Step)) {
    let next = (0..blobs).find(|blob| state.command_in(*blob, Phase::Applied).is_none());
    if let Some(blob) = next.filter(|blob| state.requests[*blob].is_none() && !state.abandoned) {
        offer(Step::Upload(blob));
        offer(Step::UploadAndSend(blob));
        if world.falls_back && blob + 1 == blobs {
            offer(Step::FallBack(blob));
        }
    }
    if !state.aborted.is_empty() {
        offer(Step::StoreLate);
        offer(Step::DiscardAborted);
    }
    if world.aborts {
        offer(Step::Abandon);
    }
}

pub(crate) fn take(world: &World, state: &mut State, step: Step) {
    let width = world.code.width();
    match step {
        Step::Code { request, blob } => {
            // The two workers choose different nodes.
            let stripe = write_stripe(world, state, request, request - BLOBS);
            begin(state, request, Kind::SetStripes, blob, stripe);
        }
        Step::Replace { request, blob, position, node } => {
            let (row, shard) = (state.group.stripes[blob], Ids::shard(request, position));
            state.store(shard, node);
            begin(state, request, Kind::SetStripes, blob, row.without(row.at(position)).or(shard));
        }
        Step::Upload(blob) | Step::UploadAndSend(blob) => {
            let kind = if blob + 1 == world.blobs() { Kind::PutObject } else { Kind::StageStripes };
            let stripe = write_stripe(world, state, blob, 0);
            begin(state, blob, kind, blob, stripe);
            if step == Step::UploadAndSend(blob) {
                fix_deadline(state, blob, Phase::Sent);
            }
        }
        Step::FallBack(blob) => {
            let stripe = write_stripe(world, state, blob, 0);
            state.delete(stripe.at(width - 1));
            if world.lacks(Broken::PartialStripe) {
                begin(state, blob, Kind::PutObject, blob, stripe);
            } else {
                (state.aborted, state.late) = (stripe, stripe.at(width - 1));
                state.replicas[blob] = Replicas::Kept;
                begin(state, blob, Kind::PutObject, blob, Ids::NONE);
            }
            fix_deadline(state, blob, Phase::Sent);
        }
        Step::StoreLate => {
            let late = std::mem::take(&mut state.late);
            state.store(late, width - 1);
        }
        Step::DiscardAborted => state.group.discard(state.aborted),
        Step::FixDeadline(request) => {
            let is_ready =
                state.command_in(request, Phase::Checked).is_some() || world.lacks(Broken::NoReadBack);
            fix_deadline(state, request, if is_ready { Phase::Sent } else { Phase::Dated });
        }
        Step::ReadBack(request) => {
            let is_dated = state.command_in(request, Phase::Dated).is_some();
            state.advance(request, if is_dated { Phase::Sent } else { Phase::Checked });
        }
        Step::Arrive(request) | Step::FailCondition(request) => {
            arrive(world, state, request, step);
        }
        Step::Abandon => {
            // The gateway may not know that its last command was applied.
            let last = state.requests[..BLOBS].iter().flatten().next_back();
            state.group.discard(last.map_or(Ids::NONE, |last| last.command.stripe).or(Ids::DATA));
            state.abandoned = true;
        }
    }
}

fn write_stripe(world: &World, state: &mut State, request: usize, first_node: usize) -> Ids {
    (0..world.code.width()).fold(Ids::NONE, |stripe, position| {
        let shard = Ids::shard(request, position);
        state.store(shard, first_node + position);
        stripe.or(shard)
    })
}

fn begin(state: &mut State, request: usize, kind: Kind, blob: usize, stripe: Ids) {
    let command = Command { kind, blob, seen: state.group.stripes[blob], stripe };
    state.requests[request] = Some(Request { command, phase: Phase::Written });
}

fn fix_deadline(state: &mut State, request: usize, phase: Phase) {
    state.timers.start(Timer::Deadline(request));
    state.advance(request, phase);
}

/// Until its deadline, further copies of a command get the first one's outcome and change nothing. So the first arrival ends
/// the timer here, and all later ones are refused as expired.
fn arrive(world: &World, state: &mut State, request: usize, step: Step) {
    let Request { command, phase } = state.requests[request].expect("only commands that were sent arrive");
    let may_apply = step == Step::Arrive(request) && state.in_flight(request).is_some();
    state.timers.stop(Timer::Deadline(request));
    if may_apply && state.group.accepts(world, command, state.sent_to[DRAINED]) {
        state.group.apply(world, command);
        state.advance(request, Phase::Applied);
        return;
    }
    let staged = state.group.staged;
    state.group.refuse(world, command);
    if phase == Phase::Applied && state.group.staged != staged {
        state.wrong = Some(Wrong::LateCopyEndedUpload);
    }
}
