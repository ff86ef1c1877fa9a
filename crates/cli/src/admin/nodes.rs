//! Naming nodes, and adding one.

use super::cluster_access::control_at;
use super::{Session, changed, control_error, read};
use crate::Error;
use crate::report::Report;
use esker_client::api::cluster::AddedNode;
use esker_client::api::cluster::status::Status;
use esker_rpc::transport::Network;
use esker_rpc::{AdminRequest, ControlError, JoinStage};
use esker_types::NodeId;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long a new node may take to join.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(250);

/// The node that a name means: its id, the beginning of it, or its address.
pub(super) fn find(status: &Status, name: &str) -> Result<NodeId, Error> {
    let wanted = name.trim().to_ascii_lowercase();
    if wanted.is_empty() {
        return Err(Error::NoSuchNode(name.to_owned()));
    }
    let exact = status.nodes.iter().find(|node| node.id == wanted);
    let found: Vec<&str> = match exact {
        Some(node) => vec![node.id.as_str()],
        None => {
            let at = |states: &[&str]| -> Vec<&str> {
                // The path of a disk keeps its case.
                let is_meant =
                    |address: &str| address == wanted || address == name.trim().trim_end_matches('/');
                let there =
                    status.nodes.iter().filter(|node| !node.address.is_empty() && is_meant(&node.address));
                there.filter(|node| states.contains(&&*node.state)).map(|node| node.id.as_str()).collect()
            };
            // A lost node is meant only if no other one has come to its address.
            let mut found = at(&["active", "draining"]);
            if found.is_empty() {
                found = at(&["lost"]);
            }
            let by_prefix = status.nodes.iter().filter(|node| node.id.starts_with(&wanted));
            found.extend(by_prefix.map(|node| node.id.as_str()));
            found
        }
    };
    match found[..] {
        [] if status.lacks_topology() => Err(Error::Failed(super::table::NO_TOPOLOGY.to_owned())),
        [] => Err(Error::NoSuchNode(name.to_owned())),
        [one] => parse_id(one),
        _ => Err(Error::Failed(format!("{name:?} may be any of {}: name more of it", found.join(", ")))),
    }
}

fn parse_id(id: &str) -> Result<NodeId, Error> {
    u64::from_str_radix(id, 16)
        .map(NodeId)
        .map_err(|_| Error::Failed(format!("{id:?} is not the id of a node")))
}

/// Invites a node that waits, and waits until it is a member.
pub(super) async fn add(session: &Session, address: &str) -> Result<Report, Error> {
    let added = match &session.others {
        Some(others) => invite(session, others, address).await?,
        None => {
            let reply = session.control.operate(AdminRequest::Add(address.to_owned())).await;
            parse_id(&read::<AddedNode>(&session.endpoint, reply)?.node)?
        }
    };
    let id = added.to_string();
    let joined = async {
        loop {
            let status = session.status().await?;
            match status.nodes.iter().find(|node| node.id == id) {
                Some(node) if node.state == "active" => return Ok(()),
                Some(node) => return Err(Error::Failed(format!("node {id} is {}", node.state))),
                None => sleep(PAUSE).await,
            }
        }
    };
    match timeout(JOIN_TIMEOUT, joined).await {
        Ok(joined) => joined.map(|()| changed(added, "active", format!("node {id} has joined\n"))),
        Err(_) => Err(Error::Failed(format!(
            "node {id} at {address} was invited, but has not joined yet: see its log"
        ))),
    }
}

/// Invites a node itself, as members of earlier releases can't.
async fn invite(session: &Session, others: &Network, address: &str) -> Result<NodeId, Error> {
    let member = control_at(others, &session.endpoint).map_err(Error::Usage)?;
    let member = member.hello().await.map_err(|error| control_error(&session.endpoint, error))?;
    if member.stage != JoinStage::Member {
        return Err(Error::Failed(format!("{} is not a member of a cluster", session.endpoint)));
    }
    let unjoined_node = control_at(others, address).map_err(Error::Usage)?;
    let failed = |error: ControlError| control_error(address, error);
    let hello = unjoined_node.hello().await.map_err(failed)?;
    if hello.cluster.is_none() || hello.cluster != member.cluster {
        unjoined_node.invite(member.address).await.map_err(failed)?;
    }
    Ok(hello.node)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::cluster::status::Node;

    fn status() -> Status {
        let node = |id: &str, address: &str, state: &str| Node {
            id: id.to_owned(),
            address: address.to_owned(),
            state: state.to_owned(),
            ..Node::default()
        };
        let nodes = vec![
            node("00000000000000aa", "a:1", "active"),
            node("00000000000000ab", "b:1", "active"),
            node("1000000000000000", "a:1", "lost"),
            node("2000000000000000", "c:1", "lost"),
            node("3000000000000000", "c:1", "removed"),
            node("4000000000000000", "d:1/mnt/Disk1", "active"),
        ];
        Status { nodes, ..Status::default() }
    }

    #[test]
    fn a_node_is_named_by_id_by_a_unique_beginning_or_by_address() {
        let find = |name: &str| find(&status(), name).ok().map(|node| node.0);
        assert_eq!(find("00000000000000ab"), Some(0xab));
        assert_eq!(find("00000000000000AB"), Some(0xab));
        assert_eq!(find("1"), Some(0x1000_0000_0000_0000));
        assert_eq!(find("a:1"), Some(0xaa), "the one that takes part");
        assert_eq!(find("c:1"), Some(0x2000_0000_0000_0000), "nobody else is there");
        assert_eq!(find("d:1/mnt/Disk1/"), Some(0x4000_0000_0000_0000));
        assert_eq!(find("0"), None);
        assert_eq!(find("7"), None);
        assert_eq!(find(""), None);
    }

    #[test]
    fn an_unknown_name_and_an_ambiguous_one_are_told_apart() {
        assert!(matches!(find(&status(), "77"), Err(Error::NoSuchNode(name)) if name == "77"));
        let Err(Error::Failed(why)) = find(&status(), "0000") else { panic!("ambiguous") };
        assert!(why.contains("00000000000000aa, 00000000000000ab"), "{why}");
    }
}
