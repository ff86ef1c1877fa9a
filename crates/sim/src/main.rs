//! Runs simulations: `esker-sim --seed 7`, `esker-sim --seeds 0..200`.
#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a developer's tool: it prints, and measures how long it takes"
)]

use clap::{Parser, ValueEnum as _};
use esker_env::process_cpu_time;
use esker_index::records::GroupCount;
use esker_sim::coverage::{Coverage, Events};
use esker_sim::mutants::Mutant;
use esker_sim::run::{Report, run};
use esker_sim::scale::{self, Shape};
use esker_sim::world::plan::Features;
use std::ops::Range;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

#[derive(Parser)]
#[command(name = "esker-sim", about = "Simulates clusters in which things fail")]
struct Cli {
    /// Run one seed.
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Run these ranges of seeds, separated by commas; each seed has a process of its own.
    #[arg(long, value_name = "A..B")]
    seeds: Option<String>,
    /// Instead of seeds, count what requests cost in clusters of these sizes, and how they heal.
    #[arg(long, value_name = "NODES", value_delimiter = ',', conflicts_with_all = ["seed", "seeds"])]
    scale: Vec<usize>,
    /// With --scale: how many nodes have the metadata role, as far as there are any.
    #[arg(long, value_name = "N", requires = "scale", default_value_t = 3)]
    #[arg(value_parser = clap::value_parser!(u16).range(3..))]
    metadata_nodes: u16,
    /// Have each seed fill disks of random sizes, and then fail, replace, add and drain some.
    #[arg(long, conflicts_with_all = ["scale", "coverage", "twice", "mutant", "groups", "trace"])]
    room: bool,
    /// Skip the seeds that thin no versions.
    #[arg(long, conflicts_with_all = ["seed", "scale", "room"])]
    thin: bool,
    /// Stop after so many seconds, however many seeds are left.
    #[arg(long, value_name = "SECONDS")]
    within: Option<u64>,
    /// Fail unless the seeds together reach these events. With `all`, further seeds run while one is missing.
    #[arg(long, value_enum, conflicts_with = "seed")]
    coverage: Option<Events>,
    /// Run each seed twice, and fail if the runs differ.
    #[arg(long)]
    twice: bool,
    /// Stop after the first seed that fails.
    #[arg(long)]
    first: bool,
    /// Put a mistake into the product; the runs are to find it.
    #[arg(long, value_enum)]
    mutant: Option<Mutant>,
    /// Ask for so many Raft groups, whatever the seed says. With --scale it may be `auto`, and all nodes have the metadata role.
    #[arg(long, value_name = "N", conflicts_with = "metadata_nodes")]
    groups: Option<GroupCount>,
    /// Run so many seeds at a time.
    #[arg(long, value_name = "N", default_value_t = 1)]
    jobs: usize,
    /// Print everything that happened.
    #[arg(long)]
    trace: bool,
    /// Print what the product logs, at this level.
    #[arg(long, value_name = "LEVEL")]
    log: Option<String>,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    if let Some(level) = &cli.log {
        // Requests' spans add a header to calls between nodes, which would make it another run.
        let filter = tracing_subscriber::EnvFilter::new(format!("{level},{}=off", esker_rpc::trace::TARGET));
        tracing_subscriber::fmt().with_env_filter(filter).without_time().init();
    }
    if !cli.scale.is_empty() {
        return count(&cli).map_or_else(
            |error| {
                println!("FAILED: {error}");
                ExitCode::FAILURE
            },
            |()| ExitCode::SUCCESS,
        );
    }
    if cli.groups == Some(GroupCount::Auto) {
        println!("--groups auto needs --scale; seeds take a number");
        return ExitCode::FAILURE;
    }
    match (cli.seed, &cli.seeds) {
        (Some(seed), _) if cli.room => fill(seed),
        (Some(seed), _) if !cli.twice => one(seed, &cli),
        (Some(seed), _) => many(&[Range { start: seed, end: seed + 1 }], &cli),
        (None, Some(range)) => match range.split(',').map(parse).collect::<Option<Vec<_>>>() {
            Some(ranges) => many(&ranges, &cli),
            None => {
                println!("{range:?} is not a range of seeds, such as 0..200");
                ExitCode::FAILURE
            }
        },
        (None, None) => many(&[Range { start: 0, end: 20 }], &cli),
    }
}

