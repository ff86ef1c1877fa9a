//! Bucket commands: the directory of names (group 0) and the incarnations that order versions.

use super::{
    Applied, Context, MfaCode, account_quota, accounts, changes, data, deliveries, done, forks, kept, locks,
    or_refuse, past, refuse, uploads,
};
use crate::change::{Change, Configuration};
use crate::command::{
    ActivateBucket, CommandBody, CreateBucket, OpenBucket, PutBucketSetting, PutVersioning, RemoveBucket,
};
use crate::keys::{self, Purge, RowKind};
use crate::live::Tree;
use crate::mirrors;
use crate::outcome::{Done, Refusal, Step};
use crate::records::{
    BucketPhase, BucketRecord, BucketUsage, DirectoryEntry, DirectoryState, FeedPhase, InitialSettings,
    MirrorSummary, Origin, OriginRecord, Role, SettingKind, SettingRecord, SnapshotSummary,
};
use crate::rows::RowsError;
use crate::store::{load, rows_under};
use esker_types::{BucketId, FormatLevel, MfaDelete, Sequence, Timestamp, VersioningState};

fn check_initial(settings: &InitialSettings, origin: Option<&Origin>) -> Result<(), Refusal> {
    let bytes: usize = settings.iter().map(|(_, value)| value.len()).sum();
    let is_bounded = origin.is_none_or(|origin| origin.source.len() <= Origin::SOURCE_BYTES_MAX);
    if is_bounded && bytes <= CommandBody::SETTING_BYTES_MAX { Ok(()) } else { Err(Refusal::Malformed) }
}

pub(crate) fn create(context: &mut Context<'_>, command: &CreateBucket) -> Applied {
    let CreateBucket { name, owner, group, lock, settings, origin } = command;
    or_refuse!(locks::check(*lock));
    or_refuse!(check_initial(settings, origin.as_ref()));
    if accounts::is_removed(context, owner)? {
        refuse!(Refusal::AccountRemoved);
    }
    let row = keys::directory(name.as_str());
    if let Some(entry) = load::<DirectoryEntry>(context.rows, &row)? {
        if entry.owner == *owner {
            refuse!(Refusal::BucketAlreadyOwnedByYou { bucket: entry.id, group: entry.group });
        }
        refuse!(Refusal::BucketAlreadyExists);
    }
    context.group.last_bucket += 1;
    let id = BucketId(context.group.last_bucket);
    let entry = DirectoryEntry {
        id,
        group: *group,
        owner: owner.clone(),
        created: origin.as_ref().map_or(context.time(), |origin| origin.created.min(context.time())),
        state: DirectoryState::Creating,
        lock: *lock,
        settings: settings.clone(),
        origin: origin.clone(),
    };
    context.save(row, &entry);
    Ok(Ok(Done::BucketCreating { bucket: id, group: *group }))
}

pub(crate) fn open(context: &mut Context<'_>, command: &OpenBucket) -> Applied {
    let OpenBucket { bucket, name, owner, lock, settings, origin } = command;
    or_refuse!(locks::check(*lock));
    or_refuse!(check_initial(settings, origin.as_ref()));
    if load::<BucketRecord>(context.rows, &keys::bucket(*bucket))?.is_none() {
        // If the directory is in this group, it decides: two creators of one name may each try to open the incarnation.
        let entry: Option<DirectoryEntry> = load(context.rows, &keys::directory(name.as_str()))?;
        let origin = entry.filter(|entry| entry.id == *bucket).map_or(origin.clone(), |entry| entry.origin);
        let mut record = BucketRecord {
            name: name.clone(),
            owner: owner.clone(),
            phase: if origin.is_some() { BucketPhase::Filling } else { BucketPhase::Open },
            versioning: match lock {
                Some(_) => VersioningState::Enabled,
                None => VersioningState::Unversioned,
            },
            sequence: Sequence(0),
            last_modified: Timestamp(0),
            versions: 0,
            live: Tree::default(),
            settings: 0,
            lock: *lock,
            usage: BucketUsage::default(),
            mfa_delete: None,
            boundary: None,
            feed: FeedPhase::Never,
            snapshots: SnapshotSummary::default(),
            mirror: MirrorSummary::default(),
        };
        if let Some(origin) = origin {
            context.save(keys::origin(*bucket), &OriginRecord { origin, boundary: None });
        }
        past::begin(context, *bucket, &record);
        changes::commit(context, *bucket, &mut record, Change::Created(settings));
    }
    done()
}

