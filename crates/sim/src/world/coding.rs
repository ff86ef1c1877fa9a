//! How a seed uses erasure coding.

use super::deal::{ROUND, card, pick};
use super::plan::Scale;
use crate::mutants::Mutant;
use esker_env::{Random as _, SeededRandom};
use esker_types::{Code, ErasureMode};

/// Data and parity shards. Each survives the one disk that a run wipes.
const CODES: [(usize, usize); 4] = [(2, 1), (2, 2), (3, 2), (1, 2)];
/// `auto` means replicas for fewer machines.
const AUTO_MACHINES_MIN: usize = 4;

/// The erasure coding of a simulation.
#[derive(Clone, Debug)]
pub struct Coding {
    /// After how many percent of the trouble coding is turned on, at the earliest. It also needs format level 5.
    pub start_percent: u32,
    /// After how many percent a machine is wiped, unless chance has wiped one before.
    pub wipe_percent: Option<u32>,
    /// How the uploads end that are long enough to stage stripes: one under faults, one after them. None if there are none.
    pub long_uploads: Option<[UploadEnd; 2]>,
    /// Whether a node is drained to the end, once all has healed.
    pub drains: bool,
    /// What else it has to cope with.
    pub hardship: Option<Hardship>,
}

/// A seed has at most one of these, since together they could take more than a code survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hardship {
    /// Bits of shards flip on their disks, and nodes scrub and compact.
    Rot,
    /// Silent nodes are given up, and one machine is off from mid-run until all else heals.
    Silence(Absence),
    /// Machines share hosts or zones, so that the limits of erasure 1 bind.
    Crowding(Domain),
}

/// What becomes of the machine that is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// It returns, long overdue.
    Temporary,
    /// Another one joins, and it stays off until it is declared lost.
    Permanent,
}

/// What machines share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Domain {
    /// A host, as `--disk`s do.
    Host,
    /// A zone.
    Zone,
}

/// The machines that a crowded cluster begins with.
pub const CROWDED_MACHINES: usize = 5;

/// The host or zone of a machine, by its position. The first has more machines than any code has parity shards.
pub fn domain_of(at: usize) -> usize {
    [0, 1, 2, 0, 0, 1][at % 6]
}

/// What becomes of a long upload after it has staged stripes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UploadEnd {
    /// It is committed.
    Committed,
    /// Its condition fails.
    Refused,
    /// Its body fails.
    Broken,
    /// It stalls until its data may have been discarded, and then tries to commit.
    Stalled,
}

impl Coding {
    pub(super) fn draw(seed: u64, mutant: Option<Mutant>, random: &SeededRandom) -> Option<Coding> {
        use UploadEnd::{Broken, Committed, Refused, Stalled};
        let percent = |low, high: u64| u32::try_from(low + random.below(high - low)).unwrap_or(0);
        (card(seed, "coding") < 6).then(|| Coding {
            start_percent: if random.chance(1, 2) { 0 } else { percent(10, 60) },
            wipe_percent: random.chance(1, 2).then(|| percent(50, 95)),
            long_uploads: match (card(seed, "coding"), seed / ROUND % 2) {
                (0, 0) => Some([Stalled, Committed]),
                (1, 0) => Some([Committed, Refused]),
                (0, 1) => Some([Broken, Stalled]),
                (1, 1) => Some([Refused, Broken]),
                _ => None,
            },
            drains: random.chance(1, 2),
            hardship: match (mutant, card(seed, "hardship")) {
                (Some(Mutant::NeverScrub), _) | (None, 0..4) => Some(Hardship::Rot),
                (None, 4 | 5) => Some(Hardship::Silence(Absence::Permanent)),
                (None, 6) => Some(Hardship::Silence(Absence::Temporary)),
                (None, 7 | 8) => Some(Hardship::Crowding(Domain::Host)),
                (None, 9) => Some(Hardship::Crowding(Domain::Zone)),
                _ => None,
            },
        })
    }

    /// Whether a run may wipe a machine. Rot and silence use up the redundancy that this needs.
    pub fn may_wipe(&self) -> bool {
        match self.hardship {
            Some(Hardship::Rot) => self.wipe_percent.is_some(),
            Some(Hardship::Silence(_)) => false,
            Some(Hardship::Crowding(_)) | None => true,
        }
    }
}

/// A mode that codes blobs on so many machines. Mostly it leaves a machine over, or every fault would stop all coding.
pub fn draw_mode(scale: &Scale, random: &SeededRandom) -> ErasureMode {
    let (machines, hardship) = (scale.machines, scale.features.hardship());
    let is_crowded = matches!(hardship, Some(Hardship::Crowding(_)));
    let width_max = if is_crowded || machines > 3 && random.chance(2, 3) { machines - 1 } else { machines };
    let codes = CODES.iter().filter_map(|(data, parity)| Code::new(*data, *parity).ok());
    let mut modes: Vec<ErasureMode> =
        codes.filter(|code| code.width() <= width_max).map(ErasureMode::Code).collect();
    modes.extend((width_max >= AUTO_MACHINES_MIN && !is_crowded).then_some(ErasureMode::Auto));
    pick(random, &modes)
}
