//! Records of lost data.

use super::{State, ensure};
use crate::keys;
use crate::records::{DataRecord, LossRecord, UnreadableRecord};
use crate::rows::ReadRows;
use crate::store::records_under;
use esker_types::{DataId, ManifestId};
use std::collections::BTreeSet;

/// No record outlives its data, and a lost manifest has no row. Returns the lost manifests.
pub(super) fn check(state: &State, rows: &dyn ReadRows) -> Result<BTreeSet<ManifestId>, String> {
    let is_held = |data: DataId| {
        let is_held = state.data.get(&data) == Some(&DataRecord::Held);
        ensure(is_held, || format!("data {data} is recorded as lost, but not held"))
    };
    let found: Vec<(DataId, UnreadableRecord)> =
        records_under(rows, keys::UNREADABLE, keys::split_loss).map_err(|e| e.to_string())?;
    found.into_iter().try_for_each(|(data, _)| is_held(data))?;
    let accepted: Vec<(DataId, LossRecord)> =
        records_under(rows, keys::LOSSES, keys::split_loss).map_err(|e| e.to_string())?;
    let mut manifests = BTreeSet::new();
    for (data, record) in accepted {
        match record {
            LossRecord::Accepted => is_held(data)?,
            LossRecord::ManifestLost => manifests.extend([data.manifest()]),
        }
    }
    let present = manifests.iter().find(|manifest| state.manifests.contains_key(manifest));
    ensure(present.is_none(), || format!("manifest {present:?} is recorded as lost, but has a row"))?;
    Ok(manifests)
}
