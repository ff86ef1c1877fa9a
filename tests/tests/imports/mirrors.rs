//! A mirror, and a source that serves HTTPS.

use e2e::cluster::{self, Cluster};
use e2e::digest::base64;
use e2e::payload::bytes;
use e2e::program::script_passes;
use e2e::server::{Options, Server};

fn ring(seed: u64, own: &str) -> String {
    format!("{own} = {}\nshared = {}\n", base64(&bytes(seed, 32)), base64(&bytes(seed + 1, 32)))
}

fn source() -> Server {
    Server::start_with(Options::default().https().env("ESKER_KEY_RING", &ring(1, "site-a")))
}

// changes 15, 21, 22, 27
#[test]
fn a_wiped_bucket_comes_back_from_a_locked_snapshot_and_from_an_erasure_coded_mirror_with_other_keys() {
    let options = cluster::Options::nodes(0).node_per_disk(4).env("ESKER_KEY_RING", &ring(3, "site-b"));
    let eager = ["--trusted-proxies", "127.0.0.0/8", "--garbage-grace", "0s", "--upkeep-interval", "1s"];
    let (source, mut mirror) = (source(), Cluster::stopped_alone(options.args(&eager)));
    mirror.node_mut(0).start();
    mirror.await_healthy();
    script_passes(mirror.node(0), "mirror_rehearsal.py", &[&source.endpoint()]);
    assert!(mirror.coded_bytes(0) > 50 << 20);
}

// changes 16, 24, 34
#[test]
fn only_those_with_the_permissions_mirror_a_bucket_or_hand_it_over() {
    let source = source();
    script_passes(&Server::start(), "mirror_access.py", &[&source.endpoint()]);
}
