//! `esker split-disks`: empties the further data directories of a stopped node, so that each can be a `--disk`.

use super::{BackupError, NodeSettings, check_owner};
use clap::Args;
use esker_cli::format::bytes;
use esker_cli::{FormatArgs, Report, terminal};
use esker_env::OsDisk;
use esker_node::address_book::AddressBook;
use esker_node::open_stores::{self, Words, World};
use esker_node::settings::{Settings, UpgradeEnd};
use esker_node::start_error::StartError;
use esker_node::unfinished::is_half_recovered;
use esker_storage::{
    DataDir, DataDirError, IndexStart, NodeOpenError, Opening, Release, ReleaseError, lost_fences,
};
use esker_types::FormatLevel;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;

const PROGRESS_PAUSE: Duration = Duration::from_secs(30);

const HELP: &str = "\
For a stopped node with several data directories. It takes the same settings as `esker server`. It copies the data of the named \
directories to the others, erases them once every copy is durable, and prints the flags to start the server with. If it is \
interrupted, run it again.

Examples:
  esker split-disks --data-dir /mnt/d1,/mnt/d2,/mnt/d3,/mnt/d4
  esker split-disks --config /etc/esker/esker.toml /mnt/d3 /mnt/d4";

#[derive(Args)]
#[command(after_help = HELP)]
#[group(skip)]
#[expect(missing_docs, reason = "clap would show them as the command's help")]
pub struct SplitDisks {
    /// The data directories to empty [default: all but the first]
    #[arg(value_name = "DIR")]
    leaving: Vec<PathBuf>,
    #[command(flatten)]
    output: FormatArgs,
}

impl SplitDisks {
    pub(crate) async fn run(self, node: NodeSettings) -> Result<String, BackupError> {
        esker_env::write_privately();
        let settings = node.load()?;
        let has_node = |dir: &Path| matches!(DataDir::has_data(&OsDisk, dir), Ok(true));
        check_dirs(&settings, &self.leaving, has_node).map_err(BackupError::Usage)?;
        let others = &settings.data_dirs.others;
        let is_leaving = |dir: &PathBuf| self.leaving.is_empty() || self.leaving.contains(dir);
        let (leaving, staying): (Vec<_>, Vec<_>) = others.iter().cloned().partition(is_leaving);
        let release =
            Release::prepare(&opening(&settings)?, &leaving).await.map_err(|error| explain(&error))?;
        let moved_bytes = release.bytes_left();
        let progress = async {
            loop {
                terminal::waits(&format!("{} left to move", bytes(release.bytes_left())));
                tokio::time::sleep(PROGRESS_PAUSE).await;
            }
        };
        tokio::select! {
            done = release.run() => done.map_err(|error| explain(&error))?,
            () = progress => {}
        }
        Ok(report(&settings, &staying, &leaving, moved_bytes).output(self.output.format()))
    }
}

/// Checks that the arguments name a node with further data directories, and that `leaving` are among those.
fn check_dirs(
    settings: &Settings,
    leaving: &[PathBuf],
    has_node: impl Fn(&Path) -> bool,
) -> Result<(), String> {
    const EXAMPLE: &str = "as in --data-dir /mnt/d1,/mnt/d2";
    let (system, others) = (&settings.data_dirs.system, &settings.data_dirs.others);
    let is_range = |dir: &&PathBuf| dir.to_string_lossy().contains('{') && !dir.exists();
    if let Some(dir) = [system].into_iter().chain(others).chain(leaving).find(is_range) {
        return Err(format!(
            "{} does not exist, and only --disk expands braces: write out each directory, {EXAMPLE}",
            dir.display()
        ));
    }
    if others.is_empty() {
        return Err(match &settings.disks {
            Some(disks) if disks.paths.len() > 1 && disks.paths.iter().all(|dir| has_node(dir)) => {
                "each of these disks already has its own node, so there is nothing to split: give them to `esker server` \
                 with --disk".to_owned()
            }
            Some(_) => format!(
                "--disk is for disks that are already split off: give the node's directories with --data-dir instead, {EXAMPLE}"
            ),
            None => format!(
                "give all data directories of the node, separated by commas, {EXAMPLE}. A node that has only one needs no \
                 split: name it as one of the disks"
            ),
        });
    }
    // Otherwise the directories are in the wrong order, which opening reports.
    if has_node(system)
        && let Some(dir) = others.iter().find(|dir| has_node(dir))
    {
        return Err(format!(
            "{} already has its own node, so it needs no split: give it with --disk instead of --data-dir. If that leaves \
             one data directory, the store is converted: give all of them to `esker server` with --disk",
            dir.display()
        ));
    }
    match leaving.iter().find(|dir| !others.contains(dir)) {
        Some(dir) => Err(format!(
            "{} is not among the data directories after the first, which keeps the log and the index",
            dir.display()
        )),
        None => Ok(()),
    }
}