pub(crate) fn activate(context: &mut Context<'_>, command: &ActivateBucket) -> Applied {
    let ActivateBucket { name, bucket } = command;
    let row = keys::directory(name.as_str());
    match load::<DirectoryEntry>(context.rows, &row)? {
        Some(mut entry) if entry.id == *bucket => {
            entry.state = DirectoryState::Active;
            entry.settings.clear();
            context.save(row, &entry);
            done()
        }
        _ => refuse!(Refusal::NoSuchBucket),
    }
}

pub(crate) fn seal(context: &mut Context<'_>, bucket: BucketId) -> Applied {
    let Some(record) = context.bucket_for_upkeep(bucket)? else { refuse!(Refusal::NoSuchBucket) };
    if context.phase == BucketPhase::Filling && record.phase != BucketPhase::Filling {
        refuse!(Refusal::BucketNotFilling);
    }
    if record.mirror.role != Role::Primary {
        refuse!(Refusal::BucketIsMirror);
    }
    if record.versions > 0 {
        refuse!(Refusal::BucketNotEmpty);
    }
    if record.snapshots.pins > 0 {
        refuse!(Refusal::BucketHasSnapshots);
    }
    if record.snapshots.kept.count > 0 && mirrors::keeping(context.rows, (bucket, &record))?.is_some() {
        refuse!(Refusal::BucketKeepsRemoved);
    }
    seal_unchecked(context, bucket, record)?;
    done()
}

/// Deletes a bucket with whatever it still has: unfinished uploads, kept versions, and a fork's versions.
pub(super) fn seal_unchecked(
    context: &mut Context<'_>,
    bucket: BucketId,
    mut record: BucketRecord,
) -> Result<(), RowsError> {
    forks::release_source(context, (bucket, &record))?;
    account_quota::add(context, &record.owner, record.charged_bytes().wrapping_neg())?;
    changes::commit(context, bucket, &mut record, Change::Deleted);
    Ok(())
}

pub(crate) fn remove(context: &mut Context<'_>, command: &RemoveBucket) -> Applied {
    let RemoveBucket { name, bucket } = command;
    let row = keys::directory(name.as_str());
    if load::<DirectoryEntry>(context.rows, &row)?.is_some_and(|entry| entry.id == *bucket) {
        context.rows.delete(row);
    }
    done()
}

/// How many rows of a kind one step of a purge removes.
const PURGED_PER_STEP: usize = 200;

pub(crate) fn purge(context: &mut Context<'_>, bucket: BucketId) -> Applied {
    let last = match load::<BucketRecord>(context.rows, &keys::bucket(bucket))? {
        None => return Ok(Ok(Done::Step(Step::Finished))),
        Some(record) if record.phase != BucketPhase::Sealed => refuse!(Refusal::Malformed),
        Some(mut record) if record.versions > 0 => {
            forks::purge_some(context, bucket, &mut record)?;
            return Ok(Ok(Done::Step(Step::More)));
        }
        Some(mut record) if record.snapshots.has_backlog() => {
            kept::release_some(context, bucket, &mut record, None)?;
            return Ok(Ok(Done::Step(Step::More)));
        }
        Some(record) => record.sequence,
    };
    if let Some((row, _)) = rows_under(context.rows, &keys::bucket_uploads(bucket), 1)?.pop() {
        let (key, upload) =
            keys::split_upload(&row).ok_or_else(|| RowsError::corrupt(&row, "bad key of an upload"))?;
        let parts = uploads::take_parts(context, bucket, upload)?;
        data::add_garbage(context, &uploads::stored(&parts));
        uploads::take_row(context, keys::upload(bucket, &key, upload))?;
        return Ok(Ok(Done::Step(Step::More)));
    }
    if context.group.level >= FormatLevel::Five && deliveries::outlive(context, bucket, last)? {
        // `ListUnfinished` names the bucket again once its last events have gone out.
        super::jobs::cancel_all(context, bucket)?;
        return Ok(Ok(Done::Step(Step::Finished)));
    }
    for kind in RowKind::purged(Purge::InSteps) {
        let found = rows_under(context.rows, &kind.of_bucket(bucket), PURGED_PER_STEP)?;
        if !found.is_empty() {
            found.into_iter().for_each(|(row, _)| context.rows.delete(row));
            return Ok(Ok(Done::Step(Step::More)));
        }
    }
    if context.group.level >= FormatLevel::Five {
        super::jobs::cancel_all(context, bucket)?;
    }
    RowKind::purged(Purge::Last).for_each(|kind| context.rows.delete(kind.of_bucket(bucket)));
    Ok(Ok(Done::Step(Step::Finished)))
}

