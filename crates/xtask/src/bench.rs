//! `cargo xtask bench`: compares the optimised binary with the floors of `benches/`, or with other stores. That comparison
//! is written into `docs/performance.md`.

use crate::process::{TaskError, output, run};
use crate::report::{machine, with_results};
use crate::workspace::Workspace;
use clap::Args;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The page that ends with the results, and their chart, from the root.
const PAGE: &str = "docs/performance.md";
const CHART: &str = "docs/images/performance.svg";

#[derive(Args, Default)]
pub(crate) struct BenchArgs {
    /// Compare with MinIO, SeaweedFS and Garage, as far as they are on the PATH; a whole run writes docs/performance.md
    #[arg(long, conflicts_with = "long")]
    peers: bool,
    /// Measure a build with --release, which compiles sooner but does not optimise jobs; writes nothing
    #[arg(long)]
    release: bool,
    /// Do everything once and as small as it can be, to see that it works
    #[arg(long, conflicts_with = "long")]
    brief: bool,
    /// Add ten million versions and whole gibibytes, which needs hours and 200 GiB of disk
    #[arg(long)]
    long: bool,
    /// Compare with an earlier binary: small PUTs and GETs, or with --peers all loads
    #[arg(long, value_name = "BINARY")]
    baseline: Option<PathBuf>,
    /// How many turns each subject takes; more of them show smaller differences
    #[arg(long, value_name = "N")]
    rounds: Option<NonZero<usize>>,
    /// How long a turn is counted, in milliseconds
    #[arg(long, value_name = "MS")]
    turn_ms: Option<NonZero<u64>>,
    /// Run only scenarios, or with --peers loads, whose name contains one of these; A+B asks for both A and B
    filters: Vec<String>,
}

impl BenchArgs {
    fn is_published(&self) -> bool {
        self.peers
            && !self.brief
            && !self.release
            && self.baseline.is_none()
            && self.rounds.is_none()
            && self.turn_ms.is_none()
            && self.filters.is_empty()
    }
}

/// Builds and measures. A whole comparison with other stores is written, whether targets were met or not.
pub(crate) fn bench(workspace: &Workspace, args: &BenchArgs) -> Result<(), TaskError> {
    let git = |args: &[&str]| output(Command::new("git").current_dir(workspace.root()).args(args));
    let facts = || {
        Ok::<_, TaskError>(Facts {
            commit: git(&["rev-parse", "--short", "HEAD"])?,
            changed: !git(&["status", "--porcelain", "--untracked-files=no"])?.is_empty(),
            date: output(Command::new("date").args(["-u", "+%Y-%m-%d"]))?,
            machine: format!("{}, {}", machine(), processor_and_kernel()),
        })
    };
    // Before the build, and before the chart changes.
    let facts = args.is_published().then(facts).transpose()?;
    let mut command = measurement(workspace, args)?;
    let Some(facts) = facts else { return run(&mut command) };
    let tables = workspace.target().join("bench-tables.md");
    run(command.arg("--out").arg(&tables).arg("--chart").arg(workspace.root().join(CHART)))?;
    let page = workspace.root().join(PAGE);
    let text = with_results(&read(&page)?, &render(&facts, &read(&tables)?));
    std::fs::write(&page, text).map_err(|source| TaskError::File { path: page, source })
}

/// Builds the programs, and returns the command that measures.
fn measurement(workspace: &Workspace, args: &BenchArgs) -> Result<Command, TaskError> {
    let profile = if args.release { "release" } else { "dist" };
    let programs = ["--bin", "esker", "--bin", "floor", "--bin", "macro_runs"];
    let build = ["build", "--locked", "--profile", profile, "--package", "esker", "--package", "bench"];
    run(&mut workspace.cargo(&[&build[..], &programs].concat()))?;
    let built = workspace.target().join(profile);
    let mut command = Command::new(built.join("macro_runs"));
    command.arg("--esker").arg(built.join("esker")).arg("--floor").arg(built.join("floor"));
    command.arg("--scratch").arg(workspace.target().join("bench-tmp")).args(args.peers.then_some("--peers"));
    command.args(args.brief.then_some("--brief")).args(args.long.then_some("--long")).args(&args.filters);
    command.args(args.rounds.map(|rounds| format!("--rounds={rounds}")));
    command.args(args.turn_ms.map(|millis| format!("--turn-ms={millis}")));
    if let Some(binary) = &args.baseline {
        let binary =
            std::path::absolute(binary).map_err(|source| TaskError::File { path: binary.clone(), source })?;
        command.arg("--baseline").arg(binary).args((!args.peers).then_some("baseline"));
    }
    Ok(command)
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
}

fn render(facts: &Facts, tables: &str) -> String {
    let Facts { commit, changed, date, machine } = facts;
    let (commit, date) = (commit.trim(), date.trim());
    let changed = if *changed { ", with changes" } else { "" };
    format!(
        "Measured with `cargo xtask bench --peers`, which also writes this section and the chart. \
         Commit `{commit}`{changed}, {date}, on {machine}.\n{tables}"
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
        Facts { commit: text("abc\n"), changed: true, date: text("2026-01-02\n"), machine: text("2 cores") }
    }

    #[test]
    fn results_say_how_they_were_measured() {
        let results = render(&facts(), "| 1 |\n");
        assert!(
            results.ends_with("Commit `abc`, with changes, 2026-01-02, on 2 cores.\n| 1 |\n"),
            "{results}"
        );
    }

    #[test]
    fn only_a_whole_comparison_with_peers_is_written() {
        let peers = || BenchArgs { peers: true, ..BenchArgs::default() };
        assert!(peers().is_published() && !BenchArgs::default().is_published());
        assert!(!BenchArgs { brief: true, ..peers() }.is_published());
        assert!(!BenchArgs { filters: vec!["PUT".to_owned()], ..peers() }.is_published());
        assert!(!BenchArgs { baseline: Some("esker".into()), ..peers() }.is_published());
    }
}
