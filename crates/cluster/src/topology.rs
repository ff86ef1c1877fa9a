//! Reads the topology from the directory group.

use esker_index::query::GetTopology;
use esker_rpc::{Metadata, MetadataError, MetadataExt as _};
use esker_types::GroupId;

pub use esker_index::query::{NodeRecord, PlacementState, Topology};

/// The topology, if there is a newer one than `newer_than`. Linearizable.
pub(crate) async fn read(
    metadata: &dyn Metadata,
    newer_than: u64,
) -> Result<Option<Topology>, MetadataError> {
    metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than }).await
}
