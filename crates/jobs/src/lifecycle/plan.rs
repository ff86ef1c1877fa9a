//! What becomes of versions that were read: which commands are proposed, and when to look again. Pure.

use esker_index::command::{
    CommandBody, Expected, ExpireObjects, Guard, KeyRemovals, RemoveVersions, SeenVersion, Target,
    VersionRemoval,
};
use esker_index::query::VersionEntry;
use esker_index::records::VersionState;
use esker_s3::lifecycle::{
    Action, Below, Calendar, Content, Due, KeyHistory, LifecycleConfiguration, Lock, Place, VersionFacts,
};
use esker_types::{BucketId, ObjectKey, RetentionMode, Sequence, Timestamp, VersionId};
use std::collections::BTreeMap;

/// Most noncurrent objects that a rule can keep.
const KEPT_MAX: usize = 100;

/// What decides about versions: the rules, and the present time.
#[derive(Clone, Copy)]
pub(super) struct Judge<'a> {
    pub(super) rules: &'a LifecycleConfiguration,
    pub(super) calendar: Calendar,
    pub(super) now: Timestamp,
    pub(super) is_suspended: bool,
    /// Later versions wait for replication, and are not removed (changes 29).
    pub(super) replicated: Option<Sequence>,
}

/// A version with its tags, as far as the rules ask for them.
pub(super) struct Tagged<'a> {
    pub(super) entry: &'a VersionEntry,
    pub(super) tags: Vec<(String, String)>,
}

/// What is newer than the versions of a key that are looked at.
#[derive(Clone, Default)]
pub(super) struct Above {
    history: KeyHistory,
    /// The place of the version that was seen last.
    successor: Option<Sequence>,
    /// The newest noncurrent objects, as many as rules can keep. Newest first.
    kept: Vec<Sequence>,
}

/// What is to be done.
#[derive(Debug, Default)]
pub(super) struct Plan {
    removals: Vec<KeyRemovals>,
    expired: Vec<(ObjectKey, Sequence)>,
    /// Expiries whose marker replaces a null version. A full disk rations the markers of a command only if it has none of these.
    replaced: Vec<(ObjectKey, Sequence)>,
    /// The versions whose tags counted. A client may yet save one by changing them. Imported keys may share sequences.
    by_tags: BTreeMap<(ObjectKey, Sequence), (VersionId, VersionState)>,
    /// When the first of the others is due.
    pub(super) next_due: Option<Timestamp>,
}

impl Above {
    /// Steps over the next older version, and says where it stands.
    pub(super) fn pass(&mut self, entry: &VersionEntry, below: Below) -> Place {
        let is_object = entry.record.object().is_some();
        let place = self.history.next(entry.record.last_modified, is_object, below);
        self.successor = Some(entry.sequence);
        if is_object && matches!(place, Place::Noncurrent { .. }) && self.kept.len() < KEPT_MAX {
            self.kept.push(entry.sequence);
        }
        place
    }
}

