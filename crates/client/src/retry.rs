//! Deadlines, and how often a request is retried.

use esker_env::Backoff;
use http::HeaderMap;
use http::header::RETRY_AFTER;
use std::time::Duration;

/// A server can't make a client wait longer than this between two attempts.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);

/// How patient a client is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// An attempt fails if no data moves in either direction for this long.
    pub idle: Duration,
    /// For a call with all its attempts. It does not cover the body of a reply that is streamed.
    pub total: Duration,
    /// The pauses before the retries.
    pub backoff: Backoff,
}

impl Policy {
    /// For somebody at a terminal. The default.
    pub const INTERACTIVE: Policy = Policy {
        idle: Duration::from_secs(10),
        total: Duration::from_secs(10),
        backoff: Backoff::millis(&[100, 300, 600]),
    };

    /// For long, unattended work. The pauses outlast an election or a node's restart.
    pub const BULK: Policy = Policy {
        idle: Duration::from_secs(60),
        total: Duration::from_secs(15 * 60),
        backoff: Backoff::millis(&[100, 500, 1_000, 2_000, 8_000, 20_000]),
    };

    /// A single attempt.
    pub const fn once(timeout: Duration) -> Policy {
        Policy { idle: timeout, total: timeout, backoff: Backoff::NEVER }
    }
}

/// The pause that a reply asks for.
pub(crate) fn retry_after(headers: &HeaderMap) -> Duration {
    let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Duration::from_secs(seconds.unwrap_or(0)).min(RETRY_AFTER_MAX)
}
