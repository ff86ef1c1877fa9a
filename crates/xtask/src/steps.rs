//! What `verify` runs, in order: cheap checks first, so that a slip is told within seconds.
//!
//! One build with the `dev` profile serves all tests and images; a long run adds the `long` profile. No release build is made. Every cargo
//! call is `--locked`, so that `Cargo.lock` stays as it is.

use crate::build::{self, Build};
use crate::parts::Part;
use crate::process::{TaskError, need, need_from_conda_forge, need_target, niced, path_with, run};
use crate::runner::Length;
use crate::supervise::{Limits, listed, supervise};
use crate::test_programs::{self, Priority, TestProgram};
use crate::workspace::{Workspace, without_package_variables};
use crate::{book, cluster, containers, fuzz, helm, rustdoc, shared, tidy, venv};
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// The module of the scenarios that need network namespaces.
const PARTITIONS: &str = "partitions::";

/// The soak, which needs them, too.
pub(crate) const SOAK: &str = "soak::nothing_is_lost";

/// The module of the tests that run a Kubernetes cluster.
const KUBERNETES: &str = "kubernetes::";

/// Tests that spend most of their time waiting for the product's timeouts, by their programs. They have a step of their own.
const WAITING_SCENARIOS: [&str; 3] = ["collect::", "erase::", "reclaim::"];
const WAITING_FAULTS: [&str; 2] = ["abandoned::", "backup_bucket::a_backup_to_a_bucket_that_stalls"];

/// Steps that only compute, and don't depend on the clock. They run at the lowest priority beside the steps that follow them,
/// which leave the processors idle whenever they wait for a timeout.
pub(crate) const BACKGROUND: [&str; 4] =
    ["compilation of tests, and clippy", "simulation", "tests of pure crates", "documentation"];

/// The packages whose tests only compute.
const PURE: [&str; 12] = [
    "esker-access",
    "esker-checker",
    "esker-durability",
    "esker-erasure",
    "esker-md5",
    "esker-iam",
    "esker-index",
    "esker-s3",
    "esker-seal",
    "esker-sim",
    "esker-thin",
    "esker-types",
];

/// The modules of the clients that have a step of their own in a long run.
const APPLICATIONS: [&str; 4] = ["applications::", "aws_cli_2::", "mc::", "opentofu::"];

/// The module of the clients that follow the guides of the book.
const GUIDES: &str = "guides::";

/// Tests of the console that first write up to a million objects. Each takes a part of its own.
const LARGE_FOLDERS: [&str; 2] = ["browser::console_archives", "browser::console_opens_a_large_folder"];

/// What a short run tests with other people's programs: each main program once, and the table of what a Deny covers.
const CLIENTS_SAMPLE: [&str; 10] = [
    "access_logs::the_commands_of_the_guide",
    "apply::an_export_of_every_setting",
    "aws_cli_2::",
    "boto3::boto3_sends_trailers",
    "boto3::botocore_can_send_nothing",
    "browser::console_uploads_deletes",
    "denials::",
    "fixture::",
    "key_service::the_commands_of_the_guide",
    "ldap::the_commands_of_the_guide",
];
const CONTAINERS_SAMPLE: [&str; 2] = ["cluster::versions_are_walked", "chart::the_plain_manifests"];
const GUIDES_SAMPLE: [&str; 3] = ["guides::every_script", "guides::first_steps", "guides::minio"];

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
    /// The commit under test.
    pub(crate) revision: String,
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
    /// How many seconds it may take in a short run, on two slow cores (2.0 GHz) that compiled nothing before. Test programs of the
    /// end-to-end steps are ended after this time; the other steps only show it. None if only a long run has this step.
    pub(crate) budget: Option<u64>,
    /// How many parts it has in a long run. With more than one, `run` must keep to its part's share.
    pub(crate) long_parts: usize,
    /// Runs it. [`TaskError::Missing`] if this machine lacks a tool for it.
    pub(crate) run: Run,
}

