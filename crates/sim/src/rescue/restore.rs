//! `esker restore` on each machine of a new cluster.

use super::Vault;
use super::commands::{arguments, given, offline, stopped};
use super::contents::Contents;
use crate::mutants::{self, Mutant};
use crate::world::machine::{IDENTITY_KEY, Machine};
use crate::world::{Cluster, node};
use esker_env::{Permissions, Random as _, SeededRandom, write_atomically};
use esker_node::settings::Beginning;
use esker_recovery::Command;
use esker_types::ErasureMode;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const KEY_FILE: &str = "/backups/identity.key";
/// About as long as a restore takes.
const INTERRUPTION_MILLIS_MAX: u64 = 1_000;

/// Checks the backup, and fills the machines of a cluster that has not taken a step yet.
///
/// # Errors
/// A command fails, or a version is missing.
pub fn run(vault: &Vault, cluster: &Cluster, random: &SeededRandom) -> Result<(), String> {
    let (plan, first) = (&cluster.plan, &cluster.machines[0]);
    write_atomically(&vault.disk, Path::new(KEY_FILE), &IDENTITY_KEY, Permissions::OwnerOnly)
        .expect("the disk works");
    let choice = vault
        .state()
        .backup
        .as_ref()
        .map_or("--accept-data-loss".to_owned(), |name| format!("--backup {name}"));
    let flags = format!("--identity-key {KEY_FILE} {choice}");
    let check = Command::Restore(arguments(&format!("--check {flags}")), given(node::settings(first, plan)));
    offline(check.run_on(&stopped(first, plan, vault)))
        .map_err(|error| format!("esker restore --check: {error}"))?;
    let peers: Vec<String> = cluster.machines.iter().map(|machine| machine.address()).collect();
    for machine in &cluster.machines {
        machine.set_beginning(if peers.len() == 1 {
            Beginning::Alone
        } else {
            Beginning::Peers(peers.clone())
        });
        machine.refill(|| fill(vault, cluster, machine, &flags, random))?;
    }
    if plan.mutant == Some(Mutant::ExpireRestored) {
        mutants::unpause_lifecycle(&cluster.machines)?;
    }
    cluster.tell_members();
    plan.watch.adopt_stripes()?;
    let restored = Contents::of(plan)?;
    if let Some(version) = vault.state().covered.missing_in(&restored) {
        return Err(format!("{version} was there when the store was saved, and was not restored"));
    }
    plan.vault.state().covered = restored;
    Ok(())
}

/// The power fails as soon as the command has ended, and on some machines also while it runs.
fn fill(
    vault: &Vault,
    cluster: &Cluster,
    machine: &Arc<Machine>,
    flags: &str,
    random: &SeededRandom,
) -> Result<(), String> {
    let mut settings = node::settings(machine, &cluster.plan);
    settings.cluster.new_cluster.erasure = cluster.scale.features.coding.as_ref().map(|_| ErasureMode::Auto);
    let mut cut = random.chance(1, 2).then(|| Duration::from_millis(random.below(INTERRUPTION_MILLIS_MAX)));
    let mut is_repeated = false;
    loop {
        let command = Command::Restore(arguments(flags), given(settings.clone()));
        let (host, limit) = (stopped(machine, &cluster.plan, vault), cut.take().unwrap_or(Duration::MAX));
        let ended = offline(async {
            let mut running = Box::pin(command.run_on(&host));
            let ended = timeout(limit, &mut running).await;
            machine.lose_power();
            ended
        });
        cluster.note(format_args!("operator: esker restore on {}: {ended:?}", machine.name));
        match ended {
            Err(_) => is_repeated = true,
            // The power failed after the directory was complete. The checks that follow show whether it is.
            Ok(Err(error)) if is_repeated && error.to_string().contains("holds a node's data") => {
                return Ok(());
            }
            Ok(ended) => return ended.map(drop).map_err(|error| format!("esker restore: {error}")),
        }
    }
}
