//! Which nodes seem unable to store shards. A full or hanging disk still answers pings. Pure.
//!
//! A failed task does not say which of its targets is to blame, so all get a strike. The culprit is in every such task, and
//! soon has the most. A node that is avoided falls below its share, so balancing tries it again.

use esker_rpc::{StripeOutcome, StripeTask};
use esker_types::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// For each node, the waves of tasks in a row in which it was to get shards, and got none.
#[derive(Clone, Debug, Default)]
pub(super) struct Strikes(BTreeMap<NodeId, u32>);

impl Strikes {
    /// Learns from one wave.
    pub(super) fn note(&mut self, tasks: &[StripeTask], outcomes: &[StripeOutcome]) {
        let (mut failed, mut done) = (BTreeSet::new(), BTreeSet::new());
        for (task, outcome) in tasks.iter().zip(outcomes) {
            let targets = task.replace.iter().map(|number| task.nodes[usize::from(*number)]);
            match outcome {
                StripeOutcome::Done => done.extend(targets),
                StripeOutcome::Failed(_) => failed.extend(targets),
                StripeOutcome::Superseded | StripeOutcome::Unreadable => {}
            }
        }
        for node in failed {
            *self.0.entry(node).or_default() += 1;
        }
        self.0.retain(|node, _| !done.contains(node));
    }

    /// Chooses without as many nodes as possible that have strikes, beginning with those that have the most.
    pub(super) fn avoid<T>(&self, choose: impl Fn(&dyn Fn(NodeId) -> bool) -> Option<T>) -> Option<T> {
        let mut suspects: Vec<(u32, NodeId)> = self.0.iter().map(|(node, count)| (*count, *node)).collect();
        suspects.sort_unstable();
        let (mut choice, mut avoided) = (choose(&|_| true)?, BTreeSet::new());
        for (_, suspect) in suspects.into_iter().rev() {
            if let Some(better) = choose(&|node| node != suspect && !avoided.contains(&node)) {
                choice = better;
                avoided.insert(suspect);
            }
        }
        Some(choice)
    }
}