type Run = fn(&Context<'_>, Part) -> Result<(), TaskError>;

const fn step(name: &'static str, budget: Option<u64>, long_parts: usize, run: Run) -> Step {
    Step { name, budget, long_parts, run }
}

/// All steps. The end-to-end steps that wait most come first, since they leave the most time to compiling the other tests.
pub(crate) const STEPS: &[Step] = &[
    step("formatting", Some(10), 1, formatting),
    step("tidy rules", Some(10), 1, |context, _| tidy::check(context.workspace)),
    step("book", Some(30), 1, |context, _| book::build(context.workspace)),
    step("shared dependencies", Some(20), 1, |context, _| shared::check(context.workspace)),
    step("workflows, licences and sources", None, 1, workflows_and_licences),
    step("macOS", None, 1, macos),
    step("compilation of programs", Some(1200), 1, |context, _| context.build().map(drop)),
    step("fuzzing, briefly", Some(50), 1, fuzzing),
    step("compilation of tests, and clippy", Some(3000), 1, |context, _| {
        context.everything()?.without_warnings()
    }),
    step("simulation", Some(1200), 20, simulation),
    step("tests of pure crates", Some(2400), 3, pure_tests),
    step("documentation", Some(900), 1, documentation),
    step("end to end: long waits", Some(600), 1, end_to_end_waits),
    step("end to end: containers", Some(900), 1, end_to_end_containers),
    step("end to end: Kubernetes", None, 2, end_to_end_kubernetes),
    step("end to end: monitoring", None, 1, end_to_end_monitoring),
    step("end to end: upgrades", Some(400), 1, end_to_end_upgrades),
    step("end to end: one node", Some(750), 3, end_to_end_scenarios),
    step("end to end: Python and command line clients", Some(600), 1, end_to_end_clients),
    step("end to end: large folders", None, LARGE_FOLDERS.len(), end_to_end_large_folders),
    step("end to end: guides", Some(300), 1, end_to_end_guides),
    step("end to end: imports", None, 1, end_to_end_imports),
    step("end to end: applications", None, 1, end_to_end_applications),
    step("end to end: partitions", Some(200), 1, end_to_end_partitions),
    step("end to end: clusters", Some(1000), 2, end_to_end_clusters),
    step("end to end: faults", Some(1800), 6, end_to_end_faults),
    step("end to end: soak", None, 1, end_to_end_soak),
    step("unit and property tests", Some(500), 2, unit_tests),
];

impl Context<'_> {
    /// The filters that restrict a short run to these tests.
    fn sample(&self, names: &[&'static str]) -> Vec<&'static str> {
        match self.length {
            Length::Short => names.to_vec(),
            Length::Long => Vec::new(),
        }
    }

    /// Some of all test programs.
    fn tests(&self, is_wanted: impl Fn(&TestProgram) -> bool) -> Result<Vec<TestProgram>, TaskError> {
        let mut programs = self.everything()?.tests.clone();
        programs.retain(is_wanted);
        // Cargo names them as they are finished, and all parts must see one order.
        programs.sort_by_key(|program| (program.package.clone(), program.target.clone()));
        Ok(programs)
    }

    /// The programs and the end-to-end tests; compiles them at the first call.
    fn build(&self) -> Result<&Build, TaskError> {
        let workspace = self.workspace;
        self.programs.get(|| {
            std::thread::scope(|scope| {
                if self.is_whole {
                    scope.spawn(move || fetch_ahead(workspace));
                }
                Build::programs(workspace, self.length)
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

fn formatting(context: &Context<'_>, _: Part) -> Result<(), TaskError> {
    component(context, "fmt")?;
    run(&mut context.workspace.cargo(&["fmt", "--all", "--check"]))
}

fn workflows_and_licences(context: &Context<'_>, _: Part) -> Result<(), TaskError> {
    need_from_conda_forge("actionlint", &["-version"], "actionlint")?;
    need_from_conda_forge("cargo-deny", &["--version"], "cargo-deny")?;
    run(Command::new("actionlint").current_dir(context.workspace.root()))?;
    run(&mut context.workspace.cargo(&["deny", "--locked", "check", "licenses", "sources"]))
}

/// Type-checks the binary without linking it. Zig compiles the C code of dependencies, so that Apple's SDK is not needed.
fn macos(context: &Context<'_>, _: Part) -> Result<(), TaskError> {
    need_target("x86_64-apple-darwin")?;
    let path = path_with(&[&venv::ensure_dist(context.workspace)?.join("bin")]);
    let mut command = without_package_variables(Command::new("cargo-zigbuild"));
    command.current_dir(context.workspace.root()).env("PATH", path).env_remove("CARGO");
    run(command.args([
        "clippy",
        "--locked",
        "--target=x86_64-apple-darwin",
        "--package=esker",
        "--",
        "-Dwarnings",
    ]))
}

fn unit_tests(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let programs = context.tests(|program| match program.package.as_str() {
        "e2e" => program.target == "lib",
        package => !PURE.contains(&package),
    })?;
    test_programs::run_all(part.share(programs), context.length, Priority::Normal)
}

fn pure_tests(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let mut programs = context.tests(|program| PURE.contains(&program.package.as_str()))?;
    for program in programs.iter_mut().filter(|program| program.package == "esker-sim") {
        program.simulator = Some(context.build()?.program("esker-sim")?.to_owned());
    }
    test_programs::run_all(part.share(programs), context.length, Priority::Lowest(part.budget))
}

/// Examples in the documentation, and that it can be made: its links lead somewhere. The programs' pages, which only developers
/// make, take a check of every dependency.
fn documentation(context: &Context<'_>, _: Part) -> Result<(), TaskError> {
    rustdoc::check(context.workspace, context.build()?.program("esker-xtask")?, build::LINTS)?;
    if context.length == Length::Short {
        return Ok(());
    }
    let mut command = context.workspace.cargo(&["doc", "--locked", "--workspace", "--no-deps"]);
    run(command.env("RUSTDOCFLAGS", "-D warnings"))
}

/// Simulated clusters in which things fail. The seeds are fixed, so that neither result nor time depends on chance.
fn simulation(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let (seeds, coverage) = match context.length {
        // One round of all features, a seed that erases, one with the events of coding that the round misses, one that upgrades
        // further groups, three with starts that apply a file, two of which thin versions, one that locks keys and has access logs, and
        // two with a directory and a limit, and one that refuses a namesake.
        Length::Short => (
            "0..14,20..21,35..36,44..45,116..117,206..207,220..221,247..248,291..292,313..314,4793..4794"
                .to_owned(),
            "common",
        ),
        Length::Long => (format!("{:?}", part.seeds(5000)), "all"),
    };
    let mut simulator = Command::new(context.build()?.program("esker-sim")?);
    simulator.current_dir(context.workspace.root()).args(["--jobs", "2"]);
    simulator.args(["--seeds", &seeds, "--coverage", coverage]);
    run(&mut niced(&simulator))
}

fn fuzzing(context: &Context<'_>, _: Part) -> Result<(), TaskError> {
    fuzz::run(context.workspace, context.build()?.program("driver")?, &fuzz::FuzzArgs::brief())
}

/// Garbage collection, erasing, reclamation of space, and a backup that stalls.
fn end_to_end_waits(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let run_only = |target: &str, threads: &str, names: &[&str]| {
        end_to_end(context, part, target, &[&[threads], names].concat(), &[])
    };
    std::thread::scope(|scope| {
        let faults = scope.spawn(|| run_only("test faults", "--test-threads=1", &WAITING_FAULTS));
        let scenarios = run_only("test scenarios", "--test-threads=9", &WAITING_SCENARIOS);
        scenarios.and(faults.join().expect("steps don't panic"))
    })
}

/// The arguments that leave these tests out.
fn skipping(names: &[&'static str]) -> Vec<&'static str> {
    names.iter().flat_map(|name| ["--skip", *name]).collect()
}

fn end_to_end_scenarios(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    end_to_end(context, part, "test scenarios", &skipping(&WAITING_SCENARIOS), &[])
}

/// Several processes. What needs to cut nodes off is told by its name, and runs in the step for partitions.
fn end_to_end_clusters(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    end_to_end(context, part, "test cluster", &["--skip", PARTITIONS], &[])
}

/// Data of releases and, if `ESKER_RELEASED` names them, released binaries. `--nocapture` lets the tests say which they lacked.
fn end_to_end_upgrades(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    end_to_end(context, part, "test upgrades", &["--test-threads=1", "--nocapture"], &[])
}

/// Trials wait for elections and timeouts, so two run at a time; three starve one another on a slow machine.
/// `cargo xtask faults` measures each of them alone.
fn end_to_end_faults(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let mut args = skipping(&WAITING_FAULTS);
    args.extend(["--test-threads=2", "--skip", PARTITIONS, "--skip", SOAK]);
    end_to_end(context, part, "test faults", &args, &[])
}

/// It takes an hour by design, so the usual budget comes on top.
fn end_to_end_soak(context: &Context<'_>, mut part: Part) -> Result<(), TaskError> {
    cluster::namespaces()?;
    part.budget += Duration::from_hours(1);
    end_to_end(context, part, "test faults", &[SOAK], &[])
}

fn end_to_end_partitions(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    cluster::namespaces()?;
    end_to_end(context, part, "test cluster", &[PARTITIONS], &[])?;
    end_to_end(context, part, "test faults", &["--test-threads=2", PARTITIONS], &[])
}

/// Alert rules and the dashboard, with Prometheus and clusters that fail.
fn end_to_end_monitoring(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    cluster::namespaces()?;
    need(&[
        ("prometheus", "--version", "prometheus"),
        ("promtool", "--version", "prometheus"),
        ("strace", "-V", "strace"),
    ])?;
    end_to_end(context, part, "test monitoring", &[], &[])
}

fn end_to_end_clients(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    need(&[("chromium", "--version", "chromium"), ("chromedriver", "--version", "chromium-driver")])?;
    if context.length == Length::Long {
        need(&[("restic", "version", "restic"), ("rclone", "version", "rclone")])?;
        need(&[("/usr/sbin/nats-server", "--version", "nats-server")])?;
        // It has no argument that only shows its version.
        if !Path::new("/usr/lib/rabbitmq/bin/rabbitmq-server").exists() {
            return Err(TaskError::Missing(
                "RabbitMQ is not installed (Debian's package rabbitmq-server)".to_owned(),
            ));
        }
    }
    ["ESKER_AWS_CLI", "ESKER_APPLICATIONS"].into_iter().try_for_each(need_variable)?;
    let args = match context.length {
        Length::Short => CLIENTS_SAMPLE.to_vec(),
        Length::Long => [skipping(&APPLICATIONS), skipping(&LARGE_FOLDERS), skipping(&[GUIDES])].concat(),
    };
    end_to_end(context, part, "test clients", &args, &[])
}

fn end_to_end_large_folders(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    end_to_end(context, part, "test clients", &LARGE_FOLDERS, &[])
}

/// As [`need`], for programs that a variable leads to.
fn need_variable(name: &str) -> Result<(), TaskError> {
    let missing = || TaskError::Missing(format!("{name} is not set (see docs/developing.md)"));
    std::env::var_os(name).map(drop).ok_or_else(missing)
}

fn need_mc() -> Result<(), TaskError> {
    // Midnight Commander is called `mc`, too, and fails with these arguments.
    need_from_conda_forge("mc", &["--json", "--version"], "minio-client")
}

fn end_to_end_guides(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    cluster::namespaces()?;
    need_mc()?;
    need_from_conda_forge("minio", &["--version"], "minio-server")?;
    need_variable("ESKER_AWS_CLI")?;
    let names = match context.length {
        Length::Short => GUIDES_SAMPLE.to_vec(),
        Length::Long => {
            need(&[("haproxy", "-v", "haproxy"), ("prometheus", "--version", "prometheus")])?;
            vec![GUIDES]
        }
    };
    end_to_end(context, part, "test clients", &names, &[])
}

/// Imports from MinIO and SeaweedFS, replication to them, and mirrors.
fn end_to_end_imports(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    need_mc()?;
    need_from_conda_forge("minio", &["--version"], "minio-server")?;
    need_from_conda_forge("weed", &["version"], "seaweedfs")?;
    end_to_end(context, part, "test imports", &["--test-threads=2"], &[])
}

fn end_to_end_applications(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    need_mc()?;
    need_from_conda_forge("tofu", &["-version"], "opentofu")?;
    need(&[("docker-registry", "--version", "docker-registry"), ("skopeo", "--version", "skopeo")])?;
    ["ESKER_AWS_CLI", "ESKER_AWS_PROVIDER", "ESKER_APPLICATIONS"].into_iter().try_for_each(need_variable)?;
    let python = venv::ensure_applications(context.workspace)?.join("bin/python");
    end_to_end(
        context,
        part,
        "test clients",
        &APPLICATIONS,
        &[("ESKER_APPLICATIONS_PYTHON", python.as_path())],
    )
}

/// The image, the Compose files and the Helm chart. They wait for health checks most of the time, so two run at once.
fn end_to_end_containers(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    let args = [context.sample(&CONTAINERS_SAMPLE), vec!["--test-threads=2", "--skip", KUBERNETES]].concat();
    end_to_end_with_images(context, part, &args)
}

/// The chart under a real API server, controllers and kubelet.
fn end_to_end_kubernetes(context: &Context<'_>, part: Part) -> Result<(), TaskError> {
    cluster::namespaces()?;
    need_variable("ESKER_KUBERNETES")?;
    need(&["containerd", "runc", "catatonit"].map(|tool| (tool, "--version", tool)))?;
    end_to_end_with_images(context, part, &[KUBERNETES, "--test-threads=1"])
}

fn end_to_end_with_images(context: &Context<'_>, part: Part, args: &[&str]) -> Result<(), TaskError> {
    let helm = helm::ensure(context.workspace, &venv::ensure(context.workspace)?)?;
    let images = containers::images(context.workspace, context.build()?.program("esker")?)?;
    let variables = [
        ("ESKER_HELM", helm.as_path()),
        ("ESKER_IMAGE", Path::new(&images.esker)),
        ("HAPROXY_IMAGE", Path::new(&images.debian)),
    ];
    end_to_end(context, part, "test containers", args, &variables)
}

/// Runs one program of the end-to-end tests against the binary that was built.
fn end_to_end(
    context: &Context<'_>,
    part: Part,
    target: &str,
    args: &[&str],
    variables: &[(&str, &Path)],
) -> Result<(), TaskError> {
    let build = context.build()?;
    let program = build.tests.iter().find(|program| program.package == "e2e" && program.target == target);
    let program =
        program.ok_or_else(|| TaskError::Check(format!("the end-to-end tests have no {target}")))?;
    let mut command = program.command();
    // Each part gets its tests by name, in place of the filters.
    let tests = part.share(selected(program, args)?);
    if tests.is_empty() {
        return Err(TaskError::Check(format!("{target} has no test for {}", part.name())));
    }
    let options = args.iter().filter(|arg| arg.starts_with("--") && **arg != "--skip");
    command.args(options).arg("--exact").args(tests).env("ESKER_BIN", build.program("esker")?);
    command.env("ESKER_E2E_VENV", venv::ensure(context.workspace)?).envs(variables.iter().copied());
    let threads: Option<usize> =
        args.iter().find_map(|arg| arg.strip_prefix("--test-threads=")?.parse().ok());
    let limits = Limits { time: Some(part.budget), threads: threads.unwrap_or_else(test_programs::cores) };
    if context.length == Length::Long {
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

/// The tests that these arguments select. A filter that matches nothing is an error, or a renamed test would drop out unnoticed.
fn selected(program: &TestProgram, args: &[&str]) -> Result<Vec<String>, TaskError> {
    let all = listed(&program.command());
    match args.iter().find(|arg| !arg.starts_with("--") && !all.iter().any(|name| name.contains(**arg))) {
        Some(filter) => Err(TaskError::Check(format!("{}: no test matches {filter}", program.target))),
        None => Ok(listed(program.command().args(args))),
    }
}

/// Fails as missing if the toolchain lacks a component.
fn component(context: &Context<'_>, name: &str) -> Result<(), TaskError> {
    let mut command = context.workspace.cargo(&[name, "--version"]);
    let missing = |_| TaskError::Missing(format!("cargo {name} is not installed (rustup component add)"));
    crate::process::output(&mut command).map(drop).map_err(missing)
}
