//! `esker admin disk`: the disks of servers that were started with `--disk`. Each of them is a node.

use super::table::{NO_TOPOLOGY, may_have_shards, shards};
use super::{Session, drain, read, undrain};
use crate::Error;
use crate::format::{align_right, bytes, table};
use crate::report::Report;
use clap::Subcommand;
use esker_client::api::cluster::status::{Redundancy, ServerDisk, ServerDiskState, Status};
use esker_rpc::{AdminRequest, ControlError, DataLoss, DisksRequest};
use serde_json::json;

const NO_DISKS: &str = "no server was started with --disk; esker admin status shows data directories";

#[derive(Subcommand)]
pub(super) enum DiskCommand {
    /// Lists the disks, and why any of them is out of use
    List,
    /// Uses a disk that was repaired, or an empty one that is mounted in a failed one's place; needs no restart
    Replace {
        /// The disk's path, or HOST:PORT/PATH if several servers have that path
        #[arg(value_name = "PATH")]
        disk: String,
        /// Gives the old disk up even if it may have the only copy of some data; without this, the refusal says which
        #[arg(long)]
        accept_data_loss: bool,
    },
    /// Moves a disk's data and vote to other disks, so that it can be removed
    Drain {
        /// The disk's path, or HOST:PORT/PATH if several servers have that path
        #[arg(value_name = "PATH")]
        disk: String,
    },
    /// Stops draining a disk
    Undrain {
        /// The disk's path, or HOST:PORT/PATH if several servers have that path
        #[arg(value_name = "PATH")]
        disk: String,
    },
}

pub(super) async fn run(session: &Session, command: DiskCommand) -> Result<Report, Error> {
    let status = session.status().await?;
    match command {
        DiskCommand::List => {
            let text = match (&status.disks[..], &status.nodes[..]) {
                ([], []) => NO_TOPOLOGY.to_owned(),
                ([], _) => NO_DISKS.to_owned(),
                (_, []) => format!("{}\n{NO_TOPOLOGY}", list(&status)),
                _ => {
                    let details = status.redundancy.iter().flat_map(Redundancy::details);
                    details.fold(list(&status), |text, line| text + "\nmay fail " + &line)
                }
            };
            Ok(Report::indented(text + "\n", &json!({ "disks": status.disks })))
        }
        DiskCommand::Replace { disk, accept_data_loss } => {
            let loss = if accept_data_loss { DataLoss::Accepted } else { DataLoss::Refused };
            // The server's own disks can be replaced without a topology.
            let found = find(&status.disks, &disk).map_err(|error| match status.lacks_topology() {
                true => Error::Failed(format!("{disk:?} is not a --disk of this server, and {NO_TOPOLOGY}")),
                false => error,
            });
            replace(session, found?, loss).await
        }
        DiskCommand::Drain { .. } | DiskCommand::Undrain { .. } if status.lacks_topology() => {
            Err(Error::Failed(NO_TOPOLOGY.to_owned()))
        }
        DiskCommand::Drain { disk } => drain(session, node_of(&status, &disk, "drain")?).await,
        DiskCommand::Undrain { disk } => undrain(session, node_of(&status, &disk, "undrain")?).await,
    }
}

fn node_of<'a>(status: &'a Status, disk: &str, verb: &str) -> Result<&'a str, Error> {
    let ServerDisk { address, node, .. } = find(&status.disks, disk)?;
    node.as_deref().ok_or_else(|| {
        Error::Failed(format!("disk {address} holds nothing for the cluster: there is nothing to {verb}"))
    })
}

async fn replace(session: &Session, disk: &ServerDisk, loss: DataLoss) -> Result<Report, Error> {
    let address = &disk.address;
    let start = || session.control.operate(AdminRequest::Disks(DisksRequest::Replace(address.clone())));
    let mut reply = start().await;
    // Only when the server asks for it: the directory may hold the old disk again, or be refused for another reason.
    let needs_consent =
        matches!(&reply, Err(ControlError::Refused(why)) if why.ends_with("--accept-data-loss"));
    if let (true, DataLoss::Accepted, Some(old)) = (needs_consent, loss, &disk.node) {
        session.command(AdminRequest::Replace(session.node(old).await?, None, loss)).await?;
        reply = start().await;
    }
    let disks: Vec<ServerDisk> = read(&session.endpoint, reply)?;
    let disk = find(&disks, address)?;
    let progress = if disk.state == ServerDiskState::Running { "in use" } else { disk.state.name() };
    let awaited = if disk.is_index_disk { "the index" } else { "its share of the data" };
    let text = format!("disk {address} is {progress}; esker admin status shows when it has {awaited}\n");
    Ok(Report::indented(text, disk))
}

/// The disk that a name means: its address, or its path if no other disk has the same.
fn find<'a>(disks: &'a [ServerDisk], name: &str) -> Result<&'a ServerDisk, Error> {
    let wanted = name.trim_end_matches('/');
    let found: Vec<&ServerDisk> =
        disks.iter().filter(|disk| disk.address == wanted || disk.path == wanted).collect();
    match found[..] {
        [disk] => Ok(disk),
        [] if disks.is_empty() => Err(Error::Failed(NO_DISKS.to_owned())),
        [] => Err(Error::Failed(format!(
            "{name:?} is not a --disk of any server; esker admin disk list shows their absolute paths"
        ))),
        _ => {
            let addresses: Vec<&str> = found.iter().map(|disk| disk.address.as_str()).collect();
            Err(Error::Failed(format!(
                "several servers have a disk {name:?}: name one of {}",
                addresses.join(", ")
            )))
        }
    }
}

