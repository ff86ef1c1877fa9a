//! Starting, filling and discarding forks (snapshots 12 to 15). A fork fills and opens as an import does.

use super::snapshots::{after, pin, remove_pin};
use super::{
    Applied, Context, account_quota, buckets, changes, data, done, import, or_refuse, refuse, versions,
};
use crate::change::{Change, Configuration};
use crate::command::{ShareVersions, SharedVersion, StartFork, Target};
use crate::keys;
use crate::outcome::{Done, Marker, Refusal};
use crate::records::{
    Attachments, BucketPhase, BucketRecord, ForkRecord, OriginRecord, Role, VersionAccess, VersionRecord,
};
use crate::rows::RowsError;
use crate::snapshots::{all, is_fork_over, is_whole};
use crate::store::{Stored, load, open_bucket, rows_from, stored, version_in};
use esker_types::{BucketId, Sequence};

/// How many versions of a discarded fork one step of its purge releases.
const PURGED_PER_STEP: usize = 100;

fn fork_of(
    context: &Context<'_>,
    (id, bucket): (BucketId, &BucketRecord),
) -> Result<Option<ForkRecord>, RowsError> {
    // Sealing a filling bucket hides that it was one.
    if bucket.is_imported() || bucket.phase == BucketPhase::Sealed {
        return load(context.rows, &keys::fork(id));
    }
    Ok(None)
}

/// Refuses protection for a fork that will be discarded in spite of it (snapshots 14).
pub(super) fn check_lasting(
    context: &Context<'_>,
    bucket: (BucketId, &BucketRecord),
) -> Result<Result<(), Refusal>, RowsError> {
    let expires = fork_of(context, bucket)?.is_some_and(|fork| fork.expires.is_some());
    Ok(if expires { Err(Refusal::ForkExpires) } else { Ok(()) })
}

pub(crate) fn start(context: &mut Context<'_>, command: &StartFork) -> Applied {
    let StartFork { bucket: id, source: source_id, at, keep_seconds } = *command;
    let mut bucket = or_refuse!(import::filling(context, id)?);
    let origin: Option<OriginRecord> = load(context.rows, &keys::origin(id))?;
    if origin.is_none_or(|record| record.origin.ancestors().first() != Some(&source_id)) {
        refuse!(Refusal::Malformed);
    }
    if fork_of(context, (id, &bucket))?.is_some() {
        refuse!(Refusal::BucketAlreadyExists);
    }
    let source = match open_bucket(context.rows, source_id)? {
        None => refuse!(Refusal::NoSuchBucket),
        Some(source) if source.phase == BucketPhase::Filling => refuse!(Refusal::BucketFilling),
        Some(source) if source.mirror.role == Role::FillingMirror => refuse!(Refusal::MirrorFilling),
        Some(source) => source,
    };
    let (at, versioning) = (at.unwrap_or(source.sequence), source.versioning);
    let has_pin = is_whole(context.rows, (source_id, &source), at)?;
    if has_pin {
        let forks = usize::from(source.snapshots.pins).saturating_sub(all(context.rows, source_id)?.len());
        if forks >= usize::from(ForkRecord::PINS_PER_SOURCE_MAX) {
            refuse!(Refusal::TooManyForks);
        }
        pin(context, (source_id, source), at, keys::fork_pin(source_id, at, id))?;
    }
    let expires = keep_seconds.map(|seconds| after(context.time(), seconds));
    let purged_to = bytes::Bytes::new();
    context.save(keys::fork(id), &ForkRecord { source: source_id, at, has_pin, expires, purged_to });
    changes::commit(
        context,
        id,
        &mut bucket,
        Change::Configured(Configuration::Versioning(versioning, None)),
    );
    done()
}

pub(crate) fn share(context: &mut Context<'_>, command: &ShareVersions) -> Applied {
    let id = command.bucket;
    let mut bucket = or_refuse!(import::filling(context, id)?);
    let fork = fork_of(context, (id, &bucket))?;
    let Some(fork) = fork.filter(|_| command.versions.len() <= ShareVersions::VERSIONS_MAX) else {
        refuse!(Refusal::Malformed)
    };
    let mut outcomes = Vec::with_capacity(command.versions.len());
    for version in &command.versions {
        let shared = share_one(context, (command, &mut bucket), fork.source, version)?;
        outcomes.push(shared.map(|()| Marker::None));
    }
    Ok(Ok(Done::Batch { outcomes }))
}

