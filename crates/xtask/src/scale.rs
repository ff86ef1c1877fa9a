//! `cargo xtask scale`: counts what requests cost in simulated clusters of several sizes.

use crate::build::Build;
use crate::process::{TaskError, run};
use crate::workspace::Workspace;
use clap::Args;
use std::process::Command;

#[derive(Args)]
pub(crate) struct ScaleArgs {
    /// The sizes of the clusters
    #[arg(long, value_name = "N,N…", default_value = "8,32,128")]
    nodes: String,
    /// How many nodes of each have the metadata role, at least 3
    #[arg(long, value_name = "N", default_value = "3")]
    metadata_nodes: String,
    /// Give all nodes the metadata role, and spread buckets over so many Raft groups; leaves out garbage and healing
    #[arg(long, value_name = "N|auto", conflicts_with = "metadata_nodes")]
    groups: Option<String>,
}

/// Builds the simulator, which prints the tables.
pub(crate) fn count(workspace: &Workspace, args: &ScaleArgs) -> Result<(), TaskError> {
    let build = Build::of(workspace, &["--workspace", "--bin", "esker-sim"])?;
    let mut simulator = Command::new(build.program("esker-sim")?);
    match &args.groups {
        Some(groups) => simulator.args(["--groups", groups.as_str()]),
        None => simulator.args(["--metadata-nodes", args.metadata_nodes.as_str()]),
    };
    run(simulator.args(["--scale", &args.nodes]))
}
