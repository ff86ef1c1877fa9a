//! Observing a node's background work: its metrics, its disk use, and when it ends.

use super::context::{RunError, metrics, output};
use crate::process::{Process, cpu_of};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long background work may take.
const PATIENCE: Duration = Duration::from_secs(300);
/// The most processor time that an idle node takes in a second.
const IDLE_CPU: Duration = Duration::from_millis(50);
const SETTLE_SECONDS_MAX: u32 = 600;

/// A metric's sum over its labels.
pub(super) async fn metric(node: &Process, name: &str) -> Result<f64, RunError> {
    let text = metrics(node).await?;
    let series =
        text.lines().filter_map(|line| line.strip_prefix(name)).filter(|rest| rest.starts_with([' ', '{']));
    Ok(series.filter_map(|rest| rest.rsplit_once(' ')?.1.parse::<f64>().ok()).sum())
}

/// Returns the time at which `happened` first held.
pub(super) async fn until(
    what: &str,
    happened: impl AsyncFn() -> Result<bool, RunError>,
) -> Result<Instant, RunError> {
    let deadline = Instant::now() + PATIENCE;
    while !happened().await? {
        if Instant::now() > deadline {
            return Err(RunError::Wrong(format!("waited {PATIENCE:?} for {what}")));
        }
        sleep(Duration::from_millis(100)).await;
    }
    Ok(Instant::now())
}

/// Waits until the node has nothing more to do for what came: its engine still merges tables for a while.
pub(super) async fn settle(esker: &Process) -> Result<(), RunError> {
    if becomes_idle(&[esker], IDLE_CPU, Duration::from_secs(1), SETTLE_SECONDS_MAX).await? {
        return Ok(());
    }
    Err(RunError::Wrong(format!("the node was still busy after {SETTLE_SECONDS_MAX} s without requests")))
}

/// Waits for a `step` in which the processes together take at most `cpu_max`. False if none of `steps_max` was one.
pub(super) async fn becomes_idle(
    processes: &[&Process],
    cpu_max: Duration,
    step: Duration,
    steps_max: u32,
) -> Result<bool, RunError> {
    for _ in 0..steps_max {
        let before = cpu_of(processes)?;
        sleep(step).await;
        if cpu_of(processes)? - before <= cpu_max {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn occupied_bytes(dirs: &[&Path]) -> Result<f64, RunError> {
    let du = output(Command::new("du").args(["--summarize", "--block-size=1"]).args(dirs))?;
    Ok(du.lines().filter_map(|line| line.split('\t').next()?.parse::<f64>().ok()).sum())
}
