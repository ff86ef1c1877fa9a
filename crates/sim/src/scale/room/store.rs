//! A store on small disks, as its operator and its client use it.

use super::WITH_ROOM_PERCENT;
use super::oracle::{CODED_BYTES_MIN, Disk, Rules};
use crate::clients::content::length;
use crate::clients::{Portion, key};
use crate::scale::cluster::LargeCluster;
use crate::scale::node::{Access, VOTERS};
use crate::world::machine::Machine;
use crate::world::node::DISK_RESERVE_BYTES;
use esker_checker::ReadOutcome;
use esker_env::{Random as _, SeededRandom};
use esker_index::command::SetErasure;
use esker_index::query::GetErasureStatus;
use esker_rpc::{AdminRequest, ControlError};
use esker_types::NodeId;
use futures::future::join_all;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A disk has one to two times this beyond its reserve.
const DISK_BYTES_MIN: u64 = 24 << 20;
/// The reserve, and what the open segment may have allocated ahead.
const UNUSABLE_BYTES: u64 = DISK_RESERVE_BYTES + (768 << 10);
/// A quarter of these are too short to be coded.
const LARGE: RangeInclusive<u64> = 230 << 10..=330 << 10;
const SMALL: RangeInclusive<u64> = 1025..=2048;
/// Longer than a walk waits for its retry.
const REST: Duration = Duration::from_secs(12);
/// Enough to collect garbage several times.
const PATIENCE: Duration = Duration::from_secs(300);
const RETRY: Duration = Duration::from_secs(4);

/// What a store must come to. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Expectation {
    /// Nothing moves.
    Rest,
    /// It takes uploads.
    Writable,
    /// All replicas and shards belong to working disks.
    Whole,
}

pub(super) struct Store {
    pub(super) cluster: LargeCluster,
    /// Those that work.
    pub(super) disks: Vec<Disk>,
    rules: Rules,
    random: SeededRandom,
    /// The keys and lengths of acknowledged objects.
    objects: Vec<(u64, u64)>,
}

impl Store {
    pub(super) fn new(cluster: LargeCluster, rules: Rules, random: SeededRandom) -> Result<Store, String> {
        let mut store = Store { cluster, disks: Vec::new(), rules, random, objects: Vec::new() };
        for at in VOTERS..store.cluster.len() {
            let size = store.new_disk(at);
            store.machine(at).resize(Some(size));
        }
        if rules.codes {
            let coding =
                SetErasure { mode: "2+2".parse().ok(), after: Some(Duration::ZERO), ..SetErasure::default() };
            store.cluster.propose(coding.into())?;
        }
        let created = store.cluster.on_first(async |access: Access| access.sessions[0].create(None).await)?;
        created.map_err(|error| error.to_string())?;
        Ok(store)
    }

    /// Returns its whole size.
    fn new_disk(&mut self, at: usize) -> u64 {
        let bytes = DISK_BYTES_MIN + self.random.below(DISK_BYTES_MIN);
        self.disks.push(Disk { at, bytes });
        bytes + UNUSABLE_BYTES
    }

    pub(super) fn machine(&self, at: usize) -> &Machine {
        self.cluster.machines().nth(at).expect("every disk has a machine")
    }

    pub(super) fn node(&self, disk: Disk) -> NodeId {
        self.machine(disk.at).node()
    }

    pub(super) fn add(&mut self) -> Result<(), String> {
        let size = self.new_disk(self.cluster.len());
        self.cluster.add_node(Some(size)).map(drop)
    }

    /// Stops one of the working disks for good.
    pub(super) fn fail(&mut self, victim: usize) -> NodeId {
        self.cluster.kill(self.disks.remove(victim).at)
    }

    pub(super) fn operate(&mut self, request: &AdminRequest) -> Result<Result<String, ControlError>, String> {
        let request = request.clone();
        self.cluster.on_first(async move |access: Access| access.control.operate(request.clone()).await)
    }

    /// Repeats a request until it is granted.
    pub(super) fn insist(&mut self, request: &AdminRequest) -> Result<(), String> {
        let end = self.cluster.elapsed() + PATIENCE;
        while let Err(refusal) = self.operate(request)? {
            if self.cluster.elapsed() > end {
                return Err(format!("{request:?} is still refused: {refusal}; {}", self.describe()));
            }
            self.cluster.pass(RETRY)?;
        }
        Ok(())
    }

    /// How many disks may fail without an outage, according to the status.
    pub(super) fn may_fail(&mut self) -> Result<u64, String> {
        let text = self.operate(&AdminRequest::Status)?.map_err(|error| error.to_string())?;
        let status: serde_json::Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        Ok(status["redundancy"]["without_outage"]["disks"].as_u64().unwrap_or(0))
    }

    pub(super) fn fits(&self, disks: &[Disk], percent: u64) -> bool {
        self.rules.can_place(self.objects.iter().map(|(_, length)| *length), disks, percent)
    }

