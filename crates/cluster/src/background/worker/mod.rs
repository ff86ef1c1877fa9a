//! The stripe worker: codes a replicated blob, and repairs, moves and recodes a stripe, all in the same steps (erasure 10
//! to 13). It gets the shards' bytes (`source`), writes them under new ids, and commits the new row (`commit`).
//!
//! **Architecture Invariant:** the worker holds no lease and deletes nothing. Whether a change takes effect is decided by
//! the index alone, so workers may race, stall or stop at any point.

mod commit;
mod running;
mod service;
mod source;

pub(super) use running::RunningChanges;
pub(super) use service::WorkerService;

use super::targets::Targets;
use super::task_context::TaskContext;
use super::yielding::Step;
use crate::interrupted::Interrupted;
use crate::stripe::{record_of, write_shard};
use crate::view::ClusterView;
use crate::wake_up::WakeUp;
use commit::Written;
use esker_index::command::StripeChange;
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::transport::Priority;
use esker_rpc::{BlobInfo, Headroom, MetadataError, StorageError, StripePurpose, StripeTask};
use esker_types::{BlobId, Code, DataId, NodeId, Timestamp};
use futures::StreamExt as _;
use futures::future::{Either, join, join_all, select};
use source::Shards;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use tokio::sync::mpsc;
use tokio_util::sync::DropGuard;

/// The memory for all changes of one node. A change that needs more runs alone.
pub(super) const MEMORY_BYTES: usize = 64 << 20;
/// Changes of one call that are prepared at the same time, if memory allows.
const CHANGES_AT_ONCE: usize = 8;

/// One change of one blob.
#[derive(Clone, Debug)]
pub(super) struct Change {
    info: BlobInfo,
    /// None if the blob has only replicas.
    seen: Option<StripeRecord>,
    code: Code,
    /// The node of each shard afterwards.
    nodes: Vec<NodeId>,
    /// The shards that must be written anew.
    replace: BTreeSet<usize>,
    /// None for coding.
    purpose: Option<StripePurpose>,
    /// The last `erasure run` that its planner has finished. A later one lifts the erasure rate.
    finished_run_at: Timestamp,
}

