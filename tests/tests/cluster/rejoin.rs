//! `--rejoin-as-new` moves a node's files only if they are all that node's own.

use e2e::cluster::{Cluster, Options};
use e2e::program::run;

#[test]
fn rejoining_is_refused_and_moves_nothing_while_a_directory_holds_what_is_not_the_node_s() {
    let mut cluster = Cluster::start(Options::nodes(3).disks(2));
    let status = cluster.status(0).expect("a status");
    let id = status.active(&cluster.node(0).cluster_address()).expect("the node is active").id;
    cluster.stop();
    let (node, other) = (cluster.node(0), cluster.node(1));
    let assert_refused = |why: &str| {
        let refusal = run(&mut node.command(&["server", "--rejoin-as-new", &id])).failure();
        assert!(refusal.contains(why), "{refusal}");
        for path in [node.data_dir().join("wal"), node.disk_dir(1).join("segments")] {
            assert!(path.exists(), "{} was moved", path.display());
        }
    };

    let stranger = node.data_dir().join("notes.txt");
    std::fs::write(&stranger, "not Esker's").expect("it is ours");
    assert_refused("notes.txt is not one of the node's own files");
    std::fs::remove_file(stranger).expect("it is ours");

    std::fs::copy(other.disk_dir(1).join("esker.disk"), node.disk_dir(1).join("esker.disk"))
        .expect("it is ours");
    assert_refused("names another node");
}
