//! The Helm chart under real Kubernetes. Each trial of `tests/python/kubernetes_trials.py` gets a cluster of its own.

use e2e::program::{run, venv_program};
use e2e::released::RELEASES;
use e2e::report::note;
use e2e::server::{binary, scratch_dir};
use std::path::Path;
use std::process::Command;

#[track_caller]
fn trial(args: &[&str]) {
    let (python, folder) = (venv_program("python"), scratch_dir());
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("python");
    let mut command = Command::new(&python);
    command.arg("-B").arg(scripts.join("kubernetes_cluster.py")).env("TMPDIR", folder.path());
    command.arg(&python).arg("-B").arg(scripts.join("kubernetes_trials.py")).args(args);
    let printed = run(&mut command).success();
    let steps = printed.strip_suffix("ok\n").expect("the trial ran to its end");
    steps.lines().for_each(|step| note(&format!("Kubernetes: {step}")));
}

fn absolute(program: &Path) -> String {
    program.canonicalize().expect("it exists").display().to_string()
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn one_node_keeps_its_keys_and_data_and_an_empty_volume_is_no_new_store() {
    trial(&["single", &absolute(&binary())]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn the_last_release_is_upgraded_and_loses_pods_under_load() {
    let [.., last] = RELEASES;
    trial(&["upgrade", last.commit, &absolute(&last.binary().expect("a long run has it"))]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn a_cluster_grows_and_shrinks_under_load_but_never_by_mistake() {
    trial(&["resize"]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn volumes_of_pods_are_replaced_added_and_removed_under_load() {
    trial(&["disks"]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn pods_apply_a_declaration_and_a_mistake_in_it_stops_none() {
    trial(&["declaration"]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn the_secret_of_a_cluster_changes_under_load() {
    trial(&["new_secret"]);
}

#[test]
#[ignore = "only with --long: chart::the_plain_manifests renders the chart"]
fn plain_manifests_give_a_cluster_that_outlives_all_its_pods() {
    trial(&["manifests"]);
}
