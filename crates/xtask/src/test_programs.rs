//! Runs compiled test programs without cargo: several at a time, each package within its budget.

use crate::budgets;
use crate::process::{TaskError, niced};
use crate::runner::Length;
use crate::supervise::{Ended, Limits, supervise};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// One compiled test program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TestProgram {
    /// The package that it tests.
    pub(crate) package: String,
    /// `lib`, `bin`, `test` or `bench`, and the target's name.
    pub(crate) target: String,
    pub(crate) executable: PathBuf,
    /// Where tests expect to run: the package's folder.
    pub(crate) folder: PathBuf,
    /// The simulator that it runs in place of the one of its own build.
    pub(crate) simulator: Option<PathBuf>,
}

/// How test programs share the processors with other steps.
#[derive(Clone, Copy)]
pub(crate) enum Priority {
    /// They run alone, each within its package's budget.
    Normal,
    /// They get what others leave, so only this longer limit applies.
    Lowest(Duration),
}

/// What the tests of one package came to.
struct Tally {
    package: String,
    passed: usize,
    failed: usize,
    ignored: usize,
    /// How long its programs ran, one after another.
    took: Duration,
}

/// Runs unit, integration and property tests: as many programs at a time as there are cores, so that none idles behind the
/// slowest test of a program.
pub(crate) fn run_all(
    programs: Vec<TestProgram>,
    length: Length,
    priority: Priority,
) -> Result<(), TaskError> {
    let mut queue = programs;
    // The longest first: what is left at the end is short.
    queue.sort_by_key(|program| std::cmp::Reverse(budgets::of_package(&program.package)));
    let queue = Mutex::new(VecDeque::from(queue));
    let results = Mutex::new(Vec::new());
    // In the loop's head, the lock would be held while the program runs.
    let next = || lock(&queue).pop_front();
    let lane = || {
        while let Some(program) = next() {
            let ended = run_one(&program, length, priority);
            lock(&results).push((program, ended));
        }
    };
    std::thread::scope(|scope| (0..cores()).for_each(|_| drop(scope.spawn(lane))));
    tally(results.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// How many cores there are, and so how many tests a program runs at a time by default.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(2, std::num::NonZero::get)
}

impl TestProgram {
    /// Runs it as `cargo test` does.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.folder).env("CARGO_MANIFEST_DIR", &self.folder);
        command.envs(self.simulator.iter().map(|path| ("ESKER_SIM_BIN", path)));
        command
    }
}

fn run_one(program: &TestProgram, length: Length, priority: Priority) -> Result<Ended, TaskError> {
    let long = length == Length::Long;
    let mut command = program.command();
    let threads = budgets::threads_of_package(&program.package);
    command.env("RUST_TEST_THREADS", threads.to_string());
    if long {
        command.env("ESKER_LONG", "1");
        // Benchmarks have no harness that would understand it.
        command.args(program.target.starts_with("test ").then_some("--include-ignored"));
    } else {
        // A short run judges a change, so it must not fail on a rare case that has nothing to do with it.
        command.env("PROPTEST_RNG_SEED", "1");
    }
    let (mut command, limit) = match priority {
        Priority::Normal => (command, budgets::of_package(&program.package)),
        Priority::Lowest(limit) => (niced(&command), limit),
    };
    supervise(&mut command, Limits { time: (!long).then_some(limit), threads })
}

fn tally(results: Vec<(TestProgram, Result<Ended, TaskError>)>) -> Result<(), TaskError> {
    let mut tallies: Vec<Tally> = Vec::new();
    let mut failures = Vec::new();
    for (program, ended) in results {
        let ended = ended?;
        let name = format!("{} {}", program.package, program.target);
        let slow = ended.slow_tests();
        if !slow.is_empty() {
            print!("{name}:\n{slow}");
        }
        if let Some(why) = &ended.failure {
            println!("--- {name}\n{}\n--- {name}: {why}", ended.output);
            failures.push(format!("{name}: {why}"));
        }
        let tally = match tallies.iter_mut().find(|tally| tally.package == program.package) {
            Some(tally) => tally,
            None => {
                let package = program.package.clone();
                tallies.push(Tally { package, passed: 0, failed: 0, ignored: 0, took: Duration::ZERO });
                tallies.last_mut().expect("just pushed")
            }
        };
        tally.passed += ended.passed;
        tally.failed += ended.failed;
        tally.ignored += ended.ignored;
        tally.took += ended.took;
    }
    tallies.sort_by_key(|tally| std::cmp::Reverse(tally.took));
    for tally in &tallies {
        let budget = budgets::of_package(&tally.package).as_secs();
        let Tally { package, passed, failed, ignored, took } = tally;
        println!(
            "{:>7.1} s of {budget:>4}  {package}: {passed} passed, {failed} failed, {ignored} ignored",
            took.as_secs_f64()
        );
    }
    if failures.is_empty() { Ok(()) } else { Err(TaskError::Check(failures.join("; "))) }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
