//! The test of the tester: a seed gives the same run each time, and mistakes in the product are found.

use esker_sim::coverage::{Coverage, Events};
use std::process::Command;

fn simulate(args: &[&str]) -> (bool, String) {
    // A long run names its optimised build.
    let simulator =
        std::env::var_os("ESKER_SIM_BIN").unwrap_or_else(|| env!("CARGO_BIN_EXE_esker-sim").into());
    let output = Command::new(simulator).args(args).output().expect("it runs");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn a_seed_gives_the_same_run_each_time() {
    let (good, text) = simulate(&["--seeds", "1..3", "--twice"]);
    assert!(good, "{text}");
}

// scale 2, scale 24, scale 25
#[test]
fn seeds_with_several_groups_pass_and_copy_between_them() {
    let (good, text) = simulate(&["--seeds", "0..3", "--groups", "2"]);
    assert!(good, "{text}");
    for event in ["group opened", "reserved group opened", "copy between groups"] {
        assert!(text.contains(&format!("{event:?}: ")), "no seed reached {event:?}: {text}");
    }
}

#[test]
fn a_full_store_keeps_the_promises_of_its_status() {
    let (good, text) = simulate(&["--room", "--seeds", "1..2"]);
    assert!(good && text.contains("rations used up"), "{text}");
}

#[test]
#[ignore = "only with --long: each seed fills a store"]
fn full_stores_become_writable_whenever_a_placement_has_room() {
    let (good, text) = simulate(&["--room", "--seeds", "0..24", "--jobs", "2"]);
    assert!(good, "{text}");
    for step in [
        "promised failure",
        "failure beyond the promise",
        "replacement",
        "addition",
        "drain",
        "refused drain",
    ] {
        assert!(text.contains(&format!(": {step}, ")), "no seed had a {step}: {text}");
    }
}

/// Mistakes are looked for with some seeds; a right product passes all of these. `|` separates verdicts that are equally right.
fn found(mutant: &str, seeds: &str, verdict: &str) {
    let (good, text) = simulate(&["--seeds", seeds, "--mutant", mutant, "--first"]);
    assert!(!good, "{mutant} was not found in the seeds {seeds}: {text}");
    assert!(
        text.lines().any(|line| line.contains("FAILED") && verdict.split('|').any(|it| line.contains(it))),
        "{text}"
    );
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn replicas_that_nobody_repairs_are_found() {
    found("forget-late", "0..200", "0 repairs are listed");
}

#[test]
fn a_replaced_first_node_that_founds_a_second_store_is_found() {
    found("deaf-founder", "0..200", "is in a second store");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn a_store_that_believes_a_jump_of_its_clocks_is_found() {
    found("trust-clocks", "0..200", "is in the future|although it is due at|although it was written with");
}

#[test]
fn lifecycle_rules_that_run_right_after_a_restore_are_found() {
    found("expire-restored", "0..200", "was removed before anything was resumed");
}

#[test]
fn reads_that_skip_the_leader_are_found() {
    found(
        "stale-reads",
        "0..200",
        "the order is not that of time|no order of operations explains|was written when all was well, and read as",
    );
}

#[test]
fn data_that_is_acknowledged_too_early_is_found() {
    found("early-ack", "0..200", "and then stored");
}

#[test]
fn puts_that_slip_past_a_fence_are_found() {
    found("skip-fence", "0..200", "and then stored");
}

#[test]
fn data_that_is_swept_although_a_version_has_it_is_found() {
    found("sweep-held", "0..200", "which it has to have|and has None");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn versions_without_their_authors_are_found() {
    found("forget-authors", "0..200", "was written by");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn removals_that_the_past_forgets_are_found() {
    found("forget-removals", "0..200", "is not remembered");
}

#[test]
fn locked_versions_that_expire_are_found() {
    found("forget-locks", "0..200", "although it was written with");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn versions_that_expire_early_are_found() {
    found("expire-early", "0..200", "although it is due at");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn versions_that_never_expire_are_found() {
    found("expire-never", "0..200", "has not expired");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn keys_that_an_undo_skips_are_found() {
    found("skip-undo-keys", "0..200", "did not return to");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn versions_that_a_job_leaves_unencrypted_are_found() {
    found("skip-encryption", "0..200", "was encrypted, and");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn later_writes_that_a_job_empties_are_found() {
    found("empty-later-writes", "0..200", "which was later");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn stripes_that_lack_a_shard_are_found() {
    found("partial-stripes", "0..200", "a shard that was never stored");
}

#[test]
fn replicas_that_go_before_their_stripe_is_committed_are_found() {
    found("uncommitted-stripes", "0..200", "which it has to have|and has None");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn shards_that_are_deleted_although_a_stripe_names_them_are_found() {
    found("delete-refused-shards", "0..200", "which is in use");
}

#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn rotten_shards_that_nobody_replaces_are_found() {
    found("never-scrub", "0..200", "is still rotten");
}

// changes 2
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn trims_that_pass_unread_changes_are_found() {
    found("skip-readers", "0..200", "was moved past unread changes");
}

// access 6
#[test]
fn requests_that_reach_a_later_bucket_of_the_same_name_are_found() {
    found("follow-name", "0..200", "reached a later bucket");
}

// access 6
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn requests_that_outlive_their_permission_are_found() {
    found("skip-recheck", "0..200", "outlived its permission");
}

// access 70
#[test]
fn views_that_pass_a_deny_are_found() {
    found("lenient-views", "0..200", "route: View");
}

#[test]
fn starts_that_revive_a_revoked_user_or_key_are_found() {
    found("revive-revoked", "210..410", "a start has brought back");
}

// thin 4
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn rewrites_that_commit_with_late_replicas_are_found() {
    found("rewrite-late", "0..200", "has not stored");
}

// thin 5
#[test]
#[ignore = "only with --long: it waits for garbage"]
fn readers_that_a_rewrite_cuts_off_are_found() {
    found("forget-origins", "0..200", "has cut off the reader");
}

// thin 16
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn deltas_that_stay_stranded_are_found() {
    found("keep-stranded", "0..200", "a stranded delta");
}

// thin 16
#[test]
#[ignore = "only with --long: it waits for garbage"]
fn erased_bytes_that_stay_in_a_base_are_found() {
    found("keep-bases", "0..200", "has erased bytes");
}

// enterprise 4
#[test]
fn objects_that_are_stored_in_clear_while_a_key_is_locked_are_found() {
    found("locked-is-absent", "0..200", "in clear, although a key was active");
}

// enterprise 4
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn jobs_that_count_a_locked_key_as_a_failure_are_found() {
    found("fail-locked-items", "0..200", "gave up because of a locked key");
}

// enterprise 12
#[test]
fn older_answers_of_the_directory_that_replace_newer_ones_are_found() {
    found("old-answers", "0..200", "an older answer has replaced a newer one|got a session after revision");
}

// enterprise 10
#[test]
#[ignore = "only with --long: each mutant takes several seeds"]
fn namesakes_that_get_the_old_user_are_found() {
    found("link-by-name", "2..200", "a namesake got the old user|but its entry is");
}

/// That enough seeds do reach everything is checked by the sweep of `cargo xtask verify`.
#[test]
fn a_sweep_that_misses_a_feature_fails() {
    let (good, text) = simulate(&["--seeds", "0..1", "--coverage", "common"]);
    assert!(!good && text.contains("failed: []") && text.contains("no seed reached"), "{text}");
}

#[test]
fn a_sweep_for_all_events_adds_a_limited_number_of_seeds_while_one_is_missing() {
    let (coverage, ranges) = (Coverage::default(), [7..8, 2..3]);
    let seeds = |events| coverage.seeds(&ranges, events).collect::<Vec<_>>();
    assert_eq!(seeds(None), [7, 2]);
    assert_eq!(seeds(Some(Events::Common)), [7, 2]);
    assert_eq!(seeds(Some(Events::All)), [7, 2, 8, 9, 10, 11]);

    let mut running = coverage.seeds(&ranges, Some(Events::All));
    assert_eq!(running.nth(2), Some(8));
    for event in coverage.missing(Events::All) {
        coverage.add(&format!("{event:?}: 1"));
    }
    assert_eq!(running.next(), None);
    assert_eq!(seeds(Some(Events::All)), [7, 2]);
}

// scale 18
#[test]
fn the_counted_simulation_of_a_small_cluster_counts_three_replicas_and_heals() {
    let (good, text) = simulate(&["--scale", "8"]);
    let line = |name: &str| text.lines().find(|line| line.contains(name)).unwrap_or_default();
    let syncs = |name| line(name).split(" / ").nth(2).and_then(|syncs| syncs.parse::<f64>().ok());
    // Three voters sync, and for a blob three replicas as well. Requests that meet share a sync.
    assert!(good && syncs("PUT, inline").is_some_and(|syncs| syncs >= 2.0), "{text}");
    assert!(syncs("PUT, one blob").is_some_and(|syncs| syncs >= 4.0), "{text}");
    // Ceilings about a tenth above today's counts of messages, bytes, syncs and rows.
    for (name, ceilings) in [
        ("PUT, inline", [8.9, 3400.0, 3.0, 36.0]),
        ("PUT, one blob", [13.0, 15_200.0, 6.0, 51.0]),
        ("PUT, up to 256 KiB", [16.5, 650_000.0, 9.2, 49.0]),
        ("| GET", [5.2, 3900.0, 0.0, 0.0]),
        ("| DELETE", [8.8, 850.0, 3.3, 36.0]),
    ] {
        let cell = line(name).split('|').nth(2).unwrap_or_default();
        let counts: Vec<f64> = cell.split('/').filter_map(|count| count.trim().parse().ok()).collect();
        assert!(
            counts.len() == 4 && counts.iter().zip(ceilings).all(|(count, max)| *count <= max),
            "{name}: {text}"
        );
    }
    assert!(line("garbage is freed").contains("yes") && line("rebuilt from").contains("7 / 7"), "{text}");
}

// scale 3
#[test]
fn the_counted_simulation_spreads_the_load_over_several_groups() {
    let (good, text) = simulate(&["--scale", "8", "--groups", "8"]);
    let line = text.lines().find(|line| line.contains("over the mean")).unwrap_or_default();
    let busiest = line.split('|').nth(2).and_then(|cell| cell.trim().parse::<f64>().ok());
    // The leader of a single group sends half of all messages, which is four times the mean.
    assert!(good && busiest.is_some_and(|busiest| (1.0..=2.0).contains(&busiest)), "{text}");
}
