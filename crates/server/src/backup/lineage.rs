//! Which backups of a cluster id are of one store. Two restores of one backup can have the same id.

use super::keys::identity;
use esker_access::Account;
use esker_backup::Catalog;
use esker_iam::{Directory, LineageMark};
use esker_index::keys;

/// The row of the first account, which a restore writes to preserve the account's id.
const ACCOUNT_ROW: &str = "account/root";

/// Whether a catalog needs a copy of this row to tell its [`Lineage`].
pub(super) fn is_lineage_row(key: &[u8]) -> bool {
    [LineageMark::ROW, ACCOUNT_ROW].iter().any(|name| key == keys::identity(name))
}

/// How a store recognises its own backups among those with its cluster id.
pub(super) struct Lineage {
    mark: Option<LineageMark>,
    /// The id of a cluster that was not restored is random, so it identifies backups that have no mark.
    is_restored: bool,
}

impl Lineage {
    /// The lineage of a backup that was just taken. None if its store can recognise no backups.
    pub(super) fn of(fresh: &Catalog) -> Option<Lineage> {
        let lineage = Lineage { mark: mark_of(fresh), is_restored: is_restored(fresh) };
        lineage.includes(fresh).then_some(lineage)
    }

    pub(super) fn includes(&self, catalog: &Catalog) -> bool {
        match mark_of(catalog) {
            None => !self.is_restored,
            mark => mark == self.mark,
        }
    }
}

fn mark_of(catalog: &Catalog) -> Option<LineageMark> {
    LineageMark::read(&identity(catalog, LineageMark::ROW)?.value, catalog.cluster)
}

/// Whether the first account's id was derived from another cluster's.
fn is_restored(catalog: &Catalog) -> bool {
    let own = Account::first_of(catalog.cluster);
    let (id, mut directory) = (own.id, Directory::new(own));
    let row = (ACCOUNT_ROW.to_owned(), identity(catalog, ACCOUNT_ROW).map(|row| row.value));
    directory.apply(0, [row]).is_err() || directory.first_account().id != id
}
