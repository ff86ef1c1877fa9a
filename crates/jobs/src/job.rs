//! What a kind of job supplies to the runner. Where it runs decides which of the two traits it implements.
//!
//! This crate's traits return `BoxFuture` themselves. `#[async_trait]` gives each method lifetime bounds, under which the compiler
//! proves anew that every awaited future is `Send`; that took most of the crate's compile time.

use esker_cluster::{ClusterView, Interrupted};
use esker_objects::metadata::MetadataClient;
use esker_s3::{ErrorCode, S3Error};
use esker_types::GroupId;
use futures::future::BoxFuture;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;

/// What a trait's method returns if it fails with an S3 error.
pub(crate) type S3Future<'a, T> = BoxFuture<'a, Result<T, S3Error>>;

/// Work that a group's leader repeats for as long as it leads.
///
/// A job may keep state from round to round, but only to save time: a new leader starts without it.
pub(crate) trait LeaderJob: Send + 'static {
    /// How long to wait after a round in this topology.
    fn pause(&self, view: &ClusterView) -> Pause;

    /// Does what there is to do now. Dropped when the process stops.
    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>>;

    /// Called instead of a round while another node leads, and when this node stops.
    fn stand_by(&mut self) {}
}

/// Jobs for the leader of one group.
pub(crate) struct LeaderJobs {
    /// The group whose leader does the work.
    pub(crate) group: GroupId,
    /// Each with its kind, in logs and metrics.
    pub(crate) jobs: Vec<(&'static str, Box<dyn LeaderJob>)>,
}

impl LeaderJobs {
    pub(crate) fn add(&mut self, kind: &'static str, job: impl LeaderJob) {
        self.jobs.push((kind, Box::new(job)));
    }
}

/// When the next round begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pause {
    /// After this time.
    Interval(Duration),
    /// As soon as the topology changes, and after this time at the latest.
    TopologyChange {
        /// The longest wait.
        at_most: Duration,
    },
}

/// A kind of job that any node may run. Its jobs are rows, which hold all progress: a step commits its effect together with
/// the job's cursor, and is refused if the job has changed. So a node may stop anywhere, and two nodes on one job do no harm.
pub(crate) trait SharedKind: Send + Sync + 'static {
    /// Identifies a job.
    type Id: Clone + Ord + Send + Sync + 'static;
    /// What a node keeps from step to step. It is dropped after any error.
    type Job: Send + Sync;
    /// Most jobs that one node works on at a time.
    const CONCURRENCY: usize;
    /// How long a job's heartbeat must stand still before this node takes it.
    const TAKEOVER: Duration;
    /// Whether its jobs slow down while clients write.
    const IS_PACED: bool;
    /// How long a job keeps its place while others wait for one. None: to its end, so that the most urgent go first.
    const TURN: Option<Duration> = None;

    /// Announces jobs that were started or resumed on this node, which takes them at once.
    fn handovers(&self) -> Option<Receiver<Self::Id>> {
        None
    }

    /// Knows the groups that may have its jobs. None if only group 0 has them.
    fn groups(&self) -> Option<&MetadataClient> {
        None
    }

    /// A group's jobs that have work to do, most urgent first. A group that does not answer has none.
    fn find(&self, group: GroupId) -> BoxFuture<'_, Vec<Found<Self::Id>>>;

    /// Prepares to work on a job.
    fn claim<'a>(&'a self, found: &'a Found<Self::Id>) -> BoxFuture<'a, Result<Self::Job, StepError>>;

    /// Does a bounded amount of work. It may be dropped at any point.
    fn step<'a>(&'a self, job: &'a mut Self::Job) -> BoxFuture<'a, Result<Step, StepError>>;

    /// Keeps other nodes off a job whose steps can be long. Called every second; an error interrupts the step.
    fn renew<'a>(&'a self, _found: &'a Found<Self::Id>) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { Ok(()) })
    }

    /// Pauses a job after a permanent error. A kind without a paused state is retried instead.
    fn pause<'a>(&'a self, _job: &'a Self::Job, reason: &'a str) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move { Err(StepError::Transient(reason.to_owned())) })
    }
}

/// A job that has work to do.
#[derive(Clone, Debug)]
pub(crate) struct Found<Id> {
    /// Which one.
    pub(crate) id: Id,
    /// Its kind, in metrics.
    pub(crate) kind: &'static str,
    /// Its name in logs.
    pub(crate) name: String,
    /// The group that it writes to.
    pub(crate) group: GroupId,
    /// Changes while any node works on it.
    pub(crate) heartbeat: u64,
    /// Whether its row says that no node works on it, so that there is no heartbeat to wait for.
    pub(crate) is_vacant: bool,
}

/// What follows a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Another step.
    More {
        /// How many commands this one proposed, which pacing must not mistake for load.
        commands: u64,
    },
    /// Nothing: the job has ended, or waits for somebody.
    Finished,
}

/// Why a step failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StepError {
    /// It may work later: the job is retried with backoff.
    Transient(String),
    /// Retrying would not help: the job is paused with this reason.
    Permanent(String),
    /// The job was paused or cancelled, or another node was faster.
    Superseded,
}

impl From<S3Error> for StepError {
    fn from(error: S3Error) -> StepError {
        match error.code {
            ErrorCode::OperationAborted => StepError::Superseded,
            _ if error.status().as_u16() == 503 => StepError::Transient(error.message.into_owned()),
            _ => StepError::Permanent(error.message.into_owned()),
        }
    }
}

/// Leaves out the middle of a text that is longer than `bytes_max`.
pub(crate) fn shorten(text: &mut String, bytes_max: usize) {
    if text.len() > bytes_max {
        let kept = (bytes_max - '…'.len_utf8()) / 2;
        let from = (0..=kept).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        let to = (text.len() - kept..text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(text.len());
        text.replace_range(from..to, "…");
    }
}

#[cfg(test)]
mod tests {
    use super::shorten;

    #[test]
    fn long_texts_lose_their_middle_between_characters() {
        for (text, expected) in [("123456789", "123456789"), ("1234567890", "123…890"), ("äöüäöü", "ä…ü")]
        {
            let mut text = text.to_owned();
            shorten(&mut text, 9);
            assert_eq!(text, expected);
        }
    }
}