/// Why a change was not committed.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("the blob or its stripe has changed")]
    Superseded,
    #[error("the blob has neither enough intact shards nor a replica")]
    Unreadable,
    #[error("{0}")]
    Disputed(&'static str),
    #[error("invalid task: {0}")]
    Invalid(&'static str),
    #[error("erasure coding was paused, or its code has changed")]
    Withdrawn,
    #[error("could not read the blob: {0}")]
    Source(String),
    #[error("node {node} did not store its shard: {error}")]
    Target { node: NodeId, error: StorageError },
    #[error("{0}")]
    Index(String),
}

impl From<Interrupted> for Failure {
    fn from(error: Interrupted) -> Failure {
        Failure::Index(error.to_string())
    }
}

impl From<MetadataError> for Failure {
    fn from(error: MetadataError) -> Failure {
        Failure::Index(error.to_string())
    }
}

impl Change {
    /// Codes a blob that has only replicas.
    pub(super) fn coding(
        info: BlobInfo,
        code: Code,
        nodes: Vec<NodeId>,
        finished_run_at: Timestamp,
    ) -> Change {
        Change {
            info,
            seen: None,
            code,
            nodes,
            replace: (0..code.width()).collect(),
            purpose: None,
            finished_run_at,
        }
    }

    /// Changes a stripe. An invalid task is refused when the change runs.
    pub(super) fn of(task: StripeTask, finished_run_at: Timestamp) -> Change {
        let StripeTask { blob, seen, code, nodes, replace, purpose } = task;
        let replace = match code == seen.code {
            true => replace.into_iter().map(usize::from).collect(),
            false => (0..code.width()).collect(),
        };
        let info = BlobInfo { blob, length: seen.length };
        Change { info, seen: Some(seen), code, nodes, replace, purpose: Some(purpose), finished_run_at }
    }

    /// The shards that it repairs on the nodes that have them now.
    fn in_place(&self) -> Vec<usize> {
        let is_repair = self.purpose == Some(StripePurpose::Repair) && self.validate().is_ok();
        let Some(row) = self.kept_row().filter(|_| is_repair) else { return Vec::new() };
        self.replace
            .iter()
            .copied()
            .filter(|number| row.shards.get(*number).is_some_and(|it| it.node == self.nodes[*number]))
            .collect()
    }

    /// Moves repairs in place to other nodes if their own are unlikely to take them. So whoever finds a wrong shard needs to
    /// know nothing about targets.
    pub(super) fn redirect(&mut self, targets: &Targets) {
        for number in self.in_place() {
            self.nodes[number] = targets.for_repair(self.code, &self.nodes, self.nodes[number]);
        }
    }

    /// The row, if its shards can stay.
    fn kept_row(&self) -> Option<&StripeRecord> {
        self.seen.as_ref().filter(|seen| seen.code == self.code)
    }

    fn validate(&self) -> Result<(), Failure> {
        let width = self.code.width();
        let moves_unlisted = |(number, (shard, node)): (usize, (&ShardRef, &NodeId))| {
            shard.node != *node && !self.replace.contains(&number)
        };
        if self.nodes.len() != width || self.nodes.iter().collect::<BTreeSet<_>>().len() != width {
            Err(Failure::Invalid("each shard needs a node of its own"))
        } else if self.replace.last().is_none_or(|last| *last >= width) {
            Err(Failure::Invalid("it must replace some of the stripe's shards"))
        } else if self
            .kept_row()
            .is_some_and(|row| row.shards.iter().zip(&self.nodes).enumerate().any(moves_unlisted))
        {
            Err(Failure::Invalid("a shard that is not replaced must stay on its node"))
        } else {
            Ok(())
        }
    }

    /// The bytes that count against its rate limit.
    fn cost(&self) -> u64 {
        match (self.kept_row(), self.purpose) {
            (Some(row), Some(StripePurpose::Move)) => row.payload_length() * self.replace.len() as u64,
            _ => self.info.length,
        }
    }

    /// The bytes that it holds at most: the old shards as they were read, and the buffer for the wider of both codes.
    fn memory(&self) -> u32 {
        let coded = |code: Code| self.info.length.div_ceil(code.data() as u64) * code.width() as u64;
        let old = self.seen.as_ref().map_or(0, |seen| coded(seen.code));
        let bytes = (old + old.max(coded(self.code))).min(MEMORY_BYTES as u64);
        u32::try_from(bytes).expect("the pool is small")
    }
}

impl TaskContext {
    /// Carries out changes, and returns their outcomes in order. Those that get ready during one commit share the next.
    pub(super) async fn change_stripes(&self, changes: Vec<Change>) -> Vec<Result<(), Failure>> {
        // A stale view might not know a node that has just joined.
        let view = match self.views.refresh().await {
            Ok(view) => view,
            Err(error) => return vec![Err(Interrupted::from(error).into()); changes.len()],
        };
        let (view, count) = (&*view, changes.len());
        let (sender, mut ready) = mpsc::channel::<(usize, Result<Written, Failure>)>(count.max(1));
        let prepare = async move {
            let sender = &sender;
            let prepare = |(at, change): (usize, Change)| async move {
                let _ = sender.send((at, self.prepare(view, &change).await)).await;
            };
            futures::stream::iter(changes).enumerate().for_each_concurrent(CHANGES_AT_ONCE, prepare).await;
        };
        let commit = async move {
            let (mut outcomes, mut received) = (vec![Err(Failure::Superseded); count], Vec::new());
            while ready.recv_many(&mut received, count).await > 0 {
                let (mut positions, mut batch) = (Vec::new(), Vec::new());
                for (at, prepared) in std::mem::take(&mut received) {
                    match prepared {
                        Ok(written) => {
                            positions.push(at);
                            batch.push(written);
                        }
                        Err(failure) => outcomes[at] = Err(failure),
                    }
                }
                for (at, outcome) in positions.into_iter().zip(self.commit_all(view, &batch).await) {
                    outcomes[at] = outcome;
                }
            }
            outcomes
        };
        join(prepare, commit).await.1
    }

    /// Does everything up to the commit. The blob's bytes are no longer in memory afterwards.
    async fn prepare(&self, view: &ClusterView, change: &Change) -> Result<Written, Failure> {
        change.validate()?;
        // Before memory is taken, so that coding at a low rate does not hold up repairs.
        let step = self.wait_for_turn(change).await?;
        let running = self.running_changes.enter();
        self.check_row(change).await?;
        self.check_held(change).await?;
        let _memory =
            self.stripe_memory.acquire_many(change.memory()).await.expect("the pool is never closed");
        // The rest after a step would multiply a disk's delay.
        let is_exempt = step.is_some() || self.is_urgent(change);
        let priority = if is_exempt { Priority::Exempt } else { Priority::Background };
        match priority.scope(self.shards_for(view, change)).await {
            Ok(shards) => priority.scope(self.write_shards(view, change, &shards, running)).await,
            // Shards and replicas also go because somebody else has changed the stripe.
            Err(failure) => self.check_row(change).await.and(Err(failure)),
        }
    }

    /// Whether it repairs a stripe without a spare shard, or frees room that uploads are about to need.
    fn is_urgent(&self, change: &Change) -> bool {
        match change.purpose {
            Some(StripePurpose::Repair) => change.replace.len() >= change.code.parity(),
            Some(_) => false,
            None => self.is_space_low(),
        }
    }

    async fn check_row(&self, change: &Change) -> Result<(), Failure> {
        if self.rows.row(change.info.blob).await? == change.seen { Ok(()) } else { Err(Failure::Superseded) }
    }

    /// Reclaimed data has no row either, and its replicas can outlast it. An erasure may already have waited for this worker.
    async fn check_held(&self, change: &Change) -> Result<(), Failure> {
        let data = BTreeSet::from([change.info.blob.data]);
        if change.seen.is_some() || self.find_unheld(data).await?.is_empty() {
            Ok(())
        } else {
            Err(Failure::Superseded)
        }
    }

    /// Returns a step if the change has to run alone, for the sake of clients.
    async fn wait_for_turn(&self, change: &Change) -> Result<Option<Step<'_>>, Failure> {
        if matches!(change.purpose, Some(StripePurpose::Repair | StripePurpose::Move)) {
            self.rate_limit.take(change.cost()).await;
            return Ok(None);
        }
        let mut wake_up = WakeUp::new(&self.views);
        loop {
            let view = wake_up.view().ok_or(Failure::Withdrawn)?;
            let settings = view.erasure().settings;
            let code = view.code().and_then(|code| code.for_length(change.info.length));
            if settings.paused || (change.seen.is_none() && code != Some(change.code)) {
                return Err(Failure::Withdrawn);
            }
            let is_in_run = settings.run_at > change.finished_run_at
                && change.info.blob.data.millis() <= settings.run_at.millis();
            if is_in_run || (change.seen.is_none() && self.is_space_low()) {
                return Ok(None);
            }
            self.coding_limit.set_rate(settings.bytes_per_second);
            // At a low rate the wait is long, and must not outlast that rate.
            let changed = async {
                while wake_up.view().is_some_and(|view| view.erasure().settings == settings) {
                    wake_up.changed().await;
                }
            };
            let turn = async {
                self.coding_limit.take(change.cost()).await;
                self.yielding.step().await
            };
            if let Either::Left((step, _)) = select(pin!(turn), pin!(changed)).await {
                return Ok(step);
            }
        }
    }

    /// Stores the shards that the change asks for and, as far as their nodes take them, any others that are wrong.
    async fn write_shards(
        &self,
        view: &ClusterView,
        change: &Change,
        shards: &Shards,
        running: DropGuard,
    ) -> Result<Written, Failure> {
        let blob = change.info.blob;
        // Nodes that are likely to refuse go first, so that such attempts leave no garbage on the others.
        let is_doubtful = |number: &usize| {
            let node = change.nodes[*number];
            self.avoids(node) || self.liveness.of(node).is_some_and(|it| it.is_full())
        };
        let (first, second): (Vec<usize>, Vec<usize>) =
            change.replace.union(&shards.wrong).copied().partition(is_doubtful);
        let mut added = Vec::new();
        let mut failure = None;
        for numbers in [first, second] {
            let write = |number: usize| async move {
                let node = change.nodes[number];
                let shard = ShardRef { node, data: self.new_shard_id(blob).on(node) };
                let (payload, trailer) =
                    (shards.bytes[&number].payload.clone(), shards.bytes[&number].trailer.clone());
                (
                    number,
                    shard,
                    write_shard(&self.nodes, view, shard, Headroom::Background, payload, trailer).await,
                )
            };
            for (number, shard, stored) in join_all(numbers.into_iter().map(write)).await {
                let node = shard.node;
                // A success counts only when the shard has been read back.
                if stored.is_err() {
                    self.note_target(node, &stored);
                }
                match stored {
                    Ok(()) => added.push((number, shard)),
                    Err(error) if change.replace.contains(&number) => {
                        failure = Some(Failure::Target { node, error });
                    }
                    Err(error) => tracing::warn!(?blob, %node, %error, "could not replace a wrong shard"),
                }
            }
            if let Some(failure) = failure.take() {
                let length = shards.stripe.layout.payload_length() as u64;
                self.discard_shards(added.iter().map(|(_, shard)| (shard.data, length)).collect()).await;
                return Err(failure);
            }
        }
        let kept = change.kept_row().into_iter().flat_map(|row| row.shards.iter().copied().enumerate());
        let all: BTreeMap<usize, ShardRef> = kept.chain(added.iter().copied()).collect();
        let new = record_of(&shards.stripe, change.code, all.into_values().collect());
        let is_rebuilt =
            |number: usize| change.purpose == Some(StripePurpose::Repair) || shards.wrong.contains(&number);
        Ok(Written {
            change: StripeChange { blob, seen: change.seen.clone(), new },
            rebuilt: added.iter().filter(|(number, _)| is_rebuilt(*number)).count() as u64,
            shards: added.into_iter().map(|(number, shard)| (shard, shards.bytes[&number].digest)).collect(),
            _running: running,
        })
    }

    /// Every write gets a new id, so that no late deletion of an earlier shard can hit it (erasure 7).
    fn new_shard_id(&self, blob: BlobId) -> DataId {
        DataId::shard(self.proposer.now().millis(), blob.data.group(), self.proposer.entropy())
    }
}
