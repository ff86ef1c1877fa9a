//! Starts the metadata role, or what stands in for it where the node has none.

use crate::damaged_index::IndexState;
use crate::damaged_log;
use crate::forming::Settled;
use crate::open_stores::World;
use crate::settings::Settings;
use crate::start_error::{LEADER_TIMEOUT, StartError};
use esker_env::Disk;
use esker_kv::Engine;
use esker_metadata::{Formation, MetadataHandle, MetadataNode, Peer, RaftPlane};
use esker_rpc::transport::{Incoming, Network};
use esker_storage::{Affiliation, DataDir, DataDirError};
use esker_types::{GroupId, NodeId};
use esker_wal::Wal;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What the metadata role is made of.
pub(crate) struct MetadataParts {
    pub(crate) wal: Arc<Wal>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) network: Network,
    /// None for a node without peers.
    pub(crate) incoming: Option<Incoming>,
    pub(crate) index: IndexState,
    /// Who may have the rows, if the engine has not.
    pub(crate) known_nodes: BTreeMap<NodeId, Peer>,
}

/// Starts this node's replicas, and begins the first group if that is this node's task.
pub(crate) async fn start(
    settings: &Settings,
    world: &World,
    dir: &DataDir,
    settled: &Settled,
    parts: MetadataParts,
) -> Result<MetadataNode, StartError> {
    let MetadataParts { wal, engine, network, incoming, index, known_nodes } = parts;
    let alone = incoming.is_none();
    let mut chosen = esker_metadata::Settings::new(settled.cluster.0, dir.node());
    chosen.formation = Formation::Wait;
    chosen.known_nodes = known_nodes;
    chosen.engine_is_new = index == IndexState::Begun;
    chosen.full_segment_age_max = Some(std::time::Duration::from_secs(5));
    chosen.log_is_lost = damaged_log::is_lost(&*world.disk, dir)?;
    chosen.departure = crate::replica::departure(&*world.disk, dir.path())?;
    chosen.confirmed_time = settings.confirmed_time;
    chosen.expected_downtime = settings.expected_downtime;
    if settings.confirmed_time.is_some_and(|time| !esker_index::clock::agree(time, world.clock.now())) {
        tracing::warn!(
            "--confirm-time is over an hour from this machine's clock, and confirms nothing: correct or remove it"
        );
    }
    chosen.address = settings.cluster.address();
    if alone {
        // No follower could miss entries, and entries carry small objects: this bounds the log to a few hundred
        // megabytes. What it costs is a sync of the rows now and then.
        chosen.entries_per_snapshot = 10_000;
        chosen.entries_kept = 1_000;
    }
    let space = world.disk.space(dir.path()).map_err(DataDirError::Disk)?;
    chosen.disk_reserve_bytes = settings.free_space().bytes(space);
    chosen.garbage_grace = settings.garbage_grace;
    // What was accepted is applied whatever room is left, so it must be a small part of the reserve.
    let waiting_bytes = esker_kv::scale_to_disk(chosen.proposals_bytes_max as u64, space.total_bytes);
    chosen.proposals_bytes_max = usize::try_from(waiting_bytes.max(8 << 20)).unwrap_or(usize::MAX);
    world.hooks.tune_metadata(&mut chosen);
    let peers = incoming.map(|incoming| RaftPlane { network, incoming });
    let components = esker_metadata::Components { wal, engine, clock: world.clock.clone(), peers };
    let node = MetadataNode::start(components, chosen).await;
    let node = node.map_err(|error| damaged_log::with_file(error, &*world.disk, dir))?;
    damaged_log::forget(&*world.disk, dir)?;
    // A member has seen the group: if it is gone from this disk, it must not begin anew.
    if let (Some(members), Affiliation::Adopted(_)) = (&settled.begins, dir.affiliation()) {
        begin(node.handle(), members).await?;
    }
    if alone {
        let led = node.handle().wait_for(GroupId::DIRECTORY, |status| status.leader.is_some());
        tokio::time::timeout(LEADER_TIMEOUT, led).await.map_err(|_| StartError::NoLeader)??;
        dir.mark_formed(&*world.disk)?;
    }
    Ok(node)
}

/// Begins the first group, unless an earlier start did.
async fn begin(handle: &MetadataHandle, members: &[(NodeId, String)]) -> Result<(), StartError> {
    let status = handle.status(GroupId::DIRECTORY)?;
    if status.last_log_index.is_some() || !status.voters.is_empty() {
        return Ok(());
    }
    let voters = members.iter().map(|(node, address)| (*node, Peer { address: address.clone() })).collect();
    tracing::info!(members = members.len(), "beginning the cluster's first group");
    handle.initialize(GroupId::DIRECTORY, voters).await?;
    Ok(())
}

/// Remembers that the node's log has begun, once it takes part in a group that has a leader. From then on an empty log
/// is a lost one.
pub(crate) async fn remember_begin(handle: MetadataHandle, dir: Arc<DataDir>, disk: Arc<dyn Disk>) {
    let takes_part =
        |status: &esker_metadata::GroupStatus| status.leader.is_some() && status.last_log_index.is_some();
    if handle.wait_for(GroupId::DIRECTORY, takes_part).await.is_err() {
        return;
    }
    let marked = esker_env::spawn_blocking(move || dir.mark_formed(&*disk)).await;
    if let Ok(Err(error)) = marked {
        tracing::warn!(%error, "can't write down that this node's log has begun");
    }
}
