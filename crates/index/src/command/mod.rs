//! What the state machine can be told to do.
//!
//! A command carries everything that is not determined by the rows: times, ids and entropy are chosen before it
//! is proposed. Its encoding is what the Raft log stores, so it is versioned like every stored format.

mod batch;
mod buckets;
mod clock;
mod cluster;
mod data;
mod deliveries;
mod encryption;
mod erasure;
mod family;
mod feed;
mod fields;
mod forks;
mod groups;
mod guards;
mod identities;
mod import;
mod jobs;
mod lifecycle;
mod mirrors;
mod objects;
mod removal;
mod snapshots;
mod stripes;
mod targets;
mod thin;
mod undo;
mod undo_jobs;
mod uploads;
mod usage;
mod values;
mod versions;

use crate::apply::{Applied, Context};
use crate::codec::{Malformed, Reader, Writer};
pub use batch::{BatchChange, BatchCommand, ChangeBatchJob, CreateBatchJob};
pub use buckets::{
    ActivateBucket, BucketCommand, CreateBucket, OpenBucket, PurgeBucket, PutBucketLock, PutBucketSetting,
    PutVersioning, RemoveBucket, SealBucket,
};
use bytes::{Bytes, BytesMut};
pub use clock::AdjustTime;
pub use cluster::{
    ClusterCommand, CreatePlacement, MovePlacement, PlacementProgress, RaiseLevel, RegisterNode,
    SetClusterSettings, SetNodeState, SplitPlacement,
};
pub use data::{
    Condemn, DataCommand, DeferDeletions, Discard, ForgetDeletions, ForgetRepairs, HoldGarbage, Reclaim,
    ReclaimSteps, RecordLoss, ReleaseGarbage, RenewGarbageHold, Repaired,
};
pub use deliveries::{
    ChangeDelivery, CopyReport, DeliveryChange, DeliveryCommand, DeliveryReport, PutNotifications,
    PutReplication, ReplicationRules, ScanStep,
};
pub use encryption::{EncryptVersion, EncryptionCommand, EnvelopeHolder, NewEnvelope, Rewrap};
pub use erasure::{BanShards, PutReport, SetErasure};
use esker_types::{DataId, FormatLevel, RequestId, Timestamp};
pub use feed::{ChangeReader, FeedCommand, LeaseFeed, ReaderChange, TrimFeed};
use fields::{Extensible, Fields};
pub use forks::{DiscardFork, ForkCommand, ShareVersions, SharedVersion, StartFork};
pub use groups::{AssignBucket, ChangeGroup, GroupChange, GroupChoice, SetGroupCount};
pub use guards::{Guard, Guarded, SeenVersion};
pub use identities::{ChangeIdentities, IdentityCommand};
pub use import::{FinishFilling, ImportCommand, UploadedObject, VersionContent, WriteVersion};
pub use jobs::{ChangeJob, JobCommand, JobStep, StartJob, StepEnd};
pub use lifecycle::{LifecycleCommand, PutLifecycleWalk};
pub use mirrors::{
    AdvanceMirror, ChangeMirror, Handover, MirrorChange, MirrorCommand, MirrorStep, StartMirror,
};
pub use objects::{CopyObject, DeleteObject, ObjectCommand, PutObject};
pub use removal::{Expected, ExpireObjects, KeyRemovals, RemoveVersions, VersionRemoval};
pub use snapshots::{ChangeSnapshots, ReleaseKept, ReleasePlanned, SnapshotChange, SnapshotCommand};
use std::ops::Range;
pub use stripes::{
    DiscardStaged, DropStripes, ErasureCommand, NewStripes, SetStripes, StageStripes, StripeChange,
};
pub use targets::{ChangeQueue, ChangeTarget, QueueChange, SweepQueues, TargetChange, TargetCommand};
pub use thin::{ChangeThinning, NewBase, NewForm, RewriteVersions, ThinCommand, ThinningChange};
pub use undo::{UndoKeys, UndoneKey};
pub use undo_jobs::{PutHistory, SetUndoState, StartUndo, UndoBatch, UndoCommand};
pub use uploads::{AbortUpload, CompleteUpload, CreateUpload, PutPart, UploadCommand};
pub use usage::{CountUsage, PutAccountQuota, PutBucketQuota, QuotaShare, SampleUsage, ShareQuotas};
pub use values::{
    CompletePart, CopyCondition, Governance, NewData, NewObject, PlannedMove, ReclaimStep, StoredData,
    TaggingDirective, Target,
};
pub use versions::{PutAcl, PutLegalHold, PutRetention, PutTags, VersionCommand};

pub use crate::records::{Attachments, InitialSettings, Origin};

