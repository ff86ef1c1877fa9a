//! What `verify` runs, in order: cheap checks first, so that a slip is told within seconds.
//!
//! One build with the `dev` profile serves all tests and images. Nobody's release build is needed, and none is made. Every cargo
//! call is `--locked`, so that `Cargo.lock` stays as it is.

use crate::build::{self, Build};
use crate::process::{TaskError, niced, run, works};
use crate::runner::Length;
use crate::supervise::{Limits, supervise};
use crate::test_programs::{self, Priority, TestProgram};
use crate::workspace::Workspace;
use crate::{cluster, containers, fuzz, helm, rustdoc, shared, tidy, venv};
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// The module of the scenarios that need network namespaces.
const PARTITIONS: &str = "partitions::";

/// Tests that spend most of their time waiting for the product's timeouts, by their programs. They have a step of their own.
const WAITING_SCENARIOS: [&str; 2] = ["collect::", "reclaim::"];
const WAITING_FAULTS: [&str; 2] = ["abandoned::", "backup_bucket::a_backup_to_a_bucket_that_stalls"];

/// Steps that only compute, and don't depend on the clock. They run at the lowest priority beside the steps that follow them,
/// which leave the processors idle whenever they wait for a timeout.
pub(crate) const BACKGROUND: [&str; 4] =
    ["compilation of tests, and clippy", "simulation", "tests of pure crates", "documentation"];

/// The packages whose tests only compute.
const PURE: [&str; 10] = [
    "esker-access",
    "esker-checker",
    "esker-durability",
    "esker-erasure",
    "esker-iam",
    "esker-index",
    "esker-s3",
    "esker-seal",
    "esker-sim",
    "esker-types",
];

/// The modules of the clients that come from conda-forge, like the sources of imports, and run in their step.
const MC: &str = "mc::";
const OPENTOFU: &str = "opentofu::";
/// The test that needs the AWS provider, which takes more than a minute of processor time just to start a few times.
const PROVIDER: &str = "opentofu::the_provider";

/// What a step may know.
pub(crate) struct Context<'a> {
    /// The repository.
    pub(crate) workspace: &'a Workspace,
    /// How much the tests do.
    pub(crate) length: Length,
    /// Where tests note what they measured.
    pub(crate) report: Option<&'a Path>,
    /// Whether all steps run.
    pub(crate) is_whole: bool,
    /// The programs and the end-to-end tests.
    pub(crate) programs: Compiled,
    /// The same, and all other tests.
    pub(crate) everything: Compiled,
}

/// What was compiled, once a step needed it.
#[derive(Default)]
pub(crate) struct Compiled {
    build: OnceLock<Build>,
    /// Of steps that run together, only one compiles.
    compiling: Mutex<()>,
}

impl Compiled {
    fn get(&self, compile: impl FnOnce() -> Result<Build, TaskError>) -> Result<&Build, TaskError> {
        let _compiling = self.compiling.lock().unwrap_or_else(PoisonError::into_inner);
        match self.build.get() {
            Some(build) => Ok(build),
            None => compile().map(|build| self.build.get_or_init(|| build)),
        }
    }
}

