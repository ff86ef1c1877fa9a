//! What the console is told of the process: whether it can serve, whether the cluster can, and its metrics.

use crate::control::{Rivals, host_majorities, name_of};
use crate::forming::Waiting;
use crate::identity_key::InForce;
use crate::key_ring::RingWatch;
use crate::open_stores::Render;
use crate::usage::BucketMetrics;
use async_trait::async_trait;
use esker_cluster::background::{Background, NodeLiveness, unwritable_groups};
use esker_cluster::{ClusterView, ViewHandle};
use esker_gateway::{Health, Probe};
use esker_index::query::GetGroupSummary;
use esker_rpc::transport::NodeAddress;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_storage::NodeStore;
use esker_types::{FormatLevel, GroupId, NodeId, NodeState};
use futures::future::{join, join_all};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// The gauge of the hosts that hold a majority of something alone.
pub const HOSTS_WITH_MAJORITY: &str = "esker_cluster_hosts_with_majority";

/// Why a node that could serve is not ready.
pub const SETTING_UP: &str = "starting: setting up buckets and users";

/// The metadata layer is asked every second. Longer than an election takes.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How long the metadata layer may take to show that a majority is there. Probes give up after a few seconds more.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);

/// What a node that has started knows of itself and its cluster.
pub struct NodeProbe {
    pub(crate) node: NodeId,
    /// The topology.
    pub views: ViewHandle,
    /// None without the metadata role.
    pub replicas: crate::replica::ReplicaSlot,
    /// None without the storage role.
    pub(crate) storage: Option<Arc<NodeStore>>,
    pub(crate) background: Arc<Background>,
    pub(crate) rivals: Arc<Rivals>,
    pub(crate) ring: RingWatch,
    /// The index.
    pub metadata: Arc<dyn Metadata>,
    /// The identity key, once the node has it.
    pub identity_key: InForce,
    /// Set once the identity key no longer holds the node up, so that the upgrade which introduces the key does not make all
    /// nodes unready at once.
    pub(crate) is_past_key: AtomicBool,
    /// Cancelled once the node was told to stop.
    pub(crate) leaving: CancellationToken,
}

