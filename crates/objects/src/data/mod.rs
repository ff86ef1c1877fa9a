//! Moving the bytes of objects: to storage nodes, and back.

mod blocks;
mod cipher;
mod digesters;
mod errors;
mod frames;
mod losses;
mod pipeline;
mod read;
mod store;
mod version_reader;

pub use cipher::DataKey;
pub(crate) use cipher::draw;
pub use errors::ReadError;
pub(crate) use frames::BaseReader;
pub(crate) use losses::{Losses, ReadVersion};
pub use pipeline::{CopyDigests, Pipeline, Source, Transform};
pub(crate) use store::{StoreTarget, Stored, store};
pub use version_reader::VersionReader;

use crate::metadata::MetadataClient;
use digesters::Digesters;
use esker_env::{Clock, Random};
use esker_rpc::BlobStore;
use std::sync::Arc;
use std::time::Duration;

/// Stores and reads the bytes of objects.
pub(crate) struct DataStore {
    pub(crate) storage: Arc<dyn BlobStore>,
    /// Discards data that is never committed.
    pub(crate) metadata: Arc<MetadataClient>,
    pub(crate) losses: Arc<Losses>,
    pub(crate) digesters: Arc<Digesters>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) stage_after: Duration,
}
