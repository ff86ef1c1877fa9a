//! Erasure coding in a trial, and the evidence that it took part.

use crate::cluster::{Cluster, Node, PATIENCE};
use crate::http::metric;
use crate::wait::eventually;

/// Counters that must have moved on some node, with what they count.
const COUNTERS: [(&str, &str); 3] = [
    ("esker_erasure_arrival_coded_bytes_total", "bytes coded on arrival"),
    ("esker_erasure_coded_blobs_total", "blobs coded in the background"),
    ("esker_erasure_replicas_deleted_total", "replicas deleted"),
];

pub(super) struct Coding {
    /// By [`COUNTERS`], of the processes that were killed.
    ended: [u64; 3],
}

impl Coding {
    /// Turns coding on, for new uploads and for the replicas that are there.
    #[track_caller]
    pub(super) fn start(cluster: &Cluster, mode: &str) -> Coding {
        let set = ["cluster", "set", "--erasure", mode, "--accept-single-parity", "--erasure-after", "1s"];
        cluster.admin_signed(0, &set).success();
        let coding = Coding { ended: [0; 3] };
        // So that the first fault finds data that only its shards have.
        let begun = eventually("coding begins", PATIENCE, || coding.evidence(cluster.nodes()));
        begun.unwrap_or_else(|why| panic!("{why}"));
        coding
    }

    /// Keeps the counts of a process that is about to end.
    pub(super) fn remember(&mut self, node: &Node) {
        for (ended, (name, _)) in self.ended.iter_mut().zip(COUNTERS) {
            *ended += metric(node, name);
        }
    }

    /// Has all remaining replicas coded and deleted, so that the verdict reads shards, and awaits that no stripe lacks one.
    /// Returns a summary.
    #[track_caller]
    pub(super) fn finish(&self, cluster: &Cluster, up: &[usize]) -> String {
        cluster.run_erasure(up[0]);
        let status = cluster.await_erasure(up[0], "whole stripes", |status| {
            status["walk"]["damaged"] == 0 && status["walk"]["stripes"].as_u64() > Some(0)
        });
        assert!(status["walk"]["unreadable"] == 0 && status["backlog"]["disputed_blobs"] == 0, "{status:#}");
        let evidence = self.evidence(up.iter().map(|index| cluster.node(*index)));
        format!(
            "{} whole stripes; {}",
            status["walk"]["stripes"],
            evidence.unwrap_or_else(|why| panic!("{why}"))
        )
    }

    fn evidence<'a>(&self, running: impl IntoIterator<Item = &'a Node>) -> Result<String, String> {
        let running: Vec<&Node> = running.into_iter().collect();
        let counts = COUNTERS.into_iter().zip(self.ended).map(|((name, what), ended)| {
            match ended + running.iter().map(|node| metric(*node, name)).sum::<u64>() {
                0 => Err(format!("no {what}")),
                count => Ok(format!("{count} {what}")),
            }
        });
        Ok(counts.collect::<Result<Vec<_>, _>>()?.join(", "))
    }
}
