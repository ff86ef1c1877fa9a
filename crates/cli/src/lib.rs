//! The operators' commands. They reach a store only over the network, as any client does.

pub mod admin;
mod batch;
mod bench;
mod bucket;
pub mod dial;
pub mod format;
mod host;
mod iam;
mod identities;
mod lifecycle;
mod prefix_matches;
pub mod profile;
pub mod replies;
pub mod s3_client;
pub mod terminal;
mod undo;
mod usage;

pub use host::{ClusterCredentials, Host, SecretArgs};

use clap::Subcommand;
use std::process::ExitCode;
use terminal::run_brief;

/// The operators' commands.
#[derive(Subcommand)]
pub enum Command {
    /// Shows the state of a cluster and changes its nodes
    #[command(after_help = admin::HELP)]
    Admin(Box<admin::Admin>),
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
    Bucket(Box<bucket::Buckets>),
    /// Shows what changed in a bucket between two moments
    #[command(after_help = undo::HELP)]
    Diff(Box<undo::Diff>),
    /// Returns a bucket, or a part of it, to what it was at a moment
    #[command(after_help = undo::HELP)]
    Undo(Box<undo::Undo>),
    /// Shows how far back a bucket can be seen, and sets how long it remembers removed versions
    History(Box<undo::History>),
    /// Shows how much buckets and their folders hold
    Usage(Box<usage::Usage>),
    /// Restores, copies, tags or locks the objects of a list
    #[command(after_help = batch::HELP)]
    Batch(Box<batch::Batch>),
    /// Explains, simulates and pauses lifecycle rules
    #[command(after_help = lifecycle::HELP)]
    Lifecycle(Box<lifecycle::Lifecycle>),
    /// Puts a load on any S3 endpoint and reports how it was answered
    #[command(after_help = bench::HELP)]
    Bench(Box<bench::Bench>),
}

impl Command {
    /// Carries out the command, and prints its result.
    pub fn run(self, host: &Host) -> ExitCode {
        match self {
            Command::Admin(admin) => run_brief(admin::run(*admin, host), admin::AdminError::exit_code),
            Command::User(given) => run_brief(identities::run_user(*given), iam::IamError::exit_code),
            Command::Key(given) => run_brief(identities::run_key(*given), iam::IamError::exit_code),
            Command::Policy(given) => run_brief(identities::run_policy(*given), iam::IamError::exit_code),
            Command::Mfa(given) => run_brief(identities::run_mfa(*given), iam::IamError::exit_code),
            Command::Account(given) => run_brief(identities::run_account(*given), iam::IamError::exit_code),
            Command::Bucket(given) => run_brief(bucket::run(*given), iam::IamError::exit_code),
            Command::Diff(given) => run_brief(undo::run_diff(*given, host), undo::UndoError::exit_code),
            Command::History(given) => run_brief(undo::run_history(*given), undo::UndoError::exit_code),
            Command::Undo(given) => run_brief(undo::run_undo(*given, host), undo::UndoError::exit_code),
            Command::Usage(given) => run_brief(usage::run(*given), iam::IamError::exit_code),
            Command::Batch(given) => run_brief(batch::run(*given), batch::BatchError::exit_code),
            Command::Lifecycle(given) => run_brief(lifecycle::run(*given, host), iam::IamError::exit_code),
            Command::Bench(given) => bench::bench(*given, host.version),
        }
    }
}
