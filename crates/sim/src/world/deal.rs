//! Deals features to seeds like cards.
//!
//! Each feature has its own deck, which is shuffled anew for each round of seeds. So features are independent and every combination
//! occurs, yet a single round has each feature exactly as often as intended, which tossing coins would not ensure.

use esker_env::{Random as _, SeededRandom};
use esker_types::placement::mix;

/// The seeds of a round, and the cards of a deck. The short sweep is the first round.
pub const ROUND: u64 = 14;
/// With this one, the first round has the combinations that the common events need, such as an import with coding.
const SHUFFLE: u64 = 1818;

/// The card that a seed gets from a deck, from 0 to 13.
pub fn card(seed: u64, deck: &str) -> usize {
    let (deck, first) =
        (deck.bytes().fold(SHUFFLE, |hash, byte| mix(hash ^ u64::from(byte))), seed - seed % ROUND);
    (first..first.saturating_add(ROUND)).filter(|other| mix(deck ^ other) < mix(deck ^ seed)).count()
}

/// Any of the choices.
pub fn pick<T: Copy>(random: &SeededRandom, choices: &[T]) -> T {
    choices[usize::try_from(random.below(choices.len() as u64)).unwrap_or(0)]
}
