//! Routes a node's calls to its own replica while that serves, and elsewhere otherwise.

use async_trait::async_trait;
use esker_env::Clock;
use esker_index::outcome::Outcome;
use esker_index::query::{Answer, Query};
use esker_metadata::MetadataHandle;
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId, Timestamp};
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

/// A replica as its node and other nodes use it.
pub(crate) struct Serving {
    pub(crate) handle: MetadataHandle,
    pub(crate) own: Arc<dyn Metadata>,
    pub(crate) served: Arc<dyn Metadata>,
    pub(crate) clock: Arc<dyn Clock>,
}

/// The node's replica, while it has one that serves. Cheap to clone.
#[derive(Clone, Default)]
pub struct ReplicaSlot(Arc<RwLock<Option<Arc<Serving>>>>);

impl ReplicaSlot {
    /// The replica at this moment.
    pub fn get(&self) -> Option<MetadataHandle> {
        self.with(|serving| serving.handle.clone())
    }

    pub(crate) fn set(&self, serving: Option<Arc<Serving>>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = serving;
    }

    fn with<T>(&self, read: impl FnOnce(&Serving) -> T) -> Option<T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).as_deref().map(read)
    }
}

/// One part of the replica in a slot, or a substitute while the slot is empty.
pub(crate) struct Routed<T: ?Sized> {
    pub(crate) slot: ReplicaSlot,
    pub(crate) part: fn(&Serving) -> Arc<T>,
    pub(crate) substitute: Arc<T>,
}

impl<T: ?Sized> Routed<T> {
    fn current(&self) -> Arc<T> {
        self.slot.with(self.part).unwrap_or_else(|| self.substitute.clone())
    }
}

impl<T: ?Sized> fmt::Debug for Routed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Routed")
    }
}

#[async_trait]
impl Metadata for Routed<dyn Metadata> {
    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        self.current().propose(group, proposal).await
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        self.current().query(group, query).await
    }

    fn leads(&self, group: GroupId) -> bool {
        self.current().leads(group)
    }

    fn leader(&self, group: GroupId) -> Option<NodeId> {
        self.current().leader(group)
    }

    fn level(&self, group: GroupId) -> FormatLevel {
        self.current().level(group).max(self.substitute.level(group))
    }
}

impl Clock for Routed<dyn Clock> {
    fn now(&self) -> Timestamp {
        self.current().now()
    }

    fn local_now(&self) -> Timestamp {
        self.current().local_now()
    }

    fn monotonic(&self) -> Duration {
        self.substitute.monotonic()
    }
}
