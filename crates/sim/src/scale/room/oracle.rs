//! Whether a valid placement with room exists, shown by making one. This knows only the disks and what clients wrote, and shares no
//! code with the product. It may miss a placement, but never invents one.

use std::cmp::Reverse;

/// Shorter objects keep three replicas.
pub(super) const CODED_BYTES_MIN: u64 = 256 << 10;

/// A working disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Disk {
    /// The position of its machine.
    pub(super) at: usize,
    /// Beyond its reserve.
    pub(super) bytes: u64,
}

/// The rules that a placement must obey.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    /// Disks belong to so many hosts in turn: one, or three and more.
    pub(super) hosts: usize,
    /// Whether long objects are coded at 2+2.
    pub(super) codes: bool,
}

impl Rules {
    /// Whether objects of these lengths can be placed on so many percent of each disk.
    pub(super) fn can_place(
        self,
        lengths: impl IntoIterator<Item = u64>,
        disks: &[Disk],
        percent: u64,
    ) -> bool {
        let mut left: Vec<(usize, u64)> =
            disks.iter().map(|disk| (disk.at % self.hosts, disk.bytes * percent / 100)).collect();
        lengths.into_iter().all(|length| {
            let is_coded = self.codes && length >= CODED_BYTES_MIN;
            let (pieces, per_host, bytes) =
                if is_coded { (4, 2, length.div_ceil(2)) } else { (3, 1, length) };
            left.sort_by_key(|(_, room)| Reverse(*room));
            let mut used: Vec<usize> = Vec::new();
            for (host, room) in &mut left {
                let is_crowded =
                    self.hosts > 1 && used.iter().filter(|other| **other == *host).count() == per_host;
                if used.len() < pieces && *room >= bytes && !is_crowded {
                    *room -= bytes;
                    used.push(*host);
                }
            }
            used.len() == pieces
        })
    }
}
