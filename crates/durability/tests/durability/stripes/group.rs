//! The rows of the data's Raft group, and what commands do to them. Holding, discarding, condemning and reclaiming are those
//! of `index/src/apply/data.rs`, with staged data and stripe rows added.

use super::broken::Broken;
use super::ids::{BLOBS, Ids};
use super::world::World;

/// What a command with a stripe is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    SetStripes,
    StageStripes,
    PutObject,
}

/// A command that carries one blob's stripe. Those of an upload state that all earlier blobs are staged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Command {
    pub(crate) kind: Kind,
    pub(crate) blob: usize,
    /// The row that it replaces.
    pub(crate) seen: Ids,
    /// The new row; none for a blob that fell back to replicas.
    pub(crate) stripe: Ids,
}

impl Command {
    pub(crate) fn new_shards(self) -> Ids {
        self.stripe.without(self.seen)
    }
}

/// The rows of the group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Group {
    pub(crate) held: Ids,
    pub(crate) condemned: Ids,
    /// The count in the data's row while that says *staged*, or else zero.
    pub(crate) staged: usize,
    /// The ids that a garbage entry names.
    pub(crate) garbage: Ids,
    /// The shards that each blob's row names; none if it has no row.
    pub(crate) stripes: [Ids; BLOBS],
    pub(crate) has_version: bool,
    /// The number of the last drain (odd) or undrain (even) that the group has heard of.
    pub(crate) drain: u8,
}

impl Group {
    /// The ids that stripe rows name.
    pub(crate) fn named(&self) -> Ids {
        self.stripes.iter().fold(Ids::NONE, |all, stripe| all.or(*stripe))
    }

    pub(crate) fn is_held_or_staged(&self) -> bool {
        self.held.contains(Ids::DATA) || self.staged > 0
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.drain % 2 == 1
    }

    /// The ids that have a row of any kind.
    pub(crate) fn known(&self) -> Ids {
        self.held.or(self.condemned).or(if self.staged > 0 { Ids::DATA } else { Ids::NONE })
    }

    /// Whether a command that comes in time applies. `draining` are the shards on the node that may be closed.
    // erasure 13, 35, 36, 38
    pub(crate) fn accepts(&self, world: &World, command: Command, draining: Ids) -> bool {
        let new = command.new_shards();
        let are_fresh = !new.meets(self.known()) || world.lacks(Broken::IdsUnchecked);
        let are_open = !(self.is_closed() && new.meets(draining)) || world.lacks(Broken::ClosingIgnored);
        let agrees = match command.kind {
            Kind::SetStripes => {
                (self.stripes[command.blob] == command.seen || world.lacks(Broken::RowUnchecked))
                    && (self.is_held_or_staged() || world.lacks(Broken::DataUnchecked))
            }
            _ if world.lacks(Broken::CountUnchecked) => !self.held.or(self.condemned).contains(Ids::DATA),
            _ if command.blob == 0 => !self.known().contains(Ids::DATA),
            _ if world.lacks(Broken::CountInexact) => self.staged > 0,
            _ => self.staged == command.blob,
        };
        are_fresh && are_open && agrees
    }

    pub(crate) fn apply(&mut self, world: &World, command: Command) {
        if !command.stripe.is_empty() {
            let old = std::mem::replace(&mut self.stripes[command.blob], command.stripe);
            if !world.lacks(Broken::ReplacedNotListed) {
                self.garbage = self.garbage.or(old.without(command.stripe));
            }
        }
        self.held = self.held.or(command.new_shards());
        match command.kind {
            Kind::SetStripes => {}
            Kind::StageStripes => self.staged += 1,
            Kind::PutObject => {
                self.staged = 0;
                self.held = self.held.or(Ids::DATA);
                self.has_version = true;
            }
        }
    }

    /// Settles the ids of a command that is refused for whatever reason, or is a copy that comes after its deadline.
    pub(crate) fn refuse(&mut self, world: &World, command: Command) {
        self.discard(command.new_shards());
        if world.lacks(Broken::RefusalListsAll) {
            self.garbage = self.garbage.or(command.new_shards().and(self.held));
        }
        match command.kind {
            Kind::PutObject => self.discard(Ids::DATA),
            Kind::StageStripes if world.lacks(Broken::RefusedStageDiscardsData) => self.discard(Ids::DATA),
            _ => {}
        }
    }

    // erasure 37
    pub(crate) fn discard(&mut self, ids: Ids) {
        if ids.contains(Ids::DATA) {
            self.staged = 0;
        }
        let given_up = ids.without(self.known());
        self.held = self.held.or(given_up);
        self.garbage = self.garbage.or(given_up);
    }

    /// Returns the ids that may be deleted as orphans.
    pub(crate) fn condemn(&mut self, world: &World, ids: Ids) -> Ids {
        if ids.contains(Ids::DATA) && world.lacks(Broken::StagedCondemned) {
            self.staged = 0;
        }
        self.condemned = self.condemned.or(ids.without(self.known()));
        ids.and(self.condemned)
    }

    // erasure 16
    pub(crate) fn drop_stripe(&mut self, blob: usize) {
        self.garbage = self.garbage.or(std::mem::take(&mut self.stripes[blob]));
    }

    pub(crate) fn reclaim(&mut self, ids: Ids) {
        self.garbage = self.garbage.without(ids);
        self.held = self.held.without(ids);
    }
}
