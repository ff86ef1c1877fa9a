//! Between the domain's words of control and their messages. Reading gives none for what makes no sense.

use crate::grpc::call::Lost;
use crate::grpc::proto::control as proto;
use crate::{ControlError, Formation, Hello, JoinStage, Levels, RootKeysRequest, SettingsChange};
use bytes::Bytes;
use esker_types::{ClusterId, FormatLevel, NodeId, NodeInfo, NodeRoles};
use proto::failure::Kind;
use proto::root_keys_request::Change;
use std::num::NonZeroU8;

pub(super) fn hello(hello: Hello) -> proto::Hello {
    let stage = match hello.stage {
        JoinStage::Empty => proto::hello::Stage::Empty,
        JoinStage::Adopted => proto::hello::Stage::Adopted,
        JoinStage::Member => proto::hello::Stage::Member,
    };
    proto::Hello {
        node: hello.node.0,
        cluster: hello.cluster.map(cluster).unwrap_or_default(),
        stage: stage.into(),
        address: hello.address,
        peers: hello.peers,
        newest_level: hello.levels.newest.number().into(),
        marked_level: hello.levels.marked.number().into(),
        metadata_nodes: hello.metadata_nodes.into_iter().map(member).collect(),
    }
}

pub(super) fn read_hello(hello: proto::Hello) -> Option<Hello> {
    let stage = match hello.stage() {
        proto::hello::Stage::Empty => JoinStage::Empty,
        proto::hello::Stage::Adopted => JoinStage::Adopted,
        proto::hello::Stage::Member => JoinStage::Member,
        proto::hello::Stage::Unspecified => return None,
    };
    let cluster = if hello.cluster.is_empty() { None } else { Some(read_cluster(&hello.cluster)?) };
    let levels = Levels { newest: read_level(hello.newest_level), marked: read_level(hello.marked_level) };
    let (address, peers) = (hello.address, hello.peers);
    let metadata_nodes = hello.metadata_nodes.into_iter().map(read_member).collect();
    Some(Hello { node: NodeId(hello.node), cluster, stage, address, peers, levels, metadata_nodes })
}

fn member((node, address): (NodeId, String)) -> proto::Member {
    proto::Member { node: node.0, address }
}

fn read_member(member: proto::Member) -> (NodeId, String) {
    (NodeId(member.node), member.address)
}

/// A format level, as far as this release knows it: a later one is the newest that it can speak of.
pub(super) fn read_level(number: u32) -> FormatLevel {
    match u16::try_from(number) {
        Ok(0) => FormatLevel::One,
        Ok(number) => FormatLevel::from_number(number).unwrap_or(FormatLevel::NEWEST),
        Err(_) => FormatLevel::NEWEST,
    }
}

pub(super) fn root_keys_request(request: RootKeysRequest) -> proto::RootKeysRequest {
    let change = match request {
        RootKeysRequest::Show => None,
        RootKeysRequest::Retire(id) => Some(Change::Retire(id)),
        RootKeysRequest::Reset => Some(Change::Reset(proto::ResetRootKeys {})),
    };
    proto::RootKeysRequest { change }
}

pub(super) fn read_root_keys_request(request: proto::RootKeysRequest) -> RootKeysRequest {
    match request.change {
        None => RootKeysRequest::Show,
        Some(Change::Retire(id)) => RootKeysRequest::Retire(id),
        Some(Change::Reset(proto::ResetRootKeys {})) => RootKeysRequest::Reset,
    }
}

fn cluster(id: ClusterId) -> Bytes {
    Bytes::copy_from_slice(id.as_bytes())
}

fn read_cluster(bytes: &Bytes) -> Option<ClusterId> {
    bytes.as_ref().try_into().ok().map(ClusterId::from_bytes)
}

pub(super) fn formation(formation: Formation) -> proto::FormRequest {
    proto::FormRequest {
        cluster: cluster(formation.cluster),
        members: formation.members.into_iter().map(member).collect(),
    }
}

pub(super) fn read_formation(request: proto::FormRequest) -> Option<Formation> {
    Some(Formation {
        cluster: read_cluster(&request.cluster)?,
        members: request.members.into_iter().map(read_member).collect(),
    })
}

pub(super) fn info(info: NodeInfo) -> proto::NodeInfo {
    let NodeInfo { address, roles, zone, host, weight } = info;
    proto::NodeInfo { address, roles: roles.bits().into(), zone, host, weight }
}

pub(super) fn read_info(info: proto::NodeInfo) -> Option<NodeInfo> {
    let proto::NodeInfo { address, roles, zone, host, weight } = info;
    let roles = u8::try_from(roles).ok().and_then(NodeRoles::from_bits)?;
    Some(NodeInfo { address, roles, zone, host, weight })
}

pub(super) fn settings_change(change: SettingsChange) -> proto::ChangeSettingsRequest {
    let SettingsChange { replicas, voters } = change;
    let number = |given: Option<NonZeroU8>| given.map(|number| number.get().into());
    proto::ChangeSettingsRequest { replicas: number(replicas), voters: number(voters) }
}

pub(super) fn read_settings_change(request: proto::ChangeSettingsRequest) -> Option<SettingsChange> {
    let number = |given: Option<u32>| match given {
        None => Some(None),
        Some(number) => u8::try_from(number).ok().and_then(NonZeroU8::new).map(Some),
    };
    Some(SettingsChange { replicas: number(request.replicas)?, voters: number(request.voters)? })
}

impl From<ControlError> for proto::Failure {
    fn from(error: ControlError) -> proto::Failure {
        let (kind, message, node) = match error {
            ControlError::Refused(why) => (Kind::Refused, why, 0),
            ControlError::Gone(node) => (Kind::Refused, ControlError::Gone(node).to_string(), node.0),
            ControlError::NoSuchNode(node) => (Kind::NoSuchNode, String::new(), node.0),
            ControlError::Unavailable(why) => (Kind::Unavailable, why, 0),
            ControlError::Denied(why) => (Kind::Denied, why, 0),
        };
        proto::Failure { kind: kind.into(), message, node }
    }
}

impl From<proto::Failure> for ControlError {
    fn from(failure: proto::Failure) -> ControlError {
        match failure.kind() {
            Kind::Refused if failure.node != 0 => ControlError::Gone(NodeId(failure.node)),
            Kind::Refused => ControlError::Refused(failure.message),
            Kind::NoSuchNode => ControlError::NoSuchNode(NodeId(failure.node)),
            Kind::Denied => ControlError::Denied(failure.message),
            Kind::Unavailable | Kind::Unspecified => ControlError::Unavailable(failure.message),
        }
    }
}

impl From<Lost> for ControlError {
    fn from(lost: Lost) -> ControlError {
        match lost {
            Lost::Denied(why) => ControlError::Denied(why),
            Lost::Unsent(why) | Lost::Unknown(why) => ControlError::Unavailable(why),
        }
    }
}
