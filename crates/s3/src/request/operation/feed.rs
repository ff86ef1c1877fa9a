//! Inputs of the operations on a bucket's change feed (changes 4, 14). Positions are opaque here.

use crate::events::EventFilter;
use esker_types::BucketName;
use std::time::Duration;

/// `GET /bucket?esker-changes`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListChanges {
    /// The bucket.
    pub bucket: BucketName,
    /// A position, `start` or `end`.
    pub after: String,
    /// Keys start with this.
    pub prefix: String,
    /// Most changes, 1 to 1,000.
    pub max: u32,
    /// How long to wait for the first one.
    pub wait: Duration,
}

/// `GET` and `POST /bucket?esker-readers`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedReaders {
    /// The bucket.
    pub bucket: BucketName,
    /// What is asked.
    pub action: ReaderAction,
}

/// What is asked about a feed's readers. The first text is a reader's name, which is not checked yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReaderAction {
    /// Shows them.
    List,
    /// Keeps the feed open for a client without a reader.
    Lease,
    /// Adds one, perhaps with its longest lag in seconds.
    Add(String, Option<u32>),
    /// Moves one to a position.
    Advance(String, String),
    /// Moves one to the feed's end.
    Skip(String),
    /// Removes one.
    Remove(String),
}

impl ReaderAction {
    /// What logs and metrics call it.
    pub(super) fn name(&self) -> &'static str {
        match self {
            ReaderAction::List => "ListReaders",
            ReaderAction::Lease => "LeaseFeed",
            ReaderAction::Add(..) => "AddReader",
            ReaderAction::Advance(..) => "AdvanceReader",
            ReaderAction::Skip(_) => "SkipReader",
            ReaderAction::Remove(_) => "RemoveReader",
        }
    }
}

/// `GET /bucket?events=…`, MinIO's stream of events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenBucketNotification {
    /// The bucket.
    pub bucket: BucketName,
    /// Which changes to send.
    pub filter: EventFilter,
    /// All of their keys begin with this: the given prefix, up to its first wildcard.
    pub prefix: String,
    /// The time between two pings.
    pub ping: Duration,
}
