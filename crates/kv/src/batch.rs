//! A list of changes that an engine applies together or not at all.

use bytes::Bytes;

use crate::{Keyspace, KvError};

/// One change to one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Sets the key's value.
    Put {
        /// Where the key lives.
        keyspace: Keyspace,
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
    },
    /// Removes the key, if it is there.
    Delete {
        /// Where the key lives.
        keyspace: Keyspace,
        /// The key.
        key: Bytes,
    },
}

impl Op {
    /// The keyspace that the change goes to.
    #[must_use]
    pub fn keyspace(&self) -> &Keyspace {
        match self {
            Self::Put { keyspace, .. } | Self::Delete { keyspace, .. } => keyspace,
        }
    }

    /// The key that changes.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        match self {
            Self::Put { key, .. } | Self::Delete { key, .. } => key,
        }
    }

    pub(crate) fn shares_keyspace(&self, other: &Op) -> bool {
        self.keyspace().id() == other.keyspace().id()
    }

    fn place(&self) -> (u64, &[u8]) {
        (self.keyspace().id(), self.key())
    }

    /// Its key, and its value if it has one, to be put elsewhere.
    pub(crate) fn parts_mut(&mut self) -> impl Iterator<Item = &mut Bytes> {
        let (key, value) = match self {
            Self::Put { key, value, .. } => (key, Some(value)),
            Self::Delete { key, .. } => (key, None),
        };
        std::iter::once(key).chain(value)
    }

    pub(crate) fn value_bytes(&self) -> usize {
        match self {
            Self::Put { value, .. } => value.len(),
            Self::Delete { .. } => 0,
        }
    }
}

/// Changes over any number of keyspaces that [`Engine::commit`](crate::Engine::commit) applies atomically, in order: of
/// several changes to one key, the last one wins.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    ops: Vec<Op>,
    bytes: usize,
}

impl Batch {
    /// The longest key, in bytes (fjall stores the length in two bytes; sled's adapter prefixes eight bytes).
    pub const KEY_BYTES_MAX: usize = 60 * 1024;
    /// The longest value, in bytes. Object data belongs in volume files; rows are small.
    pub const VALUE_BYTES_MAX: usize = 64 * 1024 * 1024;
    /// What one change costs beside its key and value, roughly.
    const OP_OVERHEAD_BYTES: usize = 32;

    /// A batch without changes. Committing it does nothing, except to sync when that is asked for.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty batch with room for so many changes.
    #[must_use]
    pub fn with_capacity(changes: usize) -> Self {
        Self { ops: Vec::with_capacity(changes), bytes: 0 }
    }

    /// Appends "set `key` to `value`".
    pub fn put(&mut self, keyspace: &Keyspace, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.push(Op::Put { keyspace: keyspace.clone(), key: key.into(), value: value.into() });
    }

    /// Appends "remove `key`".
    pub fn delete(&mut self, keyspace: &Keyspace, key: impl Into<Bytes>) {
        self.push(Op::Delete { keyspace: keyspace.clone(), key: key.into() });
    }

    /// Appends every change of `other`, after those already here.
    pub fn append(&mut self, other: Batch) {
        self.bytes += other.bytes;
        self.ops.extend(other.ops);
    }

    fn push(&mut self, op: Op) {
        self.bytes += Self::OP_OVERHEAD_BYTES + op.key().len() + op.value_bytes();
        self.ops.push(op);
    }

    /// The changes in the order in which they were appended.
    #[must_use]
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }

    /// The number of changes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Whether there is nothing to change.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Roughly what the batch costs in memory and in the engine's journal, in bytes.
    #[must_use]
    pub fn approximate_bytes(&self) -> usize {
        self.bytes
    }

    /// The last change of each key, sorted by keyspace and key; sizes are checked.
    ///
    /// Engines that stamp a whole batch with one sequence number (fjall) cannot order two changes to one key.
    pub(crate) fn into_last_writes(mut self) -> Result<Vec<Op>, KvError> {
        for op in &self.ops {
            let key_bytes = op.key().len();
            if key_bytes == 0 || key_bytes > Self::KEY_BYTES_MAX {
                return Err(KvError::KeySize { bytes: key_bytes });
            }
            if op.value_bytes() > Self::VALUE_BYTES_MAX {
                return Err(KvError::ValueSize { bytes: op.value_bytes() });
            }
        }
        // Stable, and fast for the sorted runs that callers append.
        self.ops.sort_by(|a, b| a.place().cmp(&b.place()));
        self.ops.dedup_by(|later, kept| {
            let is_same_key = later.place() == kept.place();
            if is_same_key {
                std::mem::swap(later, kept);
            }
            is_same_key
        });
        Ok(self.ops)
    }
}
