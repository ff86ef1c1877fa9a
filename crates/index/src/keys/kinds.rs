//! The table of row kinds. Backup, repair, the invariants and the removal of a bucket all read it.

use crate::rows::RowsError;

/// What a row belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// This cluster's nodes and running operations. It means nothing elsewhere, so backups omit it.
    Cluster,
    /// The group's data as a whole.
    Group,
    /// The bucket whose id follows the tag.
    Bucket(Purge),
}

/// When the removal of a bucket deletes a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purge {
    /// With its version or upload, which releases its data.
    WithObject,
    /// In bounded steps after the uploads, kind by kind.
    InSteps,
    /// In the last step. Only for kinds with one row per bucket.
    Last,
}

/// The stored data that a row keeps alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keeps {
    Nothing,
    /// The manifest that its version names.
    Manifest,
    /// The extents of its `ManifestRecord`, unless a garbage entry lists it.
    Extents,
    /// The parts of the upload in its key.
    Upload,
    /// The data of its `PartPage`.
    Parts,
}

/// What a repair does with a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Remedy {
    /// A pass in `repair` checks each row, or derives it again.
    Reconcile,
    /// Nothing: a missing or stale row does no harm.
    Leave,
    // Kinds that share one of the following only make sense together. If one is damaged, all are deleted.
    DropBatchJobs,
    DropTopology,
    DropCompletedUploads,
    /// In the damaged bucket only.
    DropPast,
    /// In the damaged bucket only.
    DropUsage,
    /// In the damaged bucket only. Its readers stay, and expire.
    CloseFeed,
    /// In the damaged bucket only, together with its notification rules.
    DropDeliveries,
}

