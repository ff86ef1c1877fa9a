//! Background coding: turns committed replicas into stripes (erasure 19, 22).
//!
//! Each blob is coded by the first node of its placement group that has it and answers. If two nodes disagree about that,
//! both code it, and the index refuses the second.

use super::passes::{Cursor, Pass, Passes, Progress};
use super::task_context::TaskContext;
use super::worker::{Change, Failure};
use crate::interrupted::Interrupted;
use crate::stripe::NodeReport;
use crate::view::ClusterView;
use esker_index::command::CommandBody;
use esker_index::query::{GetErasureStatus, ListStaged};
use esker_index::records::ReportSource;
use esker_rpc::{BlobInfo, STAT_MAX, StorageError};
use esker_types::{BlobId, ByteRange, Code, DataId, GroupId, NodeId, Timestamp};
use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use tokio::time::Instant;

/// Blobs that are placed from one reading of the counters.
const BATCH: usize = 16;
/// Most disputed blobs that are remembered. Any others are tried again in each pass.
const DISPUTED_MAX: usize = STAT_MAX;

/// Runs until it is dropped.
pub(super) async fn run(context: &TaskContext) {
    let mut passes = Passes::new(context, &context.coding_bookmark);
    let mut coder = Coder { context, disputed: BTreeSet::new(), run_at: None, progress: Progress::None };
    loop {
        let mut pass = passes.begin().await;
        let outcome = coder.pass(&mut pass).await;
        passes.end(pass, outcome).await;
    }
}

struct Coder<'a> {
    context: &'a TaskContext,
    /// Left alone until the next complete pass.
    disputed: BTreeSet<BlobId>,
    /// The time of an `erasure run` that this node has not finished.
    run_at: Option<Timestamp>,
    progress: Progress,
}

/// What is left to do.
#[derive(Debug, Default)]
struct Survey {
    /// The blobs that this node is to code, due or not.
    blobs: u64,
    bytes: u64,
    first_due: Option<BlobId>,
    /// Replicas from before the unfinished run that this node is to code or delete.
    own_in_run: u64,
    /// Those that other nodes are to code.
    others_in_run: u64,
}

