//! One data id with up to three blobs, and the steps that the checker takes with them.
//!
//! A crash or a stall is an actor that does nothing more, or nothing for a while, which every path of the others includes.
//! Codes have one parity shard, and a disk fails only when the last failure is repaired: the most that they promise.

use super::broken::Broken;
use super::ids::Ids;
use super::state::{Replicas, State, Wrong};
use super::timers::Timer;
use super::{upkeep, writers};
use esker_durability::stripe::Code;
use stateright::{Model, Property};

/// How the data begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// One committed blob, as replicas.
    Replicas,
    /// One committed blob, as a stripe.
    Stripe,
    /// An upload of so many blobs, with a command for each.
    Upload(usize),
}

/// Which actors there are, and the bounds. The collector is always there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct World {
    pub(crate) code: Code,
    pub(crate) start: Start,
    /// Each changes one stripe once. A worker that starts over is another worker.
    pub(crate) workers: usize,
    pub(crate) failures: u8,
    /// Drains and undrains of one node, in turn.
    pub(crate) drains: u8,
    /// Whether the version may be deleted.
    pub(crate) deletes: bool,
    /// Whether nodes look for orphans.
    pub(crate) sweeps: bool,
    /// Whether nodes may be so full that the walk deletes replaced shards before they are due.
    pub(crate) frees: bool,
    /// Whether the upload may be refused or abandoned.
    pub(crate) aborts: bool,
    /// Whether the upload's last blob may fall back to replicas.
    pub(crate) falls_back: bool,
    pub(crate) broken: Option<Broken>,
}

/// A step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    /// The oldest timer ends.
    Elapse,
    Writer(writers::Step),
    Upkeep(upkeep::Step),
}

impl World {
    pub(crate) fn lacks(&self, check: Broken) -> bool {
        self.broken == Some(check)
    }

    pub(crate) fn blobs(&self) -> usize {
        match self.start {
            Start::Replicas | Start::Stripe => 1,
            Start::Upload(blobs) => blobs,
        }
    }

    /// How many failures destroy a blob; zero if it is lost.
    pub(crate) fn strength(&self, state: &State, blob: usize) -> usize {
        match state.replicas[blob] {
            Replicas::Absent => {
                (state.group.stripes[blob].and(state.stored).count() + 1).saturating_sub(self.code.data())
            }
            _ => self.promised_strength(),
        }
    }

    pub(crate) fn promised_strength(&self) -> usize {
        self.code.parity() + 1
    }

    /// Whether a step weakened a blob in use by more than a failure explains that came too late for the step's check.
    fn gave_up_redundancy(&self, before: &State, after: &State) -> bool {
        let weakened = |blob: usize| {
            let is_excused = match before.replicas[blob] {
                Replicas::Released { is_outdated } => is_outdated,
                // A command's deadline keeps it within one period of its check.
                _ => before.timers.is_running(Timer::Damage),
            };
            self.strength(after, blob) + usize::from(is_excused) < self.strength(before, blob)
        };
        after.failures == before.failures && after.is_in_use() && (0..self.blobs()).any(weakened)
    }
}

impl Model for World {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State::default();
        match self.start {
            Start::Upload(_) => return vec![state],
            Start::Replicas => state.replicas[0] = Replicas::Kept,
            Start::Stripe => (0..self.code.width()).for_each(|at| state.store(Ids::shard(0, at), at)),
        }
        state.group.stripes[0] = state.stored;
        state.group.held = state.stored.or(Ids::DATA);
        state.group.has_version = true;
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !state.timers.is_empty() {
            actions.push(Action::Elapse);
        }
        writers::steps(self, state, &mut |step| actions.push(Action::Writer(step)));
        upkeep::steps(self, state, &mut |step| actions.push(Action::Upkeep(step)));
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Elapse => state.timers.elapse(),
            Action::Writer(step) => writers::take(self, &mut state, step),
            Action::Upkeep(step) => upkeep::take(self, &mut state, step),
        }
        let listed = state.group.garbage.without(last.group.garbage);
        if !listed.is_empty() {
            state.timers.start(Timer::Garbage(listed));
        }
        if self.gave_up_redundancy(last, &state) {
            state.wrong = Some(Wrong::RedundancyGivenUp);
        }
        upkeep::observe(self, last, &mut state);
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<World>> {
        super::properties::all()
    }
}
