//! What should happen to one stripe (erasure 1, 20, 21). Pure.

mod rooms;
#[cfg(test)]
mod tests;

use super::findings::Findings;
use super::situation::Situation;
use esker_cluster::planning;
use esker_cluster::stripe::{CheckedStripe, Presence};
use esker_durability::room::Mark;
use esker_durability::stripe::{Balance, Tolerance, Topology};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::transport::NodeAddress;
use esker_rpc::{StripePurpose, StripeTask};
use esker_types::{Code, ErasureMode, NodeId};
use rooms::Rooms;
use std::collections::BTreeMap;

/// Why a stripe should change, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// It lacks shards, and has so many more than it needs to be read.
    Repair { spare: usize },
    /// A host or zone has too many of its shards.
    Breach,
    /// It has shards on nodes that are leaving.
    Drain,
    /// It has shards on nodes that are running out of room.
    Relief,
    /// It has an old code. This comes before balancing, because it places all shards anew.
    Recode,
    /// It has shards on nodes above their share.
    Balance,
    /// Likewise, but they can only go to nodes that will pass others on.
    Relay,
}

/// Which stripes of an old code are recoded now (erasure 20). Each includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Recoding {
    /// Those that hold up a drain, or that lost nodes have left without a spare shard and without a place to rebuild one.
    #[default]
    Urgent,
    /// Those that can't be rebuilt because a lost node was not replaced.
    Damaged,
    /// Every one.
    All,
}

/// The decision for one stripe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// Nothing should be done, or nothing can help.
    Keep,
    /// It should change, but can't until nodes return or have room.
    Blocked,
    /// It should change like this.
    Change(Urgency, StripeTask),
}

/// Plans stripes in one situation.
pub(super) struct Planner<'a> {
    situation: &'a Situation,
    topology: Topology,
    balance: Balance,
    rooms: Rooms<'a>,
    /// The codes in use, with the codes that replace them.
    successors: BTreeMap<Code, Option<Code>>,
    recoding: Recoding,
}

