//! The contract of guards: do it, look what it did, and take that back if it was too much.

use super::commands::{Dice, target, version_id};
use super::model::Model;
use esker_index::command::{Command, CommandBody, Guard, ObjectCommand, SeenVersion, Target};
use esker_index::outcome::{Outcome, Refusal};
use esker_index::records::VersionState;
use esker_types::{BucketId, FormatLevel, Sequence, VersionId};
use std::collections::BTreeSet;

/// A command that was allowed by a version, mostly by what that still is.
pub(crate) fn if_unchanged(model: &Model, dice: Dice, command: CommandBody) -> CommandBody {
    let target = target(dice, dice.other);
    let version = dice.pick.is_multiple_of(2).then(|| version_id(model, &target, dice));
    let mut state = model.state(&target, version.as_ref());
    if dice.millis.is_multiple_of(8)
        && let Some(state) = &mut state
    {
        state.changes += 1;
    }
    command.with(Guard::IfUnchanged(vec![SeenVersion { target, version, state }]))
}

impl Model {
    /// The model's commands have one guard each; `guards` tests lists of them.
    pub(super) fn guarded(&mut self, command: &Command) -> Outcome {
        let inner = Command { body: command.body.unguarded().clone(), ..command.clone() };
        if inner.body.level().max(FormatLevel::Three) > self.cluster.level {
            return Err(Refusal::Malformed);
        }
        match (command.body.guards(), &inner.body) {
            ([Guard::KeepVersions], CommandBody::Object(_) | CommandBody::Upload(_)) => {
                self.keep_versions(&inner)
            }
            ([Guard::AsConfigured { bucket, settings }], body) => {
                let is_put = matches!(body, CommandBody::Object(ObjectCommand::PutObject(_)));
                if self.open(*bucket)?.changes != *settings {
                    return Err(Refusal::PreconditionFailed);
                }
                match body {
                    CommandBody::Upload(_) | CommandBody::Version(_) => self.execute(&inner),
                    _ if is_put && self.cluster.level >= FormatLevel::Five => self.execute(&inner),
                    _ => Err(Refusal::Malformed),
                }
            }
            ([Guard::IfUnchanged(versions)], _) => {
                if versions.iter().any(|seen| self.state(&seen.target, seen.version.as_ref()) != seen.state) {
                    return Err(Refusal::VersionMoved);
                }
                self.execute(&inner)
            }
            ([Guard::MfaVerified], _) => {
                self.has_code = true;
                let outcome = self.execute(&inner);
                self.has_code = false;
                outcome
            }
            _ => Err(Refusal::Malformed),
        }
    }

    fn keep_versions(&mut self, inner: &Command) -> Outcome {
        let mut after = self.clone();
        let mut outcome = after.execute(inner);
        if matches!(outcome, Err(Refusal::DataSettled | Refusal::QuotaExceeded | Refusal::NeedsMfaCode)) {
            // Whether a version would go is asked first.
            let mut unsettled = self.clone();
            unsettled.has_code = true;
            unsettled.settled.clear();
            unsettled.condemned.clear();
            unsettled.buckets.values_mut().for_each(|bucket| bucket.quota = None);
            if unsettled.execute(inner).is_ok() && unsettled.lacks_version_of(self) {
                outcome = Err(Refusal::RemovesVersion);
            }
        } else if after.lacks_version_of(self) {
            outcome = Err(Refusal::RemovesVersion);
        }
        if outcome.is_ok() {
            *self = after;
        }
        outcome
    }

    fn state(&self, target: &Target, named: Option<&VersionId>) -> Option<VersionState> {
        let versions = self.buckets.get(&target.bucket)?.keys.get(target.key.as_str())?;
        let found = match named {
            None => versions.last(),
            Some(id) => versions.iter().find(|version| version.id == *id),
        };
        found.map(|version| VersionState { sequence: version.sequence, changes: version.changes })
    }

    fn lacks_version_of(&self, before: &Model) -> bool {
        !before.all_versions().is_subset(&self.all_versions())
    }

    fn all_versions(&self) -> BTreeSet<(BucketId, Sequence)> {
        let of = |(id, bucket): (&BucketId, &super::model::Bucket)| {
            bucket.keys.values().flatten().map(|version| (*id, version.sequence)).collect::<Vec<_>>()
        };
        self.buckets.iter().flat_map(of).collect()
    }
}
