//! What must hold of identities and the log of their changes.

use super::ensure;
use crate::keys;
use crate::records::{IdentitiesRecord, IdentityChangeRecord, IdentityRecord};
use crate::rows::ReadRows;
use crate::store::{load, records_under};
use std::collections::BTreeSet;

/// The log has what it says; every identity was changed at a version that there was, and the log names that change if it
/// reaches back so far.
pub(super) fn check(rows: &dyn ReadRows) -> Result<(), String> {
    let failed = |e: crate::rows::RowsError| e.to_string();
    let record: IdentitiesRecord =
        load(rows, &keys::identities_record()).map_err(failed)?.unwrap_or_default();
    let changes: Vec<(u64, IdentityChangeRecord)> =
        records_under(rows, &keys::identity_changes(), keys::split_identity_change).map_err(failed)?;
    let identities: Vec<(String, IdentityRecord)> =
        records_under(rows, &keys::identities(), keys::split_identity).map_err(failed)?;

    let count = changes.len() as u64;
    ensure(count == record.logged, || format!("{count} changes, but {} are counted", record.logged))?;
    let logged = |version: u64| version > record.logged_after && version <= record.version;
    let wrong = changes.iter().find(|(version, _)| !logged(*version));
    ensure(wrong.is_none(), || format!("the log of {record:?} has {wrong:?}"))?;
    let changes: BTreeSet<(u64, &str)> =
        changes.iter().map(|(version, change)| (*version, change.name.as_str())).collect();
    let lost = identities.iter().find(|(name, identity)| {
        let changed = identity.changed;
        changed > record.version || (logged(changed) && !changes.contains(&(changed, name.as_str())))
    });
    ensure(lost.is_none(), || format!("no change made {lost:?}"))
}
