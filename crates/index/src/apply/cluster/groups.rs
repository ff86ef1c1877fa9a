//! The list of further groups, and the buckets that are assigned to groups (scale 1, 2, 25).

use super::changed;
use crate::apply::{Applied, Context, done, refuse};
use crate::command::{AssignBucket, ChangeGroup, CommandBody, GroupChange, GroupChoice};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{Assignment, GroupCount, GroupEntry, GroupPhase, NodeRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::data::first_held;
use crate::store::{group_entries, load};
use esker_types::{GroupId, NodeId, NodeRole};
use std::collections::BTreeSet;

pub(crate) fn set_count(context: &mut Context<'_>, count: GroupCount) -> Applied {
    context.save(keys::group_count(), &count);
    changed(context)?;
    done()
}

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeGroup) -> Applied {
    let ChangeGroup { group, epoch, change } = command;
    let old = match load::<GroupEntry>(context.rows, &keys::group_entry(*group))? {
        Some(entry) => entry,
        None if matches!(change, GroupChange::Plan(_)) && next_id(context.rows)? == Some(*group) => {
            GroupEntry::default()
        }
        None => refuse!(Refusal::PreconditionFailed),
    };
    if old.epoch != *epoch || old.phase == GroupPhase::Abandoned {
        refuse!(Refusal::PreconditionFailed);
    }
    let new = match change {
        GroupChange::Plan(wanted) if old.is_open() || old.wanted.is_empty() => {
            if !(1..=CommandBody::REPLICAS_MAX).contains(&wanted.len()) || sorted(wanted).len() < wanted.len()
            {
                refuse!(Refusal::Malformed);
            }
            for &node in wanted.iter().filter(|node| !old.wanted.contains(node)) {
                let record: Option<NodeRecord> = load(context.rows, &keys::node(node))?;
                if !record
                    .is_some_and(|record| record.takes_part() && record.info.roles.has(NodeRole::Metadata))
                {
                    refuse!(Refusal::UnfitNode { node });
                }
            }
            let holders = sorted(old.holders.iter().chain(wanted));
            GroupEntry { epoch: epoch + 1, wanted: wanted.clone(), holders, ..old.clone() }
        }
        GroupChange::Report { voters, learners } if !old.wanted.is_empty() => {
            if voters.is_empty() || voters.len() + learners.len() > CommandBody::NODES_MAX {
                refuse!(Refusal::Malformed);
            }
            let holders = sorted(old.wanted.iter().chain(voters).chain(learners));
            let mut new = GroupEntry { holders, voters: sorted(voters), ..old.clone() };
            if !new.is_open() {
                // A backup holds the garbage of the groups that were open when it began (scale 11).
                let is_held = first_held(context.rows, context.time())?.is_some();
                new.phase =
                    if new.has_wanted_voters() && !is_held { GroupPhase::Open } else { GroupPhase::Growing };
            }
            new
        }
        GroupChange::Abandon if !old.is_open() => {
            GroupEntry { phase: GroupPhase::Abandoned, epoch: epoch + 1, ..GroupEntry::default() }
        }
        _ => refuse!(Refusal::PreconditionFailed),
    };
    if new != old {
        context.save(keys::group_entry(*group), &new);
        changed(context)?;
    }
    done()
}

pub(crate) fn assign(context: &mut Context<'_>, command: &AssignBucket) -> Applied {
    let (name, row) = (command.name.as_str(), keys::assignment(command.name.as_str()));
    let phase = |group| {
        Ok::<_, RowsError>(load(context.rows, &keys::group_entry(group))?.map(|it: GroupEntry| it.phase))
    };
    let assignment = match command.to {
        GroupChoice::Any => {
            context.rows.delete(row);
            return done();
        }
        _ if context.rows.get(&keys::directory(name))?.is_some() => refuse!(Refusal::BucketAlreadyExists),
        GroupChoice::Group(group)
            if group == GroupId::DIRECTORY || phase(group)? == Some(GroupPhase::Open) =>
        {
            Assignment { group, is_own: false }
        }
        GroupChoice::Group(_) => refuse!(Refusal::PreconditionFailed),
        GroupChoice::Own => {
            if let Some(Assignment { group, is_own: true }) = load(context.rows, &row)?
                && phase(group)?.is_some_and(|phase| phase != GroupPhase::Abandoned)
            {
                return done();
            }
            let Some(group) = next_id(context.rows)? else { refuse!(Refusal::QuotaExceeded) };
            context
                .save(keys::group_entry(group), &GroupEntry { is_reserved: true, ..GroupEntry::default() });
            changed(context)?;
            Assignment { group, is_own: true }
        }
    };
    context.save(row, &assignment);
    done()
}

/// Whether a further group may still count on the node's replica.
pub(super) fn is_holder(rows: &dyn ReadRows, node: NodeId) -> Result<bool, RowsError> {
    Ok(group_entries(rows)?.iter().any(|(_, entry)| entry.holders.contains(&node)))
}

fn next_id(rows: &dyn ReadRows) -> Result<Option<GroupId>, RowsError> {
    let last = group_entries(rows)?.last().map_or(0, |(group, _)| group.0);
    Ok((last < ChangeGroup::ID_MAX).then(|| GroupId(last + 1)))
}

fn sorted<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> Vec<NodeId> {
    nodes.into_iter().copied().collect::<BTreeSet<_>>().into_iter().collect()
}
