//! The settings that are about other nodes.

use super::{DiskNode, NewClusterSettings, SettingsError, invalid};
use esker_tls::PkiFiles;
use esker_types::{ClusterSettings as Agreed, ErasureMode, NodeRole, NodeRoles};
use std::collections::BTreeSet;
use std::num::{NonZeroU8, NonZeroU32};
use std::time::Duration;

/// More replicas cost more than they protect.
pub const REPLICAS_MAX: u8 = 16;
/// More voters cost more than they protect.
pub const VOTERS_MAX: u8 = 9;

/// How a node without a cluster gets one. A node that has one ignores it, but for the addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Beginning {
    /// It is a cluster of its own.
    Alone,
    /// It forms one with these nodes, itself included; sorted.
    Peers(Vec<String>),
    /// It joins the cluster of these nodes.
    Join(Vec<String>),
    /// It waits to be added to one.
    AwaitJoin,
}

/// Where a node and its peers meet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Where others reach the node.
    pub address: String,
    /// Where the node listens.
    pub listen: String,
    /// What all nodes of the cluster know.
    pub secret: String,
    /// What some of them know, while the secret is changed.
    pub old_secret: Option<String>,
    /// None: the keys of TLS follow from the secret.
    pub pki: Option<PkiFiles>,
}

/// The settings that are about other nodes, complete and checked.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterSettings {
    /// `--peers`, `--join` or `--await-join`.
    pub beginning: Beginning,
    /// None: the node has no peers.
    pub endpoint: Option<Endpoint>,
    /// Set for each node of a process that has one for each disk.
    pub disk_node: Option<DiskNode>,
    /// `--roles`.
    pub roles: NodeRoles,
    /// Empty: none.
    pub zone: String,
    /// None: the host's name.
    pub host: Option<String>,
    /// None: the disk's size in GiB.
    pub weight: Option<NonZeroU32>,
    /// Applies only while a cluster is formed.
    pub new_cluster: NewClusterSettings,
    /// None: nodes are never given up.
    pub lost_after: Option<Duration>,
    /// The limit for repairs and moves.
    pub move_bytes_per_second: u64,
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            beginning: Beginning::Alone,
            endpoint: None,
            disk_node: None,
            roles: NodeRoles::ALL,
            zone: String::new(),
            host: None,
            weight: None,
            new_cluster: NewClusterSettings {
                replicas: Agreed::default().replicas,
                voters: None,
                erasure: None,
            },
            lost_after: Some(Duration::from_secs(3600)),
            move_bytes_per_second: 100 << 20,
        }
    }
}

impl ClusterSettings {
    /// Where other nodes reach this one; empty if there can't be any.
    pub fn address(&self) -> String {
        let of_process = self.endpoint.as_ref().map(|endpoint| &endpoint.address);
        self.disk_node.as_ref().map(|node| &node.address).or(of_process).cloned().unwrap_or_default()
    }

    /// Makes these the settings of one of a server's `count` index disks.
    pub fn become_index_disk(&mut self, count: usize) {
        self.roles = self.roles_without(NodeRole::Storage);
        self.weight = u32::try_from(count).ok().and_then(NonZeroU32::new);
    }

    /// How the disk at `address` gets its cluster while no disk of its server has one. The index disks found it, if there are any.
    pub fn beginning_of_disk(
        &self,
        address: &str,
        data_disks: &[String],
        index_disks: &[String],
    ) -> Beginning {
        let founders = if index_disks.is_empty() { data_disks } else { index_disks };
        match &self.beginning {
            _ if founders.iter().all(|founder| founder != address) => Beginning::Join(founders.to_vec()),
            Beginning::Alone | Beginning::Peers(_) => {
                let peers: BTreeSet<String> = founders.iter().cloned().chain(self.seeds()).collect();
                Beginning::Peers(peers.into_iter().collect())
            }
            given => given.clone(),
        }
    }

    /// The roles other than this one, unless it is the only one.
    pub(crate) fn roles_without(&self, role: NodeRole) -> NodeRoles {
        NodeRoles::new(self.roles.iter().filter(|other| *other != role)).unwrap_or(self.roles)
    }

    /// The addresses that the settings name of other nodes.
    pub fn seeds(&self) -> Vec<String> {
        if let Some(node) = &self.disk_node {
            return node.others.clone();
        }
        let own = self.endpoint.as_ref().map(|endpoint| endpoint.address.as_str());
        let named: &[String] = match &self.beginning {
            Beginning::Peers(seeds) | Beginning::Join(seeds) => seeds,
            Beginning::Alone | Beginning::AwaitJoin => &[],
        };
        named.iter().filter(|seed| Some(seed.as_str()) != own).cloned().collect()
    }
}

/// Checks what all nodes of a cluster agree about, when it is formed and when it is changed.
pub fn check_agreed(agreed: Agreed) -> Result<(), SettingsError> {
    count("replicas", agreed.replicas.get(), REPLICAS_MAX)?;
    if count("voters", agreed.voters.get(), VOTERS_MAX)?.get() % 2 == 0 {
        let what = "an odd number is needed: four voters, for example, survive no more failures than three";
        return Err(invalid("voters", what));
    }
    Ok(())
}

/// Refuses a code with one parity shard, unless the operator has accepted its risk (erasure 2).
pub fn check_parity(mode: ErasureMode, is_accepted: bool) -> Result<(), String> {
    match mode {
        ErasureMode::Code(code) if code.parity() == 1 && !is_accepted => Err(format!(
            "{code} has one parity shard, so a bad sector during a rebuild loses data; choose a code with two, or give \
             --accept-single-parity"
        )),
        _ => Ok(()),
    }
}

/// Checks that a setting is between 1 and `max`.
pub fn count(setting: &'static str, given: u8, max: u8) -> Result<NonZeroU8, SettingsError> {
    let count = NonZeroU8::new(given).filter(|count| count.get() <= max);
    count.ok_or_else(|| invalid(setting, format!("1 to {max}")))
}