/// The most processor time that a seed may take. It takes some seconds; a future that never waits takes for ever, since
/// simulated time stands still meanwhile.
const CPU_TIME_MAX: Duration = Duration::from_mins(10);
/// For a deadlock, which takes no processor time. Neither does a sweep at the lowest priority while the machine is busy.
const REAL_TIME_MAX: Duration = Duration::from_hours(1);
const STACK_BYTES: usize = 8 << 20;

fn parse(range: &str) -> Option<Range<u64>> {
    let (from, to) = range.split_once("..")?;
    Some(from.parse().ok()?..to.parse().ok()?)
}

fn count(cli: &Cli) -> Result<(), String> {
    if cli.scale.iter().any(|nodes| *nodes < scale::NODES_MIN) {
        return Err(format!("a cluster needs at least {} nodes", scale::NODES_MIN));
    }
    let mut all = Vec::new();
    for &nodes in &cli.scale {
        let metadata_nodes = if cli.groups.is_some() { nodes } else { nodes.min(cli.metadata_nodes.into()) };
        let shape = Shape { nodes, metadata_nodes, groups: cli.groups, storage_hosts: None };
        let (began, work) = (Instant::now(), move || scale::simulate(shape));
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(work);
        all.push(thread.map_err(|error| error.to_string())?.join().map_err(|_| "the simulation panicked")??);
        println!("{nodes} nodes took {:.0} s", began.elapsed().as_secs_f64());
    }
    print!("\n{}", scale::tables(&all));
    Ok(())
}

fn fill(seed: u64) -> ExitCode {
    let work = move || scale::room::simulate(seed, &|event| println!("seed {seed}: {event}"));
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(work);
    let verdict = thread.ok().and_then(|thread| thread.join().ok());
    let Err(wrong) = verdict.unwrap_or_else(|| Err("the simulation panicked".to_owned())) else {
        return ExitCode::SUCCESS;
    };
    println!("seed {seed} FAILED: {wrong}\nagain: cargo run -p esker-sim -- --room --seed {seed}");
    ExitCode::FAILURE
}

fn one(seed: u64, cli: &Cli) -> ExitCode {
    let (began, mutant) = (Instant::now(), cli.mutant);
    let groups = if let Some(GroupCount::Fixed(count)) = cli.groups { Some(count) } else { None };
    let (tell, told) = mpsc::channel();
    let work = move || drop(tell.send(run(seed, mutant, groups)));
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(work);
    let has_time = || process_cpu_time() < CPU_TIME_MAX && began.elapsed() < REAL_TIME_MAX;
    let await_report = |_| loop {
        match told.recv_timeout(Duration::from_secs(1)) {
            Err(mpsc::RecvTimeoutError::Timeout) if has_time() => {}
            ended => break ended,
        }
    };
    let report = match thread.map(await_report) {
        Ok(Ok(report)) => report,
        Ok(Err(mpsc::RecvTimeoutError::Timeout)) => {
            let (real, cpu) = (began.elapsed().as_secs(), process_cpu_time().as_secs());
            println!("seed {seed} FAILED: it did not end within {real} s, with {cpu} s of processor time");
            return ExitCode::FAILURE;
        }
        Ok(Err(mpsc::RecvTimeoutError::Disconnected)) | Err(_) => {
            println!("seed {seed}: the simulation itself panicked");
            return ExitCode::FAILURE;
        }
    };
    show(&report, began.elapsed(), cli)
}

