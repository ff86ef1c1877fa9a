//! `esker accept-loss`: lists the versions whose data is lost, and records that the operator accepts the loss.
//!
//! The rows are read twice: for the data to check, and afterwards for the names of what is lost. A data id is used only
//! once, so data that is in use both times was not deleted in between.

use super::report::{Lost, list};
use super::take::Cluster;
use super::{BackupError, Host};
use clap::Args;
use esker_backup::Error;
use esker_cli::format::counted;
use esker_cli::{ConnectionArgs, Format, FormatArgs, Report, terminal};
use esker_client::api::Call;
use esker_index::backup::{Inventory, LossFinder};
use esker_index::keys;
use esker_rpc::LossStep;
use esker_types::{BlobId, GroupId, blobs_of};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const HELP: &str = "\
Reaches the store as the aws command does, and needs root's keys. Every storage node and disk must be reachable.

Nothing is deleted. The versions stay in listings and keep their locks, reads of them get 410 DataLost, and backups list \
them without failing.

Examples:
  esker accept-loss
  esker accept-loss --read-all --yes";

#[derive(Args)]
#[command(after_help = HELP)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct AcceptLoss {
    /// Reads all data, to find corruption that no client or scrub has met yet
    #[arg(long)]
    read_all: bool,
    /// Accepts the loss without asking
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: FormatArgs,
}

/// A blob and its length.
type Blob = (BlobId, u64);

impl AcceptLoss {
    pub(crate) async fn run(self) -> Result<String, BackupError> {
        let cluster = Cluster::new(self.connection, &Host::real()).map_err(BackupError::Usage)?;
        let refused = |error| match error {
            Error::Source(why) => BackupError::Refused(why),
            error => error.into(),
        };
        let step = if self.read_all { LossStep::Read } else { LossStep::Find };
        let blobs = find(&cluster, step).await.map_err(refused)?;
        let lost = users_of(&cluster, &blobs).await.map_err(refused)?;
        let (format, mut listed) = (self.output.format(), list(&lost));
        if format == Format::Text {
            let _ = terminal::answer(&std::mem::take(&mut listed));
        }
        let output = |text: String, recorded: &str| {
            Report::indented(text, &json!({ "lost": lost, "recorded": recorded })).output(format)
        };
        let new = lost.iter().filter(|lost| !lost.accepted).count() as u64;
        if new == 0 {
            let hint = if self.read_all { "" } else { " --read-all also looks for unnoticed corruption." };
            return Ok(output(format!("No new loss was found.{hint}\n"), "none"));
        }
        let what = counted(new, "version or upload", "versions and uploads");
        let agreed = if self.yes {
            Ok(true)
        } else {
            terminal::confirm(&listed, &format!("Accept the loss of {what}?"))
        };
        if !matches!(agreed, Ok(true)) {
            let _ = terminal::answer(&output(String::new(), "none"));
            return Err(match agreed {
                Ok(_) => BackupError::Refused("nothing was accepted".to_owned()),
                Err(error) => BackupError::Usage(error.to_string()),
            });
        }
        let accepted = check(&cluster, LossStep::Accept, blobs.iter().copied()).await.map_err(refused)?;
        Ok(match accepted.len() == blobs.len() {
            true => output(format!("Accepted the loss of {what}.\n"), "all"),
            false => output(
                "Some of the data is readable again. Accepted the loss of the rest.\n".to_owned(),
                "some",
            ),
        })
    }
}

/// The blobs in use that are lost.
async fn find(cluster: &Cluster, step: LossStep) -> Result<Vec<Blob>, Error> {
    let (mut inventories, mut suspects, mut used) =
        (BTreeMap::<GroupId, Inventory>::new(), BTreeSet::new(), Vec::new());
    cluster
        .read_rows(async |group, rows| {
            let inventory = inventories.entry(group).or_default();
            for (key, value) in rows {
                suspects.extend(keys::split_loss(&key));
                used.extend(inventory.add(&key, &value)?);
            }
            Ok(())
        })
        .await?;
    let blobs = || used.iter().flat_map(|&(data, length)| blobs_of(data, length));
    let is_suspect = |(blob, _): &Blob| suspects.contains(&blob.data);
    // A node that has restarted claims its corrupt blobs again, until they are read.
    let mut lost = check(cluster, LossStep::Read, blobs().filter(is_suspect)).await?;
    lost.extend(check(cluster, step, blobs().filter(|blob| !is_suspect(blob))).await?);
    Ok(lost)
}

/// Has the cluster check these blobs. Returns the lost ones.
async fn check(
    cluster: &Cluster,
    step: LossStep,
    mut blobs: impl Iterator<Item = Blob>,
) -> Result<Vec<Blob>, Error> {
    let step = match step {
        LossStep::Find => "find",
        LossStep::Read => "read",
        LossStep::Accept => "accept",
    };
    let name = |(blob, length): &Blob| {
        format!("{}.{}.{length}", u128::from_be_bytes(*blob.data.as_bytes()), blob.chunk)
    };
    let mut lost = Vec::new();
    loop {
        let batch: Vec<Blob> = blobs.by_ref().take(LossStep::BLOBS_MAX).collect();
        if batch.is_empty() {
            return Ok(lost);
        }
        let names = batch.iter().map(name).collect::<Vec<_>>().join("_");
        let reply =
            cluster.ask(Call::AcceptDataLoss.request().query("step", step).query("blobs", names)).await?;
        if reply.len() != batch.len() {
            return Err(Error::Source("the endpoint is not an Esker node".to_owned()));
        }
        lost.extend(batch.into_iter().zip(reply).filter(|(_, is_lost)| *is_lost == 1).map(|(blob, _)| blob));
    }
}

/// The versions and uploads that use these blobs, or whose manifest is lost.
async fn users_of(cluster: &Cluster, blobs: &[Blob]) -> Result<Vec<Lost>, Error> {
    let mut finders = BTreeMap::new();
    let mut lost = Vec::new();
    cluster
        .read_rows(async |group, rows| {
            let gone = blobs.iter().map(|(blob, _)| blob.data).filter(|data| data.group() == group);
            let finder = finders.entry(group).or_insert_with(|| LossFinder::new(gone.collect()));
            for (key, value) in rows {
                lost.extend(finder.add(&key, &value)?.map(Lost::from));
            }
            Ok(())
        })
        .await?;
    Ok(lost)
}
