//! Keeps accounts within their quotas. Only an account that has one has a row, so that others' writes have none to update.

use super::{Applied, Context, accounts, done, refuse};
use crate::command::PutAccountQuota;
use crate::keys;
use crate::outcome::Refusal;
use crate::query::usage::of_account;
use crate::records::AccountUsage;
use crate::rows::{Rows, RowsError};
use crate::store::load;
use esker_types::FormatLevel;

pub(crate) fn put<R: Rows + ?Sized>(context: &mut Context<'_, R>, command: &PutAccountQuota) -> Applied {
    if accounts::is_removed(context, &command.owner)? {
        refuse!(Refusal::AccountRemoved);
    }
    let row = keys::account_usage(&command.owner);
    match command.quota {
        None => context.rows.delete(row),
        quota => {
            let usage = of_account(context.rows, &command.owner)?;
            context.save(row, &AccountUsage { quota, ..usage });
        }
    }
    done()
}

/// The account's usage, if it has a quota.
pub(super) fn find<R: Rows + ?Sized>(
    context: &Context<'_, R>,
    owner: &str,
) -> Result<Option<AccountUsage>, RowsError> {
    if context.group.level < FormatLevel::Four {
        return Ok(None);
    }
    load(context.rows, &keys::account_usage(owner))
}

/// Adds to the account's bytes, modulo 2^64 like every change of usage.
pub(super) fn add<R: Rows + ?Sized>(
    context: &mut Context<'_, R>,
    owner: &str,
    bytes: u64,
) -> Result<(), RowsError> {
    if bytes != 0
        && let Some(usage) = find(context, owner)?
    {
        let bytes = usage.bytes.wrapping_add(bytes);
        context.save(keys::account_usage(owner), &AccountUsage { bytes, ..usage });
    }
    Ok(())
}
