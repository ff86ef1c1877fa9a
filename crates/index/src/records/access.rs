//! Who may do what with a version, as far as the version itself says so.

use super::record;
use crate::codec::{Malformed, Reader, Writer, wire};
use bytes::Bytes;
use esker_types::Sequence;

/// What decisions about a version depend on, besides policies. Groups below level 3 have only the default.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct VersionAccess {
    /// The canonical id of the account that it belongs to. None: the bucket's.
    pub owner: Option<String>,
    /// Whether it has an access control list. That is in a row of its own, since hardly any version has one.
    pub has_acl: bool,
    /// How often its tags, its lock or its list were changed. By this, whoever decided by them sees whether they are still the
    /// same. An imported version's count starts at a random value, and it wraps: compare it only for equality.
    pub changes: u32,
}

/// Which version it is, and in which state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionState {
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// [`VersionAccess::changes`]
    pub changes: u32,
}
wire! { VersionState { sequence, changes } }

const HAS_OWNER: u8 = 1;
const HAS_ACL: u8 = 2;
const HAS_CHANGES: u8 = 4;

/// One byte for nearly all versions.
pub(super) fn write_access(w: &mut Writer, access: &VersionAccess) {
    let VersionAccess { owner, has_acl, changes } = access;
    let flag = |holds: bool, flag: u8| if holds { flag } else { 0 };
    w.u8(flag(owner.is_some(), HAS_OWNER) | flag(*has_acl, HAS_ACL) | flag(*changes > 0, HAS_CHANGES));
    if let Some(owner) = owner {
        w.text(owner);
    }
    if *changes > 0 {
        w.u32(*changes);
    }
}

pub(super) fn read_access(r: &mut Reader) -> Result<VersionAccess, Malformed> {
    let flags = r.u8()?;
    if flags > HAS_OWNER | HAS_ACL | HAS_CHANGES {
        return Err(r.malformed());
    }
    let has = |flag: u8| flags & flag != 0;
    let owner = if has(HAS_OWNER) { Some(r.text()?) } else { None };
    let changes = if has(HAS_CHANGES) { r.u32()? } else { 0 };
    // It would have two encodings.
    if has(HAS_CHANGES) && changes == 0 {
        return Err(r.malformed());
    }
    Ok(VersionAccess { owner, has_acl: has(HAS_ACL), changes })
}

/// The access control list of one version. Versions without one have no such row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclRecord {
    /// As whoever set it wrote it: the index knows nothing of it.
    pub acl: Bytes,
}
record! { "access control list", AclRecord { acl } }
