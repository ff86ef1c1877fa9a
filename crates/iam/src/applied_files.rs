//! Which files `esker server --apply` has applied, and which start is applying one now.
//!
//! The row is among the identities, so that a change of users or keys commits only while its start still has the claim.

use crate::rows::{Format, Row, RowName};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const FILES_MAX: usize = 256;
/// One node that goes back to an earlier file is enough, so a large cluster need not list all.
const NODES_MAX: usize = 128;

/// Tells one start of a node from all others. As an extension of a local request, it makes the request depend on its claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartId(pub u64);

/// A node that starts with a file.
#[derive(Clone, Debug)]
pub struct FileStart {
    /// A random number.
    pub id: StartId,
    /// The node's cluster address; empty for a node on its own.
    pub node: String,
    /// Whether it is the node's first start, so that an earlier node may have had its address.
    pub is_first: bool,
    /// The file's fingerprint.
    pub file: String,
    /// If the start had to postpone its file: the [newest](AppliedFiles::newest) then. It can't tell whether a later one is older.
    pub postponed_at: Option<String>,
}

/// The right to apply a file. It has no expiry, since clocks differ: whoever sees it unchanged for long enough takes over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileClaim {
    start: StartId,
    /// The holder's cluster address.
    pub node: String,
    renewals: u64,
}

/// What a start does with its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileStep {
    /// Nothing: it was the last to be applied.
    Unchanged,
    /// Nothing: another has followed it, which this node has not got yet.
    Outdated,
    /// It asks again later.
    Wait(FileClaim),
    /// It has the claim.
    Apply,
}

/// The row, from format level 6 on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppliedFiles {
    version: Format,
    /// The files that were begun, up to the last that was finished; oldest first.
    settled: Vec<String>,
    /// Those that were begun since.
    unfinished: Vec<String>,
    /// The nodes that have started with the newest of all these.
    nodes: BTreeSet<String>,
    claim: Option<FileClaim>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
    /// Counts the claims so far. An attempt that fails may have changed the store, and would otherwise leave the row as it was.
    #[serde(default)]
    attempts: u64,
}

impl AppliedFiles {
    /// The file that was begun last; empty if there is none.
    pub fn newest(&self) -> &str {
        self.unfinished.last().or(self.settled.last()).map_or("", String::as_str)
    }

    /// Whether any file was ever finished.
    pub fn has_finished_any(&self) -> bool {
        !self.settled.is_empty()
    }

    /// Whether a file was begun, and may still change the store.
    fn has_unfinished(&self) -> bool {
        !self.unfinished.is_empty()
    }

    /// For comparing rows, where it does not matter how often a claim was renewed.
    #[must_use]
    pub fn without_renewals(self) -> AppliedFiles {
        AppliedFiles { claim: self.claim.map(|claim| FileClaim { renewals: 0, ..claim }), ..self }
    }

    /// Whether something of the last finished file was left out, or may have been changed by an abandoned one.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// Decides a start's next step, which counts once the row is committed. `stalled` is a claim that it has waited out.
    pub fn begin(&mut self, start: &FileStart, stalled: Option<&FileClaim>) -> FileStep {
        let is_newest = self.newest() == start.file;
        if is_newest && self.unfinished.is_empty() {
            if self.nodes.len() < NODES_MAX {
                self.nodes.insert(start.node.clone());
            }
            return FileStep::Unchanged;
        }
        // Only a node that has had the newest file can show that somebody went back on purpose.
        let goes_back = self.nodes.contains(&start.node) && !start.is_first;
        let is_overtaken = start.postponed_at.as_ref().is_some_and(|then| then != self.newest());
        if !is_newest && (is_overtaken || (!goes_back && self.settled.contains(&start.file))) {
            self.nodes.remove(&start.node);
            return FileStep::Outdated;
        }
        if let Some(claim) = self.claim.as_ref().filter(|it| it.node != start.node && Some(*it) != stalled) {
            return FileStep::Wait(claim.clone());
        }
        if !is_newest {
            append(&mut self.unfinished, start.file.clone());
            self.nodes.clear();
        }
        if self.nodes.len() < NODES_MAX {
            self.nodes.insert(start.node.clone());
        }
        // Applying it again would revert all that was changed by hand, only because another file has failed.
        if self.settled.last() == Some(&start.file) {
            self.settle(true);
            return FileStep::Unchanged;
        }
        let renewals = self.claim.as_ref().map_or(0, |claim| claim.renewals.wrapping_add(1));
        self.claim = Some(FileClaim { start: start.id, node: start.node.clone(), renewals });
        self.attempts = self.attempts.wrapping_add(1);
        FileStep::Apply
    }

    /// Whether this start has the claim.
    pub fn is_claimed_by(&self, start: StartId) -> bool {
        self.claim.as_ref().is_some_and(|claim| claim.start == start)
    }

    /// Shows that the start is still at work. False if it has lost the claim.
    pub fn renew(&mut self, start: StartId) -> bool {
        let own = self.claim.as_mut().filter(|claim| claim.start == start);
        own.map(|claim| claim.renewals = claim.renewals.wrapping_add(1)).is_some()
    }

    /// Leaves the file unfinished. False if the start has lost the claim.
    pub fn release(&mut self, start: StartId) -> bool {
        self.claim.take_if(|claim| claim.start == start).is_some()
    }

    /// Records that the file is applied. False if the start has lost the claim.
    pub fn finish(&mut self, start: StartId, is_partial: bool) -> bool {
        self.is_claimed_by(start).then(|| self.settle(is_partial)).is_some()
    }

    /// Records that the store matched this file while the row was as `compared`. False if another file may have changed it since.
    pub fn confirm(&mut self, file: &str, compared: &AppliedFiles) -> bool {
        if self.has_unfinished() || self != compared {
            return false;
        }
        self.is_partial &= self.settled.last().is_none_or(|last| last != file);
        true
    }

    fn settle(&mut self, is_partial: bool) {
        self.unfinished.drain(..).for_each(|file| append(&mut self.settled, file));
        (self.claim, self.is_partial) = (None, is_partial);
    }

    /// The change that stores it.
    pub fn row(&self) -> (String, Option<Bytes>) {
        (RowName::AppliedFiles.to_string(), Some(Row::AppliedFiles(self.clone()).encode()))
    }
}

fn append(files: &mut Vec<String>, file: String) {
    files.retain(|known| *known != file);
    files.push(file);
    files.drain(..files.len().saturating_sub(FILES_MAX));
}
