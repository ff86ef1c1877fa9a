//! Power cuts right after a failover, while a follower replaces entries of the old leader by those of the new one. The
//! test speaks as the leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use esker_env::{SeededRandom, SimDisk, SystemClock};
use esker_kv::{Engine, MemoryEngine, Tombstones};
use esker_wal::Record;
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use openraft::storage::RaftLogStorage as _;
use openraft::vote::RaftLeaderId as _;

use crate::codec::Encoded as _;
use crate::log::LogStore;
use crate::rows::GroupRows;
use crate::tests::forgetful;
use crate::tests::support::{GROUP, alone, open_wal};
use crate::types::{Entry, LeaderId, LogId, Membership, Peer, TypeConfig, Vote};
use crate::{Components, Formation, MetadataNode, Runtime, Settings};

/// A leader's term, which is also its node.
type Term = u64;

fn id(term: Term, index: u64) -> LogId {
    LogId::new(LeaderId::new(term, term + 1).to_committed(), index)
}

fn vote(term: Term) -> Vote {
    Vote { leader_id: LeaderId::new(term, term + 1), committed: true }
}

/// Entries of one leader, after entry `previous`; the first of all is the membership.
fn entries(term: Term, previous: Option<LogId>, upto: u64) -> AppendEntriesRequest<TypeConfig> {
    let voters = BTreeSet::from([1, 2, 3]);
    let nodes: BTreeMap<u64, Peer> = voters.iter().map(|node| (*node, Peer::default())).collect();
    let membership = Membership::new(vec![voters], nodes).unwrap();
    let entry = |index| Entry {
        log_id: id(term, index),
        payload: match index {
            0 => EntryPayload::Membership(membership.clone()),
            _ => EntryPayload::Blank,
        },
    };
    AppendEntriesRequest {
        vote: vote(term),
        prev_log_id: previous,
        entries: (previous.map_or(0, |id| id.index + 1)..=upto).map(entry).collect(),
        leader_commit: None,
    }
}

/// The log's disk, and the rows as the system happened to write them: all of them.
struct Machine {
    disk: SimDisk,
    rows: Arc<dyn Engine>,
}

impl Machine {
    fn new() -> Machine {
        Machine { disk: SimDisk::new(), rows: Arc::new(MemoryEngine::new(Tombstones::Dropped)) }
    }

    /// What a power cut leaves now.
    fn cut(&self, random: &SeededRandom) -> Machine {
        // In this order: what is in the rows happened before the cut.
        let rows = forgetful::copy(self.rows.as_ref());
        Machine { disk: self.disk.power_cut(random), rows }
    }

    async fn start(&self) -> Result<MetadataNode, crate::StartError> {
        let components = Components {
            wal: open_wal(self.disk.clone(), Path::new("/wal")),
            engine: Arc::clone(&self.rows),
            clock: Arc::new(SystemClock::new()),
            peers: None,
        };
        let settings = Settings { formation: Formation::Wait, runtime: Runtime::Current, ..alone() };
        MetadataNode::start(components, settings).await
    }

    /// The last entry of the log, and the last that was applied to the rows.
    async fn ends(&self) -> (Option<LogId>, Option<LogId>) {
        let mut log = LogStore::new(open_wal(self.disk.copy(), Path::new("/wal")), GROUP);
        let rows = GroupRows::open(forgetful::copy(self.rows.as_ref()), GROUP).unwrap();
        (log.get_log_state().await.unwrap().last_log_id, rows.pointer().applied)
    }
}

async fn append(node: &MetadataNode, request: AppendEntriesRequest<TypeConfig>) {
    let group = node.handle().group(GROUP).unwrap();
    let answer = group.raft().append_entries(request).await.unwrap();
    assert!(answer.is_ok(), "{answer:?}");
}

/// The first leader sends entries up to 12, and entry 3 is committed. The second has others from 4 to 9, all committed.
async fn fail_over(machine: &Machine, mut meanwhile: impl FnMut()) {
    let node = machine.start().await.unwrap();
    append(&node, AppendEntriesRequest { leader_commit: Some(id(1, 3)), ..entries(1, None, 12) }).await;
    machine.disk.slow_syncs(Duration::from_millis(20));
    let second = AppendEntriesRequest { leader_commit: Some(id(2, 9)), ..entries(2, Some(id(1, 3)), 9) };
    let mut appended = Box::pin(append(&node, second));
    // On a busy machine, the append can finish before the first timer is polled.
    meanwhile();
    loop {
        tokio::select! {
            biased;
            () = &mut appended => break,
            // sleep: the power fails at any time
            () = tokio::time::sleep(Duration::from_millis(2)) => meanwhile(),
        }
    }
    drop(appended);
    machine.disk.slow_syncs(Duration::ZERO);
    let applied = node.handle().wait_for(GROUP, |status| status.applied_index == Some(9));
    tokio::time::timeout(crate::tests::support::PATIENCE, applied).await.unwrap().unwrap();
    node.kill().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_loses_power_right_after_a_failover_starts_again() {
    let (mut left, mut failovers) = (Vec::new(), 0);
    // A busy machine gets to fewer cuts in one failover. The first of each precedes the append, and doesn't count.
    while left.len() < 20 + failovers {
        failovers += 1;
        let machine = Machine::new();
        fail_over(&machine, || left.push(machine.cut(&SeededRandom::new(left.len() as u64)))).await;
    }
    for (cut, machine) in left.iter().enumerate() {
        let (last, applied) = machine.ends().await;
        let contradicts = last.map(|id| id.index) >= applied.map(|id| id.index) && last < applied;
        assert!(!contradicts, "cut {cut}: the log ends with {last:?}, and {applied:?} was applied");
        machine.start().await.unwrap_or_else(|error| panic!("cut {cut}: {error}")).kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_whose_truncation_an_earlier_release_lost_is_mended_at_the_start() {
    let (machine, mut before) = (Machine::new(), None);
    fail_over(&machine, || before = before.take().or_else(|| Some(machine.disk.copy()))).await;
    // The log as it was when the new leader had this node's vote, and nothing else.
    let left = Machine { disk: before.unwrap(), rows: forgetful::copy(machine.rows.as_ref()) };
    let wal = open_wal(left.disk.clone(), Path::new("/wal"));
    let records = vec![
        Record::Truncate { group: GROUP.0, from_index: 4 },
        Record::Vote { group: GROUP.0, payload: vote(2).encode() },
    ];
    wal.append_synced(records).await.unwrap();
    let old = (4..=12).map(|index| {
        let entry = Entry { log_id: id(1, index), payload: EntryPayload::Blank };
        Record::Entry { group: GROUP.0, index, payload: entry.encode() }
    });
    wal.append_synced(old.collect()).await.unwrap();
    drop(wal);
    assert_eq!(left.ends().await, (Some(id(1, 12)), Some(id(2, 9))));
    let node = left.start().await.unwrap();
    let status = node.handle().status(GROUP).unwrap();
    assert_eq!((status.last_log_index, status.applied_index), (Some(9), Some(9)));
    append(&node, entries(2, Some(id(2, 9)), 11)).await;
    node.kill().await;
}
