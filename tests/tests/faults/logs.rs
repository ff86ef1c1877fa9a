//! Logs whose end a crash tore, and logs that rotted.

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::http::send;
use e2e::index_files::{corrupt_table, rotate_journal};
use e2e::load::KeyRing;
use e2e::payload;
use e2e::report::by_length;
use e2e::request::Request;
use e2e::trial::Trial;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// The file that the log of a node ends in.
fn log(cluster: &Cluster, index: usize) -> PathBuf {
    let folder = cluster.node(index).data_dir().join("wal");
    let files = std::fs::read_dir(folder).expect("the node has a log");
    let files = files.map(|entry| entry.expect("it is there").path());
    files.filter(|path| path.extension().is_some_and(|kind| kind == "wal")).max().expect("it has a file")
}

/// Where the zeros behind the last record begin.
fn end(path: &PathBuf) -> u64 {
    let bytes = std::fs::read(path).expect("it is ours");
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last as u64 + 1)
}

#[test]
#[ignore = "only with --long: the crash tests of esker-wal tear records, and damage cuts logs short"]
fn a_record_that_a_crash_tore_is_cut_off_and_nothing_else_is() {
    let mut trial = Trial::start("three nodes, logs torn", Options::nodes(3));
    let rounds = by_length(2_u64, 12);
    for round in 0..rounds {
        let victim = usize::try_from(round % 3).expect("below 3");
        trial.kill(victim);
        let path = log(&trial.cluster, victim);
        let file = std::fs::OpenOptions::new().write(true).open(&path).expect("it is ours");
        // What a power cut leaves of a write that was under way.
        let torn = payload::bytes(round, usize::try_from(1 + round * 97 % 700).expect("a few"));
        file.write_all_at(&torn, end(&path)).expect("it is ours");
        trial.revive(victim);
        trial.calm(10);
    }
    trial.note(&format!("a torn record at the end of a log, {rounds} times"));
    trial.finish();
}

/// Changes one bit of a file.
fn rot(path: &Path, at: u64) {
    let file = std::fs::OpenOptions::new().read(true).write(true).open(path).expect("it is ours");
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).expect("it is not that short");
    file.write_all_at(&[byte[0] ^ 1], at).expect("it is ours");
}

#[test]
fn a_node_gets_a_rotten_index_and_a_rotten_log_from_the_others() {
    let mut trial = Trial::start("three nodes, an index and a log rotten", Options::nodes(3));
    trial.await_writes(200);
    trial.expect_down(2);
    // What it leaves is synced.
    assert!(trial.cluster.node_mut(2).stop().success());
    rot(&trial.cluster.node(2).data_dir().join("kv/0.jnl"), 200);
    trial.revive(2);
    trial.cluster.node(2).await_line("the index is whole again", PATIENCE);
    trial.calm(10);

    trial.kill(2);
    let path = log(&trial.cluster, 2);
    let bytes = std::fs::read(&path).expect("it is ours");
    let middle = end(&path) / 2;
    // What lies between two records is zeros, and says nothing.
    let record = (0_u64..).zip(&bytes).skip_while(|(at, byte)| *at < middle || **byte == 0).nth(40);
    rot(&path, record.expect("it is no end").0);
    trial.revive(2);
    trial.cluster.node(2).await_line("the log is whole again", PATIENCE);
    trial.calm(10);
    trial.finish().await_replicated(2);
}

#[test]
#[ignore = "only with --long: cluster::corrupt_index has this fault, and the trial above rots an index"]
fn a_node_rebuilds_a_corrupt_table_under_load() {
    // Unencrypted, so that the marker can be found in a table.
    let mut trial =
        Trial::start_with("three nodes, a table of an index corrupt", Options::nodes(3), KeyRing::Absent);
    let marker = payload::bytes(5, 4096);
    send(trial.cluster.node(0), Request::new("PUT", "/marked")).expect_status(200);
    send(trial.cluster.node(0), Request::new("PUT", "/marked/row").body(marker.clone())).expect_status(200);
    // A read makes the node apply the row.
    send(trial.cluster.node(2), Request::new("GET", "/marked/row")).expect_status(200);
    trial.await_writes(200);
    let data = trial.cluster.node(2).data_dir().to_owned();
    let stop = |trial: &mut Trial| {
        trial.expect_down(2);
        assert!(trial.cluster.node_mut(2).stop().success());
    };
    stop(&mut trial);
    let await_flush = rotate_journal(&data);
    trial.revive(2);
    await_flush();
    stop(&mut trial);
    corrupt_table(&data, &marker[..32]);
    // The node finds the corruption only after its start, and then restarts itself.
    trial.cluster.node_mut(2).start();
    trial.cluster.node(2).await_line("the index is whole again", PATIENCE);
    trial.cluster.node(2).await_ready(PATIENCE);
    trial.expect_up(2);
    trial.calm(10);
    let judged = trial.finish();
    judged.read_all_through(2);
    assert!(send(judged.cluster.node(2), Request::new("GET", "/marked/row")).body == marker);
}
