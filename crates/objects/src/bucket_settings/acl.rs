//! Access control lists as the index keeps them, of buckets and of versions: one grant a line, its permission first.

use super::{BucketSetting, kind};
use bytes::Bytes;
use esker_access::{Acl, CanonicalId, Grant, Grantee, Permission};
use esker_index::query::SettingKind;
use esker_types::{BucketName, FormatLevel};

/// The version of the stored form, which is its first byte; the text follows.
const VERSION: u8 = 1;

/// The stored bytes of a list.
pub fn encode_acl(acl: &Acl) -> Bytes {
    let line = |grant: &Grant| {
        let grantee = match &grant.grantee {
            Grantee::Account(id) => id.as_str(),
            group => group.uri().unwrap_or_default(),
        };
        [grant.permission.text(), " ", grantee].concat()
    };
    let lines: Vec<String> = acl.grants().iter().map(line).collect();
    [&[VERSION], lines.join("\n").as_bytes()].concat().into()
}

/// Reads what [`encode_acl`] wrote; `None` if a later release wrote it, or it is damaged.
pub fn decode_acl(stored: &Bytes) -> Option<Acl> {
    let (&VERSION, text) = stored.split_first()? else { return None };
    let grant = |line: &str| {
        let (permission, grantee) = line.split_once(' ')?;
        let grantee =
            Grantee::parse_uri(grantee).or_else(|| CanonicalId::parse(grantee).map(Grantee::Account));
        Some(Grant { grantee: grantee?, permission: Permission::parse(permission)? })
    };
    Acl::new(std::str::from_utf8(text).ok()?.lines().map(grant).collect::<Option<_>>()?).ok()
}

/// The list of a bucket. One without it is its owner's alone.
impl BucketSetting for Acl {
    const KIND: SettingKind = kind::ACL;
    /// Gateways that stop at level 2 would not obey it.
    const LEVEL: FormatLevel = FormatLevel::Three;

    fn encode(&self) -> Bytes {
        encode_acl(self)
    }

    fn decode(_: &BucketName, stored: &Bytes) -> Option<Acl> {
        decode_acl(stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_access::CannedAcl;

    #[test]
    fn stored_bytes_are_golden() {
        let acl = CannedAcl::PublicRead.for_bucket(&CanonicalId::ANONYMOUS);
        let stored = encode_acl(&acl);
        let text = "\x01FULL_CONTROL 65a011a29cdf8ec533ec3d1ccaae921c\nREAD http://acs.amazonaws.com/groups/global/AllUsers";
        assert_eq!(stored, text);
        assert_eq!(decode_acl(&stored), Some(acl));
        let nobody = Acl::default();
        assert_eq!(decode_acl(&encode_acl(&nobody)), Some(nobody));
        for damaged in ["", "\x02", "\x01READ", "\x01READ x", "\x01read 65a011a29cdf8ec533ec3d1ccaae921c"] {
            assert_eq!(decode_acl(&Bytes::from_static(damaged.as_bytes())), None, "{damaged:?}");
        }
    }
}
