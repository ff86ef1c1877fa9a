//! Random histories of uploads, workers, the collector and nodes that leave, compared with a naive model of the rules.

use super::requests::{create_upload, data, delete, put_part};
use super::rows::Group;
use super::stripes::{cluster, put_coded, register, shard, stage};
use esker_index::command::{
    CommandBody, Condemn, Discard, DiscardStaged, NewStripes, PutPart, SetNodeState, SetStripes, StoredData,
    StripeChange,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{FindStripes, FindUnheld, GetStripes, ListStaged};
use esker_index::records::{ShardRef, StripeRecord};
use esker_types::{BlobId, CHUNK_BYTES, Code, DataId, NodeId, NodeRoles, NodeState, Timestamp, blobs_of};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use std::collections::{BTreeMap, BTreeSet};

/// The length of every upload.
pub(crate) const LENGTH: u64 = 3 * CHUNK_BYTES + 300_000;
const CHUNKS: u32 = 4;
/// So many nodes are active at any time.
const NODES: u64 = 6;
/// Where an upload may go. The last is a part of a multipart upload.
pub(crate) const KEYS: [&str; 4] = ["a", "b", "c", "part"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Staged { stripes: u32, at: Timestamp },
    Used,
    Garbage,
    Condemned,
}

pub(crate) struct History<'a> {
    pub(crate) group: Group,
    /// The refusals so far, without their fields.
    pub(crate) refusals: BTreeSet<String>,
    runner: &'a mut TestRunner,
    states: BTreeMap<DataId, State>,
    stripes: BTreeMap<BlobId, StripeRecord>,
    users: BTreeMap<&'static str, DataId>,
    nodes: Vec<NodeState>,
    /// Every row that a worker may have seen.
    seen: Vec<(BlobId, StripeRecord)>,
    uploads: u64,
    shards: u64,
    reclaimed: BTreeSet<DataId>,
}

