//! Inputs of Esker's own operations on the past of a bucket.

use esker_types::{BucketName, Moment, ObjectKey, Sequence, VersionId};

/// `GET /bucket?esker-diff`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiffBucket {
    /// The bucket.
    pub bucket: BucketName,
    /// The earlier moment.
    pub from: Moment,
    /// The later one; `None`: now.
    pub to: Option<Moment>,
    /// Keys start with this.
    pub prefix: String,
    /// Keys are greater than this.
    pub after: Option<String>,
    /// Whether `from` may be a moment that is no longer known exactly.
    pub accepts_incomplete: bool,
}

/// `POST /bucket?esker-undo`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoBucket {
    /// The bucket.
    pub bucket: BucketName,
    /// The moment to return to.
    pub to: Moment,
    /// What was written after this change stays; `None`: everything is taken back.
    pub base: Option<Sequence>,
    /// Keys start with this.
    pub prefix: String,
    /// Keys are greater than this.
    pub after: Option<String>,
}

/// `GET` and `POST /bucket?esker-jobs`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoJobs {
    /// The bucket.
    pub bucket: BucketName,
    /// The prefix of a new job. Other requests see only the jobs within it.
    pub prefix: String,
    /// What is asked.
    pub action: UndoAction,
}

/// What is asked about undo jobs. Numbers name jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UndoAction {
    /// Shows all.
    List,
    /// Shows one.
    Show(u64),
    /// Lists the keys that one left alone, after this key.
    Skipped(u64, Option<String>),
    /// Lists the versions that jobs keep from lifecycle rules, of the key that equals the prefix.
    Holds,
    /// Starts one.
    Start {
        /// The moment to return to.
        to: Moment,
        /// What was written after this change stays; `None`: everything is taken back.
        base: Option<Sequence>,
        /// How many keys the preview had.
        planned: Option<u64>,
        /// Whether `to` may be a moment that is no longer known exactly.
        accepts_incomplete: bool,
    },
    /// Pauses one.
    Pause(u64),
    /// Lets one go on.
    Resume(u64),
    /// Ends one.
    Cancel(u64),
    /// Starts a job that takes back what this one did.
    Reverse(u64),
}

impl UndoAction {
    /// Whether it changes nothing.
    pub fn is_read(&self) -> bool {
        matches!(self, UndoAction::List | UndoAction::Show(_) | UndoAction::Skipped(..) | UndoAction::Holds)
    }

    /// What logs and metrics call it.
    pub(super) fn name(&self) -> &'static str {
        match self {
            UndoAction::List | UndoAction::Holds | UndoAction::Show(_) | UndoAction::Skipped(..) => {
                "ListUndoJobs"
            }
            UndoAction::Start { .. } => "StartUndoJob",
            UndoAction::Pause(_) => "PauseUndoJob",
            UndoAction::Resume(_) => "ResumeUndoJob",
            UndoAction::Cancel(_) => "CancelUndoJob",
            UndoAction::Reverse(_) => "ReverseUndoJob",
        }
    }
}

/// `GET /bucket?esker-timeline`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketTimeline {
    /// The bucket.
    pub bucket: BucketName,
    /// Its first second; `None`: where the past begins.
    pub from: Option<u64>,
    /// The second before which it ends; `None`: now.
    pub to: Option<u64>,
    /// Most steps, 1 to 1,000.
    pub steps: u64,
}

/// `GET /bucket?esker-history`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetBucketHistory {
    /// The bucket.
    pub bucket: BucketName,
    /// A version whose sequence is wanted. An imported id does not carry it.
    pub version: Option<(ObjectKey, VersionId)>,
}

/// `POST /bucket?esker-history`. What is not given stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutBucketHistory {
    /// The bucket.
    pub bucket: BucketName,
    /// For how many days later removals are remembered, 1 to 3,650.
    pub days: Option<u16>,
    /// Whether lifecycle rules are paused.
    pub is_lifecycle_paused: Option<bool>,
}
