//! What the committed rows say of blobs: which are in use, where they belong, and which are coded.

use crate::invariants::MachineRows;
use crate::world::machine::Machine;
use bytes::Bytes;
use esker_index::keys::{self, RowKind};
use esker_index::records::{
    DataRecord, GarbageItem, GarbageRecord, ManifestRecord, PartPage, PlacementState, Record, StripeRecord,
    TopologyRecord,
};
use esker_index::rows::{ReadRows as _, RowsError};
use esker_types::{BlobId, DataId, GroupId, ManifestId, NodeId, PlacementGroup, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The newest rows of each group that any machine was seen to have.
#[derive(Debug, Default)]
pub(super) struct KnownGroups(BTreeMap<GroupId, Known>);

impl KnownGroups {
    /// Reads the machines' rows. Power cuts can take them back to older rows than were known before; those are ignored.
    pub(super) fn update(&mut self, machines: &[Arc<Machine>]) -> Result<(), RowsError> {
        for group in MachineRows::groups(machines) {
            let known = self.0.entry(group).or_default();
            let rows = MachineRows::newest(machines, group);
            if let Some(rows) = rows.filter(|rows| rows.applied > known.applied) {
                *known = Known::read(&rows)?;
            }
        }
        Ok(())
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Known> {
        self.0.values()
    }

    pub(super) fn time(&self, group: GroupId) -> Timestamp {
        self.0.get(&group).map(|known| known.time).unwrap_or_default()
    }

    pub(super) fn stripes(&self) -> impl Iterator<Item = (&BlobId, &StripeRecord)> {
        self.all().flat_map(|known| &known.stripes)
    }

    pub(super) fn is_in_use(&self, blob: BlobId) -> bool {
        self.all().any(|known| known.in_use.contains(&blob.data))
    }

    /// The state of the blob's placement group, if the node is one of its replicas.
    pub(super) fn placement_on(&self, node: NodeId, blob: BlobId) -> Option<&PlacementState> {
        let directory = self.0.get(&GroupId::DIRECTORY)?;
        let placement = directory.placements.get(&PlacementGroup::of(blob, directory.groups?)?)?;
        placement.replicas.contains(&node).then_some(placement)
    }
}

/// One machine's rows of one group at one moment.
#[derive(Debug, Default)]
pub(super) struct Known {
    time: Timestamp,
    /// The last applied entry.
    applied: Bytes,
    /// The data of versions and their bases, of parts, and of uploads that have staged stripes.
    pub(super) in_use: BTreeSet<DataId>,
    /// Garbage that no manifest took.
    pub(super) discarded: BTreeSet<DataId>,
    pub(super) stripes: BTreeMap<BlobId, StripeRecord>,
    /// Only group 0 has these.
    placements: BTreeMap<PlacementGroup, PlacementState>,
    groups: Option<NonZeroU16>,
}

impl Known {
    fn read(rows: &MachineRows) -> Result<Known, RowsError> {
        let topology = rows.load::<TopologyRecord>(&keys::topology());
        let groups = topology.and_then(|record| NonZeroU16::new(record.placements));
        let mut known =
            Known { time: rows.time(), applied: rows.applied.clone(), groups, ..Known::default() };
        let mut garbage = BTreeSet::new();
        each::<GarbageRecord>(rows, RowKind::Garbage.tag(), |_, entry| match entry.item {
            GarbageItem::Manifest(manifest) => garbage.extend([manifest]),
            GarbageItem::Data(data) => known.discarded.extend(data.iter().map(|(data, _)| *data)),
        })?;
        each::<ManifestRecord>(rows, RowKind::Manifest.tag(), |key, manifest| {
            let id = key.get(1..).and_then(|id| id.try_into().ok()).map(ManifestId::from_bytes);
            if id.is_some_and(|id| !garbage.contains(&id)) {
                known.in_use.extend(manifest.needed_extents().map(|extent| extent.data));
            }
        })?;
        each::<PartPage>(rows, RowKind::Parts.tag(), |_, page| {
            known.in_use.extend(page.parts.iter().filter_map(|part| part.data));
        })?;
        each::<DataRecord>(rows, RowKind::Staged.tag(), |key, _| {
            known.in_use.extend(keys::split_staged(key));
        })?;
        each::<StripeRecord>(rows, RowKind::Stripe.tag(), |key, stripe| {
            known.stripes.extend(keys::split_stripe(key).map(|blob| (blob, stripe)));
        })?;
        each::<PlacementState>(rows, RowKind::Placement.tag(), |_, state| {
            known.placements.insert(state.group, state);
        })?;
        Ok(known)
    }
}

/// All rows of a kind, by the tag that their keys begin with.
fn each<T: Record>(rows: &MachineRows, tag: &[u8], mut take: impl FnMut(&[u8], T)) -> Result<(), RowsError> {
    let mut malformed = None;
    rows.scan(tag, &keys::prefix_end(tag), &mut |key, value| match T::decode(value.clone()) {
        Ok(record) => {
            take(key, record);
            ControlFlow::Continue(())
        }
        Err(error) => {
            malformed = Some(RowsError::Engine(error.to_string()));
            ControlFlow::Break(())
        }
    })?;
    malformed.map_or(Ok(()), Err)
}