/// The table of disks.
pub(super) fn list(status: &Status) -> String {
    let mut header = vec!["DISK", "STATE", "NODE", "VOTES", "GROUPS"];
    let has_shards = may_have_shards(status);
    header.extend(has_shards.then_some("SHARDS").into_iter().chain(["DATA", "FREE"]));
    let (numbers, has_index_disks) = (4..header.len(), status.disks.iter().any(|disk| disk.is_index_disk));
    header.extend(
        ["KIND", "DEVICES"].into_iter().chain(has_index_disks.then_some("BLOB INDEX")).chain(["REASON"]),
    );
    let mut table = table(&header);
    for disk in &status.disks {
        let node = status.node_of(disk);
        let is_running = disk.state == ServerDiskState::Running;
        let is_draining = is_running && node.is_some_and(|node| node.state == "draining");
        let usage = node.filter(|node| is_running && !node.is_silent()).and_then(|node| node.disk.as_ref());
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let mut row = vec![
            disk.address.clone(),
            if is_draining { "draining" } else { disk.state.name() }.to_owned(),
            or_dash(disk.node.clone()),
            votes(status, disk).to_owned(),
            or_dash(node.map(|node| node.placement_groups.to_string())),
        ];
        row.extend(has_shards.then(|| or_dash(node.map(|node| shards(status, node)))));
        let index_space = node.and_then(|node| node.index_space);
        let free_bytes = usage.map(|usage| usage.free_bytes).or(index_space.map(|space| space.free_bytes));
        row.extend([
            or_dash(usage.map(|usage| bytes(usage.live_bytes))),
            or_dash(free_bytes.map(bytes)),
            status.kind_of(disk).to_owned(),
            if disk.devices.is_empty() { "unknown".to_owned() } else { disk.devices.join(",") },
        ]);
        let own_index = (is_running && !disk.is_index_disk).then(|| "itself".to_owned());
        row.extend(has_index_disks.then(|| or_dash(disk.blob_index.clone().or(own_index))));
        row.push(disk.reason.clone());
        table.add_row(row);
    }
    align_right(&mut table, &Vec::from_iter(numbers));
    table.trim_fmt()
}

/// Without the topology, nobody knows which node a failed disk had.
fn votes(status: &Status, disk: &ServerDisk) -> &'static str {
    let voters: Vec<&String> = status.groups.iter().flat_map(|group| &group.voters).collect();
    match &disk.node {
        _ if voters.is_empty() => "?",
        Some(node) if voters.contains(&node) => "yes",
        None if status.lacks_topology() => "?",
        _ => "no",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::cluster::status::{Group, Node};

    #[test]
    fn a_vote_that_is_not_known_is_not_shown_as_none() {
        let disks = [Some("a"), Some("b"), None]
            .map(|node| ServerDisk { node: node.map(str::to_owned), ..ServerDisk::default() });
        let shown = |voters| {
            let status = Status { groups: vec![Group { voters, ..Group::default() }], ..Status::default() };
            disks.each_ref().map(|disk| votes(&status, disk))
        };
        assert_eq!(shown(vec!["a".to_owned()]), ["yes", "no", "?"]);
        assert_eq!(shown(Vec::new()), ["?"; 3]);
    }

    #[test]
    fn a_disk_without_groups_does_not_look_empty_while_it_has_shards() {
        let shown = |shards| {
            let disks = vec![ServerDisk { node: Some("a".to_owned()), ..ServerDisk::default() }];
            let nodes = vec![Node { id: "a".to_owned(), shards, ..Node::default() }];
            let text = list(&Status { disks, nodes, ..Status::default() });
            text.split_whitespace().collect::<Vec<_>>().join(" ")
        };
        assert!(
            shown(7).contains("GROUPS SHARDS DATA") && shown(7).ends_with("0 7 - - data unknown"),
            "{}",
            shown(7)
        );
        assert!(shown(0).contains("GROUPS DATA") && shown(0).ends_with("0 - - data unknown"), "{}", shown(0));
    }

    #[test]
    fn a_disk_is_named_by_its_address_or_by_a_path_that_only_it_has() {
        let disks = [("a:1", "/d1"), ("a:1", "/d2"), ("b:1", "/d1")].map(|(server, path)| ServerDisk {
            address: format!("{server}{path}"),
            path: path.to_owned(),
            ..ServerDisk::default()
        });
        let find =
            |name| find(&disks, name).map(|disk| disk.address.as_str()).map_err(|error| error.to_string());
        assert_eq!((find("/d2/"), find("b:1/d1")), (Ok("a:1/d2"), Ok("b:1/d1")));
        assert!(find("/d1").is_err_and(|why| why.contains("name one of a:1/d1, b:1/d1")));
        assert!(find("/d3").is_err_and(|why| why.contains("is not a --disk")));
    }
}
