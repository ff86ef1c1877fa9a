//! Guards on a command: conditions that must still hold when it is applied, and facts about its sender or its leader.
//!
//! Each guard is encoded as its number and its fields, ahead of the command and in the order of evaluation. Levels 3 and 4
//! released the same bytes as commands that wrap others, so one encoding serves all levels.

use super::{BucketCommand, CommandBody, JobStep, ObjectCommand, Target, UploadCommand};
use crate::apply::past::Traces;
use crate::apply::{Applied, Context, MfaCode, Removals, batch, jobs, or_refuse, refuse};
use crate::codec::{Malformed, Reader, Wire, Writer, wire};
use crate::outcome::Refusal;
use crate::records::{BatchId, BucketPhase, Requester, VersionState};
use crate::store::state_of;
use esker_types::{BucketId, FormatLevel, VersionId};
use std::sync::Arc;

/// A condition or a mode of a command. Add one with [`CommandBody::with`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Guard {
    /// The leader's disk is below its reserve: removed versions leave no traces, so that deleting frees space (undo 3).
    /// Replicas can't look at their own disks while they apply, or their rows would differ.
    WithoutTraces,
    /// Settles a task of an active batch job in the same commit. If the command is refused, the task stays open.
    BatchTask {
        /// The job.
        id: BatchId,
        /// The task's number.
        task: u64,
    },
    /// A stored job is running and has this revision. Its progress commits with the command, unless that is refused.
    Job(JobStep),
    /// The command is an import's: `BucketNotFilling` unless its bucket is filling. Locks, MFA delete and quotas don't bind it,
    /// and its removals leave no traces. Only for the commands of imports, a bucket's configuration, tags, retention, legal
    /// holds, removals by id, and uploads except for their completion (import 35).
    Filler,
    /// The command stages data for a mirror: `NotAMirror` unless its bucket is one. Quotas and the size limit of parts don't bind
    /// it. Only for uploads, except for their completion.
    Mirroring,
    /// The versions whose tags, owner or ACL allowed the command are unchanged. At most [`Guard::VERSIONS_MAX`].
    IfUnchanged(Vec<SeenVersion>),
    /// The bucket's configuration is unchanged, so that a deleted lifecycle rule removes nothing more, and a changed policy
    /// stops a write that a cached one allowed. Only for commands on versions and uploads, and from level 5 on for `PutObject`.
    AsConfigured {
        /// The incarnation.
        bucket: BucketId,
        /// How often its configuration had been changed.
        settings: u64,
    },
    /// The command removes no version: by its id, by a plain delete while versioning is off, or by replacing the version
    /// `null`. Only for commands on objects and uploads.
    KeepVersions,
    /// The proposer has verified the sender's MFA code and used it up.
    MfaVerified,
    /// Who asked for the command, for the change feed (changes 1).
    Requester(Requester),
}
wire! { enum Guard {
    WITHOUT_TRACES => WithoutTraces,
    BATCH_TASK => BatchTask { id, task },
    JOB => Job(step),
    FILLER => Filler,
    MIRRORING => Mirroring,
    IF_UNCHANGED => IfUnchanged(versions),
    AS_CONFIGURED => AsConfigured { bucket, settings },
    KEEP_VERSIONS => KeepVersions,
    MFA_VERIFIED => MfaVerified,
    REQUESTER => Requester(requester),
} }

// Guards and commands share one space of numbers.
const WITHOUT_TRACES: u8 = 124;
const BATCH_TASK: u8 = 142;
const JOB: u8 = 212;
const FILLER: u8 = 230;
const MIRRORING: u8 = 193;
const IF_UNCHANGED: u8 = 63;
const AS_CONFIGURED: u8 = 62;
const KEEP_VERSIONS: u8 = 60;
const MFA_VERIFIED: u8 = 61;
const REQUESTER: u8 = 240;

/// The order of evaluation, and so the precedence of refusals. A new guard may go anywhere, but these never swap.
const ORDER: &[u8] = &[
    WITHOUT_TRACES,
    BATCH_TASK,
    JOB,
    FILLER,
    MIRRORING,
    IF_UNCHANGED,
    AS_CONFIGURED,
    KEEP_VERSIONS,
    MFA_VERIFIED,
    REQUESTER,
];

