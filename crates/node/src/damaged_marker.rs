//! Restores a corrupt or missing marker before the data directory is opened.

use crate::rejoin;
use crate::settings::Settings;
use crate::start_error::StartError;
use esker_env::Disk;
use esker_storage::datadir;
use esker_storage::lost_marker::{self, Owner};

/// Restores the marker if it needs that, and other files name the node.
pub(crate) fn repair(settings: &Settings, disk: &dyn Disk) -> Result<(), StartError> {
    let path = &settings.data_dirs.system;
    match rejoin::owner(disk, path) {
        Ok(Owner::Derived(identity)) => Ok(lost_marker::restore(disk, path, identity)?),
        Ok(Owner::Unknown) if rejoin::has_cluster(settings) => {
            let file = path.join(datadir::MARKER);
            let what = format!("{} is corrupt or missing, and no other file names this node", file.display());
            Err(StartError::IdentityLost { what, flag: rejoin::flag(None) })
        }
        // Opening the directory reports what is wrong with it.
        Ok(Owner::Marked(_) | Owner::Unknown | Owner::None) | Err(_) => Ok(()),
    }
}
