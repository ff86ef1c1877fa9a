//! The state of a cluster as `esker admin status --json` shows it.
//!
//! Fields are only ever added. Times are durations before the moment of the answer, in seconds; sizes are bytes.

use super::erasure::Erasure;
use super::findings::Finding;
use super::key_leases::KeyLeases;
use super::outlook::{DiskMargins, DisksNeeded, Forecast, IndexSpace};
use serde::{Deserialize, Serialize};

/// The format of [`Status`]; it grows only if a field changes its meaning.
pub const FORMAT: u32 = 1;

/// Part of the problem that counts unreadable blobs.
pub const UNREADABLE: &str = "without a readable replica";

/// After so long without an answer, a node no longer counts as reachable.
const SILENT_SECONDS: f64 = 5.0;

/// Everything.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    pub format: u32,
    /// None while the node that answers does not know yet, and from releases before 0.5.
    #[serde(default)]
    pub redundancy: Option<Redundancy>,
    /// The texts of the findings that don't affect `healthy`. Servers leave out those about jobs, and commands add them.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// What the margins assume, for people.
    #[serde(default)]
    pub notes: Vec<String>,
    /// None until the node that answers has watched the store for some hours.
    #[serde(default)]
    pub forecast: Option<Forecast>,
    /// None while the data fits.
    #[serde(default)]
    pub disks_needed: Option<DisksNeeded>,
    /// The program's version on the node that answers.
    pub version: String,
    /// The cluster's id, 32 hexadecimal digits; none for a node that belongs to none yet.
    pub cluster: Option<String>,
    /// The node that answers.
    pub node: String,
    /// Whether nothing needs attention, as far as the node knows.
    pub healthy: bool,
    /// The texts of the findings that make it unhealthy.
    pub problems: Vec<String>,
    /// All problems and warnings, with their kinds. None from releases before 0.6.
    #[serde(default)]
    pub findings: Option<Vec<Finding>>,
    /// Buckets where nothing is kept of what is overwritten or deleted, because versioning is off or suspended: the first
    /// 100, by name.
    #[serde(default)]
    pub buckets_without_versioning: Vec<String>,
    /// The pairs of root keys, if there are several that last: access keys with their ids.
    #[serde(default)]
    pub several_root_keys: Vec<String>,
    /// What can't be used until the upgrade is finished.
    #[serde(default)]
    pub waiting_for_upgrade: Vec<String>,
    /// Whether the index of the node that answers is corrupt.
    #[serde(default)]
    pub index_is_corrupt: bool,
    /// Why restarting a server now could make erasure-coded data unreadable, for people. These reasons pass by themselves.
    #[serde(default)]
    pub restart_hindrances: Vec<String>,
    /// Stripes that can't be read while one server restarts, however long one waits: there are too few machines.
    #[serde(default)]
    pub stripes_on_one_server: u64,
    /// Whether nodes may have shards although their `shards` are 0, because the index did not answer.
    #[serde(default)]
    pub shards_unknown: bool,
    pub settings: Option<Settings>,
    pub nodes: Vec<Node>,
    /// The disks of the servers that were started with `--disk`. Each is a node, too.
    #[serde(default)]
    pub disks: Vec<ServerDisk>,
    pub groups: Vec<Group>,
    pub data: Data,
    /// None if erasure coding was never on, or if the index does not answer.
    #[serde(default)]
    pub erasure: Option<Erasure>,
    /// None unless a gateway has keys that a key service wraps.
    #[serde(default)]
    pub key_service: Option<KeyLeases>,
    /// What the node that answers does and has done by itself since its start.
    pub work: Work,
}

/// What can still fail, and how much more can be stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Redundancy {
    /// The fewest reachable copies that any data has. A stripe counts as one, and one more for each spare shard.
    pub copies: usize,
    /// The same for the index, which includes small objects. Only voters count.
    pub metadata_copies: usize,
    /// Only failures count that leave room for their rebuild. None if reads or writes are failing already.
    pub without_outage: Option<Margin>,
    /// None if reads are failing already, and from earlier releases.
    pub without_read_outage: Option<Margin>,
    /// None if some data has no reachable copy.
    pub without_data_loss: Option<Margin>,
    /// The margins if only data disks fail. None without index disks.
    pub data_disks: Option<DiskMargins>,
    /// The margins if only index disks fail. None without index disks.
    pub index_disks: Option<DiskMargins>,
    /// Whether a lack of room for rebuilds lowers the margins, or soon will.
    pub rebuild_room_is_short: bool,
    /// The size of the objects that can be added, with all their replicas or shards, until the first node is full.
    pub usable_bytes: u64,
    /// Placement groups that lack a replica. Unlike [`Data::under_replicated`], it includes those with a silent node.
    pub incomplete_groups: u64,
    /// Servers with `--disk` whose restart interrupts the service, because their disks together have a majority of the
    /// voters or of a placement group's replicas: their cluster addresses, empty for a server without one.
    pub servers_with_majority: Vec<String>,
}

