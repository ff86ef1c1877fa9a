//! The cluster that a restore founds. Pure.
//!
//! Its nodes are restored one by one and don't talk to each other, yet must begin with identical rows. So everything
//! follows from what all of them are given, and so does the cluster's id: nodes that were given different things belong to
//! different clusters, and refuse each other.

#[cfg(test)]
mod tests;

use esker_access::Account;
use esker_backup::Catalog;
use esker_durability::Domain;
use esker_durability::stripe::{Misfit, NodeStatus, StripeNode, Topology};
use esker_iam::{Directory, KeyMark, RootKeys};
use esker_index::codec::Writer;
use esker_index::command::{
    ChangeIdentities, Command, CommandBody, CreatePlacement, RaiseLevel, RecordLoss, RegisterNode,
    SetClusterSettings, SetErasure, SetStripes, StripeChange,
};
use esker_index::keys;
use esker_index::records::{IdentitiesRecord, LossState, Record as _, ShardRef, StripeRecord};
use esker_index::rows::{ReadRows, RowsError};
use esker_jobs::JobSettings;
use esker_types::{
    BlobId, ClusterId, ClusterSettings, Code, DataId, ErasureMode, FormatLevel, GroupId, NodeId, NodeInfo,
    NodeRoles, PlacementGroup, RequestId,
};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::num::NonZeroU16;

/// What becomes of the secrets that the identity key sealed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Secrets {
    Kept,
    Lost,
}

/// A node of the new cluster, as all others know it from their settings.
pub(super) struct Founder {
    pub(super) address: String,
    /// The position of the first founder on its machine.
    pub(super) machine: usize,
    pub(super) weight: u32,
}

/// How a blob is stored.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Form {
    Replicas(PlacementGroup),
    Stripe(Code, Vec<ShardRef>),
}

pub(super) struct NewCluster<'a> {
    pub(super) id: ClusterId,
    /// In the order of the founders.
    pub(super) members: Vec<(NodeId, NodeInfo)>,
    /// The data that the backup lacks. The cluster begins with its loss accepted.
    pub(super) lost: BTreeSet<DataId>,
    pub(super) catalog: &'a Catalog,
    pub(super) erasure: ErasureMode,
    /// What `erasure` means for these nodes.
    pub(super) code: Option<Code>,
    topology: Topology,
    settings: ClusterSettings,
    secrets: Secrets,
    groups: NonZeroU16,
}

