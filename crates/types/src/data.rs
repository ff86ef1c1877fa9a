//! Identity and shape of stored data.

use crate::ids::{GroupId, ManifestId, NodeId};
use crate::placement::mix;
use std::fmt;
use uuid::Uuid;

/// An upload's bytes are cut in chunks of this many bytes; chunk *i* is the blob `(DataId, i)`.
///
/// Part of the stored format: blob names are derived from it, so it never changes for existing data.
pub const CHUNK_BYTES: u64 = 8 << 20;

const UPLOAD_VERSION: u64 = 7;
const SHARD_VERSION: u64 = 8;
/// The UUID variant, in three bits, of a shard's id that ends in a hash of its node.
const LOCATED_VARIANT: u64 = 0b110;
const NODE_HASH_MASK: u64 = 0xffff;

/// The data of one upload or part: a UUIDv7 whose 12 bits after the version hold the owning Raft group, so
/// that a storage node can ask the right group about data that it does not know. A shard's id has the same layout, as
/// a UUID of version 8 (erasure 7).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DataId(Uuid);

impl DataId {
    /// An id for data made at `millis` (since the epoch) for `group`; `entropy` supplies the low 62 bits.
    ///
    /// # Panics
    /// If the group does not fit 12 bits.
    pub fn new(millis: u64, group: GroupId, entropy: u64) -> DataId {
        DataId::of_version(UPLOAD_VERSION, millis, group, entropy)
    }

    /// Like [`DataId::new`], for one shard of a stripe. Its only blob is chunk 0. The id does not say where it is stored; see
    /// [`DataId::on`].
    ///
    /// # Panics
    /// If the group does not fit 12 bits.
    pub fn shard(millis: u64, group: GroupId, entropy: u64) -> DataId {
        DataId::of_version(SHARD_VERSION, millis, group, entropy)
    }

    /// This shard's id with a hash of its node in place of 17 random bits, so that its deletion goes to that node alone
    /// (scale 18).
    #[must_use]
    pub fn on(self, node: NodeId) -> DataId {
        let (high, low) = self.0.as_u64_pair();
        let entropy = (low << NODE_HASH_MASK.count_ones()) & u64::MAX >> 3;
        DataId(Uuid::from_u64_pair(high, LOCATED_VARIANT << 61 | entropy | mix(node.0) & NODE_HASH_MASK))
    }

    /// False if the id was made for another node.
    pub fn may_be_on(&self, node: NodeId) -> bool {
        let low = self.0.as_u64_pair().1;
        low >> 61 != LOCATED_VARIANT || (low ^ mix(node.0)) & NODE_HASH_MASK == 0
    }

    /// Whether it is the id of a shard.
    pub fn is_shard(&self) -> bool {
        self.0.as_u64_pair().0 >> 12 & 0xf == SHARD_VERSION
    }

    fn of_version(version: u64, millis: u64, group: GroupId, entropy: u64) -> DataId {
        assert!(group.0 < 1 << 12, "group ids fit 12 bits");
        let high = millis << 16 | version << 12 | u64::from(group.0);
        DataId(Uuid::from_u64_pair(high, 0b10 << 62 | (entropy & (u64::MAX >> 2))))
    }

    /// The group that decides whether this data is referenced.
    pub fn group(&self) -> GroupId {
        GroupId((self.0.as_u64_pair().0 & 0xfff) as u16)
    }

    /// When the upload began, in milliseconds since the epoch by the gateway's clock. For diagnosis only: age
    /// never authorises deletion.
    pub fn millis(&self) -> u64 {
        self.0.as_u64_pair().0 >> 16
    }

    /// The manifest of a single upload has its data's bits.
    pub fn manifest(&self) -> ManifestId {
        ManifestId(self.0)
    }

    /// The 16 bytes, whose order is the id's order.
    pub fn as_bytes(&self) -> &[u8; 16] {
        self.0.as_bytes()
    }

    /// The id with these bytes.
    pub fn from_bytes(bytes: [u8; 16]) -> DataId {
        DataId(Uuid::from_bytes(bytes))
    }
}

impl fmt::Display for DataId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for DataId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One chunk of one upload: what a storage node stores, replicates and deletes as a whole.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct BlobId {
    /// The upload.
    pub data: DataId,
    /// The chunk's number, from 0.
    pub chunk: u32,
}

/// A run of bytes of one upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The upload.
    pub data: DataId,
    /// Where the run starts within the upload's bytes.
    pub offset: u64,
    /// Its length in bytes, at least 1.
    pub length: u64,
}

/// The blobs of an upload of `length` bytes, with each blob's length, in order.
pub fn blobs_of(data: DataId, length: u64) -> impl Iterator<Item = (BlobId, u64)> {
    let chunks = u32::try_from(length.div_ceil(CHUNK_BYTES)).unwrap_or(u32::MAX);
    (0..chunks).map(move |chunk| {
        let start = u64::from(chunk) * CHUNK_BYTES;
        (BlobId { data, chunk }, (length - start).min(CHUNK_BYTES))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_id_carries_its_group_and_time() {
        let id = DataId::new(1_700_000_000_123, GroupId(0xabc), u64::MAX);
        assert_eq!((id.group(), id.millis()), (GroupId(0xabc), 1_700_000_000_123));
        assert_eq!(id.to_string(), "018bcfe5-687b-7abc-bfff-ffffffffffff");
    }

    #[test]
    fn a_shard_id_differs_only_in_its_version() {
        let id = DataId::shard(1_700_000_000_123, GroupId(0xabc), u64::MAX);
        assert_eq!((id.group(), id.millis()), (GroupId(0xabc), 1_700_000_000_123));
        assert_eq!(id.to_string(), "018bcfe5-687b-8abc-bfff-ffffffffffff");
        assert!(id.is_shard() && !DataId::new(u64::MAX, GroupId(0xfff), u64::MAX).is_shard());
    }

    // scale 18
    #[test]
    fn a_shard_id_that_names_its_node_rules_out_the_others() {
        let anywhere = DataId::shard(1_700_000_000_123, GroupId(0xabc), u64::MAX);
        let id = anywhere.on(NodeId(7));
        assert_eq!((id.group(), id.millis(), id.is_shard()), (anywhere.group(), anywhere.millis(), true));
        assert_eq!(id.to_string(), "018bcfe5-687b-8abc-dfff-ffffffff0dd7");
        let nodes = || (0..200).map(NodeId);
        assert!(nodes().filter(|node| id.may_be_on(*node)).eq([NodeId(7)]));
        assert!(nodes().all(|node| anywhere.may_be_on(node)));
    }

    #[test]
    fn blobs_cover_the_upload_exactly() {
        let id = DataId::new(0, GroupId(0), 0);
        let lengths = |n| blobs_of(id, n).map(|(_, length)| length).collect::<Vec<_>>();
        assert_eq!(lengths(0), Vec::<u64>::new());
        assert_eq!(lengths(1), [1]);
        assert_eq!(lengths(CHUNK_BYTES), [CHUNK_BYTES]);
        assert_eq!(lengths(2 * CHUNK_BYTES + 5), [CHUNK_BYTES, CHUNK_BYTES, 5]);
    }
}
