//! Configurations that every bucket has until somebody deletes them: a deletion is kept, since it does not bring back the
//! default.

use super::{BucketSetting, kind};
use bytes::Bytes;
use esker_access::{ObjectOwnership, PublicAccessBlock};
use esker_index::query::SettingKind;
use esker_types::BucketName;

/// The version of the stored form, which is its first byte. The second says whether the configuration was deleted; its
/// value follows if not.
const VERSION: u8 = 1;
const DELETED: u8 = 0;
const SET: u8 = 1;

/// What became of a configuration that every bucket has at first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revocable<T> {
    /// It was set to this.
    Set(T),
    /// It was deleted.
    Deleted,
}

/// A configuration with two values that nobody set: that of a bucket where it was never touched, and that where it was
/// deleted.
pub trait Revoke: Copy {
    /// Its number.
    const KIND: SettingKind;
    /// What new buckets have, and those that are older than the configuration.
    const INITIAL: Self;
    /// What a bucket has after a deletion.
    const REVOKED: Self;

    /// Its value in one byte.
    fn byte(self) -> u8;

    /// The value of a byte; `None` if this release knows none.
    fn of_byte(byte: u8) -> Option<Self>;
}

impl<T: Revoke> Revocable<T> {
    /// What is in force in a bucket where this is stored, or nothing.
    pub fn in_force(stored: Option<Revocable<T>>) -> T {
        match stored {
            None => T::INITIAL,
            Some(Revocable::Set(value)) => value,
            Some(Revocable::Deleted) => T::REVOKED,
        }
    }
}

impl<T: Revoke> BucketSetting for Revocable<T> {
    const KIND: SettingKind = T::KIND;

    fn encode(&self) -> Bytes {
        match self {
            Revocable::Deleted => Bytes::from_static(&[VERSION, DELETED]),
            Revocable::Set(value) => Bytes::copy_from_slice(&[VERSION, SET, value.byte()]),
        }
    }

    fn decode(_: &BucketName, stored: &Bytes) -> Option<Revocable<T>> {
        match **stored {
            [VERSION, DELETED] => Some(Revocable::Deleted),
            [VERSION, SET, byte] => T::of_byte(byte).map(Revocable::Set),
            _ => None,
        }
    }
}

/// access 43, 44
impl Revoke for PublicAccessBlock {
    const KIND: SettingKind = kind::PUBLIC_ACCESS_BLOCK;
    const INITIAL: PublicAccessBlock = PublicAccessBlock::ALL;
    const REVOKED: PublicAccessBlock = PublicAccessBlock {
        block_public_acls: false,
        ignore_public_acls: false,
        block_public_policy: false,
        restrict_public_buckets: false,
    };

    fn byte(self) -> u8 {
        u8::from(self.block_public_acls)
            | u8::from(self.ignore_public_acls) << 1
            | u8::from(self.block_public_policy) << 2
            | u8::from(self.restrict_public_buckets) << 3
    }

    fn of_byte(byte: u8) -> Option<PublicAccessBlock> {
        let bit = |at: u8| byte >> at & 1 == 1;
        (byte < 16).then(|| PublicAccessBlock {
            block_public_acls: bit(0),
            ignore_public_acls: bit(1),
            block_public_policy: bit(2),
            restrict_public_buckets: bit(3),
        })
    }
}

/// access 35, 43. Without the configuration access control lists count.
impl Revoke for ObjectOwnership {
    const KIND: SettingKind = kind::OWNERSHIP;
    const INITIAL: ObjectOwnership = ObjectOwnership::BucketOwnerEnforced;
    const REVOKED: ObjectOwnership = ObjectOwnership::ObjectWriter;

    fn byte(self) -> u8 {
        match self {
            ObjectOwnership::BucketOwnerEnforced => 0,
            ObjectOwnership::BucketOwnerPreferred => 1,
            ObjectOwnership::ObjectWriter => 2,
        }
    }

    fn of_byte(byte: u8) -> Option<ObjectOwnership> {
        use ObjectOwnership::{BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter};
        [BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter]
            .into_iter()
            .find(|value| value.byte() == byte)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored<T: Revoke>(value: Revocable<T>) -> Vec<u8> {
        value.encode().to_vec()
    }

    fn read<T: Revoke>(bytes: &[u8]) -> Option<Revocable<T>> {
        Revocable::decode(&BucketName::parse("bucket").expect("a name"), &Bytes::copy_from_slice(bytes))
    }

    #[test]
    fn stored_bytes_are_golden() {
        let acls = PublicAccessBlock { block_public_acls: true, ..PublicAccessBlock::default() };
        assert_eq!(stored(Revocable::Set(acls)), [1, 1, 1]);
        assert_eq!(stored(Revocable::Set(PublicAccessBlock::ALL)), [1, 1, 15]);
        assert_eq!(stored(Revocable::<PublicAccessBlock>::Deleted), [1, 0]);
        assert_eq!(stored(Revocable::Set(ObjectOwnership::ObjectWriter)), [1, 1, 2]);
    }

    #[test]
    fn all_values_come_back_and_no_others() {
        for byte in 0..=u8::MAX {
            let block: Option<Revocable<PublicAccessBlock>> = read(&[1, 1, byte]);
            assert_eq!(block.map(stored), (byte < 16).then(|| vec![1, 1, byte]));
            let ownership: Option<Revocable<ObjectOwnership>> = read(&[1, 1, byte]);
            assert_eq!(ownership.map(stored), (byte < 3).then(|| vec![1, 1, byte]));
        }
        for bytes in [&[][..], &[1], &[2, 0], &[1, 0, 0], &[1, 1], &[1, 2, 0]] {
            assert_eq!(read::<PublicAccessBlock>(bytes), None, "{bytes:?}");
        }
    }

    // access 43, 44
    #[test]
    fn a_deletion_does_not_bring_back_the_default() {
        let in_force = Revocable::<PublicAccessBlock>::in_force;
        assert_eq!(in_force(None), PublicAccessBlock::ALL);
        assert_eq!(in_force(Some(Revocable::Deleted)), PublicAccessBlock::default());
    }
}
