//! `esker recover`: gives a lone node whose index or log is corrupt a new one, made of all that can still be read.

mod data_disks;
mod rebuild;
mod report;
mod swap;

pub(super) use rebuild::{Evidence, Rebuilt, join_groups};
pub(super) use report::{RecoveryReport, line};

use super::stopped::StoppedNode;
use super::{BackupError, NodeSettings, check_owner};
use clap::Args;
use esker_cli::{Format, FormatArgs, Report, terminal};
use esker_node::address_book::AddressBook;
use esker_node::open_stores::World;
use esker_node::start_error::StartError;
use esker_node::unfinished::is_half_recovered;
use esker_types::{BucketId, BucketName, FormatLevel};
use serde_json::json;
use std::path::Path;

const HELP: &str = "\
For a stopped server that is not part of a cluster, and has its index on one disk. It takes the same settings as \
`esker server`. It builds a new index from \
every row that can still be read and from the log, and reports what is lost. If anything is, it changes nothing until you \
pass --accept-data-loss. The old files are kept. It needs free space for a second copy of the index (the directory kv).

A node of a cluster rebuilds its index from the other nodes by itself.

Examples:
  esker recover --data-dir /var/lib/esker
  esker recover --config /etc/esker/esker.toml --accept-data-loss";

const IN_CLUSTER: &str = "this node is part of a cluster. If other nodes vote, start it: it rebuilds its index from them. If \
     none does, or none has a sound index, `esker salvage` saves what is left for a new cluster. If it is the only index disk of \
     a store, give all disks, with --index-disk and --disk";

const NO_HOLDER: &str = "there is only data here: other disks or nodes have the index. If all of those are lost, restore a backup, \
     or run `esker salvage` with all --disk, which saves the data without its names";

const SEVERAL_HOLDERS: &str = "several disks have the index. Start the server: it rebuilds a corrupt copy from the others. If none \
     is sound, `esker salvage` saves what is left for a new store";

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
        let (server, world) = (node.load()?, World::real());
        let (disk, format, has_disks) = (&*world.disk, self.output.format(), server.disks.is_some());
        let paths = server
            .disks
            .as_ref()
            .map_or(std::slice::from_ref(&server.data_dirs.system), |disks| &disks.paths[..]);
        paths.iter().try_for_each(|path| check_owner(path, "recover"))?;
        let nodes = StoppedNode::all(&server, &world)?;
        let holder = only_holder(&nodes)?;
        let (StoppedNode { settings, dir, .. }, path) = (holder, holder.dir.path());
        if is_half_recovered(disk, path)? {
            return Ok(result(path, None, Some(&swap::finish(&world, path)?)).output(format));
        }
        let others = AddressBook::open(world.disk.clone(), path, settings.cluster.seeds());
        if !has_disks && !others.map_err(StartError::from)?.all().is_empty() {
            return Err(BackupError::Refused(IN_CLUSTER.to_owned()));
        }
        let mut siblings = Vec::new();
        for node in nodes.iter().filter(|node| !node.has_replica) {
            siblings.extend(node.open(&nodes, &world)?.storage);
        }
        let evidence = Evidence {
            names: self.name_bucket.iter().cloned().collect(),
            coded_ends: Vec::new(),
            siblings: siblings.clone(),
        };
        let mut rebuilt = Rebuilt::make(holder, &world, evidence).await?;
        for storage in siblings {
            storage.close().await?;
        }
        rebuilt.join_alone(dir.node())?;
        let report = rebuilt.report();
        let unused = self.name_bucket.iter().find(|(id, name)| !rebuilt.has_named(*id, name));
        let refusal = if rebuilt.recovery.replicas > 1 || !has_disks && rebuilt.may_have_shards_elsewhere()? {
            Some(IN_CLUSTER.to_owned())
        } else if has_disks && let Some(why) = data_disks::refusal(&rebuilt, &nodes, disk)? {
            Some(why)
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
            let _ = terminal::answer(&report.to_string());
        }
        if let Some(refusal) = refusal {
            let _ = terminal::answer(&result(path, Some(&report), None).output(format));
            rebuilt.discard(&world).await?;
            return Err(BackupError::Refused(refusal));
        }
        // First, so that an older release never meets what it can't read.
        dir.mark_level(disk, FormatLevel::NEWEST)?;
        let folder = rebuilt.install(&world, dir, settings.cluster.address()).await?;
        nodes.iter().try_for_each(|node| esker_node::replica::forget_departure(disk, node.dir.path()))?;
        swap::begin(disk, &folder, &report.to_string())?;
        Ok(result(path, Some(&report), Some(&swap::finish(&world, path)?)).output(format))
    }
}

fn only_holder(nodes: &[StoppedNode]) -> Result<&StoppedNode, BackupError> {
    match nodes.iter().filter(|node| node.has_replica).collect::<Vec<_>>()[..] {
        [holder] => Ok(holder),
        [] => Err(BackupError::Usage(NO_HOLDER.to_owned())),
        _ => Err(BackupError::Refused(SEVERAL_HOLDERS.to_owned())),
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
