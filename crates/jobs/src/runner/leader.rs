//! Runs a leader's job for as long as the process lives. Takeover is the group's election.

use super::monitor::{Monitor, Running};
use crate::job::{LeaderJob, Pause};
use esker_cluster::{ViewHandle, WakeUp};
use esker_rpc::Proposer;
use esker_types::GroupId;

/// Makes a job withdraw from its gauges when it ends: the node of a failed disk stops, but its process goes on.
struct Owned(Box<dyn LeaderJob>);

impl Drop for Owned {
    fn drop(&mut self) {
        self.0.stand_by();
    }
}

/// Runs a job until it is dropped.
pub(super) async fn run(
    kind: &'static str,
    group: GroupId,
    job: Box<dyn LeaderJob>,
    proposer: Proposer,
    views: ViewHandle,
) {
    let mut owned = Owned(job);
    let job = &mut owned.0;
    let mut wake_up = WakeUp::new(&views);
    let mut monitor = Monitor::new(kind, kind.to_owned());
    loop {
        let Some(view) = wake_up.view() else {
            wake_up.changed().await;
            continue;
        };
        if proposer.leads(group) {
            let _running = Running::new(kind);
            match job.round(&view).await {
                Ok(()) => monitor.succeeded(),
                Err(error) => monitor.failed(error.to_string()),
            }
        } else {
            monitor.reset();
            job.stand_by();
        }
        match job.pause(&view) {
            Pause::Interval(interval) => tokio::time::sleep(interval).await,
            Pause::TopologyChange { at_most } => wake_up.changed_within(at_most).await,
        }
    }
}

#[cfg(test)]
mod tests;
