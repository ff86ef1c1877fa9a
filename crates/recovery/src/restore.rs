//! `esker restore`: checks a backup and the settings, and fills this machine's data directories for a new cluster.

use super::choice::{Ambiguity, choose, warn_of_early_repair, warn_of_partial};
use super::fill::{Filled, Restoring};
use super::founders::{self, Founders};
use super::location::Location;
use super::new_cluster::{NewCluster, Secrets};
use super::report::Report;
use super::{BackupError, Host, NodeSettings, keys};
use clap::Args;
use esker_backup::{Check, Origin};
use esker_cli::{FormatArgs, terminal};
use esker_node::disks::survey;
use esker_node::own_address;
use esker_node::settings::Settings;
use esker_rpc::DataLoss;
use esker_rpc::transport::{Connect, Plane};
use esker_types::ErasureMode;
use futures::TryStreamExt as _;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// How long it may take to find out whether a peer is running.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// One attempt to connect gives up sooner, and a lost packet must not make a running peer look stopped.
const PEER_ATTEMPTS: usize = 4;

const HELP: &str = "\
Takes the same settings as `esker server`. For a cluster, run it on every node that --peers names, with the same backup, \
and start the nodes once all are done. An interrupted restore continues where it stopped.

Examples:
  esker restore /mnt/backups/esker --check
  esker restore /mnt/backups/esker --identity-key identity.key --data-dir /var/lib/esker
  esker restore /mnt/backups/esker --identity-key identity.key --config /etc/esker/esker.toml
  esker restore /mnt/backups/esker --identity-key identity.key --disk '/mnt/d{1...6}' --erasure 4+2";

#[derive(Args)]
#[command(after_help = HELP)]
#[group(skip)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct Restore {
    #[command(flatten)]
    location: Location,
    /// Which backup [default: the newest, if all are of one store]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    /// Only lists the backups, oldest first
    #[arg(long, conflicts_with_all = ["backup", "check"])]
    list: bool,
    /// Only reads the whole backup, and fails if anything is missing or damaged
    #[arg(long)]
    check: bool,
    /// A copy of identity.key from the cluster that was backed up
    #[arg(long, value_name = "FILE")]
    identity_key: Option<PathBuf>,
    /// Restores without that key: users then need new access keys and MFA devices
    #[arg(long, conflicts_with = "identity_key")]
    without_identity_key: bool,
    /// Restores a backup that was salvaged, or that lacks data, and records the loss as accepted
    #[arg(long)]
    accept_data_loss: bool,
    /// Restores a salvage although the backups seem to be of several copies of the store, as they do after its data directory was moved
    #[arg(long, conflicts_with = "list")]
    store_was_moved: bool,
    #[command(flatten)]
    output: FormatArgs,
}

impl Restore {
    pub(crate) async fn run(self, node: NodeSettings, host: &Host) -> Result<String, BackupError> {
        let settings = (!self.list && !self.check).then(|| node.load()).transpose()?;
        if let Some(settings) = settings.as_ref().filter(|_| host.has_real_network) {
            own_address::check(&settings.cluster).await?;
        }
        // A damaged blob can get no stripe row, so all nodes must know of it before they derive their rows.
        // So a restore codes only when it is asked to.
        let erasure =
            settings.as_ref().and_then(|it| it.cluster.new_cluster.erasure).unwrap_or(ErasureMode::Off);
        let reads_all = self.check || (erasure != ErasureMode::Off && self.accept_data_loss);
        let repository =
            self.location.open_existing(if reads_all { Check::Content } else { Check::Length }, host).await?;
        let format = self.output.format();
        let output =
            |text: String, document: Value| esker_cli::Report::indented(text, &document).output(format);
        if self.list {
            let names = repository.names().await?;
            if names.is_empty() {
                terminal::note(
                    "esker: there is no backup here. Check that this is the place that `esker backup` was given",
                );
            }
            let backups: Vec<_> = names.iter().map(|name| json!({ "name": name })).collect();
            return Ok(output(
                names.into_iter().map(|name| name + "\n").collect(),
                json!({ "backups": backups }),
            ));
        }
        let ambiguity = if self.check { Ambiguity::Warn } else { Ambiguity::Refuse };
        let copies_ambiguity = if self.store_was_moved { Ambiguity::Warn } else { ambiguity };
        let catalog = choose(&repository, self.backup, ambiguity, copies_ambiguity).await?;
        warn_of_early_repair(&repository, &catalog).await?;
        warn_of_partial(&repository, &catalog).await?;
        let report = async |missing| Report::new(&catalog).with_missing(&repository, &catalog, missing).await;
        let render =
            |report: &Report, conclusion: &str| output(format!("{report}{conclusion}"), json!(report));
        let key = match self.identity_key.as_deref() {
            None if self.check || self.without_identity_key => None,
            path => keys::read_identity_key(&catalog, &*host.backups, path)?,
        };
        let Some(settings) = settings else {
            let report = report(repository.missing(&catalog).await?).await?;
            if report.has_new_losses() || !report.missing_buckets.is_empty() || catalog.lacks_groups() {
                return Err(refuse(&render(&report, ""), "the backup is incomplete"));
            }
            for (_, part) in catalog.groups() {
                repository.rows(part).try_for_each(async |_| Ok(())).await?;
            }
            return Ok(render(&report, "All of its files are intact.\n"));
        };

        let world = &host.world;
        let founders = founders::of(&settings, &*world.disk)?;
        let secrets = if key.is_some() { Secrets::Kept } else { Secrets::Lost };
        let loss = if self.accept_data_loss { DataLoss::Accepted } else { DataLoss::Refused };
        let agreed = settings.cluster.new_cluster.agreed(founders.all.iter().map(|it| it.address.as_str()));
        let plan = |missing| {
            NewCluster::new(&catalog, &founders.all, agreed, erasure, secrets, missing)
                .map_err(|misfit| BackupError::Usage(format!("nothing was restored: {misfit}")))
        };
        // Looking for missing data takes long, so wrong settings are refused first.
        plan(BTreeSet::new())?;
        refuse_running_peers(&settings, &*host.peers).await?;
        if let Some(disks) = &settings.disks {
            survey::check_separate(disks).await.map_err(BackupError::Refused)?;
        }
        let mut missing = repository.missing(&catalog).await?;
        if loss == DataLoss::Refused {
            let report = report(missing.clone()).await?;
            if catalog.origin != Origin::Live || !catalog.skipped().is_empty() || report.has_new_losses() {
                let why =
                    "nothing was restored, because data may be lost. To go ahead, give --accept-data-loss";
                return Err(refuse(&render(&report, ""), why));
            }
        }
        let cluster = plan(missing.clone())?;
        let restoring = Restoring {
            repository: &repository,
            cluster: &cluster,
            own: &founders.own,
            identity_key: key,
            loss,
        };
        let filled = restoring.fill(world).await?;
        let mut conclusion = conclusion(&settings, &founders, &cluster);
        if filled.is_none() {
            terminal::note(
                "esker: warning: an earlier run wrote the data, so this report omits what it skipped or paused. \
                Run this command with --check, and once the cluster runs, `esker admin status` and `esker job list`",
            );
        }
        let Filled { damaged, suspended } = filled.unwrap_or_default();
        if !damaged.is_subset(&missing) {
            conclusion += "Damaged files were skipped. Once the cluster runs, record their loss with `esker accept-loss`.\n";
        }
        missing.extend(damaged);
        Ok(render(&report(missing).await?.with_suspended(&suspended), &conclusion))
    }
}

