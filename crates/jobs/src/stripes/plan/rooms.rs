//! The nodes' room while a wave of tasks is planned. Pure.

use crate::stripes::situation::Situation;
use esker_durability::room::{Mark, Room};
use esker_index::records::ShardRef;
use esker_rpc::StripeTask;
use esker_types::NodeId;
use std::collections::BTreeMap;

/// What was measured, and what the tasks so far will change.
pub(super) struct Rooms<'a> {
    situation: &'a Situation,
    arriving: BTreeMap<NodeId, u64>,
    leaving: BTreeMap<NodeId, u64>,
}

impl<'a> Rooms<'a> {
    pub(super) fn new(situation: &'a Situation) -> Rooms<'a> {
        Rooms { situation, arriving: BTreeMap::new(), leaving: BTreeMap::new() }
    }

    pub(super) fn book(&mut self, task: &StripeTask) {
        for number in &task.replace {
            let bytes = task.seen.length.div_ceil(task.code.data() as u64);
            *self.arriving.entry(task.nodes[usize::from(*number)]).or_default() += bytes;
        }
        for shard in replaced(task) {
            *self.leaving.entry(shard.node).or_default() += task.seen.payload_length();
        }
    }

    /// A node's room once the new shards are written, and before the old ones are deleted.
    pub(super) fn during(&self, node: NodeId) -> Option<Room> {
        Some(self.situation.room(node)?.taking(self.arriving.get(&node).copied().unwrap_or(0)))
    }

    /// Its room after both.
    pub(super) fn after(&self, node: NodeId) -> Option<Room> {
        Some(self.during(node)?.freeing(self.leaving.get(&node).copied().unwrap_or(0)))
    }

    /// Whether a node can be given a shard, and stay at a mark.
    pub(super) fn can_take(&self, node: NodeId, bytes: u64, mark: Mark) -> bool {
        self.situation.has_room(node) && self.during(node).is_none_or(|room| room.can_take(bytes, mark))
    }
}

/// The shards that the stripe no longer names once a task is done.
pub(super) fn replaced(task: &StripeTask) -> impl Iterator<Item = ShardRef> + '_ {
    let is_replaced = |number: &u8| task.code != task.seen.code || task.replace.contains(number);
    (0..=u8::MAX)
        .zip(&task.seen.shards)
        .filter(move |(number, _)| is_replaced(number))
        .map(|(_, shard)| *shard)
}
