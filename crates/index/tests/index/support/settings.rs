//! Versioning, MFA delete and settings of buckets: random changes, and the contract.

use super::commands::{Dice, SETTINGS};
use super::model::Model;
use bytes::Bytes;
use esker_index::command::{
    BucketCommand, CommandBody, Guard, ObjectCommand, PutBucketSetting, PutVersioning,
};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::SettingKind;
use esker_types::{BucketId, FormatLevel, MfaDelete, VersioningState};

/// Mostly nothing about MFA delete.
pub(crate) fn put_versioning(bucket: BucketId, dice: Dice) -> CommandBody {
    let is_enabled = dice.other.is_multiple_of(2);
    let state = if is_enabled { VersioningState::Enabled } else { VersioningState::Suspended };
    let mfa_delete = match dice.pick % 8 {
        0 => Some(MfaDelete::Disabled),
        1 | 2 => Some(MfaDelete::Enabled),
        _ => None,
    };
    PutVersioning { bucket, state, mfa_delete }.into()
}

pub(crate) fn put_setting(model: &Model, bucket: BucketId, dice: Dice) -> CommandBody {
    let changes = model.buckets.get(&bucket).map_or(0, |bucket| bucket.changes);
    PutBucketSetting {
        bucket,
        kind: SETTINGS[usize::from(dice.other) % SETTINGS.len()],
        value: (!dice.pick.is_multiple_of(4)).then(|| Bytes::from(vec![dice.millis % 2])),
        known: dice.pick.is_multiple_of(3).then_some(changes + u64::from(dice.key % 2)),
    }
    .into()
}

/// The same with a code, if that can help.
pub(crate) fn with_code(command: CommandBody) -> CommandBody {
    match command {
        CommandBody::Object(ObjectCommand::DeleteObject(_))
        | CommandBody::Bucket(BucketCommand::PutVersioning(_)) => command.with(Guard::MfaVerified),
        other => other,
    }
}

impl Model {
    pub(super) fn put_versioning(&mut self, put: &PutVersioning) -> Outcome {
        if put.mfa_delete.is_some() {
            self.is_at_level_3()?;
        }
        let (level, now, has_code) = (self.cluster.level, self.time, self.has_code);
        let bucket = self.open(put.bucket)?;
        if bucket.lock.is_some() && put.state == VersioningState::Suspended {
            return Err(Refusal::InvalidBucketState);
        }
        let is_on = [bucket.mfa_delete, put.mfa_delete].contains(&Some(MfaDelete::Enabled));
        if is_on && !has_code {
            return Err(Refusal::NeedsMfaCode);
        }
        let has_rules = bucket.settings.contains_key(&SettingKind::LIFECYCLE);
        if has_rules && put.mfa_delete == Some(MfaDelete::Enabled) {
            return Err(Refusal::MfaDeleteOrLifecycle);
        }
        bucket.changes += u64::from(level > FormatLevel::One);
        bucket.state = put.state;
        bucket.mfa_delete = put.mfa_delete.or(bucket.mfa_delete);
        bucket.change(level, now);
        Ok(Done::Nothing)
    }

    pub(super) fn put_setting(&mut self, put: &PutBucketSetting) -> Outcome {
        let level = self.cluster.level;
        if level == FormatLevel::One || level == FormatLevel::Two && put.known.is_some() {
            return Err(Refusal::Malformed);
        }
        let bucket = self.open(put.bucket)?;
        if put.known.is_some_and(|known| known != bucket.changes) {
            return Err(Refusal::SettingsMoved);
        }
        let is_rule = put.kind == SettingKind::LIFECYCLE && put.value.is_some();
        if is_rule && bucket.mfa_delete == Some(MfaDelete::Enabled) {
            return Err(Refusal::MfaDeleteOrLifecycle);
        }
        let before = bucket.settings.clone();
        match &put.value {
            Some(value) => bucket.settings.insert(put.kind, value.clone()),
            None => bucket.settings.remove(&put.kind),
        };
        bucket.changes += u64::from(bucket.settings != before);
        Ok(Done::Nothing)
    }
}
