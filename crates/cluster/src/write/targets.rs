//! Which nodes get the shards of uploads (erasure 31).
//!
//! A stripe needs every one of its nodes, so an upload is never the request that finds out whether a node is back.

use crate::deadline::within;
use crate::nodes::StorageNodes;
use crate::view::ClusterView;
use esker_rpc::StorageError;
use esker_types::{Code, NodeId};
use std::sync::Arc;
use std::time::Duration;

const PING_DEADLINE: Duration = Duration::from_secs(2);

/// Draws nodes, and learns from their answers.
pub(super) struct Targets {
    nodes: Arc<StorageNodes>,
}

impl Targets {
    pub(super) fn new(nodes: Arc<StorageNodes>) -> Targets {
        Targets { nodes }
    }

    /// The nodes of a new stripe, by shard number; none if too few are available.
    pub(super) fn draw(&self, view: &ClusterView, code: Code, entropy: u64) -> Option<Vec<NodeId>> {
        let is_available = |node| {
            self.answers(view, node) && !self.nodes.avoided().is_paused(node) && !self.nodes.is_full(node)
        };
        view.stripe_topology(|_| false).draw(code, is_available, entropy)
    }

    /// Whether the node answered its last request. One that did not is pinged, once in each of its pauses.
    fn answers(&self, view: &ClusterView, node: NodeId) -> bool {
        let health = self.nodes.health();
        if !health.is_failing(node) {
            return true;
        }
        if health.is_healthy(node)
            && let Ok(storage) = self.nodes.get(view, node)
        {
            let nodes = Arc::clone(&self.nodes);
            tokio::spawn(async move {
                let answer = within(PING_DEADLINE, storage.usage()).await;
                nodes.health().note(node, &answer);
            });
        }
        false
    }

    /// Notes a node's answer to a shard.
    pub(super) fn note(&self, node: NodeId, answer: &Result<(), StorageError>) {
        match answer {
            Ok(()) => self.nodes.avoided().answered(node),
            // It is used again as soon as it answers a ping.
            Err(StorageError::Unavailable(_)) => {}
            Err(_) => self.nodes.avoided().failed(node),
        }
    }

    /// Notes that a node did not store a shard in time.
    pub(super) fn note_slow(&self, node: NodeId) {
        self.nodes.health().failed(node);
        self.nodes.avoided().failed(node);
    }
}
