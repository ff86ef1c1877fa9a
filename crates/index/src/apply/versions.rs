//! Adding and removing versions: the one place that does so, and updates the rows of ids, the live-key index, the bucket's
//! counters and its past with them, so that they can't disagree.

use super::removal::{Addition, Removal};
use super::usage::{self, Rank};
use super::{Context, attachments, changes, data, encryption, kept, past};
use crate::change::{Change, Version};
use crate::clock::is_far_ahead;
use crate::command::Target;
use crate::keys;
use crate::records::{
    AclRecord, Attachments, BucketPhase, BucketRecord, Usage, VersionAccess, VersionBody, VersionRecord,
    version_id,
};
use crate::rows::RowsError;
use crate::store::{Placed, load_number, newest};
use esker_types::{Sequence, VersioningState};

/// A version that has no place yet.
pub(super) struct NewVersion {
    pub(super) body: VersionBody,
    pub(super) attachments: Attachments,
    /// For its id.
    pub(super) entropy: u64,
}

/// Adds a version as the bucket's state says; where that is the null version, the older one goes in the same step.
/// Saves the bucket.
pub(super) fn add(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    permission: Addition,
    new: NewVersion,
) -> Result<(Sequence, VersionRecord), RowsError> {
    let (sequence, last_modified) = past::order(context, target.bucket, bucket);
    let given = context.replayed.as_ref().and_then(|change| Some(change.version()?.id.clone()));
    let id = given.unwrap_or_else(|| version_id(bucket.versioning, sequence, new.entropy));
    let replaced = permission.into_replaced();
    let was_live = set_live(context, bucket, target, matches!(new.body, VersionBody::Object(_)))?;
    let mut change = Usage::default();
    // New keys, which are most, cost no search for the version before.
    if was_live && usage::is_version_counted(bucket, target, sequence) {
        change = change - of_current(context, bucket, target, replaced.as_ref())?;
    }
    if let Some(replaced) = replaced {
        let replaced = take_row(context, bucket, target, replaced)?;
        change = change - usage::of_version(bucket, target, &replaced, Rank::Older);
        past::removed(context, target, bucket, replaced, Some((sequence, last_modified)))?;
    }
    let NewVersion { body, mut attachments, .. } = new;
    // A bucket's dates stay in an abandoned future, but a lock that nobody can lift must not count from there.
    let is_misdated = context.group.clock().was_set_back() && is_far_ahead(last_modified, context.time());
    let written = if is_misdated { context.time() } else { last_modified };
    let default = bucket.lock.and_then(|lock| lock.default).map(|default| default.of_version(written));
    attachments.lock.retention = attachments.lock.retention.or(default);
    let record = VersionRecord { id, last_modified, author: None, access: VersionAccess::default(), body };
    let added = put_row(context, bucket, target, (sequence, record), attachments)?;
    change = change + usage::of_version(bucket, target, &added, Rank::Newest);
    usage::change(context, bucket, target, change)?;
    context.save_bucket(target.bucket, bucket);
    Ok(added)
}

/// Adds a version to a filling bucket or mirror, at any free place among its key's. Saves the bucket.
pub(super) fn insert(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    (sequence, record): Placed,
    attachments: Attachments,
) -> Result<(), RowsError> {
    let current = newest(context.rows, target.bucket, target.key.as_bytes())?;
    let (mut change, mut rank) = (Usage::default(), Rank::Older);
    if current.as_ref().is_none_or(|(current, _)| *current < sequence) {
        rank = Rank::Newest;
        set_live(context, bucket, target, record.object().is_some())?;
        if let Some(current) = &current {
            change = change - usage::of_promotion(bucket, target, current);
        }
    }
    bucket.sequence = bucket.sequence.max(sequence);
    bucket.last_modified = bucket.last_modified.max(record.last_modified);
    if bucket.phase == BucketPhase::Filling {
        count_imported(context, target, sequence, 1)?;
    }
    let added = put_row(context, bucket, target, (sequence, record), attachments)?;
    change = change + usage::of_version(bucket, target, &added, rank);
    usage::change(context, bucket, target, change)?;
    context.save_bucket(target.bucket, bucket);
    Ok(())
}

/// Counts an imported version in the hour of its date, for timelines (import 17).
fn count_imported(
    context: &mut Context<'_>,
    target: &Target,
    sequence: Sequence,
    by: i64,
) -> Result<(), RowsError> {
    let row = keys::imported_hour(target.bucket, sequence);
    match load_number(context.rows, &row)?.unwrap_or(0).saturating_add_signed(by) {
        0 => context.rows.delete(row),
        count => context.rows.put(row, count.to_be_bytes().to_vec()),
    }
    Ok(())
}

