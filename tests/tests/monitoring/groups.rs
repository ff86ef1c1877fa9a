//! A further Raft group in trouble, while group 0 is well.

use crate::alerts::OF_GROUPS;
use crate::disks::put_on;
use crate::syncs::Syncs;
use crate::watched::{PATIENCE, Watched};
use e2e::bucket::Bucket;
use e2e::cluster::Options;
use e2e::http::send;
use e2e::request::Request;
use e2e::sdk;

// scale 6
#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: rules tests these alerts on given series"]
async fn a_further_group_that_is_in_trouble_raises_its_own_alerts() {
    let mut watched = Watched::start(Options::nodes(3), OF_GROUPS).await;
    // With one voter each, three nodes suffice for a group that shares none with group 0.
    let cluster = &watched.cluster;
    cluster.admin(0, &["cluster", "set", "--voters", "1"]).success();
    cluster.await_status(0, "one voter", PATIENCE, |status| {
        if status.voters(0).len() == 1 { Ok(()) } else { Err(status.to_string()) }
    });
    cluster.set_groups(3);
    let (well, groups) = (watched.leader(), cluster.await_groups(0, "the groups are listed", |_| true));
    let apart =
        groups.iter().find(|group| !cluster.voters_of(group).contains(&well)).expect("they are spread");
    let (group, voter) = (apart["group"].to_string(), cluster.voters_of(apart).pop_first().expect("a voter"));
    let bucket = Bucket { client: sdk::patient_client(cluster.node(well)), name: "apart".to_owned() };
    cluster.admin_signed(well, &["groups", "assign", &bucket.name, "--to", &group]).success();
    bucket.client.create_bucket().bucket(&bucket.name).send().await.expect("it is created");

    let (slow, writing) = (Syncs::delay_index(cluster.node(voter)), put_on(&bucket));
    assert_eq!(watched.await_alert("EskerApplyBusy")["group"], group);
    cluster.await_status(well, "a warning", PATIENCE, |status| {
        let warnings = status.value()["warnings"].to_string();
        if warnings.contains(&format!("group {group} spends")) { Ok(()) } else { Err(warnings) }
    });
    drop(writing);
    drop(slow);

    watched.cluster.node_mut(voter).kill9();
    send(watched.cluster.node(well), Request::new("GET", "/apart/key")).expect_status(503);
    assert_eq!(watched.await_alert("EskerGroupUnavailable")["severity"], "critical");
    watched.await_no_alert("EskerNoQuorum");
    watched.cluster.node_mut(voter).start();
    watched.await_no_alert("EskerGroupUnavailable");
}
