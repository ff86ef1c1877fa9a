//! Rows that exist only in clusters with several Raft groups.

use super::RowKind;
use esker_types::{GroupId, NodeId};

/// A further group.
pub fn group_entry(group: GroupId) -> Vec<u8> {
    RowKind::GroupEntry.key().raw(&group.0.to_be_bytes()).0
}

/// Takes a [`group_entry`] key apart. None for any other key.
pub fn split_group_entry(row: &[u8]) -> Option<GroupId> {
    Some(GroupId(u16::from_be_bytes(row.strip_prefix(RowKind::GroupEntry.tag())?.try_into().ok()?)))
}

/// How many groups the operator wants.
pub fn group_count() -> Vec<u8> {
    RowKind::GroupCount.key().0
}

/// The group that an operator has chosen for a bucket.
pub fn assignment(name: &str) -> Vec<u8> {
    RowKind::Assignment.key().raw(name.as_bytes()).0
}

/// What an account holds in other groups.
pub fn bytes_elsewhere(owner: &str) -> Vec<u8> {
    RowKind::BytesElsewhere.key().raw(owner.as_bytes()).0
}

/// A node that takes no new shards.
pub fn shard_ban(node: NodeId) -> Vec<u8> {
    RowKind::ShardBan.key().raw(&node.0.to_be_bytes()).0
}
