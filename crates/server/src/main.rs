//! The binary `esker`.

mod address_book;
mod admin;
mod audit_log;
mod background;
mod backup;
mod banner;
mod batch;
mod bench;
mod certificates;
mod clock;
mod console;
mod control;
mod damaged_index;
mod damaged_log;
mod damaged_marker;
mod dial;
mod directory;
mod forming;
mod health;
mod identities;
mod identity_key;
mod index_scrub;
mod key_ring;
mod kubernetes;
mod lifecycle;
mod lost_fences;
mod manual;
mod metadata;
mod metadata_client;
mod node;
mod node_network;
mod open_stores;
mod pending_services;
mod plural;
mod prefix_matches;
mod probe;
#[cfg(test)]
mod reference;
mod register;
#[cfg(test)]
mod register_tests;
mod rejoin;
mod restart;
mod root;
mod run;
mod s3_client;
mod settings;
mod stand_in;
mod start_error;
mod stop;
mod telemetry;
mod undo;
mod unjoined_node;
mod usage;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use esker_env::OsDisk;
use esker_storage::IndexStart;
use open_stores::Words;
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
Examples:
  esker server
      Serves S3 on 127.0.0.1:9000 and keeps everything in ./esker-data. The first start prints root keys.
  ESKER_ROOT_ACCESS_KEY=admin ESKER_ROOT_SECRET_KEY=change-me esker server --data-dir /var/lib/esker
      Serves with your own root keys.
  esker server --address :9000 --domain s3.example.net
      Also answers bucket.s3.example.net.";