    /// What the oracle expects.
    pub(super) fn expectation(&self) -> Expectation {
        if self.fits(&self.disks, WITH_ROOM_PERCENT) { Expectation::Whole } else { Expectation::Rest }
    }

    fn used_percent(&self, disk: Disk) -> u64 {
        self.machine(disk.at).used_bytes() * 100 / disk.bytes
    }

    pub(super) fn all_have_room(&self) -> bool {
        self.disks.iter().all(|disk| self.used_percent(*disk) < 97)
    }

    pub(super) fn is_whole(&self) -> bool {
        let working: Vec<NodeId> = self.disks.iter().map(|disk| self.node(*disk)).collect();
        let mut sets = self.cluster.topology().placements.into_iter().map(|state| state.replicas);
        sets.all(|set| set.len() == 3 && set.iter().all(|node| working.contains(node)))
            && shard_counts(&self.cluster).iter().all(|(node, _)| working.contains(node))
    }

    pub(super) fn describe(&self) -> String {
        let placements = self.cluster.topology().placements;
        let disk = |disk: &Disk| {
            let groups = placements.iter().filter(|state| state.names(self.node(*disk))).count();
            format!("{} % of {} MiB ({groups} groups)", self.used_percent(*disk), disk.bytes >> 20)
        };
        let disks: Vec<String> = self.disks.iter().map(disk).collect();
        let state = if self.is_whole() { "whole" } else { "degraded" };
        format!("{state} at {} s, {}", self.cluster.elapsed().as_secs(), disks.join(", "))
    }

    /// Uploads until the data needs so much of the disks. The store may refuse for good only once it has no room.
    pub(super) fn fill(&mut self, percent: u64) -> Result<(), String> {
        while self.fits(&self.disks, percent) {
            if !self.put(8, &LARGE)? {
                if self.expectation() == Expectation::Rest {
                    break;
                }
                self.settle(Expectation::Whole)?;
            }
        }
        self.settle(self.expectation())
    }

    /// Returns whether all objects were stored.
    fn put(&mut self, count: usize, lengths: &RangeInclusive<u64>) -> Result<bool, String> {
        let lengths = lengths.clone();
        let stored = self.cluster.on_first(async move |access: Access| {
            let session = &access.sessions[0];
            let values = (0..count).map(|_| session.value_of_length(lengths.clone()));
            join_all(values.map(|value| async move {
                session.put(&key(value.0), value, &session.options(0)).await.ok()?;
                Some((value.0, length(value) as u64))
            }))
            .await
        })?;
        self.objects.extend(stored.iter().flatten());
        Ok(stored.iter().all(Option::is_some))
    }

    pub(super) fn settle(&mut self, expected: Expectation) -> Result<(), String> {
        let end = self.cluster.elapsed() + PATIENCE;
        loop {
            let (mut last, mut changed_at) = (None, self.cluster.elapsed());
            let rests = self.cluster.within(PATIENCE, |cluster| {
                let topology = cluster.topology();
                let now = Some((topology.version, shard_counts(cluster)));
                if now != last || topology.placements.iter().any(esker_index::query::PlacementState::moves) {
                    (last, changed_at) = (now, cluster.elapsed());
                }
                cluster.elapsed() >= changed_at + REST
            })?;
            let fault = match expected {
                _ if !rests => "does not come to rest",
                Expectation::Rest => return Ok(()),
                Expectation::Whole if !self.is_whole() => "is not rebuilt",
                _ if self.put(24, &SMALL)? && self.put(1, &(CODED_BYTES_MIN..=*LARGE.end()))? => {
                    return Ok(());
                }
                _ => "is not writable",
            };
            if self.cluster.elapsed() >= end {
                return Err(format!("the store {fault}: {}", self.describe()));
            }
        }
    }

    /// Takes an object off those that must stay readable, and returns the number of its key.
    pub(super) fn give_up_object(&mut self) -> u64 {
        self.objects.pop().expect("the store was filled").0
    }

    pub(super) fn read_all(&mut self) -> Result<(), String> {
        let objects = self.objects.clone();
        self.cluster.on_first(async move |access: Access| {
            let session = &access.sessions[0];
            for some in objects.chunks(32) {
                let reads = some
                    .iter()
                    .map(|(number, _)| async move { session.get(&key(*number), None, Portion::Whole).await });
                if let Some(read) = join_all(reads)
                    .await
                    .into_iter()
                    .find(|read| matches!(read, Err(_) | Ok(ReadOutcome::NotFound)))
                {
                    return Err(format!("an object can't be read: {read:?}"));
                }
            }
            Ok(())
        })?
    }
}

fn shard_counts(cluster: &LargeCluster) -> Vec<(NodeId, u64)> {
    cluster
        .ask(&GetErasureStatus)
        .unwrap_or_default()
        .nodes
        .iter()
        .map(|(node, shards)| (*node, shards.count))
        .collect()
}
