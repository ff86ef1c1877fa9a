//! What must hold of deltas and their bases.

use super::{State, ensure};
use crate::keys::{self, RowKind};
use crate::records::{Base, DeltaCount, ManifestRecord, ThinningRecord};
use crate::rows::ReadRows;
use crate::store::{load, records_under};
use esker_types::ManifestId;
use std::collections::BTreeMap;

/// A live delta's base is as the delta describes it, and no delta. Each base counts its deltas. A thin version has the size
/// of its manifest, and its bucket has a job.
pub(super) fn check(state: &State, rows: &dyn ReadRows) -> Result<(), String> {
    let mut found: BTreeMap<ManifestId, u64> = BTreeMap::new();
    for base in state.live_bases() {
        let is_alike = |record: &ManifestRecord| {
            record.base().is_none()
                && Base::of((base.manifest, record), base.sequence, base.size, base.key) == *base
        };
        let record = state.manifests.get(&base.manifest);
        ensure(record.is_some_and(is_alike), || format!("a delta has {base:?}, but that is {record:?}"))?;
        *found.entry(base.manifest).or_default() += 1;
    }
    let counted =
        records_under(rows, RowKind::Deltas.tag(), keys::split_deltas).map_err(|e| e.to_string())?;
    let counted: BTreeMap<_, _> =
        counted.into_iter().map(|(base, DeltaCount(count))| (base, count)).collect();
    ensure(found == counted, || format!("deltas are {found:?}, but {counted:?} are counted"))?;

    let present = state.versions.iter().flat_map(|(bucket, keys)| {
        keys.values().flat_map(BTreeMap::values).map(move |version| (bucket, version))
    });
    for (bucket, version) in present.chain(state.kept.iter().map(|(bucket, version)| (bucket, version))) {
        let Some(object) = version.object() else { continue };
        let Some(thin) = object.manifest.and_then(|id| state.manifests.get(&id)?.thin()) else { continue };
        ensure(thin.size == object.size, || format!("{thin:?} belongs to {} bytes", object.size))?;
        let job: Option<ThinningRecord> = load(rows, &keys::thinning(*bucket)).map_err(|e| e.to_string())?;
        ensure(job.is_some(), || format!("bucket {} has thin versions, and no row for them", bucket.0))?;
    }
    Ok(())
}
