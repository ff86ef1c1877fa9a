//! The values of rows, with their format versions; golden bytes are in `tests/formats.rs`.

mod access;
mod attachments;
mod batch;
mod bucket;
mod change;
mod cluster;
mod data;
mod delivery;
mod encryption;
mod erasure;
mod feed;
mod fork;
mod group;
mod groups;
mod identity;
mod import;
mod job;
mod lifecycle;
mod loss;
mod manifest;
mod mirror;
mod mirror_warnings;
mod mirrored;
mod nested;
mod past;
mod replication;
mod restored;
mod setting;
mod snapshot;
mod stripe;
mod target;
mod thin;
mod undo;
mod upload;
mod usage;
mod version;

pub use access::{AclRecord, VersionAccess, VersionState};
pub use attachments::{Attachments, TagsRecord};
pub use batch::{BatchDefinition, BatchFailure, BatchId, BatchJob, BatchProgress, BatchStatus, BatchWindow};
pub use bucket::{BucketPhase, BucketRecord, DirectoryEntry, DirectoryState};
pub use change::{Cause, ChangeRecord, ChangedVersion, Event, Requester, VersionEvent};
pub use cluster::{MovesRecord, NodeRecord, PlacementState, RepairRecord, TopologyRecord};
pub use data::{DataRecord, GarbageHold, GarbageItem, GarbageRecord};
pub use delivery::{DeliveryRecord, DeliveryRules, DeliveryState};
pub use encryption::{DataEncryption, Encryption, EnvelopeCount};
pub use erasure::{ErasureRecord, ReportRecord, ReportSource, ShardBan};
pub use feed::{FeedPhase, FeedRecord, Position, ReaderRecord, ReaderState};
pub use fork::ForkRecord;
pub use group::{GroupRecord, OutcomeHold};
pub use groups::{Assignment, GroupCount, GroupEntry, GroupPhase};
pub use identity::{IdentitiesRecord, IdentityChangeRecord, IdentityRecord};
pub use import::{Origin, OriginRecord};
pub use job::{JobFailure, JobId, JobRecord, JobSpec, JobState};
pub use lifecycle::LifecycleWalk;
pub use loss::{LossRecord, LossState, UnreadableRecord};
pub use manifest::{ManifestBody, ManifestRecord, PartSummary};
pub use mirror::{
    CopyCursor, Keeping, MirrorLink, MirrorRecord, MirrorSource, MirrorStage, MirrorSummary, Role,
    SourceSettings,
};
pub use mirror_warnings::{FormerSource, MirrorWarnings, SourceCheck};
pub use mirrored::{CopiedItem, CopyNext, MirroredChange, MirroredVersion, SourceState};
pub use past::{HistoryRecord, PastRecord, RemovalRecord, RemovedVersion, TraceRecord};
pub use replication::{Doubt, Failure, Failures, ReplicationProgress};
pub use restored::RestoredRecord;
pub use setting::{InitialSettings, SettingKind, SettingRecord};
pub use snapshot::{KeptRecord, Schedule, ScheduleRecord, SnapshotRecord, SnapshotSummary};
pub use stripe::{ShardRef, StripeRecord, Tally};
pub use target::{
    ExternalTarget, MessageRecord, QueueAttributes, QueueRecord, Receipt, TargetKind, TargetOptions,
    TargetRecord,
};
pub use thin::{Base, DeltaCount, Rewritten, Thin, ThinSetting, ThinningRecord};
pub use undo::{JournalEntry, JournalPage, UndoEffect, UndoGoal, UndoJob, UndoSpec, UndoState};
pub use upload::{CompletedRecord, PartPage, PartRecord, UploadChecksum, UploadRecord};
pub use usage::{AccountUsage, Amount, BucketUsage, BytesElsewhere, Usage, UsageHistory};
pub use version::{ObjectRecord, VersionBody, VersionRecord};

pub(crate) use attachments::{WithEncryption, are_tags, is_acl};
pub(crate) use nested::{AtLevelFive, Bare};
pub(crate) use stripe::code_bytes;
pub(crate) use version::version_id;

use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::FormatLevel;

/// A value that is stored in rows.
pub trait Record: Sized {
    /// What error messages call it.
    const NAME: &'static str;
    /// The format version that groups of each level hold.
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1; FormatLevel::ALL.len()];
    /// Writes all fields that the writer's level has.
    fn write(&self, w: &mut Writer);
    /// Reads all fields of the newest version.
    fn read(r: &mut Reader) -> Result<Self, Malformed>;
    /// Reads all fields of an older version.
    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Err(r.malformed())
    }

    /// The level whose format this value is written in, in a group of level `group`.
    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        group
    }

    /// The row's value in a group of this level.
    fn encode(&self, level: FormatLevel) -> Vec<u8> {
        self.written(level).finish()
    }

    /// The same, still in its writer.
    fn written(&self, level: FormatLevel) -> Writer {
        let level = self.format_level(level);
        let mut w = Writer::versioned_at(level, Self::VERSIONS[level as usize]);
        self.write(&mut w);
        w
    }

    /// The record that a row's value holds.
    fn decode(bytes: Bytes) -> Result<Self, Malformed> {
        let newest = Self::VERSIONS[FormatLevel::NEWEST as usize];
        let (mut r, version) = Reader::versioned(bytes, Self::NAME, newest)?;
        let record = if version == newest { Self::read(&mut r)? } else { Self::read_old(&mut r, version)? };
        r.finish()?;
        Ok(record)
    }
}

/// Implements [`Record`] for a type that has only one format version: its name in errors, then its fields as for `wire!`.
macro_rules! record {
    ($name:literal, $($shape:tt)+) => {
        wire! { @shape [$crate::records::Record, write, read, const NAME: &'static str = $name;] $($shape)+ }
    };
}
pub(crate) use record;

/// The codec of a [`Record`] whose first version is its `wire! { base … }`, and whose second adds the value of one `Option`.
/// Its [`format_level`](Record::format_level) must choose the second version exactly if that field is set.
macro_rules! trailing_field {
    ($field:ident) => {
        fn write(&self, w: &mut $crate::codec::Writer) {
            self.write_base(w);
            if let Some(value) = &self.$field {
                w.put(value);
            }
        }

        fn read(r: &mut $crate::codec::Reader) -> Result<Self, $crate::codec::Malformed> {
            let base = Self::read_base(r)?;
            Ok(Self { $field: Some(r.get()?), ..base })
        }

        fn read_old(r: &mut $crate::codec::Reader, _version: u8) -> Result<Self, $crate::codec::Malformed> {
            Self::read_base(r)
        }
    };
}
use trailing_field;
