//! Runs the jobs that any node may take: finds them, takes over those that stand still, and retries or pauses those that fail.
//!
//! Nothing here keeps two nodes off one job. That is left to the job's row, which refuses the slower one.

use super::monitor::{Monitor, Running};
use super::pacer::Pace;
use super::search::Search;
use crate::job::{Found, SharedKind, Step, StepError};
use esker_env::Load;
use futures::FutureExt;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::broadcast::Receiver;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

/// How often jobs are looked for.
const POLL: Duration = Duration::from_secs(1);
/// How often a node shows that it is still working on a job.
const RENEWAL: Duration = Duration::from_secs(1);

/// What this node knows of an unfinished job.
struct Known {
    heartbeat: u64,
    /// When this node may take it, if its heartbeat stays the same.
    stale_at: Instant,
    /// When it may be tried again, which is also its place in the queue for a turn.
    retry_at: Instant,
    monitor: Monitor,
    attempt: Option<AbortOnDropHandle<(Monitor, Instant)>>,
}

impl Known {
    /// Whether this node is working on the job. Collects the result of an attempt that has ended.
    fn is_running(&mut self) -> bool {
        if let Some(ended) = self.attempt.as_mut().and_then(FutureExt::now_or_never) {
            self.attempt = None;
            match ended {
                Ok((monitor, at)) => (self.retry_at, self.monitor) = (at + monitor.backoff(), monitor),
                Err(panic) => {
                    self.monitor.failed(panic.to_string());
                    self.retry_at = Instant::now() + self.monitor.backoff();
                }
            }
        }
        self.attempt.is_some()
    }
}

/// Runs jobs until it is dropped.
pub(super) async fn run<K: SharedKind>(kind: K, load: Load) {
    let (mut handovers, kind) = (kind.handovers(), Arc::new(kind));
    let (mut known, mut handed_over) = (BTreeMap::<K::Id, Known>::new(), BTreeSet::new());
    let has_queue = Arc::new(AtomicBool::new(false));
    let mut search = Search::default();
    loop {
        let mut found = search.find(&*kind, !handed_over.is_empty()).await;
        let ids: BTreeSet<K::Id> = found.iter().map(|job| job.id.clone()).collect();
        known.retain(|id, job| job.is_running() || ids.contains(id));
        let mut running = known.values().filter(|job| job.attempt.is_some()).count();
        let now = Instant::now();
        if K::TURN.is_some() {
            found.sort_by_key(|found| known.get(&found.id).map_or(now, |job| job.retry_at));
        }
        let mut is_any_waiting = false;
        for found in found {
            let job = known.entry(found.id.clone()).or_insert_with(|| Known {
                heartbeat: found.heartbeat,
                stale_at: now + K::TAKEOVER,
                retry_at: now,
                monitor: Monitor::new(found.kind, found.name.clone()),
                attempt: None,
            });
            if job.heartbeat != found.heartbeat {
                (job.heartbeat, job.stale_at) = (found.heartbeat, now + K::TAKEOVER);
            }
            if found.is_vacant {
                job.stale_at = now;
            }
            if handed_over.contains(&found.id) {
                (job.stale_at, job.retry_at) = (now, now);
            }
            let is_due = job.attempt.is_none() && job.stale_at.max(job.retry_at) <= now;
            if is_due && running < K::CONCURRENCY {
                let attempt = attempt(
                    Arc::clone(&kind),
                    found,
                    load.clone(),
                    job.monitor.clone(),
                    Arc::clone(&has_queue),
                );
                job.attempt = Some(AbortOnDropHandle::new(tokio::spawn(attempt)));
                running += 1;
            } else {
                is_any_waiting |= is_due;
            }
        }
        has_queue.store(is_any_waiting, Ordering::Relaxed);
        handed_over = timeout(POLL, next_handovers(handovers.as_mut())).await.unwrap_or_default();
    }
}

/// Waits until jobs are handed over. One that is missed is taken over like any other.
async fn next_handovers<Id: Clone + Ord>(handovers: Option<&mut Receiver<Id>>) -> BTreeSet<Id> {
    if let Some(handovers) = handovers
        && let Ok(first) = handovers.recv().await
    {
        return std::iter::from_fn(|| handovers.try_recv().ok()).chain([first]).collect();
    }
    std::future::pending().await
}

/// Works on a job until it ends, fails, has had its turn, or is no longer this node's. Returns when that was.
async fn attempt<K: SharedKind>(
    kind: Arc<K>,
    found: Found<K::Id>,
    load: Load,
    mut monitor: Monitor,
    has_queue: Arc<AtomicBool>,
) -> (Monitor, Instant) {
    let _running = Running::new(found.kind);
    let pace = Pace::new(if K::IS_PACED { load } else { Load::default() }, found.group);
    let ended = tokio::select! {
        biased;
        ended = steps(&*kind, &found, &pace, &mut monitor, &has_queue) => ended,
        lost = renewals(&*kind, &found, &pace) => lost,
    };
    if let Err(StepError::Transient(error) | StepError::Permanent(error)) = ended {
        monitor.failed(error);
    }
    (monitor, Instant::now())
}

async fn renewals<K: SharedKind>(kind: &K, found: &Found<K::Id>, pace: &Pace) -> Result<(), StepError> {
    loop {
        sleep(RENEWAL).await;
        pace.expect(1);
        kind.renew(found).await?;
    }
}

async fn steps<K: SharedKind>(
    kind: &K,
    found: &Found<K::Id>,
    pace: &Pace,
    monitor: &mut Monitor,
    has_queue: &AtomicBool,
) -> Result<(), StepError> {
    let mut job = kind.claim(found).await?;
    let claimed = Instant::now();
    loop {
        let began = pace.begin();
        match kind.step(&mut job).await {
            Ok(Step::More { commands }) => {
                monitor.succeeded();
                if has_queue.load(Ordering::Relaxed) && K::TURN.is_some_and(|turn| claimed.elapsed() >= turn)
                {
                    return Ok(());
                }
                pace.expect(commands);
                pace.rest(began).await;
                // A step may finish without ever waiting, and requests need this thread too.
                tokio::task::yield_now().await;
            }
            Ok(Step::Finished) => {
                monitor.succeeded();
                return Ok(());
            }
            Err(StepError::Permanent(reason)) => {
                kind.pause(&job, &reason).await?;
                monitor.paused(&reason);
                return Ok(());
            }
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests;
