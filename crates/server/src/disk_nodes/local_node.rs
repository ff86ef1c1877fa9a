//! The nodes of this process, as its gateway and their siblings call them.
//!
//! **Architecture Invariant:** a call runs on the runtime of the node that is called, and its caller waits only until that
//! node is cut off. So a disk that hangs holds no thread but its own node's.

use esker_cluster::DamageSink;
use esker_env::Clock;
use esker_node::pending_services::LateStorage;
use esker_node::probe::NodeProbe;
use esker_node::started_node::KeyWatch;
use esker_rpc::Control;
use esker_types::{ClusterId, GroupId, NodeId};
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

pub(super) const STOPPED: &str = "the disk's node has stopped";

/// The node on one disk.
pub(super) struct LocalNode {
    pub(super) id: NodeId,
    pub(super) runtime: Handle,
    pub(super) cut_off: CancellationToken,
    pub(super) storage: Arc<LateStorage>,
    /// Whether its disk has not answered lately.
    pub(super) silent: AtomicBool,
    /// Whether that holds the node up, though not yet for long enough to have failed.
    pub(super) stalled: AtomicBool,
    /// Set once the node has started.
    pub(super) serving: OnceLock<Serving>,
}

/// What a node that has started offers the gateway.
pub(super) struct Serving {
    pub(super) cluster: ClusterId,
    /// It also has the node's metadata, views and identity key.
    pub(super) probe: Arc<NodeProbe>,
    pub(super) control: Arc<dyn Control>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) damage: DamageSink,
    pub(super) keys: KeyWatch,
}

impl LocalNode {
    /// Runs a call on the node's runtime. None if the node stops first; the call may have had its effect.
    pub(super) async fn run<F>(self: &Arc<Self>, call: impl FnOnce(Arc<LocalNode>) -> F) -> Option<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        if self.cut_off.is_cancelled() {
            return None;
        }
        let task = AbortOnDropHandle::new(self.runtime.spawn(call(self.clone()).in_current_span()));
        self.cut_off.run_until_cancelled(task).await?.ok()
    }

    /// Reads a stream on the node's runtime, two items ahead. If the node stops before the end, `stopped` is the last item.
    pub(super) fn relay<T: Send + 'static, E: Send + 'static>(
        &self,
        mut source: BoxStream<'static, Result<T, E>>,
        stopped: E,
    ) -> BoxStream<'static, Result<T, E>> {
        // With room for one, each item and the end would wake a thread on both sides.
        let (sender, items) = mpsc::channel(2);
        let pump = async move {
            while let Ok(place) = sender.reserve().await {
                let item = source.next().await;
                let is_last = !matches!(item, Some(Ok(_)));
                place.send(item);
                if is_last {
                    return;
                }
            }
        };
        let pump = AbortOnDropHandle::new(self.runtime.spawn(pump.in_current_span()));
        let relayed =
            stream::unfold(Some((items, self.cut_off.clone(), pump, stopped)), |state| async move {
                let (mut items, cut_off, pump, stopped) = state?;
                match cut_off.run_until_cancelled(items.recv()).await.flatten() {
                    Some(Some(Ok(item))) => Some((Ok(item), Some((items, cut_off, pump, stopped)))),
                    Some(last) => Some((last?, None)),
                    None => Some((Err(stopped), None)),
                }
            });
        relayed.fuse().boxed()
    }

    /// # Panics
    /// If it has not started. [`LocalNodes`] chooses and lists only nodes that have.
    pub(super) fn serving(&self) -> &Serving {
        self.serving.get().expect("the node has started")
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.stalled.load(Ordering::Relaxed)
    }

    fn is_alive(&self) -> bool {
        !self.cut_off.is_cancelled()
    }
}

/// The nodes that run, and the one that the gateway uses.
#[derive(Default)]
pub(super) struct LocalNodes {
    all: watch::Sender<Vec<Arc<LocalNode>>>,
    chosen: watch::Sender<Option<Arc<LocalNode>>>,
}