/// One step.
pub(crate) struct Step {
    /// What it proves, in a few words.
    pub(crate) name: &'static str,
    /// How many seconds it may take on two slow cores (2.0 GHz) that compiled nothing before. Test programs of the end-to-end steps
    /// are ended after this time; the other steps only show it.
    pub(crate) budget: u64,
    /// Runs it. [`TaskError::Missing`] if this machine lacks a tool for it.
    pub(crate) run: fn(&Context<'_>, Duration) -> Result<(), TaskError>,
}

/// All steps. The end-to-end steps that wait most come first, since they leave the most time to compiling the other tests.
pub(crate) const STEPS: &[Step] = &[
    Step { name: "formatting", budget: 10, run: formatting },
    Step { name: "tidy rules", budget: 10, run: |context, _| tidy::check(context.workspace) },
    Step { name: "shared dependencies", budget: 20, run: |context, _| shared::check(context.workspace) },
    Step { name: "compilation of programs", budget: 1200, run: |context, _| context.build().map(drop) },
    Step { name: "fuzzing, briefly", budget: 50, run: fuzzing },
    Step {
        name: "compilation of tests, and clippy",
        budget: 3000,
        run: |context, _| context.everything()?.without_warnings(),
    },
    Step { name: "simulation", budget: 1200, run: simulation },
    Step { name: "tests of pure crates", budget: 2400, run: pure_tests },
    Step { name: "documentation", budget: 900, run: documentation },
    Step { name: "end to end: long waits", budget: 600, run: end_to_end_waits },
    Step { name: "end to end: containers", budget: 900, run: end_to_end_containers },
    Step { name: "end to end: monitoring", budget: 250, run: end_to_end_monitoring },
    Step { name: "end to end: upgrades", budget: 400, run: end_to_end_upgrades },
    Step { name: "end to end: one node", budget: 750, run: end_to_end_scenarios },
    Step { name: "end to end: Python and command line clients", budget: 600, run: end_to_end_clients },
    Step { name: "end to end: imports, mc and OpenTofu", budget: 300, run: end_to_end_imports },
    Step { name: "end to end: partitions", budget: 200, run: end_to_end_partitions },
    Step { name: "end to end: clusters", budget: 900, run: end_to_end_clusters },
    Step { name: "unit and property tests", budget: 500, run: unit_tests },
    Step { name: "end to end: faults", budget: 1500, run: end_to_end_faults },
];

impl Context<'_> {
    /// Some of all test programs.
    fn tests(&self, is_wanted: impl Fn(&TestProgram) -> bool) -> Result<Vec<TestProgram>, TaskError> {
        Ok(self.everything()?.tests.iter().filter(|program| is_wanted(program)).cloned().collect())
    }

    /// The programs and the end-to-end tests; compiles them at the first call.
    fn build(&self) -> Result<&Build, TaskError> {
        let workspace = self.workspace;
        self.programs.get(|| {
            std::thread::scope(|scope| {
                if self.is_whole {
                    scope.spawn(move || fetch_ahead(workspace));
                }
                Build::programs(workspace)
            })
        })
    }

    fn everything(&self) -> Result<&Build, TaskError> {
        self.everything.get(|| Build::everything(self.workspace))
    }
}

/// Fetches, while the compiler works, what later steps take from the network. Each of them looks again, and tells what is missing.
fn fetch_ahead(workspace: &Workspace) {
    let _ = venv::ensure(workspace).and_then(|venv| helm::ensure(workspace, &venv));
    let _ = containers::debian(workspace);
}

fn formatting(context: &Context<'_>, _: Duration) -> Result<(), TaskError> {
    component(context, "fmt")?;
    run(&mut context.workspace.cargo(&["fmt", "--all", "--check"]))
}

fn unit_tests(context: &Context<'_>, _: Duration) -> Result<(), TaskError> {
    let programs = context.tests(|program| match program.package.as_str() {
        "e2e" => program.target == "lib",
        package => !PURE.contains(&package),
    })?;
    test_programs::run_all(programs, context.length, Priority::Normal)
}

fn pure_tests(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    let programs = context.tests(|program| PURE.contains(&program.package.as_str()))?;
    test_programs::run_all(programs, context.length, Priority::Lowest(budget))
}

/// Examples in the documentation, and that it can be made: its links lead somewhere. The programs' pages, which only developers
/// make, take a check of every dependency.
fn documentation(context: &Context<'_>, _: Duration) -> Result<(), TaskError> {
    rustdoc::check(context.workspace, context.build()?.program("esker-xtask")?, build::LINTS)?;
    if context.length == Length::Short {
        return Ok(());
    }
    let mut command = context.workspace.cargo(&["doc", "--locked", "--workspace", "--no-deps"]);
    run(command.env("RUSTDOCFLAGS", "-D warnings"))
}

/// Simulated clusters in which things fail: a fixed number of seeds, so that the time does not depend on chance.
fn simulation(context: &Context<'_>, _: Duration) -> Result<(), TaskError> {
    let seeds: &[&str] = match context.length {
        Length::Short => &["--seeds", "0..14", "--coverage", "common"],
        Length::Long => &["--seeds", "0..5000", "--coverage", "all"],
    };
    let mut simulator = Command::new(context.build()?.program("esker-sim")?);
    simulator.current_dir(context.workspace.root()).args(["--jobs", "2"]).args(seeds);
    run(&mut niced(&simulator))
}

