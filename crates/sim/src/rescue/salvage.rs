//! `esker salvage` on each machine, after all have lost power at once. It works on copies, so the run goes on undisturbed.

use super::commands::{arguments, given, offline, stopped};
use super::contents::Contents;
use crate::faults::{Trouble, below};
use crate::world::{Cluster, node};
use esker_env::SeededRandom;
use esker_recovery::Command;
use std::sync::Arc;

/// What the command says of a machine that had not finished joining.
const NOTHING_THERE: &str = "there is no node's data";

/// Keeps what a power cut would leave now. One machine is destroyed, if no acknowledged write depends on it.
///
/// # Errors
/// A row is corrupt.
pub fn keep_survivors(cluster: &Cluster, trouble: &Trouble, random: &SeededRandom) -> Result<(), String> {
    let mut survivors: Vec<_> =
        cluster.machines.iter().map(|machine| Arc::new(machine.after_power_cut(random))).collect();
    if trouble.can_spare_a_disk(cluster) {
        survivors.swap_remove(below(random, cluster.machines.len()));
    }
    cluster.note(format_args!(
        "--- {} of {} machines are copied for a salvage",
        survivors.len(),
        cluster.machines.len()
    ));
    let mut state = cluster.plan.vault.state();
    (state.covered, state.survivors) = (Contents::promised(&cluster.plan, &cluster.oracle)?, survivors);
    Ok(())
}

/// Salvages them all into one repository.
///
/// # Errors
/// The command fails.
pub fn run(cluster: &Cluster) -> Result<(), String> {
    let (plan, vault) = (&cluster.plan, &cluster.plan.vault);
    // A salvage also applies the commands that were under way.
    vault.state().covered.keep_common(&Contents::of(plan)?);
    let survivors = std::mem::take(&mut vault.state().survivors);
    for machine in survivors {
        let was_joining = !machine.is_member();
        let is_excused = |error: &str| was_joining && error.contains(NOTHING_THERE);
        let command = Command::Salvage(arguments(""), given(node::settings(&machine, plan)));
        let saved = offline(command.run_on(&stopped(&machine, plan, vault)));
        cluster.note(format_args!("operator: esker salvage on {}: {saved:?}", machine.name));
        if let Some(error) = saved.err().filter(|error| !is_excused(error)) {
            return Err(format!("{} can't be salvaged: {error}", machine.name));
        }
    }
    Ok(())
}