pub(crate) fn put_versioning(context: &mut Context<'_>, command: &PutVersioning) -> Applied {
    let PutVersioning { bucket, state, mfa_delete } = *command;
    if state == VersioningState::Unversioned {
        refuse!(Refusal::Malformed);
    }
    let mut record = or_refuse!(context.bucket(bucket)?);
    if record.lock.is_some() && state != VersioningState::Enabled {
        refuse!(Refusal::InvalidBucketState);
    }
    let replication = keys::bucket_setting(bucket, SettingKind::REPLICATION);
    // A mirror's own settings don't stop its source's changes.
    let is_own = !context.is_mirroring;
    if is_own && state != VersioningState::Enabled && context.rows.get(&replication)?.is_some() {
        refuse!(Refusal::ReplicationNeedsVersioning);
    }
    // object-api 14, 17
    let is_on = |mfa_delete| mfa_delete == Some(MfaDelete::Enabled);
    if (is_on(record.mfa_delete) || is_on(mfa_delete)) && context.mfa_code == MfaCode::Missing {
        refuse!(Refusal::NeedsMfaCode);
    }
    if is_on(mfa_delete) {
        or_refuse!(forks::check_lasting(context, (bucket, &record))?);
    }
    let rules = keys::bucket_setting(bucket, SettingKind::LIFECYCLE);
    if is_own && is_on(mfa_delete) && context.rows.get(&rules)?.is_some() {
        refuse!(Refusal::MfaDeleteOrLifecycle);
    }
    past::order_other(context, bucket, &mut record);
    let before = record.versioning;
    let versioning = Configuration::Versioning(state, mfa_delete.or(record.mfa_delete));
    changes::commit(context, bucket, &mut record, Change::Configured(versioning));
    if before == VersioningState::Unversioned {
        past::begin(context, bucket, &record);
    }
    done()
}

pub(crate) fn put_setting(context: &mut Context<'_>, command: &PutBucketSetting) -> Applied {
    let PutBucketSetting { bucket, kind, value, known } = command;
    if value.as_ref().is_some_and(|value| value.len() > CommandBody::SETTING_BYTES_MAX) {
        refuse!(Refusal::Malformed);
    }
    let mut record = or_refuse!(context.readable_bucket(*bucket)?);
    if known.is_some_and(|known| known != record.settings) {
        refuse!(Refusal::SettingsMoved);
    }
    if *kind == SettingKind::LIFECYCLE && value.is_some() && record.mfa_delete == Some(MfaDelete::Enabled) {
        refuse!(Refusal::MfaDeleteOrLifecycle);
    }
    let before: Option<SettingRecord> = load(context.rows, &keys::bucket_setting(*bucket, *kind))?;
    if before.map(|setting| setting.value) != *value {
        let setting = Configuration::Setting(*kind, value.as_ref());
        changes::commit(context, *bucket, &mut record, Change::Configured(setting));
    }
    done()
}