fn show(report: &Report, took: Duration, cli: &Cli) -> ExitCode {
    let Report { seed, verdict, hash, elapsed, counts, scale, events } = report;
    let failed = verdict.is_err();
    if cli.trace {
        events.iter().for_each(|event| println!("{event}"));
    } else if failed {
        println!("{scale:?}");
        events.iter().rev().take(60).rev().for_each(|event| println!("{event}"));
    }
    let (machines, events) = (scale.machines, events.len());
    let (passed, took) = (elapsed.as_secs_f64(), took.as_secs_f64());
    println!(
        "seed {seed}: hash {hash:016x}, {machines} machines, {passed:.1} s in {took:.1} s, {events} events, {counts:?}"
    );
    match verdict {
        Ok(()) => ExitCode::SUCCESS,
        Err(wrong) => {
            println!("seed {seed} FAILED: {wrong}");
            let groups = cli.groups.map(|groups| format!(" --groups {groups}")).unwrap_or_default();
            println!("again: cargo run -p esker-sim -- --seed {seed}{groups} --trace");
            ExitCode::FAILURE
        }
    }
}

/// Runs each seed in a process of its own: what a process counts begins anew.
fn many(ranges: &[Range<u64>], cli: &Cli) -> ExitCode {
    let began = Instant::now();
    let limit = cli.within.map(Duration::from_secs);
    let coverage = Coverage::default();
    let (seeds, ran) = (Mutex::new(coverage.seeds(ranges, cli.coverage)), AtomicU64::new(0));
    let failed = Mutex::new(Vec::new());
    let worker = || {
        while limit.is_none_or(|limit| began.elapsed() < limit) {
            let Some(seed) = seeds.lock().unwrap_or_else(PoisonError::into_inner).next() else { return };
            if cli.thin && !Features::thins(seed, cli.mutant) {
                continue;
            }
            ran.fetch_add(1, Ordering::Relaxed);
            let can_show_mutant = cli.mutant.is_none_or(|mutant| Features::can_show(seed, mutant));
            if can_show_mutant && !seed_passes(seed, cli, &coverage) {
                failed.lock().unwrap_or_else(PoisonError::into_inner).push(seed);
                if cli.first {
                    return;
                }
            }
        }
    };
    std::thread::scope(|scope| (0..cli.jobs.max(1)).for_each(|_| drop(scope.spawn(worker))));
    let ran = ran.into_inner();
    let failed = failed.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{ran} seeds in {:.1} s, failed: {failed:?}", began.elapsed().as_secs_f64());
    if cli.coverage.is_some() {
        println!("in all: {coverage}");
    }
    let missing = cli.coverage.map(|events| coverage.missing(events)).unwrap_or_default();
    if !missing.is_empty() {
        println!("FAILED: no seed reached {missing:?}");
    }
    if failed.is_empty() && missing.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn seed_passes(seed: u64, cli: &Cli, coverage: &Coverage) -> bool {
    let (text, good) = child(seed, cli);
    print!("{text}");
    coverage.add(&text);
    let second = cli.twice.then(|| child(seed, cli).0).filter(|second| hash_of(second) != hash_of(&text));
    if let Some(second) = &second {
        print!("seed {seed}: the second run ended differently:\n{second}");
    }
    good && second.is_none()
}

fn child(seed: u64, cli: &Cli) -> (String, bool) {
    let program = std::env::current_exe().unwrap_or_else(|_| "esker-sim".into());
    let mut command = Command::new(program);
    command.args(["--seed", &seed.to_string()]).args(cli.room.then_some("--room"));
    if let Some(name) = cli.mutant.as_ref().and_then(Mutant::to_possible_value) {
        command.args(["--mutant", name.get_name()]);
    }
    if let Some(groups) = cli.groups {
        command.args(["--groups", &groups.to_string()]);
    }
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    match output {
        Ok(output) => (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.success()),
        Err(error) => (format!("seed {seed}: {error}\n"), false),
    }
}

fn hash_of(text: &str) -> Option<&str> {
    text.split("hash ").nth(1)?.split(',').next()
}
