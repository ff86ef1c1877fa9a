//! `--rejoin-as-new`: moves a node's files aside, so that it joins its cluster as a new node. Nothing is deleted.
//!
//! The flag names the node that it replaces, so it does nothing when it is left in a unit file. A node with only some of its
//! files could vote as if it had promised nothing; so the folder `replaced.tmp` exists from before the first move until after the
//! last one, and a start that finds it finishes the work.

use crate::settings::{Beginning, Settings, WithoutData};
use crate::start_error::StartError;
use esker_env::{Disk, DiskResult, read_file};
use esker_storage::datadir::{self, LOCK, REPLACED};
use esker_storage::lost_marker::{self, Owner};
use esker_storage::{DataDirError, Identity};
use esker_types::{ClusterId, NodeId};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

const MOVING: &str = "replaced.tmp";
/// What a node keeps in its first data directory, and in the others.
const SYSTEM_FILES: &[&str] = &[
    "esker.marker",
    "formed",
    "restoring",
    crate::diverged::MARK,
    crate::replica::ABSENT,
    crate::replica::DEPARTURE,
    crate::blob_index::RECORD,
    crate::blob_index::FOLDER,
    "forming.toml",
    "known-nodes",
    "known-disks",
    "heartbeat",
    "growth",
    "fences",
    "fences.lost",
    "disks",
    "identity.key",
    "root-keys.toml",
    "root-keys.given",
    "wal",
    "kv",
    "kv.damaged",
    "kv.discarded",
    "segments",
];
const DISK_FILES: &[&str] = &[DISK_MARKER, "segments"];
const DISK_MARKER: &str = "esker.disk";
/// Stands for the id of a node that no file names any more.
const UNKNOWN: &str = "unknown";

/// The node that is to be replaced; none if its id is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldNode(Option<NodeId>);

impl OldNode {
    /// Reads the value of `--rejoin-as-new`.
    pub fn parse(text: &str) -> Result<OldNode, String> {
        match u64::from_str_radix(text, 16) {
            Ok(id) if text.len() == 16 => Ok(OldNode(Some(NodeId(id)))),
            _ if text == UNKNOWN => Ok(OldNode(None)),
            _ => Err(format!("expected the node's id, 16 hexadecimal digits, or `{UNKNOWN}`")),
        }
    }
}

/// The node that a data directory belongs to. Changes nothing.
pub fn owner(disk: &dyn Disk, path: &Path) -> DiskResult<Owner> {
    lost_marker::owner(disk, path, |wal| Ok(esker_wal::owners(disk, wal)?.iter().map(identity_of).collect()))
}

/// Reads the identity that a log was opened with: the cluster, then the node.
fn identity_of(bytes: &[u8; 32]) -> Identity {
    let cluster = ClusterId::from_bytes(std::array::from_fn(|at| bytes[at]));
    Identity { cluster, node: NodeId(u64::from_be_bytes(std::array::from_fn(|at| bytes[16 + at]))) }
}

/// The flag that replaces a node.
pub(crate) fn flag(node: Option<NodeId>) -> String {
    format!("--rejoin-as-new {}", node.map_or(UNKNOWN.to_owned(), |node| node.to_string()))
}

/// Whether the settings would make an empty node join others, and not begin a store of its own.
pub(crate) fn has_cluster(settings: &Settings) -> bool {
    !settings.cluster.seeds().is_empty() || matches!(settings.cluster.beginning, Beginning::AwaitJoin)
}

