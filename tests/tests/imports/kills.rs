//! Imports into a cluster whose nodes are killed, and replication out of one. The script asks for each kill.

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::digest::base64;
use e2e::http::metric;
use e2e::payload::bytes;
use e2e::program::script_in;
use e2e::server::scratch_dir;
use e2e::wait::eventually;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

fn node_of_the_job(cluster: &Cluster, kind: &str) -> Result<usize, String> {
    let running = &format!("esker_jobs_running{{kind=\"{kind}\"}}");
    let node = cluster.nodes().iter().position(|node| metric(node, running) > 0);
    node.ok_or_else(|| "no node runs the job".to_owned())
}

fn kill(cluster: &mut Cluster, find: impl Fn(&Cluster) -> Result<usize, String>) -> usize {
    let node =
        eventually("the node is found", PATIENCE, || find(cluster)).unwrap_or_else(|why| panic!("{why}"));
    cluster.node_mut(node).kill9();
    node
}

// import 32, 33
#[test]
fn a_cluster_imports_minios_history_under_writes_and_kills() {
    passes_under_kills("import_history.py", "import-copy");
}

// changes 29, 30
#[test]
fn replication_to_minio_ends_with_equal_objects_after_kills_on_both_sides() {
    passes_under_kills("replication_kills.py", "replication");
}

fn passes_under_kills(script: &str, kind: &str) {
    let ring = format!("first = {}\n", base64(&bytes(1, 32)));
    let mut cluster = Cluster::start(Options::nodes(3).env("ESKER_KEY_RING", &ring));
    let home = scratch_dir();
    let mut command = script_in(home.path(), cluster.node(0), script, &[]);
    let mut script = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Python starts");
    // If this thread panics, the script's input ends, and it stops its MinIO.
    let mut answers = script.stdin.take().expect("piped");
    let requests = BufReader::new(script.stdout.take().expect("piped"));

    let (mut killed, mut is_complete) = (Vec::new(), false);
    for request in requests.lines().map_while(Result::ok) {
        match request.as_str() {
            "kill the job's node" => {
                killed.push(kill(&mut cluster, |cluster| node_of_the_job(cluster, kind)));
            }
            "kill the leader" => killed.push(kill(&mut cluster, |cluster| cluster.leader(0))),
            "start it again" => {
                cluster.node_mut(*killed.last().expect("a node is down")).start();
                cluster.await_ready();
            }
            line => {
                is_complete = line == "ok";
                continue;
            }
        }
        writeln!(answers).expect("the script waits");
    }
    let status = script.wait().expect("it is ours");
    assert!(status.success() && is_complete && killed.len() == 2, "{status}, after killing {killed:?}");
}
