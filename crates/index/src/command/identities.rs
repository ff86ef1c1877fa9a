//! Identities: accounts, users, policies and keys. To the index they are texts with opaque values, so that what they mean
//! can change without a new format level.

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::identities;
use bytes::Bytes;

family! {
    /// Commands about identities.
    Identity(IdentityCommand): ChangeIdentities,
}

/// Changes identities, if they are still at the version that the change was decided on (group 0). So whoever decides needs
/// no lock: names that must be unique, or limits that hold over several identities, can be checked before.
///
/// From level 5 on, writing an identity named by [`REMOVED_ACCOUNT`](crate::keys::REMOVED_ACCOUNT) removes the account's quota,
/// or is refused with `AccountNotEmpty`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeIdentities {
    /// The version on which the change was decided. All identities have one version, and each such command raises it by one.
    pub known: u64,
    /// Names and their new values, none to remove the identity. At most [`CommandBody::IDENTITY_CHANGES_MAX`], with names of
    /// 1 to [`CommandBody::IDENTITY_NAME_BYTES_MAX`] and values of up to [`CommandBody::IDENTITY_BYTES_MAX`] bytes.
    pub changes: Vec<(String, Option<Bytes>)>,
}
command! {
    ChangeIdentities { known, changes } = 50, level: Three, scope: DirectoryGroup,
    // A full disk must not keep anybody from taking access away, which mostly rewrites rows, nor from signing
    // in with an MFA device to free space, which uses up a code. `iam` limits how many identities there are.
    adds_data: false => identities::change
}
