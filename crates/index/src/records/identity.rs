//! Rows of identities, and of the log by which others follow their changes.

use super::record;
use crate::codec::wire;
use bytes::Bytes;

/// How often identities were changed, and how far back the log of the changes reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct IdentitiesRecord {
    /// The version that all identities together have.
    pub version: u64,
    /// The log has every change that came after this version, and no other.
    pub logged_after: u64,
    /// How many rows the log has.
    pub logged: u64,
}
record! { "identities record", IdentitiesRecord { version, logged_after, logged } }

/// One identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityRecord {
    /// The version that its last change made.
    pub changed: u64,
    /// As whoever set it wrote it.
    pub value: Bytes,
}
record! { "identity", IdentityRecord { changed, value } }

/// That an identity was changed or removed. Its value is in its own row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdentityChangeRecord {
    /// The identity's name.
    pub name: String,
}
record! { "change of an identity", IdentityChangeRecord { name } }
