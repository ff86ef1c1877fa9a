//! Keeps a node's polls of the further groups off the network while requests are counted.
//!
//! They come in bursts of many seconds, which no idle window could cancel out, and would double the time that the simulation
//! takes. Without faults they find nothing that can't wait.

use async_trait::async_trait;
use esker_index::query::{Answer, Query};
use esker_rpc::testing::MetadataDelegate;
use esker_rpc::{Metadata, MetadataError};
use esker_types::GroupId;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The metadata layer of a node's upkeep.
pub(super) struct MutedPolls {
    pub(super) metadata: Arc<dyn Metadata>,
    /// Until this is set, polls get empty answers.
    pub(super) sends_polls: Arc<AtomicBool>,
}

#[async_trait]
impl MetadataDelegate for MutedPolls {
    fn inner(&self) -> &dyn Metadata {
        &*self.metadata
    }

    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        let is_muted = group != GroupId::DIRECTORY && !self.sends_polls.load(Ordering::Relaxed);
        match query {
            Query::ListRepairs(_) if is_muted => Ok(Answer::ListRepairs(Vec::new())),
            Query::ListDeletions(_) if is_muted => Ok(Answer::ListDeletions(Vec::new())),
            Query::ListUnreadable(_) if is_muted => Ok(Answer::ListUnreadable(Vec::new())),
            query => self.metadata.query(group, query).await,
        }
    }
}
