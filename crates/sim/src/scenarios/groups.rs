//! An operator who asks for further Raft groups, and a client who copies objects from one group to another (scale 1, 24, 25).

use super::{CLIENT, wait};
use crate::clients::content::is_large;
use crate::clients::{self, Portion, Session, Unread, key};
use crate::world::gateway::{Gateway, PAUSE, await_level};
use crate::world::grouping::Grouping;
use esker_checker::ReadOutcome;
use esker_env::Random as _;
use esker_index::command::{AssignBucket, CommandBody, GroupChoice, SetGroupCount};
use esker_index::outcome::Refusal;
use esker_index::query::{GetTopology, Groups};
use esker_index::records::GroupCount;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use std::cell::Cell;
use tokio::time::sleep;

/// The bucket of copies. It keeps no versions, so its data also becomes garbage.
pub const BUCKET: &str = "transferred";
/// The longest time between two copies.
const COPY_MILLIS_MAX: u64 = 1_000;

/// The open further groups that take any bucket.
pub fn shared(groups: &Groups) -> Vec<GroupId> {
    let shared = groups.further.iter().filter(|(_, entry)| entry.is_open() && !entry.is_reserved);
    shared.map(|(group, _)| *group).collect()
}

/// Waits until as many groups are open as the operator asks for.
pub async fn await_open(host: &Gateway, session: &Session) {
    let count = host.plan.scale.features.grouping.map_or(0, |grouping| grouping.count.get().into());
    while shared(&host.retry(async || session.objects.metadata.groups().await).await).len() < count {
        sleep(PAUSE).await;
    }
}

/// Asks for the groups, and waits until they are open.
pub(super) async fn found(host: &Gateway, session: &Session, grouping: Grouping) {
    await_level(session, FormatLevel::Five).await;
    let metadata = &session.objects.metadata;
    // A group has as many voters as there are nodes, and one with fewer than three would not survive a wiped machine.
    let topology = async || metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: 0 }).await;
    while host.retry(topology).await.is_none_or(|topology| topology.nodes.len() < host.plan.scale.machines) {
        sleep(PAUSE).await;
    }
    let command = CommandBody::from(SetGroupCount { count: GroupCount::Fixed(grouping.count) });
    host.retry(async || metadata.propose(GroupId::DIRECTORY, command.clone(), None).await.map_err(s3_error))
        .await;
    host.note(format_args!("operator: there are to be {} groups", grouping.count));
    await_open(host, session).await;
    host.note("the groups are open");
}

pub(super) async fn run(host: &Gateway, session: &Session, grouping: Grouping) {
    if !host.plan.scale.begins_with_groups() {
        found(host, session, grouping).await;
    }
    let (source, target) = (&session.in_bucket(clients::BUCKET), &session.in_bucket(BUCKET));
    let group = host.retry(async || source.group().await).await;
    host.retry(async || create(target, grouping, group).await).await;
    host.note(format_args!("{BUCKET} is created"));
    // Large objects take long to simulate, and one is enough.
    let takes_large = Cell::new(true);
    let copy = async |number| {
        let key = key(number);
        let copied = target.transfer(source, &key, &target.options(CLIENT), takes_large.get()).await;
        host.note(format_args!("{BUCKET}: {key} is copied: {copied:?}"));
        let Some(value) = copied? else { return Ok(()) };
        takes_large.set(takes_large.get() && !is_large(value));
        match target.get(&key, None, Portion::Any).await {
            Ok(ReadOutcome::Found(..)) | Err(Unread::Failed(_)) => {}
            other => host.oracle.wrong(format!("the copy of {key} was read as {other:?}")),
        }
        Ok(())
    };
    let keys = host.plan.scale.keys as u64;
    while wait(host, COPY_MILLIS_MAX).await {
        // Faults excuse a failure until the end.
        let _: Result<(), S3Error> = copy(host.random.below(keys)).await;
    }
    for number in 0..keys {
        host.retry(async || copy(number).await).await;
    }
}

/// Creates the bucket in another group than `other`. The assignment is repeated, since a reserved group may be abandoned.
async fn create(session: &Session, grouping: Grouping, other: GroupId) -> Result<(), S3Error> {
    let metadata = &session.objects.metadata;
    let to = if grouping.reserves {
        GroupChoice::Own
    } else {
        let group = shared(&metadata.groups().await?).into_iter().find(|group| *group != other);
        GroupChoice::Group(group.ok_or(ErrorCode::ServiceUnavailable)?)
    };
    let assign = AssignBucket { name: (*session.bucket).clone(), to };
    match metadata.propose(GroupId::DIRECTORY, assign.into(), None).await {
        Ok(_) | Err(ProposeError::Refused(Refusal::BucketAlreadyExists)) => session.create(None).await,
        Err(error) => Err(s3_error(error)),
    }
}
