//! How a seed uses thin versions.

use super::deal::card;
use crate::mutants::Mutant;

/// Lower seeds reach the events of the short sweep without it.
const FIRST_SEED: u64 = 14;

/// What a seed with thinning does besides what all of them do.
#[derive(Clone, Copy, Debug)]
pub struct Thinning {
    /// Whether some versions are longer than a frame.
    pub has_frames: bool,
    /// What it checks once all is well.
    pub finale: Finale,
}

/// A last check. Each takes too long for every seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finale {
    /// A bucket with thin versions is emptied, and no blob may be left over.
    Emptying,
    /// Readers pause until their versions have been rewritten, and the old data is gone.
    SlowReaders,
    /// All buckets are expanded.
    Expansion,
    /// None of these: the final reads meet the versions as the faults have left them.
    Plain,
}

impl Thinning {
    /// This takes none of the seed's random numbers, so that the other seeds are the same with and without it.
    pub(super) fn draw(seed: u64, mutant: Option<Mutant>) -> Option<Thinning> {
        let (has_frames, finale) = match (mutant, card(seed, "thin")) {
            (Some(Mutant::ForgetOrigins), _) => (true, Finale::SlowReaders),
            (Some(Mutant::RewriteLate | Mutant::KeepStranded | Mutant::KeepBases), _) => {
                (false, Finale::Plain)
            }
            (Some(_), _) | (None, 5..) => return None,
            (None, _) if seed < FIRST_SEED => return None,
            (None, 0) => (false, Finale::Emptying),
            (None, 1) => (true, Finale::SlowReaders),
            (None, 2) => (true, Finale::Plain),
            (None, 3) => (false, Finale::Expansion),
            (None, 4) => (false, Finale::Plain),
        };
        Some(Thinning { has_frames, finale })
    }
}
