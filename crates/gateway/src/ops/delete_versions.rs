//! Versions that DeleteObjects names by their ids, removed with one command for many of them: so every S3 client empties
//! buckets that keep versions as fast as one of ours could.

use super::OpContext;
use super::delete_objects::{KeyEntries, effect};
use esker_access::{Action, Removal};
use esker_index::command::{CommandBody, Expected, KeyRemovals, RemoveVersions, VersionRemoval};
use esker_index::outcome::{Done, Marker, Refusal};
use esker_objects::metadata::unexpected;
use esker_objects::refusal::refused;
use esker_objects::route::{BucketRef, Route};
use esker_s3::S3Error;
use esker_s3::xml::read::DeleteEntry;
use esker_s3::xml::results::DeleteOutcome;
use esker_types::{FormatLevel, ObjectKey, VersionId};
use futures::StreamExt as _;

/// Commands that are under way at a time for one request.
const COMMANDS_IN_FLIGHT: usize = 12;

/// An entry that names a version, with its place in the request.
pub(super) struct Named {
    at: usize,
    entry: DeleteEntry,
    key: ObjectKey,
    version: VersionRemoval,
    id: VersionId,
}

/// Takes the keys of which only versions are to be removed, without a condition, by somebody who may. The others are left:
/// what becomes of their entries depends on more than the version.
pub(super) fn take_named(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    route: Route,
    keys: &mut Vec<KeyEntries>,
) -> Vec<Named> {
    let mut taken = Vec::new();
    if cx.core.metadata.level(route.group) < FormatLevel::Three {
        return taken;
    }
    keys.retain(|entries| {
        let named: Option<Vec<Named>> = entries.iter().map(|entry| named(cx, bucket, entry)).collect();
        let Some(mut named) = named else { return true };
        named.sort_by_key(|named| named.version.sequence);
        if named.windows(2).any(|pair| pair[0].version.sequence == pair[1].version.sequence) {
            return true;
        }
        taken.append(&mut named);
        false
    });
    taken
}

fn named(cx: OpContext<'_>, bucket: &BucketRef, (at, entry): &(usize, DeleteEntry)) -> Option<Named> {
    let target = entry.target.as_ref().ok().filter(|target| target.if_match.is_none())?;
    // A null version's place in the order is in its rows alone.
    let Some(VersionId::Id(uuid)) = target.version else { return None };
    let id = VersionId::Id(uuid);
    // Where that depends on the version, it is left to a command of its own, which checks that it is still the same.
    let removal = cx.allowed.may_at_once(Action::DeleteObjectVersion, bucket, &target.key, Some(&id));
    removal.ok().filter(|removal| *removal == Removal::Allowed)?;
    let version = VersionRemoval { sequence: uuid.sequence(), expected: Expected::Id(id.clone()) };
    Some(Named { at: *at, entry: entry.clone(), key: target.key.clone(), version, id })
}

/// Removes the versions, and says what became of each.
pub(super) async fn remove(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    versions: &[Named],
) -> Vec<(usize, DeleteOutcome)> {
    let commands =
        versions.chunks(CommandBody::REMOVALS_PROPOSED_MAX).map(|some| remove_some(cx, bucket, some));
    let commands: Vec<_> = commands.collect();
    futures::stream::iter(commands).buffered(COMMANDS_IN_FLIGHT).concat().await
}

async fn remove_some(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    versions: &[Named],
) -> Vec<(usize, DeleteOutcome)> {
    let of_key = |versions: &[Named]| KeyRemovals {
        key: versions[0].key.clone(),
        retained: Vec::new(),
        versions: versions.iter().map(|named| named.version.clone()).collect(),
    };
    let keys: Vec<KeyRemovals> = versions.chunk_by(|one, next| one.key == next.key).map(of_key).collect();
    let command = |bucket| cx.allowed.attributed(RemoveVersions { bucket, keys: keys.clone() }.into());
    let done = cx.core.command(bucket, command).await;
    let outcomes: Vec<Result<Marker, S3Error>> = match done {
        Ok(Done::Batch { outcomes }) => outcomes.into_iter().map(removed).collect(),
        Ok(other) => vec![Err(unexpected(&other)); versions.len()],
        Err(error) => vec![Err(error); versions.len()],
    };
    versions.iter().zip(outcomes).map(|(named, outcome)| (named.at, tell(named, outcome))).collect()
}

/// To remove what is not there succeeds.
fn removed(outcome: Result<Marker, Refusal>) -> Result<Marker, S3Error> {
    match outcome {
        Err(Refusal::NoSuchVersion | Refusal::PreconditionFailed) => Ok(Marker::None),
        other => other.map_err(refused),
    }
}

fn tell(named: &Named, outcome: Result<Marker, S3Error>) -> DeleteOutcome {
    let DeleteEntry { key, version, .. } = named.entry.clone();
    match outcome.and_then(|marker| effect(Some(named.id.clone()), marker)) {
        Ok(marker) => DeleteOutcome::Deleted { key, version: Some(named.id.clone()), marker },
        Err(error) => DeleteOutcome::Failed { key, version, error },
    }
}
