//! How much data was found unreadable, for the status.

use esker_index::query::ListUnreadable;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{FormatLevel, GroupId};
use std::time::Duration;
use tokio::time::timeout;

/// The count stops here, so that the status stays cheap.
const COUNT_MAX: usize = 10_000;
const TIMEOUT: Duration = Duration::from_secs(3);

/// None if a group does not record it yet, or does not answer.
pub(super) async fn count(metadata: &dyn Metadata, groups: &[GroupId]) -> Option<u64> {
    let mut count = 0;
    for &group in groups {
        if metadata.level(group) < FormatLevel::Five {
            return None;
        }
        let query = ListUnreadable { after: None, limit: COUNT_MAX };
        let blobs = timeout(TIMEOUT, metadata.ask(group, query)).await.ok()?.ok()?;
        count += blobs.len() as u64;
    }
    Some(count)
}
