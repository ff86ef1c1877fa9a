//! Compares the release binary with the floors and prints a table, and the same as a file if asked.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "the table is the result, and progress is for whoever waits"
)]

use bench::row::{Row, Verdict, table};
use bench::runs::{Context, Length, Scale, Scenario, peers};
use clap::Parser;
use esker_env::{Clock, Disk, OsDisk, Permissions, SystemClock, write_atomically};
use std::error::Error;
use std::num::NonZero;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Runs the macro benchmarks; `cargo xtask bench` builds what they need and calls this
#[derive(Parser)]
struct Args {
    /// The binary `esker`, built for release
    #[arg(long)]
    esker: PathBuf,
    /// The bare floor, which --peers does not need
    #[arg(long, default_value = "floor")]
    floor: PathBuf,
    /// An earlier binary, for the scenario `baseline` or for --peers
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// A directory on the disk that is to be measured; what is made there is removed
    #[arg(long)]
    scratch: PathBuf,
    /// Everything as small as it can be: shows that it works
    #[arg(long, conflicts_with = "long")]
    brief: bool,
    /// With ten million versions and whole gibibytes
    #[arg(long)]
    long: bool,
    /// Compares with MinIO, SeaweedFS and Garage instead, as far as they are on the PATH
    #[arg(long, conflicts_with = "long")]
    peers: bool,
    /// How many turns each subject takes; more of them show smaller differences
    #[arg(long)]
    rounds: Option<NonZero<usize>>,
    /// How long a turn is counted, in milliseconds
    #[arg(long, value_name = "MS")]
    turn_ms: Option<NonZero<u64>>,
    /// Writes the chart of that comparison here
    #[arg(long, requires = "peers")]
    chart: Option<PathBuf>,
    /// This process has a new network namespace
    #[arg(long, hide = true, requires = "peers")]
    isolated: bool,
    /// Writes the table here, too
    #[arg(long)]
    out: Option<PathBuf>,
    /// Only scenarios whose name contains one of these; A+B asks for both A and B
    filters: Vec<String>,
}

impl Args {
    fn chooses(&self, name: &str) -> bool {
        self.filters.is_empty()
            || self.filters.iter().any(|filter| filter.split('+').all(|part| name.contains(part)))
    }

    fn disks(&self) -> peers::Disks {
        match self.filters.iter().any(|filter| filter.starts_with("spinning")) {
            true => peers::Disks::AlsoSpinning,
            false => peers::Disks::Scratch,
        }
    }

    fn publish(&self, text: &str) -> Result<(), Box<dyn Error>> {
        print!("{text}");
        save(self.out.as_deref(), text)
    }
}

fn save(path: Option<&Path>, text: &str) -> Result<(), Box<dyn Error>> {
    Ok(path.map_or(Ok(()), |path| write_atomically(&OsDisk, path, text.as_bytes(), Permissions::Default))?)
}

fn main() -> ExitCode {
    run(&Args::parse()).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

fn run(args: &Args) -> Result<ExitCode, Box<dyn Error>> {
    if args.peers && !args.isolated {
        let mut again = peers::isolated(&std::env::current_exe()?, args.disks());
        let error = again.arg("--isolated").args(std::env::args_os().skip(1)).exec();
        return Err(format!("could not run unshare, of util-linux: {error}").into());
    }
    let scale = Scale::new(match (args.brief, args.long) {
        (true, _) => Length::Brief,
        (_, true) => Length::Long,
        _ => Length::Full,
    });
    let scale = if args.peers { scale.for_peers() } else { scale };
    let scale = Scale { rounds: args.rounds.map_or(scale.rounds, NonZero::get), ..scale };
    let scale = args.turn_ms.map_or(scale, |millis| scale.with_turn(Duration::from_millis(millis.get())));
    OsDisk.create_dir_all(&args.scratch)?;
    let scratch = tempfile::tempdir_in(&args.scratch)?;
    let cx = Context::new(scale, args.esker.clone(), args.floor.clone(), scratch.path().to_owned())
        .with_baseline(args.baseline.clone());
    // One thread: clients cost the least, and leave the other cores to the server.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    match args.peers {
        true => runtime.block_on(beside_peers(args, &cx)),
        false => runtime.block_on(scenarios(args, &cx)),
    }
}

async fn beside_peers(args: &Args, cx: &Context) -> Result<ExitCode, Box<dyn Error>> {
    peers::set_up_network()?;
    if args.chart.is_some() && !peers::is_any_installed() {
        return Err(
            "none of minio, weed and garage is on the PATH; docs/performance.md says how to install them"
                .into(),
        );
    }
    let report =
        peers::compare(cx, args.disks(), |name| args.chooses(name), |name| eprintln!("{name}")).await;
    if !report.failures.is_empty() {
        print!("{}", report.markdown());
        return Err(report.failures.join("\n").into());
    }
    if report.is_empty() {
        return Err(format!(
            "no load's name contains {:?}; try 'six disks', 'HTTPS+PUT 16 MiB', spinning, mixed, memory or start",
            args.filters
        )
        .into());
    }
    args.publish(&report.markdown())?;
    save(args.chart.as_deref(), &report.chart())?;
    Ok(ExitCode::SUCCESS)
}

async fn scenarios(args: &Args, cx: &Context) -> Result<ExitCode, Box<dyn Error>> {
    let (clock, mut rows) = (SystemClock::new(), Vec::<Row>::new());
    for scenario in Scenario::ALL.into_iter().filter(|scenario| args.chooses(scenario.name())) {
        let begun = clock.monotonic();
        rows.extend(scenario.run(cx).await);
        eprintln!("{}: {:.0} s", scenario.name(), (clock.monotonic() - begun).as_secs_f64());
    }
    args.publish(&table(&rows))?;
    if rows.is_empty() {
        return Err("no scenario has such a name".into());
    }
    let failed = rows.iter().any(|row| matches!(row.verdict, Verdict::Failed(_)));
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
