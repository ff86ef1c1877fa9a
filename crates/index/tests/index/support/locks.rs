//! Object Lock: random locks that end soon, and the contract.

use super::commands::{Dice, target};
use super::model::{Model, Version};
use esker_index::command::{
    Attachments, CommandBody, Governance, PutBucketLock, PutLegalHold, PutRetention, PutVersioning, Target,
};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_types::{
    BucketId, BucketLock, DefaultRetention, LegalHold, Retention, RetentionMode, RetentionPeriod, Timestamp,
    VersionId, VersionLock, VersioningState,
};

fn mode(dice: Dice) -> RetentionMode {
    if dice.other.is_multiple_of(2) { RetentionMode::Governance } else { RetentionMode::Compliance }
}

/// Mostly one that ends within a few commands.
fn retention(model: &Model, dice: Dice) -> Option<Retention> {
    let until = Timestamp::from_millis(model.time.millis() + u64::from(dice.millis % 32));
    (!dice.pick.is_multiple_of(4)).then(|| Retention { mode: mode(dice), until })
}

fn has_lock(model: &Model, bucket: BucketId) -> bool {
    model.buckets.get(&bucket).is_some_and(|bucket| bucket.lock.is_some())
}

/// Mostly none where the bucket can't have one.
pub(crate) fn version_lock(model: &Model, dice: Dice) -> VersionLock {
    if !has_lock(model, target(dice, 0).bucket) && !dice.entropy.is_multiple_of(64) {
        return VersionLock::default();
    }
    let legal_hold = [None, None, Some(LegalHold::Off), Some(LegalHold::On)][usize::from(dice.key % 4)];
    VersionLock { retention: retention(model, dice), legal_hold }
}

pub(crate) fn governance(model: &Model, dice: Dice) -> Governance {
    let is_known = has_lock(model, target(dice, 0).bucket) || dice.entropy.is_multiple_of(16);
    if is_known && dice.other < 100 { Governance::Bypassed } else { Governance::Respected }
}

pub(crate) fn change(model: &Model, dice: Dice, target: Target, version: Option<VersionId>) -> CommandBody {
    let state = model.buckets.get(&target.bucket).map(|bucket| bucket.state);
    match dice.kind % 8 {
        3 | 4 if state != Some(VersioningState::Enabled) && dice.pick.is_multiple_of(2) => {
            PutVersioning { bucket: target.bucket, state: VersioningState::Enabled, mfa_delete: None }.into()
        }
        3 | 4 if !has_lock(model, target.bucket) || dice.pick.is_multiple_of(4) => {
            let period = match dice.millis % 8 {
                0 => Some(RetentionPeriod::Days(1)),
                1 => Some(RetentionPeriod::Years(2)),
                2 => Some(RetentionPeriod::Days(0)),
                _ => None,
            };
            let default = period.map(|period| DefaultRetention { mode: mode(dice), period });
            PutBucketLock { bucket: target.bucket, lock: BucketLock { default } }.into()
        }
        3..=5 => {
            let hold = if dice.other < 100 { LegalHold::On } else { LegalHold::Off };
            PutLegalHold { target, version, hold }.into()
        }
        _ => {
            let (retention, governance) = (retention(model, dice), governance(model, dice));
            PutRetention { target, version, retention, governance }.into()
        }
    }
}

/// Whether a retention still keeps something from whoever asks.
fn counts(retention: Option<Retention>, governance: Governance, now: Timestamp) -> bool {
    match retention {
        Some(Retention { mode: RetentionMode::Compliance, until }) => until > now,
        Some(Retention { mode: RetentionMode::Governance, until }) => {
            until > now && governance == Governance::Respected
        }
        None => false,
    }
}

pub(crate) fn is_locked(version: &Version, governance: Governance, now: Timestamp) -> bool {
    let lock = version.attachments.lock;
    lock.legal_hold == Some(LegalHold::On) || counts(lock.retention, governance, now)
}

impl Model {
    pub(super) fn has_lock(&mut self, bucket: BucketId) -> Result<(), Refusal> {
        self.open(bucket)?.lock.map(|_| ()).ok_or(Refusal::NoObjectLock)
    }

    /// Only buckets with Object Lock have versions with locks.
    pub(super) fn can_lock(&mut self, bucket: BucketId, attachments: &Attachments) -> Result<(), Refusal> {
        if attachments.lock == VersionLock::default() { Ok(()) } else { self.has_lock(bucket) }
    }

    pub(super) fn put_bucket_lock(&mut self, put: &PutBucketLock) -> Outcome {
        self.is_at_level_3()?;
        if put.lock.default.is_some_and(|default| default.period == RetentionPeriod::Days(0)) {
            return Err(Refusal::Malformed);
        }
        let bucket = self.open(put.bucket)?;
        if bucket.state != VersioningState::Enabled {
            return Err(Refusal::InvalidBucketState);
        }
        bucket.changes += u64::from(bucket.lock != Some(put.lock));
        bucket.lock = Some(put.lock);
        Ok(Done::Nothing)
    }

    pub(super) fn put_retention(&mut self, put: &PutRetention) -> Outcome {
        let PutRetention { target, version, retention: new, governance } = put;
        self.has_lock(target.bucket)?;
        let now = self.time;
        self.change(target, version.as_ref(), |version| {
            let old = version.attachments.lock.retention;
            let is_longer = match (old, new) {
                (Some(old), Some(new)) => old.mode == new.mode && old.until <= new.until,
                _ => false,
            };
            if counts(old, *governance, now) && !is_longer {
                return Err(Refusal::VersionLocked);
            }
            version.attachments.lock.retention = *new;
            Ok(())
        })
    }

    pub(super) fn put_legal_hold(&mut self, put: &PutLegalHold) -> Outcome {
        self.has_lock(put.target.bucket)?;
        self.change(&put.target, put.version.as_ref(), |version| {
            version.attachments.lock.legal_hold = Some(put.hold);
            Ok(())
        })
    }
}