impl<'a> Planner<'a> {
    pub(super) fn new(situation: &'a Situation, recoding: Recoding) -> Planner<'a> {
        let Situation { view, status, .. } = situation;
        let topology = view.stripe_topology(|node| situation.has_failed(node));
        let coded: Vec<(Code, u64)> = status.codes.iter().map(|(code, blobs)| (*code, blobs.bytes)).collect();
        let used = |node| {
            status.nodes.iter().find(|(other, _)| *other == node).map_or(0, |(_, shards)| shards.bytes)
        };
        let balance = Balance::new(&topology, &coded, used, situation.balance_floor_bytes);
        let successors = coded.iter().map(|(code, _)| (*code, planning::successor(view, *code))).collect();
        Planner { situation, topology, balance, rooms: Rooms::new(situation), successors, recoding }
    }

    /// The most urgent change that is possible now. A stripe may need another one afterwards.
    pub(super) fn plan(&self, stripe: &CheckedStripe) -> Plan {
        if stripe.is_lost() {
            // What is left of it must not hold up a drain. Copying a shard needs no others.
            return self.relocate(stripe).map_or(Plan::Keep, |(urgency, task)| Plan::Change(urgency, task));
        }
        if !stripe.is_readable() {
            return Plan::Blocked;
        }
        let change = self.repair(stripe).or_else(|| self.relocate(stripe));
        let for_room = || {
            self.recode(stripe).into_iter().chain(self.relieve(stripe)).min_by_key(|(urgency, _)| *urgency)
        };
        if let Some((urgency, task)) = change.or_else(for_room).or_else(|| self.rebalance(stripe)) {
            return Plan::Change(urgency, task);
        }
        let is_stuck = |number: usize| {
            self.needs_rebuild(stripe, number) || self.situation.is_leaving(stripe.row.shards[number].node)
        };
        let awaits_recoding = self.recoding == Recoding::All && self.new_code(&stripe.row).is_some();
        if awaits_recoding || (0..stripe.shards.len()).any(is_stuck) { Plan::Blocked } else { Plan::Keep }
    }

    /// Whether the operator has paused changes of this kind.
    pub(super) fn is_paused(&self, urgency: Urgency) -> bool {
        urgency >= Urgency::Recode && self.situation.view.erasure().settings.paused
    }

    /// Counts a task that will be carried out, so that the next stripes go to other nodes.
    pub(super) fn book(&mut self, task: &StripeTask) {
        self.rooms.book(task);
        for shard in &task.seen.shards {
            self.balance.remove(shard.node, task.seen.payload_length());
        }
        for node in &task.nodes {
            self.balance.add(*node, task.seen.length.div_ceil(task.code.data() as u64));
        }
    }

    /// The shards that a task has replaced on nodes which can't spare their room for the grace period.
    pub(super) fn to_free(&self, task: &StripeTask) -> Vec<ShardRef> {
        let is_tight =
            |node| self.rooms.during(node).is_some_and(|room| !room.can_take(task.seen.length, Mark::Spare));
        rooms::replaced(task).filter(|shard| is_tight(shard.node)).collect()
    }

    /// The bytes that nodes hold beyond their shares.
    pub(super) fn excess_bytes(&self) -> u64 {
        self.balance.excess()
    }

    /// A node that is merely down is waited for. One that is leaving is not.
    fn needs_rebuild(&self, stripe: &CheckedStripe, number: usize) -> bool {
        match stripe.shards[number] {
            Presence::Intact => false,
            Presence::Missing | Presence::Offline => true,
            Presence::Unknown => self.situation.is_leaving(stripe.row.shards[number].node),
        }
    }

    fn repair(&self, stripe: &CheckedStripe) -> Option<(Urgency, StripeTask)> {
        let mut draft = Draft::new(stripe);
        for number in (0..stripe.shards.len()).filter(|number| self.needs_rebuild(stripe, *number)) {
            let among = |fits: &dyn Fn(NodeId) -> bool| {
                let in_place = Some(draft.nodes[number]).filter(|node| fits(*node));
                let elsewhere = || {
                    let used = |node| self.used_beside(&stripe.row, node).filter(|_| fits(node));
                    self.topology.repairs(stripe.row.code, &draft.others(number), used).pop()
                };
                // On a draining node, a shard is still better than none.
                in_place.filter(|node| !self.situation.is_leaving(*node)).or_else(elsewhere).or(in_place)
            };
            // Data that the next failure would destroy matters more than uploads, and a damaged shard gives its own room back.
            let may_fill = |node| {
                spare(stripe) + draft.replace.len() == 0
                    || node == draft.nodes[number] && stripe.shards[number] == Presence::Missing
            };
            let bytes = stripe.row.payload_length();
            let target = self.situation.strikes.avoid(|is_sound| {
                let above = |mark| among(&|node| is_sound(node) && self.rooms.can_take(node, bytes, mark));
                (Mark::BOTH.into_iter().find_map(above))
                    .or_else(|| {
                        among(&|node| is_sound(node) && may_fill(node) && self.situation.has_room(node))
                    })
                    .or_else(|| {
                        among(&|node| is_sound(node) && may_fill(node) && self.situation.is_writable(node))
                    })
            });
            draft.assign(number, target);
        }
        Some((Urgency::Repair { spare: spare(stripe) }, draft.into_task(StripePurpose::Repair)?))
    }

    /// Moves shards off nodes that are leaving, and out of hosts and zones that have too many.
    fn relocate(&self, stripe: &CheckedStripe) -> Option<(Urgency, StripeTask)> {
        let (code, mut draft) = (stripe.row.code, Draft::new(stripe));
        let is_spread = self.topology.is_spread(code, &draft.nodes);
        let intact = (0..stripe.shards.len()).filter(|number| stripe.shards[*number] == Presence::Intact);
        // Leaving nodes go first, since that may end the breach too.
        let (leaving, staying): (Vec<usize>, Vec<usize>) =
            intact.partition(|number| self.situation.is_leaving(draft.nodes[*number]));
        for number in leaving.into_iter().chain(staying) {
            let node = draft.nodes[number];
            if self.situation.is_leaving(node)
                || !is_spread && self.topology.is_crowded(code, &draft.nodes, node)
            {
                let target = self.new_place(&draft, number, |_| true);
                draft.assign(number, target);
            }
        }
        Some((
            if is_spread { Urgency::Drain } else { Urgency::Breach },
            draft.into_task(StripePurpose::Move)?,
        ))
    }

    /// Moves a shard off the node with the least room that has to yield one, whatever the weights say.
    fn relieve(&self, stripe: &CheckedStripe) -> Option<(Urgency, StripeTask)> {
        let (bytes, mut draft) = (stripe.row.payload_length(), Draft::new(stripe));
        let intact = (0..stripe.shards.len()).filter(|number| stripe.shards[*number] == Presence::Intact);
        let rooms = intact.filter_map(|number| Some((number, self.rooms.after(draft.nodes[number])?)));
        let mut tight: Vec<_> = rooms.filter(|(_, room)| room.is_well_below(Mark::Spare)).collect();
        tight.sort_by_key(|(_, room)| room.free_permille());
        let (number, node) = tight.into_iter().find_map(|(number, from)| {
            let helps = |node| self.rooms.during(node).is_some_and(|to| from.yields_to(to, bytes));
            Some((number, self.new_place(&draft, number, helps)?))
        })?;
        draft.assign(number, Some(node));
        Some((Urgency::Relief, draft.into_task(StripePurpose::Move)?))
    }

    /// A node with room for an intact shard, within the limits for hosts and zones.
    fn new_place(&self, draft: &Draft<'_>, number: usize, suits: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let row = &draft.stripe.row;
        self.situation.strikes.avoid(|is_sound| {
            Mark::BOTH.into_iter().find_map(|mark| {
                let fits = |node| {
                    is_sound(node) && suits(node) && self.rooms.can_take(node, row.payload_length(), mark)
                };
                let used = |node| self.used_beside(row, node).filter(|_| fits(node));
                self.topology.replacements(row.code, &draft.others(number), used).pop()
            })
        })
    }

    fn recode(&self, stripe: &CheckedStripe) -> Option<(Urgency, StripeTask)> {
        let row = &stripe.row;
        let code = self.new_code(row)?;
        let nodes = || row.shards.iter().map(|shard| shard.node);
        let is_too_wide = || self.topology.shares(row.code).is_err();
        // An operator gives a node up to replace it. Rebuilding its shard then writes far less, and needs no more space.
        let may_wait = self.recoding == Recoding::Urgent && spare(stripe) > 0;
        let is_abandoned = !may_wait && nodes().any(|node| self.situation.is_gone(node));
        // Workers never pause a repair or a move, and apply the rate of moves to them.
        let (urgency, purpose) = if is_abandoned && is_too_wide() {
            (Urgency::Repair { spare: spare(stripe) }, StripePurpose::Repair)
        } else if nodes().any(|node| self.situation.is_draining(node)) && is_too_wide() {
            (Urgency::Drain, StripePurpose::Move)
        } else if self.recoding == Recoding::All {
            (Urgency::Recode, StripePurpose::Recode)
        } else {
            return None;
        };
        let bytes = row.length.div_ceil(code.data() as u64);
        // A code that takes more space is not worth the room that rebuilds need, unless an operator has chosen it.
        let is_optional =
            urgency == Urgency::Recode && self.situation.view.erasure().settings.mode == ErasureMode::Auto;
        let marks: &[Mark] = if is_optional { &[Mark::Spare] } else { &Mark::BOTH };
        let mut nodes = self.situation.strikes.avoid(|is_sound| {
            marks.iter().find_map(|mark| {
                self.topology.choose(code, |node| {
                    let freed = if holds(row, node) { row.payload_length() } else { 0 };
                    let gains = freed >= bytes
                        && self.situation.is_writable(node)
                        && self.rooms.during(node).is_some_and(|room| room.free_bytes >= bytes);
                    let fits = is_sound(node) && (gains || self.rooms.can_take(node, bytes, *mark));
                    fits.then(|| self.balance.used(node).saturating_sub(freed))
                })
            })
        })?;
        // Reads go to the data shards, which come first. The emptiest nodes should not get them all.
        nodes.rotate_left(usize::from(row.digest[0]) % code.width());
        let replace = (0..=u8::MAX).take(code.width()).collect();
        let task = StripeTask { blob: stripe.blob, seen: row.clone(), code, nodes, replace, purpose };
        Some((urgency, task))
    }

    fn rebalance(&self, stripe: &CheckedStripe) -> Option<(Urgency, StripeTask)> {
        if stripe.shards.iter().any(|shard| *shard != Presence::Intact) {
            return None;
        }
        let (row, mut draft) = (&stripe.row, Draft::new(stripe));
        let has_room = |node| self.rooms.can_take(node, row.payload_length(), Mark::Spare);
        // This ends: a node that gets a shard is below its share, and so gives none away.
        while let Some((number, node)) =
            self.balance.direct_move(row.code, &draft.nodes, row.payload_length(), has_room)
        {
            draft.assign(number, Some(node));
        }
        if !draft.replace.is_empty() {
            return Some((Urgency::Balance, draft.into_task(StripePurpose::Move)?));
        }
        let (number, node) =
            self.balance.relay_move(row.code, &draft.nodes, row.payload_length(), has_room)?;
        draft.assign(number, Some(node));
        Some((Urgency::Relay, draft.into_task(StripePurpose::Move)?))
    }

    /// The code that a stripe should have instead of its own.
    fn new_code(&self, row: &StripeRecord) -> Option<Code> {
        let successor = (*self.successors.get(&row.code)?)?;
        successor.for_length(row.length).filter(|code| *code != row.code)
    }

    /// The bytes on a node, unless it has a shard of this stripe.
    fn used_beside(&self, row: &StripeRecord, node: NodeId) -> Option<u64> {
        (!holds(row, node)).then(|| self.balance.used(node))
    }

    /// What the report says about a stripe.
    pub(super) fn assess(&self, stripe: &CheckedStripe) -> Findings {
        let (row, intact) = (&stripe.row, stripe.intact_nodes());
        if stripe.is_lost() {
            return self.assess_lost(row);
        }
        let nodes: Vec<NodeId> = row.shards.iter().map(|shard| shard.node).collect();
        let stranded_shards = nodes.iter().filter(|node| self.situation.is_leaving(**node)).count() as u64;
        let (is_damaged, is_misplaced) =
            (intact.len() < nodes.len(), !self.topology.is_spread(row.code, &nodes));
        let moved =
            if is_misplaced { self.relocate(stripe).map_or(0, |(_, task)| task.replace.len()) } else { 0 };
        let needs_one_server = self.most_on_one_server(&intact) > spare(stripe) || !stripe.is_readable();
        let will_improve = is_damaged || moved > 0;
        Findings {
            damaged: is_damaged.into(),
            without_spare: (spare(stripe) == 0).into(),
            unavailable: (!stripe.is_readable()).into(),
            misplaced: is_misplaced.into(),
            to_move_bytes: stranded_shards.max(moved as u64) * row.payload_length(),
            to_recode_bytes: self.new_code(row).map_or(0, |_| row.length),
            restart_blockers: (needs_one_server && will_improve).into(),
            on_one_server: (needs_one_server && !will_improve).into(),
            tolerance: self.topology.tolerance(row.code, &intact).or(Some(Tolerance { nodes: 0, hosts: 0 })),
            stripes: 1,
            stranded_shards,
            ..Findings::default()
        }
    }

    /// What the report says about a stripe that can't be rebuilt.
    pub(super) fn assess_lost(&self, row: &StripeRecord) -> Findings {
        let nodes = || row.shards.iter().map(|shard| shard.node);
        Findings {
            stripes: 1,
            damaged: 1,
            unreadable: 1,
            stranded_shards: nodes().filter(|node| self.situation.is_leaving(*node)).count() as u64,
            abandoned_shards: nodes().filter(|node| self.situation.is_gone(*node)).count() as u64,
            stuck_shards: nodes().filter(|node| self.situation.is_draining(*node)).count() as u64,
            ..Findings::default()
        }
    }

    /// What the report says about a stripe once a task is done.
    pub(super) fn assess_after(&self, stripe: &CheckedStripe, task: &StripeTask) -> Findings {
        self.assess(&changed(stripe, task))
    }

    /// The most of these nodes that one process has, and that its restart takes away (erasure 30).
    fn most_on_one_server(&self, nodes: &[NodeId]) -> usize {
        let records = nodes.iter().filter_map(|node| self.situation.view.node(*node));
        let mut servers: Vec<_> =
            records.map(|record| NodeAddress::parse(&record.info.address).process()).collect();
        servers.sort_unstable();
        servers.chunk_by(|a, b| a == b).map(<[_]>::len).max().unwrap_or(0)
    }
}

/// A change of some of a stripe's shards. They are placed one at a time, so that those which find no place still count
/// against the limits where they are.
struct Draft<'a> {
    stripe: &'a CheckedStripe,
    nodes: Vec<NodeId>,
    replace: Vec<u8>,
}

