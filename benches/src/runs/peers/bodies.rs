//! Bodies that a store can neither compress nor deduplicate, at no cost to the client.

use crate::client::sign::Payload;

/// Bodies start at so many offsets of the same random bytes. Two of them could share a block only at a distance that is a multiple of
/// the block's size, and Garage, the one store that deduplicates, has blocks of this size.
const OFFSETS: usize = 1 << 20;

/// Bodies of one size.
pub(super) struct Bodies(Payload);

impl Bodies {
    pub(super) fn new(size: usize) -> Bodies {
        Bodies(Payload::of_size(size + OFFSETS))
    }

    pub(super) fn nth(&self, number: u64) -> Payload {
        let offset = usize::try_from(number % OFFSETS as u64).unwrap_or_default();
        self.0.unsigned_part(offset..offset + self.0.len() - OFFSETS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn no_block_occurs_twice() {
        let bodies = Bodies::new(2 * OFFSETS);
        let all = [0, 1, 8, 4096, OFFSETS as u64 - 1].map(|number| bodies.nth(number));
        let blocks: HashSet<&[u8]> = all.iter().flat_map(|body| body.bytes().chunks(OFFSETS)).collect();
        assert_eq!(blocks.len(), 2 * all.len());
    }
}