impl Guard {
    /// Most versions that a command can depend on.
    pub const VERSIONS_MAX: usize = 8;

    /// Its number, and the level that introduced it.
    fn format(&self) -> (u8, FormatLevel) {
        match self {
            Guard::WithoutTraces => (WITHOUT_TRACES, FormatLevel::Four),
            Guard::BatchTask { .. } => (BATCH_TASK, FormatLevel::Four),
            Guard::Job(_) => (JOB, FormatLevel::Five),
            Guard::Filler => (FILLER, FormatLevel::Five),
            Guard::Mirroring => (MIRRORING, FormatLevel::Five),
            Guard::IfUnchanged(_) => (IF_UNCHANGED, FormatLevel::Three),
            Guard::AsConfigured { .. } => (AS_CONFIGURED, FormatLevel::Three),
            Guard::KeepVersions => (KEEP_VERSIONS, FormatLevel::Three),
            Guard::MfaVerified => (MFA_VERIFIED, FormatLevel::Three),
            Guard::Requester(_) => (REQUESTER, FormatLevel::Five),
        }
    }

    fn place(&self) -> usize {
        ORDER.iter().position(|number| *number == self.format().0).expect("every guard is in the order")
    }
}

/// Evaluates the guards in order, and then applies the command.
fn apply(context: &mut Context<'_>, guards: &[Guard], command: &CommandBody) -> Applied {
    let Some((guard, rest)) = guards.split_first() else { return command.apply(context) };
    let next = |context: &mut Context<'_>| apply(context, rest, command);
    match guard {
        Guard::WithoutTraces => context.traces = Traces::Omitted,
        // The task's progress would overwrite what such a command did to its job.
        Guard::BatchTask { .. } if matches!(command, CommandBody::Batch(_)) => refuse!(Refusal::Malformed),
        Guard::BatchTask { id, task } => return batch::task(context, *id, *task, next),
        // As for a task. Purging a bucket changes jobs, too.
        Guard::Job(_)
            if matches!(command, CommandBody::Job(_) | CommandBody::Bucket(_))
                && !rest.contains(&Guard::Filler) =>
        {
            refuse!(Refusal::Malformed)
        }
        Guard::Job(step) => return jobs::step(context, step, next),
        Guard::Filler if !command.serves_import() => refuse!(Refusal::Malformed),
        Guard::Filler => context.phase = BucketPhase::Filling,
        Guard::Mirroring => match command {
            CommandBody::Upload(
                UploadCommand::CreateUpload(_) | UploadCommand::PutPart(_) | UploadCommand::AbortUpload(_),
            ) => {
                context.is_mirroring = true;
            }
            _ => refuse!(Refusal::Malformed),
        },
        Guard::IfUnchanged(versions) if versions.len() > Guard::VERSIONS_MAX => refuse!(Refusal::Malformed),
        Guard::IfUnchanged(versions) => {
            for SeenVersion { target, version, state } in versions {
                if state_of(context.rows, target.bucket, &target.key, version.as_ref())? != *state {
                    refuse!(Refusal::VersionMoved);
                }
            }
        }
        Guard::AsConfigured { bucket, settings } => {
            let bucket = or_refuse!(context.bucket(*bucket)?);
            if bucket.settings != *settings {
                refuse!(Refusal::PreconditionFailed);
            }
            let may_be_guarded = match command {
                CommandBody::Upload(_) | CommandBody::Version(_) => true,
                CommandBody::Object(ObjectCommand::PutObject(_)) => context.group.level >= FormatLevel::Five,
                _ => false,
            };
            if !may_be_guarded {
                refuse!(Refusal::Malformed);
            }
        }
        Guard::KeepVersions => match command {
            CommandBody::Object(_) | CommandBody::Upload(_) => context.removals = Removals::Refused,
            _ => refuse!(Refusal::Malformed),
        },
        Guard::MfaVerified => context.mfa_code = MfaCode::Given,
        Guard::Requester(requester) if !requester.is_bounded() => refuse!(Refusal::Malformed),
        Guard::Requester(_) => {}
    }
    next(context)
}

/// A command with at least one guard. Clones share it, since every attempt to propose it takes one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guarded(Arc<Parts>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Parts {
    /// In the order of evaluation, one of each kind at most.
    guards: Vec<Guard>,
    /// Never `Guarded` itself.
    command: CommandBody,
}

