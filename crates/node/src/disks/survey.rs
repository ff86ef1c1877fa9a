//! Looks at what a disk holds, before a node is started there.

use super::backing::Backing;
use super::mount_point::{Position, check_all_mounted};
use super::plan::{MISSING, check_all_present, check_apart, check_own_device, check_together};
use crate::disks::known_disks::KnownDisks;
use crate::rejoin;
use crate::root::LastStart;
use crate::settings::Disks;
use esker_env::{Disk, OsDisk, OsRandom};
use esker_storage::lost_marker::Owner;
use esker_storage::{Affiliation, DataDir, DataDirError, datadir, has_data_disks};
use esker_types::{FormatLevel, NodeId};
use futures::future::join_all;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::oneshot;

/// A disk that is silent for so long has failed.
pub const HANG_SECONDS: u64 = 30;

/// What was found at a `--disk`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Survey {
    /// As `--disk` names it.
    pub path: PathBuf,
    /// The same with links resolved.
    pub real_path: PathBuf,
    /// Of a missing directory: where it would be created. None if that can't be known.
    pub device: Option<u64>,
    /// The hardware below that file system.
    pub backing: Backing,
    /// Whether that file system may be borrowed.
    pub position: Position,
    /// What the directory holds.
    pub content: Content,
    /// The disks that its node has seen in use.
    pub known: KnownDisks,
    /// The root keys that the settings gave when its node last started.
    pub last_start: LastStart,
}

/// What a directory holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// The directory does not exist.
    Missing,
    /// It is ready for a new node.
    Empty,
    /// A node's files.
    Node {
        /// Its id.
        node: NodeId,
        /// Its cluster.
        affiliation: Affiliation,
        /// The format level in its marker.
        level: FormatLevel,
    },
    /// It may hold anything.
    Unusable(String),
}

impl Survey {
    /// Looks on a thread of its own, which is left behind if the disk hangs. `others` are the further data directories that
    /// its node is given.
    pub async fn of(path: &Path, others: &[PathBuf]) -> Survey {
        let ((sender, survey), owned, others) = (oneshot::channel(), path.to_owned(), others.to_vec());
        let thread = std::thread::Builder::new().name("disk-survey".to_owned());
        let why = match thread.spawn(move || drop(sender.send(look(&OsDisk, &owned, &others)))) {
            Ok(_) => match tokio::time::timeout(Duration::from_secs(HANG_SECONDS), survey).await {
                Ok(Ok(survey)) => return survey,
                _ => format!("it did not answer for {HANG_SECONDS} s"),
            },
            Err(error) => format!("can't start a thread: {error}"),
        };
        Survey::unusable(path, why)
    }

    pub(super) fn unusable(path: &Path, why: String) -> Survey {
        let (path, content) = (path.to_owned(), Content::Unusable(why));
        let (known, last_start) = (KnownDisks::default(), LastStart::Unknown);
        Survey {
            real_path: path.clone(),
            path,
            device: None,
            backing: Backing::default(),
            position: Position::default(),
            content,
            known,
            last_start,
        }
    }
}

/// Checks that a server could use these disks together, before a restore writes to them.
pub async fn check_separate(disks: &Disks) -> Result<(), String> {
    let surveys = join_all(disks.paths.iter().map(|path| Survey::of(path, &[]))).await;
    for (at, disk) in surveys.iter().enumerate() {
        for other in &surveys[..at] {
            check_apart(other, disk)?;
            check_together(other, disk, disks.shared_device)?;
            check_own_device(other, disk, disks.shared_device)?;
        }
    }
    check_all_present(&surveys, MISSING)?;
    check_all_mounted(&surveys, disks.index_disks, disks.shared_device)
}

fn look(disk: &dyn Disk, path: &Path, others: &[PathBuf]) -> Survey {
    let resolved = |part: &Path| Some(part.canonicalize().ok()?.join(path.strip_prefix(part).ok()?));
    let real_path = path.ancestors().find_map(resolved).unwrap_or_else(|| path.to_owned());
    let device_of =
        |path: &Path| path.ancestors().find_map(|part| disk.space(part).ok()).map(|space| space.file_system);
    let device = device_of(path);
    let is_on = |other: &Path| device.is_some() && device_of(other) == device;
    // A container has a root of its own, but gets `/etc/hosts` from its host.
    let is_on_root = is_on(Path::new("/")) || is_on(Path::new("/etc/hosts"));
    Survey {
        path: path.to_owned(),
        backing: device.map(|device| Backing::of(disk, &real_path, device)).unwrap_or_default(),
        position: Position { is_on_parent: real_path.parent().is_some_and(is_on), is_on_root },
        real_path,
        device,
        content: content(disk, path, others).unwrap_or_else(|error| Content::Unusable(error.to_string())),
        known: KnownDisks::read(disk, path),
        last_start: LastStart::read(disk, path).unwrap_or(LastStart::Corrupt),
    }
}

fn content(disk: &dyn Disk, path: &Path, others: &[PathBuf]) -> Result<Content, DataDirError> {
    if disk.list(path).is_err_and(|error| error.is_not_found()) {
        return Ok(Content::Missing);
    }
    if let Owner::Derived(identity) = rejoin::owner(disk, path)? {
        // Its node restores the marker.
        let affiliation = Affiliation::Member(identity.cluster);
        return Ok(Content::Node { node: identity.node, affiliation, level: FormatLevel::One });
    }
    if !DataDir::has_data(disk, path)? {
        return datadir::refuse_foreign_files(disk, path).map(|()| Content::Empty);
    }
    let dir = DataDir::open(disk, path, &OsRandom)?;
    if others.is_empty() && has_data_disks(disk, &dir)? {
        let why = "its node has further data directories: give them all with --data-dir, or empty them with `esker split-disks`";
        return Ok(Content::Unusable(why.to_owned()));
    }
    Ok(Content::Node { node: dir.node(), affiliation: dir.affiliation(), level: dir.level() })
}
