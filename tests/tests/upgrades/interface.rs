//! Commands, flags, variables and metrics of a release are there in every later one.

use e2e::program::{commands_in, run};
use e2e::released::RELEASES;
use e2e::server::esker;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Wide, so that no name is broken over two lines.
const COLUMNS: &str = "200";

/// What the help of a command and of all below it names, as `interface.txt` lists it.
fn walk(command: &[&str], found: &mut BTreeSet<String>) {
    let mut ask = esker();
    let help = run(ask.args(command).arg("--help").env("COLUMNS", COLUMNS).env("NO_COLOR", "1")).success();
    let name = command.join(" ");
    let shown = if name.is_empty() { "esker" } else { &name };
    found.extend(flags(&help).map(|flag| format!("flag  {shown} {flag}")));
    found.extend(variables(&help).map(|variable| format!("variable  {variable}")));
    for below in commands_in(&help) {
        let command = [command, &[below]].concat();
        found.insert(format!("command  {}", command.join(" ")));
        walk(&command, found);
    }
}

/// The flags that a help text names, in its descriptions and examples, too.
fn flags(help: &str) -> impl Iterator<Item = &str> {
    let words = help.split([' ', ',', '[', '\n']).filter(|word| word.starts_with("--"));
    let is_part = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    words
        .map(move |word| word.split(|c| !is_part(c)).next().unwrap_or_default())
        .filter(|flag| flag.len() > 3)
}

/// The environment variables that a help text names.
fn variables(help: &str) -> impl Iterator<Item = &str> {
    let starts = help.match_indices("ESKER_").map(|(at, _)| &help[at..]);
    starts.filter_map(|rest| rest.split(|c: char| !c.is_ascii_uppercase() && c != '_').next())
}

#[test]
fn no_released_command_flag_or_variable_is_lost() {
    let mut found = BTreeSet::new();
    walk(&[], &mut found);
    for release in RELEASES {
        let released = release.text("interface.txt");
        let lost = released.lines().filter(|line| !line.starts_with("metric ") && !found.contains(*line));
        let lost: Vec<&str> = lost.collect();
        assert!(lost.is_empty(), "{release:?} had it, and it was lost since:\n{}", lost.join("\n"));
    }
}

/// Metrics by name: their types, and their labels with the values that are told of them. The page is what a running node
/// shows; another test sees to that.
fn metrics(table: &str) -> BTreeMap<&str, (&str, BTreeSet<&str>)> {
    let rows = table.lines().filter_map(|line| {
        let mut cells = line.strip_prefix("| `")?.split(" | ");
        let (name, kind, labels) = (cells.next()?, cells.next()?, cells.next()?);
        let labels = labels.split([' ', ',', ':', '|']).filter(|word| !word.is_empty());
        Some((name.trim_end_matches('`'), (kind, labels.collect())))
    });
    rows.collect()
}

#[test]
fn no_released_metric_or_label_is_lost() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/metrics.md");
    let page = std::fs::read_to_string(page).expect("the page is there");
    let now = metrics(&page);
    let is_there = |name: &str, kind: &str, labels: &BTreeSet<&str>| {
        now.get(name).is_some_and(|now| now.0 == kind && labels.is_subset(&now.1))
    };
    for release in RELEASES {
        let released = release.text("metrics.txt");
        let released = metrics(&released);
        assert!(released.len() > 90, "{released:?}");
        let lost = released.iter().filter(|(name, (kind, labels))| !is_there(name, kind, labels));
        let lost: Vec<_> = lost.collect();
        assert!(lost.is_empty(), "{release:?} had it, and it was lost or changed since: {lost:#?}");
    }
}
