//! Identities, and the log by which followers learn what changed.

use super::{Applied, Context, accounts, refuse};
use crate::command::{ChangeIdentities, CommandBody};
use crate::keys;
use crate::outcome::{Done, Refusal};
use crate::records::{IdentitiesRecord, IdentityChangeRecord, IdentityRecord};
use crate::rows::RowsError;
use crate::store::load;
use std::ops::ControlFlow;

/// How many changes followers can be behind before they have to read everything.
const LOGGED_MAX: u64 = 10_000;

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeIdentities) -> Applied {
    let ChangeIdentities { known, changes } = command;
    let fits = |(name, value): &(String, Option<bytes::Bytes>)| {
        (1..=CommandBody::IDENTITY_NAME_BYTES_MAX).contains(&name.len())
            && value.as_ref().is_none_or(|value| value.len() <= CommandBody::IDENTITY_BYTES_MAX)
    };
    if changes.len() > CommandBody::IDENTITY_CHANGES_MAX || !changes.iter().all(fits) {
        refuse!(Refusal::Malformed);
    }
    let mut record: IdentitiesRecord = load(context.rows, &keys::identities_record())?.unwrap_or_default();
    if record.version != *known {
        refuse!(Refusal::IdentitiesMoved { version: record.version });
    }
    let removed = accounts::removed_by(changes, context.group.level);
    for owner in &removed {
        if accounts::is_in_use(context, owner)? {
            refuse!(Refusal::AccountNotEmpty);
        }
    }
    for owner in removed {
        context.rows.delete(keys::account_usage(owner));
    }
    record.version += 1;
    for (place, (name, value)) in (0..).zip(changes) {
        let row = keys::identity(name);
        match value {
            Some(value) => {
                context.save(row, &IdentityRecord { changed: record.version, value: value.clone() });
            }
            None => context.rows.delete(row),
        }
        let change = IdentityChangeRecord { name: name.clone() };
        context.save(keys::identity_change(record.version, place), &change);
        record.logged += 1;
    }
    shorten_log(context, &mut record)?;
    context.save(keys::identities_record(), &record);
    Ok(Ok(Done::IdentitiesChanged { version: record.version }))
}

/// Removes the oldest changes that are too many, and whatever else made the same version.
fn shorten_log(context: &mut Context<'_>, record: &mut IdentitiesRecord) -> Result<(), RowsError> {
    let most = record.logged.saturating_sub(LOGGED_MAX);
    if most == 0 {
        return Ok(());
    }
    let (start, end) = (keys::identity_changes_from(record.logged_after + 1), keys::identity_changes());
    let mut removed = Vec::new();
    let mut version = record.logged_after;
    context.rows.scan(&start, &keys::prefix_end(&end), &mut |row, _| {
        let made = keys::split_identity_change(row).unwrap_or(version);
        if removed.len() as u64 >= most && made != version {
            return ControlFlow::Break(());
        }
        version = made;
        removed.push(row.to_vec());
        ControlFlow::Continue(())
    })?;
    record.logged_after = version;
    record.logged -= removed.len() as u64;
    removed.into_iter().for_each(|row| context.rows.delete(row));
    Ok(())
}
