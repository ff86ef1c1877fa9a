//! Where the simulator changes a node: smaller sizes, shorter timers, and decorators that watch it or make mistakes.

use esker_cluster::background::BackgroundSettings;
use esker_jobs::JobSettings;
use esker_metadata::MetadataHandle;
use esker_rpc::{BlobStore, Metadata, Proposer, Storage};
use esker_storage::StorageOptions;
use esker_wal::WalOptions;
use std::sync::Arc;

/// Sees the parts of a node as it starts. By default each stays as the settings made it.
pub trait Hooks: Send + Sync {
    /// Adjusts the Raft log.
    fn tune_log(&self, _options: &mut WalOptions) {}

    /// Adjusts the segments.
    fn tune_storage(&self, _options: &mut StorageOptions) {}

    /// Adjusts the Raft replicas.
    fn tune_metadata(&self, _settings: &mut esker_metadata::Settings) {}

    /// Adjusts repairs, moves and sweeps.
    fn tune_background(&self, _settings: &mut BackgroundSettings) {}

    /// Adjusts the jobs of a leader.
    fn tune_jobs(&self, _settings: &mut JobSettings) {}

    /// Wraps the node's blobs, for itself and for other nodes.
    fn storage(&self, storage: Arc<dyn Storage>) -> Arc<dyn Storage> {
        storage
    }

    /// The node's replicas as it uses them itself.
    fn own_metadata(&self, replicas: &MetadataHandle) -> Arc<dyn Metadata> {
        Arc::new(replicas.clone())
    }

    /// Wraps the node's replicas for other nodes.
    fn served_metadata(&self, metadata: Arc<dyn Metadata>) -> Arc<dyn Metadata> {
        metadata
    }

    /// Wraps what repairs, moves and sweeps propose and ask.
    fn background_proposer(&self, proposer: Proposer, _blobs: Arc<dyn BlobStore>) -> Proposer {
        proposer
    }

    /// Wraps what the jobs of a leader propose and ask.
    fn job_proposer(&self, proposer: Proposer) -> Proposer {
        proposer
    }
}

/// Those of a server.
pub(crate) struct NoHooks;

impl Hooks for NoHooks {}