/// Locks the node, and opens its index.
fn opening(settings: &Settings) -> Result<Opening, BackupError> {
    let (world, path) = (World::real(), &settings.data_dirs.system);
    let empty = || {
        let path = path.display();
        BackupError::Usage(format!(
            "there is no node in {path}: the directory with the file esker.marker must come first"
        ))
    };
    if !DataDir::has_data(&*world.disk, path)? {
        return Err(empty());
    }
    check_owner(path, "split-disks")?;
    let dir = open_stores::data_dir(settings, &world).map_err(|error| match error {
        StartError::DataDir(locked @ DataDirError::Locked(_)) => {
            BackupError::Refused(format!("{locked}: stop the server first"))
        }
        error => error.into(),
    })?;
    dir.affiliation().cluster().ok_or_else(empty)?;
    if is_half_recovered(&*world.disk, path)? || esker_kv::is_aside(&dir.kv())? {
        let why = "the node's index is being rebuilt: let that finish first";
        return Err(BackupError::Refused(why.to_owned()));
    }
    let known =
        AddressBook::open(world.disk.clone(), path, settings.cluster.seeds()).map_err(StartError::from)?;
    check_level(settings, dir.level(), &known.all()).map_err(BackupError::Refused)?;
    // A corrupt file would keep the store from opening. No other node puts here, and the next start derives the fences.
    lost_fences::check(&*world.disk, &dir).map_err(|error| StartError::from(NodeOpenError::System(error)))?;
    let engine = esker_kv::open(settings.engine, &dir.kv(), &esker_kv::Options::default())?;
    let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
    Ok(open_stores::opening(settings, &words, &world, &dir, &engine))
}

/// Refuses a store that the emptied disks could not join. A node alone finishes its upgrade at its next start.
///
/// `others` are the addresses that the node knows: the command may have been given its directories and no other setting.
fn check_level(settings: &Settings, level: FormatLevel, others: &[String]) -> Result<(), String> {
    let remedy = if level >= FormatLevel::Five {
        return Ok(());
    } else if settings.cluster.endpoint.is_some() || !others.is_empty() {
        "start the server as before, and run `esker admin upgrade finish`"
    } else if settings.upgrade == UpgradeEnd::Held {
        "remove hold_upgrade from the settings, which lets the next start finish the upgrade"
    } else {
        return Ok(());
    };
    Err(format!(
        "nothing was moved: the store is at format level {level}, and --disk needs level 5. First {remedy}"
    ))
}

fn explain(error: &ReleaseError) -> BackupError {
    BackupError::Refused(match error {
        ReleaseError::NoRoom { needed_bytes, room_bytes } => format!(
            "nothing was moved: the data needs {}, and the directories that stay have room for {}. Delete data, or split in \
             steps by naming fewer directories, as docs/disks.md describes",
            bytes(*needed_bytes),
            bytes(*room_bytes)
        ),
        ReleaseError::Unreadable { .. } => format!(
            "{error}, so no directory was erased. Start the server as before, list the affected versions with \
             `esker accept-loss --read-all`, and run this again once they are deleted and past their grace period"
        ),
        ReleaseError::LostSegments(_) => format!(
            "nothing was moved: {error}. Put them back if you can, start the server as before, and check the versions with \
             `esker accept-loss`. Running this again splits the node without their data"
        ),
        ReleaseError::Unusable { .. } | ReleaseError::Missing(_) | ReleaseError::NoRoster => {
            error.to_string()
        }
        _ => format!("{error}. Nothing is lost; fix the cause, and run this again"),
    })
}

