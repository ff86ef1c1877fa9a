//! The walk over all stripes: it finds missing shards, and has workers repair, move and recode (erasure 20).
//!
//! The leader only plans. Each task names the row that it was planned from, so a stale plan changes nothing.

mod dispatch;
mod findings;
mod plan;
mod schedule;
mod situation;
mod strikes;
mod walk;

use crate::job::{LeaderJob, Pause};
use crate::settings::{JobSettings, WalkTiming};
use crate::telemetry;
use esker_cluster::stripe::{Census, WalkReport};
use esker_cluster::{ClusterView, Interrupted, ViewHandle};
use futures::future::BoxFuture;
use schedule::NEVER;
use situation::Situation;
use std::sync::Arc;
use std::time::Duration;
use strikes::Strikes;
use walk::Walk;

/// Without stripes, the job looks for work this many times less often.
const IDLE_FACTOR: u32 = 10;

/// Keeps stripes complete and well placed.
pub(crate) struct Stripes {
    census: Census,
    views: ViewHandle,
    /// Between two checks whether a walk is due.
    interval: Duration,
    timing: WalkTiming,
    balance_floor_bytes: u64,
    /// Walks in a row that retried the one before.
    retries: u32,
    strikes: Strikes,
    /// The need for relief that the last walk ended with.
    unrelieved: Option<u64>,
    /// Whether the last round saw no stripes; none if this node does not lead, or coding was never on.
    is_idle: Option<bool>,
}

impl Stripes {
    pub(crate) fn new(census: Census, views: ViewHandle, settings: &JobSettings) -> Stripes {
        let (interval, timing) = (settings.topology_interval, settings.walk);
        Stripes {
            census,
            views,
            interval,
            timing,
            balance_floor_bytes: settings.balance_floor_bytes,
            retries: 0,
            strikes: Strikes::default(),
            unrelieved: None,
            is_idle: None,
        }
    }

    async fn situation(&self, view: Arc<ClusterView>) -> Result<Situation, Interrupted> {
        let (status, silent_groups) = self.census.partial_status().await?;
        Ok(Situation {
            view,
            status,
            silent_groups,
            liveness: self.census.liveness.all().into_iter().collect(),
            strikes: self.strikes.clone(),
            unrelieved: self.unrelieved,
            timing: self.timing,
            balance_floor_bytes: self.balance_floor_bytes,
        })
    }
}

impl LeaderJob for Stripes {
    fn pause(&self, _view: &ClusterView) -> Pause {
        let factor = if self.is_idle == Some(true) { IDLE_FACTOR } else { 1 };
        Pause::TopologyChange { at_most: self.interval * factor }
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let erasure = view.erasure();
            if !erasure.ever_on && erasure.settings.run_at == NEVER {
                return Ok(());
            }
            let situation = self.situation(self.views.placed().await?).await?;
            let (old, now) = (WalkReport::of(&situation.status), self.census.proposer.now());
            // Setting the time back deletes the report, but a walk that was under way may have stored it again.
            let old = if schedule::is_misdated(&old, now) { WalkReport::default() } else { old };
            telemetry::show_walk(&old);
            // Until every node was pinged, one that is up can't be told from one that is down.
            let is_informed =
                situation.view.storage_nodes().iter().all(|node| situation.liveness.contains_key(node));
            self.is_idle = Some(situation.status.codes.is_empty() && is_informed);
            if !is_informed || !schedule::is_due(&old, &situation, now) {
                return Ok(());
            }
            let report = schedule::begin(&old, &situation, now);
            let is_retry = old.retry_at != NEVER && old.causes_digest == report.causes_digest;
            self.retries = if is_retry { self.retries.saturating_add(1) } else { 0 };
            Walk::new(self, &situation, report).run().await
        })
    }

    fn stand_by(&mut self) {
        if self.is_idle.take().is_some() {
            telemetry::show_walk(&WalkReport::default());
        }
    }
}
