//! `/_esker/Groups`: shows the Raft groups, sets their number, and assigns buckets to them (scale 1, 25).

use crate::core::Core;
use esker_client::api::cluster::groups as api;
use esker_index::command::{AssignBucket, ChangeGroup, GroupChoice, SetGroupCount};
use esker_index::outcome::Refusal;
use esker_index::query::{GetAssignment, GetDirectoryEntry, GetTopology, GroupLoad, Groups, ListAssignments};
use esker_index::records::{GroupCount, GroupEntry, GroupPhase};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, GroupId, NodeId, NodeRole, NodeState};
use futures::future::join_all;

/// All groups, or only that of a bucket.
pub(crate) async fn list(core: &Core, bucket: Option<&str>) -> Result<api::Groups, S3Error> {
    let Some(bucket) = bucket else { return show(core, None).await };
    let entry =
        core.metadata.ask(GroupId::DIRECTORY, GetDirectoryEntry { name: bucket_name(bucket)? }).await?;
    show(core, Some(entry.ok_or_else(|| refused(format!("there is no bucket {bucket}")))?.group)).await
}

fn bucket_name(text: &str) -> Result<BucketName, S3Error> {
    BucketName::parse(text).map_err(|rule| refused(format!("{text:?} is not a valid bucket name: {rule}")))
}

pub(crate) async fn set(core: &Core, text: &str) -> Result<(), S3Error> {
    let count: GroupCount = text
        .parse()
        .map_err(|_| S3Error::invalid_argument("count", text, "It must be auto, or a number from 1."))?;
    if let GroupCount::Fixed(wanted) = count {
        let groups = core.metadata.groups().await?;
        let shared = existing(&groups).filter(|entry| !entry.is_reserved).count();
        let wanted = usize::from(wanted.get());
        if wanted < shared {
            return Err(refused(format!(
                "{shared} groups take new buckets already, and groups are never removed"
            )));
        }
        if wanted > 1 {
            check_room(core, &groups, wanted - shared).await?;
        }
    }
    core.metadata
        .propose(GroupId::DIRECTORY, SetGroupCount { count }.into(), None)
        .await
        .map(drop)
        .map_err(s3_error)
}

pub(crate) async fn assign(core: &Core, bucket: &str, to: &str) -> Result<(), S3Error> {
    let name = bucket_name(bucket)?;
    let choice = match (to, to.parse()) {
        ("any", _) => GroupChoice::Any,
        ("new", _) => GroupChoice::Own,
        (_, Ok(group)) => GroupChoice::Group(GroupId(group)),
        _ => return Err(S3Error::invalid_argument("to", to, "It must be new, any, or a group's number.")),
    };
    if choice == GroupChoice::Own {
        let assigned = core.metadata.ask(GroupId::DIRECTORY, GetAssignment { name: name.clone() }).await?;
        if !assigned.is_some_and(|assigned| assigned.is_own) {
            check_room(core, &core.metadata.groups().await?, 1).await?;
        }
    }
    let assigned =
        core.metadata.propose(GroupId::DIRECTORY, AssignBucket { name, to: choice }.into(), None).await;
    assigned.map(drop).map_err(|error| match error {
        ProposeError::Refused(Refusal::BucketAlreadyExists) => refused(format!(
            "the bucket {bucket} exists, and stays in its group. Assign another name, and copy the objects there"
        )),
        ProposeError::Refused(Refusal::PreconditionFailed) => {
            refused(format!("there is no open group {to}: esker admin groups lists them"))
        }
        ProposeError::Refused(Refusal::QuotaExceeded) => refused(NO_IDS.to_owned()),
        error => s3_error(error),
    })
}

const NO_IDS: &str = "the cluster has too few group numbers left";

fn existing(groups: &Groups) -> impl Iterator<Item = &GroupEntry> {
    groups.further.iter().map(|(_, entry)| entry).filter(|entry| entry.phase != GroupPhase::Abandoned)
}

/// Refuses groups for which the metadata nodes have no room.
async fn check_room(core: &Core, groups: &Groups, more: usize) -> Result<(), S3Error> {
    let topology =
        core.metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: 0 }).await?.unwrap_or_default();
    let active = topology.nodes.iter().filter(|(_, node)| node.state == NodeState::Active);
    let nodes = active.filter(|(_, node)| node.info.roles.has(NodeRole::Metadata)).count();
    let room =
        nodes * GroupEntry::PER_NODE_MAX / usize::from(topology.settings.voters.get()).min(nodes).max(1);
    if more > 0 && existing(groups).count() + more > room {
        return Err(refused(format!(
            "the cluster has room for {room} groups beside group 0, reserved ones included, since a node holds at most {}. \
             Add metadata nodes first",
            GroupEntry::PER_NODE_MAX
        )));
    }
    if groups.further.len() + more > usize::from(ChangeGroup::ID_MAX) {
        return Err(refused(NO_IDS.to_owned()));
    }
    Ok(())
}

async fn show(core: &Core, only: Option<GroupId>) -> Result<api::Groups, S3Error> {
    let metadata = &core.metadata;
    let assignments = metadata.ask(GroupId::DIRECTORY, ListAssignments).await?;
    let groups = metadata.groups().await?;
    let directory = GroupEntry { phase: GroupPhase::Open, ..GroupEntry::default() };
    let all = [(GroupId::DIRECTORY, &directory)]
        .into_iter()
        .chain(groups.further.iter().map(|(id, entry)| (*id, entry)));
    let mut described = Vec::new();
    for (group, entry) in all {
        if only.is_some_and(|only| only != group) {
            continue;
        }
        let assigned =
            assignments.iter().filter(|(_, it)| it.group == group).map(|(name, _)| name.clone()).collect();
        described.push(async move {
            let load = if entry.is_open() { metadata.load(group).await } else { None };
            describe(group, entry, load, metadata.leader(group), assigned)
        });
    }
    Ok(api::Groups { wanted: groups.count.to_string(), groups: join_all(described).await })
}

fn describe(
    group: GroupId,
    entry: &GroupEntry,
    load: Option<GroupLoad>,
    leader: Option<NodeId>,
    assigned: Vec<String>,
) -> api::Group {
    let names = |nodes: &[NodeId]| nodes.iter().map(NodeId::to_string).collect();
    api::Group {
        group: group.0,
        state: match entry.phase {
            GroupPhase::Founding | GroupPhase::Growing => api::State::Founding,
            GroupPhase::Abandoned => api::State::Abandoned,
            GroupPhase::Open if load.is_none() => api::State::Unavailable,
            GroupPhase::Open if entry.has_wanted_voters() && entry.holders == entry.voters => {
                api::State::Open
            }
            GroupPhase::Open => api::State::Moving,
        },
        reserved: entry.is_reserved,
        leader: load.and(leader).map(|leader| leader.to_string()),
        voters: names(&entry.voters),
        wanted_voters: names(&entry.wanted),
        buckets: load.map(|load| load.buckets),
        versions: load.map(|load| load.versions),
        bytes: load.map(|load| load.bytes),
        assigned,
    }
}

fn refused(message: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, message)
}
