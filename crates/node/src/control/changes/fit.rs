//! Whether the data still fits after a drain, or with other replicas or another code. Pure.

use crate::replica::share::Situation;
use esker_client::format::{bytes, counted};
use esker_cluster::background::NodeLiveness;
use esker_cluster::planning::{self, LivenessOf};
use esker_cluster::topology::Topology;
use esker_cluster::{ClusterView, room};
use esker_index::query::ErasureStatus;
use esker_rpc::ControlError;
use esker_types::{ErasureMode, NodeId, NodeRole, NodeState};
use std::num::NonZeroU8;

/// What an operator wants to change.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Intent {
    Drain(NodeId),
    Convert { replicas: Option<NonZeroU8>, mode: Option<ErasureMode> },
}

impl Intent {
    /// The cluster as it would be, before any data has moved.
    pub(crate) fn applied_to(self, view: &ClusterView) -> ClusterView {
        let (mut nodes, mut settings, mut erasure) = (view.nodes().to_vec(), view.settings(), view.erasure());
        match self {
            Intent::Drain(node) => {
                for (_, record) in nodes.iter_mut().filter(|(other, _)| *other == node) {
                    record.state = NodeState::Draining;
                }
            }
            Intent::Convert { replicas, mode } => {
                settings.replicas = replicas.unwrap_or(settings.replicas);
                erasure.settings.mode = mode.unwrap_or(erasure.settings.mode);
            }
        }
        let placements = view.placements().to_vec();
        ClusterView::with_erasure(Topology { version: view.version(), settings, nodes, placements }, erasure)
    }

    /// Refuses a change that hands an index of this size to a data disk without room for it, or one of unknown size to any.
    pub(crate) fn check_index_room(
        self,
        view: &ClusterView,
        index_bytes: Option<u64>,
        liveness: &LivenessOf<'_>,
    ) -> Result<(), ControlError> {
        let (changed, signs) = (self.applied_to(view), |node| liveness(node).unwrap_or_default());
        let holds =
            |view: &ClusterView, node| Situation { view, voters: &[], liveness: &signs }.should_hold(node);
        for (node, record) in view.nodes() {
            if !record.info.roles.has(NodeRole::Metadata)
                && !signs(*node).is_down()
                && let Some(room) = (NodeLiveness { aside_bytes: 0, ..signs(*node) }).room()
                && index_bytes.is_none_or(|needed| room.free_bytes < needed)
                && holds(&changed, *node)
                && !holds(view, *node)
            {
                let Some(index_bytes) = index_bytes else {
                    return Err(ControlError::Refused(format!(
                        "disk {} would take over the index, but no complete replica of it could be measured: try again",
                        record.info.address
                    )));
                };
                return Err(ControlError::Refused(format!(
                    "disk {} would take over the index, which needs {}, but has room for only {}. \
                     Add or replace an index disk, or delete data first",
                    record.info.address,
                    bytes(index_bytes),
                    bytes(room.free_bytes)
                )));
            }
        }
        Ok(())
    }