fn fuzzing(context: &Context<'_>, _: Duration) -> Result<(), TaskError> {
    fuzz::run(context.workspace, context.build()?.program("driver")?, &fuzz::FuzzArgs::brief())
}

/// Garbage collection, reclamation of space, and a backup that stalls.
fn end_to_end_waits(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    let run_only = |target: &str, threads: &str, names: [&str; 2]| {
        end_to_end(context, budget, target, &[threads, names[0], names[1]], &[])
    };
    std::thread::scope(|scope| {
        let faults = scope.spawn(|| run_only("test faults", "--test-threads=1", WAITING_FAULTS));
        let scenarios = run_only("test scenarios", "--test-threads=2", WAITING_SCENARIOS);
        scenarios.and(faults.join().expect("steps don't panic"))
    })
}

/// The arguments that leave these tests out.
fn skipping(names: &[&'static str]) -> Vec<&'static str> {
    names.iter().flat_map(|name| ["--skip", *name]).collect()
}

fn end_to_end_scenarios(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    end_to_end(context, budget, "test scenarios", &skipping(&WAITING_SCENARIOS), &[])
}

/// Several processes. What needs to cut nodes off is told by its name, and runs in the step for partitions.
fn end_to_end_clusters(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    end_to_end(context, budget, "test cluster", &["--skip", PARTITIONS], &[])
}

/// Data of releases and, if `ESKER_RELEASED` names them, released binaries. `--nocapture` lets the tests say which they lacked.
fn end_to_end_upgrades(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    end_to_end(context, budget, "test upgrades", &["--test-threads=1", "--nocapture"], &[])
}

/// Trials wait for elections and timeouts, so several run at a time. `cargo xtask faults` measures each of them alone.
fn end_to_end_faults(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    let mut args = skipping(&WAITING_FAULTS);
    let threads = match context.length {
        Length::Short => "--test-threads=3",
        Length::Long => "--test-threads=2",
    };
    args.extend([threads, "--skip", PARTITIONS]);
    end_to_end(context, budget, "test faults", &args, &[])
}

fn end_to_end_partitions(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    cluster::namespaces()?;
    end_to_end(context, budget, "test cluster", &[PARTITIONS], &[])?;
    end_to_end(context, budget, "test faults", &["--test-threads=2", PARTITIONS], &[])
}

/// Alert rules and the dashboard, with Prometheus and clusters that fail.
fn end_to_end_monitoring(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    cluster::namespaces()?;
    need(&[
        ("prometheus", "--version", "prometheus"),
        ("promtool", "--version", "prometheus"),
        ("strace", "-V", "strace"),
    ])?;
    end_to_end(context, budget, "test monitoring", &[], &[])
}

/// Looks for programs, each with an argument that makes it do nothing and with Debian's package.
fn need(tools: &[(&str, &str, &str)]) -> Result<(), TaskError> {
    match tools.iter().find(|(tool, asked, _)| !works(tool, &[asked])) {
        None => Ok(()),
        Some((tool, _, package)) => {
            Err(TaskError::Missing(format!("{tool} is not installed (Debian's package {package})")))
        }
    }
}

fn end_to_end_clients(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    need(&[("restic", "version", "restic"), ("rclone", "version", "rclone")])?;
    need(&[("chromium", "--version", "chromium"), ("chromedriver", "--version", "chromium-driver")])?;
    need(&[("/usr/sbin/nats-server", "--version", "nats-server")])?;
    // It has no argument that only shows its version.
    if !Path::new("/usr/lib/rabbitmq/bin/rabbitmq-server").exists() {
        return Err(TaskError::Missing(
            "RabbitMQ is not installed (Debian's package rabbitmq-server)".to_owned(),
        ));
    }
    if std::env::var_os("ESKER_AWS_CLI").is_none() {
        return Err(TaskError::Missing(
            "ESKER_AWS_CLI is not set (conda-forge's package awscli; see docs/developing.md)".to_owned(),
        ));
    }
    let venv = venv::ensure(context.workspace)?;
    end_to_end(
        context,
        budget,
        "test clients",
        &["--skip", MC, "--skip", OPENTOFU],
        &[("ESKER_E2E_VENV", &venv)],
    )
}

/// Imports from MinIO and SeaweedFS, and two clients that Debian does not have either.
fn end_to_end_imports(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    let missing = |what: &str, package: &str| {
        Err(TaskError::Missing(format!("{what} (conda-forge's package {package}; see docs/developing.md)")))
    };
    // Midnight Commander is called `mc`, too, and fails with these arguments.
    let tools: [(&str, &[&str], &str); 4] = [
        ("minio", &["--version"], "minio-server"),
        ("mc", &["--json", "--version"], "minio-client"),
        ("weed", &["version"], "seaweedfs"),
        ("tofu", &["-version"], "opentofu"),
    ];
    if let Some((tool, _, package)) = tools.iter().find(|(tool, args, _)| !works(tool, args)) {
        return missing(&format!("{tool} is not installed"), package);
    }
    let venv = venv::ensure(context.workspace)?;
    let variables = [("ESKER_E2E_VENV", venv.as_path())];
    end_to_end(context, budget, "test clients", &["--skip", PROVIDER, MC, OPENTOFU], &variables)?;
    end_to_end(context, budget, "test imports", &["--test-threads=2"], &variables)?;
    match (context.length, std::env::var_os("ESKER_AWS_PROVIDER")) {
        (Length::Short, _) => Ok(()),
        (Length::Long, Some(_)) => end_to_end(context, budget, "test clients", &[PROVIDER], &variables),
        (Length::Long, None) => {
            missing("the rest passed, but ESKER_AWS_PROVIDER is not set", "terraform-provider-aws")
        }
    }
}

/// The image, the Compose files and the Helm chart. They wait for health checks most of the time, so two run at once.
fn end_to_end_containers(context: &Context<'_>, budget: Duration) -> Result<(), TaskError> {
    let venv = venv::ensure(context.workspace)?;
    let helm = helm::ensure(context.workspace, &venv)?;
    let images = containers::images(context.workspace, context.build()?.program("esker")?)?;
    let variables = [
        ("ESKER_E2E_VENV", venv.as_path()),
        ("ESKER_HELM", helm.as_path()),
        ("ESKER_IMAGE", Path::new(&images.esker)),
        ("HAPROXY_IMAGE", Path::new(&images.debian)),
    ];
    end_to_end(context, budget, "test containers", &["--test-threads=2"], &variables)
}

/// Runs one program of the end-to-end tests against the binary that was built.
fn end_to_end(
    context: &Context<'_>,
    budget: Duration,
    target: &str,
    args: &[&str],
    variables: &[(&str, &Path)],
) -> Result<(), TaskError> {
    let build = context.build()?;
    let program = build.tests.iter().find(|program| program.package == "e2e" && program.target == target);
    let program =
        program.ok_or_else(|| TaskError::Check(format!("the end-to-end tests have no {target}")))?;
    let mut command = program.command();
    command.args(args).env("ESKER_BIN", build.program("esker")?);
    command.envs(variables.iter().copied());
    let threads: Option<usize> =
        args.iter().find_map(|arg| arg.strip_prefix("--test-threads=")?.parse().ok());
    let mut limits = Limits { time: Some(budget), threads: threads.unwrap_or_else(test_programs::cores) };
    if context.length == Length::Long {
        limits.time = None;
        command.env("ESKER_LONG", "1").arg("--include-ignored");
    }
    if let Some(report) = context.report {
        command.env("ESKER_REPORT", report);
    }
    let ended = supervise(&mut command, limits)?;
    if args.contains(&"--nocapture") || ended.failure.is_some() {
        println!("{}", ended.output);
    }
    println!(
        "{target}: {} passed, {} failed, {} left to --long, in {:.0} s",
        ended.passed,
        ended.failed,
        ended.ignored,
        ended.took.as_secs_f64()
    );
    print!("{}", ended.slow_tests());
    if let Some(why) = &ended.failure {
        return Err(TaskError::Check(format!("{target}: {why}")));
    }
    ended.not_run().map_or(Ok(()), |what| Err(TaskError::NotRun(format!("{what}; the rest passed"))))
}

/// Fails as missing if the toolchain lacks a component.
fn component(context: &Context<'_>, name: &str) -> Result<(), TaskError> {
    let mut command = context.workspace.cargo(&[name, "--version"]);
    let missing = |_| TaskError::Missing(format!("cargo {name} is not installed (rustup component add)"));
    crate::process::output(&mut command).map(drop).map_err(missing)
}