fn report(settings: &Settings, staying: &[PathBuf], emptied: &[PathBuf], moved_bytes: u64) -> Report {
    // The first of them is this node.
    let siblings = settings.disks.iter().flat_map(|disks| disks.paths.iter().skip(1));
    let node = [&settings.data_dirs.system].into_iter().chain(staying);
    let node: Vec<String> = node.map(|dir| dir.display().to_string()).collect();
    let (data_dirs, mut disks) = if staying.is_empty() { (Vec::new(), node) } else { (node, Vec::new()) };
    disks.extend(emptied.iter().chain(siblings).map(|dir| dir.display().to_string()));
    let flags =
        [("--data-dir", &data_dirs), ("--disk", &disks)].into_iter().filter(|(_, dirs)| !dirs.is_empty());
    let flags: Vec<String> = flags.map(|(flag, dirs)| format!("{flag} {}", dirs.join(","))).collect();
    // Between steps, the store keeps to one replica.
    let next = if staying.is_empty() {
        "An upgraded store keeps full replicas until you turn on erasure coding, which saves space from four disks on:\n  \
         esker admin cluster set --erasure auto\n"
    } else {
        ""
    };
    let text = format!(
        "Moved {}. Start the server with these directories instead of the former ones:\n  {}\n`esker admin status` \
         then shows how many disks may fail.\n{next}",
        bytes(moved_bytes),
        flags.join(" ")
    );
    Report::indented(text, &json!({ "moved_bytes": moved_bytes, "data_dirs": data_dirs, "disks": disks }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_node::settings::{DataDirs, Disks};

    /// From `DATA_DIR... | DISK...`.
    fn settings(text: &str) -> Settings {
        let paths = |list: &str| list.split_whitespace().map(PathBuf::from).collect::<Vec<_>>();
        let (dirs, disks) =
            text.split_once('|').map(|(dirs, disks)| (paths(dirs), paths(disks))).expect(text);
        let disks = (!disks.is_empty()).then_some(Disks::new(disks));
        let mut settings = Settings { disks, ..Settings::default() };
        if let Some((system, others)) = dirs.split_first() {
            settings.data_dirs = DataDirs { system: system.clone(), others: others.to_vec() };
        }
        settings
    }

    #[test]
    fn mistaken_directories_are_refused_with_the_remedy() {
        // The directories whose names begin with `n` have nodes.
        let check = |text: &str, leaving: &[&str]| {
            let leaving: Vec<PathBuf> = leaving.iter().map(PathBuf::from).collect();
            check_dirs(&settings(text), &leaving, |dir| dir.to_string_lossy().starts_with("/n"))
        };
        for (text, because) in [
            ("/d{1...4} |", "only --disk expands braces"),
            ("/n1 |", "give all data directories"),
            ("| /n1 /d2", "with --data-dir instead"),
            ("| /n1 /n2 /n3 /n4", "nothing to split"),
            ("/n1 /d2 /n3 |", "/n3 already has its own node"),
        ] {
            let why = check(text, &[]).expect_err(text);
            assert!(why.contains(because), "{text}: {why}");
        }
        let between_steps = "/n1 /d2 | /n1 /n3 /n4";
        assert_eq!(check(between_steps, &["/d2"]), Ok(()));
        assert!(check(between_steps, &["/d{2...2}"]).unwrap_err().contains("braces"));
        assert!(check(between_steps, &["/n1"]).unwrap_err().contains("not among"));
    }

    #[test]
    fn an_upgrade_must_be_finished_unless_the_next_start_does_that() {
        let held = Settings { upgrade: UpgradeEnd::Held, ..Settings::default() };
        let (alone, others) = (Settings::default(), ["b:9100".to_owned()]);
        for level in [FormatLevel::One, FormatLevel::Four] {
            assert_eq!(check_level(&alone, level, &[]), Ok(()));
            assert!(check_level(&alone, level, &others).unwrap_err().contains("upgrade finish"));
            assert!(check_level(&held, level, &[]).unwrap_err().contains("remove hold_upgrade"));
        }
        assert_eq!(check_level(&held, FormatLevel::Five, &others), Ok(()));
    }
}
