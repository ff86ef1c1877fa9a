//! The binary `esker`.

mod audit_log;
mod banner;
mod console;
mod disk_nodes;
mod health;
mod help;
mod host;
mod kubernetes;
mod manual;
mod mistaken_commands;
mod node_args;
mod process_nodes;
#[cfg(test)]
mod reference;
mod restart;
mod run;
mod settings;
mod setup;
mod signals;
mod systemd;
mod telemetry;
mod temporary;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use esker_cli::terminal::{failure, run_brief};
// Cargo would report it as unused, although tests need it for the features that it selects.
#[cfg(test)]
use esker_dev_features as _;
use esker_env::OsDisk;
use esker_node::open_stores::Words;
use esker_node::{clock, rejoin, start_error};
use esker_recovery::Command as Recovery;
use esker_storage::IndexStart;
use node_args::NodeArgs;
use settings::{Settings, SettingsSource};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, LazyLock};

/// What `--version` prints after the name. Scripts take the number as the second word.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let (number, commit) = (env!("CARGO_PKG_VERSION"), env!("BUILT_FROM"));
    format!("{number} (commit {commit}, format level {})", esker_types::FormatLevel::NEWEST)
});

/// Versioned S3 object storage: every version of every object, in one agreed order.
#[derive(Parser)]
#[command(name = "esker", version = VERSION.as_str(), about, max_term_width = 110, after_help = EXAMPLES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
A node has up to three ports:
  port     usually  server setting     flag of commands
  S3       9000     --address          --endpoint-url URL, or --endpoint URL
  console  9001     --console-address  health --address HOST:PORT
  cluster  9100     --cluster-address  admin --endpoint HOST:PORT

Examples (esker COMMAND --help has more):
  esker server
      Serves S3 on 127.0.0.1:9000 and keeps everything in ./esker-data. The first start prints root keys.
  ESKER_ROOT_ACCESS_KEY=admin ESKER_ROOT_SECRET_KEY=change-me esker server --data-dir /var/lib/esker
      Serves with your own root keys.
  esker server --address :9000 --domain s3.example.net
      Also answers bucket.s3.example.net.
  esker bucket add photos --versioned
  esker user add anna --policy read-write --bucket photos
  esker undo photos/2026/ --to '1h ago'";

#[derive(Subcommand)]
enum Command {
    /// Runs a node until it is stopped by SIGTERM or Ctrl-C
    Server {
        #[command(flatten)]
        given: Box<SettingsSource>,

        /// TOML file with settings, named like the flags but with underscores: data_dir = "/var/lib/esker"
        #[arg(long, env = "ESKER_CONFIG", value_name = "FILE")]
        config: Option<PathBuf>,

        /// Runs a store for tests on free ports, prints its address and keys as JSON, and removes it at the end
        #[arg(long, conflicts_with = "check_config")]
        temporary: bool,

        /// Checks the settings, says what is wrong with them, and ends: 0 if they can be used
        #[arg(long)]
        check_config: bool,

        /// Rebuilds the index of stored data from the segments that exist; give it once, after segments were lost
        #[arg(long)]
        rebuild_blob_index: bool,

        /// Takes an empty data directory into use in place of a disk that was replaced; give it once
        #[arg(long, value_name = "DIR")]
        replace_data_dir: Vec<PathBuf>,

        /// Moves the files of the node with this id aside, and joins the cluster as a new node; ignored for any other node
        #[arg(long, value_name = "NODE", value_parser = rejoin::OldNode::parse)]
        rejoin_as_new: Option<rejoin::OldNode>,
    },
    #[command(flatten)]
    Operator(esker_cli::Command),
    /// Backs up a running node or cluster to a directory or a bucket
    Backup(Box<esker_recovery::Backup>),
    /// Makes a new node or cluster from a backup, or checks one; the console's Restore is undo
    Restore {
        #[command(flatten)]
        given: Box<esker_recovery::Restore>,
        #[command(flatten)]
        node: Box<NodeArgs>,
    },
    /// Saves what is left of a cluster that lost its majority
    Salvage {
        #[command(flatten)]
        given: Box<esker_recovery::Salvage>,
        #[command(flatten)]
        node: Box<NodeArgs>,
    },
    /// Lists the versions whose data is lost, and records that you accept the loss
    AcceptLoss(Box<esker_recovery::AcceptLoss>),
    /// Repairs a stopped lone node whose index or log is corrupt
    Recover {
        #[command(flatten)]
        given: Box<esker_recovery::Recover>,
        #[command(flatten)]
        node: Box<NodeArgs>,
    },
    /// Empties the further data directories of a stopped node, so that each can be a --disk
    SplitDisks {
        #[command(flatten)]
        given: Box<esker_recovery::SplitDisks>,
        #[command(flatten)]
        node: Box<NodeArgs>,
    },
    /// Checks a node's health, for containers and load balancers
    #[command(after_help = health::HELP)]
    Health(health::Ask),
    /// Prints completions for a shell
    #[command(
        after_help = "Example:\n  esker completions bash > ~/.local/share/bash-completion/completions/esker"
    )]
    Completions(manual::Completions),
    /// Writes man pages into a folder
    #[command(hide = true)]
    Man(manual::Man),
    /// Does what the Helm chart needs done
    #[command(subcommand, hide = true, after_help = kubernetes::HELP)]
    Kubernetes(kubernetes::Kubernetes),
}

