//! Deletes orphans: data on this node that nobody committed, because its gateway crashed or gave up, or that was deleted
//! elsewhere while this node was away.
//!
//! Age only decides which data to ask about. Data is deleted after its group has condemned it, and from then on no
//! command can commit it.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use esker_durability::{Activity, StoredData, candidates};
use esker_index::command::{CommandBody, Condemn};
use esker_index::outcome::Done;
use esker_index::query::FindUnheld;
use esker_rpc::BlobInfo;
use esker_types::{BlobId, DataId, GroupId, Timestamp};
use std::collections::BTreeSet;

/// Blobs that are listed at a time: one query must be able to name the data of all of them.
const BLOBS_PER_PAGE: usize = CommandBody::DATA_IDS_MAX;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    loop {
        match context.delete_orphans().await {
            Ok(()) => tokio::time::sleep(context.settings.orphan_age / 2).await,
            Err(error) => {
                tracing::warn!(%error, "could not look for uncommitted data; trying again");
                tokio::time::sleep(context.settings.repair_retry).await;
            }
        }
    }
}

impl TaskContext {
    /// Goes through all blobs of this node once.
    pub(super) async fn delete_orphans(&self) -> Result<(), Interrupted> {
        let age_ms = u64::try_from(self.settings.orphan_age.as_millis()).unwrap_or(u64::MAX);
        let mut after = None;
        loop {
            let page = self.local.list(None, after, BLOBS_PER_PAGE).await?;
            let stored: Vec<StoredData> = page.blobs.iter().map(stored_data).collect();
            let now = self.proposer.now();
            for (group, data) in candidates(&stored, now, age_ms, CommandBody::DATA_IDS_MAX) {
                // Only its own group can say that data is an orphan.
                if self.settings.groups.contains(&group) {
                    let condemned = self.condemn(group, data).await?;
                    self.delete_condemned(&page.blobs, &condemned).await?;
                }
            }
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(()),
            }
        }
    }

    /// Condemns what the group does not hold of this data, and returns it.
    async fn condemn(&self, group: GroupId, data: Vec<DataId>) -> Result<BTreeSet<DataId>, Interrupted> {
        let unheld = self.proposer.ask(group, FindUnheld { data }).await?;
        if unheld.is_empty() {
            return Ok(BTreeSet::new());
        }
        let outcome = self.proposer.propose(group, Condemn { data: unheld.clone() }.into()).await?;
        let Done::Condemned { held } = outcome? else { return Err(Interrupted::UnexpectedAnswer) };
        let held: BTreeSet<usize> = held.into_iter().map(|position| position as usize).collect();
        let condemned = unheld.into_iter().enumerate().filter(|(position, _)| !held.contains(position));
        Ok(condemned.map(|(_, data)| data).collect())
    }

    async fn delete_condemned(
        &self,
        listed: &[BlobInfo],
        condemned: &BTreeSet<DataId>,
    ) -> Result<(), Interrupted> {
        let blobs: Vec<BlobId> =
            listed.iter().map(|info| info.blob).filter(|blob| condemned.contains(&blob.data)).collect();
        if blobs.is_empty() {
            return Ok(());
        }
        self.local.delete(&blobs).await?;
        self.counters.orphans_deleted.add(blobs.len() as u64);
        tracing::info!(blobs = blobs.len(), "deleted uncommitted blobs");
        Ok(())
    }
}

/// An upload's id says when it began, so that is how old its data counts.
fn stored_data(info: &BlobInfo) -> StoredData {
    let since = Timestamp::from_millis(info.blob.data.millis());
    StoredData { data: info.blob.data, activity: Activity::Idle { since } }
}
