//! Rows of stripes, and their counters (erasure 9).

use super::record;
use crate::codec::wire;
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, NodeId};
use std::collections::BTreeSet;

/// Where one shard is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardRef {
    /// Its node.
    pub node: NodeId,
    /// Its id, made by [`DataId::shard`].
    pub data: DataId,
}
wire! { ShardRef { node, data } }

impl ShardRef {
    /// The blob that the node stores it as.
    pub fn blob(&self) -> BlobId {
        BlobId { data: self.data, chunk: 0 }
    }
}

/// How a blob is coded, and where its shards are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StripeRecord {
    /// The blob's length in bytes.
    pub length: u64,
    /// Its code.
    pub code: Code,
    /// The XXH3-128 of the blob.
    pub digest: [u8; 16],
    /// Its shards, by number.
    pub shards: Vec<ShardRef>,
}
record! { "stripe", StripeRecord { length, code, digest, shards } }

impl StripeRecord {
    /// The length of each shard in bytes, without its trailer (erasure 5).
    pub fn payload_length(&self) -> u64 {
        self.length.div_ceil(self.code.data() as u64)
    }

    /// The ids of its shards, with the length under which garbage entries list them.
    pub(crate) fn shard_data(&self) -> impl Iterator<Item = (DataId, u64)> {
        self.shards.iter().map(|shard| (shard.data, self.payload_length()))
    }

    pub(crate) fn names(&self, shard: DataId) -> bool {
        self.shards.iter().any(|named| named.data == shard)
    }

    /// Whether it can be this blob's row: k+m shards of the blob's group, each on a node of its own (erasure 1, 7).
    pub(crate) fn is_well_formed(&self, blob: BlobId) -> bool {
        let ids: BTreeSet<DataId> = self.shards.iter().map(|shard| shard.data).collect();
        let nodes: BTreeSet<NodeId> = self.shards.iter().map(|shard| shard.node).collect();
        !blob.data.is_shard()
            && (1..=CHUNK_BYTES).contains(&self.length)
            && [self.shards.len(), ids.len(), nodes.len()] == [self.code.width(); 3]
            && ids.iter().all(|id| id.is_shard() && id.group() == blob.data.group())
    }

    /// Whether it is as long as this chunk is in data of `data_length` bytes.
    pub(crate) fn fits(&self, chunk: u32, data_length: u64) -> bool {
        self.length == data_length.saturating_sub(u64::from(chunk) * CHUNK_BYTES).min(CHUNK_BYTES)
    }
}

/// The shards of a node and their payload, or the stripes of a code and their blobs' bytes. Zero has no row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// How many there are.
    pub count: u64,
    /// Their total length.
    pub bytes: u64,
}
record! { "count of shards or stripes", Tally { count, bytes } }

impl Tally {
    pub(crate) fn add(&mut self, bytes: u64) {
        *self = Tally { count: self.count + 1, bytes: self.bytes + bytes };
    }

    /// None if it does not count that much.
    pub(crate) fn without(self, bytes: u64) -> Option<Tally> {
        Some(Tally { count: self.count.checked_sub(1)?, bytes: self.bytes.checked_sub(bytes)? })
    }
}

/// k and m.
pub(crate) fn code_bytes(code: Code) -> [u8; 2] {
    [code.data(), code.parity()].map(|shards| u8::try_from(shards).expect("a code has at most 16 shards"))
}

wire! {
    Code: |code, w| w.raw(&code_bytes(*code)), |r| Code::new(r.u8()?.into(), r.u8()?.into()).map_err(|_| r.malformed());
}
