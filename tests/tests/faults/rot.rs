//! Bytes that a disk changed.

use e2e::cluster::{Options, PATIENCE};
use e2e::http::metric;
use e2e::load::KeyRing;
use e2e::payload::Payload;
use e2e::trial::Trial;
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// How many bytes of a replica are changed.
const FLIPS: u64 = 40;

#[test]
#[ignore = "only with --long: the next trial rots shards under load, and damage rots replicas"]
fn changed_bytes_of_a_replica_are_never_read_and_are_repaired() {
    // Unencrypted, or the authentication tags would catch what the checksums of segments miss.
    let mut trial =
        Trial::start_with("three nodes, bytes of one changed", Options::nodes(3), KeyRing::Absent);
    trial.await_writes(600);
    trial.kill(1);
    let flipped = flip(&trial.cluster.node(1).data_dir().join("segments"));
    trial.note(&format!("{flipped} bytes of the segments of one node were changed"));
    trial.revive(1);
    trial.calm(20);
    let mut judged = trial.finish();
    judged.read_all_through(1);
    judged.await_replicated(1);
    judged.read_all_without_each_other(1);
    // A node that scrubs it all again from its start finds nothing.
    judged.cluster.node_mut(1).restart();
    judged.cluster.await_healthy();
    judged.read_all_through(1);
    let lines = judged.cluster.node(1).lines();
    let damaged: Vec<_> = lines.iter().filter(|line| line.contains("does not verify")).collect();
    assert!(damaged.is_empty(), "{damaged:?}");
}

#[test]
fn changed_bytes_of_shards_are_never_read_and_are_rebuilt() {
    let name = "three nodes at 2+1, bytes of one changed";
    let mut trial = Trial::start_coded(name, Options::nodes(3), KeyRing::Absent, "2+1");
    trial.await_writes(200);
    // While it runs, only the checksums of reads can notice. Most of the bytes are those of shards.
    let flipped = flip(&trial.cluster.node(1).data_dir().join("segments"));
    trial.note(&format!("{flipped} bytes of the segments of one node were changed"));
    trial.calm(30);
    // Reads skip some shards, but a node scrubs when it starts.
    trial.kill(1);
    trial.revive(1);
    let address = trial.cluster.node(1).cluster_address();
    trial.cluster.await_status(1, "a round of scrubbing", PATIENCE, |status| {
        let mut nodes = status.value()["nodes"].as_array().into_iter().flatten();
        let has_scrubbed = nodes
            .any(|node| node["address"] == address && node["disk"]["scrub"]["rounds"].as_u64() > Some(0));
        if has_scrubbed { Ok(()) } else { Err(status.to_string()) }
    });
    let cluster = trial.finish().cluster;
    let rebuilt = cluster.nodes().iter().map(|node| metric(node, "esker_erasure_shards_rebuilt_total"));
    assert!(rebuilt.sum::<u64>() > 0);
    // This reads every shard, and would repair what is still damaged.
    let verified = cluster.admin_signed(0, &["erasure", "verify", "--json"]).success();
    assert!(!verified.contains("repaired"), "{verified}");
}

/// Changes bytes where there is data; how many.
pub(crate) fn flip(segments: &Path) -> u64 {
    let mut random = Payload::new(17);
    let mut flipped = 0;
    let files = std::fs::read_dir(segments).expect("the node has segments");
    for path in files.map(|entry| entry.expect("it is there").path()).filter(|path| path.is_file()) {
        // A running node may have compacted it meanwhile.
        let Ok(mut file) = std::fs::OpenOptions::new().read(true).write(true).open(&path) else { continue };
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).expect("it is ours");
        // Behind the last blob lies space that was only reserved.
        let Some(last) = bytes.iter().rposition(|byte| *byte != 0) else { continue };
        for _ in 0..FLIPS {
            let at = random.next_word() % (last as u64 + 1);
            let byte = bytes[usize::try_from(at).expect("it is in the file")];
            file.write_all_at(&[byte ^ 0x20], at).expect("it is ours");
            flipped += 1;
        }
    }
    flipped
}
