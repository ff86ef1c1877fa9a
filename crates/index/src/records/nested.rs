//! How records are written inside commands, answers and other records.

use super::*;
use crate::codec::{Encoding as _, encoding, wire};

/// Implements `Wire` for records, by their usual encoding.
macro_rules! nested {
    ($by:ident: $($record:ident),+) => {
        wire! { $($record: |record, w| $by::write(record, w), |r| $by::read(r);)+ }
    };
}

encoding! {
    /// A record as its row holds it at the writer's level, so that it can gain fields.
    Versioned<T: Record> for T: |record, w| w.bytes(&record.encode(w.level())), |r| T::decode(r.bytes()?)
}
nested! { Versioned:
    Assignment, BatchWindow, ChangeRecord, DeliveryRecord, DeliveryRules, DirectoryEntry, ErasureRecord,
    ForkRecord, GroupCount, GroupEntry, JobRecord, ManifestRecord, MessageRecord, MirrorRecord, NodeRecord,
    OriginRecord, PartPage, PlacementState, QueueRecord, ReaderRecord, ReportRecord, RestoredRecord,
    ScheduleRecord, SnapshotRecord, StripeRecord, TargetRecord, ThinningRecord, UploadRecord, VersionRecord
}

encoding! {
    /// A record's fields without a format version. Such a record can never gain a field.
    Bare<T: Record> for T: |record, w| record.write(w), |r| T::read(r)
}
nested! { Bare:
    AccountUsage, BatchDefinition, BatchFailure, BatchId, BatchJob, HistoryRecord, JournalPage, LifecycleWalk,
    PastRecord, Tally, UndoJob, Usage, UsageHistory
}

encoding! {
    /// A record as its row holds it at level 5. Commands are written for readers of every level, which would drop
    /// its newer fields.
    AtLevelFive<T: Record> for T: |record, w| w.bytes(&record.encode(FormatLevel::Five)), |r| T::decode(r.bytes()?)
}