impl NodeProbe {
    /// Whether requests can be served now; the reason if not.
    pub fn check(&self) -> Result<(), String> {
        // Requests under way go on; new ones are to go elsewhere.
        if self.leaving.is_cancelled() {
            return Err("the node was told to stop".to_owned());
        }
        if let Some(why) = self.rivals.refusal() {
            return Err(why);
        }
        if let Some(replicas) = self.replicas.get() {
            let status = replicas.status(GroupId::DIRECTORY).map_err(|error| error.to_string())?;
            if status.leader.is_none() {
                return Err("the metadata group has no leader".to_owned());
            }
        }
        match self.views.latest() {
            None => return Err("the cluster's topology is not known yet".to_owned()),
            Some(view) if view.group_count().is_none() => return Err(NO_PLACES.to_owned()),
            Some(_) => {}
        }
        // A leader that is cut off does not know it. It can't read linearizably, and that is what counts.
        if let Some(age) = self.views.age().filter(|age| *age > SILENCE_MAX) {
            return Err(format!("the metadata layer has not answered for {} s", age.as_secs()));
        }
        // A node whose key is lost is ready: root can still sign, and is the way out.
        if !self.is_past_key.load(Ordering::Relaxed) {
            if self.identity_key.is_awaited() && self.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Three
            {
                return Err("the node does not have the identity key yet".to_owned());
            }
            self.is_past_key.store(true, Ordering::Relaxed);
        }
        match &self.storage {
            Some(storage) => storage.health().map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    fn update_gauges(&self) {
        let Some(view) = self.views.latest() else { return };
        let group = self.replicas.get().and_then(|replicas| replicas.status(GroupId::DIRECTORY).ok());
        let voters = group.map(|group| group.voters).unwrap_or_default();
        metrics::gauge!(HOSTS_WITH_MAJORITY).set(host_majorities(&view, &voters).len() as f64);
    }

    /// Whether the cluster can take writes now. Asks the metadata layer, since what was true a second ago may not be.
    async fn cluster(&self) -> Health {
        let (refreshed, stopped) =
            join(timeout(QUORUM_TIMEOUT, self.views.refresh()), self.stopped_groups()).await;
        let (view, quorum) = match refreshed {
            Ok(Ok(view)) => (Some(view), Quorum::There),
            Ok(Err(_)) | Err(_) => (self.views.latest(), Quorum::Silent),
        };
        let mut reasons = Vec::from_iter(self.rivals.refusal());
        reasons.extend(cluster_reasons(view.as_deref(), quorum, &self.background.liveness().all()));
        reasons.extend(
            stopped.iter().map(|group| format!("group {} has no leader that a majority follows", group.0)),
        );
        Health::of(reasons)
    }

    /// The further groups that can't answer a linearizable read now.
    async fn stopped_groups(&self) -> Vec<GroupId> {
        let further =
            self.views.latest().map(|view| view.raft_groups().open().split_off(1)).unwrap_or_default();
        let check = |group: GroupId| async move {
            let answer = timeout(QUORUM_TIMEOUT, self.metadata.ask(group, GetGroupSummary)).await;
            (!matches!(answer, Ok(Ok(_)))).then_some(group)
        };
        join_all(further.into_iter().map(check).collect::<Vec<_>>()).await.into_iter().flatten().collect()
    }
}

/// Whether the process of this node has no active node left. One disk of several may be drained while it serves on.
fn is_draining(view: &ClusterView, node: NodeId) -> bool {
    let Some(own) = view.node(node) else { return false };
    let process = NodeAddress::parse(&own.info.address).process();
    let mut active = view.nodes().iter().filter(|(_, record)| record.state == NodeState::Active);
    !active.any(|(_, record)| NodeAddress::parse(&record.info.address).process() == process)
}

const NO_PLACES: &str = "data has no places yet: the storage nodes are being waited for";

/// Whether the metadata layer showed that a majority of its voters is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Quorum {
    There,
    Silent,
}

/// Why the cluster can't take writes.
fn cluster_reasons(
    view: Option<&ClusterView>,
    quorum: Quorum,
    signs: &[(NodeId, NodeLiveness)],
) -> Vec<String> {
    let mut reasons = Vec::new();
    if quorum == Quorum::Silent {
        reasons.push(
            "the metadata group has no leader that a majority follows and this node reaches".to_owned(),
        );
    }
    let Some(view) = view else {
        reasons.push("the cluster's topology is not known yet".to_owned());
        return reasons;
    };
    if view.group_count().is_none() {
        reasons.push(NO_PLACES.to_owned());
    }
    let unwritable = unwritable_groups(view, signs);
    if unwritable > 0 {
        // What an operator can do something about comes first.
        reasons.extend(signs.iter().filter(|(_, liveness)| liveness.is_full() && !liveness.disk_failed).map(
            |(node, liveness)| {
                let address = view.node(*node).map(|record| record.info.address.as_str()).unwrap_or_default();
                match liveness.is_index_full() {
                    true => format!("the disk with the blob index of {} is full", name_of(*node, address)),
                    false => format!("no disk of {} has room for data", name_of(*node, address)),
                }
            },
        ));
        let all = view.placements().len();
        reasons.push(format!(
            "of {unwritable} of {all} placement groups, no majority of the nodes answers and takes data"
        ));
    }
    reasons
}

/// The process's probe. It answers from the first moment on, though the node may wait for others for long.
pub struct ConsoleProbe {
    /// The node that the gateway uses, once there is one.
    node: watch::Sender<Option<Arc<NodeProbe>>>,
    metrics: Render,
    buckets: BucketMetrics,
    waiting: Arc<Waiting>,
    /// Cancelled when the start has ended. Until then the gateway may accept root keys that this start replaces.
    started: CancellationToken,
    /// Why the state directory does not record the store, if so.
    pub unrecorded_store: watch::Sender<Option<String>>,
    /// Why declared buckets or users are not there: during the start the reason not to be ready, then a remark.
    pub setup: watch::Sender<Option<String>>,
}

impl ConsoleProbe {
    /// A probe without a node yet. `metrics` renders Prometheus' text format.
    pub fn new(metrics: Render, waiting: Arc<Waiting>, started: CancellationToken) -> ConsoleProbe {
        let (node, buckets) = (watch::Sender::new(None), BucketMetrics::default());
        let (unrecorded_store, setup) = (watch::Sender::new(None), watch::Sender::new(None));
        ConsoleProbe { node, metrics, buckets, waiting, started, unrecorded_store, setup }
    }

