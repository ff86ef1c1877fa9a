//! Permission to remove versions for good. A command gets it before its first write, since a refusal later would leave half
//! of the command in the rows; and nothing removes a version without it, so that no new command can forget to ask.

use super::{Context, locks};
use crate::command::{Governance, Target};
use crate::keys;
use crate::outcome::{Marker, Refusal};
use crate::records::{BucketPhase, BucketRecord, VersionRecord};
use crate::rows::RowsError;
use crate::store::{Placed, load, null_sequence};
use esker_types::{MfaDelete, VersioningState};

/// Whether a command may remove versions for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removals {
    /// It may.
    Allowed,
    /// Whoever sent it may not.
    Refused,
}

/// Whether a command's sender gave a code of an MFA device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MfaCode {
    /// They gave none.
    Missing,
    /// They gave one, which is used up.
    Given,
}

/// Permission to remove one version.
#[derive(Debug)]
pub(super) struct Removal(Placed);

/// Permission to add a version to a key, in the place of the null version if the new one is to be that.
#[derive(Debug)]
pub(super) struct Addition(Option<Removal>);

impl Removal {
    /// To remove a version of a key that is named by its id, which takes a code where MFA delete is on (object-api 14).
    pub(super) fn of(
        context: &Context<'_>,
        bucket: &BucketRecord,
        version: Placed,
        governance: Governance,
    ) -> Result<Removal, Refusal> {
        // Locks and MFA delete bind only once an import has finished (import 35).
        if bucket.phase == BucketPhase::Filling {
            return Removal::unlocked(context, version);
        }
        let removal = Removal::without_code(context, version, governance)?;
        match (bucket.mfa_delete, context.mfa_code) {
            (Some(MfaDelete::Enabled), MfaCode::Missing) => Err(Refusal::NeedsMfaCode),
            _ => Ok(removal),
        }
    }

    fn without_code(
        context: &Context<'_>,
        (sequence, record): Placed,
        governance: Governance,
    ) -> Result<Removal, Refusal> {
        if record.object().is_some_and(|object| locks::keeps(object.lock, governance, context.expiry_time()))
        {
            return Err(Refusal::VersionLocked);
        }
        Removal::unlocked(context, (sequence, record))
    }

    fn unlocked(context: &Context<'_>, version: Placed) -> Result<Removal, Refusal> {
        match context.removals {
            Removals::Allowed => Ok(Removal(version)),
            Removals::Refused => Err(Refusal::RemovesVersion),
        }
    }

    /// The version that goes.
    pub(super) fn version(&self) -> &Placed {
        &self.0
    }

    /// Whether it removes a delete marker.
    pub(super) fn marker(&self) -> Marker {
        if self.0.1.object().is_some() { Marker::None } else { Marker::Removed }
    }

    pub(super) fn into_version(self) -> Placed {
        self.0
    }
}

impl Addition {
    /// To add the next version of a key, as the bucket's state says.
    pub(super) fn to(
        context: &Context<'_>,
        bucket: &BucketRecord,
        target: &Target,
    ) -> Result<Result<Addition, Refusal>, RowsError> {
        if bucket.versioning == VersioningState::Enabled {
            return Ok(Ok(Addition(None)));
        }
        let key = target.key.as_bytes();
        let Some(sequence) = null_sequence(context.rows, target.bucket, key)? else {
            return Ok(Ok(Addition(None)));
        };
        let row = keys::version(target.bucket, key, sequence);
        let record: VersionRecord =
            load(context.rows, &row)?.ok_or_else(|| RowsError::corrupt(&row, "the version is missing"))?;
        let removal = Removal::without_code(context, (sequence, record), Governance::Respected);
        Ok(removal.map(|removal| Addition(Some(removal))))
    }

    /// The bytes that replacing a version will free. One that is kept for a snapshot frees none (snapshots 11).
    pub(super) fn replaced_bytes(&self, bucket: &BucketRecord) -> u64 {
        let replaced =
            self.0.as_ref().map(Removal::version).filter(|(made, _)| !bucket.snapshots.keeps(*made));
        replaced.and_then(|(_, record)| record.object()).map_or(0, |object| object.size)
    }

    pub(super) fn into_replaced(self) -> Option<Removal> {
        self.0
    }
}
