//! Rows of identities and of their changes.

use super::RowKind;

/// What is said once of all identities.
pub fn identities_record() -> Vec<u8> {
    RowKind::Identities.key().0
}

/// An identity.
pub fn identity(name: &str) -> Vec<u8> {
    RowKind::Identity.key().raw(name.as_bytes()).0
}

/// The identity that marks an account as removed is named by this and the account's id. No other name means anything to the
/// index.
pub const REMOVED_ACCOUNT: &str = "removed-account/";

/// The start of all identities.
pub fn identities() -> Vec<u8> {
    RowKind::Identity.key().0
}

/// Takes an [`identity`] key apart.
pub fn split_identity(row: &[u8]) -> Option<String> {
    String::from_utf8(row.get(1..)?.to_vec()).ok()
}

/// One of the changes that made a version, by its place among them.
pub fn identity_change(version: u64, place: u16) -> Vec<u8> {
    RowKind::IdentityChange.key().raw(&version.to_be_bytes()).raw(&place.to_be_bytes()).0
}

/// Where the changes start that made this version or a later one.
pub fn identity_changes_from(version: u64) -> Vec<u8> {
    RowKind::IdentityChange.key().raw(&version.to_be_bytes()).0
}

/// The start of all changes of identities.
pub fn identity_changes() -> Vec<u8> {
    RowKind::IdentityChange.key().0
}

/// The version of an [`identity_change`] key.
pub fn split_identity_change(row: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(row.get(1..9)?.try_into().ok()?))
}
