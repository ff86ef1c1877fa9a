//! How much data was found unreadable, for the status.

use super::checks::{Unanswered, in_time};
use esker_index::query::ListUnreadable;
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{FormatLevel, GroupId};

/// The count stops here, so that the status stays cheap.
const COUNT_MAX: usize = 10_000;

/// None if a group does not record it yet.
pub(super) async fn count(metadata: &dyn Metadata, groups: &[GroupId]) -> Result<Option<u64>, Unanswered> {
    let mut count = 0;
    for &group in groups {
        if metadata.level(group) < FormatLevel::Five {
            return Ok(None);
        }
        count += in_time(metadata.ask(group, ListUnreadable { after: None, limit: COUNT_MAX })).await?.len()
            as u64;
    }
    Ok(Some(count))
}
