//! The cluster that a restore founds. Pure.
//!
//! Its nodes are restored one by one and don't talk to each other, yet must begin with identical rows. So everything
//! follows from what all of them are given, and so does the cluster's id: nodes that were given different things belong to
//! different clusters, and refuse each other.

use esker_access::Account;
use esker_backup::Catalog;
use esker_iam::{Directory, KeyMark, RootKeys};
use esker_index::codec::Writer;
use esker_index::command::{
    ChangeIdentities, Command, CommandBody, CreatePlacement, RaiseLevel, RecordLoss, RegisterNode,
    SetClusterSettings,
};
use esker_index::keys;
use esker_index::records::{IdentitiesRecord, LossState, Record as _};
use esker_index::rows::{ReadRows, RowsError};
use esker_jobs::JobSettings;
use esker_types::{
    BlobId, ClusterId, ClusterSettings, DataId, FormatLevel, NodeId, NodeInfo, NodeRoles, PlacementGroup,
    RequestId,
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

pub(super) struct NewCluster<'a> {
    pub(super) id: ClusterId,
    pub(super) members: Vec<(NodeId, String)>,
    /// The data that the backup lacks. The cluster begins with its loss accepted.
    pub(super) lost: BTreeSet<DataId>,
    catalog: &'a Catalog,
    settings: ClusterSettings,
    secrets: Secrets,
    groups: NonZeroU16,
}

impl<'a> NewCluster<'a> {
    /// `addresses` are sorted, and there is at least one.
    pub(super) fn new(
        catalog: &'a Catalog,
        addresses: &[String],
        settings: ClusterSettings,
        secrets: Secrets,
        lost: BTreeSet<DataId>,
    ) -> NewCluster<'a> {
        let mut given = Writer::versioned(1);
        given.text(env!("CARGO_PKG_VERSION")).level_number(FormatLevel::NEWEST);
        given.raw(catalog.cluster.as_bytes()).text(&catalog.name()).text(&addresses.join(","));
        given.u8(settings.replicas.get()).u8(settings.voters.get()).flag(secrets == Secrets::Kept);
        for data in &lost {
            given.raw(data.as_bytes());
        }
        let id = ClusterId::from_bytes(derive(&given.finish(), "cluster"));
        let member =
            |address: &String| (NodeId(u64::from_be_bytes(derive(id.as_bytes(), address))), address.clone());
        let members = addresses.iter().map(member).collect();
        NewCluster {
            id,
            members,
            lost,
            catalog,
            settings,
            secrets,
            groups: JobSettings::default().placement_groups,
        }
    }

    pub(super) fn group_of(&self, blob: BlobId) -> Option<PlacementGroup> {
        PlacementGroup::of(blob, self.groups)
    }

    /// Equal shares. Nodes tell their zones and weights when they start, and the cluster then moves what it has to.
    pub(super) fn replicas(&self, group: PlacementGroup) -> Vec<NodeId> {
        let count = self.members.len().min(self.settings.replicas.get().into());
        self.members.iter().cycle().skip(group.0.into()).take(count).map(|(node, _)| *node).collect()
    }

    /// The commands that turn the backup's rows into this cluster's.
    pub(super) fn commands(&self, rows: &dyn ReadRows) -> Result<Vec<Command>, RowsError> {
        let mut bodies: Vec<CommandBody> = vec![
            RaiseLevel { level: FormatLevel::NEWEST }.into(),
            SetClusterSettings { settings: self.settings }.into(),
        ];
        for (node, address) in self.members.iter().cloned() {
            let (zone, host) = (String::new(), node.to_string());
            let info = NodeInfo { address, roles: NodeRoles::ALL, zone, host, weight: 100 };
            bodies.push(RegisterNode { node, info }.into());
        }
        let sets = (0..self.groups.get()).map(|group| self.replicas(PlacementGroup(group))).collect();
        bodies.push(CreatePlacement { sets }.into());
        bodies.extend(self.identities(rows)?.map(CommandBody::from));
        let lost: Vec<BlobId> = self.lost.iter().map(|&data| BlobId { data, chunk: 0 }).collect();
        for blobs in lost.chunks(RecordLoss::BLOBS_MAX) {
            bodies.push(RecordLoss { state: LossState::Accepted, blobs: blobs.to_vec() }.into());
        }

        let time = self.catalog.time;
        let command = |(number, body): (usize, CommandBody)| {
            let request = RequestId::from_bytes(derive(self.id.as_bytes(), &number.to_string()));
            Command { request, deadline: time, proposed_at: time, body }
        };
        Ok(bodies.into_iter().enumerate().map(command).collect())
    }

    fn identities(&self, rows: &dyn ReadRows) -> Result<Option<ChangeIdentities>, RowsError> {
        let mut changes = Vec::new();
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
        Ok((!changes.is_empty()).then_some(ChangeIdentities { known, changes }))
    }
}

fn derive<const N: usize>(seed: &[u8], purpose: &str) -> [u8; N] {
    let digest = Sha256::digest([seed, purpose.as_bytes()].concat());
    std::array::from_fn(|at| digest[at])
}