/// How many more disks, or else hosts, may fail, whichever they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Margin {
    pub disks: usize,
    pub hosts: usize,
}

/// What all nodes agree about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub replicas: u8,
    pub voters: u8,
}

/// A node that ever joined.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Node {
    /// 16 hexadecimal digits.
    pub id: String,
    pub address: String,
    /// `active`, `draining`, `lost`, `removed`.
    pub state: String,
    pub roles: Vec<String>,
    pub zone: String,
    pub host: String,
    pub weight: u32,
    /// For how long it has not answered the node that tells this; none if that does not know.
    pub silent_seconds: Option<f64>,
    /// Whether it takes part and answers; none if the node that tells this does not know.
    #[serde(default)]
    pub reachable: Option<bool>,
    /// The placement groups that it has, or is to have.
    pub placement_groups: u64,
    /// The shards of erasure-coded blobs that it has. A drain is complete when this and `placement_groups` are 0,
    /// unless [`Status::shards_unknown`] is set.
    #[serde(default)]
    pub shards: u64,
    /// What it has room for, as of its last answer; none for nodes without the storage role, and until they answer.
    pub disk: Option<Disk>,
    /// Only for nodes that have the metadata role but not the storage role, and answer.
    #[serde(default)]
    pub index_space: Option<IndexSpace>,
}

impl Node {
    /// Whether it has missed more than a ping or two, so that its last answer is out of date.
    pub fn is_silent(&self) -> bool {
        self.silent_seconds.is_some_and(|silent| silent >= SILENT_SECONDS)
    }
}

/// One `--disk` or `--index-disk` of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerDisk {
    /// The address of its node: the server's cluster address, if it has one, and the path.
    pub address: String,
    pub path: String,
    /// The node that the cluster has at this address, if any.
    pub node: Option<String>,
    pub state: ServerDiskState,
    /// Why it failed.
    pub reason: String,
    /// Whether it was given with `--index-disk`.
    pub is_index_disk: bool,
    /// The path of the index disk that has this data disk's blob index. None if the disk keeps its own.
    pub blob_index: Option<String>,
    /// The physical devices below it, as its machine names them. Empty if they are unknown.
    pub devices: Vec<String>,
    /// Equal for disks of one server that share their free space.
    pub space_pool: Option<String>,
    /// Whether its server was started with `--allow-shared-device`.
    pub shared_device_allowed: bool,
}

/// What a server does with a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ServerDiskState {
    Starting,
    Running,
    Failed,
    /// An empty directory is in the place of a known disk, and waits for the operator.
    Empty,
    /// The cluster has given its node up.
    Removed,
    /// Its server does not answer.
    #[default]
    #[serde(other)]
    Unknown,
}

impl ServerDiskState {
    /// As in JSON.
    pub fn name(self) -> &'static str {
        match self {
            ServerDiskState::Starting => "starting",
            ServerDiskState::Running => "running",
            ServerDiskState::Failed => "failed",
            ServerDiskState::Empty => "empty",
            ServerDiskState::Removed => "removed",
            ServerDiskState::Unknown => "unknown",
        }
    }

    /// Whether the disk is out of use until an operator repairs or replaces it.
    pub fn needs_operator(self) -> bool {
        matches!(self, ServerDiskState::Failed | ServerDiskState::Empty)
    }
}

impl Status {
    /// Whether the node that answers knows no members yet, so that a node or disk that is not listed may still exist.
    pub fn lacks_topology(&self) -> bool {
        self.nodes.is_empty()
    }

    /// What a disk keeps: `index`, `data`, or `data+index`.
    pub fn kind_of(&self, disk: &ServerDisk) -> &'static str {
        let has_index =
            self.node_of(disk).is_some_and(|node| node.roles.iter().any(|role| role == "metadata"));
        match (disk.is_index_disk, has_index) {
            (true, _) => "index",
            (false, true) => "data+index",
            (false, false) => "data",
        }
    }

    /// The node of a disk.
    pub fn node_of(&self, disk: &ServerDisk) -> Option<&Node> {
        self.nodes.iter().find(|node| disk.node.as_ref() == Some(&node.id))
    }
}