/// Gives a version its attachments, and writes its rows. Returns what it is.
fn put_row(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    (sequence, mut record): Placed,
    attachments: Attachments,
) -> Result<Placed, RowsError> {
    // The body has its storage class already, so that a restored version keeps its own.
    let Attachments { author, owner, acl, tags, lock, encryption, storage_class: _ } = attachments;
    (record.author, record.access.owner) = (author, owner);
    let (mut tags_row, mut acl_row) = (None, None);
    if let VersionBody::Object(object) = &mut record.body {
        (tags_row, acl_row) = (attachments::count_tags(object, tags), acl.map(|acl| AclRecord { acl }));
        record.access.has_acl = acl_row.is_some();
        object.lock = lock;
        // What is copied or restored has its data's envelope already.
        object.envelope = encryption.map(|new| Box::new(new.envelope)).or(object.envelope.take());
    }
    encryption::count(context, record.envelope())?;
    let version = Version { key: &target.key, sequence, record: &record };
    changes::commit(
        context,
        target.bucket,
        bucket,
        Change::Added(version, tags_row.as_ref(), acl_row.as_ref()),
    );
    if let Some(row) = keys::id_row(target.bucket, target.key.as_bytes(), &record.id, sequence) {
        context.rows.put(row, sequence.0.to_be_bytes().to_vec());
    }
    bucket.versions += 1;
    Ok((sequence, record))
}

/// What a key's current object counts for being current. It is looked for before its rows are touched.
fn of_current(
    context: &Context<'_>,
    bucket: &BucketRecord,
    target: &Target,
    replaced: Option<&Removal>,
) -> Result<Usage, RowsError> {
    match replaced {
        // It is all that the key has.
        Some(replaced) if bucket.versioning == VersioningState::Unversioned => {
            Ok(usage::of_promotion(bucket, target, replaced.version()))
        }
        _ => {
            let current = newest(context.rows, target.bucket, target.key.as_bytes())?;
            Ok(current.map_or(Usage::default(), |current| usage::of_promotion(bucket, target, &current)))
        }
    }
}

/// Removes versions of a key for good, in this order. Each removal takes a place in the bucket's, unless that is filling.
/// Saves the bucket.
pub(super) fn remove(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    permissions: Vec<Removal>,
) -> Result<(), RowsError> {
    if permissions.is_empty() {
        return Ok(());
    }
    let (mut change, mut current) = (Usage::default(), None::<Placed>);
    for permission in permissions {
        past::order_other(context, target.bucket, bucket);
        let removed = take_row(context, bucket, target, permission)?;
        change = change - usage::of_version(bucket, target, &removed, Rank::Older);
        // To look for it is to scan, which is done once as long as it stays.
        if current.as_ref().is_none_or(|(sequence, _)| *sequence == removed.0) {
            current = newest(context.rows, target.bucket, target.key.as_bytes())?;
        }
        if current.as_ref().is_none_or(|(sequence, _)| *sequence < removed.0) {
            let is_live = current.as_ref().is_some_and(|(_, record)| record.object().is_some());
            set_live(context, bucket, target, is_live)?;
            change = change - usage::of_promotion(bucket, target, &removed);
            if let Some(current) = &current {
                change = change + usage::of_promotion(bucket, target, current);
            }
        }
        let current = current.as_ref().map(|(sequence, record)| (*sequence, record.last_modified));
        past::removed(context, target, bucket, removed, current)?;
    }
    usage::change(context, bucket, target, change)?;
    context.save_bucket(target.bucket, bucket);
    Ok(())
}

/// Removes a version's rows, and its hold on its data unless a snapshot or a mirror may need it. Returns what it was.
fn take_row(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    permission: Removal,
) -> Result<Placed, RowsError> {
    let key = target.key.as_bytes();
    let is_kept = bucket.keeps(permission.version().0);
    if is_kept {
        kept::keep(context, bucket, target, permission.version())?;
    }
    let (sequence, record) = permission.into_version();
    let version = Version { key: &target.key, sequence, record: &record };
    changes::commit(context, target.bucket, bucket, Change::Removed(version));
    if let Some(row) = keys::id_row(target.bucket, key, &record.id, sequence) {
        context.rows.delete(row);
    }
    if bucket.phase == BucketPhase::Filling {
        count_imported(context, target, sequence, -1)?;
    }
    bucket.versions = bucket
        .versions
        .checked_sub(1)
        .ok_or_else(|| RowsError::corrupt(key, "more versions than counted"))?;
    if !is_kept {
        data::release_version(context, &record)?;
    }
    Ok((sequence, record))
}

/// Says whether the key's newest version is an object. Returns whether it was one before.
fn set_live(
    context: &mut Context<'_>,
    bucket: &mut BucketRecord,
    target: &Target,
    is_live: bool,
) -> Result<bool, RowsError> {
    let (prefix, key) = (keys::live(target.bucket), target.key.as_bytes());
    match is_live {
        true => bucket.live.insert(context.rows, &prefix, key).map(|is_new| !is_new),
        false => bucket.live.remove(context.rows, &prefix, key),
    }
}