macro_rules! row_kinds {
    ($($(#[$doc:meta])+ $kind:ident = [$($tag:literal),+], $owner:expr, $keeps:ident, $remedy:ident;)+) => {
        /// A kind of row. Each variant lists the key's fields after the tag, and then the value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum RowKind {
            $($(#[$doc])+ $kind,)+
        }

        impl RowKind {
            /// Every kind.
            pub const ALL: &[RowKind] = &[$(RowKind::$kind),+];

            /// The kind of the row with this key. An unknown tag is an error: nothing can be assumed about such a row.
            pub fn of(key: &[u8]) -> Result<RowKind, RowsError> {
                match key {
                    $([$($tag,)+ ..] => Ok(RowKind::$kind),)+
                    _ => Err(RowsError::corrupt(key, "unknown kind of row; if a later release wrote it, use that release")),
                }
            }

            /// The prefix of all its keys.
            pub const fn tag(self) -> &'static [u8] {
                match self {
                    $(RowKind::$kind => &[$($tag),+],)+
                }
            }

            /// What its rows belong to.
            pub fn owner(self) -> Owner {
                use {Owner::*, Purge::*};
                match self {
                    $(RowKind::$kind => $owner,)+
                }
            }

            pub(crate) fn keeps(self) -> Keeps {
                match self {
                    $(RowKind::$kind => Keeps::$keeps,)+
                }
            }

            pub(crate) fn remedy(self) -> Remedy {
                match self {
                    $(RowKind::$kind => Remedy::$remedy,)+
                }
            }
        }
    };
}

// name = tag, owner, data that it keeps alive, remedy. A tag is never reused.
row_kinds! {
    /// Data id: `UnreadableRecord`.
    Unreadable = [b'?'], Cluster, Nothing, Reconcile;
    /// Node id: `NodeRecord` of a node that was not removed. Group 0 only.
    Node = [b'H'], Cluster, Nothing, DropTopology;
    /// Node id: `NodeRecord` of a node that was removed. Group 0 only.
    RemovedNode = [b'J'], Cluster, Nothing, DropTopology;
    /// Deadline, request id: the outcome of a command.
    Outcome = [b'R'], Cluster, Nothing, Leave;
    /// No fields: `OutcomeHold`.
    OutcomeHold = [b'g', 7], Cluster, Nothing, Leave;
    /// No fields: `TopologyRecord`. Group 0 only.
    Topology = [b'S'], Cluster, Nothing, DropTopology;
    /// Placement group: `PlacementState`. Group 0 only.
    Placement = [b'T'], Cluster, Nothing, DropTopology;
    /// Node id, data id: `RepairRecord` of data that the node has to repair.
    Repair = [b'W'], Cluster, Nothing, DropTopology;
    /// Node id, data id: `RepairRecord` of garbage that the node has yet to delete.
    Deletion = [b'g', 0], Cluster, Nothing, Leave;
    /// A version of the topology, modulo the number of these rows: `MovesRecord`. Group 0 only.
    Moves = [b'g', 1], Cluster, Nothing, Leave;
    /// Owner: `BytesElsewhere` of an account with a quota.
    BytesElsewhere = [b'g', 5], Cluster, Nothing, Leave;
    /// Node id: `ShardBan` on a node that is being removed or given up.
    ShardBan = [b'e', 6], Cluster, Nothing, Leave;
    /// Holder: `GarbageHold`.
    GarbageHold = [b'h'], Cluster, Nothing, Leave;
    /// Data id, chunk: `StripeRecord`. Its shards live as long as its data does.
    Stripe = [b'e', 0], Cluster, Nothing, Reconcile;
    /// Node id: `Tally` of the node's shards.
    NodeShards = [b'e', 1], Cluster, Nothing, Reconcile;
    /// k, m: `Tally` of the code's stripes.
    CodeStripes = [b'e', 2], Cluster, Nothing, Reconcile;
    /// Data id: a copy of the `DataRecord` of staged data, so that the collector need not scan all data.
    Staged = [b'e', 3], Cluster, Nothing, Reconcile;
    /// No fields: `ErasureRecord`. Only the settings of group 0 count.
    Erasure = [b'e', 4], Cluster, Nothing, Reconcile;
    /// 0 for the walk, or 1 and a node id: `ReportRecord`. Group 0 only.
    Report = [b'e', 5], Cluster, Nothing, Leave;

    /// Data id: `LossRecord`.
    Loss = [b'@'], Group, Nothing, Reconcile;
    /// No fields: `GroupRecord`.
    Group = [b'A'], Group, Nothing, Reconcile;
    /// Bucket name: `DirectoryEntry`. Group 0 only.
    Directory = [b'B'], Group, Nothing, Reconcile;
    /// Data id: `DataRecord`, whether the data is held, staged, a shard or condemned.
    Data = [b'D'], Group, Nothing, Reconcile;
    /// No fields: `IdentitiesRecord`. Group 0 only.
    Identities = [b'F'], Group, Nothing, Reconcile;
    /// Number: `GarbageRecord`, oldest first.
    Garbage = [b'G'], Group, Nothing, Reconcile;
    /// Name: `IdentityRecord`. Group 0 only.
    Identity = [b'I'], Group, Nothing, Reconcile;
    /// Version, place: `IdentityChangeRecord`. Group 0 only.
    IdentityChange = [b'K'], Group, Nothing, Reconcile;
    /// Manifest id: `ManifestRecord`.
    Manifest = [b'M'], Group, Extents, Reconcile;
    /// Manifest id: its reference count, when that is above 1.
    References = [b'Q'], Group, Nothing, Reconcile;
    /// Manifest id: `DeltaCount` of a base.
    Deltas = [b'z', 0], Group, Nothing, Reconcile;
    /// Time, bucket id, upload id: the queue of completed uploads to forget. It expires by time, also after its bucket.
    CompletedUntil = [b'Y'], Group, Nothing, DropCompletedUploads;
    /// Account, job: `BatchJob`. Group 0 only.
    BatchJob = [b'b'], Group, Nothing, DropBatchJobs;
    /// Account, job: `BatchDefinition`. With a task after them: `BatchFailure`. Group 0 only.
    BatchDetail = [b'c'], Group, Nothing, DropBatchJobs;
    /// Due time, inverted priority, creation time, account, job: `BatchId`. Group 0 only.
    BatchQueue = [b'd'], Group, Nothing, DropBatchJobs;
    /// Owner: `AccountUsage` of an account with a quota.
    AccountUsage = [b'f'], Group, Nothing, Reconcile;
    /// Group id: `GroupEntry` of a further group. Group 0 only.
    GroupEntry = [b'g', 2], Group, Nothing, Reconcile;
    /// No fields: `GroupCount`. Group 0 only.
    GroupCount = [b'g', 3], Group, Nothing, Leave;
    /// Bucket name: `Assignment`. Group 0 only.
    Assignment = [b'g', 4], Group, Nothing, Reconcile;
    /// Account, job: `BatchWindow`. Not in group 0.
    BatchWindow = [b'g', 6], Group, Nothing, Leave;
    /// Job id: `JobRecord` of a job that is running or paused.
    Job = [b'j', 0], Group, Nothing, Reconcile;
    /// Job id: `JobRecord` of a job that is done or cancelled.
    EndedJob = [b'j', 1], Group, Nothing, Reconcile;
    /// Name of a key of the ring: `EnvelopeCount`.
    EnvelopeCount = [b'k'], Group, Nothing, Reconcile;
    /// No fields: when the group began to keep pasts.
    PastStart = [b't'], Group, Nothing, Leave;
    /// Target id: `TargetRecord`. Group 0 only.
    Target = [b'm', 0], Group, Nothing, Reconcile;
    /// Queue id, number: `MessageRecord`. Group 0 only.
    Message = [b'm', 1], Group, Nothing, Reconcile;
    /// Queue id, time, number: marks when a message becomes visible. Group 0 only.
    Visibility = [b'm', 2], Group, Nothing, Reconcile;
    /// Queue id: `QueueRecord` of a purged or deleted queue whose messages are left to sweep. Group 0 only.
    DroppedQueue = [b'm', 3], Group, Nothing, Reconcile;

    /// Bucket id, key, inverted sequence: `VersionRecord`.
    Version = [b'V'], Bucket(WithObject), Manifest, Reconcile;
    /// Bucket id, key: the sequence of the key's null version.
    Null = [b'N'], Bucket(WithObject), Nothing, Reconcile;
    /// Bucket id, key, inverted sequence: `TagsRecord` of a version that has tags.
    Tags = [b'O'], Bucket(WithObject), Nothing, Reconcile;
    /// Bucket id, key, inverted sequence: `AclRecord` of a version that has an ACL.
    Acl = [b'a'], Bucket(WithObject), Nothing, Reconcile;
    /// Bucket id, key, upload id: `UploadRecord` of a multipart upload in progress.
    Upload = [b'U'], Bucket(WithObject), Upload, Reconcile;
    /// Bucket id, upload id, page: `PartPage`.
    Parts = [b'P'], Bucket(WithObject), Parts, Reconcile;
    /// Bucket id, key, inverted sequence: `KeptRecord` of a removed version that a snapshot may show.
    Kept = [b'x'], Bucket(WithObject), Manifest, Reconcile;
    /// Bucket id, the sequence of a removal: the key of its kept row.
    KeptQueue = [b'o', 0], Bucket(WithObject), Nothing, Reconcile;

    // A purge takes these in this order. Replicas of released versions must agree with it, so add kinds only at the end.
    /// Bucket id, upload id: `CompletedRecord`.
    Completed = [b'X'], Bucket(InSteps), Nothing, DropCompletedUploads;
    /// Bucket id: `UsageHistory`.
    UsageHistory = [b'y'], Bucket(InSteps), Nothing, Leave;
    /// Bucket id, node number: a node of the live-key index.
    Live = [b'L'], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, kind: `SettingRecord`.
    Setting = [b'E'], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, then 0 and a top-level prefix, or 1 for all prefixes without a row: `Usage`.
    Usage = [b'Z'], Bucket(InSteps), Nothing, DropUsage;
    /// Bucket id, key, inverted sequence: `TraceRecord`.
    Trace = [b'p'], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id, sequence: `RemovalRecord`, oldest first.
    Removal = [b'q'], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id, inverted second: the last sequence in that second.
    Second = [b's'], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id, job: marks a running undo job.
    RunningUndo = [b'w', 0], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id, job, last key: `JournalPage`.
    UndoJournal = [b'v'], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id, job: `UndoJob`.
    UndoJob = [b'u'], Bucket(InSteps), Nothing, DropPast;
    /// Bucket id: `HistoryRecord`.
    History = [b'w', 1], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, key, version id: the sequence of an imported version, or of its trace, whose id does not carry it.
    ImportedId = [b'i', 0], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, the first microsecond of an hour: how many versions were imported with dates in it.
    ImportedHour = [b'i', 1], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, sequence: `ChangeRecord`.
    Change = [b'n', 0], Bucket(InSteps), Nothing, CloseFeed;
    /// Bucket id, name: `ReaderRecord`.
    Reader = [b'n', 1], Bucket(InSteps), Nothing, CloseFeed;
    /// Bucket id, target id: `DeliveryRecord`.
    Delivery = [b'n', 3], Bucket(InSteps), Nothing, DropDeliveries;
    /// Bucket id, target id: `DeliveryRules`.
    DeliveryRules = [b'n', 4], Bucket(InSteps), Nothing, DropDeliveries;
    /// Bucket id, name: `SnapshotRecord`.
    Snapshot = [b'o', 1], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, sequence, then a snapshot's name, or 0 and a fork's id: marks a sequence that must stay readable.
    Pin = [b'o', 2], Bucket(InSteps), Nothing, Reconcile;
    /// Bucket id, name: `ScheduleRecord`.
    Schedule = [b'o', 3], Bucket(InSteps), Nothing, Reconcile;

    /// Bucket id: `FeedRecord` of a bucket that has or had a change feed.
    Feed = [b'n', 2], Bucket(Last), Nothing, CloseFeed;
    /// Bucket id: `ForkRecord` of a fork.
    Fork = [b'o', 4], Bucket(Last), Nothing, Reconcile;
    /// Bucket id: `MirrorRecord` of a bucket that is or was a mirror.
    Mirror = [b'o', 5], Bucket(Last), Nothing, Reconcile;
    /// Bucket id: `SourceSettings` of a mirror.
    SourceSettings = [b'o', 6], Bucket(Last), Nothing, Leave;
    /// Bucket id: `RestoredRecord` of a bucket that came from a backup.
    Restored = [b'o', 7], Bucket(Last), Nothing, Leave;
    /// Bucket id: `ThinningRecord`.
    Thinning = [b'z', 1], Bucket(Last), Nothing, Reconcile;
    /// Bucket id: `OriginRecord` of an imported bucket.
    Origin = [b'i', 2], Bucket(Last), Nothing, Reconcile;
    /// Bucket id: `PastRecord`.
    Past = [b'r'], Bucket(Last), Nothing, DropPast;
    /// Bucket id: `LifecycleWalk`.
    LifecycleWalk = [b'l'], Bucket(Last), Nothing, DropUsage;
    /// Bucket id: `BucketRecord`.
    Bucket = [b'C'], Bucket(Last), Nothing, Reconcile;
}

impl RowKind {
    /// The kinds whose rows a query can wait for.
    pub const AWAITABLE: [RowKind; 2] = [RowKind::Change, RowKind::Message];

    /// The kinds that a purge deletes at this stage, in its order.
    pub(crate) fn purged(stage: Purge) -> impl Iterator<Item = RowKind> {
        RowKind::ALL.iter().copied().filter(move |kind| kind.owner() == Owner::Bucket(stage))
    }

    pub(crate) fn with_remedy(remedy: Remedy) -> impl Iterator<Item = RowKind> {
        RowKind::ALL.iter().copied().filter(move |kind| kind.remedy() == remedy)
    }
}
