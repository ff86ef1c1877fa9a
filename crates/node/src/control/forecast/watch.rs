//! Measures the store's growth and the space of index disks, and keeps their gauges current.

use super::history::{Growth, Sample};
use super::tracker::{FILE, Tracker};
use crate::control::gauges::{FULL_WITHIN, INDEX_USED, REBUILD_ROOM_SHORT};
use crate::control::index_disks::keeps_only_index;
use crate::control::node::{Member, NodeControl};
use crate::control::status::{Group, Node, Status};
use crate::forming::Peers;
use crate::open_stores::World;
use esker_client::api::cluster::outlook::{Forecast, IndexSpace};
use esker_cluster::ClusterView;
use esker_durability::room::Store;
use esker_env::{Clock, Disk};
use esker_metric::node_gauge;
use esker_storage::FreeSpace;
use esker_types::{GroupId, NodeId, NodeRole};
use futures::future::{join, join_all};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// Between two measurements.
const INTERVAL: Duration = Duration::from_secs(300);
/// How long a disk, or its node, may take to report its space.
const SPACE_TIMEOUT: Duration = Duration::from_secs(1);

/// What a node says of its replica of a group. Earlier releases send and read only the group.
#[derive(Serialize, Deserialize)]
pub(in crate::control) struct ReplicaReply {
    #[serde(flatten)]
    pub(in crate::control) group: Group,
    pub(in crate::control) space: Option<IndexSpace>,
}

/// What this node has measured.
pub(crate) struct SpaceWatch {
    pub(super) disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    pub(super) dir: PathBuf,
    reserve: FreeSpace,
    growth: watch::Sender<Option<Growth>>,
}

impl SpaceWatch {
    pub(crate) fn new(world: &World, dir: &Path, reserve: FreeSpace) -> SpaceWatch {
        let (disk, clock) = (world.disk.clone(), world.clock.clone());
        SpaceWatch { disk, clock, dir: dir.to_owned(), reserve, growth: watch::Sender::new(None) }
    }

    pub(in crate::control) fn forecast(&self, store: &Store, status: &Status) -> Option<Forecast> {
        let growth = (*self.growth.borrow())?;
        Some(super::forecast(growth, status, store.room_bytes()))
    }

    /// The space of this node, which is `own`, if it keeps only the index.
    pub(in crate::control) async fn index_space(
        &self,
        view: &ClusterView,
        own: NodeId,
    ) -> Option<IndexSpace> {
        view.present(own).filter(|record| keeps_only_index(&record.info))?;
        let (disk, dir) = (self.disk.clone(), self.dir.clone());
        let space = timeout(SPACE_TIMEOUT, esker_env::spawn_blocking(move || disk.space(&dir)))
            .await
            .ok()?
            .ok()?
            .ok()?;
        let (capacity_bytes, free_bytes) = (space.total_bytes, space.available_bytes);
        let full = free_bytes < self.reserve.bytes(space);
        self.set(INDEX_USED, if full { 1.0 } else { 1.0 - free_bytes as f64 / capacity_bytes.max(1) as f64 });
        let daily_bytes = self.growth.borrow().and_then(|growth| growth.index_bytes_per_day).unwrap_or(0);
        let full_in_days = free_bytes.saturating_sub(self.reserve.bytes(space)).checked_div(daily_bytes);
        let index_bytes = timeout(SPACE_TIMEOUT / 2, self.index_bytes()).await.ok().flatten();
        Some(IndexSpace { capacity_bytes, free_bytes, index_bytes, full, full_in_days })
    }

    /// Sets the gauges of the whole store.
    pub(in crate::control) fn publish(&self, status: &Status) {
        self.set(FULL_WITHIN, super::full_within_seconds(status.forecast) as f64);
        // A full store has no margin left to lower, but its alert must not end.
        let is_short = status.redundancy.as_ref().is_some_and(|found| {
            found.rebuild_room_is_short || found.copies > 1 && status.disks_needed.is_some()
        });
        self.set(REBUILD_ROOM_SHORT, f64::from(is_short || status.data.without_room > 0));
    }