    /// Answers for this node from now on, also in the gauges of the cluster.
    pub fn show(&self, node: Option<Arc<NodeProbe>>) {
        let previous = self.node.send_replace(node.clone());
        if previous.as_ref().map(Arc::as_ptr) != node.as_ref().map(Arc::as_ptr) {
            previous.inspect(|previous| previous.background.set_owns_gauges(false));
            node.inspect(|node| node.background.set_owns_gauges(true));
        }
    }

    fn node(&self) -> Option<Arc<NodeProbe>> {
        self.node.borrow().clone()
    }

    /// Whether the node can serve requests now, even if its start has not ended; the reason if not.
    pub fn check_node(&self) -> Result<(), String> {
        self.node().ok_or_else(|| self.starting())?.check()
    }

    /// Whether clients should come; the reason if not.
    pub fn check(&self) -> Result<(), String> {
        self.check_node()?;
        if self.started.is_cancelled() {
            return Ok(());
        }
        Err(self.setup.borrow().clone().unwrap_or_else(|| "the node is starting".to_owned()))
    }

    fn starting(&self) -> String {
        match self.waiting.reason() {
            Some(reason) => format!("the node is starting: it waits for {reason}"),
            None => "the node is starting: it recovers its data".to_owned(),
        }
    }
}

#[async_trait]
impl Probe for ConsoleProbe {
    async fn ready(&self) -> Health {
        Health::of(self.check().err().into_iter().collect())
    }

    fn is_draining(&self) -> bool {
        self.node().is_some_and(|own| own.views.latest().is_some_and(|view| is_draining(&view, own.node)))
    }

    fn refusal(&self) -> Option<String> {
        self.node.borrow().as_ref()?.rivals.refusal()
    }

    fn remarks(&self) -> Vec<String> {
        let Some(node) = self.node() else { return Vec::new() };
        let mut remarks = node.storage.as_ref().map(|storage| storage.remarks()).unwrap_or_default();
        if let Some(ring) = &*node.ring.borrow() {
            remarks.extend(ring.refusal.iter().chain(&ring.remarks).cloned());
        }
        remarks.extend(self.setup.borrow().clone().filter(|_| self.started.is_cancelled()));
        remarks.extend(self.unrecorded_store.borrow().clone());
        remarks
    }

    async fn cluster(&self) -> Health {
        match self.node() {
            Some(node) => node.cluster().await,
            None => Health::of(vec![self.starting()]),
        }
    }

