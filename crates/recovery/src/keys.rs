//! The keys that a backup does not contain, and that a restore needs.

use super::BackupError;
use esker_backup::Catalog;
use esker_env::{Disk, read_file};
use esker_iam::{IdentityKey, KeyMark, RingMark};
use esker_index::keys;
use esker_index::records::{IdentityRecord, Record as _};
use std::collections::BTreeSet;
use std::path::Path;

/// Whether a row says which key is in use, or which groups there are.
pub(super) fn is_key_row(key: &[u8]) -> bool {
    key.starts_with(&keys::envelope_count(""))
        || keys::split_group_entry(key).is_some()
        || [KeyMark::ROW, RingMark::ROW].iter().any(|name| key == keys::identity(name))
}

/// The mark of the cluster's identity key, if it had one.
pub(super) fn identity_mark(catalog: &Catalog) -> Option<KeyMark> {
    KeyMark::read(&identity(catalog, KeyMark::ROW)?.value)
}

/// The keys of the ring that a restored gateway needs: those that objects use, and the active one.
pub(super) fn ring_keys(catalog: &Catalog) -> BTreeSet<String> {
    let prefix = keys::envelope_count("");
    let used = catalog
        .groups()
        .flat_map(|(_, part)| &part.key_rows)
        .filter_map(|(key, _)| str::from_utf8(key.strip_prefix(&prefix[..])?).ok());
    let ring =
        identity(catalog, RingMark::ROW).and_then(|row| RingMark::read(&row.value)).unwrap_or_default();
    used.map(str::to_owned).chain(ring.active().map(str::to_owned)).collect()
}

pub(super) fn identity(catalog: &Catalog, name: &str) -> Option<IdentityRecord> {
    let (_, value) = catalog.key_rows.iter().find(|(key, _)| *key == keys::identity(name))?;
    IdentityRecord::decode(value.clone()).ok()
}

/// Reads the identity key, and makes sure that it is the backup's. None if the backup needs none.
pub(super) fn read_identity_key(
    catalog: &Catalog,
    disk: &dyn Disk,
    path: Option<&Path>,
) -> Result<Option<[u8; 32]>, BackupError> {
    let Some(mark) = identity_mark(catalog) else { return Ok(None) };
    let Some(path) = path else {
        return Err(BackupError::Usage(
            "give --identity-key FILE, a copy of identity.key from a data directory of the cluster that was backed up. If \
             there is none, --without-identity-key restores everything but access keys and MFA devices"
                .to_owned(),
        ));
    };
    let wrong = |what: &str| BackupError::Usage(format!("{} {what}", path.display()));
    let bytes = read_file(disk, path, 4096)?.ok_or_else(|| wrong("does not exist"))?;
    let key = <[u8; 32]>::try_from(bytes).ok().filter(|key| mark.is_of(&IdentityKey::new(*key)));
    key.map(Some).ok_or_else(|| wrong("is not the identity key of this backup"))
}
