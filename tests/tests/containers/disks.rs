//! A node for each disk, with an erasure code, in Compose.

use e2e::bucket::{Bucket, State};
use e2e::compose::{Env, PATIENCE, Project};
use e2e::program::esker_aws;
use e2e::server::scratch_dir;
use e2e::serves::Serves;
use e2e::wait::eventually;
use e2e::{payload, sdk};
use serde_json::Value;
use std::fs;
use std::path::Path;

const USER: u32 = 65532;
const DISKS: [&str; 4] = ["HOST_DISK_1", "HOST_DISK_2", "HOST_DISK_3", "HOST_DISK_4"];
const INDEX_DISKS: [&str; 3] = ["HOST_INDEX_DISK_1", "HOST_INDEX_DISK_2", "HOST_INDEX_DISK_3"];

/// The settings of a Compose file, with a folder for each of these variables.
fn with_folders(file: &str, root: &Path, names: &[&'static str]) -> Env {
    names.iter().fold(Env::of(file).with("ESKER_ALLOW_SHARED_DEVICE", "true"), |env, name| {
        let disk = root.join(name);
        fs::create_dir(&disk).expect("it is ours");
        std::os::unix::fs::chown(&disk, Some(USER), Some(USER)).expect("these tests are root's");
        env.with(name, &disk.to_string_lossy())
    })
}

/// Stores a large object, and awaits that it has this code.
async fn put_coded(server: &impl Serves, code: &str) -> (Bucket, Vec<u8>) {
    let (bucket, body) = (Bucket::create(server, State::Unversioned).await, payload::bytes(1, 9 << 20));
    let await_status = |what: &str, is_reached: &dyn Fn(&Value) -> bool| {
        let reached = eventually(what, PATIENCE, || {
            let told = esker_aws(server, &["admin", "erasure", "status", "--json"]);
            let status = serde_json::from_str(&told.stdout).map_err(|_| told.stderr)?;
            if is_reached(&status) { Ok(()) } else { Err(format!("{status:#}")) }
        });
        reached.unwrap_or_else(|why| panic!("{why}"));
    };
    bucket.put("large", &body).await;
    await_status("the store has its code", &|status| status["code"] == code);
    // The upload may have come before the code.
    esker_aws(server, &["admin", "erasure", "run"]).success();
    await_status("the object is coded", &|status| {
        status["codes"][0]["code"] == code && status["codes"][0]["bytes"].as_u64() >= Some(8 << 20)
    });
    (bucket, body)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_with_four_disks_codes_a_large_object_and_serves_it_without_the_first() {
    let root = scratch_dir();
    let env = with_folders("disks.yml", root.path(), &DISKS);
    let project = Project::start(&env);
    project.container("esker").await_whole(4);
    let (bucket, body) = put_coded(&project.published("esker"), "2+2").await;

    project.down();
    fs::remove_dir_all(root.path().join("HOST_DISK_1")).expect("it is ours");
    project.up();
    project.container("esker").await_healthy(PATIENCE);
    let bucket = Bucket { client: sdk::client(&project.published("esker")), ..bucket };
    assert!(bucket.get("large").await == Some(body));

    project.down();
    for number in 1..=4 {
        let disk = root.path().join(format!("HOST_DISK_{number}"));
        fs::remove_dir_all(&disk).and_then(|()| fs::create_dir(&disk)).expect("it is ours");
        std::os::unix::fs::chown(&disk, Some(USER), Some(USER)).expect("these tests are root's");
    }
    project.up();
    let refused = eventually("bare mount points are refused", PATIENCE, || {
        let logs = project.container("esker").logs();
        if logs.contains("says that this server has a store") { Ok(()) } else { Err(logs) }
    });
    refused.unwrap_or_else(|why| panic!("{why}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the test above has several disks in a container"]
async fn a_container_adopts_index_disks_and_its_backup_includes_them() {
    let root = scratch_dir();
    let env = with_folders("disks.yml", root.path(), &[&DISKS[..], &INDEX_DISKS].concat());
    let project = Project::start(&env);
    project.container("esker").await_whole(4);
    let (bucket, body) = put_coded(&project.published("esker"), "2+2").await;

    project.compose(&["--file", "index-disks.yml", "up", "-d"]).success();
    project.container("esker").await_whole(7);
    let bucket = Bucket { client: sdk::client(&project.published("esker")), ..bucket };
    assert!(bucket.get("large").await == Some(body));
    let saved = project.backup("save", &root.path().join("archives")).success();
    assert!(saved.contains("esker-data-4.tar") && saved.contains("esker-index-3.tar"), "{saved}");
}
