//! Calls from a cluster that this node is not in. Those that prove the secret show that this cluster counts on the node's address.

use esker_types::ClusterId;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Members call a silent node every few seconds, so a cluster that has not called for this long has stopped or moved on.
const LIFETIME: Duration = Duration::from_secs(30);

/// The foreign clusters that called. Asking for a rival takes no lock until there is one.
#[derive(Debug, Default)]
pub struct Claims {
    /// Any call, while the node has no cluster.
    on_empty: OnceLock<ClusterId>,
    /// A call for a storage node, while this one is in another cluster.
    rival: OnceLock<Mutex<(ClusterId, Instant)>>,
    /// The last caller with another secret, certificate or date.
    refused: Mutex<Option<Instant>>,
}

impl Claims {
    /// The cluster that called while this node had none. It does not expire: a cluster that falls silent still exists.
    pub fn on_empty(&self) -> Option<ClusterId> {
        self.on_empty.get().copied()
    }

    /// Another cluster that currently expects one of its members at this node's address.
    pub fn rival(&self) -> Option<ClusterId> {
        let (cluster, at) = *self.rival.get()?.lock().unwrap_or_else(PoisonError::into_inner);
        (at.elapsed() < LIFETIME).then_some(cluster)
    }

    /// The time since a caller failed to authenticate. Anybody can cause that, so it must never stop a store.
    pub fn since_refusal(&self) -> Option<Duration> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner).map(|at| at.elapsed())
    }

    pub(super) fn note_refusal(&self) {
        *self.refused.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    pub(super) fn note_on_empty(&self, cluster: ClusterId) {
        self.on_empty.get_or_init(|| cluster);
    }

    pub(super) fn note_rival(&self, cluster: ClusterId) {
        let claim = (cluster, Instant::now());
        *self.rival.get_or_init(|| Mutex::new(claim)).lock().unwrap_or_else(PoisonError::into_inner) = claim;
    }
}
