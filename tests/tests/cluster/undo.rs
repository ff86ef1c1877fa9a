//! An undo job outlives the node that runs it (undo 14).

use e2e::bucket::{Bucket, State};
use e2e::cluster::Cluster;
use e2e::http::send;
use e2e::program::esker_aws;
use e2e::request::Request;
use e2e::undo::{last_change, objects, send_all};

const KEYS: usize = 400;

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_job_goes_on_when_the_leader_that_runs_it_is_killed() {
    let mut cluster = Cluster::of(3);
    let name = Bucket::create(cluster.node(0), State::Enabled).await.name;
    let empty = last_change(cluster.node(0), &name);
    send_all(cluster.node(0), KEYS, |number| Request::new("PUT", &format!("/{name}/{number}")).body("new"));
    let leader = cluster.leader(0).expect("a leader");
    let start = Request::new("POST", &format!("/{name}?esker-jobs&action=start&to={empty}"));
    send(cluster.node(leader), start).expect_status(200);
    cluster.node_mut(leader).kill9();

    let survivor = cluster.node((leader + 1) % 3);
    let told = esker_aws(survivor, &["undo", "watch", &name, "1"]).success();
    assert!(told.contains(&format!("{KEYS} were deleted")), "{told}");
    assert_eq!(objects(survivor, &name), []);
    assert_eq!(last_change(survivor, &name), empty + 2 * KEYS as u64, "no key was done twice");
}