impl<'a> Draft<'a> {
    fn new(stripe: &'a CheckedStripe) -> Draft<'a> {
        Draft {
            stripe,
            nodes: stripe.row.shards.iter().map(|shard| shard.node).collect(),
            replace: Vec::new(),
        }
    }

    fn others(&self, number: usize) -> Vec<NodeId> {
        [&self.nodes[..number], &self.nodes[number + 1..]].concat()
    }

    fn assign(&mut self, number: usize, target: Option<NodeId>) {
        if let Some(node) = target {
            self.nodes[number] = node;
            self.replace.push(u8::try_from(number).expect("a stripe has at most 16 shards"));
        }
    }

    /// None if nothing changes.
    fn into_task(self, purpose: StripePurpose) -> Option<StripeTask> {
        let Draft { stripe: CheckedStripe { blob, row, .. }, nodes, mut replace } = self;
        replace.sort_unstable();
        (!replace.is_empty()).then(|| StripeTask {
            blob: *blob,
            seen: row.clone(),
            code: row.code,
            nodes,
            replace,
            purpose,
        })
    }
}

fn holds(row: &StripeRecord, node: NodeId) -> bool {
    row.shards.iter().any(|shard| shard.node == node)
}

/// How many more intact shards a stripe has than it needs.
fn spare(stripe: &CheckedStripe) -> usize {
    stripe.intact_nodes().len().saturating_sub(stripe.row.code.data())
}

/// A stripe after a task, but with old ids for its shards: only the worker knows the new ones.
fn changed(stripe: &CheckedStripe, task: &StripeTask) -> CheckedStripe {
    let mut after = stripe.clone();
    after.row.code = task.code;
    after.row.shards.resize(task.nodes.len(), stripe.row.shards[0]);
    after.shards.resize(task.nodes.len(), Presence::Intact);
    for number in task.replace.iter().map(|number| usize::from(*number)) {
        after.row.shards[number].node = task.nodes[number];
        after.shards[number] = Presence::Intact;
    }
    after
}