    async fn metrics(&self) -> String {
        if let Some(node) = self.node() {
            node.update_gauges();
        }
        let node = self.node();
        let replicas = node.as_ref().and_then(|node| node.replicas.get());
        let buckets = match replicas {
            Some(replicas) => self.buckets.text(&replicas).await,
            None => String::new(),
        };
        (self.metrics)() + &buckets
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_cluster::topology::Topology;
    use esker_rpc::testing::sample;
    use esker_rpc::{DiskCondition, DiskState, DiskUsage, StorageUsage};

    /// Four nodes, the last of them lost, and groups of which each is `(replicas, target)`.
    fn view(groups: &[(&[u64], &[u64])]) -> ClusterView {
        let node = |id: u64| {
            let state = if id == 4 { NodeState::Lost } else { NodeState::Active };
            sample::node(id, state, &format!("n{id}:9100"), &format!("n{id}"))
        };
        let placements = (0..)
            .zip(groups)
            .map(|(group, (replicas, target))| sample::placement(group, 1, replicas, target));
        ClusterView::new(sample::topology((1..=4).map(node), placements))
    }

    #[test]
    fn a_process_is_draining_once_none_of_its_nodes_is_active() {
        use NodeState::{Active, Draining, Removed};
        let nodes = [
            (1, Active, "a:1/x"),
            (2, Draining, "a:1/y"),
            (3, Draining, "b:1/x"),
            (4, Removed, "b:1/y"),
            (5, Draining, "c:1"),
            (6, Active, ""),
        ];
        let nodes = nodes.map(|(id, state, address)| sample::node(id, state, address, "host"));
        let view = ClusterView::new(sample::topology(nodes, []));
        let draining = Vec::from_iter((1..=7).filter(|id| is_draining(&view, NodeId(*id))));
        assert_eq!(draining, [3, 4, 5]);
    }

    fn signs(silent_seconds: u64, disk: DiskState) -> NodeLiveness {
        let usage = StorageUsage { disk, ..StorageUsage::default() };
        NodeLiveness {
            silent_for: Duration::from_secs(silent_seconds),
            usage: Some(usage),
            ..NodeLiveness::default()
        }
    }

    #[test]
    fn a_cluster_takes_writes_with_a_majority_of_everything() {
        let view = view(&[(&[1, 2, 3], &[])]);
        let sound = || signs(9, DiskState::Sound);
        let reasons = |signs: &[(NodeId, NodeLiveness)]| cluster_reasons(Some(&view), Quorum::There, signs);
        assert_eq!(reasons(&[]), [""; 0]);
        assert_eq!(reasons(&[(NodeId(1), sound()), (NodeId(2), sound()), (NodeId(3), sound())]), [""; 0]);
        assert_eq!(reasons(&[(NodeId(1), signs(10, DiskState::Sound)), (NodeId(2), sound())]), [""; 0]);
    }

    #[test]
    fn what_keeps_it_from_that_is_told() {
        let view = view(&[(&[1, 2, 3], &[]), (&[1], &[]), (&[1, 2, 3], &[3, 4]), (&[4], &[])]);
        let gone = [(NodeId(1), signs(10, DiskState::Sound)), (NodeId(2), signs(0, DiskState::Retired))];
        assert_eq!(unwritable_groups(&view, &[]), 2, "those that need the node that is lost");
        assert_eq!(unwritable_groups(&view, &gone[..1]), 3, "one of three may be silent, and not one of one");
        assert_eq!(unwritable_groups(&view, &gone), 4, "a retired disk takes nothing");
        let told = cluster_reasons(Some(&view), Quorum::Silent, &gone).join("\n");
        assert!(told.contains("no leader that a majority follows") && told.contains("of 4 of 4"), "{told}");
        let full = DiskUsage { condition: DiskCondition::Full, ..DiskUsage::default() };
        let usage = StorageUsage { disks: vec![full], ..StorageUsage::default() };
        let full = [1, 2].map(|node| {
            (NodeId(node), NodeLiveness { usage: Some(usage.clone()), ..NodeLiveness::default() })
        });
        let told = cluster_reasons(Some(&view), Quorum::There, &full);
        assert!(told[0].contains("no disk of node 0000000000000001 (n1:9100) has room"), "{told:?}");
        assert!(told.len() == 3 && told[2].contains("of 4 of 4"), "{told:?}");
        let told = cluster_reasons(None, Quorum::There, &[]).join("\n");
        assert!(told.contains("topology is not known"), "{told}");
        let unplaced = ClusterView::new(Topology::default());
        let told = cluster_reasons(Some(&unplaced), Quorum::There, &[]);
        assert_eq!(told, [NO_PLACES]);
    }
}