impl CommandBody {
    /// The command with one more guard. The order of calls does not matter, except within the list of `IfUnchanged`.
    ///
    /// # Panics
    /// If it has a different guard of the same kind already, unless that is `IfUnchanged`.
    #[must_use]
    pub fn with(self, guard: Guard) -> CommandBody {
        if matches!(&guard, Guard::IfUnchanged(versions) if versions.is_empty()) {
            return self;
        }
        let mut parts = match self {
            CommandBody::Guarded(Guarded(parts)) => parts,
            command => Arc::new(Parts { guards: Vec::new(), command }),
        };
        let guards = &mut Arc::make_mut(&mut parts).guards;
        match guards.binary_search_by_key(&guard.place(), Guard::place) {
            Err(at) => guards.insert(at, guard),
            Ok(at) => match (&mut guards[at], guard) {
                (Guard::IfUnchanged(versions), Guard::IfUnchanged(more)) => versions.extend(more),
                (first, second) => assert_eq!(*first, second, "a command has one guard of each kind"),
            },
        }
        // No code permits a removal that `KeepVersions` refuses, and released nodes can't read both.
        if guards.contains(&Guard::KeepVersions) {
            guards.retain(|guard| *guard != Guard::MfaVerified);
        }
        CommandBody::Guarded(Guarded(parts))
    }

    /// Its guards, in the order of evaluation.
    pub fn guards(&self) -> &[Guard] {
        match self {
            CommandBody::Guarded(guarded) => &guarded.0.guards,
            _ => &[],
        }
    }

    /// The command without its guards.
    pub fn unguarded(&self) -> &CommandBody {
        match self {
            CommandBody::Guarded(guarded) => &guarded.0.command,
            command => command,
        }
    }
}

impl Guarded {
    /// Reads any guards and the command after them.
    pub(super) fn read(r: &mut Reader) -> Result<CommandBody, Malformed> {
        let mut guards = Vec::<Guard>::new();
        while ORDER.contains(&r.peek()?) {
            let guard: Guard = r.get()?;
            let is_redundant = guard == Guard::MfaVerified && guards.contains(&Guard::KeepVersions);
            if is_redundant || guards.last().is_some_and(|last| last.place() >= guard.place()) {
                return Err(r.malformed());
            }
            guards.push(guard);
        }
        let number = r.u8()?;
        let command = CommandBody::read_unguarded(r, number)?;
        if guards.is_empty() {
            return Ok(command);
        }
        Ok(CommandBody::Guarded(Guarded(Arc::new(Parts { guards, command }))))
    }

    pub(super) fn write(&self, w: &mut Writer) {
        self.0.guards.iter().for_each(|guard| guard.write_to(w));
        self.0.command.write(w);
    }

    pub(super) fn apply(&self, context: &mut Context<'_>) -> Applied {
        apply(context, &self.0.guards, &self.0.command)
    }

    pub(super) fn adds_data(&self) -> bool {
        self.0.command.adds_data()
            || self.0.guards.iter().any(|guard| matches!(guard, Guard::BatchTask { .. }))
    }

    pub(super) fn level(&self) -> FormatLevel {
        let levels = self.0.guards.iter().map(|guard| guard.format().1);
        let combined = if self.has_released_nesting() { FormatLevel::One } else { FormatLevel::Five };
        levels.fold(self.0.command.level().max(combined), FormatLevel::max)
    }

    /// Whether nodes below level 5 can read it: their wrapping commands nest only in some ways.
    fn has_released_nesting(&self) -> bool {
        use {BucketCommand::PutVersioning, ObjectCommand::DeleteObject};
        match (self.0.guards.as_slice(), &self.0.command) {
            (guards, CommandBody::Batch(_)) => guards == [Guard::WithoutTraces],
            ([.., Guard::AsConfigured { .. }, _], _) => false,
            ([.., Guard::MfaVerified], command) => {
                matches!(
                    command,
                    CommandBody::Object(DeleteObject(_)) | CommandBody::Bucket(PutVersioning(_))
                )
            }
            _ => true,
        }
    }
}

/// What a request named, and what was there when it was allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenVersion {
    /// Where.
    pub target: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// What was there; none if nothing was.
    pub state: Option<VersionState>,
}
wire! { SeenVersion { target, version, state } }
