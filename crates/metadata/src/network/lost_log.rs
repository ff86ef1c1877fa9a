//! Lets a replica whose log is lost take part again under its old id.
//!
//! The log held two kinds of promises: votes, and entries that the replica acknowledged. Before Raft starts, the replica
//! gets a state that keeps both, whatever they were. To the others it then looks like a follower that was sent a snapshot.
//!
//! 1. It asks **every** other member for its vote and the end of its log. A majority would not do: the one member that
//!    counts on a promise may be the one that is silent.
//! 2. *Votes.* A candidate has its vote on disk before it asks for others, and a leader was voted for by another member.
//!    So the highest vote reported is at least any that this replica granted or led with. It adopts that one as
//!    uncommitted, so that it never resumes a leadership of its own.
//! 3. *Entries.* An acknowledged entry matters only if it is committed, and so on another member's disk, or if a leader is
//!    still counting acknowledgements for it, and so has it. Either way the highest log end reported is at or beyond it.
//! 4. It waits until a member has *applied* an entry at or beyond that end, and installs this member's rows. Log ids order
//!    by term first, so these rows have every such entry, or show that it can never be committed.
//!
//! The members are asked twice. Otherwise a follower could answer, then receive and help to commit an entry that its leader
//! had not synced, and the leader could lose power before it answers. After the first round no leader counts on an
//! acknowledgement that it has not reported.
//!
//! Who the members are was in the log, too. It is read from the rows of step 4: had a later change been committed, one of
//! the members that they name would have reported it. If they name a member that was not asked, all begins again.
//!
//! Of two voters, the other one can't commit alone, so step 4 might wait for ever. It need not: that voter is part of
//! every quorum, has all that was committed, and votes for no shorter log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use esker_types::{GroupId, NodeId};
use futures::future::{join_all, try_join_all};
use openraft::raft::VoteRequest;
use openraft::storage::RaftLogStorage as _;
use tokio::time::{Instant, sleep, timeout};

use crate::log::LogStore;
use crate::network::fetch_rows::{ANSWER_MAX, Offer, offer};
use crate::network::{Link, Peers, convert, take_snapshot};
use crate::rows::GroupRows;
use crate::types::{LeaderId, LogId, Membership, Peer, Vote};

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// How long members get to apply what they have logged, and how often they are asked meanwhile.
const APPLY_MAX: Duration = Duration::from_secs(5);
const APPLY_PAUSE: Duration = Duration::from_millis(100);
/// How often the reason to wait is logged.
const REPEAT: Duration = Duration::from_secs(30);

/// Why the log is not replaced.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotReplaced {
    #[error("its log is lost, and no other node is known that has one")]
    NoOthers,
    #[error("its log is lost, and it was the only voter: other replicas may lack acknowledged writes")]
    OnlyVoter,
    #[error("{0}")]
    Waiting(String),
    #[error("the new log can't be written: {0}")]
    Log(#[from] std::io::Error),
}

/// What the other members have promised, and so the most that this replica can have.
#[derive(Clone, Copy, Debug, Default)]
struct Promised {
    leader: Option<LeaderId>,
    log_end: Option<LogId>,
}

/// A replica without a log.
pub(crate) struct LostLog<'a> {
    pub(crate) own: NodeId,
    pub(crate) peers: &'a Peers,
    pub(crate) rows: &'a Arc<GroupRows>,
    /// Nodes that may know who the members are.
    pub(crate) known: BTreeMap<NodeId, Peer>,
}