/// A command and what makes its application exact: applied in time or never, and at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// Chosen by whoever wants the command done; the same in every retry.
    pub request: RequestId,
    /// The command is refused when the group's logical time is past this. At most
    /// [`Command::LIFETIME_MILLIS_MAX`] after the time when it was made.
    pub deadline: Timestamp,
    /// The leader's clock when it proposed the command, in whole milliseconds.
    pub proposed_at: Timestamp,
    /// What to do.
    pub body: CommandBody,
}

impl Command {
    /// Longest time between a command's making and its deadline. Garbage waits longer than this.
    pub const LIFETIME_MILLIS_MAX: u64 = 60_000;
}

/// What to do, by what it is about. Every kind of command becomes one by `into`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandBody {
    /// Buckets.
    Bucket(BucketCommand),
    /// Objects.
    Object(ObjectCommand),
    /// Undo jobs.
    Undo(UndoCommand),
    /// Multipart uploads.
    Upload(UploadCommand),
    /// Stored data.
    Data(DataCommand),
    /// The encryption of what is stored already.
    Encryption(EncryptionCommand),
    /// Batch jobs.
    Batch(BatchCommand),
    /// About stored jobs.
    Job(JobCommand),
    /// Nodes, settings and placement.
    Cluster(ClusterCommand),
    /// Accounts, users, policies and keys.
    Identity(IdentityCommand),
    /// Versions that are there.
    Version(VersionCommand),
    /// Lifecycle rules.
    Lifecycle(LifecycleCommand),
    /// Erasure coding.
    Erasure(ErasureCommand),
    /// Filling buckets.
    Import(ImportCommand),
    /// Change feeds.
    Feed(FeedCommand),
    /// Notifications and their deliveries.
    Delivery(DeliveryCommand),
    /// Targets and queues.
    Target(TargetCommand),
    /// Snapshots and kept versions.
    Snapshot(SnapshotCommand),
    /// Forks.
    Fork(ForkCommand),
    /// Mirrors.
    Mirror(MirrorCommand),
    /// Thin versions.
    Thin(ThinCommand),
    /// Any other, with guards. See [`CommandBody::with`].
    Guarded(Guarded),
}

/// Does the same with a command of any family.
macro_rules! each_family {
    ($body:expr, $command:ident => $value:expr, $guarded:pat => $of_guarded:expr) => {
        match $body {
            CommandBody::Bucket($command) => $value,
            CommandBody::Object($command) => $value,
            CommandBody::Undo($command) => $value,
            CommandBody::Upload($command) => $value,
            CommandBody::Data($command) => $value,
            CommandBody::Encryption($command) => $value,
            CommandBody::Batch($command) => $value,
            CommandBody::Job($command) => $value,
            CommandBody::Cluster($command) => $value,
            CommandBody::Identity($command) => $value,
            CommandBody::Version($command) => $value,
            CommandBody::Lifecycle($command) => $value,
            CommandBody::Erasure($command) => $value,
            CommandBody::Import($command) => $value,
            CommandBody::Feed($command) => $value,
            CommandBody::Delivery($command) => $value,
            CommandBody::Target($command) => $value,
            CommandBody::Snapshot($command) => $value,
            CommandBody::Fork($command) => $value,
            CommandBody::Mirror($command) => $value,
            CommandBody::Thin($command) => $value,
            CommandBody::Guarded($guarded) => $of_guarded,
        }
    };
}

impl CommandBody {
    /// Most data ids that one command settles.
    pub const DATA_IDS_MAX: usize = 500;
    /// Most shards that one command adds and removes, together (erasure 9).
    pub const SHARDS_MAX: usize = 128;
    /// Most staged data ids that one command discards.
    pub const STAGED_MAX: usize = 128;
    /// Most garbage entries that one command reclaims.
    pub const RECLAIM_STEPS_MAX: usize = 100;
    /// Most placement groups that one command creates or moves.
    pub const PLACEMENTS_MAX: usize = 512;
    /// Most nodes that a cluster has at a time, the removed ones not counted.
    pub const NODES_MAX: usize = 256;
    /// Most nodes of a placement group, of the present and of the next ones each.
    pub const REPLICAS_MAX: usize = 16;
    /// Most versions that one command removes, and most keys that one expires.
    pub const REMOVALS_MAX: usize = 100;
    /// How many of those a proposer puts into one command, so that it stays below 1,000 rows in the worst case.
    pub const REMOVALS_PROPOSED_MAX: usize = 36;
    /// Most versions that one command names as those which are retained.
    pub const RETAINED_MAX: usize = 1_000;
    /// Longest value of a bucket's setting, in bytes.
    pub const SETTING_BYTES_MAX: usize = 1 << 20;
    /// Most identities that one command changes.
    pub const IDENTITY_CHANGES_MAX: usize = 200;
    /// Longest name of an identity, in bytes.
    pub const IDENTITY_NAME_BYTES_MAX: usize = 512;
    /// Longest value of an identity, in bytes.
    pub const IDENTITY_BYTES_MAX: usize = 128 << 10;
    /// Longest address, zone or host of a node, in bytes.
    pub const NODE_TEXT_BYTES_MAX: usize = 256;