fn refuse(report: &str, why: &str) -> BackupError {
    let _ = terminal::answer(report);
    BackupError::Refused(why.to_owned())
}

/// A node that is restored while its cluster has gone on would have forgotten its votes and acknowledged writes.
async fn refuse_running_peers(settings: &Settings, peers: &dyn Connect) -> Result<(), BackupError> {
    for address in settings.cluster.seeds() {
        if is_running(peers, &address).await {
            return Err(BackupError::Refused(format!(
                "the peer {address} is running, but all nodes must be restored before any is started. If its cluster is \
                 serving, start this node with an empty data directory instead"
            )));
        }
    }
    Ok(())
}

async fn is_running(peers: &dyn Connect, address: &str) -> bool {
    let attempts = async {
        for _ in 0..PEER_ATTEMPTS {
            if peers.connect(address, Plane::Data).await.is_ok() {
                return true;
            }
        }
        false
    };
    tokio::time::timeout(PEER_TIMEOUT, attempts).await.unwrap_or(false)
}

fn conclusion(settings: &Settings, founders: &Founders, cluster: &NewCluster<'_>) -> String {
    let restored = match &founders.own[..] {
        [only] => format!("{} as a node", only.settings.data_dirs.system.display()),
        disks => format!("{} disks as nodes", disks.len()),
    };
    let coding = match cluster.code {
        Some(code) => format!("Its data is erasure-coded with {code}.\n"),
        None if settings.cluster.new_cluster.erasure.is_none() && founders.all.len() > 3 => {
            "Its data has replicas. To save space once it runs: esker admin cluster set --erasure auto\n"
                .to_owned()
        }
        None if cluster.erasure == ErasureMode::Off => String::new(),
        None => "Its data has replicas, since `auto` chooses no code for these nodes.\n".to_owned(),
    };
    let next = match founders.own.len() == founders.all.len() {
        true => "Start it with `esker server` and the same settings.".to_owned(),
        false => format!(
            "This machine is {}; no other may be restored with that cluster_address.\n\
             Start the nodes once all of them are restored and name this same cluster.",
            settings.cluster.address()
        ),
    };
    format!("Restored {restored} of the new cluster {}.\n{coding}{next}\n", cluster.id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use esker_rpc::transport::BoxedStream;
    use std::io;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// Loses so many attempts.
    #[derive(Debug)]
    struct Lossy(AtomicUsize);

    #[async_trait]
    impl Connect for Lossy {
        async fn connect(&self, _: &str, _: Plane) -> io::Result<BoxedStream> {
            if self.0.fetch_sub(1, Ordering::Relaxed) > 0 {
                return Err(io::ErrorKind::TimedOut.into());
            }
            Ok(Box::new(tokio::io::duplex(1).0))
        }
    }

    #[tokio::test]
    async fn a_running_peer_is_found_although_an_attempt_is_lost() {
        assert!(is_running(&Lossy(AtomicUsize::new(1)), "peer.test:9100").await);
        assert!(!is_running(&Lossy(AtomicUsize::new(usize::MAX)), "peer.test:9100").await);
    }
}
