//! What the state machine can be asked. Every answer is computed from one consistent view of the rows.
//!
//! A new query is a struct with its `query!` and [`QuerySpec`] in its family's file, and its name in the list below.

mod batch;
mod buckets;
mod clock;
mod cluster;
mod current;
mod deliveries;
mod erasure;
mod feed;
mod garbage;
mod grouped;
mod groups;
mod identities;
mod import;
mod jobs;
mod lifecycle;
mod losses;
mod mirrors;
mod past;
mod restored;
mod snapshots;
mod spec;
mod targets;
mod thin;
mod undo;
mod uploads;
mod usage;
mod versions;

pub use crate::codec::Wire;
pub use crate::feed::PositionError;
pub use crate::records::{Amount, NodeRecord, PlacementState, SettingKind, Usage};
pub use batch::*;
pub use buckets::*;
pub use clock::{GetGroupClock, ListFutureBuckets};
pub use cluster::*;
pub use current::*;
pub use deliveries::{
    DeliveryPage, DeliveryStatus, DestinationStatus, GetReplication, ListDeliveries, ReadDelivery,
};
pub use erasure::*;
pub use feed::{ChangePage, FeedStatus, GetFeed, ListFeeds, ReadChanges, ReaderStatus};
pub use garbage::*;
pub use grouped::KeyFilter;
pub use groups::*;
pub use identities::*;
pub use import::{CountChanges, GetOrigin, LocateVersion};
pub use jobs::{GetJob, ListJobs};
pub use lifecycle::*;
pub use losses::*;
pub use mirrors::*;
pub use past::*;
pub use restored::{GetRestored, ListPausedByRestore};
pub use snapshots::*;
pub use spec::{QueryHeader, QuerySpec, TypedQuery};
pub use targets::{CountInFlight, GetMessages, GetTarget, HasDroppedQueues, ListTargets, PeekQueue};
pub use thin::*;
pub use undo::*;
pub use uploads::*;
pub use usage::*;
pub use versions::*;

spec::queries! {
    GetVersion, ListVersions, ListCurrent,
    GetDirectoryEntry, ListDirectory, GetBucket, GetBucketSetting, ListUnfinished,
    ListUploads, ListUploadParts, GetCompletedUpload,
    ListGarbage, ListGarbageAfter, FindUnheld, GetGarbageSpan, CountReferences,
    GetTopology, GetMoves, ListRepairs, ListDeletions, GetGroupSummary, GetGroupClock, ListFutureBuckets, CountEnvelopes,
    GetIdentityChanges, ListIdentities,
    GetUsage, ListUsages, GetUsageHistory, GetAccountUsage,
    ListLifecycleBuckets,
    ResolveMoment, GetPastVersion, ListPast, ListDifferences, ListRecoverable,
    ListUndoJobs, GetNextBatch, ListSkippedKeys, GetHistory, GetSequences, ListHolds, ListRunningUndos,
    GetBatchJob, ListBatchJobs, ListDueBatchJobs, ListBatchFailures,
    ListJobs, GetJob,
    GetRestored, ListPausedByRestore,
    GetOrigin, LocateVersion, CountChanges,
    ReadChanges, GetFeed, ListFeeds,
    ReadDelivery, ListDeliveries, GetReplication,
    GetTarget, ListTargets, PeekQueue, CountInFlight, GetMessages, HasDroppedQueues,
    ListSnapshots, CountExclusive, ListKept, GetStoredVersion, SurveySnapshots, PlanErase, PlanRelease,
    GetMirror, ListMirrors, GetSourceHead, CopyForMirror, ReadForMirror,
    GetLoss, ListUnreadable,
    GetThinning, ListThinning, ListBases, ListForms,
    GetStripes, ListStripes, FindStripes, ListStaged, GetErasure, GetErasureStatus,
    GetGroups, GetAssignment, ListAssignments, GetGroupLoad, ListAccountQuotas, GetBatchWindow,
}
