//! The nodes of a stopped server: that of its data directory, or one for each of its disks.

use crate::BackupError;
use esker_node::open_stores::{self, Opened, Words, World};
use esker_node::settings::{DataDirs, DiskNode, IndexDisk, Settings};
use esker_node::start_error::StartError;
use esker_node::{blob_index, replica};
use esker_storage::{DataDir, DataDirError, IndexStart};
use esker_types::NodeRole;
use std::path::Path;
use std::sync::Arc;

/// A node whose directory is locked.
#[derive(Clone)]
pub(crate) struct StoppedNode {
    pub(crate) settings: Settings,
    pub(crate) dir: Arc<DataDir>,
    pub(crate) has_replica: bool,
}

impl StoppedNode {
    /// Returns at least one node, and all of one store. Unusable disks are reported and left out.
    pub(crate) fn all(server: &Settings, world: &World) -> Result<Vec<StoppedNode>, BackupError> {
        let Some(disks) = &server.disks else { return Ok(vec![StoppedNode::lock(server.clone(), world)?]) };
        let mut nodes = Vec::new();
        for (at, path) in disks.paths.iter().enumerate() {
            let (mut settings, address) =
                (server.clone(), format!("{}{}", server.cluster.address(), path.display()));
            settings.data_dirs =
                DataDirs { system: path.clone(), others: server.data_dirs.others_of_disk(at).to_vec() };
            settings.cluster.disk_node = Some(DiskNode {
                address,
                others: Vec::new(),
                disks: disks.paths.len(),
                is_restarted: false,
                index_disk: None,
            });
            if at >= disks.data_disks().len() {
                settings.cluster.become_index_disk(disks.index_disks);
            }
            match StoppedNode::lock(settings, world) {
                Ok(node) => nodes.push(node),
                Err(
                    error @ BackupError::Open(
                        StartError::DataDir(DataDirError::Locked(_))
                        | StartError::RoleDropped { .. }
                        | StartError::NotPermitted { .. },
                    ),
                ) => return Err(error),
                Err(error) => skip(path, &error),
            }
        }
        let first = nodes
            .first()
            .ok_or_else(|| BackupError::Usage("none of the disks has a node's data".to_owned()))?;
        if let Some(other) =
            nodes.iter().find(|node| node.dir.identity().cluster != first.dir.identity().cluster)
        {
            let (one, other) = (first.dir.path().display(), other.dir.path().display());
            return Err(BackupError::Usage(format!(
                "{one} and {other} belong to different stores: leave one of them out"
            )));
        }
        Ok(nodes)
    }

    fn lock(settings: Settings, world: &World) -> Result<StoppedNode, BackupError> {
        let path = &settings.data_dirs.system;
        let empty = || BackupError::Usage(format!("there is no node's data in {}", path.display()));
        if !DataDir::has_data(&*world.disk, path)? {
            return Err(empty());
        }
        let dir = open_stores::data_dir(&settings, world)?;
        dir.affiliation().cluster().ok_or_else(empty)?;
        let has_replica =
            settings.cluster.roles.has(NodeRole::Metadata) && !replica::is_absent(&*world.disk, path)?;
        Ok(StoppedNode { settings, dir, has_replica })
    }

    /// Opens what the node keeps. A data disk rebuilds its blob index, unless one of the `server`'s disks has it intact.
    pub(crate) fn open(&self, server: &[StoppedNode], world: &World) -> Result<Opened, StartError> {
        let words = Words { index: IndexStart::Recover, replaced: Vec::new() };
        let open = |settings: &Settings| open_stores::roles(settings, &words, world, &self.dir, &[]);
        let opened = self.beside_index_disk(server, world).and_then(|settings| open(&settings).ok());
        opened.map_or_else(|| open(&self.settings), Ok)
    }

    fn beside_index_disk(&self, server: &[StoppedNode], world: &World) -> Option<Settings> {
        let mut settings = self.settings.clone();
        let own = settings.cluster.disk_node.as_mut()?;
        let node = blob_index::recorded(&*world.disk, self.dir.path()).ok()??;
        let path = server.iter().find(|other| other.dir.node() == node)?.dir.path().to_owned();
        own.index_disk = Some(IndexDisk { path, node });
        esker_kv::find_corrupt_file(&blob_index::external(&settings, self.dir.node())?)
            .is_none()
            .then_some(settings)
    }
}

/// Reports a disk that the command goes on without.
pub(crate) fn skip(path: &Path, error: &BackupError) {
    esker_cli::terminal::note(&format!("esker: warning: skipped {}: {error}", path.display()));
}