fn share_one(
    context: &mut Context<'_>,
    (command, bucket): (&ShareVersions, &mut BucketRecord),
    source: BucketId,
    SharedVersion { key, sequence, has_tags }: &SharedVersion,
) -> Result<Result<(), Refusal>, RowsError> {
    // The row is read now, since a rotation or a conversion may have replaced its envelope and its manifest.
    let Some(Stored { record, tags, .. }) = stored(context.rows, source, key, *sequence)? else {
        refuse!(Refusal::NoSuchVersion)
    };
    let Some(object) = record.object() else { refuse!(Refusal::IsDeleteMarker) };
    let place = Sequence(record.last_modified.0);
    if context.rows.get(&keys::version(command.bucket, key.as_bytes(), place))?.is_some() {
        refuse!(Refusal::DateTaken);
    }
    let account = account_quota::total(context, &bucket.owner)?;
    let total = |held: u64| held.saturating_add(object.size);
    if account.is_some_and(|account| account.quota.is_some_and(|quota| total(account.bytes) > quota)) {
        refuse!(Refusal::AccountQuotaExceeded);
    }
    if let Some(manifest) = object.manifest {
        data::share(context, manifest, (source, command.bucket))?;
    }
    let tags = if *has_tags { tags } else { Vec::new() };
    let attachments = Attachments { tags, ..Attachments::by(command.author.clone()) };
    let record = VersionRecord { access: VersionAccess::default(), ..record };
    let target = Target { bucket: command.bucket, key: key.clone() };
    versions::insert(context, bucket, &target, (place, record), attachments).map(Ok)
}

/// Releases the source of a bucket, if that is a fork which still pins it.
pub(super) fn release_source(
    context: &mut Context<'_>,
    (id, bucket): (BucketId, &BucketRecord),
) -> Result<(), RowsError> {
    let Some(fork) = fork_of(context, (id, bucket))?.filter(|fork| fork.has_pin) else { return Ok(()) };
    let row = keys::fork_pin(fork.source, fork.at, id);
    if let Some(mut source) = open_bucket(context.rows, fork.source)? {
        remove_pin(context, (fork.source, &mut source), fork.at, row)?;
    }
    context.save(keys::fork(id), &ForkRecord { has_pin: false, ..fork });
    Ok(())
}

/// Deletes a fork that is over, with all its versions and in one commit. Its purge releases them.
pub(crate) fn discard(context: &mut Context<'_>, id: BucketId) -> Applied {
    let Some(bucket) = context.bucket_for_upkeep(id)? else { refuse!(Refusal::NoSuchBucket) };
    if !is_fork_over(context.rows, (id, &bucket), context.expiry_time())? {
        refuse!(Refusal::PreconditionFailed);
    }
    buckets::seal_unchecked(context, id, bucket)?;
    done()
}

/// Releases some versions of a discarded fork. Saves the bucket.
pub(super) fn purge_some(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &mut BucketRecord,
) -> Result<(), RowsError> {
    let mut fork = fork_of(context, (id, bucket))?;
    // Without its position, each step would scan the tombstones of all earlier ones.
    let start = fork.as_ref().map(|fork| fork.purged_to.clone()).unwrap_or_default();
    let found = rows_from(context.rows, &keys::bucket_versions(id), &start, PURGED_PER_STEP)?;
    let is_last = found.len() < PURGED_PER_STEP;
    bucket.versions = if is_last { 0 } else { bucket.versions.saturating_sub(found.len() as u64) };
    for (row, value) in found {
        let (key, sequence) =
            keys::split_version(&row).ok_or_else(|| RowsError::corrupt(&row, "bad version key"))?;
        let record = version_in(&row, value)?;
        let tags = record.object().filter(|object| object.tags > 0).map(|_| keys::tags(id, &key, sequence));
        let acl = record.access.has_acl.then(|| keys::acl(id, &key, sequence));
        for attached in [tags, acl, keys::id_row(id, &key, &record.id, sequence)].into_iter().flatten() {
            context.rows.delete(attached);
        }
        data::release_version(context, &record)?;
        if let Some(fork) = &mut fork {
            fork.purged_to = row.clone().into();
        }
        context.rows.delete(row);
    }
    if let Some(fork) = &fork {
        context.save(keys::fork(id), fork);
    }
    context.save_bucket(id, bucket);
    Ok(())
}
