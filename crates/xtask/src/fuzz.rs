//! Fuzzing: the targets are plain functions in `fuzz/`, driven here for seconds and by cargo-fuzz for hours.
//!
//! The driver of `fuzz/` needs no nightly compiler and no coverage feedback, so every machine can run it.

use crate::build::Build;
use crate::process::{TaskError, run as run_command};
use crate::workspace::Workspace;
use clap::Args;
use std::path::Path;
use std::process::Command;

/// How to fuzz.
#[derive(Args)]
pub(crate) struct FuzzArgs {
    /// Seconds for each target.
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// Only this target.
    #[arg(long)]
    target: Option<String>,
    /// First seed; the same seed feeds the same input.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

impl FuzzArgs {
    /// What `verify` runs.
    pub(crate) fn brief() -> FuzzArgs {
        FuzzArgs { seconds: 1, target: None, seed: 1 }
    }
}

/// Builds the driver and runs it.
pub(crate) fn build_and_run(workspace: &Workspace, args: &FuzzArgs) -> Result<(), TaskError> {
    let build = Build::of(workspace, &["--package", "esker-fuzz", "--bin", "driver"])?;
    run(workspace, build.program("driver")?, args)
}

/// Runs the driver.
pub(crate) fn run(workspace: &Workspace, driver: &Path, args: &FuzzArgs) -> Result<(), TaskError> {
    let mut driver = Command::new(driver);
    driver.current_dir(workspace.root()).args([
        "--seconds",
        &args.seconds.to_string(),
        "--seed",
        &args.seed.to_string(),
    ]);
    if let Some(target) = &args.target {
        driver.args(["--target", target]);
    }
    run_command(&mut driver)
}
