//! Repairs late replicas: data that was committed before this node had stored it. The group records a row for each.

use super::fetch::{FetchError, Fetched};
use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::turns::Turns;
use esker_env::Backoff;
use esker_index::command::{CommandBody, Repaired};
use esker_index::query::{FindUnheld, ListRepairs};
use esker_rpc::{BlobInfo, STAT_MAX, StorageError};
use esker_types::{BlobId, DataId, GroupId, blobs_of};
use futures::StreamExt as _;
use std::collections::BTreeMap;

/// Rows that are read at a time, and then deleted by one command.
const ROWS_PER_PAGE: usize = 200;
const _: () = assert!(ROWS_PER_PAGE <= CommandBody::DATA_IDS_MAX);
/// Uploads that are repaired at the same time.
const REPAIRS_AT_ONCE: usize = 8;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let settings = &context.settings;
    let backoff = Backoff::doubling(settings.retry, settings.repair_retry);
    let (mut retries, mut turns, mut left) = (0, Turns::default(), BTreeMap::new());
    let mut asks_all = false;
    loop {
        let mut is_interrupted = false;
        let is_urgent = |group| asks_all || left.get(&group).is_none_or(|rows| *rows > 0);
        for group in turns.next(&context.raft_groups(), is_urgent) {
            match context.repair_group(group).await {
                Ok(rows) => _ = left.insert(group, rows),
                Err(error) => {
                    tracing::warn!(%error, group = group.0, "repairs were interrupted; continuing in the next round");
                    is_interrupted = true;
                }
            }
        }
        context.counters.repairs_pending.set(left.values().sum());
        let pending = left.values().sum::<u64>() + u64::from(is_interrupted);
        // Most obstacles are gone soon: a node that has just started knows no leader yet, and others may be starting
        // too. The pause grows so that a lasting obstacle is not hit every second.
        let pause = if pending == 0 { settings.repair_interval } else { backoff.pause(retries) };
        retries = if pending == 0 { 0 } else { retries.saturating_add(1) };
        // Rounds are rare while something is stuck, so other groups don't wait for their turns then.
        asks_all = is_interrupted || pause > settings.repair_interval;
        tokio::time::sleep(pause).await;
    }
}

impl TaskContext {
    /// Goes through this node's rows in a group once. Returns how many are left.
    async fn repair_group(&self, group: GroupId) -> Result<u64, Interrupted> {
        let (mut after, mut pending) = (None, 0);
        loop {
            let query = ListRepairs { node: self.node, after, limit: ROWS_PER_PAGE };
            let rows = self.proposer.ask(group, query).await?;
            let Some((last, _)) = rows.last() else { return Ok(pending) };
            after = Some(*last);
            let listed = rows.len();
            let (settled, stopped) = self.repair_page(rows).await;
            pending += (listed - settled.len()) as u64;
            self.report_repaired(group, settled).await?;
            if let Some(error) = stopped {
                return Err(error);
            }
            if listed < ROWS_PER_PAGE {
                return Ok(pending);
            }
        }
    }

    /// Repairs a page of rows. Returns those that are done, and the error if one stopped it early.
    async fn repair_page(&self, rows: Vec<(DataId, u64)>) -> (Vec<DataId>, Option<Interrupted>) {
        let mut repairs = futures::stream::iter(rows)
            .map(|(data, length)| async move { (data, self.repair(data, length).await) })
            .buffer_unordered(REPAIRS_AT_ONCE);
        let mut settled = Vec::new();
        while let Some((data, outcome)) = repairs.next().await {
            match outcome {
                Ok(true) => settled.push(data),
                Ok(false) => {}
                Err(error) => return (settled, Some(error)),
            }
        }
        (settled, None)
    }

    async fn report_repaired(&self, group: GroupId, data: Vec<DataId>) -> Result<(), Interrupted> {
        if data.is_empty() {
            return Ok(());
        }
        let count = data.len() as u64;
        let _ = self.proposer.propose(group, Repaired { node: self.node, data }.into()).await??;
        self.counters.repairs_done.add(count);
        Ok(())
    }

    /// Fetches what is missing of this data. Returns whether nothing is missing any more. An error stops the round,
    /// since all other repairs would fail in the same way.
    async fn repair(&self, data: DataId, length: u64) -> Result<bool, Interrupted> {
        let Some((view, _)) = self.placed_view() else { return Ok(false) };
        let belongs_here =
            |info: &BlobInfo| view.placement_of(info.blob).is_some_and(|state| state.names(self.node));
        let blobs = blobs_of(data, length).map(|(blob, length)| BlobInfo { blob, length });
        let wanted: Vec<BlobInfo> = blobs.filter(belongs_here).collect();
        let mut missing = 0;
        for chunk in wanted.chunks(STAT_MAX) {
            let names: Vec<BlobId> = chunk.iter().map(|info| info.blob).collect();
            let here = self.local.stat(&names).await?;
            for (info, _) in chunk.iter().zip(here).filter(|(_, here)| here.is_none()) {
                match self.fetch(&view, *info, None).await {
                    Ok(Fetched::Stored | Fetched::Coded) => {}
                    Ok(Fetched::Gone) => missing += 1,
                    Ok(Fetched::Unreadable) => {
                        self.note_unreadable(info.blob).await;
                        return Ok(false);
                    }
                    Err(FetchError::Local(error @ (StorageError::Full | StorageError::Failed(_)))) => {
                        return Err(error.into());
                    }
                    Err(error) => {
                        tracing::info!(blob = ?info.blob, %error, "could not repair a blob; trying again later");
                        return Ok(false);
                    }
                }
            }
        }
        if missing == 0 { Ok(true) } else { self.is_unheld(data, missing).await }
    }

    /// Whether data of which no node has anything was deleted, according to its group. Then nothing needs repair.
    async fn is_unheld(&self, data: DataId, missing: usize) -> Result<bool, Interrupted> {
        let unheld = self.proposer.ask(data.group(), FindUnheld { data: vec![data] }).await?;
        let deleted = unheld.contains(&data);
        if !deleted {
            // This also happens while the data is being coded or deleted. The next round or the garbage entry removes its row.
            tracing::warn!(%data, missing, "no node has some blobs of data that was not deleted");
        }
        Ok(deleted)
    }
}
