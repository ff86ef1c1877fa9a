//! `cargo xtask bench`: compares the fully optimised binary with the floors of `benches/`, and writes the results into
//! `docs/performance.md`.

use crate::process::{TaskError, output, run};
use crate::report::{machine, with_results};
use crate::workspace::Workspace;
use clap::Args;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The page that ends with the results, from the root.
const PAGE: &str = "docs/performance.md";

#[derive(Args, Default)]
pub(crate) struct BenchArgs {
    /// Do everything once and as small as it can be, to see that it works; writes nothing
    #[arg(long, conflicts_with = "long")]
    brief: bool,
    /// Add ten million versions and whole gibibytes, which needs hours and 200 GiB of disk
    #[arg(long)]
    long: bool,
    /// Only compare small PUTs and GETs with those of an earlier binary; writes nothing
    #[arg(long, value_name = "BINARY")]
    baseline: Option<PathBuf>,
    /// Run only scenarios whose name contains one of these; writes nothing
    filters: Vec<String>,
}

impl BenchArgs {
    fn is_whole(&self) -> bool {
        !self.brief && self.baseline.is_none() && self.filters.is_empty()
    }
}

/// Builds, measures, and writes the results of a whole run, whether targets were met or not.
pub(crate) fn bench(workspace: &Workspace, args: &BenchArgs) -> Result<(), TaskError> {
    let programs = ["--bin", "esker", "--bin", "floor", "--bin", "macro_runs"];
    let build = ["build", "--locked", "--profile", "dist", "--package", "esker", "--package", "bench"];
    run(&mut workspace.cargo(&[&build[..], &programs].concat()))?;
    let built = workspace.target().join("dist");
    let table = workspace.target().join("bench-table.md");
    let mut command = Command::new(built.join("macro_runs"));
    command.arg("--esker").arg(built.join("esker")).arg("--floor").arg(built.join("floor"));
    command.arg("--scratch").arg(workspace.target().join("bench-tmp")).arg("--out").arg(&table);
    command.args(args.brief.then_some("--brief")).args(args.long.then_some("--long")).args(&args.filters);
    if let Some(binary) = &args.baseline {
        command.arg("--baseline").arg(binary).arg("baseline");
    }
    let ended = run(&mut command);
    if !args.is_whole() {
        return ended;
    }
    let rows = read(&table)?;
    let count = workspace.cargo(&["bench", "--locked", "--package", "bench", "--bench", "allocations"]);
    let allocations = output(&mut { count })?;
    let git = |args: &[&str]| output(Command::new("git").current_dir(workspace.root()).args(args));
    let facts = Facts {
        commit: git(&["rev-parse", "HEAD"])?,
        changed: !git(&["status", "--porcelain", "--untracked-files=no"])?.is_empty(),
        date: output(Command::new("date").args(["-u", "+%Y-%m-%d"]))?,
        machine: format!("{}, {}", machine(), processor_and_kernel()),
        length: if args.long { " --long" } else { "" },
    };
    let page = workspace.root().join(PAGE);
    let text = with_results(&read(&page)?, &render(&facts, &rows, &allocations));
    std::fs::write(&page, text).map_err(|source| TaskError::File { path: page, source })?;
    ended
}

fn read(path: &Path) -> Result<String, TaskError> {
    std::fs::read_to_string(path).map_err(|source| TaskError::File { path: path.to_owned(), source })
}

/// What a run is to be read with.
struct Facts {
    commit: String,
    /// Whether files differed from the commit.
    changed: bool,
    date: String,
    machine: String,
    length: &'static str,
}

fn render(facts: &Facts, rows: &str, allocations: &str) -> String {
    let Facts { commit, changed, date, machine, length } = facts;
    let (commit, date) = (commit.trim(), date.trim());
    let changed = if *changed { ", with changes" } else { "" };
    // What cargo says around the table goes elsewhere.
    let allocations: String =
        allocations.lines().filter(|line| line.starts_with('|')).map(|line| format!("{line}\n")).collect();
    format!(
        "Measured with `cargo xtask bench{length}`, which also writes this section. \
         Commit `{commit}`{changed}, {date}, on {machine}.\n\n{rows}\n{allocations}"
    )
}

fn processor_and_kernel() -> String {
    let file = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let cpus = file("/proc/cpuinfo");
    let name = cpus.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let name = name.map_or("a processor without name", |(_, name)| name.trim());
    format!("{name}, Linux {}", file("/proc/sys/kernel/osrelease").trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts() -> Facts {
        let text = str::to_owned;
        Facts {
            commit: text("abc\n"),
            changed: true,
            date: text("2026-01-02\n"),
            machine: text("2 cores"),
            length: "",
        }
    }

    #[test]
    fn results_say_how_they_were_measured_and_leave_out_what_cargo_says() {
        let results = render(&facts(), "| 1 |\n", "noise\n| a |\n");
        assert!(results.contains("Commit `abc`, with changes, 2026-01-02, on 2 cores."), "{results}");
        assert!(results.ends_with("\n\n| 1 |\n\n| a |\n"), "{results}");
    }

    #[test]
    fn only_a_whole_run_is_written() {
        assert!(!BenchArgs { brief: true, ..BenchArgs::default() }.is_whole());
        assert!(BenchArgs { long: true, ..BenchArgs::default() }.is_whole());
        assert!(!BenchArgs { filters: vec!["put".to_owned()], ..BenchArgs::default() }.is_whole());
        assert!(!BenchArgs { baseline: Some("esker".into()), ..BenchArgs::default() }.is_whole());
    }
}
