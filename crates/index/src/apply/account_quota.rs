//! Keeps accounts within their quotas. Only an account that has one has a row, so that others' writes have none to update.

use super::{Applied, Context, accounts, done, refuse};
use crate::command::{PutAccountQuota, QuotaShare, ShareQuotas};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{AccountUsage, BytesElsewhere};
use crate::rows::RowsError;
use crate::store::accounts::account_usage;
use crate::store::load;
use esker_types::{FormatLevel, GroupId};

pub(crate) fn put(context: &mut Context<'_>, command: &PutAccountQuota) -> Applied {
    if accounts::is_removed(context, &command.owner)? {
        refuse!(Refusal::AccountRemoved);
    }
    set(context, &command.owner, command.quota)?;
    done()
}

pub(crate) fn share(context: &mut Context<'_>, command: &ShareQuotas) -> Applied {
    if command.accounts.len() > ShareQuotas::ACCOUNTS_MAX {
        refuse!(Refusal::Malformed);
    }
    for QuotaShare { owner, quota, elsewhere } in &command.accounts {
        if context.group_id != GroupId::DIRECTORY {
            set(context, owner, *quota)?;
        }
        if find(context, owner)?.is_some() {
            context.save(keys::bytes_elsewhere(owner), &BytesElsewhere(*elsewhere));
        }
    }
    done()
}

fn set(context: &mut Context<'_>, owner: &str, quota: Option<u64>) -> Result<(), RowsError> {
    let (row, elsewhere) = (keys::account_usage(owner), keys::bytes_elsewhere(owner));
    if quota.is_some() {
        let usage = account_usage(context.rows, owner)?;
        context.save(row, &AccountUsage { quota, ..usage });
        return Ok(());
    }
    context.rows.delete(row);
    if context.rows.get(&elsewhere)?.is_some() {
        context.rows.delete(elsewhere);
    }
    Ok(())
}

/// The account's usage in all groups, as far as this one knows, if it has a quota.
pub(super) fn total(context: &Context<'_>, owner: &str) -> Result<Option<AccountUsage>, RowsError> {
    let Some(own) = find(context, owner)? else { return Ok(None) };
    let BytesElsewhere(more) = load(context.rows, &keys::bytes_elsewhere(owner))?.unwrap_or_default();
    Ok(Some(AccountUsage { bytes: own.bytes.saturating_add(more), ..own }))
}

/// The account's usage in this group, if it has a quota.
fn find(context: &Context<'_>, owner: &str) -> Result<Option<AccountUsage>, RowsError> {
    if context.group.level < FormatLevel::Four {
        return Ok(None);
    }
    load(context.rows, &keys::account_usage(owner))
}

/// Adds to the account's bytes, modulo 2^64 like every change of usage.
pub(super) fn add(context: &mut Context<'_>, owner: &str, bytes: u64) -> Result<(), RowsError> {
    if bytes != 0
        && let Some(usage) = find(context, owner)?
    {
        let bytes = usage.bytes.wrapping_add(bytes);
        context.save(keys::account_usage(owner), &AccountUsage { bytes, ..usage });
    }
    Ok(())
}
