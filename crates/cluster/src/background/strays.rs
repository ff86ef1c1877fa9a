//! Makes sure, for an erasure, that this node has no blob left of data that was deleted.
//!
//! The collector deletes only where data belongs, so a misplaced or late copy outlives it. Such a copy looks exactly like an upload
//! that is still running, or whose gateway has crashed: no row holds any of them. So they are waited for, until they are committed
//! or old enough for the orphan sweep. A copy that a wrong clock has dated in the future may never get that old, and is deleted at once.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use esker_index::command::CommandBody;
use esker_types::{BlobId, Timestamp};
use std::time::Duration;

/// Most uploads end within this time, and the nodes' clocks differ by less.
const MARGIN_MILLIS: u64 = 60_000;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// From this time on, only a wrong clock can have dated data.
pub fn false_dates_from(now: Timestamp) -> Timestamp {
    now.plus_millis(MARGIN_MILLIS)
}

/// Whether uncommitted data with this date, in milliseconds, is worth a report. Younger data is waited for in silence.
pub fn is_overdue(millis: u64, now: Timestamp) -> bool {
    millis.saturating_add(MARGIN_MILLIS) <= now.millis()
}

/// Data that no row holds, and that is too young to be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stray {
    /// When its upload began, or a worker wrote it.
    pub began: Timestamp,
    /// When it counts as abandoned.
    pub expires: Timestamp,
    /// Where the search continues.
    pub resume: StraySearch,
}

/// A search that has met a stray.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StraySearch {
    /// Workers code and repair garbage until it is collected, so any shard from before the search may have its bytes.
    began: Timestamp,
    after: Option<BlobId>,
}

impl TaskContext {
    /// Waits for the uploads that began before a time and the shards that are older than the search, until one is overdue.
    pub(super) async fn find_stray(
        &self,
        before: Timestamp,
        mut resume: Option<StraySearch>,
    ) -> Result<Option<Stray>, Interrupted> {
        loop {
            self.views.refresh().await?;
            let future = || false_dates_from(self.proposer.now()).millis();
            // Their dates don't tell whether they were written before the erasure.
            self.delete_orphans(future, || Timestamp(u64::MAX)).await?;
            let mut search = match resume {
                Some(search) => search,
                None => {
                    // The worker may still hold the bytes of deleted data, or have shards of it that are about to become garbage.
                    self.running_changes.wait().await;
                    StraySearch { began: self.proposer.now().max(before), after: None }
                }
            };
            // If the clock was set back, new uploads would keep the search from ending.
            search.began = search.began.min(false_dates_from(self.proposer.now()));
            match self.search_strays(before, search).await? {
                Some(stray) if !is_overdue(stray.began.millis(), self.proposer.now()) => {
                    resume = Some(stray.resume);
                }
                found => return Ok(found),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns the youngest stray of the first page that has one, and deletes the orphans on its way.
    async fn search_strays(
        &self,
        before: Timestamp,
        mut search: StraySearch,
    ) -> Result<Option<Stray>, Interrupted> {
        loop {
            let mut page = self.local.list(None, search.after, CommandBody::DATA_IDS_MAX).await?;
            let listed = page.blobs.len();
            // Names begin with their time.
            page.blobs.retain(|info| info.blob.data.millis() <= search.began.millis());
            let next = page.next.filter(|_| page.blobs.len() == listed);
            page.blobs.retain(|info| info.blob.data.is_shard() || info.blob.data.millis() <= before.millis());
            let unheld = self.find_unheld(page.blobs.iter().map(|info| info.blob.data).collect()).await?;
            page.blobs.retain(|info| unheld.contains(&info.blob.data));
            if !page.blobs.is_empty() {
                self.delete_orphans_among(&page.blobs, self.proposer.now()).await?;
                // Not `stat`, which leaves out damaged blobs.
                let left = self.local.list(None, search.after, listed).await?.blobs;
                if let Some(info) = left.iter().rfind(|info| unheld.contains(&info.blob.data)) {
                    let began = Timestamp::from_millis(info.blob.data.millis());
                    let expires = began.plus_millis(self.orphan_age_ms());
                    return Ok(Some(Stray { began, expires, resume: search }));
                }
            }
            match next {
                Some(next) => search.after = Some(next),
                None => return Ok(None),
            }
        }
    }
}