impl History<'_> {
    pub(crate) fn new(runner: &mut TestRunner) -> History<'_> {
        let mut group = cluster(NODES);
        group.run(create_upload("part").into()).expect("it begins");
        let (refusals, states, stripes, users, seen, reclaimed) = Default::default();
        let nodes = (0..NODES).map(|_| NodeState::Active).collect();
        History {
            group,
            refusals,
            runner,
            states,
            stripes,
            users,
            nodes,
            seen,
            uploads: 0,
            shards: 0,
            reclaimed,
        }
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        (0..end).new_tree(self.runner).expect("a number").current()
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T>(&mut self, mut all: Vec<T>) -> Option<T> {
        (!all.is_empty()).then(|| all.swap_remove(self.below(all.len())))
    }

    /// Does one random thing, and checks that the index and the model agree.
    pub(crate) fn step(&mut self) {
        self.group.now = self.group.now.plus_millis(5_000);
        match self.below(24) {
            0..=7 => self.upload(),
            8..=13 => self.change(),
            14 => self.delete(),
            15 => self.discard(),
            16 => self.condemn(),
            17 => self.discard_abandoned(),
            18 => self.set_node_state(),
            _ => self.collect(),
        }
        self.compare();
    }

    fn note(&mut self, refusal: &Refusal) {
        self.refusals.insert(format!("{refusal:?}").chars().take_while(char::is_ascii_alphabetic).collect());
    }

    fn run(&mut self, command: impl Into<CommandBody>, applies: bool) {
        let command = command.into();
        let outcome = self.group.run(command.clone());
        assert_eq!(outcome.is_ok(), applies, "{outcome:?} of {command:?}");
        outcome.err().inspect(|refusal| self.note(refusal));
    }

    /// One of the latest uploads, or a new one.
    fn any_upload(&mut self) -> DataId {
        self.uploads += u64::from(self.one_in(4));
        data(self.uploads.saturating_sub(self.below(3) as u64))
    }

    /// Any id that has a row, or an upload that may have none.
    fn any_id(&mut self) -> DataId {
        let known = self.pick(self.states.keys().copied().collect());
        known.filter(|_| self.one_in(2)).unwrap_or_else(|| self.any_upload())
    }

    /// A shard to add to these. Now and then its node has left, or its id has a row.
    fn new_shard(&mut self, others: &[ShardRef]) -> ShardRef {
        let is_careless = self.one_in(12);
        let nodes = (0..=self.nodes.len() as u64).map(NodeId).filter(|node| {
            (is_careless || self.takes_shards(*node)) && others.iter().all(|other| other.node != *node)
        });
        let node = self.pick(nodes.collect()).expect("a free node");
        let used = self.states.keys().filter(|id| id.is_shard() && others.iter().all(|o| o.data != **id));
        let used = self.pick(used.copied().collect()).filter(|_| self.one_in(40));
        self.shards += 1;
        ShardRef { node, data: used.unwrap_or(shard(self.shards)) }
    }

    /// A stripe that shares no id with `old`.
    fn new_stripe(&mut self, chunk: u32, old: &[ShardRef]) -> StripeRecord {
        let code = Code::new(1 + self.below(2), 1 + self.below(2)).expect("a code");
        let mut shards = Vec::new();
        while shards.len() < code.width() {
            let new = self.new_shard(&shards);
            shards.extend(old.iter().all(|old| old.data != new.data).then_some(new));
        }
        let length = (LENGTH - u64::from(chunk) * CHUNK_BYTES).min(CHUNK_BYTES);
        StripeRecord { length, code, digest: [7; 16], shards }
    }

    fn takes_shards(&self, node: NodeId) -> bool {
        let state = self.nodes.get(usize::try_from(node.0).expect("a small number"));
        matches!(state, Some(NodeState::Active | NodeState::Draining))
    }

    fn can_add(&self, shards: &[ShardRef]) -> bool {
        shards.iter().all(|shard| self.takes_shards(shard.node) && !self.states.contains_key(&shard.data))
    }

    fn mark(&mut self, shards: &[ShardRef], state: State) {
        self.states.extend(shards.iter().map(|shard| (shard.data, state)));
    }

    fn give_up(&mut self, id: DataId) {
        if matches!(self.states.get(&id), None | Some(State::Staged { .. })) {
            self.states.insert(id, State::Garbage);
        }
    }

    fn save(&mut self, blob: BlobId, stripe: &StripeRecord) {
        if let Some(old) = self.stripes.insert(blob, stripe.clone()) {
            self.mark(&old.shards, State::Garbage);
        }
        self.mark(&stripe.shards, State::Used);
        self.seen.push((blob, stripe.clone()));
    }

    // erasure 35, 36, 37
    fn upload(&mut self) {
        let data = self.any_upload();
        let state = self.states.get(&data).copied();
        let staged = if let Some(State::Staged { stripes, .. }) = state { stripes } else { 0 };
        // An upload's first command has expired by the time its data is reclaimed.
        let staged_before = staged + u32::from(self.one_in(10) || self.reclaimed.contains(&data));
        let chunks = staged_before.min(CHUNKS)..(staged_before + [0, 1, 1, 2][self.below(4)]).min(CHUNKS);
        let stripes: Vec<_> = chunks.map(|chunk| (chunk, self.new_stripe(chunk, &[]))).collect();
        let shards: Vec<ShardRef> = stripes.iter().flat_map(|(_, stripe)| stripe.shards.clone()).collect();
        let applies = matches!(state, None | Some(State::Staged { .. }))
            && staged_before == staged
            && stripes.iter().all(|&(chunk, _)| !self.stripes.contains_key(&BlobId { data, chunk }))
            && self.can_add(&shards);

        let new = NewStripes { staged_before, stripes: stripes.clone() };
        let key = KEYS[self.below(KEYS.len())];
        let is_last = new.is_empty() || self.one_in(3);
        let command: CommandBody = match (is_last, key) {
            (false, _) => stage(data, LENGTH, new).into(),
            (true, "part") => {
                let stored = Some(StoredData { stripes: new, ..StoredData::complete(data) });
                PutPart { size: LENGTH, data: stored, ..put_part(key, data) }.into()
            }
            (true, _) => put_coded(key, data, LENGTH, new).into(),
        };
        self.run(command, applies);
        if !applies {
            shards
                .iter()
                .map(|shard| shard.data)
                .chain(is_last.then_some(data))
                .for_each(|id| self.give_up(id));
            return;
        }
        stripes.iter().for_each(|&(chunk, ref stripe)| self.save(BlobId { data, chunk }, stripe));
        if is_last {
            self.states.insert(data, State::Used);
            self.states.extend(self.users.insert(key, data).map(|old| (old, State::Garbage)));
        } else {
            let stripes = staged + u32::try_from(stripes.len()).expect("few");
            self.states.insert(data, State::Staged { stripes, at: self.group.now });
        }
    }

    /// Codes a blob, replaces one shard or recodes, by the current row or an older one.
    fn new_change(&mut self) -> StripeChange {
        let rows = match self.below(3) {
            0 => Vec::new(),
            1 => self.seen.clone(),
            _ => self.stripes.clone().into_iter().collect(),
        };
        let Some((blob, seen)) = self.pick(rows) else {
            let blob = BlobId { data: self.any_upload(), chunk: [0, 1, 2, 3][self.below(4)] };
            return StripeChange { blob, seen: None, new: self.new_stripe(blob.chunk, &[]) };
        };
        let mut new = seen.clone();
        if self.one_in(4) {
            new = self.new_stripe(blob.chunk, &seen.shards);
        } else {
            let number = self.below(seen.shards.len());
            new.shards[number] = self.new_shard(&seen.shards);
        }
        StripeChange { blob, seen: Some(seen), new }
    }

    // erasure 13
    fn change(&mut self) {
        let changes: Vec<StripeChange> = (0..=self.below(3)).map(|_| self.new_change()).collect();
        let (mut expected, mut unused) = (Vec::new(), Vec::new());
        for (position, StripeChange { blob, seen, new }) in (0..).zip(&changes) {
            let old = seen.as_ref().map_or(&[][..], |seen| &seen.shards);
            let added: Vec<ShardRef> =
                new.shards.iter().filter(|shard| !old.contains(shard)).copied().collect();
            let is_held = self.states.get(&blob.data).is_some_and(|state| *state != State::Condemned);
            if is_held && self.stripes.get(blob) == seen.as_ref() && self.can_add(&added) {
                self.save(*blob, new);
            } else {
                expected.push(position);
                unused.extend(added);
            }
        }
        unused.iter().for_each(|shard| self.give_up(shard.data));
        let outcome = self.group.run(SetStripes { changes }.into());
        let Ok(Done::StripesSet { refused }) = outcome else { panic!("{outcome:?}") };
        assert_eq!(refused.iter().map(|(position, _)| *position).collect::<Vec<u32>>(), expected);
        refused.iter().for_each(|(_, refusal)| self.note(refusal));
    }

    fn delete(&mut self) {
        let key = KEYS[self.below(KEYS.len() - 1)];
        self.run(delete(key, None), true);
        self.states.extend(self.users.remove(key).map(|data| (data, State::Garbage)));
    }

    fn discard(&mut self) {
        let id = self.any_id();
        self.run(Discard { data: vec![(id, LENGTH)] }, true);
        self.give_up(id);
    }

    fn condemn(&mut self) {
        self.shards += 1;
        let data = vec![self.any_id(), shard(self.shards)];
        let is_held = *self.states.entry(data[0]).or_insert(State::Condemned) != State::Condemned;
        self.states.insert(data[1], State::Condemned);
        let held = if is_held { vec![0] } else { Vec::new() };
        assert_eq!(self.group.run(Condemn { data }.into()), Ok(Done::Condemned { held }));
    }

    fn staged_before(&self, before: Timestamp) -> Vec<DataId> {
        let is_old = |state: &State| matches!(state, State::Staged { at, .. } if *at < before);
        self.states.iter().filter(|(_, state)| is_old(state)).map(|(id, _)| *id).collect()
    }

    // erasure 37
    fn discard_abandoned(&mut self) {
        let before = Timestamp(self.group.now.0.saturating_sub(self.below(200) as u64 * 1_000_000));
        let abandoned = self.staged_before(before);
        assert_eq!(self.group.answer(&ListStaged { before, after: None, limit: 1000 }), abandoned);
        let data = self.states.keys().filter(|id| !id.is_shard()).copied().collect();
        self.run(DiscardStaged { data, before }, true);
        abandoned.into_iter().for_each(|id| self.give_up(id));
    }

    // erasure 38
    fn set_node_state(&mut self) {
        let present = (0..self.nodes.len()).filter(|number| self.nodes[*number] != NodeState::Removed);
        let number = self.pick(present.collect()).expect("a node");
        let (node, was) = (NodeId(number as u64), self.nodes[number]);
        let state =
            [NodeState::Draining, NodeState::Lost, NodeState::Removed, NodeState::Removed][self.below(4)];
        let is_named =
            self.stripes.values().flat_map(|stripe| &stripe.shards).any(|shard| shard.node == node);
        let applies = match state {
            NodeState::Removed => !is_named || was == NodeState::Lost,
            _ => was != NodeState::Lost || state == was,
        };
        self.run(SetNodeState { node, state }, applies);
        if applies {
            self.nodes[number] = state;
            if was == NodeState::Active {
                register(&mut self.group, self.nodes.len() as u64, NodeRoles::ALL);
                self.nodes.push(NodeState::Active);
            }
        }
    }

    // erasure 16
    fn collect(&mut self) {
        let limit = 1 + self.below(12);
        let work = self.group.due(limit);
        let ids: Vec<DataId> = work.iter().flat_map(|work| &work.data).map(|(id, _)| *id).collect();
        let blobs = ids.iter().flat_map(|id| blobs_of(*id, LENGTH)).map(|(blob, _)| blob);
        let coded: Vec<BlobId> = blobs.filter(|blob| self.stripes.contains_key(blob)).collect();
        if !coded.is_empty() && self.one_in(2) {
            let shards: Vec<ShardRef> = coded
                .iter()
                .filter_map(|blob| self.stripes.remove(blob))
                .flat_map(|row| row.shards)
                .collect();
            assert!(self.group.drop_stripes(&work).into_iter().eq(shards.iter().map(|shard| shard.data)));
            self.mark(&shards, State::Garbage);
        } else if let Err(refusal) = self.group.reclaim(&work) {
            assert!(refusal == Refusal::HasStripes && !coded.is_empty(), "{refusal:?}");
            self.note(&refusal);
        } else {
            assert_eq!(coded, []);
            self.states.retain(|id, _| !ids.contains(id));
            self.reclaimed.extend(ids);
        }
    }

    fn compare(&self) {
        let group = &self.group;
        assert!(group.stripes().into_iter().eq(self.stripes.clone()));
        let garbage = self.states.iter().filter(|(_, state)| **state == State::Garbage);
        assert_eq!(group.garbage(), garbage.map(|(id, _)| *id).collect());

        let latest = (self.shards.saturating_sub(20)..=self.shards).map(shard);
        let ids: Vec<DataId> = (0..=self.uploads).map(data).chain(latest).collect();
        let is_unheld = |id: &DataId| matches!(self.states.get(id), None | Some(State::Condemned));
        let unheld: Vec<DataId> = ids.iter().copied().filter(is_unheld).collect();
        assert_eq!(group.answer(&FindUnheld { data: ids.clone() }), unheld);
        let naming = |id: &DataId| {
            let row = self.stripes.iter().find(|(_, row)| row.shards.iter().any(|shard| shard.data == *id));
            row.map(|(blob, row)| (*blob, row.clone()))
        };
        assert_eq!(
            group.answer(&FindStripes { shards: ids.clone() }),
            Vec::from_iter(ids.iter().map(naming))
        );
        let blobs: Vec<BlobId> = ids.iter().map(|&data| BlobId { data, chunk: 1 }).collect();
        let rows: Vec<_> = blobs.iter().map(|blob| self.stripes.get(blob).cloned()).collect();
        assert_eq!(group.answer(&GetStripes { blobs }), rows);
    }
}
