//! Applies one change of a mirror's source, through the handler that a client's command would take. So locks bind it by the
//! mirror's own clock (changes 18, 23).

use super::{Checked, is_due, version};
use crate::apply::removal::{Addition, Removal};
use crate::apply::versions::{self, NewVersion};
use crate::apply::{Applied, Context, MfaCode, attachments, buckets, done, locks, or_refuse, refuse};
use crate::command::{
    Governance, PutAcl, PutBucketLock, PutLegalHold, PutRetention, PutTags, PutVersioning, Target,
};
use crate::outcome::Refusal;
use crate::records::{BucketRecord, ChangedVersion, Event, MirrorLink, MirroredChange, VersionEvent};
use crate::store;
use esker_types::{BucketId, Sequence, VersionId, VersionLock, VersioningState};

pub(super) fn change(
    context: &mut Context<'_>,
    id: BucketId,
    link: &mut MirrorLink,
    change: &MirroredChange,
) -> Checked<()> {
    let (bucket, record) = (or_refuse!(context.bucket(id)?), &change.record);
    // Views up to the horizon may have been answered.
    if record.date <= bucket.last_modified || record.date < link.horizon || !record.requester.is_bounded() {
        refuse!(Refusal::Malformed);
    }
    if !is_due(context, record.date) {
        refuse!(Refusal::DateOutOfRange);
    }
    context.replayed = Some(record.clone());
    context.mfa_code = if record.has_mfa_code { MfaCode::Given } else { MfaCode::Missing };
    let applied = match record.event {
        Event::Versioning(state, mfa_delete) => {
            buckets::put_versioning(context, &PutVersioning { bucket: id, state, mfa_delete })?
        }
        // It would take no sequence.
        Event::Lock(lock) if bucket.lock == Some(lock) => Err(Refusal::Malformed),
        Event::Lock(lock) => locks::put_bucket_lock(context, &PutBucketLock { bucket: id, lock })?,
        Event::Version(ref changed, ref event) => {
            let target = Target { bucket: id, key: changed.key.clone() };
            match event {
                VersionEvent::Added { .. } => add(context, bucket, &target, changed, change)?,
                _ => update(context, bucket, target, (changed, event), record.bypasses_governance)?,
            }
        }
    };
    context.replayed = None;
    Ok(applied.map(|_| link.mark = record.mark))
}

fn add(
    context: &mut Context<'_>,
    mut bucket: BucketRecord,
    target: &Target,
    changed: &ChangedVersion,
    change: &MirroredChange,
) -> Applied {
    let Some(given) = &change.version else { refuse!(Refusal::Malformed) };
    let (sequence, object) = (Sequence(bucket.sequence.0 + 1), given.record.object());
    let has_right_id = match bucket.versioning {
        VersioningState::Enabled => changed.id.carries(sequence),
        VersioningState::Suspended => changed.id == VersionId::Null,
        VersioningState::Unversioned => changed.id == VersionId::Null && object.is_some(),
    };
    let is_locked = object.is_some_and(|object| object.lock != VersionLock::default());
    // An imported id may look like the next one of ours, and must keep leading to its own version.
    let is_taken = changed.id != VersionId::Null
        && store::version(context.rows, (target.bucket, &bucket), target.key.as_bytes(), &changed.id)?
            .is_some();
    if !has_right_id || is_taken || changed.sequence != sequence || (is_locked && bucket.lock.is_none()) {
        refuse!(Refusal::Malformed);
    }
    let permission = or_refuse!(Addition::to(context, &bucket, target)?);
    let (body, attachments) = or_refuse!(version::take(context, &mut bucket, target, given)?);
    versions::add(context, &mut bucket, target, permission, NewVersion { body, attachments, entropy: 0 })?;
    done()
}

fn update(
    context: &mut Context<'_>,
    mut bucket: BucketRecord,
    target: Target,
    (changed, event): (&ChangedVersion, &VersionEvent),
    bypasses_governance: bool,
) -> Applied {
    let found = store::version(context.rows, (target.bucket, &bucket), target.key.as_bytes(), &changed.id)?;
    let Some(found) = found.filter(|(sequence, _)| *sequence == changed.sequence) else {
        refuse!(Refusal::HistoryDiverged)
    };
    let governance = if bypasses_governance { Governance::Bypassed } else { Governance::Respected };
    let (version, lock) = (Some(changed.id.clone()), changed.lock);
    match (event, lock.legal_hold) {
        (VersionEvent::Removed, _) => {
            let permission = or_refuse!(Removal::of(context, &bucket, found, governance));
            versions::remove(context, &mut bucket, &target, vec![permission])?;
            done()
        }
        (VersionEvent::Tags(tags), _) => {
            attachments::put_tags(context, &PutTags { target, version, tags: tags.clone() })
        }
        (VersionEvent::Acl(acl), _) => {
            attachments::put_acl(context, &PutAcl { target, version, acl: acl.clone() })
        }
        (VersionEvent::Retention, _) => locks::put_retention(
            context,
            &PutRetention { target, version, retention: lock.retention, governance },
        ),
        (VersionEvent::LegalHold, Some(hold)) => {
            locks::put_legal_hold(context, &PutLegalHold { target, version, hold })
        }
        (VersionEvent::LegalHold, None) | (VersionEvent::Added { .. }, _) => refuse!(Refusal::Malformed),
    }
}
