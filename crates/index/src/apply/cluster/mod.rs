//! The cluster's commands: nodes, settings and placement.

pub(crate) mod erasure;
pub(crate) mod groups;
pub(crate) mod nodes;
pub(crate) mod placement;

use super::{Applied, Context, done, past, refuse};
use crate::command::CommandBody;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{NodeRecord, PlacementState, TopologyRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::{load, records_under};
use esker_types::{ClusterSettings, FormatLevel, NodeId, PlacementGroup};
use std::collections::BTreeMap;

pub(crate) fn set_settings(context: &mut Context<'_>, settings: ClusterSettings) -> Applied {
    let replicas = usize::from(settings.replicas.get());
    if replicas > CommandBody::REPLICAS_MAX || settings.voters.get().is_multiple_of(2) {
        refuse!(Refusal::Malformed);
    }
    let topology = topology(context.rows)?;
    if topology.settings != settings {
        save_topology(context, TopologyRecord { settings, ..topology });
    }
    done()
}

pub(crate) fn raise_level(context: &mut Context<'_>, level: FormatLevel) -> Applied {
    past::begin_all(context, level)?;
    context.group.level = context.group.level.max(level);
    done()
}

fn topology(rows: &dyn ReadRows) -> Result<TopologyRecord, RowsError> {
    Ok(load(rows, &keys::topology())?.unwrap_or_default())
}

/// Saves the record under the next version.
fn save_topology(context: &mut Context<'_>, record: TopologyRecord) {
    let record = TopologyRecord { version: record.version + 1, ..record };
    context.save(keys::topology(), &record);
}

/// Gives the topology its next version, after a change of other rows that it shows.
fn changed(context: &mut Context<'_>) -> Result<(), RowsError> {
    let record = topology(context.rows)?;
    save_topology(context, record);
    Ok(())
}

/// The nodes that were not removed.
fn nodes(rows: &dyn ReadRows) -> Result<BTreeMap<NodeId, NodeRecord>, RowsError> {
    Ok(records_under(rows, &keys::nodes(), keys::split_node)?.into_iter().collect())
}

fn placement_state(rows: &dyn ReadRows, group: PlacementGroup) -> Result<Option<PlacementState>, RowsError> {
    load(rows, &keys::placement(group))
}
