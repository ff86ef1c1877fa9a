//! Rows of jobs. The index keeps a job's state and progress; what its kind, parameters and cursor mean is up to the runner.

use super::{Record, trailing_field};
use crate::codec::wire;
use bytes::Bytes;
use esker_types::{BucketId, FormatLevel, Timestamp};

/// Identifies a job. Random, so that it reveals nothing about other jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(pub u32);
wire! { JobId(number) }

const RESTORED: &str = "The cluster was restored from a backup.";

/// What a job is to do, and for whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobSpec {
    /// The name of its kind.
    pub kind: String,
    /// The incarnation that it works on, if only one. Removing that bucket cancels the job.
    pub bucket: Option<BucketId>,
    /// Opaque to the index.
    pub parameters: String,
    /// The user or role whose limit it counts against.
    pub owner: String,
    /// Whose permissions it has; opaque to the index.
    pub creator: Bytes,
}
wire! { JobSpec { kind, bucket, parameters, owner, creator } }

/// The state of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobState {
    /// Its steps take effect in no other state.
    Running,
    /// It waits to be resumed. It has a reason unless a user paused it.
    Paused(Option<String>),
    /// It reached its end, though some items may have failed.
    Done,
    /// It was cancelled.
    Cancelled,
}
wire! { enum JobState { 0 => Running, 1 => Paused(reason), 2 => Done, 3 => Cancelled } }

impl JobState {
    /// Whether it will never change again.
    pub fn has_ended(&self) -> bool {
        matches!(self, JobState::Done | JobState::Cancelled)
    }
}

/// The items that a job had to leave for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobFailure {
    /// The reason.
    pub reason: String,
    /// How many there are.
    pub count: u64,
    /// The first few of them.
    pub items: Vec<String>,
}
wire! { JobFailure { reason, count, items } }

/// A job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobRecord {
    /// Its id.
    pub id: JobId,
    /// What it is to do.
    pub spec: JobSpec,
    /// Its state.
    pub state: JobState,
    /// Rises whenever its state or cursor is set.
    pub revision: u64,
    /// When it was started.
    pub created: Timestamp,
    /// When it was last worked on or changed.
    pub updated: Timestamp,
    /// Where its next step begins; empty at first.
    pub cursor: String,
    /// How many items it changed.
    pub changed: u64,
    /// How many it had to leave.
    pub failed: u64,
    /// Those, by their first few reasons.
    pub failures: Vec<JobFailure>,
    /// Sealed keys that it needs, opaque to the index. Erased when the job ends (import 1).
    pub secret: Option<Bytes>,
}
wire! { base JobRecord {
    id, spec, state, revision, created, updated, cursor, changed, failed, failures
} without { secret } }

impl JobRecord {
    /// Longest secret, in bytes.
    pub const SECRET_BYTES_MAX: usize = 4 << 10;
    /// Most running or paused jobs of one owner in a group.
    pub const OWN_UNFINISHED_MAX: usize = 16;
    /// Most running or paused jobs in a group.
    pub const UNFINISHED_MAX: usize = 128;
    /// Most ended jobs that a group keeps.
    pub const ENDED_MAX: usize = 200;
    const KEPT_MILLIS: u64 = 30 * 86_400_000;
    const REASONS_MAX: usize = 8;
    /// A job names this many items in all, and beyond that only [`Self::ITEMS_PER_REASON`] for each reason.
    const ITEMS_MAX: usize = 20;
    const ITEMS_PER_REASON: usize = 5;

    /// Whether it ended so long ago that it is no longer shown. Once that holds by the expiry time, the next job that ends
    /// deletes it.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.state.has_ended() && self.updated.plus_millis(Self::KEPT_MILLIS) < now
    }

    /// Pauses it, if it is running, after its rows were restored from a backup: the operator decides whether it still applies.
    pub(crate) fn restored(mut self) -> JobRecord {
        if self.state == JobState::Running || self.spec.kind == super::ForkRecord::JOB_KIND {
            self.state = JobState::Paused(Some(RESTORED.to_owned()));
        }
        self
    }

    /// Since when it has been paused. None for a pause by a restore, whose time is not known.
    pub(crate) fn paused_since(&self) -> Option<Timestamp> {
        matches!(&self.state, JobState::Paused(reason) if reason.as_deref() != Some(RESTORED))
            .then_some(self.updated)
    }

    pub(crate) fn add_failure(&mut self, item: &str, reason: &str) {
        self.failed += 1;
        let named: usize = self.failures.iter().map(|failure| failure.items.len()).sum();
        let has_room = self.failures.len() < Self::REASONS_MAX;
        match self.failures.iter_mut().find(|failure| failure.reason == reason) {
            Some(JobFailure { count, items, .. }) => {
                *count += 1;
                let has_room = named < Self::ITEMS_MAX || items.len() < Self::ITEMS_PER_REASON;
                if has_room && items.iter().all(|known| known != item) {
                    items.push(item.to_owned());
                }
            }
            None if has_room => {
                self.failures.push(JobFailure {
                    reason: reason.to_owned(),
                    count: 1,
                    items: vec![item.to_owned()],
                });
            }
            None => {}
        }
    }
}

impl Record for JobRecord {
    const NAME: &'static str = "job";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.secret.is_some() { FormatLevel::Five } else { FormatLevel::One }
    }

    trailing_field!(secret);
}