    fn set(&self, gauge: &'static str, value: f64) {
        node_gauge(gauge, &self.dir, []).set(value);
    }
}

/// Adds their space to the nodes that keep only the index. `nodes` are those of the view, in its order.
pub(in crate::control) async fn ask_index_spaces(
    view: &ClusterView,
    nodes: &mut [Node],
    (own, watch): (NodeId, &SpaceWatch),
    peers: &dyn Peers,
) {
    let mut calls = Vec::new();
    for ((id, record), node) in view.nodes().iter().zip(nodes) {
        if *id == own {
            node.index_space = watch.index_space(view, own).await;
        } else if keeps_only_index(&record.info) && node.reachable == Some(true) {
            calls.push(async move { node.index_space = ask_space(peers, &record.info.address).await });
        }
    }
    join_all(calls).await;
}

async fn ask_space(peers: &dyn Peers, address: &str) -> Option<IndexSpace> {
    let control = peers.control(address).ok()?;
    let json = timeout(SPACE_TIMEOUT, control.replica_status(GroupId::DIRECTORY)).await.ok()?.ok()?;
    serde_json::from_str::<ReplicaReply>(&json).ok()?.space
}

impl NodeControl {
    /// The largest replica of the index on a disk. None if that is unknown, although an index disk is not `absent`.
    pub(in crate::control) async fn largest_index_bytes(
        &self,
        member: &Member,
        view: &ClusterView,
        absent: &BTreeSet<NodeId>,
    ) -> Option<u64> {
        // Only the leader's status says who has caught up.
        let status: Status = serde_json::from_str(&self.collect_status().await.ok()?).ok()?;
        let present =
            || view.nodes().iter().filter(|(id, record)| !absent.contains(id) && record.takes_part());
        let size = |id: NodeId| {
            let name = id.to_string();
            let node = status.nodes.iter().find(|node| node.id == name)?;
            let pinged = || Some(member.census.liveness.of(id)?.usage?.tenants.index_bytes);
            Some((node.id.as_str(), node.index_space.and_then(|space| space.index_bytes).or_else(pinged)?))
        };
        let sizes: Vec<_> = present().filter_map(|(id, _)| size(*id)).collect();
        let has_index_disk = present().any(|(_, record)| keeps_only_index(&record.info));
        super::largest_index(&sizes, &status.groups).or((!has_index_disk).then_some(0))
    }

    /// Keeps measuring until it is dropped.
    pub(crate) async fn watch_space(self: Arc<Self>) {
        let Ok(member) = self.member() else { return };
        join(self.watch_growth(member), self.watch_tenants(member)).await;
    }

    /// Samples the store's size while this node has the metadata role.
    async fn watch_growth(&self, member: &Member) {
        let (watch, own) = (member.report.space(), self.founding.hello().node);
        let mut tracker = Tracker::load(watch.disk.clone(), watch.clock.clone(), watch.dir.join(FILE)).await;
        loop {
            watch.growth.send_replace(tracker.growth());
            sleep(INTERVAL).await;
            let Some(view) = member.views.latest() else { continue };
            tracker.update(sizes(member, &view, own)).await;
            // Measuring sets the gauges. The leader does that with each status.
            if !member.report.metadata().leads(GroupId::DIRECTORY) {
                watch.index_space(&view, own).await;
                watch.publish(&Status::default());
            }
        }
    }
}

/// The size of all objects, and the space in use.
async fn sizes(member: &Member, view: &ClusterView, own: NodeId) -> Option<Sample> {
    view.present(own).filter(|record| record.info.roles.has(NodeRole::Metadata))?;
    let stored_bytes = crate::usage::total_bytes(member.report.metadata()).await?;
    let index = member.report.space().index_space(view, own).await;
    let index_bytes = index.map(|space| space.capacity_bytes.saturating_sub(space.free_bytes));
    let disks = member.report.nodes(view).into_iter().filter_map(|node| node.disk);
    let used = disks.map(|disk| disk.capacity_bytes.saturating_sub(disk.free_bytes));
    Some(Sample {
        stored_bytes,
        used_bytes: used.fold(0, u64::saturating_add),
        index_bytes,
        ..Sample::default()
    })
}
