//! Plain stripes and commands for tests of erasure coding.

use super::requests::{group_at, put};
use super::rows::Group;
use esker_index::command::{
    Command, DropStripes, NewData, NewStripes, PutObject, ReclaimStep, ReclaimSteps, RegisterNode,
    SetStripes, StageStripes, StoredData, StripeChange,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{GarbageWork, ListGarbage, ListStripes};
use esker_index::records::{ShardRef, StripeRecord};
use esker_types::{
    BlobId, CHUNK_BYTES, Code, DataId, FormatLevel, GroupId, NodeId, NodeInfo, NodeRoles, Timestamp,
    VersioningState,
};
use std::collections::BTreeSet;

pub(crate) fn register(group: &mut Group, node: u64, roles: NodeRoles) {
    let (address, zone, host) = Default::default();
    let info = NodeInfo { address, roles, zone, host, weight: 1 };
    group.run(RegisterNode { node: NodeId(node), info }.into()).expect("it joins");
}

/// A group of level 5 with an unversioned bucket, and storage nodes numbered from 0.
pub(crate) fn cluster(nodes: u64) -> Group {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    (0..nodes).for_each(|node| register(&mut group, node, NodeRoles::ALL));
    group
}

pub(crate) fn shard(number: u64) -> DataId {
    DataId::shard(number, GroupId(0), number)
}

/// A full blob's stripe on the first nodes, with shards numbered from `first`.
pub(crate) fn stripe_of(code: &str, first: u64) -> StripeRecord {
    let code: Code = code.parse().expect("a code");
    let shards = (0..code.width() as u64).map(|n| ShardRef { node: NodeId(n), data: shard(first + n) });
    StripeRecord { length: CHUNK_BYTES, code, digest: [7; 16], shards: shards.collect() }
}

/// The stripe with one shard replaced.
pub(crate) fn moved(stripe: &StripeRecord, number: usize, node: u64, id: u64) -> StripeRecord {
    let mut new = stripe.clone();
    new.shards[number] = ShardRef { node: NodeId(node), data: shard(id) };
    new
}

pub(crate) fn stage(data: DataId, length: u64, stripes: NewStripes) -> StageStripes {
    StageStripes { data, length, stripes }
}

pub(crate) fn put_coded(key: &str, data: DataId, length: u64, stripes: NewStripes) -> PutObject {
    let mut command = put(key, NewData::Stored(StoredData { stripes, ..StoredData::complete(data) }));
    command.object.size = length;
    command
}

fn steps(work: &[GarbageWork]) -> Vec<ReclaimStep> {
    work.iter().map(|work| ReclaimStep { entry: work.entry, reclaimed: work.reclaimed }).collect()
}

impl Group {
    /// Proposes one change of a stripe.
    pub(crate) fn set_stripe(
        &mut self,
        blob: BlobId,
        seen: Option<&StripeRecord>,
        new: &StripeRecord,
    ) -> Result<(), Refusal> {
        let changes = vec![StripeChange { blob, seen: seen.cloned(), new: new.clone() }];
        let Done::StripesSet { mut refused } = self.run(SetStripes { changes }.into())? else {
            panic!("another outcome")
        };
        refused.pop().map_or(Ok(()), |(_, refusal)| Err(refusal))
    }

    pub(crate) fn stripes(&self) -> Vec<(BlobId, StripeRecord)> {
        self.answer(&ListStripes { after: None, data: None, limit: usize::MAX })
    }

    /// The ids that garbage entries list.
    pub(crate) fn garbage(&self) -> BTreeSet<DataId> {
        let work = self.answer(&ListGarbage { before: Timestamp(u64::MAX), limit: usize::MAX });
        work.into_iter().flat_map(|work| work.data).map(|(data, _)| data).collect()
    }

    /// Waits until all garbage may be reclaimed, and lists the oldest entries.
    pub(crate) fn due(&mut self, limit: usize) -> Vec<GarbageWork> {
        self.now = self.now.plus_millis(Command::LIFETIME_MILLIS_MAX + 1);
        self.answer(&ListGarbage { before: self.now, limit })
    }

    /// Drops all stripes of this garbage, and returns their shards.
    pub(crate) fn drop_stripes(&mut self, work: &[GarbageWork]) -> Vec<DataId> {
        let (mut dropped, mut from) = (Vec::new(), None);
        loop {
            let outcome = self.run(DropStripes { steps: steps(work), from }.into());
            let Ok(Done::StripesDropped { shards, next }) = outcome else { panic!("{outcome:?}") };
            dropped.extend(shards.into_iter().map(|(shard, _)| shard));
            if next.is_none() {
                return dropped;
            }
            from = next;
        }
    }

    pub(crate) fn reclaim(&mut self, work: &[GarbageWork]) -> Result<(), Refusal> {
        self.run(ReclaimSteps { steps: steps(work) }.into()).map(drop)
    }

    /// Does the collector's part until no garbage is left.
    pub(crate) fn collect(&mut self) {
        while let work @ [_, ..] = self.due(100).as_slice() {
            self.drop_stripes(work);
            self.reclaim(work).expect("it has no stripes");
        }
    }
}
