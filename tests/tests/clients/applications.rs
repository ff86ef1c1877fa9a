//! The applications of `docs/applications.md`, which only a long run installs. The cases are in `tests/python/applications.py`.

use e2e::program::{AwsCli, script_passes};
use e2e::server::{Options, Server};
use std::process::Command;

fn works(application: &str) {
    let python = std::env::var_os("ESKER_APPLICATIONS_PYTHON");
    let mut script = Command::new(python.expect("ESKER_APPLICATIONS_PYTHON is set; see docs/developing.md"));
    script.args(["-B", concat!(env!("CARGO_MANIFEST_DIR"), "/python/applications.py"), application]);
    let mut server = Server::start_with(Options::default().args(&["--access-log"]));
    assert!(AwsCli::new(&server).other(script, &[]).success().ends_with("ok\n"));
    assert!(server.sigterm_and_wait().success());
    // Applications hide such failures by retries and fallbacks.
    let log = server.logs();
    let has = |status: u16| log.contains(&format!("status=\"{status}\""));
    assert!(has(200) && !has(500) && !has(501), "{log}");
}

#[test]
fn duckdb_writes_and_queries_partitions_without_a_region() {
    works("duckdb");
}

#[test]
fn libcloud_stores_objects_with_its_minio_driver() {
    works("libcloud");
}

#[test]
fn pyiceberg_changes_a_table_and_reads_its_past() {
    works("pyiceberg");
}

#[test]
fn deltalake_loses_no_commit_of_racing_writers() {
    works("deltalake");
}

#[test]
fn dvc_pulls_by_hash_and_by_version() {
    works("dvc");
}

#[test]
fn s3fs_fuse_keeps_renames_and_edits_across_mounts() {
    works("s3fs_fuse");
}

#[test]
fn litestream_restores_a_live_database() {
    works("litestream");
}

#[test]
fn docker_registry_serves_an_image_and_collects_it() {
    works("docker_registry");
}

#[test]
fn vault_signs_people_in_by_their_groups() {
    script_passes(&*Server::shared(), "vault_sso.py", &[]);
}