impl LocalNodes {
    pub(super) fn add(&self, node: Arc<LocalNode>) {
        self.all.send_modify(|all| all.push(node));
    }

    pub(super) fn get(&self, id: NodeId) -> Option<Arc<LocalNode>> {
        self.all.borrow().iter().find(|node| node.id == id && node.is_alive()).cloned()
    }

    /// Those that have started.
    pub(super) fn started(&self) -> Vec<Arc<LocalNode>> {
        self.all
            .borrow()
            .iter()
            .filter(|node| node.is_alive() && node.serving.get().is_some())
            .cloned()
            .collect()
    }

    /// The node that the gateway uses. It may have stopped a moment ago.
    pub(super) fn chosen(&self) -> Option<Arc<LocalNode>> {
        self.chosen.borrow().clone()
    }

    /// Waits until a node that runs is chosen.
    pub(super) async fn await_chosen(&self) -> Arc<LocalNode> {
        let mut chosen = self.chosen.subscribe();
        loop {
            if let Some(node) = chosen.borrow_and_update().clone().filter(|node| node.is_alive()) {
                return node;
            }
            // There is always a sender: this one.
            let _ = chosen.changed().await;
        }
    }

    /// Waits until a node is stalled, and another one is chosen that is not.
    pub(super) async fn await_bypassed(&self, node: &LocalNode) {
        let is_bypassed = |chosen: &Option<Arc<LocalNode>>| {
            node.is_stalled() && chosen.as_ref().is_some_and(|other| !other.is_stalled())
        };
        // There is always a sender: this one.
        let _ = self.chosen.subscribe().wait_for(is_bypassed).await;
    }

    /// Forgets the nodes that have stopped, and chooses one that is ready, if possible the leader: it saves each request a hop.
    pub(super) fn choose(&self) -> Option<Arc<LocalNode>> {
        self.all.send_modify(|all| all.retain(|node| node.is_alive()));
        let best = self.started().into_iter().max_by_key(|node| {
            let probe = &node.serving().probe;
            let (leads, has_replica) =
                (probe.metadata.leads(GroupId::DIRECTORY), probe.replicas.get().is_some());
            (
                !node.is_stalled(),
                has_replica && probe.check().is_ok(),
                leads,
                has_replica,
                probe.check().is_ok(),
            )
        });
        self.chosen.send_replace(best.clone());
        best
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> Arc<LocalNode> {
        Arc::new(LocalNode {
            id: NodeId(1),
            runtime: Handle::current(),
            cut_off: CancellationToken::new(),
            storage: Arc::new(LateStorage::closed("it has none")),
            silent: false.into(),
            stalled: false.into(),
            serving: OnceLock::new(),
        })
    }

    #[tokio::test]
    async fn a_call_that_hangs_ends_when_its_node_is_cut_off() {
        let node = node();
        assert_eq!(node.run(|_| async { 7 }).await, Some(7));
        let hanging = node.run(|node| async move {
            node.cut_off.cancel();
            std::future::pending::<()>().await;
        });
        assert_eq!(hanging.await, None);
        assert_eq!(node.run(|_| async { 7 }).await, None);
    }

    #[tokio::test]
    async fn a_stream_that_is_cut_off_ends_with_an_error_and_not_as_if_it_were_whole() {
        let node = node();
        let whole = node.relay(stream::iter([Ok(1), Ok(2)]).boxed(), "stopped");
        assert_eq!(whole.collect::<Vec<_>>().await, [Ok(1), Ok(2)]);
        let mut hanging = node.relay(stream::iter([Ok(1)]).chain(stream::pending()).boxed(), "stopped");
        assert_eq!(hanging.next().await, Some(Ok(1)));
        node.cut_off.cancel();
        assert_eq!(hanging.collect::<Vec<_>>().await, [Err("stopped")]);
    }
}
