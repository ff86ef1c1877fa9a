//! Deletes orphans: data on this node that nobody committed, because its gateway crashed or gave up, or that arrived after
//! its deletion.
//!
//! Age only decides which data to ask about. Data is deleted after its group has condemned it, and from then on no
//! command can commit it.
//!
//! Data that was held when it was asked about normally leaves as garbage. So most rounds ask only about blobs that have arrived or come
//! of age since the last one (scale 19). Names begin with their time, which makes those the end of the list.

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

/// One round in so many asks about all blobs: once a month with the default age. So does the first after a start.
const ROUNDS_PER_FULL_SWEEP: u32 = 60;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let (mut from_millis, mut round) = (0, 0);
    loop {
        from_millis =
            context.local.take_oldest_arrival().map_or(from_millis, |oldest| oldest.min(from_millis));
        match context.delete_orphans(|| from_millis, || context.proposer.now()).await {
            Ok(judged_at) => {
                let too_young = judged_at.millis().saturating_sub(context.orphan_age_ms());
                round = (round + 1) % ROUNDS_PER_FULL_SWEEP;
                from_millis = if round == 0 { 0 } else { too_young };
                tokio::time::sleep(context.settings.orphan_age / 2).await;
            }
            Err(error) => {
                tracing::warn!(%error, "could not look for uncommitted data; trying again");
                tokio::time::sleep(context.settings.repair_retry).await;
            }
        }
    }
}

impl TaskContext {
    pub(super) fn orphan_age_ms(&self) -> u64 {
        u64::try_from(self.settings.orphan_age.as_millis()).unwrap_or(u64::MAX)
    }

    /// Goes through this node's blobs whose names have this time or a later one. Returns the earliest time by which it judged
    /// their age: the time can step back, since a starting node goes by its own clock until it hears a leader.
    pub(super) async fn delete_orphans(
        &self,
        from_millis: impl Fn() -> u64,
        now: impl Fn() -> Timestamp,
    ) -> Result<Timestamp, Interrupted> {
        let mut judged_at = now();
        // Otherwise each would be condemned, which leaves a row for good.
        self.settle_own_deletions().await?;
        let earlier = |millis| BlobId { data: DataId::new(millis, GroupId::DIRECTORY, 0), chunk: 0 };
        let mut after = from_millis().checked_sub(1).map(earlier);
        loop {
            let mut page = self.local.list(None, after, BLOBS_PER_PAGE).await?;
            // A limit that follows the clock has moved on, and new uploads may have passed the earlier one.
            let from_millis = from_millis();
            page.blobs.retain(|info| info.blob.data.millis() >= from_millis);
            let now = now();
            judged_at = judged_at.min(now);
            self.delete_orphans_among(&page.blobs, now).await?;
            match page.next {
                Some(next) => after = Some(next),
                None => return Ok(judged_at),
            }
        }
    }

    /// Deletes those of these blobs that are old enough at `now`, and that their groups condemn.
    pub(super) async fn delete_orphans_among(
        &self,
        blobs: &[BlobInfo],
        now: Timestamp,
    ) -> Result<(), Interrupted> {
        for blobs in blobs.chunks(BLOBS_PER_PAGE) {
            let stored: Vec<StoredData> = blobs.iter().map(stored_data).collect();
            for (group, data) in candidates(&stored, now, self.orphan_age_ms(), CommandBody::DATA_IDS_MAX) {
                // Only its own group can say that data is an orphan.
                if self.views.latest().is_some_and(|view| view.raft_groups().is_open(group)) {
                    let condemned = self.condemn(group, data).await?;
                    self.delete_condemned(blobs, &condemned).await?;
                }
            }
        }
        Ok(())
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
