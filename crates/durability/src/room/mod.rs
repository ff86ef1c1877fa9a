//! Room on nodes: who may be given more, who has to hand data over, and whether a store's data fits at all.
//!
//! Weights say where data should be, and room says where it can be. Two pairs of marks connect them, each a part of a
//! node's size. A node takes data down to the upper mark of a pair, and hands data over below the lower one. The gap
//! between the two keeps data from moving back and forth.

mod cut;
mod form;
mod store;

pub use store::{Addition, Store, StoreNode};

/// Between the marks of a pair.
const GAP_PERCENT: u64 = 3;

/// What a node keeps free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// 5 %, which rebuilds and drains leave to clients.
    Clients,
    /// 10 %, which work that can wait leaves to clients and rebuilds.
    Spare,
}

impl Mark {
    /// In the order in which to look for room.
    pub const BOTH: [Mark; 2] = [Mark::Spare, Mark::Clients];

    fn percent(self) -> u64 {
        match self {
            Mark::Clients => 5,
            Mark::Spare => 10,
        }
    }
}

/// A node's space for blobs. Its reserve, its index and other programs' files are not part of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// What uploads can still take.
    pub free_bytes: u64,
    /// That and the node's blobs.
    pub size_bytes: u64,
}

impl Room {
    /// Whether it is at or above a mark after taking so much.
    pub fn can_take(self, bytes: u64, mark: Mark) -> bool {
        self.above(mark) >= i128::from(bytes)
    }

    /// Whether it is so far below a mark that it should hand data over.
    pub fn is_well_below(self, mark: Mark) -> bool {
        self.free_bytes < self.part(mark.percent() - GAP_PERCENT)
    }

    /// Whether it should hand so much to another node. No such move calls for the opposite one.
    pub fn yields_to(self, other: Room, bytes: u64) -> bool {
        let crosses = |mark| self.is_well_below(mark) && other.can_take(bytes, mark);
        // Between the marks, room spreads to nodes that can't hand anything directly to those that have plenty.
        let evens_out = self.is_well_below(Mark::Spare)
            && other.can_take(bytes, Mark::Clients)
            && other.taking(bytes).free_permille() >= self.freeing(bytes).free_permille() + 10;
        Mark::BOTH.into_iter().any(crosses) || evens_out
    }

    /// The room after so much has arrived.
    #[must_use]
    pub fn taking(self, bytes: u64) -> Room {
        Room { free_bytes: self.free_bytes.saturating_sub(bytes), ..self }
    }

    /// The room after so much has left.
    #[must_use]
    pub fn freeing(self, bytes: u64) -> Room {
        Room { free_bytes: self.free_bytes.saturating_add(bytes), ..self }
    }

    /// The free part, in thousandths.
    pub fn free_permille(self) -> u128 {
        u128::from(self.free_bytes) * 1000 / u128::from(self.size_bytes.max(1))
    }

    /// The free bytes beyond a mark; negative below it.
    pub(crate) fn above(self, mark: Mark) -> i128 {
        i128::from(self.free_bytes) - i128::from(self.part(mark.percent()))
    }

    pub(crate) fn gap_bytes(self) -> u64 {
        self.part(GAP_PERCENT)
    }

    /// Never zero, so that a node without any space is below every mark.
    fn part(self, percent: u64) -> u64 {
        (self.size_bytes / 100 * percent).max(1)
    }
}