    /// Refuses a change after which more data has no room than before. So a full store may still take a code that saves space.
    /// Nothing is refused while sizes are unknown: moves stop by themselves where room ends.
    pub(crate) fn check_room(
        self,
        view: &ClusterView,
        erasure: &ErasureStatus,
        liveness: &LivenessOf<'_>,
    ) -> Result<(), ControlError> {
        let changed = self.applied_to(view);
        let later = |node| match self {
            // Only a working disk has a replica of the index, or room for one, to pass on.
            Intent::Drain(drained) if liveness(drained).is_some_and(|it| !it.is_down()) => {
                liveness(node).map(NodeLiveness::after_failures)
            }
            _ => liveness(node),
        };
        let Some((before, mut after)) =
            room::store(view, liveness, erasure).zip(room::store(&changed, &later, erasure))
        else {
            return Ok(());
        };
        let topology = changed.stripe_topology(|_| false);
        for ((code, _), (_, blobs)) in after.coded.iter_mut().zip(&erasure.codes) {
            if changed.code() != view.code() || topology.shares(*code).is_err() {
                let mean_length = blobs.bytes / blobs.count.max(1);
                *code = planning::successor(&changed, *code)
                    .and_then(|new| new.for_length(mean_length))
                    .unwrap_or(*code);
            }
        }
        if view.code().is_none() {
            room::finish_coding(&mut after, &changed, &later);
        }
        let shortfall = after.shortfall_bytes();
        if shortfall <= before.shortfall_bytes() {
            return Ok(());
        }
        let subject = match self {
            Intent::Drain(node) => format!("node {node} can't be drained: on the other nodes"),
            Intent::Convert { .. } => "the data does not fit: with these settings".to_owned(),
        };
        let disks = after.disks_needed().map_or_else(
            || "disks".to_owned(),
            |more| {
                format!(
                    "{} with room for {}",
                    counted(more.count as u64, "disk", "disks"),
                    bytes(more.size_bytes)
                )
            },
        );
        Err(ControlError::Refused(format!(
            "{subject}, replicas and shards would take {}, which is {} more than fits with a tenth of each node left free. Add \
             {disks}, or delete data first",
            bytes(after.stored_bytes()),
            bytes(shortfall)
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::records::{ErasureRecord, Tally};
    use esker_rpc::StorageUsage;
    use esker_rpc::testing::sample;
    use esker_types::{ErasureSettings, NodeRoles};

    const DRAIN: Intent = Intent::Drain(NodeId(1));

    /// The refusal, if any, on four nodes of 100 MiB that are so full: of shards of 2+2 under `auto`, and otherwise of replicas.
    fn refusal(mode: &str, percent: u64, intent: Intent) -> Option<String> {
        refusal_with_short(mode, percent, 0, intent)
    }

    /// The same if `short` MiB on each node are too short to be coded.
    fn refusal_with_short(mode: &str, percent: u64, short: u64, intent: Intent) -> Option<String> {
        let nodes =
            (1..=4).map(|id: u64| sample::node(id, NodeState::Active, &format!("{id}:1"), &id.to_string()));
        let sets = [[1, 2, 3], [2, 3, 4], [1, 3, 4], [1, 2, 4]];
        let placements = (0..).zip(sets).map(|(group, set)| sample::placement(group, 1, &set, &[]));
        let settings = ErasureSettings { mode: mode.parse().unwrap(), ..ErasureSettings::default() };
        let view = ClusterView::with_erasure(
            sample::topology(nodes, placements),
            ErasureRecord { settings, ever_on: true },
        );
        let (live_bytes, mut erasure) = (percent << 20, ErasureStatus::default());
        if let Some(code) = view.code().filter(|_| mode == "auto") {
            erasure.nodes =
                (1..=4).map(|id| (NodeId(id), Tally { count: percent, bytes: live_bytes })).collect();
            erasure.codes = vec![(code, Tally { count: percent, bytes: 2 * live_bytes })];
        }
        let usage = StorageUsage {
            capacity_bytes: 100 << 20,
            free_bytes: (100 - percent) << 20,
            live_bytes,
            short_bytes: short << 20,
            ..StorageUsage::default()
        };
        let liveness = |_| Some(NodeLiveness { usage: Some(usage.clone()), ..NodeLiveness::default() });
        intent.check_room(&view, &erasure, &liveness).err().map(|error| error.to_string())
    }

    #[test]
    fn a_drain_needs_room_for_replicas_and_for_the_code_that_follows() {
        assert_eq!(refusal("off", 67, DRAIN), None);
        // Each of the three hosts that are left has a replica of everything.
        let why = refusal("off", 78, DRAIN).unwrap();
        assert!(
            why.contains("take 312") && why.contains("is 42") && why.contains("Add 3 disks with"),
            "{why}"
        );
        assert_eq!(refusal("auto", 45, DRAIN), None);
        assert!(refusal("auto", 46, DRAIN).is_some(), "three copies take twice as much of each node");
    }

    #[test]
    fn a_conversion_must_fit_unless_it_saves_space() {
        let to = |replicas, mode: &str| Intent::Convert {
            replicas: NonZeroU8::new(replicas),
            mode: mode.parse().ok(),
        };
        assert_eq!(refusal("off", 67, to(4, "off")), None);
        assert!(refusal("off", 68, to(4, "off")).is_some());
        assert!(refusal("off", 68, to(0, "1+3")).is_some());
        assert!(refusal("auto", 61, to(0, "1+2")).is_some());
        // Short replicas neither shrink nor grow with a code, and long ones that await coding do.
        assert_eq!(refusal_with_short("off", 80, 50, to(4, "2+2")), None);
        assert!(refusal_with_short("off", 80, 60, to(4, "2+2")).is_some());
        assert_eq!(refusal_with_short("off", 80, 60, to(0, "1+3")), None);
        assert!(refusal("2+2", 68, to(0, "1+3")).is_some());
        for (mode, intent) in
            [("off", to(2, "off")), ("off", to(0, "2+2")), ("auto", to(0, "3+1")), ("auto", to(0, "off"))]
        {
            assert_eq!(refusal(mode, 100, intent), None, "{intent:?}");
        }
    }

    #[test]
    fn an_index_disk_is_drained_only_if_the_data_disks_can_hold_the_index() {
        let nodes = (1..=4).map(|id: u64| {
            let (node, mut record) = sample::node(id, NodeState::Active, &format!("a:1/{id}"), "a");
            record.info.roles =
                NodeRoles::new([if id == 1 { NodeRole::Metadata } else { NodeRole::Storage }]).unwrap();
            record.info.weight = 1;
            (node, record)
        });
        let view = ClusterView::new(sample::topology(nodes, []));
        let usage =
            StorageUsage { capacity_bytes: 900 << 20, free_bytes: 200 << 20, ..StorageUsage::default() };
        let liveness = |_| Some(NodeLiveness { usage: Some(usage.clone()), ..NodeLiveness::default() });
        assert!(DRAIN.check_index_room(&view, Some(200 << 20), &liveness).is_ok());
        let why = DRAIN.check_index_room(&view, Some(300 << 20), &liveness).unwrap_err().to_string();
        assert!(why.contains("needs 300") && why.contains("only 200"), "{why}");
        assert!(
            DRAIN.check_index_room(&view, None, &liveness).unwrap_err().to_string().ends_with("try again")
        );
    }
}
