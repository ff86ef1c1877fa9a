//! Remembers which users and keys of the first account were removed, so that a file applied at a start never brings them back.
//!
//! The commit that removes one also records it. Users' names are spread over a fixed number of rows of bounded size, so that
//! nobody can fill the directory by adding and removing keys.

use crate::directory::Directory;
use crate::rows::{Entity, Format, Row, RowName};
use bytes::Bytes;
use esker_access::EntityKind;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};

const ROWS: u64 = 1024;
/// One more row, for what may have been removed without a record. Once it has overflowed, that is everything.
const DOUBTS: u64 = ROWS;
/// And an empty one, which shows that the record is older than any removal.
const BEGINNING: u64 = ROWS + 1;
/// The first version of the identities that can be a removal: it follows the identity key's mark and a new user.
const FIRST_REMOVAL: u64 = 3;
/// About 20 KiB.
pub(crate) const DIGESTS_MAX: usize = 1000;

/// The removals of some users, and of their keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Revocations {
    version: Format,
    /// Digests of users, and of keys that were imported; oldest first.
    named: Vec<u64>,
    /// Digests of generated keys. Files seldom have them and rotation makes many, so a full row drops these first.
    generated: Vec<u64>,
    /// Whether the row has dropped one of `named`.
    has_overflowed: bool,
}

impl Revocations {
    /// A row that has dropped anything stays full.
    fn is_full(&self) -> bool {
        self.named.len() + self.generated.len() >= DIGESTS_MAX
    }

    fn into_row(self, number: u64) -> (String, Option<Bytes>) {
        (RowName::Revocations(number).to_string(), Some(Row::Revocations(self).encode()))
    }

    fn trim(&mut self) {
        let excess = (self.named.len() + self.generated.len()).saturating_sub(DIGESTS_MAX);
        let dropped = self.generated.drain(..excess.min(self.generated.len())).count();
        self.has_overflowed |= self.named.drain(..excess - dropped).count() > 0;
    }
}

fn digest_of(name: &str) -> u64 {
    digest(&SHA256, name.as_bytes()).as_ref()[..8].iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

fn digest_of_user(user: &Entity) -> u64 {
    digest_of(&format!("user/{}", user.arn.name.to_lowercase()))
}

impl Directory {
    /// The rows that record what these changes remove. A renamed user counts as removed. They need format level 6.
    pub(crate) fn record_revocations(
        &self,
        changes: &[(RowName, Option<Row>)],
    ) -> BTreeMap<u64, Revocations> {
        let mut rows = BTreeMap::new();
        for change in changes {
            let (user, key) = match change {
                (RowName::Key(id), None) => {
                    let key = self.access_key(id);
                    (key.and_then(|key| self.entity(key.user().as_str())), key)
                }
                (RowName::Entity(id), None) => (self.entity(id.as_str()), None),
                (RowName::Entity(id), Some(Row::Entity(new))) => {
                    let old = self.entity(id.as_str());
                    (old.filter(|old| !old.arn.name.eq_ignore_ascii_case(&new.arn.name)), None)
                }
                _ => continue,
            };
            let first = self.first_account().id;
            let user = user.filter(|it| it.arn.kind == EntityKind::User && it.arn.account == first);
            let Some(user) = user.map(|user| digest_of_user(user)) else { continue };
            let row: &mut Revocations = rows
                .entry(user % ROWS)
                .or_insert_with(|| self.revocations_in(user % ROWS).cloned().unwrap_or_default());
            let removed = key.map_or(user, |key| digest_of(&format!("key/{}", key.id())));
            let is_generated = key.is_some_and(|key| key.row.incarnation.is_none());
            let list = if is_generated { &mut row.generated } else { &mut row.named };
            list.retain(|known| *known != removed);
            list.push(removed);
            row.trim();
        }
        rows
    }

    /// The change after which any user or key may once have existed: for a store that has lost changes. Needs format level 6.
    pub fn doubt_all_names() -> (String, Option<Bytes>) {
        Revocations { has_overflowed: true, ..Revocations::default() }.into_row(DOUBTS)
    }

    /// The change that shows the record to be complete, unless identities of this version are too old. Needs format level 6.
    pub fn begin_revocations(version: u64) -> Option<(String, Option<Bytes>)> {
        (version < FIRST_REMOVAL).then(|| Revocations::default().into_row(BEGINNING))
    }

    /// The change that must precede applying a file: below format level 6, removals left no record.
    pub fn doubt_unrecorded(&self) -> Option<(String, Option<Bytes>)> {
        let is_decided = self.doubts_all_names() || self.revocations_in(BEGINNING).is_some();
        (!is_decided).then(|| Self::begin_revocations(self.version()).unwrap_or_else(Self::doubt_all_names))
    }

    /// Whether any user or key may once have existed.
    pub fn doubts_all_names(&self) -> bool {
        self.revocations_in(DOUBTS).is_some_and(|row| row.has_overflowed)
    }

    /// Whether a file's `user/NAME` or `key/ID` exists.
    pub fn has_declared(&self, name: &str) -> bool {
        match name.split_once('/') {
            Some(("user", user)) => self.named(self.first_account().id, EntityKind::User, user).is_some(),
            Some(("key", id)) => self.access_key(id).is_some(),
            _ => false,
        }
    }

    /// Those of a file's `user/NAME` (in lower case) and `key/ID` that exist, or may once have.
    pub fn ever_existing(&self, mut names: BTreeSet<String>) -> BTreeSet<String> {
        if self.doubts_all_names() {
            return names;
        }
        // A file may have moved a key to another user, so all rows count.
        let removed: HashSet<&u64> =
            self.revocations().flat_map(|(_, row)| row.named.iter().chain(&row.generated)).collect();
        let are_keys_in_doubt = self.revocations().any(|(_, row)| row.has_overflowed);
        let are_generated_in_doubt = self.revocations().any(|(_, row)| row.is_full());
        names.retain(|name| {
            let is_in_doubt = match name.strip_prefix("key/") {
                Some(id) => are_keys_in_doubt || (are_generated_in_doubt && id.starts_with("AKIA")),
                None => self.revocations_in(digest_of(name) % ROWS).is_some_and(|row| row.has_overflowed),
            };
            is_in_doubt || self.has_declared(name) || removed.contains(&digest_of(name))
        });
        names
    }
}
