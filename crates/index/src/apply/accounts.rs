//! The removal of accounts, from level 5 on. An identity marks an account as removed. It can be written only while the account
//! owns nothing, and afterwards the account gets nothing, so the order of the log decides every race.

use super::Context;
use crate::keys::{self, REMOVED_ACCOUNT};
use crate::rows::RowsError;
use crate::store::accounts::{has_unfinished_batch_job, owns_bucket};
use crate::store::rows_under;
use bytes::Bytes;
use esker_types::FormatLevel;

/// The accounts that these changes of identities remove.
pub(super) fn removed_by(changes: &[(String, Option<Bytes>)], level: FormatLevel) -> Vec<&str> {
    let written = changes.iter().filter(|(_, value)| value.is_some() && level >= FormatLevel::Five);
    written.filter_map(|(name, _)| name.strip_prefix(REMOVED_ACCOUNT)).collect()
}

/// Whether the account has a bucket, even a half-created one, a target, or an unfinished batch job. Other jobs end with their bucket.
pub(super) fn is_in_use(context: &Context<'_>, owner: &str) -> Result<bool, RowsError> {
    if let Ok(account) = owner.parse()
        && has_unfinished_batch_job(context.rows, account)?
    {
        return Ok(true);
    }
    let has_target = !rows_under(context.rows, &keys::target(&format!("{owner}:")), 1)?.is_empty();
    Ok(has_target || owns_bucket(context.rows, owner)?)
}

pub(super) fn is_removed(context: &Context<'_>, owner: &str) -> Result<bool, RowsError> {
    let mark = keys::identity(&format!("{REMOVED_ACCOUNT}{owner}"));
    Ok(context.group.level >= FormatLevel::Five && context.rows.get(&mark)?.is_some())
}
