//! The versions of a whole store, read from its machines' rows.

use crate::clients::BUCKET;
use crate::clients::content::value_of;
use crate::invariants::MachineRows;
use crate::oracle::Oracle;
use crate::world::plan::Plan;
use esker_checker::Entry;
use esker_types::{BucketId, VersionId};
use std::collections::BTreeMap;

/// A bucket's name and id, a key, and a version's id.
type Place = (&'static str, BucketId, String, String);

/// What each version holds.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents(BTreeMap<Place, Entry>);

impl Contents {
    pub(super) fn of(plan: &Plan) -> Result<Contents, String> {
        let (machines, mut all) = (plan.watch.machines(), BTreeMap::new());
        for name in plan.scale.features.buckets() {
            let Some((bucket, rows)) = MachineRows::of_bucket(&machines, name)? else { continue };
            for version in rows.versions(bucket)?.unwrap_or_default() {
                let entry =
                    version.record.object().map_or(Entry::DeleteMarker, |it| Entry::Object(value_of(it)));
                all.insert(
                    (name, bucket, version.key.as_str().to_owned(), version.record.id.to_string()),
                    entry,
                );
            }
        }
        Ok(Contents(all))
    }

    /// Also has what clients were promised: after a power cut, that may be only in the logs.
    pub(super) fn promised(plan: &Plan, oracle: &Oracle) -> Result<Contents, String> {
        let mut contents = Contents::of(plan)?;
        if let Some((bucket, _)) = MachineRows::of_bucket(&plan.watch.machines(), BUCKET)? {
            for (id, (key, entry)) in oracle.acknowledged() {
                contents.0.insert((BUCKET, bucket, key, VersionId::Id(id).to_string()), entry);
            }
        }
        Ok(contents)
    }

    /// Leaves out what was removed by a later time, since that may have happened before the store was saved.
    pub(super) fn keep_common(&mut self, later: &Contents) {
        self.0.retain(|place, entry| later.0.get(place) == Some(&*entry));
    }

    /// A version that `other` lacks, if there is one.
    pub(super) fn missing_in(&self, other: &Contents) -> Option<String> {
        let missing = self.0.iter().find(|(place, entry)| other.0.get(*place) != Some(*entry));
        missing.map(|(place, entry)| format!("{place:?} with {entry:?}"))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_versions_in(&self, bucket: &str) -> bool {
        self.0.keys().any(|(name, ..)| *name == bucket)
    }
}
