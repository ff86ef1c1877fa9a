//! Identities, and what changed of them.

use super::spec::{QuerySpec, query};
use crate::codec::wire;
use crate::keys;
use crate::records::{IdentitiesRecord, IdentityChangeRecord, IdentityRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::load;
use crate::store::scan::decode;
use bytes::Bytes;
use std::ops::ControlFlow;

/// An answer that has so many bytes takes nothing more.
const ANSWER_BYTES: usize = 1 << 20;
/// As many rows of the log as one answer looks at, and the others that made the same version.
const CHANGES_PER_ANSWER: usize = 1_000;
/// What an entry takes beside its name and value, at least.
const ENTRY_BYTES: usize = 16;

/// The identities that changed lately (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetIdentityChanges {
    /// The version that the asker knows; 0 if none.
    pub since: u64,
}
query! { GetIdentityChanges { since } = 17, level: Three }

impl QuerySpec for GetIdentityChanges {
    const ANSWER_TAG: &'static [u8] = &[16];
    /// None if the log does not reach back to the version, or that is none of this cluster's: the asker has to read all.
    type Answer = Option<IdentityChanges>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { since } = *self;
        let record: IdentitiesRecord = load(rows, &keys::identities_record())?.unwrap_or_default();
        if !(record.logged_after..=record.version).contains(&since) {
            return Ok(None);
        }
        let mut answer = IdentityChanges { version: since, changes: Vec::new() };
        let Logged { changes, more } = logged(rows, since)?;
        let mut bytes = 0;
        for (version, name) in changes {
            // Only whole versions, so that the next question goes on behind one.
            if version > answer.version && bytes >= ANSWER_BYTES {
                return Ok(Some(answer));
            }
            answer.version = version;
            let identity: Option<IdentityRecord> = load(rows, &keys::identity(&name))?;
            // It comes with its last change.
            if identity.as_ref().is_some_and(|identity| identity.changed > version) {
                continue;
            }
            let value = identity.map(|identity| identity.value);
            bytes += ENTRY_BYTES + name.len() + value.as_ref().map_or(0, Bytes::len);
            answer.changes.push((name, value));
        }
        if !more {
            answer.version = record.version;
        }
        Ok(Some(answer))
    }
}

/// Identities that changed, as of one moment.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct IdentityChanges {
    /// How far this brings the asker, who asks again until it stays the same. 0 only if nobody ever changed anything.
    pub version: u64,
    /// Names and their newest values, none for what was removed. Oldest change first, and about 1 MiB at most.
    pub changes: Vec<(String, Option<Bytes>)>,
}
wire! { IdentityChanges { version, changes } }

/// Some changes in order: the versions that they made, and names.
struct Logged {
    changes: Vec<(u64, String)>,
    more: bool,
}

fn logged(rows: &dyn ReadRows, since: u64) -> Result<Logged, RowsError> {
    let mut found: Vec<(Vec<u8>, Bytes)> = Vec::new();
    let mut more = false;
    let end = keys::prefix_end(&keys::identity_changes());
    rows.scan(&keys::identity_changes_from(since.saturating_add(1)), &end, &mut |row, value| {
        let version = keys::split_identity_change(row);
        let goes_on = found.last().is_none_or(|(last, _)| keys::split_identity_change(last) == version);
        if found.len() >= CHANGES_PER_ANSWER && !goes_on {
            more = true;
            return ControlFlow::Break(());
        }
        found.push((row.to_vec(), value.clone()));
        ControlFlow::Continue(())
    })?;
    let change = |(row, value): (Vec<u8>, Bytes)| {
        let version =
            keys::split_identity_change(&row).ok_or_else(|| RowsError::corrupt(&row, "malformed key"))?;
        let record: IdentityChangeRecord = decode(&row, value)?;
        Ok((version, record.name))
    };
    Ok(Logged { changes: found.into_iter().map(change).collect::<Result<_, RowsError>>()?, more })
}

/// All identities in order of their names (group 0).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListIdentities {
    /// Names are greater than this.
    pub after: Option<String>,
}
query! { ListIdentities { after } = 18, level: Three }

impl QuerySpec for ListIdentities {
    const ANSWER_TAG: &'static [u8] = &[17];
    type Answer = IdentityPage;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let record: IdentitiesRecord = load(rows, &keys::identities_record())?.unwrap_or_default();
        let first = keys::identities();
        // A text's successor is the text and a NUL.
        let start =
            self.after.as_deref().map_or(first.clone(), |name| [keys::identity(name), vec![0]].concat());
        let (mut found, mut bytes, mut more) = (Vec::new(), 0, false);
        rows.scan(&start, &keys::prefix_end(&first), &mut |row, value| {
            if bytes >= ANSWER_BYTES {
                more = true;
                return ControlFlow::Break(());
            }
            bytes += ENTRY_BYTES + row.len() + value.len();
            found.push((row.to_vec(), value.clone()));
            ControlFlow::Continue(())
        })?;
        let entry = |(row, value): (Vec<u8>, Bytes)| {
            let name = keys::split_identity(&row).ok_or_else(|| RowsError::corrupt(&row, "malformed key"))?;
            let identity: IdentityRecord = decode(&row, value)?;
            Ok((name, identity.value))
        };
        let entries = found.into_iter().map(entry).collect::<Result<_, RowsError>>()?;
        Ok(IdentityPage { version: record.version, entries, more })
    }
}

/// Some identities, as of one moment.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct IdentityPage {
    /// The version of all identities at that moment. Whoever has read all pages then asks what changed since that of the
    /// first one.
    pub version: u64,
    /// Names and values in order of the names, about 1 MiB at most.
    pub entries: Vec<(String, Bytes)>,
    /// Whether there are more.
    pub more: bool,
}
wire! { IdentityPage { version, entries, more } }
