//! Rewrites: the old data is the only copy, so the new data is on all its replicas before a command names it (thin 4).

use super::Watch;
use esker_index::command::{NewForm, RewriteVersions};
use esker_index::query::{Form, StoredForm};
use esker_types::{BlobId, DataId, Fence, GroupId, ManifestId, NodeId, blobs_of};
use std::collections::{BTreeMap, BTreeSet};

/// What has happened to replicas and deltas so far.
#[derive(Debug, Default)]
pub(super) struct Rewrites {
    /// The nodes that have acknowledged each blob as durable, and under which placement.
    replicas: BTreeMap<BlobId, Vec<(NodeId, Fence)>>,
    /// The deltas that anybody has seen stranded.
    stranded: BTreeSet<ManifestId>,
    /// The data of frames and deltas.
    pub(super) thin: BTreeSet<DataId>,
}

impl Rewrites {
    pub(super) fn note_stored(&mut self, node: NodeId, blob: BlobId, fence: Fence) {
        self.replicas.entry(blob).or_default().push((node, fence));
    }

    pub(super) fn note_forms(&mut self, forms: &[StoredForm]) {
        self.stranded.extend(stranded(forms).map(|form| form.manifest));
    }
}

/// The deltas whose base belongs to no version of their key (thin 16). This does not rely on what the index says of a base.
pub fn stranded(forms: &[StoredForm]) -> impl Iterator<Item = &StoredForm> {
    forms.iter().filter(|form| {
        let Form::Delta(base) = form.form else { return false };
        !forms.iter().any(|other| other.manifest == base.manifest && other.key == form.key)
    })
}

impl Watch {
    /// A rewrite is about to be proposed. Its shards are checked like all others.
    pub(super) fn looks_at_rewrite(&self, rewrite: &RewriteVersions) {
        let state = &mut *self.lock();
        if let Err(wrong) = self.read_rows(state) {
            self.oracle.wrong(wrong);
        }
        for (blob, _) in blobs_of(rewrite.data.data, rewrite.length) {
            let Some(stored) = state.rewrites.replicas.get(&blob) else {
                if rewrite.data.stripes.is_empty() {
                    self.oracle.wrong(format!("a rewrite names {blob:?}, which no node has stored"));
                }
                continue;
            };
            // A later placement gets the blob by its move.
            let placement = stored.iter().find_map(|(node, fence)| {
                state
                    .known
                    .placement_on(*node, blob)
                    .filter(|it| (it.group, it.epoch) == (fence.group, fence.epoch))
            });
            let mut replicas = placement.into_iter().flat_map(|placement| &placement.replicas);
            if let Some(late) = replicas.find(|replica| stored.iter().all(|(node, _)| node != *replica)) {
                self.oracle
                    .wrong(format!("a rewrite names {blob:?}, which its replica {late} has not stored"));
            }
        }
    }

    /// Counts what an applied rewrite did, for the sweep's coverage.
    pub(super) fn count_rewrite(&self, rewrite: &RewriteVersions) {
        let (is_delta, is_thin) = (matches!(rewrite.form, NewForm::Delta(_)), rewrite.form != NewForm::Whole);
        let was_stranded = self.lock().rewrites.stranded.contains(&rewrite.seen);
        self.lock().rewrites.thin.extend(is_thin.then_some(rewrite.data.data));
        let events = [
            ("version compressed", is_thin && !is_delta),
            ("delta stored", is_delta),
            ("encrypted delta stored", is_delta && rewrite.salt.is_some()),
            ("version made whole", !is_thin),
            ("stranded delta rewritten", was_stranded),
            ("stranded delta given a new base", was_stranded && is_delta),
            ("thin data coded", is_thin && !rewrite.data.stripes.is_empty()),
            ("delta in a further group", is_delta && rewrite.data.data.group() != GroupId::DIRECTORY),
        ];
        events.into_iter().filter(|(_, happened)| *happened).for_each(|(event, _)| self.oracle.saw(event));
    }
}
