//! How a seed uses several Raft groups.

use esker_types::placement::mix;
use std::num::NonZeroU16;

/// Lower seeds keep one group: the short sweep relies on them to reach its events.
const FIRST_SEED: u64 = 14;
/// Keeps the hash apart from those of the clients' values.
const SALT: u64 = 0x6772_6f75_7073;

/// The further groups of a simulation.
#[derive(Clone, Copy, Debug)]
pub struct Grouping {
    /// How many the operator asks for.
    pub count: NonZeroU16,
    /// Whether the bucket of copies gets a reserved group, which is founded while things fail (scale 25).
    pub reserves: bool,
    /// Whether the seed skips its upgrade, so that the clients' bucket is not in group 0.
    pub skips_upgrade: bool,
}

impl Grouping {
    /// One seed in four has two to four groups, unless a count is forced. This takes a hash of the seed instead of its random
    /// numbers, so that the seeds with one group are the same with and without it.
    pub(super) fn draw(seed: u64, forced: Option<NonZeroU16>) -> Option<Grouping> {
        let [share, count, reserves, skips, ..] = mix(seed ^ SALT).to_be_bytes();
        let drawn = if seed >= FIRST_SEED && share % 4 == 0 { 2 + u16::from(count % 3) } else { 1 };
        let count = forced.or(NonZeroU16::new(drawn)).filter(|count| count.get() > 1)?;
        Some(Grouping { count, reserves: reserves % 2 == 0, skips_upgrade: skips % 2 == 0 })
    }
}
