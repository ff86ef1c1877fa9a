//! Puts the small rows of a batch into one allocation.

use bytes::BytesMut;

use crate::batch::Op;

/// Keys and values longer than this, in bytes, are not copied: another allocation costs less.
const SMALL_BYTES: usize = 1024;

/// Copies the small keys and values of each keyspace into one buffer. A memtable holds tens of thousands of them, and freeing
/// each separately, long after it left the processor's cache, takes longer than the copy. Each keyspace has a buffer of its own:
/// otherwise a memtable that fills slowly would keep the memory of others alive. The changes are sorted by keyspace.
pub(super) fn pack(ops: &mut [Op]) {
    let small = |bytes: usize| if bytes <= SMALL_BYTES { bytes } else { 0 };
    for ops in ops.chunk_by_mut(Op::shares_keyspace) {
        let mut buffer = BytesMut::with_capacity(
            ops.iter().map(|op| small(op.key().len()) + small(op.value_bytes())).sum(),
        );
        for part in ops.iter_mut().flat_map(Op::parts_mut).filter(|part| small(part.len()) > 0) {
            buffer.extend_from_slice(part);
            *part = buffer.split().freeze();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::Keyspace;

    #[test]
    fn rows_stay_what_they_are_and_only_small_ones_of_a_keyspace_share_memory() {
        let (a, b) = (Keyspace::new(1, "a"), Keyspace::new(2, "b"));
        let large = Bytes::from(vec![7; SMALL_BYTES + 1]);
        let put = |keyspace: &Keyspace, key: &'static str, value: Bytes| Op::Put {
            keyspace: keyspace.clone(),
            key: key.into(),
            value,
        };
        let before = [
            put(&a, "one", "first".into()),
            Op::Delete { keyspace: a.clone(), key: "three".into() },
            put(&a, "four", Bytes::new()),
            put(&b, "two", large.clone()),
            put(&b, "five", "last".into()),
        ];
        let mut after = before.clone();
        pack(&mut after);
        assert_eq!(after, before);
        let Op::Put { value, .. } = &after[3] else { panic!("a put became a deletion") };
        assert_eq!(value.as_ptr(), large.as_ptr(), "a large value was copied");
        // Neighbours in memory, for each keyspace.
        let end = |bytes: &Bytes| bytes.as_ptr_range().end;
        let of_a = [after[0].key(), after[1].key(), after[2].key()];
        assert_eq!(of_a[1].as_ptr(), end(of_a[0]).wrapping_add("first".len()));
        assert_eq!(of_a[2].as_ptr(), end(of_a[1]));
        assert_eq!(after[4].key().as_ptr(), end(after[3].key()));
    }
}
