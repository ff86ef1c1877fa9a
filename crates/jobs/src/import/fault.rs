//! What can go wrong in a step, and how often it is retried before the job pauses.

use esker_client::Error;
use esker_client::source::SourceError;
use esker_env::Backoff;
use esker_s3::{ErrorCode, S3Error};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;

/// The retries of one piece of work.
pub(super) const RETRIES: Backoff = Backoff::millis(&[500, 3_000]);
const KEY_ERRORS: [&str; 4] = ["InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken"];

/// Why some work failed.
#[derive(Debug)]
pub(super) enum Fault {
    /// The source failed, for one version or altogether.
    Source(SourceError),
    /// The item can't be kept, for this reason.
    Item(String),
    /// This cluster failed. The runner decides what follows.
    Local(S3Error),
}

impl From<SourceError> for Fault {
    fn from(error: SourceError) -> Fault {
        Fault::Source(error)
    }
}

impl From<S3Error> for Fault {
    fn from(error: S3Error) -> Fault {
        match error.code {
            ErrorCode::BadDigest => Fault::Item(error.message.into_owned()),
            _ => Fault::Local(error),
        }
    }
}

impl Fault {
    /// Whether the source may answer if it is asked again.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Fault::Source(error) if error.is_transient())
    }

    /// The error that ends a step.
    pub(super) fn pause(self) -> S3Error {
        self.explain(" Repeat the command to continue.")
    }

    /// A source's fault never has the status 503, which the runner would retry for ever.
    pub(super) fn explain(self, remedy: &str) -> S3Error {
        let message = match self {
            Fault::Local(error) => return error,
            Fault::Item(reason) => return S3Error::message(ErrorCode::InvalidRequest, reason),
            Fault::Source(SourceError::Request(error @ Error::Unreachable { .. })) => {
                format!("The source can't be reached from this node: {error}.{remedy}")
            }
            Fault::Source(SourceError::Request(error)) if KEY_ERRORS.iter().any(|code| error.is(code)) => {
                format!(
                    "The source refuses the keys: {error}. Repeat the command with valid keys in --source-profile."
                )
            }
            Fault::Source(SourceError::Request(error)) if error.is("NoSuchBucket") => {
                "The source has no such bucket. Check its name and the source's URL.".to_owned()
            }
            Fault::Source(error) => format!("The source can't be read: {error}.{remedy}"),
        };
        S3Error::message(ErrorCode::InvalidRequest, message)
    }
}

/// Runs a bounded number of tasks at a time, until the first fault.
pub(super) struct InFlight<'a> {
    running: FuturesUnordered<BoxFuture<'a, Result<(), Fault>>>,
    limit: usize,
}

impl<'a> InFlight<'a> {
    pub(super) fn new(limit: usize) -> InFlight<'a> {
        InFlight { running: FuturesUnordered::new(), limit }
    }

    /// Adds a task once there is room.
    pub(super) async fn push(&mut self, task: BoxFuture<'a, Result<(), Fault>>) -> Result<(), Fault> {
        if self.running.len() >= self.limit {
            self.running.next().await.transpose()?;
        }
        self.running.push(task);
        Ok(())
    }

    /// Waits for all tasks.
    pub(super) async fn finish(mut self) -> Result<(), Fault> {
        while self.running.next().await.transpose()?.is_some() {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::StepError;
    use esker_client::{Refusal, StatusCode};

    #[test]
    fn a_failing_source_pauses_the_job_and_a_failing_cluster_does_not() {
        let refused = |status, code: &str| {
            Error::Refused(Refusal { status, code: code.to_owned(), message: String::new() })
        };
        let cases = [
            (
                Error::Unreachable { endpoint: "http://old".to_owned(), reason: "refused".to_owned() },
                "from this node",
            ),
            (refused(StatusCode::FORBIDDEN, "SignatureDoesNotMatch"), "refuses the keys"),
            (refused(StatusCode::NOT_FOUND, "NoSuchBucket"), "no such bucket"),
            (refused(StatusCode::SERVICE_UNAVAILABLE, "SlowDown"), "SlowDown"),
        ];
        for (error, cause) in cases {
            let ended = StepError::from(Fault::Source(error.into()).pause());
            assert!(matches!(&ended, StepError::Permanent(reason) if reason.contains(cause)), "{ended:?}");
        }
        let local = Fault::from(S3Error::new(ErrorCode::ServiceUnavailable));
        assert!(matches!(StepError::from(local.pause()), StepError::Transient(_)));
    }
}