/// The command line, with the names that settings had in earlier releases.
fn command() -> clap::Command {
    help::with_groups(esker_cli::grammar::with_aliases(Cli::command()))
        .mut_subcommand("server", |server| help::with_summary(settings::with_former_variables(server)))
        .mut_subcommand("server", temporary::with_exclusions)
        .mut_subcommand("restore", node_args::with_short_help)
        .mut_subcommand("recover", node_args::with_short_help)
        .mut_subcommand("salvage", node_args::with_short_help)
        .mut_subcommand("split-disks", node_args::with_short_help)
}

fn main() -> ExitCode {
    let matches = command().try_get_matches().unwrap_or_else(|error| {
        let first = std::env::args_os().nth(1).unwrap_or_default();
        mistaken_commands::with_hint(error, &first.to_string_lossy(), &command()).exit()
    });
    let given = Cli::from_arg_matches(&matches);
    match given.unwrap_or_else(|error| error.format(&mut command()).exit()).command {
        Command::Server { given, config, check_config: true, .. } => {
            match check_config(*given, config.as_deref()) {
                Ok(settings) => banner::settings_are_valid(&settings.remarks),
                Err(error) => {
                    failure(&error);
                    ExitCode::FAILURE
                }
            }
        }
        Command::Server { given, temporary: true, .. } => exit_code(temporary_server(*given)),
        Command::Server { given, config, rebuild_blob_index, replace_data_dir, rejoin_as_new, .. } => {
            let index = if rebuild_blob_index { IndexStart::Rebuild } else { IndexStart::Recover };
            server(*given, config.as_deref(), &Words { index, replaced: replace_data_dir }, rejoin_as_new)
        }
        Command::Operator(command) => command.run(&host::host()),
        Command::Backup(given) => Recovery::Backup(given).run(),
        Command::Restore { given, node } => Recovery::Restore(given, node.settings()).run(),
        Command::AcceptLoss(given) => Recovery::AcceptLoss(given).run(),
        Command::Salvage { given, node } => Recovery::Salvage(given, node.settings()).run(),
        Command::Recover { given, node } => Recovery::Recover(given, node.settings()).run(),
        Command::SplitDisks { given, node } => Recovery::SplitDisks(given, node.settings()).run(),
        Command::Health(ask) => run_brief(health::run(ask), health::HealthError::exit_code),
        Command::Completions(given) => manual::completions(&given, command()),
        Command::Man(given) => manual::man(&given, command()),
        Command::Kubernetes(given) => {
            run_brief(kubernetes::run(given), kubernetes::KubernetesError::exit_code)
        }
    }
}

/// The settings, with all files read that they name.
fn check_config(given: SettingsSource, config: Option<&Path>) -> Result<Settings, start_error::StartError> {
    let mut settings = Settings::load(given, config)?;
    if let Some(disks) = &settings.node.disks {
        settings.remarks.extend(disk_nodes::check_paths(&settings.node, disks)?);
    }
    if let Some(file) = &settings.apply {
        let loaded = esker_cli::declaration::Declaration::load(file);
        loaded.map_err(|error| start_error::StartError::Apply(error.to_string()))?;
    }
    settings.server_tls(Arc::new(OsDisk), clock::clock())?;
    Ok(settings)
}

/// The flags for one start are about a single node.
fn refuse_with_disks(
    settings: Settings,
    words: &Words,
    old: Option<rejoin::OldNode>,
) -> Result<Settings, start_error::StartError> {
    let is_given = words.index == IndexStart::Rebuild || !words.replaced.is_empty() || old.is_some();
    if is_given && settings.node.disks.is_some() {
        return Err(start_error::StartError::Disk(
            "--rebuild-blob-index, --replace-data-dir and --rejoin-as-new don't go with --disk: start without them, empty \
             the disk's directory, and run `esker admin disk replace`"
                .to_owned(),
        ));
    }
    Ok(settings)
}

fn server(
    given: SettingsSource,
    config: Option<&Path>,
    words: &Words,
    old: Option<rejoin::OldNode>,
) -> ExitCode {
    esker_env::write_privately();
    let outcome = Settings::load(given, config)
        .map_err(start_error::StartError::from)
        .and_then(|settings| refuse_with_disks(settings, words, old))
        .and_then(|settings| Ok(Settings { node: rejoin::prepare(settings.node, old, &OsDisk)?, ..settings }))
        .and_then(|settings| run::server(&settings, words));
    exit_code(outcome)
}

fn temporary_server(given: SettingsSource) -> Result<(), start_error::StartError> {
    esker_env::write_privately();
    let directory = temporary::Directory::choose()?;
    let settings = Settings::temporary(given, directory.path())?;
    run::server(&settings, &Words { index: IndexStart::Recover, replaced: Vec::new() })
}

fn exit_code(outcome: Result<(), start_error::StartError>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            failure(&error);
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn nodes_report_the_version_of_the_program() {
        assert_eq!(esker_node::VERSION, env!("CARGO_PKG_VERSION"), "set it in crates/node/Cargo.toml too");
    }
}
