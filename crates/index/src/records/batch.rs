//! Rows of batch jobs. The index tracks a job's status and which of its tasks are settled; gateways know what the tasks are.

use super::record;
use crate::clock::is_future;
use crate::codec::wire;
use bytes::Bytes;
use esker_types::Timestamp;

const DAY_MILLIS: u64 = 86_400_000;

/// Names a batch job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchId {
    /// The account that owns it.
    pub account: u64,
    /// Its number within that account.
    pub number: u128,
}
// As a row, it is an entry of the queue of jobs.
record! { "batch job id", BatchId { account, number } }

/// The status of a job. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchStatus {
    /// No gateway has taken it yet.
    New = 0,
    /// Its manifest is being checked.
    Preparing = 1,
    /// It waits for confirmation.
    Suspended = 2,
    /// It waits for a gateway.
    Ready = 3,
    /// Its tasks run. They take effect in no other status.
    Active = 4,
    /// All tasks are settled, and the report is being written.
    Completing = 5,
    /// It was cancelled, and the report is being written.
    Cancelling = 6,
    /// It failed, and the report is being written.
    Failing = 7,
    /// All tasks are settled, though some may have failed.
    Complete = 8,
    /// It was cancelled.
    Cancelled = 9,
    /// It failed.
    Failed = 10,
}
wire! {
    BatchStatus: |value, w| w.u8(*value as u8),
        |r| BatchStatus::ALL.get(usize::from(r.u8()?)).map(|(status, _)| *status).ok_or(r.malformed());
}

impl BatchStatus {
    /// Every status with its name in S3, in the order of their numbers.
    pub const ALL: [(BatchStatus, &str); 11] = [
        (BatchStatus::New, "New"),
        (BatchStatus::Preparing, "Preparing"),
        (BatchStatus::Suspended, "Suspended"),
        (BatchStatus::Ready, "Ready"),
        (BatchStatus::Active, "Active"),
        (BatchStatus::Completing, "Completing"),
        (BatchStatus::Cancelling, "Cancelling"),
        (BatchStatus::Failing, "Failing"),
        (BatchStatus::Complete, "Complete"),
        (BatchStatus::Cancelled, "Cancelled"),
        (BatchStatus::Failed, "Failed"),
    ];

    /// Its name in S3.
    pub fn name(self) -> &'static str {
        BatchStatus::ALL[self as usize].1
    }

    /// Whether it will never change again.
    pub fn is_final(self) -> bool {
        matches!(self, BatchStatus::Complete | BatchStatus::Cancelled | BatchStatus::Failed)
    }
}

/// Which tasks are settled, that is, have succeeded or failed for good. Tasks are numbered from 0 in the manifest's order, and
/// may settle in any order within a sliding window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchProgress {
    /// How many tasks there are; 0 until the manifest has been checked.
    pub total: u64,
    /// The first task that is not settled.
    pub position: u64,
    /// Bit `n` is set if task `position + n` is settled.
    pub window: u128,
    /// How many of the settled tasks failed.
    pub failed: u64,
}
wire! { BatchProgress { total, position, window, failed } }

impl BatchProgress {
    /// How many tasks from `position` on may settle.
    pub const WINDOW: u64 = 128;

    /// How many tasks are settled.
    pub fn settled(&self) -> u64 {
        self.position + u64::from(self.window.count_ones())
    }

    /// Whether this task is settled.
    pub fn is_settled(&self, task: u64) -> bool {
        task.checked_sub(self.position).is_none_or(|bit| bit < Self::WINDOW && (self.window >> bit) & 1 == 1)
    }

    /// The progress once this task is settled; none if it is outside the window or the manifest.
    pub(crate) fn with(self, task: u64) -> Option<BatchProgress> {
        let bit = task.checked_sub(self.position).filter(|bit| *bit < Self::WINDOW && task < self.total)?;
        let window = self.window | (1 << bit);
        let passed = window.trailing_ones();
        let window = window.checked_shr(passed).unwrap_or(0);
        Some(BatchProgress { position: self.position + u64::from(passed), window, ..self })
    }
}

