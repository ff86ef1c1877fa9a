//! Everything that exists at one moment: rows, disks, timers, and how far each actor has come.

use super::group::{Command, Group};
use super::ids::{BLOBS, Ids, REQUESTS};
use super::timers::{Timer, Timers};

/// A stripe's nodes and a spare one.
pub(crate) const NODES_MAX: usize = 4;
/// The node that may be drained.
pub(crate) const DRAINED: usize = 0;

/// How far a command with written shards has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    Written,
    /// Its deadline is fixed, and its shards are not read back yet.
    Dated,
    /// Its shards are read back, and it has no deadline yet; only a broken worker gets here.
    Checked,
    /// From now on, copies of it may arrive at any time, any number of times, or never.
    Sent,
    Applied,
}

/// A command that a worker or the gateway has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Request {
    pub(crate) command: Command,
    pub(crate) phase: Phase,
}

/// The replicas of a blob, taken together. They are as redundant as a stripe, and their failures are left to `tests/durability/moves`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Replicas {
    #[default]
    Absent,
    Kept,
    /// Their nodes have had the shards confirmed, and may stall for any time before they delete them.
    Released {
        /// A failure has cost the stripe a shard since the confirmation.
        is_outdated: bool,
    },
}

/// What must never happen, at the moment that it happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Wrong {
    RedundancyGivenUp,
    LateCopyEndedUpload,
}

/// A state of the world.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(crate) group: Group,
    pub(crate) timers: Timers,
    pub(crate) requests: [Option<Request>; REQUESTS],
    /// The shards that were sent to each node.
    pub(crate) sent_to: [Ids; NODES_MAX],
    /// The shards that are on disk.
    pub(crate) stored: Ids,
    pub(crate) replicas: [Replicas; BLOBS],
    /// The shards of an attempt that fell back to replicas, and those of them that may still be stored.
    pub(crate) aborted: Ids,
    pub(crate) late: Ids,
    /// The gateway has given the upload up.
    pub(crate) abandoned: bool,
    /// The collector has seen the data due and without stripes; tracked only where `Reclaim` trusts that.
    pub(crate) seen_dropped: bool,
    pub(crate) failures: u8,
    /// A disk has failed, and no walk has found everything repaired since.
    pub(crate) is_damaged: bool,
    /// The number of the cluster's last drain (odd) or undrain (even).
    pub(crate) drain: u8,
    /// The drain during which the node's removal was decided.
    pub(crate) removal: Option<u8>,
    pub(crate) has_left: bool,
    pub(crate) wrong: Option<Wrong>,
}

impl State {
    pub(crate) fn is_in_use(&self) -> bool {
        self.group.has_version || self.timers.is_running(Timer::Readers)
    }

    /// The garbage that may be reclaimed.
    pub(crate) fn due(&self) -> Ids {
        self.group.garbage.without(self.timers.waiting())
    }

    /// A request's command, if it has come exactly so far.
    pub(crate) fn command_in(&self, request: usize, phase: Phase) -> Option<Command> {
        self.requests[request].filter(|request| request.phase == phase).map(|request| request.command)
    }

    /// A request's command, if it is sent and may still apply.
    pub(crate) fn in_flight(&self, request: usize) -> Option<Command> {
        self.command_in(request, Phase::Sent).filter(|_| self.timers.is_running(Timer::Deadline(request)))
    }

    pub(crate) fn advance(&mut self, request: usize, phase: Phase) {
        self.requests[request] = self.requests[request].map(|request| Request { phase, ..request });
    }

    pub(crate) fn store(&mut self, shard: Ids, node: usize) {
        self.sent_to[node] = self.sent_to[node].or(shard);
        if !(self.has_left && node == DRAINED) {
            self.stored = self.stored.or(shard);
        }
    }

    /// Deletes shards, and with the data's id all replicas.
    pub(crate) fn delete(&mut self, ids: Ids) {
        self.stored = self.stored.without(ids);
        if ids.contains(Ids::DATA) {
            self.replicas = [Replicas::Absent; BLOBS];
        }
    }

    /// Everything that takes space.
    pub(crate) fn on_disk(&self) -> Ids {
        self.stored.or(if self.replicas == [Replicas::Absent; BLOBS] { Ids::NONE } else { Ids::DATA })
    }
}
