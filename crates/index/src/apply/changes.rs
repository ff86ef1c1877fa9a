//! The one function that writes what clients see of a bucket: versions, their tags and ACLs, and the configuration.
//!
//! **Architecture Invariant:** no command writes these rows itself, so whatever must follow every change belongs here.

use super::{Context, feed};
use crate::change::{Attribute, Change, Configuration, Version};
use crate::keys;
use crate::records::{BucketPhase, BucketRecord, Record, SettingRecord};
use esker_types::{BucketId, Timestamp};

/// Makes a change that has passed all checks. Callers of `Added` and `Removed` still have counters to update, and save the
/// bucket themselves, once for all versions of a key.
pub(super) fn commit(context: &mut Context<'_>, id: BucketId, bucket: &mut BucketRecord, change: Change<'_>) {
    let row = |of: fn(BucketId, &[u8], _) -> Vec<u8>, version: Version<'_>| {
        of(id, version.key.as_bytes(), version.sequence)
    };
    match change {
        Change::Created(settings) => {
            for (kind, value) in settings {
                context.save(keys::bucket_setting(id, *kind), &SettingRecord { value: value.clone() });
            }
            context.save_bucket(id, bucket);
        }
        Change::Filled(boundary) => {
            (bucket.phase, bucket.boundary) = (BucketPhase::Open, Some(boundary));
            (bucket.sequence, bucket.last_modified) = (boundary, Timestamp(boundary.0));
            bucket.settings += 1;
            context.save_bucket(id, bucket);
        }
        Change::Deleted => {
            bucket.phase = BucketPhase::Sealed;
            context.save_bucket(id, bucket);
        }
        Change::Configured(configuration) => configure(context, id, bucket, configuration),
        Change::Added(version, tags, acl) => {
            context.save(row(keys::version, version), version.record);
            if let Some(tags) = tags {
                context.save(row(keys::tags, version), tags);
            }
            if let Some(acl) = acl {
                context.save(row(keys::acl, version), acl);
            }
        }
        Change::Removed(version) => {
            context.rows.delete(row(keys::version, version));
            if version.record.object().is_some_and(|object| object.tags > 0) {
                context.rows.delete(row(keys::tags, version));
            }
            if version.record.access.has_acl {
                context.rows.delete(row(keys::acl, version));
            }
        }
        Change::Updated(version, attribute) => {
            context.save(row(keys::version, version), version.record);
            match attribute {
                Attribute::Tags(tags) => replace(context, row(keys::tags, version), tags),
                Attribute::Acl(acl) => replace(context, row(keys::acl, version), acl),
                Attribute::Retention | Attribute::LegalHold | Attribute::Encryption => {}
            }
        }
    }
    feed::record(context, id, bucket, change);
    (context.observer)(id, change);
}

fn configure(
    context: &mut Context<'_>,
    id: BucketId,
    bucket: &mut BucketRecord,
    configuration: Configuration<'_>,
) {
    match configuration {
        Configuration::Versioning(state, mfa_delete) => {
            (bucket.versioning, bucket.mfa_delete) = (state, mfa_delete);
        }
        Configuration::Lock(lock) => bucket.lock = Some(lock),
        Configuration::Setting(kind, value) => {
            let setting = value.map(|value| SettingRecord { value: value.clone() });
            replace(context, keys::bucket_setting(id, kind), setting.as_ref());
        }
        Configuration::History(history) => context.save(keys::history(id), history),
        Configuration::Quota(quota) => bucket.usage.quota = quota,
    }
    // The count voids decisions that were based on the old configuration. Only `apply` decides by the quota.
    bucket.settings += u64::from(!matches!(configuration, Configuration::Quota(_)));
    context.save_bucket(id, bucket);
}

fn replace(context: &mut Context<'_>, row: Vec<u8>, record: Option<&impl Record>) {
    match record {
        Some(record) => context.save(row, record),
        None => context.rows.delete(row),
    }
}
