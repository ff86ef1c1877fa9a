//! Inputs of the operations on a bucket's snapshots (snapshots 1 to 6, 11).

use esker_types::{BucketName, Moment, ObjectKey, Sequence, SnapshotName};

/// `GET` and `POST /bucket?esker-snapshots`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSnapshots {
    /// The bucket.
    pub bucket: BucketName,
    /// The value of `s3:prefix` for a list: its key, or else its parameter `prefix`.
    pub prefix: String,
    /// What is asked.
    pub action: SnapshotAction,
    /// The header `x-amz-mfa`.
    pub mfa: Option<String>,
}

/// What is asked about snapshots. Periods are in seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotAction {
    /// Lists all, or those that have an object with this key.
    List(Option<ObjectKey>),
    /// One step of counting what only this one keeps, after the removal with this sequence.
    Measure(SnapshotName, Option<Sequence>),
    /// Takes one.
    Take {
        /// Its name.
        name: SnapshotName,
        /// Its moment; `None`: now.
        at: Option<Moment>,
        /// When it expires.
        keep: Option<u32>,
        /// For how long it is locked.
        lock: Option<u32>,
    },
    /// Locks one for so long from now.
    Lock(SnapshotName, u32),
    /// Drops one.
    Drop(SnapshotName),
    /// Gives up the data of a key's kept versions.
    Erase(ObjectKey),
    /// Sets a schedule.
    Schedule {
        /// Its name.
        name: SnapshotName,
        /// The time between its snapshots.
        every: u32,
        /// How many of them stay.
        count: u16,
        /// For how long each is locked.
        lock: Option<u32>,
    },
    /// Removes a schedule.
    Unschedule(SnapshotName),
}

impl SnapshotAction {
    /// What logs and metrics call it.
    pub(super) fn name(&self) -> &'static str {
        match self {
            SnapshotAction::List(_) | SnapshotAction::Measure(..) => "ListSnapshots",
            SnapshotAction::Take { .. } => "TakeSnapshot",
            SnapshotAction::Lock(..) => "LockSnapshot",
            SnapshotAction::Drop(_) => "DropSnapshot",
            SnapshotAction::Erase(_) => "EraseFromSnapshots",
            SnapshotAction::Schedule { .. } => "PutSnapshotSchedule",
            SnapshotAction::Unschedule(_) => "DeleteSnapshotSchedule",
        }
    }
}
