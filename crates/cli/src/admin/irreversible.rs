//! The commands of `esker admin` that can't be reversed, and therefore ask first on a terminal.

use super::disks::DiskCommand;
use super::keys::KeyCommand;
use super::upgrade::UpgradeCommand;
use super::{AnyCommand, ClusterCommand, Command, IdentityKeyCommand, NodeCommand, Wanted};

const DATA_LOSS: &str = " Data of which it has the only copy will be lost.";

/// What the operator should know before this command runs; `None` if it can be taken back.
pub(super) fn consequence(command: &AnyCommand) -> Option<String> {
    let command = match command {
        AnyCommand::OfCluster(command) => command,
        AnyCommand::Key(KeyCommand::Encrypt { bucket, .. }) => {
            return Some(format!("All versions in {bucket} will be unreadable without the key ring."));
        }
        _ => return None,
    };
    Some(match command {
        Command::Node(NodeCommand::Replace { node, accept_data_loss, .. }) => {
            let loss = if *accept_data_loss { DATA_LOSS } else { "" };
            format!("Node {node} will be declared lost, and can't return with its data.{loss}")
        }
        Command::Disk(DiskCommand::Replace { disk, accept_data_loss: true }) => {
            format!("The old disk at {disk} will be given up.{DATA_LOSS}")
        }
        Command::Cluster(ClusterCommand::Set(Wanted { groups: Some(_), .. })) => {
            "Raft groups that this adds can never be removed.".to_owned()
        }
        Command::Upgrade(UpgradeCommand::Finish) => {
            "Earlier releases will no longer open this cluster's data.".to_owned()
        }
        Command::IdentityKey(IdentityKeyCommand::Replace) => {
            "All users will need new access keys and MFA devices.".to_owned()
        }
        Command::RootKey(keys) => return keys.consequence(),
        _ => return None,
    })
}
