//! Gives a command the guards that its authorization depends on, so that the index checks them when it applies it.

use super::{Allowed, Sender};
use esker_access::{Operation as Row, Removal};
use esker_index::command::{
    CommandBody, CopyObject, Guard, ObjectCommand, Target, UploadCommand, VersionCommand,
};
use esker_index::records::{BatchId, Cause, Requester};
use esker_types::{FormatLevel, GroupId, VersionId};

/// Marks a request as a job's task. It travels in the request's extensions, which no client can set.
#[derive(Clone, Copy)]
pub struct Task {
    /// The job.
    pub job: BatchId,
    /// The number of the task in the job.
    pub number: u64,
}

impl Allowed<'_> {
    /// A write as the request may do it.
    pub fn guarded(&self, command: CommandBody) -> CommandBody {
        self.guarded_by(self.removal, command)
    }

    /// A write by somebody who may perhaps only add versions, and never remove one for good, and whom the versions that it is
    /// about may have to let in. `apply` checks both, since nobody knows before what will be the case then.
    pub fn guarded_by(&self, removal: Removal, command: CommandBody) -> CommandBody {
        let seen = self.seen(&named(&command));
        let keep = (removal == Removal::Refused).then_some(Guard::KeepVersions);
        let task = self.sender.head.extensions.get::<Task>();
        let task = task.map(|task| Guard::BatchTask { id: task.job, task: task.number });
        let cause = match self.row {
            Row::PostObject => Some(Cause::Post),
            Row::CopyObject => Some(Cause::Copy),
            _ => None,
        };
        let configured =
            self.presumed().map(|it| Guard::AsConfigured { bucket: it.id, settings: it.settings });
        let guards = keep.into_iter().chain(task).chain(configured).chain(self.sender.requester(cause));
        guards.fold(command.with(Guard::IfUnchanged(seen)), CommandBody::with)
    }

    /// Marks an upload as one by a form, which was decided like a PUT of the same object.
    #[must_use]
    pub fn by_form(self) -> Self {
        Allowed { row: Row::PostObject, ..self }
    }

    /// Names the sender in a change that needs no other guard.
    pub fn attributed(&self, command: CommandBody) -> CommandBody {
        self.sender.requester(None).into_iter().fold(command, CommandBody::with)
    }
}

impl Sender<'_> {
    /// The guard that names this sender in the change feed; none until an upgrade is finished. Every change carries it, because
    /// a feed may open while the request is under way.
    pub fn requester(&self, cause: Option<Cause>) -> Option<Guard> {
        (self.objects.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Five).then(|| {
            let (author, request, address) = (self.author(), self.request_id, Some(self.source_ip));
            Guard::Requester(Requester { author, request, address, cause })
        })
    }
}

/// The versions that a write is about, as it names them.
fn named(command: &CommandBody) -> Vec<(&Target, Option<&VersionId>)> {
    match command.unguarded() {
        CommandBody::Object(ObjectCommand::PutObject(put)) => vec![(&put.target, None)],
        CommandBody::Object(ObjectCommand::CopyObject(CopyObject { target, source, version, .. })) => {
            vec![(target, None), (source, version.as_ref())]
        }
        CommandBody::Object(ObjectCommand::DeleteObject(delete)) => {
            vec![(&delete.target, delete.version.as_ref())]
        }
        CommandBody::Upload(UploadCommand::CompleteUpload(complete)) => vec![(&complete.target, None)],
        CommandBody::Version(VersionCommand::PutTags(put)) => vec![(&put.target, put.version.as_ref())],
        CommandBody::Version(VersionCommand::PutAcl(put)) => vec![(&put.target, put.version.as_ref())],
        CommandBody::Version(VersionCommand::PutRetention(put)) => vec![(&put.target, put.version.as_ref())],
        CommandBody::Version(VersionCommand::PutLegalHold(put)) => vec![(&put.target, put.version.as_ref())],
        _ => Vec::new(),
    }
}
