//! A cluster moves to the certificates of an authority, node by node.

use e2e::cluster::Cluster;
use e2e::program::run;
use e2e::server::scratch_dir;
use e2e::trial::make_bucket;
use std::path::Path;
use std::process::Command;

const BUCKET: &str = "served";
const SIGNED: &str = "-CA authority.pem -CAkey authority.key -addext basicConstraints=CA:FALSE";

/// Makes a certificate, and returns the flags that use it.
fn issue(directory: &Path, name: &str, more: &str) -> [String; 3] {
    let words = format!(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem {more}"
    );
    run(Command::new("openssl").args(words.split_whitespace()).current_dir(directory)).success();
    [("cert", name, "pem"), ("key", name, "key"), ("ca", "authority", "pem")]
        .map(|(flag, name, kind)| format!("--cluster-tls-{flag}={}/{name}.{kind}", directory.display()))
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_move_to_certificates_and_then_the_secret_alone_is_not_enough() {
    // Of two nodes, every write needs both.
    let (mut cluster, directory) = (Cluster::of(2), scratch_dir());
    make_bucket(cluster.node(0).s3(), BUCKET);
    issue(directory.path(), "authority", "");
    for index in 0..2 {
        let host = cluster.node(index).s3().ip().to_string();
        let flags = issue(directory.path(), &host, &format!("{SIGNED} -addext subjectAltName=IP:{host}"));
        cluster.node_mut(index).add_args(&flags);
    }
    // The unit tests pair all modes, so each node may skip one.
    for (index, mode) in [(0, "accept"), (1, "use"), (0, "require")] {
        cluster.node_mut(index).set_env("ESKER_CLUSTER_TLS_MODE", mode);
        cluster.node_mut(index).restart();
        cluster.await_ready();
        cluster.await_served(BUCKET).await;
    }
    let status = |[cert, key, ca]: [String; 3]| cluster.admin(0, &["status", "--json", &cert, &key, &ca]);
    let operator = status(issue(directory.path(), "operator", SIGNED));
    assert!(operator.stdout.contains(&cluster.node(1).cluster_address()), "{operator:?}");
    let stranger = status(issue(directory.path(), "stranger", "")).failure();
    assert!(stranger.contains("would refuse it"), "{stranger}");
    let without = cluster.admin(0, &["status"]).failure();
    assert!(without.contains("certificates"), "{without}");
}
