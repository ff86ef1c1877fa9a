//! The damage sweep: every kind of file in a data directory, with a flipped byte, a zeroed block, truncated and removed.
//!
//! A store is built once, and copied for each case. `ESKER_SEED` chooses the files and the places, and the sample of a short
//! run; `ESKER_LONG=1` runs every case, and `ESKER_SWEEP` those whose name contains one of its comma-separated texts.

mod cases;
mod contents;
mod files;
mod lone;
mod store;
mod three;

use cases::{Case, Damage};
use e2e::report::note;
use std::panic::{AssertUnwindSafe, catch_unwind};
use store::Store;

#[test]
fn three_nodes_repair_any_damaged_file_of_one() {
    sweep("three nodes", Store::of_three(), 2, three::check);
}

#[test]
fn a_lone_node_serves_no_wrong_byte_and_names_the_damaged_file() {
    sweep("one node", Store::lone(), 4, lone::check);
}

/// Runs the cases, and notes a table of how each ended. `check` starts the damaged store.
fn sweep(title: &str, mut store: Store, sample: usize, check: fn(&mut Store, &Case) -> String) {
    let seed = e2e::trial::seed();
    let cases = cases::chosen(cases::all(&files::of(store.cluster.node(0)), seed), sample, seed);
    let (mut outcomes, mut failed) = (Vec::new(), Vec::new());
    for case in &cases {
        store.reset();
        case.apply();
        // One failure must not hide the rest of the table.
        let outcome = catch_unwind(AssertUnwindSafe(|| check(&mut store, case))).unwrap_or_else(|_| {
            failed.push(format!("{case}\n{}", store.last_lines()));
            "**failed**".to_owned()
        });
        note(&format!("{title}, {case} → {outcome}"));
        outcomes.push((case, outcome));
    }
    note(&table(&format!("{title}, seed {seed}"), &outcomes));
    assert!(failed.is_empty(), "with ESKER_SEED={seed}:\n\n{}", failed.join("\n\n"));
}

fn table(title: &str, outcomes: &[(&Case, String)]) -> String {
    let row = |first: &str, cells: [&str; 4]| format!("| {first} | {} |\n", cells.join(" | "));
    let mut table = row(title, Damage::ALL.map(Damage::name)) + "|---|---|---|---|---|\n";
    for same_kind in outcomes.chunk_by(|(one, _), (other, _)| one.kind == other.kind) {
        let cell = |damage| {
            let found = same_kind.iter().find(|(case, _)| case.damage == damage);
            found.map_or("–", |(_, outcome)| outcome.as_str())
        };
        table += &row(same_kind[0].0.kind, Damage::ALL.map(cell));
    }
    table
}