/// The latest tasks of a job that took effect in a further group (scale 8). A task starts only once all tasks
/// [`BatchProgress::WINDOW`] before it are settled, so earlier ones need no bit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchWindow {
    /// The highest of them.
    pub last: u64,
    /// Bit `n` is set if task `last - n` took effect.
    pub done: u128,
    /// When the row last changed.
    pub at: Timestamp,
}
record! { "window of batch tasks", BatchWindow { last, done, at } }

impl BatchWindow {
    /// As long as group 0 keeps a job that has ended. After that, a new job may have the same id.
    const LIFETIME_MILLIS: u64 = 90 * 86_400_000;

    /// Whether it is still that of the job with its id.
    pub fn is_valid(&self, now: Timestamp) -> bool {
        now <= self.at.plus_millis(Self::LIFETIME_MILLIS)
    }

    /// Whether the task took effect here, or was settled in any way long ago.
    pub fn has(&self, task: u64) -> bool {
        self.last
            .checked_sub(task)
            .is_some_and(|bit| bit >= BatchProgress::WINDOW || (self.done >> bit) & 1 == 1)
    }

    /// The window once a task that it does not have took effect.
    pub(crate) fn with(self, task: u64, at: Timestamp) -> BatchWindow {
        let last = self.last.max(task);
        let kept = u32::try_from(last - self.last).ok().and_then(|by| self.done.checked_shl(by));
        BatchWindow { last, done: kept.unwrap_or(0) | 1 << (last - task), at }
    }
}

/// Why a task or a whole job failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchFailure {
    /// The HTTP status.
    pub status: u16,
    /// The error code.
    pub code: String,
    /// The error message.
    pub message: String,
}
record! { "batch failure", BatchFailure { status, code, message } }

/// The state of a job, and what lists show of it. Every task rewrites this row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchJob {
    /// Its id.
    pub id: BatchId,
    /// The name of its operation.
    pub operation: String,
    /// Its creator's description; may be empty.
    pub description: String,
    /// Jobs with higher numbers start first.
    pub priority: u32,
    /// When it was created.
    pub created: Timestamp,
    /// Its status.
    pub status: BatchStatus,
    /// When it got that status.
    pub since: Timestamp,
    /// The reason given for confirming or cancelling it; may be empty.
    pub reason: String,
    /// Why it failed, or has no report.
    pub failures: Vec<BatchFailure>,
    /// Which tasks are settled.
    pub progress: BatchProgress,
    /// No task before this one has a [`BatchFailure`] row. None: no task has.
    pub failure_rows_from: Option<u64>,
    /// The gateway that leased it last.
    pub holder: u64,
    /// When that lease ends.
    pub leased_until: Timestamp,
}
record! { "batch job", BatchJob {
    id, operation, description, priority, created, status, since, reason, failures, progress,
    failure_rows_from, holder, leased_until
} }

impl BatchJob {
    /// How long a lease lasts. It can be short because it only saves work: two gateways on one job settle no task twice.
    pub const LEASE_MILLIS: u64 = 4_000;

    /// When a gateway next has something to do for it (jobs-events 18, 20).
    pub fn due(&self) -> Timestamp {
        if self.status == BatchStatus::Suspended {
            self.since.plus_millis(30 * DAY_MILLIS)
        } else if self.status.is_final() && self.failure_rows_from.is_none() {
            self.since.plus_millis(90 * DAY_MILLIS)
        } else {
            Timestamp(0)
        }
    }

    /// Whether this gateway may lease it now.
    pub fn is_free_for(&self, holder: u64, now: Timestamp) -> bool {
        // Only a lease from before the time was set back can end this late.
        let is_misdated = is_future(self.leased_until, now.plus_millis(Self::LEASE_MILLIS));
        self.holder == holder || self.leased_until <= now || is_misdated
    }
}

/// The parts of a job that may be large, and that tasks don't change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchDefinition {
    /// The request that created it; opaque to the index.
    pub document: Bytes,
    /// Whose permissions it has; opaque to the index.
    pub creator: Bytes,
    /// Its own tags.
    pub tags: Vec<(String, String)>,
}
record! { "batch job definition", BatchDefinition { document, creator, tags } }
