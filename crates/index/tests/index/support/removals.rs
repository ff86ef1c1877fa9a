//! Many versions at once: random commands that are mostly right, and the contract.

use super::commands::{Dice, KEYS, target};
use super::locks::is_locked;
use super::model::{Model, Version};
use esker_index::command::{
    Attachments, CommandBody, DeleteObject, Expected, ExpireObjects, Governance, KeyRemovals, RemoveVersions,
    Target, VersionRemoval,
};
use esker_index::outcome::{Done, Marker, Outcome, Refusal};
use esker_types::{BucketId, MfaDelete, ObjectKey, Sequence, Timestamp};

fn key(key: &str) -> ObjectKey {
    ObjectKey::parse(key).expect("a key")
}

fn versions<'m>(model: &'m Model, bucket: BucketId, key: &str) -> &'m [Version] {
    model.buckets.get(&bucket).and_then(|bucket| bucket.keys.get(key)).map_or(&[], Vec::as_slice)
}

/// What a lifecycle run, or somebody who empties the bucket, would ask for; now and then something wrong.
pub(crate) fn command(model: &Model, dice: Dice) -> CommandBody {
    let bucket = target(dice, 0).bucket;
    if dice.kind < 64 {
        let current = |name: &&str| Some((key(name), versions(model, bucket, name).last()?.sequence));
        let late = |(key, Sequence(current))| (key, Sequence(current - u64::from(dice.other < 8)));
        let objects = KEYS.iter().filter_map(current).take(usize::from(dice.pick % 4)).map(late).collect();
        return ExpireObjects { bucket, objects, entropy: dice.entropy }.into();
    }
    let keys = KEYS.iter().skip(usize::from(dice.pick % 6)).take(usize::from(dice.late % 3) + 1);
    RemoveVersions { bucket, keys: keys.map(|name| removals(model, bucket, name, dice)).collect() }.into()
}

fn removals(model: &Model, bucket: BucketId, name: &str, dice: Dice) -> KeyRemovals {
    let all = versions(model, bucket, name);
    let (removed, newer) = all.split_at(all.len() - all.len().min(usize::from(dice.condition % 4)));
    let mut versions: Vec<VersionRemoval> = removed
        .iter()
        .zip(all.iter().skip(1).map(Some).chain([None]))
        .map(|(version, successor)| {
            let expected = match (successor, dice.millis % 4) {
                (_, 0) => Expected::Id(version.id.clone()),
                (_, 1) if dice.other < 64 => Expected::Newest,
                (Some(successor), _) => Expected::Noncurrent { successor: successor.sequence },
                (None, _) => Expected::Newest,
            };
            VersionRemoval { sequence: version.sequence, expected }
        })
        .collect();
    match dice.other {
        0..=7 => versions.reverse(),
        8..=15 => versions.iter_mut().for_each(|version| version.sequence.0 += 1),
        16..=23 => versions.iter_mut().for_each(|version| {
            version.expected = Expected::Noncurrent { successor: Sequence(version.sequence.0 + 2) };
        }),
        _ => {}
    }
    let is_kept = |version: &&Version| version.object.is_some() || dice.entropy.is_multiple_of(8);
    let mut retained: Vec<Sequence> = newer.iter().filter(is_kept).map(|version| version.sequence).collect();
    if !dice.entropy.is_multiple_of(4) {
        retained.pop();
    }
    KeyRemovals { key: key(name), retained, versions }
}

/// Whether the lists rise, the retained versions being newer than the others.
fn is_in_order(removals: &KeyRemovals) -> bool {
    let mut all: Vec<Sequence> = removals.versions.iter().map(|version| version.sequence).collect();
    all.extend(&removals.retained);
    let mut sorted = all.clone();
    sorted.sort();
    sorted.dedup();
    all == sorted
}

/// What becomes of one version.
fn decide(
    all: &[Version],
    removals: &KeyRemovals,
    named: &VersionRemoval,
    now: Timestamp,
) -> Result<Marker, Refusal> {
    let noncurrent = all.split_last().map_or(&[][..], |(_, noncurrent)| noncurrent);
    let retains =
        |sequence: &Sequence| noncurrent.iter().any(|v| v.sequence == *sequence && v.object.is_some());
    if !removals.retained.iter().all(retains) {
        return Err(Refusal::PreconditionFailed);
    }
    let place = all.iter().position(|version| version.sequence == named.sequence);
    let place = place.ok_or(Refusal::NoSuchVersion)?;
    let holds = match named.expected {
        Expected::Id(ref id) => all[place].id == *id,
        Expected::Noncurrent { successor } => all[place + 1..].iter().any(|v| v.sequence == successor),
        Expected::Newest => place + 1 == all.len(),
    };
    match holds {
        false => Err(Refusal::PreconditionFailed),
        true if is_locked(&all[place], Governance::Respected, now) => Err(Refusal::VersionLocked),
        true if all[place].object.is_none() => Ok(Marker::Removed),
        true => Ok(Marker::None),
    }
}

impl Model {
    pub(super) fn remove_versions(&mut self, command: &RemoveVersions) -> Outcome {
        if !command.keys.iter().all(is_in_order) {
            return Err(Refusal::Malformed);
        }
        let (level, now) = (self.cluster.level, self.time);
        let bucket = self.open(command.bucket)?;
        let mut outcomes = Vec::new();
        for removals in &command.keys {
            let name = removals.key.as_str();
            let all = bucket.keys.remove(name).unwrap_or_default();
            let is_guarded = bucket.mfa_delete == Some(MfaDelete::Enabled);
            let allowed = |named: &VersionRemoval| match decide(&all, removals, named, now) {
                Ok(_) if is_guarded => Err(Refusal::NeedsMfaCode),
                decided => decided,
            };
            let decisions: Vec<Result<Marker, Refusal>> = removals.versions.iter().map(allowed).collect();
            let goes = |version: &Version| {
                let named = removals.versions.iter().position(|named| named.sequence == version.sequence);
                named.is_some_and(|named| decisions[named].is_ok())
            };
            let left: Vec<Version> = all.iter().filter(|version| !goes(version)).cloned().collect();
            (left.len()..all.len()).for_each(|_| bucket.change(level, now));
            if !left.is_empty() {
                bucket.keys.insert(name.to_owned(), left);
            }
            outcomes.extend(decisions);
        }
        Ok(Done::Batch { outcomes })
    }

    /// One deletion after the other, each with a look at what is current.
    pub(super) fn expire_objects(&mut self, command: &ExpireObjects, now: Timestamp) -> Outcome {
        self.open(command.bucket)?;
        let mut outcomes = Vec::new();
        for (key, current) in &command.objects {
            let newest = self.open(command.bucket)?.keys.get(key.as_str()).and_then(|all| all.last());
            let is_current = newest.is_some_and(|v| v.sequence == *current && v.object.is_some());
            let delete = DeleteObject {
                target: Target { bucket: command.bucket, key: key.clone() },
                version: None,
                condition: None,
                entropy: command.entropy,
                author: Attachments::default().author,
                governance: Governance::Respected,
            };
            outcomes.push(match is_current {
                true => self.delete(&delete, now).map(|done| match done {
                    Done::Deleted { marker, .. } => marker,
                    other => panic!("{other:?}"),
                }),
                false => Err(Refusal::PreconditionFailed),
            });
        }
        Ok(Done::Batch { outcomes })
    }
}
