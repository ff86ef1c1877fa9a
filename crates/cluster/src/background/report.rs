//! Keeps this node's report row up to date. The row also carries two facts across restarts: the last `erasure run` that the
//! node finished, and its request for a walk.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::stripe::NodeReport;
use esker_index::clock::is_far_ahead;
use esker_index::command::PutReport;
use esker_index::query::GetErasureStatus;
use esker_index::records::ReportSource;
use esker_types::GroupId;
use tokio::sync::{Mutex, Notify, OnceCell};

/// The report of one node.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// Starts from the row.
    current: OnceCell<std::sync::Mutex<NodeReport>>,
    /// What the row is known to say. Locked while it is written, so that reports don't overtake one another.
    stored: Mutex<Option<NodeReport>>,
    changed: Notify,
}

/// Runs until it is dropped. Sends nothing before the first update.
pub(super) async fn run(context: &TaskContext) {
    loop {
        context.report.changed.notified().await;
        if let Err(error) = context.store_report().await {
            tracing::debug!(%error, "could not report the progress of erasure coding; trying again");
            context.report.changed.notify_one();
        }
        tokio::time::sleep(context.settings.repair_interval).await;
    }
}

impl TaskContext {
    /// The newest figures, stored or not.
    pub(super) async fn report(&self) -> Result<NodeReport, Interrupted> {
        self.update_report(|_| ()).await
    }

    /// Changes figures, which are stored within seconds, and returns the whole report.
    pub(super) async fn update_report(
        &self,
        update: impl FnOnce(&mut NodeReport) + Send,
    ) -> Result<NodeReport, Interrupted> {
        let current = self.report.current.get_or_try_init(|| self.load_report()).await?;
        let now = self.proposer.now();
        let mut report = current.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let before = *report;
        update(&mut report);
        // After the time was set back, no walk would count as later than the request.
        if is_far_ahead(report.walk_wanted_at, now) {
            report.walk_wanted_at = now;
        }
        if *report != before {
            self.report.changed.notify_one();
        }
        self.counters.backlog_blobs.set(report.uncoded_blobs);
        self.counters.backlog_bytes.set(report.uncoded_bytes);
        self.counters.surplus_bytes.set(report.surplus_bytes);
        self.counters.disputed_blobs.set(report.disputed_blobs);
        Ok(*report)
    }

    /// Has the report stored even if it has not changed, so that operators can tell an empty backlog from an unknown one.
    pub(super) fn publish_report(&self) {
        self.report.changed.notify_one();
    }

    /// Asks for a walk of all stripes (erasure 20). The request is committed on return.
    pub(super) async fn request_walk(&self) -> Result<(), Interrupted> {
        self.request_walk_soon().await?;
        self.store_report().await
    }

    /// Asks for a walk with the next report, so that many requests cost one command.
    pub(super) async fn request_walk_soon(&self) -> Result<(), Interrupted> {
        let now = self.proposer.now();
        self.update_report(|report| report.walk_wanted_at = now.max(report.walk_wanted_at.plus_millis(1)))
            .await
            .map(drop)
    }

    async fn load_report(&self) -> Result<std::sync::Mutex<NodeReport>, Interrupted> {
        let reports = self.proposer.ask(GroupId::DIRECTORY, GetErasureStatus).await?.reports;
        let own = reports.iter().find(|(source, _)| *source == ReportSource::Node(self.node));
        Ok(own.map(|(_, record)| NodeReport::from_record(record)).unwrap_or_default().into())
    }

    async fn store_report(&self) -> Result<(), Interrupted> {
        let mut stored = self.report.stored.lock().await;
        let report = self.report().await?;
        if *stored != Some(report) {
            *stored = None;
            let put = PutReport { source: ReportSource::Node(self.node), figures: report.figures() };
            let _ = self.proposer.propose(GroupId::DIRECTORY, put.into()).await??;
            *stored = Some(report);
        }
        Ok(())
    }
}
