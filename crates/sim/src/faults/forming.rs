//! Faults while a cluster is formed, before it has clients.

use super::kinds::below;
use crate::world::{Cluster, End};
use esker_env::{Random as _, SeededRandom};
use std::time::Duration;

/// The pauses before each of a few crashes. They are short, since forming takes only a few round trips.
pub fn pauses(random: &SeededRandom) -> Vec<Duration> {
    (0..random.below(5)).map(|_| Duration::from_millis(random.below(400))).collect()
}

/// Crashes a machine and starts it again. Half of the time it is the first one, which coordinates.
pub fn strike(cluster: &mut Cluster, random: &SeededRandom) {
    let at = if random.chance(1, 2) { 0 } else { below(random, cluster.machines.len()) };
    let end = if random.chance(2, 3) { End::PowerLoss } else { End::Kill };
    cluster.note(format_args!("--- {end:?} of {} while forming", cluster.machines[at].name));
    if !cluster.is_complete() {
        cluster.oracle.saw("crash while forming");
    }
    for at in cluster.struck(at, end) {
        cluster.crash(at, end);
        cluster.restart(at);
    }
}
