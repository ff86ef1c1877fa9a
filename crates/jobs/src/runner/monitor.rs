//! The logs and metrics of every kind of job.

use crate::telemetry::{FAILURES_TOTAL, PAUSES_TOTAL, RUNNING, STEPS_TOTAL};
use esker_env::Backoff;
use std::time::Duration;

const BACKOFF: Backoff = Backoff::doubling(Duration::from_secs(1), Duration::from_secs(16));

/// The recent outcomes of one job's steps.
#[derive(Clone, Debug)]
pub(super) struct Monitor {
    kind: &'static str,
    job: String,
    /// The error that was logged last, so that one that persists is logged once.
    error: Option<String>,
    /// Failures since the last success.
    failures: u32,
}

impl Monitor {
    pub(super) fn new(kind: &'static str, job: String) -> Monitor {
        // A counter that appears with its first event would hide that event.
        for name in [FAILURES_TOTAL, PAUSES_TOTAL] {
            metrics::counter!(name, "kind" => kind).increment(0);
        }
        Monitor { kind, job, error: None, failures: 0 }
    }

    pub(super) fn succeeded(&mut self) {
        metrics::counter!(STEPS_TOTAL, "kind" => self.kind).increment(1);
        if self.error.is_some() {
            tracing::info!(job = self.job, "a job works again");
        }
        self.reset();
    }

    pub(super) fn failed(&mut self, error: String) {
        metrics::counter!(FAILURES_TOTAL, "kind" => self.kind).increment(1);
        if self.error.as_ref() != Some(&error) {
            tracing::warn!(job = self.job, error, "a job was interrupted, and will be retried");
        }
        (self.error, self.failures) = (Some(error), self.failures.saturating_add(1));
    }

    pub(super) fn paused(&mut self, error: &str) {
        metrics::counter!(PAUSES_TOTAL, "kind" => self.kind).increment(1);
        tracing::warn!(job = self.job, error, "a job can't continue, and was paused");
        self.reset();
    }

    pub(super) fn reset(&mut self) {
        (self.error, self.failures) = (None, 0);
    }

    /// How long to wait before the next attempt.
    pub(super) fn backoff(&self) -> Duration {
        self.failures.checked_sub(1).map_or(Duration::ZERO, |retries| BACKOFF.pause(retries))
    }
}

/// Counts a job as running until it is dropped.
pub(super) struct Running(metrics::Gauge);

impl Running {
    pub(super) fn new(kind: &'static str) -> Running {
        let gauge = metrics::gauge!(RUNNING, "kind" => kind);
        gauge.increment(1);
        Running(gauge)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::Log;

    #[test]
    fn a_failure_is_logged_when_it_begins_and_when_it_ends() {
        let log = Log::start();
        let mut monitor = Monitor::new("kind", "job".to_owned());
        for failure in [None, Some("a"), Some("a"), Some("b"), None, None, Some("b")] {
            match failure {
                None => monitor.succeeded(),
                Some(error) => monitor.failed(error.to_owned()),
            }
        }
        let log = log.text();
        let errors: Vec<_> =
            log.lines().map(|line| line.split_once("error=").map(|(_, error)| error)).collect();
        assert_eq!(errors, [Some(r#""a""#), Some(r#""b""#), None, Some(r#""b""#)], "{log}");
    }
}