/// Moves the files aside if they are those of `old`, or finishes an interrupted move. Runs before anything is opened.
pub fn prepare(
    mut settings: Settings,
    old: Option<OldNode>,
    disk: &dyn Disk,
) -> Result<Settings, StartError> {
    if settings.disks.is_some() {
        return Ok(settings);
    }
    let system = settings.data_dirs.system.clone();
    // An unusable directory is reported when it is opened.
    let is_interrupted = disk.metadata(&system.join(MOVING)).is_ok_and(|found| found.is_some());
    if old.is_none() && !is_interrupted {
        return Ok(settings);
    }
    if !has_cluster(&settings) {
        return Err(StartError::NothingToRejoin);
    }
    let found = match owner(disk, &system).map_err(DataDirError::Disk)? {
        Owner::Marked(node) => Some(OldNode(Some(node))),
        Owner::Derived(identity) => Some(OldNode(Some(identity.node))),
        Owner::Unknown => Some(OldNode(None)),
        Owner::None => None,
    };
    if found != old && !is_interrupted {
        tell(&format!("--rejoin-as-new is ignored: {} does not belong to that node", system.display()));
        return Ok(settings);
    }
    let mut dirs = Vec::new();
    for dir in settings.data_dirs.others.iter().chain([&system]) {
        if disk.metadata(dir).map_err(DataDirError::Disk)?.is_some() {
            dirs.push((dir, datadir::lock(disk, dir)?));
        }
    }
    let node = found.and_then(|OldNode(node)| node);
    for (dir, _lock) in &dirs {
        let known = if **dir == system { SYSTEM_FILES } else { DISK_FILES };
        if let Some((path, why)) = obstacle(disk, dir, known, node).map_err(DataDirError::Disk)? {
            return Err(StartError::CannotRejoin { path, why });
        }
    }
    disk.create_dir_all(&system.join(MOVING)).map_err(DataDirError::Disk)?;
    for (dir, _lock) in &dirs {
        if let Some(folder) = move_aside(disk, dir).map_err(DataDirError::Disk)? {
            tell(&format!(
                "The old node's files are in {}. Delete them once the cluster is healthy.",
                folder.display()
            ));
        }
    }
    drop(dirs);
    settings.without_data = WithoutData::Create;
    Ok(settings)
}

/// What must not or can't be moved, and why. It could not stay either: a new node begins in an empty directory.
fn obstacle(
    disk: &dyn Disk,
    dir: &Path,
    known: &[&str],
    node: Option<NodeId>,
) -> DiskResult<Option<(PathBuf, &'static str)>> {
    for name in names_to_move(disk, dir)? {
        let (path, name) = (dir.join(&name), name.to_string_lossy());
        // A crash may have left the temporary file of an atomic write.
        let name = name.strip_prefix('.').and_then(|name| name.strip_suffix(".tmp")).unwrap_or(&name);
        if !known.contains(&name) {
            return Ok(Some((path, "is not one of the node's own files: move it out of the directory")));
        }
        let is_folder = ["wal", "kv", "segments"].contains(&name);
        if is_folder && disk.space(&path)?.file_system != disk.space(dir)?.file_system {
            return Ok(Some((path, "is on a file system of its own: unmount it")));
        }
    }
    let path = dir.join(DISK_MARKER);
    let marker = read_file(disk, &path, 4096)?.unwrap_or_default();
    let marker = String::from_utf8_lossy(&marker);
    let named = marker.lines().find_map(|line| line.strip_prefix("node "));
    let is_foreign = named.zip(node).is_some_and(|(named, node)| named != node.to_string());
    Ok(is_foreign.then_some((path, "names another node: correct --data-dir")))
}

/// Moves what a directory holds into a new folder in it, if it holds anything.
fn move_aside(disk: &dyn Disk, dir: &Path) -> DiskResult<Option<PathBuf>> {
    let (moving, names) = (dir.join(MOVING), names_to_move(disk, dir)?);
    if names.is_empty() && disk.metadata(&moving)?.is_none() {
        return Ok(None);
    }
    disk.create_dir_all(&moving)?;
    for name in names {
        disk.rename(&dir.join(&name), &moving.join(&name))?;
    }
    disk.sync_dir(&moving)?;
    disk.sync_dir(dir)?;
    let mut number = 1;
    while disk.metadata(&dir.join(format!("{REPLACED}{number}")))?.is_some() {
        number += 1;
    }
    let folder = dir.join(format!("{REPLACED}{number}"));
    disk.rename(&moving, &folder)?;
    disk.sync_dir(dir)?;
    Ok(Some(folder))
}

fn names_to_move(disk: &dyn Disk, dir: &Path) -> DiskResult<Vec<OsString>> {
    let stays = |name: &str| [LOCK, MOVING, "lost+found"].contains(&name) || name.starts_with(REPLACED);
    let names = disk.list(dir)?.into_iter().map(|entry| entry.name);
    Ok(names.filter(|name| !stays(&name.to_string_lossy())).collect())
}

#[expect(clippy::print_stderr, reason = "the log has not started yet")]
fn tell(line: &str) {
    eprintln!("{line}");
}