/// What a storage node says of its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub capacity_bytes: u64,
    pub free_bytes: u64,
    /// The part of that which uploads can't take.
    #[serde(default)]
    pub reserved_bytes: u64,
    /// How many other nodes draw on the same free space.
    #[serde(default)]
    pub other_sharers: u64,
    pub blobs: u64,
    pub live_bytes: u64,
    /// The part of the live bytes in replicas that are too short to be coded.
    #[serde(default)]
    pub short_bytes: u64,
    pub dead_bytes: u64,
    pub scrub: Scrub,
    /// Whether all of its disks failed, and take no data any more.
    #[serde(default)]
    pub retired: bool,
    /// Whether none of its disks has room for data.
    #[serde(default)]
    pub full: bool,
    /// Whether that is only because the disk with its blob index is full.
    #[serde(default)]
    pub index_full: bool,
    /// Whether it does not have all again that it had on a disk that failed.
    #[serde(default)]
    pub lacking: bool,
    /// Its data directories, the system disk's first.
    #[serde(default)]
    pub data_dirs: Vec<DataDir>,
}

/// One disk of a storage node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataDir {
    pub path: String,
    /// `sound`, `full`, `retired` (it failed in use), `out` (it could not be used when the node started).
    pub state: String,
    /// Why it is not sound.
    pub reason: String,
    /// Sizes are 0 if the disk does not tell.
    pub capacity_bytes: u64,
    pub free_bytes: u64,
    /// What is on it. Of one that is retired or out: what is not on another disk of the node.
    pub blobs: u64,
    pub live_bytes: u64,
}

/// What a storage node has read to see whether it is whole. Counted since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Scrub {
    pub blobs: u64,
    pub bytes: u64,
    /// Blobs that were found damaged; one that is not repaired may be counted again in each round.
    pub damaged: u64,
    /// Times that the last blob was reached.
    pub rounds: u64,
    /// How long ago the data was written that this round has come to, the oldest first; none between two rounds.
    pub reached_age_seconds: Option<u64>,
}

/// A Raft group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    pub group: u16,
    /// Whether it answers: it has a leader that a majority follows.
    pub quorum: bool,
    pub leader: Option<String>,
    pub term: u64,
    pub voters: Vec<String>,
    pub learners: Vec<String>,
    /// As the leader knows them, itself included; empty if it could not be asked.
    pub followers: Vec<Follower>,
    pub last_log_index: Option<u64>,
    pub applied_index: Option<u64>,
    pub snapshot_index: Option<u64>,
    /// Entries that the log holds on the node that answers.
    pub log_entries: u64,
    /// The share of time that its leader has lately spent applying entries, from 0 to 1; none if that could not be asked.
    #[serde(default)]
    pub apply_busy: Option<f64>,
    /// Replicas of data that are late, and recorded to be repaired; none if the group does not answer.
    pub repairs: Option<u64>,
    pub garbage_entries: Option<u64>,
    pub garbage_bytes: Option<u64>,
    /// Its buckets, if it has no quorum and group 0 can name them; at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped_buckets: Vec<String>,
}

/// A node that follows the leader of a group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Follower {
    pub node: String,
    /// Entries of the leader's log that it is not known to have.
    pub lag_entries: Option<u64>,
    /// When it last answered.
    pub silent_seconds: Option<f64>,
    /// Whether it has lost log entries that it had acknowledged, and doesn't have them again.
    #[serde(default)]
    pub lost_entries: bool,
}

/// The data as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Data {
    /// 0 before data has its places.
    pub placement_groups: u64,
    /// Those that are on their way to other nodes.
    pub moving: u64,
    /// Those that are to move to other nodes, and wait for others that do.
    #[serde(default)]
    pub to_move: u64,
    /// Those that should move or be rebuilt, but have no room to go to.
    #[serde(default)]
    pub without_room: u64,
    /// Those that have fewer replicas than they should on nodes that are not lost, and lack nothing since a disk failed.
    pub under_replicated: u64,
    /// Those that take no data, because no majority of their nodes answers and has a disk that takes some.
    #[serde(default)]
    pub unwritable: u64,
    /// Uploads and parts with a blob that was found unreadable, without accepted losses. None before format level 5, or if a
    /// group does not answer.
    #[serde(default)]
    pub unreadable: Option<u64>,
    /// Late replicas in all groups; none if a group does not answer.
    pub repairs: Option<u64>,
    pub garbage_entries: Option<u64>,
    pub garbage_bytes: Option<u64>,
}

/// What one node does by itself. Counted since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    pub pulled_blobs: u64,
    pub pulled_bytes: u64,
    pub unreadable_blobs: u64,
    pub repairs_done: u64,
    pub repairs_pending: u64,
    pub damage_repaired: u64,
    pub damage_pending: u64,
    pub orphans_deleted: u64,
    pub strays_deleted: u64,
    pub audits: u64,
}