impl<'a> NewCluster<'a> {
    /// There is at least one founder, and all nodes have them in the same order.
    pub(super) fn new(
        catalog: &'a Catalog,
        founders: &[Founder],
        settings: ClusterSettings,
        erasure: ErasureMode,
        secrets: Secrets,
        lost: BTreeSet<DataId>,
    ) -> Result<NewCluster<'a>, Misfit> {
        let addresses: Vec<&str> = founders.iter().map(|founder| founder.address.as_str()).collect();
        let mut given = Writer::versioned(1);
        given.text(esker_node::VERSION).level_number(FormatLevel::NEWEST);
        given.raw(catalog.cluster.as_bytes()).text(&catalog.name()).text(&addresses.join(","));
        given.u8(settings.replicas.get()).u8(settings.voters.get()).flag(secrets == Secrets::Kept);
        given.text(&erasure.to_string());
        for founder in founders {
            given.u64(founder.weight.into());
        }
        for data in &lost {
            given.raw(data.as_bytes());
        }
        let id = ClusterId::from_bytes(derive(&given.finish(), "cluster"));
        let node = |founder: &Founder| NodeId(u64::from_be_bytes(derive(id.as_bytes(), &founder.address)));
        let member = |founder: &Founder| {
            let (address, host) = (founder.address.clone(), node(&founders[founder.machine]).to_string());
            let info = NodeInfo {
                address,
                roles: NodeRoles::ALL,
                zone: String::new(),
                host,
                weight: founder.weight,
            };
            (node(founder), info)
        };
        let members: Vec<_> = founders.iter().map(member).collect();
        let topology = topology_of(&members);
        let code = match erasure {
            ErasureMode::Off => None,
            ErasureMode::Auto => topology.auto_code(),
            ErasureMode::Code(code) => Some(topology.shares(code).map(|_| code)?),
        };
        let groups = JobSettings::default().placement_groups;
        Ok(NewCluster { id, members, lost, catalog, erasure, code, topology, settings, secrets, groups })
    }

    /// Where a blob goes (erasure 28). None for the id of a shard, which no backup lists.
    ///
    /// What is left of lost data gets replicas: a stripe row needs its blob's digest, and `lost` does not say which blobs exist.
    pub(super) fn form_of(&self, blob: BlobId, length: u64) -> Option<Form> {
        let group = PlacementGroup::of(blob, self.groups)?;
        let code = self.code.and_then(|code| code.for_length(length));
        let Some(code) = code.filter(|_| !self.lost.contains(&blob.data)) else {
            return Some(Form::Replicas(group));
        };
        let seed =
            [&self.id.as_bytes()[..], &blob.data.as_bytes()[..], &blob.chunk.to_be_bytes()[..]].concat();
        let entropy = |purpose: &str| u64::from_be_bytes(derive(&seed, purpose));
        let nodes = self.topology.draw(code, |_| true, entropy("nodes"));
        let shard = |(number, node): (usize, NodeId)| ShardRef {
            node,
            data: DataId::shard(blob.data.millis(), blob.data.group(), entropy(&number.to_string())).on(node),
        };
        let nodes = nodes.expect("a code that fits has a place for every stripe");
        Some(Form::Stripe(code, nodes.into_iter().enumerate().map(shard).collect()))
    }

    /// How many stripes one [command](Self::set_stripes) takes.
    pub(super) fn stripes_per_command(&self) -> usize {
        CommandBody::SHARDS_MAX / self.code.map_or(1, Code::width)
    }

    /// The command that writes these stripe rows, as the `number`-th after [`NewCluster::commands`].
    pub(super) fn set_stripes(
        &self,
        group: GroupId,
        number: u64,
        stripes: &[(BlobId, StripeRecord)],
    ) -> Command {
        let changes =
            stripes.iter().cloned().map(|(blob, new)| StripeChange { blob, seen: None, new }).collect();
        self.command(group, &format!("stripes {number}"), SetStripes { changes }.into())
    }

    /// Equal shares. Nodes tell their zones and weights when they start, and the cluster then moves what it has to.
    pub(super) fn replicas(&self, group: PlacementGroup) -> Vec<NodeId> {
        let count = self.members.len().min(self.settings.replicas.get().into());
        self.members.iter().cycle().skip(group.0.into()).take(count).map(|(node, _)| *node).collect()
    }

    /// The first voters of a group, and its leader first. All founders vote in group 0 until it has chosen.
    pub(super) fn voters(&self, group: GroupId) -> Vec<(NodeId, String)> {
        let all = self.members.iter().map(|(node, info)| (*node, info.address.clone()));
        let Some(before) = self.catalog.further.keys().position(|id| *id == group) else {
            return all.collect();
        };
        let count = self.members.len().min(self.settings.voters.get().into());
        // Machines take turns, so that one with several disks gets a second vote only if there are too few.
        let mut rounds: Vec<usize> = (0..self.members.len()).collect();
        let host = |at: usize| &self.members[at].1.host;
        rounds.rotate_left(before % self.members.len());
        let order = rounds.clone();
        rounds.sort_by_cached_key(|at| {
            order.iter().take_while(|other| *other != at).filter(|other| host(**other) == host(*at)).count()
        });
        let all: Vec<_> = all.collect();
        rounds.into_iter().take(count).map(|at| all[at].clone()).collect()
    }

    /// The commands that turn the backup's rows of a group into this cluster's.
    pub(super) fn commands(&self, group: GroupId, rows: &dyn ReadRows) -> Result<Vec<Command>, RowsError> {
        let mut bodies: Vec<CommandBody> = vec![RaiseLevel { level: FormatLevel::NEWEST }.into()];
        if group == GroupId::DIRECTORY {
            bodies.extend(self.founding(rows)?);
        }
        let lost = self.lost.iter().filter(|data| data.group() == group);
        let lost: Vec<BlobId> = lost.map(|&data| BlobId { data, chunk: 0 }).collect();
        for blobs in lost.chunks(RecordLoss::BLOBS_MAX) {
            bodies.push(RecordLoss { state: LossState::Accepted, blobs: blobs.to_vec() }.into());
        }
        Ok(bodies
            .into_iter()
            .enumerate()
            .map(|(number, body)| self.command(group, &number.to_string(), body))
            .collect())
    }

    fn founding(&self, rows: &dyn ReadRows) -> Result<Vec<CommandBody>, RowsError> {
        let mut bodies: Vec<CommandBody> = vec![SetClusterSettings { settings: self.settings }.into()];
        for (node, info) in self.members.iter().cloned() {
            bodies.push(RegisterNode { node, info }.into());
        }
        if self.erasure != ErasureMode::Off {
            bodies.push(SetErasure { mode: Some(self.erasure), ..SetErasure::default() }.into());
        }
        let sets = (0..self.groups.get()).map(|group| self.replicas(PlacementGroup(group))).collect();
        bodies.push(CreatePlacement { sets }.into());
        bodies.push(self.identities(rows)?.into());
        Ok(bodies)
    }

    fn command(&self, group: GroupId, name: &str, body: CommandBody) -> Command {
        let request = RequestId::from_bytes(derive(self.id.as_bytes(), name));
        let time = self.catalog.further.get(&group).unwrap_or(self.catalog).time;
        Command { request, deadline: time, proposed_at: time, body }
    }

    fn identities(&self, rows: &dyn ReadRows) -> Result<ChangeIdentities, RowsError> {
        // The backup does not know which users and keys were revoked after it.
        let mut changes = vec![Directory::doubt_all_names()];
        // Policies, users and ACLs name the first account by an id that followed from the old cluster's.
        let account = Directory::new(Account::first_of(self.catalog.cluster)).first_account_row();
        if rows.get(&keys::identity(&account.0))?.is_none() {
            changes.push(account);
        }
        if self.secrets == Secrets::Lost {
            changes.extend([KeyMark::ROW, RootKeys::ROW].map(|name| (name.to_owned(), None)));
        }
        let key = keys::identities_record();
        let record = rows.get(&key)?.map(IdentitiesRecord::decode).transpose();
        let known =
            record.map_err(|error| RowsError::corrupt(&key, error.to_string()))?.unwrap_or_default().version;
        Ok(ChangeIdentities { known, changes })
    }
}

fn topology_of(members: &[(NodeId, NodeInfo)]) -> Topology {
    let node = |(id, info): &(NodeId, NodeInfo)| StripeNode {
        id: *id,
        weight: info.weight,
        domain: Domain { zone: info.zone.clone(), host: info.host.clone() },
        status: NodeStatus::Healthy,
    };
    Topology::new(&members.iter().map(node).collect::<Vec<_>>())
}

fn derive<const N: usize>(seed: &[u8], purpose: &str) -> [u8; N] {
    let digest = Sha256::digest([seed, purpose.as_bytes()].concat());
    std::array::from_fn(|at| digest[at])
}
