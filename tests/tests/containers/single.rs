//! One node in a container.

use super::cluster::lose_data;
use e2e::bucket::{Bucket, State};
use e2e::compose::{Env, PATIENCE, Project};
use e2e::http::send;
use e2e::program::python;
use e2e::request::Request;
use e2e::server::scratch_dir;
use e2e::{bucket, sdk};

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_keeps_everything_when_its_container_is_made_anew() {
    let project = Project::start(&Env::of("single.yml").with("ESKER_APPLY", "/store/store.toml"));
    project.container("esker").await_healthy(PATIENCE);
    let published = project.published("esker");
    send(&published, Request::new("HEAD", "/uploads")).expect_status(200);
    python(&published, "restore.py", &[&bucket::unique_name()]).success();
    let kept = Bucket::create(&published, State::Enabled).await;
    kept.put("key", b"first").await;
    kept.put("key", b"second").await;
    let rows = kept.rows().await;

    project.down();
    project.up();
    project.container("esker").await_healthy(PATIENCE);
    let kept = Bucket { client: sdk::client(&project.published("esker")), ..kept };
    assert_eq!(kept.rows().await, rows);
    assert_eq!(kept.get("key").await.as_deref(), Some(&b"second"[..]));

    let folder = scratch_dir();
    let (archives, others) = (folder.path().join("archives"), folder.path().join("others"));
    project.backup("save", &archives).success();
    project.container("esker").await_healthy(PATIENCE);

    lose_data(&project, "esker");
    project.container("esker").await_line("/state/store says that this server has a store", PATIENCE);
    let logs = project.container("esker").logs();
    assert!(!logs.contains("New store"), "{logs}");

    project.compose_ok(&["down", "--volumes"]);
    assert!(project.backup("save", &others).failure().contains("no nodes"), "there is nothing to save");
    assert!(
        project.backup("restore", &others).failure().contains("is missing"),
        "there is nothing to restore"
    );
    project.backup("restore", &archives).success();
    project.container("esker").await_healthy(PATIENCE);
    let kept = Bucket { client: sdk::client(&project.published("esker")), ..kept };
    assert_eq!(kept.rows().await, rows);
}