    /// Whether the index grows by it as far as a client decides, so that a nearly full disk refuses it.
    pub fn adds_data(&self) -> bool {
        each_family!(self, command => command.adds_data(), guarded => guarded.adds_data())
    }

    /// How many objects, versions or uploads it deletes at most.
    pub fn deletions(&self) -> usize {
        match self.unguarded() {
            CommandBody::Object(ObjectCommand::DeleteObject(_))
            | CommandBody::Upload(UploadCommand::AbortUpload(_)) => 1,
            CommandBody::Version(VersionCommand::RemoveVersions(command)) => {
                command.keys.iter().map(|key| key.versions.len()).sum()
            }
            CommandBody::Version(VersionCommand::ExpireObjects(command)) => command.objects.len(),
            _ => 0,
        }
    }

    /// The lowest level of a group that takes it: a replica of an earlier release could not read it in the log.
    pub fn level(&self) -> FormatLevel {
        let level = each_family!(self, command => command.level(), guarded => guarded.level());
        if self.fields().is_empty() && !self.has_foreign_values() {
            level
        } else {
            level.max(FormatLevel::Five)
        }
    }

    /// Stored data that is garbage if the command is refused, with its length in bytes.
    pub(crate) fn new_data(&self) -> Vec<(DataId, u64)> {
        each_family!(self, command => command.new_data(), _guarded => self.unguarded().new_data())
    }

    pub(crate) fn apply(&self, context: &mut Context<'_>) -> Applied {
        each_family!(self, command => command.apply(context), guarded => guarded.apply(context))
    }

    fn write(&self, w: &mut Writer) {
        self.fields().write(w);
        each_family!(self, command => command.write(w), guarded => guarded.write(w));
    }

    /// The command that begins with this number, which is not a guard's.
    fn read_unguarded(r: &mut Reader, number: u8) -> Result<CommandBody, Malformed> {
        Fields::read(r, number, CommandBody::read_payload)
    }

    fn read_payload(r: &mut Reader, number: u8) -> Result<CommandBody, Malformed> {
        let families = [
            BucketCommand::read,
            ObjectCommand::read,
            UndoCommand::read,
            UploadCommand::read,
            DataCommand::read,
            EncryptionCommand::read,
            ClusterCommand::read,
            IdentityCommand::read,
            VersionCommand::read,
            LifecycleCommand::read,
            BatchCommand::read,
            JobCommand::read,
            ErasureCommand::read,
            ImportCommand::read,
            FeedCommand::read,
            DeliveryCommand::read,
            TargetCommand::read,
            SnapshotCommand::read,
            ForkCommand::read,
            MirrorCommand::read,
            ThinCommand::read,
        ];
        for read in families {
            if let Some(command) = read(r, number)? {
                return Ok(command);
            }
        }
        Err(r.malformed())
    }
}

impl Extensible for CommandBody {
    fn fields(&self) -> Fields {
        // The fields of a guarded command follow its guards.
        each_family!(self, command => command.fields(), _ => Fields::default())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        each_family!(self, command => command.read_field(tag, r), _ => Err(r.malformed()))
    }
}

const VERSION: u8 = 1;
/// Where an encoded command has its `proposed_at`: behind the version, the request's id and the deadline.
const PROPOSED_AT: Range<usize> = 25..33;

impl Command {
    /// The bytes that the log stores.
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::versioned(VERSION);
        w.raw(self.request.as_bytes()).time(self.deadline).time(self.proposed_at);
        self.body.write(&mut w);
        w.finish().into()
    }

    /// The same encoded command with another `proposed_at`. Copies nothing if nobody else has the bytes.
    ///
    /// # Panics
    /// If `bytes` are no encoded command.
    pub fn date(bytes: Bytes, proposed_at: Timestamp) -> Bytes {
        let mut bytes = BytesMut::from(bytes);
        bytes[PROPOSED_AT].copy_from_slice(&proposed_at.0.to_be_bytes());
        bytes.freeze()
    }

    /// Reads what [`Command::encode`] wrote.
    pub fn decode(bytes: Bytes) -> Result<Command, Malformed> {
        let (mut r, _) = Reader::versioned(bytes, "command", VERSION)?;
        let command = Command {
            request: RequestId::from_bytes(r.array()?),
            deadline: r.time()?,
            proposed_at: r.time()?,
            body: Guarded::read(&mut r)?,
        };
        r.finish()?;
        Ok(command)
    }
}
