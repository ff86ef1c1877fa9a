//! Lets a node delete its replicas, and later take part again under the same id.
//!
//! A member that missed the node's removal still counts it as a voter. So the node keeps two promises without its log: it follows
//! no leader older than its last votes, and elects nobody whose log lacks its removal.

use std::io;

use bytes::Bytes;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_index::command::ChangeGroup;
use esker_index::hash::Fnv;
use esker_index::query::GetGroups;
use esker_rpc::MetadataExt as _;
use esker_rpc::grpc::RemoteMetadata;
use esker_rpc::transport::Network;
use esker_types::{GroupId, NodeId};
use esker_wal::{Record, Wal};
use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::codec::Encoded;
use crate::network::fetch_rows::offer;
use crate::network::{Link, Peers};
use crate::types::{LogId, Vote};

/// What a node remembers of the groups that it has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    /// A committed entry of group 0, as of which the node was no member.
    removed: LogId,
    votes: Vec<(u16, Vote)>,
}

impl Departure {
    /// Asks a member whether this node has left all groups. Linearizable.
    pub fn confirm(
        network: Network,
        member: (NodeId, String),
    ) -> BoxFuture<'static, io::Result<Option<Departure>>> {
        Box::pin(async move {
            let (own, directory) = (network.identity().node, GroupId::DIRECTORY);
            // A replica catches up with its leader before it answers a query.
            let (_members, only) = watch::channel(vec![member.clone()]);
            let groups = RemoteMetadata::new(network.clone(), only).ask(directory, GetGroups).await;
            let groups = groups.map_err(io::Error::other)?;
            let client = Peers::new(Some(network)).client(directory, member.0, &member.1, Link::Snapshot);
            let rows = offer(client.map_err(io::Error::other)?, 0).await.map_err(io::Error::other)?;
            let is_member = rows.meta.last_membership.membership().get_node(&own.0).is_some()
                || groups.further.iter().any(|(_, entry)| entry.holders.contains(&own));
            Ok((!is_member).then_some(Departure { removed: rows.last, votes: Vec::new() }))
        })
    }

    /// Records the votes in the log of the stopped replicas.
    pub fn with_votes(mut self, wal: &Wal) -> io::Result<Departure> {
        for group in 0..=ChangeGroup::ID_MAX {
            let Some(vote) = wal.state(group).vote else { continue };
            // Uncommitted, so that the node never resumes a leadership of its own.
            self.votes
                .push((group, Vote { committed: false, ..Vote::decode(vote).map_err(io::Error::other)? }));
        }
        Ok(self)
    }

    /// Writes the votes to a new log.
    pub async fn restore_votes(&self, wal: &Wal) -> io::Result<()> {
        for (group, vote) in &self.votes {
            let record = Record::Vote { group: *group, payload: vote.encode() };
            wal.append_synced(vec![record]).await.map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Whether a candidate's log ends before this node's removal. An empty log only asks, and elects nobody.
    pub(super) fn outdates(&self, group: GroupId, log_end: Option<LogId>) -> bool {
        group == GroupId::DIRECTORY && log_end.is_some_and(|end| end < self.removed)
    }

    /// The stored form, with a checksum.
    pub fn to_bytes(&self) -> Vec<u8> {
        let body = self.encode();
        [&body[..], &checksum(&body)].concat()
    }

    /// Reads the stored form; none if it is corrupt.
    pub fn from_bytes(bytes: &[u8]) -> Option<Departure> {
        let (body, _) = bytes.split_last_chunk().filter(|(body, sum)| checksum(body) == **sum)?;
        Departure::decode(Bytes::copy_from_slice(body)).ok()
    }
}

fn checksum(bytes: &[u8]) -> [u8; 8] {
    let mut digest = Fnv::new();
    digest.update(bytes);
    digest.finish().to_be_bytes()
}

impl Encoded for Departure {
    const NAME: &'static str = "departure";

    fn write(&self, w: &mut Writer) {
        self.removed.write(w);
        w.list(&self.votes, |w, (group, vote)| vote.write(w.u16(*group)));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(Departure { removed: LogId::read(r)?, votes: r.list(|r| Ok((r.u16()?, Vote::read(r)?)))? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;
    use openraft::vote::RaftLeaderId as _;

    fn entry(term: u64, index: u64) -> LogId {
        LogId::new(LeaderId::new(term, 1).to_committed(), index)
    }

    #[test]
    fn a_candidate_that_missed_the_removal_is_outdated() {
        let departure = Departure { removed: entry(3, 50), votes: Vec::new() };
        let outdates = |term, index| departure.outdates(GroupId::DIRECTORY, Some(entry(term, index)));
        assert!(outdates(3, 49) && outdates(2, 90));
        assert!(!outdates(3, 50) && !outdates(4, 51) && !departure.outdates(GroupId::DIRECTORY, None));
    }

    #[test]
    fn any_damage_to_the_stored_form_is_noticed() {
        let departure =
            Departure { removed: entry(3, 50), votes: vec![(0, Vote::new(3, 1)), (7, Vote::new(9, 2))] };
        let bytes = departure.to_bytes();
        assert_eq!(Departure::from_bytes(&bytes), Some(departure));
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert_eq!((Departure::from_bytes(&flipped), Departure::from_bytes(&bytes[..at])), (None, None));
        }
    }
}