impl Coder<'_> {
    async fn pass(&mut self, pass: &mut Pass) -> Result<Progress, Interrupted> {
        let (context, settings) = (self.context, pass.view.erasure().settings);
        let finished = context.report().await?.finished_run_at;
        (self.run_at, self.progress) = (Some(settings.run_at).filter(|at| *at > finished), Progress::None);
        if pass.is_complete() {
            self.disputed.clear();
        }
        self.forget_deleted().await?;

        let survey = self.survey(pass).await?;
        let finished = if self.finishes_run(&survey).await? { settings.run_at } else { finished };
        let disputed_blobs = self.disputed.len() as u64;
        let update = |report: &mut NodeReport| {
            (report.uncoded_blobs, report.uncoded_bytes) = (survey.blobs, survey.bytes);
            (report.disputed_blobs, report.finished_run_at) = (disputed_blobs, finished);
        };
        context.update_report(update).await?;
        if pass.view.code().is_some() {
            context.publish_report();
        }
        if let (Some(first), Some(code), false) = (survey.first_due, pass.view.code(), settings.paused) {
            self.code_from(pass, first, code).await?;
        }
        Ok(self.progress)
    }

    /// Ends the disputes about blobs that this node no longer has.
    async fn forget_deleted(&mut self) -> Result<(), Interrupted> {
        let (local, disputed) = (&self.context.local, self.disputed.iter().copied().collect::<Vec<_>>());
        let lengths = local.stat(&disputed).await?;
        for (blob, length) in disputed.into_iter().zip(lengths) {
            // A store does not claim a corrupt replica that it still has.
            if length.is_none()
                && matches!(
                    local.get(blob, ByteRange { first: 0, last: 0 }).await,
                    Err(StorageError::NotFound)
                )
            {
                self.disputed.remove(&blob);
            }
        }
        Ok(())
    }

    async fn survey(&self, pass: &mut Pass) -> Result<Survey, Interrupted> {
        let (context, mut survey) = (self.context, Survey::default());
        let is_on = pass.view.code().is_some();
        if !is_on && self.run_at.is_none() {
            return Ok(survey);
        }
        while let Some(mut page) = context.next_page(&mut pass.cursor).await? {
            page.uncoded.retain(|info| is_on && !self.disputed.contains(&info.blob));
            page.coded.retain(|(info, _)| self.is_in_run(info.blob));
            // Other nodes' blobs too, since those nodes may fail or leave the placement group.
            for info in page.uncoded.iter().chain(page.coded.iter().map(|(info, _)| info)) {
                context.coding_bookmark.revisit(info.blob);
            }
            let (own, others) = context.divide(page.uncoded, &mut pass.cursor).await?;
            let in_run =
                |blobs: &[BlobInfo]| blobs.iter().filter(|info| self.is_in_run(info.blob)).count() as u64;
            survey.own_in_run += in_run(&own) + page.coded.len() as u64;
            survey.others_in_run += in_run(&others);
            survey.blobs += own.len() as u64;
            survey.bytes += own.iter().map(|info| info.length).sum::<u64>();
            let first = own.first().map(|info| info.blob);
            survey.first_due = survey.first_due.or(first.filter(|blob| self.is_due(&pass.view, *blob)));
        }
        Ok(survey)
    }

    /// Whether this node has no replica from before the run left, apart from disputed ones.
    async fn finishes_run(&self, survey: &Survey) -> Result<bool, Interrupted> {
        if self.run_at.is_none() || survey.own_in_run > 0 {
            return Ok(false);
        }
        let reports = self.context.proposer.ask(GroupId::DIRECTORY, GetErasureStatus).await?.reports;
        let own = ReportSource::Node(self.context.node);
        let others = reports.iter().filter(|(source, _)| ![ReportSource::Walk, own].contains(source));
        Ok(survey.others_in_run <= others.map(|(_, it)| NodeReport::from_record(it).disputed_blobs).sum())
    }

    fn is_in_run(&self, blob: BlobId) -> bool {
        self.run_at.is_some_and(|at| blob.data.millis() <= at.millis())
    }

    /// If a blob is not due, no later one is.
    fn is_due(&self, view: &ClusterView, blob: BlobId) -> bool {
        let age = self.context.proposer.now().millis().saturating_sub(blob.data.millis());
        u128::from(age) >= view.erasure().settings.after.as_millis()
            || self.is_in_run(blob)
            // A late replica can arrive after this node has finished the run, and the other nodes still wait for it.
            || blob.data.millis() < view.erasure().settings.run_at.millis()
            || self.context.is_space_low()
    }

    async fn code_from(&mut self, pass: &mut Pass, first: BlobId, code: Code) -> Result<(), Interrupted> {
        let mut cursor = pass.cursor_at(first);
        'pages: while let Some(mut page) = self.context.next_page(&mut cursor).await? {
            page.uncoded.retain(|info| !self.disputed.contains(&info.blob));
            let mut queue = VecDeque::from(self.context.divide(page.uncoded, &mut cursor).await?.0);
            while !queue.is_empty() {
                if self.code_batch(pass, &mut queue, code).await?.is_break() {
                    break 'pages;
                }
            }
        }
        pass.cursor.searched += cursor.searched;
        Ok(())
    }

    /// Codes the first blobs of the queue, and puts back those that other nodes may take. Breaks if the next batch would fare
    /// no better.
    async fn code_batch(
        &mut self,
        pass: &Pass,
        queue: &mut VecDeque<BlobInfo>,
        code: Code,
    ) -> Result<ControlFlow<()>, Interrupted> {
        let batch: Vec<BlobInfo> = queue.drain(..queue.len().min(BATCH)).collect();
        let context = self.context;
        let Some(view) = context.views.latest().filter(|view| pass.is_current(view)) else {
            return Ok(ControlFlow::Break(()));
        };
        let finished_run_at = context.report().await?.finished_run_at;
        let mut targets = context.targets(&view).await?;
        let plan = |info: &BlobInfo| {
            let code = code.for_length(info.length).filter(|_| self.is_due(&view, info.blob))?;
            let nodes = targets.for_stripe(code, info.length, context.proposer.entropy())?;
            Some(Change::coding(*info, code, nodes, finished_run_at))
        };
        let changes: Vec<Change> = batch.iter().map_while(plan).collect();
        if changes.is_empty() {
            return Ok(ControlFlow::Break(()));
        }
        batch[changes.len()..].iter().rev().for_each(|info| queue.push_front(*info));
        let outcomes = context.change_stripes(changes).await;
        let (mut settled, mut obstacle) = (Vec::new(), None);
        for (info, outcome) in batch.iter().zip(outcomes).rev() {
            match self.note(*info, outcome) {
                Ok(is_settled) => settled.extend(is_settled.then_some(info.length)),
                Err(Failure::Target { node, .. }) if !targets.is_last_resort(node) => queue.push_front(*info),
                Err(failure) => obstacle = Some(failure),
            }
        }
        let disputed_blobs = self.disputed.len() as u64;
        let update = |report: &mut NodeReport| {
            report.uncoded_blobs = report.uncoded_blobs.saturating_sub(settled.len() as u64);
            report.uncoded_bytes = report.uncoded_bytes.saturating_sub(settled.iter().sum());
            report.disputed_blobs = disputed_blobs;
        };
        context.update_report(update).await?;
        match obstacle {
            None => Ok(ControlFlow::Continue(())),
            // Space comes back as replicas are deleted, so a pass that made progress is soon followed by the next.
            Some(_) if self.progress == Progress::Some => Ok(ControlFlow::Break(())),
            Some(Failure::Target { error, .. }) => Err(error.into()),
            Some(failure) => Err(StorageError::Unavailable(failure.to_string()).into()),
        }
    }

    /// Returns whether the blob has left the backlog, or a failure that other blobs would meet as well.
    fn note(
        &mut self,
        BlobInfo { blob, length }: BlobInfo,
        outcome: Result<(), Failure>,
    ) -> Result<bool, Failure> {
        let counters = &self.context.counters;
        match outcome {
            Ok(()) => {
                counters.coded_blobs.add(1);
                counters.coded_bytes.add(length);
                self.progress = Progress::Some;
                Ok(true)
            }
            Err(Failure::Superseded) => Ok(true),
            Err(Failure::Withdrawn) => Ok(false),
            Err(Failure::Disputed(why)) => {
                tracing::error!(?blob, "a blob is not coded because {why}");
                Ok(self.disputed.len() < DISPUTED_MAX && self.disputed.insert(blob))
            }
            Err(failure) => {
                counters.coding_failures.add(1);
                tracing::info!(?blob, %failure, "could not code a blob; trying again later");
                if matches!(failure, Failure::Source(_)) { Ok(false) } else { Err(failure) }
            }
        }
    }
}

