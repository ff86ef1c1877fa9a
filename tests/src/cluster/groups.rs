//! Raft groups, through the commands that operators use.

use super::{Cluster, PATIENCE};
use crate::wait::eventually;
use serde_json::Value;
use std::collections::BTreeSet;

impl Cluster {
    /// Asks for so many further groups, and awaits that they take buckets.
    #[track_caller]
    pub fn set_groups(&self, count: usize) {
        self.admin_signed(0, &["cluster", "set", "--groups", &count.to_string()]).success();
        self.await_groups(0, "all groups are open", |groups| {
            groups.iter().filter(|it| it["state"] == "open").count() == count
        });
    }

    /// The positions of a listed group's voters among the nodes, as the first node knows them.
    #[track_caller]
    pub fn voters_of(&self, group: &Value) -> BTreeSet<usize> {
        let status = self.await_status(0, "a status", PATIENCE, |status| Ok(status.nodes()));
        let voters = group["voters"].as_array().expect("a list");
        let votes = |index: &usize| {
            let address = self.node(*index).cluster_address();
            status.iter().any(|node| node.address == address && voters.iter().any(|voter| *voter == node.id))
        };
        (0..self.nodes().len()).filter(votes).collect()
    }

    /// Asks a node for the further groups until `is_reached`, and returns them.
    #[track_caller]
    pub fn await_groups(
        &self,
        index: usize,
        what: &str,
        is_reached: impl Fn(&[Value]) -> bool,
    ) -> Vec<Value> {
        let reached = eventually(what, PATIENCE, || {
            let told = self.admin_signed(index, &["groups", "--json"]);
            let document: Value = serde_json::from_str(&told.stdout).map_err(|_| told.stderr)?;
            let further = &document["groups"].as_array().expect("a list")[1..];
            if is_reached(further) { Ok(further.to_vec()) } else { Err(format!("{document:#}")) }
        });
        reached.unwrap_or_else(|why| panic!("{why}"))
    }
}
