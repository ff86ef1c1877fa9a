//! `esker recover`: gives a lone node whose index or log is corrupt a new one, made of all that can still be read.

mod rebuild;
mod report;
mod swap;

pub(super) use rebuild::{Rebuilt, join_groups};
pub(super) use report::{RecoveryReport, line};

use super::{BackupError, NodeSettings, check_owner};
use clap::Args;
use esker_cli::{Format, FormatArgs, Report, terminal};
use esker_node::address_book::AddressBook;
use esker_node::open_stores::{self, World};
use esker_node::start_error::StartError;
use esker_node::unfinished::is_half_recovered;
use esker_storage::DataDir;
use esker_types::{BucketId, BucketName, FormatLevel};
use serde_json::json;
use std::path::Path;

const HELP: &str = "\
For a stopped node that is not part of a cluster. It takes the same settings as `esker server`. It builds a new index from \
every row that can still be read and from the log, and reports what is lost. If anything is, it changes nothing until you \
pass --accept-data-loss. The old files are kept. It needs free space for a second copy of the index (the directory kv).

A node of a cluster rebuilds its index from the other nodes by itself.

Examples:
  esker recover --data-dir /var/lib/esker
  esker recover --config /etc/esker/esker.toml --accept-data-loss";

const IN_CLUSTER: &str = "this node is part of a cluster. If other nodes vote, start it: it rebuilds its index from them. If \
     none does, or none has a sound index, `esker salvage` saves what is left for a new cluster";

#[derive(Args)]
#[command(after_help = HELP)]
#[group(skip)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct Recover {
    /// Replaces the index although the report lists losses
    #[arg(long)]
    accept_data_loss: bool,
    /// Names a bucket that the report says has lost its name, for example 7=photos
    #[arg(long, value_name = "ID=NAME", value_parser = parse_name)]
    name_bucket: Vec<(BucketId, BucketName)>,
    #[command(flatten)]
    output: FormatArgs,
}

fn parse_name(text: &str) -> Result<(BucketId, BucketName), String> {
    let (id, name) = text.split_once('=').ok_or("expected a bucket's number, = and its name")?;
    let id = id.parse().map_err(|_| format!("{id:?} is not a bucket's number"))?;
    Ok((
        BucketId(id),
        BucketName::parse(name).map_err(|rule| format!("{name:?} is not a valid bucket name: {rule}"))?,
    ))
}

impl Recover {
    pub(crate) async fn run(self, node: NodeSettings) -> Result<String, BackupError> {
        esker_env::write_privately();
        let (settings, world) = (node.load_one()?, World::real());
        let (disk, path, format) = (&*world.disk, &settings.data_dirs.system, self.output.format());
        if !DataDir::has_data(disk, path)? {
            return Err(BackupError::Usage(format!("there is no node's data in {}", path.display())));
        }
        check_owner(path, "recover")?;
        let dir = open_stores::data_dir(&settings, &world)?;
        if is_half_recovered(disk, path)? {
            return Ok(result(path, None, Some(&swap::finish(&world, path)?)).output(format));
        }
        let others = AddressBook::open(world.disk.clone(), path, settings.cluster.seeds());
        if !others.map_err(StartError::from)?.all().is_empty() {
            return Err(BackupError::Refused(IN_CLUSTER.to_owned()));
        }
        let mut rebuilt =
            Rebuilt::make(&settings, &world, &dir, self.name_bucket.iter().cloned().collect(), Vec::new())
                .await?;
        rebuilt.join_alone(dir.node())?;
        let report = rebuilt.report();
        let unused = self.name_bucket.iter().find(|(id, name)| !rebuilt.has_named(*id, name));
        let refusal = if rebuilt.recovery.replicas > 1 || rebuilt.may_have_shards_elsewhere()? {
            Some(IN_CLUSTER.to_owned())
        } else if let Some((id, name)) = unused {
            Some(format!("nothing was changed: bucket {} has not lost its name, or {name} is taken", id.0))
        } else if report.has_losses && !self.accept_data_loss {
            Some(
                "nothing was changed, because data may be lost. To go ahead, pass --accept-data-loss"
                    .to_owned(),
            )
        } else {
            None
        };
        if format == Format::Text {
            terminal::answer(&report.to_string());
        }
        if let Some(refusal) = refusal {
            terminal::answer(&result(path, Some(&report), None).output(format));
            rebuilt.discard(&world).await?;
            return Err(BackupError::Refused(refusal));
        }
        let address = settings.cluster.endpoint.as_ref().map(|endpoint| endpoint.address.clone());
        // First, so that an older release never meets what it can't read.
        dir.mark_level(disk, FormatLevel::NEWEST)?;
        let folder = rebuilt.install(&world, &dir, address.unwrap_or_default()).await?;
        swap::begin(disk, &folder, &report.to_string())?;
        Ok(result(path, Some(&report), Some(&swap::finish(&world, path)?)).output(format))
    }
}

/// The text leaves out the report, which is printed before anything is changed. A run that only finishes an interrupted recovery
/// has none. `kept` has the old files, once they are replaced.
fn result(data_dir: &Path, report: Option<&RecoveryReport>, kept: Option<&Path>) -> Report {
    let kept = kept.map(|kept| kept.display().to_string());
    let text = kept.as_ref().map(|kept| {
        format!(
            "Recovered {}. Start the node with `esker server` and the same settings.\nThe report and the old index and log are \
             in {kept}; delete it when you no longer need them.\n",
            data_dir.display()
        )
    });
    let document = json!({ "recovered": kept.is_some(), "recovery": report, "old_files": kept });
    Report::indented(text.unwrap_or_default(), &document)
}
