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
mod lock;
mod loss;
mod manifest;
mod mirror;
mod mirror_warnings;
mod mirrored;
mod past;
mod replication;
mod restored;
mod setting;
mod snapshot;
mod stripe;
mod target;
pub(crate) mod undo;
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
pub use group::GroupRecord;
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
    ExternalTarget, MessageRecord, QueueAttributes, QueueRecord, Receipt, TargetKind, TargetRecord,
};
pub use undo::{JournalEntry, JournalPage, UndoEffect, UndoGoal, UndoJob, UndoSpec, UndoState};
pub use upload::{CompletedRecord, PartPage, PartRecord, UploadChecksum, UploadRecord};
pub use usage::{AccountUsage, Amount, BucketUsage, BytesElsewhere, Usage, UsageHistory};
pub use version::{ObjectRecord, VersionBody, VersionRecord};

pub(crate) use attachments::{are_tags, is_acl};
pub(crate) use bucket::{read_mfa_delete, read_versioning, versioning_number, write_mfa_delete};
pub(crate) use cluster::{
    node_state_number, read_fence, read_node_info, read_node_state, read_nodes, read_settings, write_fence,
    write_node_info, write_nodes, write_settings,
};
pub(crate) use encryption::{read_envelope, write_envelope};
pub(crate) use erasure::{
    read_duration, read_erasure_mode, read_figures, write_duration, write_erasure_mode, write_figures,
};
pub(crate) use lock::{
    read_bucket_lock, read_default_retention, read_legal_hold, read_retention, read_version_lock,
    write_bucket_lock, write_default_retention, write_legal_hold, write_retention, write_version_lock,
};
pub(crate) use mirror::{read_ancestors, write_ancestors};
pub(crate) use setting::{read_initial_settings, write_initial_settings};
pub(crate) use snapshot::read_snapshot_name;
pub(crate) use stripe::{code_bytes, read_blob, read_code, write_blob, write_code};
pub(crate) use upload::{read_upload_checksum, write_upload_checksum};
pub(crate) use version::{read_version_id, version_id, write_version_id};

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
        let level = self.format_level(level);
        let mut w = Writer::versioned_at(level, Self::VERSIONS[level as usize]);
        self.write(&mut w);
        w.finish()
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
