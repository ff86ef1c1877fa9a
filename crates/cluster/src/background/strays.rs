//! Makes sure, for an erasure, that this node has no blob left of data that was deleted.
//!
//! The collector deletes only where data belongs, so a misplaced or late copy outlives it. Such a copy looks exactly like an upload
//! that is still running, or whose gateway has crashed: no row holds any of them. So they are waited for, until they are committed
//! or old enough for the orphan sweep.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use esker_index::command::CommandBody;
use esker_types::{BlobId, Timestamp};

/// Data that no row holds, and that is too young to be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stray {
    /// When its upload began.
    pub began: Timestamp,
    /// When it counts as abandoned.
    pub expires: Timestamp,
    /// Where the search continues.
    pub resume_after: Option<BlobId>,
}

impl TaskContext {
    /// Searches the blobs after `after` whose uploads began before a time, and deletes the orphans among them.
    pub(super) async fn find_stray(
        &self,
        before: Timestamp,
        mut after: Option<BlobId>,
    ) -> Result<Option<Stray>, Interrupted> {
        self.views.refresh().await?;
        self.settle_own_deletions().await?;
        loop {
            let mut page = self.local.list(None, after, CommandBody::DATA_IDS_MAX).await?;
            let listed = page.blobs.len();
            // Names begin with their time.
            page.blobs.retain(|info| info.blob.data.millis() <= before.millis());
            let next = page.next.filter(|_| page.blobs.len() == listed);
            let unheld = self.find_unheld(page.blobs.iter().map(|info| info.blob.data).collect()).await?;
            page.blobs.retain(|info| unheld.contains(&info.blob.data));
            if !page.blobs.is_empty() {
                self.delete_orphans_among(&page.blobs).await?;
                // Not `stat`, which leaves out damaged blobs.
                let left = self.local.list(None, after, listed).await?.blobs;
                if let Some(info) = left.iter().rfind(|info| unheld.contains(&info.blob.data)) {
                    let began = Timestamp::from_millis(info.blob.data.millis());
                    let expires = began.plus_millis(self.orphan_age_ms());
                    return Ok(Some(Stray { began, expires, resume_after: after }));
                }
            }
            match next {
                Some(next) => after = Some(next),
                None => return Ok(None),
            }
        }
    }
}