#[derive(Subcommand)]
enum Command {
    /// Runs a node until it is stopped by SIGTERM or Ctrl-C
    Server {
        #[command(flatten)]
        given: Box<SettingsSource>,

        /// TOML file with settings, named like the flags but with underscores: data_dir = "/var/lib/esker"
        #[arg(long, env = "ESKER_CONFIG", value_name = "FILE")]
        config: Option<PathBuf>,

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
    /// Shows the state of a cluster and changes its nodes
    #[command(after_help = admin::HELP)]
    Admin(Box<admin::Admin>),
    /// Backs up a running node or cluster to a directory or a bucket
    Backup(Box<backup::Backup>),
    /// Makes a new node or cluster from a backup, or checks a backup
    Restore(Box<backup::Restore>),
    /// Saves what is left of a cluster that lost its majority
    Salvage(Box<backup::Salvage>),
    /// Lists the versions whose data is lost, and records that you accept the loss
    AcceptLoss(Box<backup::AcceptLoss>),
    /// Repairs a stopped lone node whose index or log is corrupt
    Recover(Box<backup::Recover>),
    /// Adds, lists and removes users
    #[command(after_help = identities::HELP)]
    User(Box<identities::Users>),
    /// Makes, lists and removes access keys
    #[command(after_help = identities::HELP)]
    Key(Box<identities::Keys>),
    /// Gives users policies, and explains what they may do
    #[command(after_help = identities::HELP)]
    Policy(Box<identities::Policies>),
    /// Adds and lists accounts, whose buckets and users are apart from one another
    #[command(after_help = identities::HELP)]
    Account(Box<identities::Accounts>),
    /// Adds, lists and removes devices for one-time codes
    #[command(after_help = identities::HELP)]
    Mfa(Box<identities::MfaDevices>),
    /// Publishes, limits, empties and removes buckets
    Bucket(Box<identities::Buckets>),
    /// Shows what changed in a bucket between two moments
    #[command(after_help = undo::HELP)]
    Diff(Box<undo::Diff>),
    /// Returns a bucket, or a part of it, to what it was at a moment
    #[command(after_help = undo::HELP)]
    Undo(Box<undo::Undo>),
    /// Shows how far back a bucket can be seen, and sets how long it remembers removed versions
    History(Box<undo::History>),
    /// Shows how much buckets and their folders hold
    Usage(Box<identities::Usage>),
    /// Restores, copies, tags or locks the objects of a list
    #[command(after_help = batch::HELP)]
    Batch(Box<batch::Batch>),
    /// Explains, simulates and pauses lifecycle rules
    #[command(after_help = lifecycle::HELP)]
    Lifecycle(Box<lifecycle::Lifecycle>),
    /// Checks a node's health, for containers and load balancers
    #[command(after_help = health::HELP)]
    Health(health::Ask),
    /// Puts a load on any S3 endpoint and reports how it was answered
    #[command(after_help = bench::HELP)]
    Bench(Box<bench::Bench>),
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

const SERVER_HELP: &str = "\
A flag overrides its environment variable, which overrides the configuration file.

Examples:
  esker server --data-dir /srv/esker --address 0.0.0.0:9000 --region eu-central-1
  esker server --data-dir /srv/system --data-dir /srv/disk-2 --data-dir /srv/disk-3
  esker server --config /etc/esker.toml
  esker server --config /etc/esker.toml --check-config";

/// The command line, with the names that settings had in earlier releases.
fn command() -> clap::Command {
    let help = format!("{SERVER_HELP}\n\n{}", settings::former_names());
    Cli::command()
        .mut_subcommand("server", |server| settings::with_former_variables(server).after_help(help))
        .mut_subcommand("restore", backup::with_short_help)
        .mut_subcommand("recover", backup::with_short_help)
        .mut_subcommand("salvage", backup::with_short_help)
}

fn main() -> ExitCode {
    let given = Cli::from_arg_matches(&command().get_matches());
    match given.unwrap_or_else(|error| error.format(&mut command()).exit()).command {
        Command::Server { given, config, check_config: true, .. } => {
            match check_config(*given, config.as_deref()) {
                Ok(settings) => banner::settings_are_valid(&settings.remarks),
                Err(error) => {
                    banner::failure(&error);
                    ExitCode::FAILURE
                }
            }
        }
        Command::Server { given, config, rebuild_blob_index, replace_data_dir, rejoin_as_new, .. } => {
            let index = if rebuild_blob_index { IndexStart::Rebuild } else { IndexStart::Recover };
            server(*given, config.as_deref(), &Words { index, replaced: replace_data_dir }, rejoin_as_new)
        }
        Command::Admin(admin) => run_brief(admin::run(*admin), admin::AdminError::exit_code),
        Command::Backup(given) => run_brief(given.run(), backup::BackupError::exit_code),
        Command::Restore(given) => run_brief(given.run(), backup::BackupError::exit_code),
        Command::AcceptLoss(given) => run_brief(given.run(), backup::BackupError::exit_code),
        Command::Salvage(given) => run_brief(given.run(), backup::BackupError::exit_code),
        Command::Recover(given) => run_brief(given.run(), backup::BackupError::exit_code),
        Command::User(given) => run_brief(identities::run_user(*given), identities::IamError::exit_code),
        Command::Key(given) => run_brief(identities::run_key(*given), identities::IamError::exit_code),
        Command::Policy(given) => run_brief(identities::run_policy(*given), identities::IamError::exit_code),
        Command::Mfa(given) => run_brief(identities::run_mfa(*given), identities::IamError::exit_code),
        Command::Account(given) => {
            run_brief(identities::run_account(*given), identities::IamError::exit_code)
        }
        Command::Bucket(given) => run_brief(identities::run_bucket(*given), identities::IamError::exit_code),
        Command::Diff(given) => run_brief(undo::run_diff(*given), undo::UndoError::exit_code),
        Command::History(given) => run_brief(undo::run_history(*given), undo::UndoError::exit_code),
        Command::Undo(given) => run_brief(undo::run_undo(*given), undo::UndoError::exit_code),
        Command::Usage(given) => run_brief(identities::run_usage(*given), identities::IamError::exit_code),
        Command::Batch(given) => run_brief(batch::run(*given), batch::BatchError::exit_code),
        Command::Lifecycle(given) => run_brief(lifecycle::run(*given), identities::IamError::exit_code),
        Command::Health(ask) => run_brief(health::run(ask), health::HealthError::exit_code),
        Command::Bench(given) => bench::bench(*given),
        Command::Completions(given) => manual::completions(&given, command()),
        Command::Man(given) => manual::man(&given, command()),
        Command::Kubernetes(given) => {
            run_brief(kubernetes::run(given), kubernetes::KubernetesError::exit_code)
        }
    }
}

/// The settings, with all files read that they name.
fn check_config(given: SettingsSource, config: Option<&Path>) -> Result<Settings, start_error::StartError> {
    let settings = Settings::load(given, config)?;
    settings.server_tls(Arc::new(OsDisk), clock::clock())?;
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
        .and_then(|settings| rejoin::prepare(settings, old, &OsDisk))
        .and_then(|settings| run::server(&settings, words));
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            banner::failure(&error);
            ExitCode::FAILURE
        }
    }
}

/// Runs a command that asks once, on this thread, and prints what it finds.
fn run_brief<E: std::error::Error>(
    command: impl Future<Output = Result<String, E>>,
    exit_code: fn(&E) -> ExitCode,
) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            banner::failure(&error);
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(command) {
        Ok(text) => banner::answer(&text),
        Err(error) => {
            banner::failure(&error);
            exit_code(&error)
        }
    }
}