impl LostLog<'_> {
    /// Gives an empty log a vote, and the replica the rows of another one. Waits as long as a member is missing.
    pub(crate) async fn replace(&self, log: &mut LogStore) -> Result<(), NotReplaced> {
        if self.known.is_empty() {
            return Err(NotReplaced::NoOthers);
        }
        // Others may be starting, too: that is no news.
        let mut next_warning = Instant::now() + APPLY_MAX;
        loop {
            match self.attempt(log).await {
                Err(NotReplaced::Waiting(why)) if Instant::now() >= next_warning => {
                    tracing::warn!(group = self.group().0, "the lost log can't be replaced yet: {why}");
                    next_warning = Instant::now() + REPEAT;
                }
                Err(NotReplaced::Waiting(_)) => {}
                ended => return ended,
            }
            sleep(PAUSE).await;
        }
    }

    async fn attempt(&self, log: &mut LogStore) -> Result<(), NotReplaced> {
        let waiting = |why: &str| NotReplaced::Waiting(why.to_owned());
        let members = self.newest_rows(&self.known).await.map(|rows| rows.meta.last_membership);
        let members = members.ok_or_else(|| waiting("no other metadata node answers"))?;
        let members = members.membership();
        if members.voter_ids().eq([self.own.0]) {
            return Err(NotReplaced::OnlyVoter);
        }
        let others = self.others(members);
        let first = self.ask(&others, Promised::default()).await?;
        let promised = self.ask(&others, first).await?;
        let is_one_of_two =
            members.voter_ids().count() == 2 && members.voter_ids().any(|id| id == self.own.0);
        let needed = promised.log_end.filter(|_| !is_one_of_two);
        let applied = timeout(APPLY_MAX, self.rows_beyond(&others, needed)).await;
        let Offer { meta, last, bounds, messages } =
            applied.map_err(|_| waiting("the other members have entries that they can't commit"))?;
        if meta.last_membership.membership() != members {
            return Err(waiting("the members are changing"));
        }
        let failed = |error: tonic::Status| waiting(error.message());
        let received = take_snapshot::receive(self.rows, bounds, messages).await.map_err(failed)?;
        let leader_id = promised.leader.map_or(last.leader_id, |leader| leader.max(last.leader_id));
        log.save_vote(&Vote { leader_id, committed: false }).await?;
        take_snapshot::blocking(move || received.install(meta)).await.map_err(failed)
    }

    fn group(&self) -> GroupId {
        self.rows.group()
    }

    fn others(&self, members: &Membership) -> BTreeMap<NodeId, Peer> {
        let members = members.nodes().map(|(node, peer)| (NodeId(*node), peer.clone()));
        members.filter(|(node, _)| *node != self.own).collect()
    }

    /// Raises `promised` by what each of the members reports. A pre-vote changes nothing there.
    async fn ask(
        &self,
        members: &BTreeMap<NodeId, Peer>,
        promised: Promised,
    ) -> Result<Promised, NotReplaced> {
        let answers = members.iter().map(|(node, peer)| async move {
            let question = convert::vote_request(&VoteRequest::new(Vote::new(0, self.own.0), None));
            let answer = async {
                let mut client =
                    self.peers.client(self.group(), *node, &peer.address, Link::Replication).ok()?;
                let reply = timeout(ANSWER_MAX, client.pre_vote(question)).await.ok()?.ok()?;
                convert::read_vote_reply(reply.into_inner()).ok()
            };
            let silent =
                || format!("node {node} ({}) must report its vote, and does not answer", peer.address);
            answer.await.ok_or_else(|| NotReplaced::Waiting(silent()))
        });
        Ok(try_join_all(answers).await?.iter().fold(promised, |promised, answer| Promised {
            leader: promised.leader.max(Some(answer.vote.leader_id)),
            log_end: promised.log_end.max(answer.last_log_id),
        }))
    }

    /// Waits until one of the members has applied this entry or a later one.
    async fn rows_beyond(&self, members: &BTreeMap<NodeId, Peer>, entry: Option<LogId>) -> Offer {
        loop {
            match self.newest_rows(members).await {
                Some(rows) if Some(rows.last) >= entry => return rows,
                _ => sleep(APPLY_PAUSE).await,
            }
        }
    }

    /// The newest rows that one of these nodes offers.
    async fn newest_rows(&self, nodes: &BTreeMap<NodeId, Peer>) -> Option<Offer> {
        let offers = nodes.iter().map(|(node, peer)| async move {
            let client = self.peers.client(self.group(), *node, &peer.address, Link::Snapshot).ok()?;
            offer(client, 0).await.ok()
        });
        join_all(offers).await.into_iter().flatten().max_by_key(|rows| rows.last)
    }
}