impl Judge<'_> {
    /// Adds what becomes of versions of one key, newest first, to a plan.
    pub(super) fn plan(self, plan: &mut Plan, versions: &[Tagged<'_>], above: &mut Above, below: Below) {
        // Newest first, each with how many newer objects have to be kept.
        let mut removals: Vec<(usize, VersionRemoval)> = Vec::new();
        let mut expired = None;
        for Tagged { entry, tags } in versions {
            let (successor, key) = (above.successor, &entry.key);
            let place = above.pass(entry, below);
            let content = entry.record.object().map_or(Content::Marker, |object| Content::Object {
                size: object.size,
                tags,
                lock: object.lock,
            });
            let last_modified = entry.record.last_modified;
            let facts = VersionFacts { key: key.as_str(), last_modified, content, place };
            let Some(due) = self.rules.due(&facts, self.calendar) else { continue };
            if let Some(later) = self.later(&due) {
                plan.look_at(later);
                continue;
            }
            if due.action != Action::ExpireCurrent
                && self.replicated.is_some_and(|last| entry.sequence > last)
            {
                plan.look_at(self.calendar.next_midnight(self.now));
                continue;
            }
            if !tags.is_empty() {
                let state = VersionState { sequence: entry.sequence, changes: entry.record.access.changes };
                plan.by_tags.insert((key.clone(), entry.sequence), (entry.record.id.clone(), state));
            }
            let expected = match (due.action, successor) {
                (Action::ExpireCurrent, _) => {
                    expired = Some((key.clone(), entry.sequence));
                    continue;
                }
                (_, None) => Expected::Newest,
                (_, Some(successor)) => Expected::Noncurrent { successor },
            };
            let kept = due.rule.noncurrent.and_then(|period| period.newer);
            let kept = kept.filter(|_| due.action == Action::RemoveNoncurrent).map_or(0, usize::from);
            removals.push((kept, VersionRemoval { sequence: entry.sequence, expected }));
        }
        let Some(key) = versions.first().map(|version| &version.entry.key) else { return };
        // Removals go first.
        let replaces = self.is_suspended
            && versions.iter().any(|Tagged { entry, .. }| {
                entry.record.id == VersionId::Null
                    && removals.iter().all(|(_, removal)| removal.sequence != entry.sequence)
            });
        let batch = if replaces { &mut plan.replaced } else { &mut plan.expired };
        batch.extend(expired);
        removals.reverse();
        for alike in removals.chunk_by(|(one, _), (other, _)| one == other) {
            let retained = above.kept.iter().take(alike[0].0).rev().copied().collect();
            let versions = alike.iter().map(|(_, removal)| removal.clone()).collect();
            plan.removals.push(KeyRemovals { key: key.clone(), retained, versions });
        }
    }

    /// When to look again at something that is not to be done now.
    fn later(self, due: &Due<'_>) -> Option<Timestamp> {
        if due.at > self.now {
            return Some(due.at);
        }
        match due.lock? {
            Lock::Retention(retention) if retention.until <= self.now => None,
            Lock::Retention(retention) if retention.mode == RetentionMode::Compliance => {
                Some(retention.until)
            }
            // Somebody may end these any time.
            Lock::Retention(_) | Lock::LegalHold => Some(self.calendar.next_midnight(self.now)),
        }
    }
}

impl Plan {
    /// Notes that something is due then.
    fn look_at(&mut self, at: Timestamp) {
        self.next_due = self.next_due.into_iter().chain([at]).min();
    }

    /// The commands that do it, in their order: a key's oldest versions go first. Each comes with the versions that must not
    /// have changed.
    pub(super) fn commands(
        self,
        bucket: BucketId,
        mut entropy: impl FnMut() -> u64,
    ) -> Vec<(CommandBody, Vec<SeenVersion>)> {
        let most =
            if self.by_tags.is_empty() { CommandBody::REMOVALS_PROPOSED_MAX } else { Guard::VERSIONS_MAX };
        let seen = |key: &ObjectKey, sequence: Sequence| {
            let (id, state) = self.by_tags.get(&(key.clone(), sequence))?.clone();
            Some(SeenVersion {
                target: Target { bucket, key: key.clone() },
                version: Some(id),
                state: Some(state),
            })
        };
        let mut batches: Vec<Vec<KeyRemovals>> = Vec::new();
        for KeyRemovals { key, retained, versions } in self.removals {
            for some in versions.chunks(most) {
                let (key, retained) = (key.clone(), retained.clone());
                let next = KeyRemovals { key, retained, versions: some.to_vec() };
                match batches.last_mut() {
                    Some(batch) if has_room(batch, &next, most) => batch.push(next),
                    _ => batches.push(vec![next]),
                }
            }
        }
        let mut commands = Vec::new();
        for keys in batches {
            let versions =
                keys.iter().flat_map(|of| of.versions.iter().map(|version| (&of.key, version.sequence)));
            let unchanged = versions.filter_map(|(key, sequence)| seen(key, sequence)).collect();
            commands.push((RemoveVersions { bucket, keys }.into(), unchanged));
        }
        for objects in self.expired.chunks(most).chain(self.replaced.chunks(most)) {
            let unchanged = objects.iter().filter_map(|(key, sequence)| seen(key, *sequence)).collect();
            let expire = ExpireObjects { bucket, objects: objects.to_vec(), entropy: entropy() };
            commands.push((expire.into(), unchanged));
        }
        commands
    }
}

fn has_room(batch: &[KeyRemovals], next: &KeyRemovals, most: usize) -> bool {
    let sum = |of: fn(&KeyRemovals) -> usize| batch.iter().chain([next]).map(of).sum::<usize>();
    sum(|key| key.versions.len()) <= most && sum(|key| key.retained.len()) <= CommandBody::RETAINED_MAX
}
