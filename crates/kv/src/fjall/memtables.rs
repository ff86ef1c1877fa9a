//! Decides which memtables to write out, so that memory and journals stay bounded.

/// The limits, in bytes of memtable.
#[derive(Debug)]
pub(super) struct MemtablePolicy {
    /// For one keyspace.
    pub(super) one: u64,
    /// For all keyspaces together.
    pub(super) all: u64,
}

impl MemtablePolicy {
    /// How much may be committed between two looks at the memtables.
    pub(super) const PLAN_EVERY_BYTES: u64 = 64 * 1024;

    /// The ids of the memtables to seal now, given each active memtable's size.
    pub(super) fn plan(&self, sizes: &[(u64, u64)]) -> Vec<u64> {
        let mut seal: Vec<u64> =
            sizes.iter().filter(|(_, bytes)| *bytes >= self.one).map(|(id, _)| *id).collect();
        let total: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
        if seal.is_empty() && total >= self.all {
            seal.extend(sizes.iter().max_by_key(|(_, bytes)| *bytes).map(|(id, _)| *id));
        }
        seal
    }
}

/// Notices when journals pile up. A sealed journal (64 MB) is deleted once the tables have all that is in it, and a keyspace
/// that is rarely written would keep journals for ever.
#[derive(Debug, Default)]
pub(super) struct JournalPile {
    sealed: usize,
}

impl JournalPile {
    const SEALED_MAX: usize = 3;

    /// Whether all keyspaces must be written out now, given the number of sealed journals: once for each journal too many.
    /// More often would make many small tables while the first ones are on their way. A tight disk has room for none.
    pub(super) fn is_too_high(&mut self, sealed: usize, is_tight: impl FnOnce() -> bool) -> bool {
        let before = std::mem::replace(&mut self.sealed, sealed);
        sealed > before && (sealed > Self::SEALED_MAX || is_tight())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: MemtablePolicy = MemtablePolicy { one: 100, all: 150 };

    #[test]
    fn small_memtables_stay() {
        assert!(POLICY.plan(&[(1, 99), (2, 50), (3, 0)]).is_empty());
    }

    #[test]
    fn a_full_memtable_goes() {
        assert_eq!(POLICY.plan(&[(1, 100), (2, 99)]), [1]);
    }

    #[test]
    fn the_largest_goes_when_all_together_are_too_large() {
        assert_eq!(POLICY.plan(&[(1, 40), (2, 60), (3, 50)]), [2]);
    }

    #[test]
    fn everything_is_written_out_once_for_each_journal_too_many() {
        let mut pile = JournalPile::default();
        let looks = [(3, false), (4, true), (4, false), (5, true), (5, false), (1, false), (4, true)];
        for (sealed, is_too_high) in looks {
            assert_eq!(pile.is_too_high(sealed, || false), is_too_high, "{sealed} journals");
        }
        assert_eq!([0, 1, 1].map(|sealed| pile.is_too_high(sealed, || true)), [false, true, false]);
    }
}