impl TaskContext {
    /// The committed ones of these replicas: those that this node is to code, and those that others are.
    async fn divide(
        &self,
        blobs: Vec<BlobInfo>,
        cursor: &mut Cursor,
    ) -> Result<(Vec<BlobInfo>, Vec<BlobInfo>), Interrupted> {
        let begin = Instant::now();
        let blobs = self.committed(blobs).await?;
        // Not the questions to other nodes: one timeout would delay the next pass by a multiple of it.
        cursor.searched += begin.elapsed();
        let Some((view, _)) = self.placed_view() else { return Ok((Vec::new(), blobs)) };
        // The nodes that precede this one. A group that moves is coded by its old nodes, since they have its blobs.
        let preceding = |blob: BlobId| {
            let replicas = &view.placement_of(blob)?.replicas;
            Some(&replicas[..replicas.iter().position(|node| *node == self.node)?])
        };
        let mut own: BTreeSet<BlobId> =
            blobs.iter().map(|info| info.blob).filter(|blob| preceding(*blob).is_some()).collect();
        let nodes: BTreeSet<NodeId> =
            own.iter().filter_map(|blob| preceding(*blob)).flatten().copied().collect();
        for node in nodes {
            let precedes = |blob: &BlobId| preceding(*blob).is_some_and(|nodes| nodes.contains(&node));
            let asked: Vec<BlobId> = own.iter().copied().filter(precedes).collect();
            if asked.is_empty() || view.present(node).is_none() || self.is_silent(node) {
                continue;
            }
            // A node that fails to answer keeps its blobs until it counts as silent.
            let lengths = self.stat(&view, node, &asked).await.ok();
            for (at, blob) in asked.iter().enumerate() {
                if lengths
                    .as_ref()
                    .is_none_or(|lengths| lengths[at].is_some_and(|it| it >= Code::BLOB_BYTES_MIN))
                {
                    own.remove(blob);
                }
            }
        }
        Ok(blobs.into_iter().partition(|info| own.contains(&info.blob)))
    }

    /// Leaves out orphans, and uploads that are still running.
    async fn committed(&self, mut blobs: Vec<BlobInfo>) -> Result<Vec<BlobInfo>, Interrupted> {
        let data: BTreeSet<DataId> = blobs.iter().map(|info| info.blob.data).collect();
        let mut open = BTreeSet::from_iter(self.find_unheld(data.clone()).await?);
        // Staged data counts as held, but its length is not final.
        for group in data.iter().map(DataId::group).collect::<BTreeSet<_>>() {
            let mut after = None;
            while after < data.last().copied() {
                let query =
                    ListStaged { before: Timestamp(u64::MAX), after, limit: CommandBody::DATA_IDS_MAX };
                let staged = self.proposer.ask(group, query).await?;
                let Some(last) = staged.last() else { break };
                after = Some(*last);
                open.extend(staged.into_iter().filter(|staged| data.contains(staged)));
            }
        }
        blobs.retain(|info| !open.contains(&info.blob.data));
        Ok(blobs)
    }
}
