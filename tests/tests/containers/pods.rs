//! The pods of the Helm chart, as containers.

use e2e::bucket::unique_name;
use e2e::compose::{PATIENCE, Traffic};
use e2e::kubernetes::{Keys, Release};
use e2e::program::python;
use e2e::report::note;
use e2e::server::binary;
use e2e::serves::Serves as _;
use e2e::wait::eventually;
use std::time::Instant;

#[tokio::test(flavor = "multi_thread")]
async fn the_default_values_give_a_node_with_keys_of_its_own_that_serves_the_first_steps() {
    let begun = Instant::now();
    let mut release = Release::install(Keys::Missing, &[]).await;
    let adopted = release.orphan_record();
    assert_eq!(adopted["metadata"]["ownerReferences"][0]["kind"], "StatefulSet");
    assert_eq!(adopted["data"]["exists"], "true");
    let secret = release.secret();
    let lengths = ["cluster-secret", "root-access-key", "root-secret-key"].map(|key| secret[key].len());
    assert_eq!(lengths, [64, 20, 40]);
    let said = release.test().unwrap_or_else(|why| panic!("{why}"));
    assert!(said.contains("restored an object"), "{said}");
    let esker = binary();
    let args: [&str; 3] =
        [&secret["root-access-key"], &secret["root-secret-key"], esker.to_str().expect("UTF-8")];
    python(&release, "readme.py", &args).success();
    let took = begun.elapsed();
    assert!(took.as_secs() < 180, "from the installation to a restored object took {took:?}");

    release.lose_volumes();
    let waits = eventually("an empty volume is no new store", PATIENCE, || {
        let logs = release.pod(0).logs();
        if logs.contains("forbid_new_store is set") { Ok(()) } else { Err(logs) }
    });
    waits.unwrap_or_else(|why| panic!("{why}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: upgrades::rolling and faults::growth do this without containers"]
async fn three_nodes_are_upgraded_one_by_one_and_a_fourth_comes_and_goes() {
    let begun = Instant::now();
    let mut release = Release::install(Keys::Given, &["nodes=3"]).await;
    release.await_whole();
    let installed = begun.elapsed().as_secs_f64();
    python(&release, "restore.py", &[&unique_name()]).success();

    let traffic = Traffic::start(&release);
    release.crash(1);
    release.await_whole();
    let begun = Instant::now();
    release.upgrade(&["nodes=3", "settings.access_log=on"]).unwrap_or_else(|why| panic!("{why}"));
    release.await_whole();
    let upgraded = begun.elapsed().as_secs_f64();
    let noticed = traffic.finish().expect_no_failure();
    note(&format!(
        "pods: three nodes are whole in {installed:.1} s, and upgraded in {upgraded:.1} s: {noticed}"
    ));

    let refused = release.upgrade(&[]).expect_err("the number of nodes was forgotten");
    assert!(refused.contains("shrinkTo=1"), "{refused}");
    let refused = release.upgrade(&["nodes=1", "shrinkTo=1"]).expect_err("three replicas need three nodes");
    assert!(refused.contains("nowhere to go"), "{refused}");
    release.await_whole();

    let begun = Instant::now();
    let ids = |release: &Release| -> Vec<String> { (0..3).map(|pod| release.pod(pod).id.clone()).collect() };
    let before = ids(&release);
    release.upgrade(&["nodes=4", "settings.access_log=on"]).unwrap_or_else(|why| panic!("{why}"));
    release.await_whole();
    let grown = begun.elapsed().as_secs_f64();
    let refused =
        release.roll_back(&["nodes=3", "shrinkTo=3", "settings.access_log=on"]).expect_err("it drops a node");
    assert!(refused.contains("shrinkTo=3"), "{refused}");
    let begun = Instant::now();
    release
        .upgrade(&["nodes=3", "shrinkTo=3", "settings.access_log=on"])
        .unwrap_or_else(|why| panic!("{why}"));
    release.await_whole();
    let shrunk = begun.elapsed().as_secs_f64();
    assert_eq!(ids(&release), before, "nobody was started anew for it");
    assert!(release.test().is_ok());
    note(&format!(
        "pods: {} grew to four nodes in {grown:.1} s and shrank in {shrunk:.1} s",
        release.endpoint()
    ));
}
