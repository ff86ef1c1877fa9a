//! `esker admin`: what operators ask of a cluster, through any of its nodes.

mod cluster_access;
mod disks;
mod erasure;
mod groups;
mod irreversible;
mod key_lines;
mod keys;
mod narrowing;
mod nodes;
mod retire;
mod root_keys;
mod s3_port;
mod table;
mod upgrade;
mod wrong_port;

use crate::report::Report;
use crate::{Error, Host};
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::api::cluster::status::Status;
use esker_rpc::transport::Network;
use esker_rpc::{AdminApi, AdminRequest, ControlError, DataLoss, SettingsChange};
use esker_types::units::parse_duration;
use esker_types::{ErasureMode, NodeId};
use root_keys::RootKeys;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;
use upgrade::UpgradeCommand;

pub use cluster_access::ClusterAccess;
pub use retire::{members_at, retire};

/// What `esker admin` is given.
#[derive(Args)]
pub(crate) struct Admin {
    #[command(flatten)]
    reach: ClusterAccess,

    /// Does not ask before a change that can't be reversed
    #[arg(long, global = true)]
    yes: bool,

    #[command(subcommand)]
    command: AnyCommand,
}

#[derive(Subcommand)]
enum AnyCommand {
    #[command(flatten)]
    OfCluster(Command),
    /// Makes, lists and rotates the keys that encrypt stored data; always asks the S3 address
    #[command(subcommand)]
    Key(keys::KeyCommand),
    /// Plans, shows, runs and verifies erasure coding; always asks the S3 address
    #[command(subcommand)]
    Erasure(erasure::ErasureCommand),
    /// Shows the Raft groups that hold the buckets, and chooses a bucket's group; always asks the S3 address
    Groups(groups::GroupsArgs),
}

pub(crate) const HELP: &str = "\
Every command works with the S3 address and your keys, as the aws command finds them: by
AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or by a profile in ~/.aws. Root
may do everything; a user needs esker:GetStatus and the command's own, such as esker:DrainNode.

If a cluster's secret is set, and no flag gives a URL or a profile, the cluster port is asked
instead: --endpoint HOST:PORT, or that of the node on this machine (ESKER_CLUSTER_ADDRESS, or
cluster_address in --config). It answers even if no gateway does, or the keys are lost.

Name a node by its id, by the beginning of its id, or by its address.

Exit codes: 0 done, 1 refused or failed, 2 wrong usage, 3 no answer, 4 not permitted, or wrong
secret or cluster, 5 no such node. With status --check: 6 problems, 7 only warnings.

Examples:
  esker admin status --endpoint http://10.0.0.1:9000
  ESKER_CLUSTER_SECRET_FILE=/etc/esker/secret esker admin status --endpoint 10.0.0.1:9100
  esker admin node add 10.0.0.4:9100       (that node was started with --await-join)
  esker admin node drain 7f3a";

#[derive(Subcommand)]
enum Command {
    /// Shows the cluster's state: nodes, groups, data, and what needs attention
    Status {
        #[command(flatten)]
        shown: Shown,
        /// Exits with 6 if anything needs attention, and with 7 if there are only warnings
        #[arg(long)]
        check: bool,
    },
    /// Lists, adds, drains, removes and replaces nodes
    #[command(subcommand)]
    Node(NodeCommand),
    /// Lists, replaces and drains the disks of servers that were started with --disk
    #[command(subcommand)]
    Disk(disks::DiskCommand),
    /// Changes the settings that all nodes share
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Upgrades a cluster to another release, node by node
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
    /// Shows the access keys of root, and changes them
    RootKey(RootKeys),
    /// Replaces the key that seals the secrets of users, if it was lost on every node
    #[command(subcommand)]
    IdentityKey(IdentityKeyCommand),
}

#[derive(Subcommand)]
enum IdentityKeyCommand {
    /// Makes a new key. Users then need new access keys and MFA devices, and root's keys are those of the settings
    Replace,
}

/// Which nodes a table shows.
#[derive(Args, Clone, Copy)]
struct Shown {
    /// Also shows nodes that were removed; JSON always has them
    #[arg(long)]
    all: bool,
}

#[derive(Subcommand)]
enum NodeCommand {
    /// Lists the nodes
    List(Shown),
    /// Adds a node that was started with --await-join
    Add {
        /// Where the new node listens for other nodes
        #[arg(value_name = "HOST:PORT")]
        address: String,
    },
    /// Moves a node's data and votes to other nodes; the node keeps serving meanwhile
    Drain {
        /// The node
        node: String,
    },
    /// Cancels a drain: the node stays and gets its share of the data again
    Undrain {
        /// The node
        node: String,
    },
    /// Removes a drained or lost node that no longer holds any data
    Remove {
        /// The node
        node: String,
    },
    /// Declares a node lost for good, so that other nodes rebuild its data
    Replace {
        /// The lost node
        node: String,
        /// Member that takes its place; nothing happens if there is no such member
        #[arg(long, value_name = "NODE")]
        with: Option<String>,
        /// Replace the node even if it may have the only copy of some data; that data is then lost for good
        #[arg(long)]
        accept_data_loss: bool,
    },
}

#[derive(Subcommand)]
enum ClusterCommand {
    /// Sets the number of replicas, voters and groups, and erasure coding; what you leave out stays as it is
    Set(Wanted),
}

#[derive(Args)]
#[group(required = true, multiple = true)]
struct Wanted {
    /// Replicas of each object, 1 to 16, as far as there are storage nodes
    #[arg(long, value_name = "COUNT")]
    replicas: Option<NonZeroU8>,
    /// Metadata nodes that vote, an odd number up to 9
    #[arg(long, value_name = "COUNT")]
    voters: Option<NonZeroU8>,
    /// Raft groups that take new buckets; set it on its own. Groups are never removed, copies between them move bytes, and
    /// account quotas become approximate. Always asks the S3 address
    #[arg(long, value_name = "COUNT|auto", value_parser = groups::count, conflicts_with_all = ["replicas", "voters", "erasure", "erasure_after", "erasure_rate"])]
    groups: Option<String>,
    /// Erasure code for large objects: off, auto, or one such as 4+2. The --erasure flags always ask the S3 address
    #[arg(long, value_name = "off|auto|K+M")]
    erasure: Option<ErasureMode>,
    /// Allows a code with one parity shard, which loses data if a sector fails during a rebuild
    #[arg(long, requires = "erasure")]
    accept_single_parity: bool,
    /// Age at which replicated data is coded in the background; at first 10m
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    erasure_after: Option<Duration>,
    /// Limit for background coding on each node; at first 100MiB/s
    #[arg(long, value_name = "RATE", value_parser = erasure::rate)]
    erasure_rate: Option<u64>,
}

/// The error for what the node at `endpoint` answered.
fn control_error(endpoint: &str, error: ControlError) -> Error {
    let endpoint = endpoint.to_owned();
    match error {
        error @ (ControlError::Refused(_) | ControlError::Gone(_)) => Error::Failed(error.to_string()),
        ControlError::NoSuchNode(node) => Error::NoSuchNode(node.to_string()),
        ControlError::Unavailable(why) => Error::Unreachable { endpoint, why },
        ControlError::Denied(why) => Error::Denied { endpoint, why },
    }
}

/// Gives the errors of jobs the exit codes that `esker admin` has for the same replies.
fn with_admin_code(endpoint: &str, error: Error) -> Error {
    match error {
        Error::Refused(refusal) => control_error(endpoint, s3_port::refused(refusal)),
        Error::WithHint { error, hint } => {
            Error::WithHint { error: Box::new(with_admin_code(endpoint, *error)), hint }
        }
        error => error,
    }
}

/// Reads what the node at `endpoint` answered.
fn read<T: DeserializeOwned>(endpoint: &str, answer: Result<String, ControlError>) -> Result<T, Error> {
    let json = answer.map_err(|error| control_error(endpoint, error))?;
    serde_json::from_str(&json)
        .map_err(|error| Error::Failed(format!("unexpected reply from {endpoint}: {error}")))
}

/// A member of the cluster, asked over the network.
struct Session {
    endpoint: String,
    control: Arc<dyn AdminApi>,
    /// None for who has only an account's keys: other nodes answer by the cluster's secret alone.
    others: Option<Network>,
    /// The S3 port, if that is how the member is asked.
    gateway: Option<Client>,
}

impl Session {
    async fn command(&self, request: AdminRequest) -> Result<(), Error> {
        self.control.operate(request).await.map(drop).map_err(|error| control_error(&self.endpoint, error))
    }

    async fn status(&self) -> Result<Status, Error> {
        read(&self.endpoint, self.control.status().await)
    }

    /// The node that an operator means.
    async fn node(&self, name: &str) -> Result<NodeId, Error> {
        nodes::find(&self.status().await?, name)
    }
}

/// Carries out a command and returns what to print.
pub(crate) async fn run(admin: Admin, host: &Host) -> Result<String, Error> {
    let format = admin.reach.common.format();
    report(admin, host).await?.render(format)
}

async fn report(admin: Admin, host: &Host) -> Result<Report, Error> {
    let Admin { reach, yes, command } = admin;
    if let AnyCommand::Key(keys::KeyCommand::Encrypt { bucket, .. }) = &command {
        crate::thin::note_room(&reach.clone().gateway()?.0, bucket).await;
    }
    if let Some(consequence) = irreversible::consequence(&command).filter(|_| !yes) {
        crate::terminal::confirm_irreversible(&consequence)?;
    }
    let command = match command {
        AnyCommand::Key(command) => return keys::run(reach, command, host).await,
        AnyCommand::Erasure(command) => return erasure::run(&reach.gateway()?, command).await,
        AnyCommand::Groups(args) => return groups::run(&reach.gateway()?, args).await,
        AnyCommand::OfCluster(Command::Cluster(ClusterCommand::Set(Wanted {
            groups: Some(count), ..
        }))) => {
            return groups::set(&reach.gateway()?, &count).await;
        }
        AnyCommand::OfCluster(Command::Cluster(ClusterCommand::Set(wanted)))
            if wanted.erasure.is_some()
                || wanted.erasure_after.is_some()
                || wanted.erasure_rate.is_some() =>
        {
            return erasure::set(&reach.gateway()?, &wanted).await;
        }
        AnyCommand::OfCluster(command) => command,
    };
    if let Command::RootKey(keys) = &command
        && let Some(data_dir) = keys.stopped_node()
    {
        return root_keys::reset_stopped(data_dir, host);
    }
    let session = reach.connect(host)?;
    let result = carry_out(&session, command).await;
    if let Err(Error::Unreachable { endpoint, .. }) = &result
        && *endpoint == session.endpoint
        && wrong_port::speaks_http(endpoint).await
    {
        return Err(Error::WrongPort(endpoint.clone()));
    }
    result
}

async fn carry_out(session: &Session, command: Command) -> Result<Report, Error> {
    match command {
        Command::Status { shown, check } => {
            let mut status = session.status().await?;
            status.complete_warnings();
            let has_quorum = status.groups.iter().all(|group| group.quorum);
            let mut report = show(&status, shown, table::status);
            if let Some(gateway) = session.gateway.as_ref().filter(|_| has_quorum) {
                report = crate::import::with_imports(gateway, report).await;
            }
            Ok(match check {
                true if !status.healthy => report.failing(Error::Unhealthy),
                true if !status.warnings.is_empty() => report.failing(Error::Warnings),
                _ => report,
            })
        }
        Command::Node(command) => change_nodes(session, command).await,
        Command::Disk(command) => disks::run(session, command).await,
        Command::Upgrade(command) => upgrade::run(session, command).await,
        Command::RootKey(keys) => root_keys::run(session, keys).await,
        Command::IdentityKey(IdentityKeyCommand::Replace) => {
            session.command(AdminRequest::ReplaceIdentityKey).await?;
            let text = "the cluster has a new identity key. All secrets that were sealed with the old one are lost: remove the access keys \
                and MFA devices of users, and make new ones. esker admin root-key shows root's keys\n";
            Ok(Report::indented(text, &json!({ "replaced": true })))
        }
        Command::Cluster(ClusterCommand::Set(Wanted { replicas, voters, .. })) => {
            let change = SettingsChange { replicas, voters };
            session.command(AdminRequest::ChangeSettings(change)).await?;
            let text = "the settings are changed; esker admin status shows when data and votes are where they belong\n";
            Ok(Report::indented(text, &json!({ "replicas": replicas, "voters": voters })))
        }
    }
}

async fn change_nodes(session: &Session, command: NodeCommand) -> Result<Report, Error> {
    match command {
        NodeCommand::List(shown) => Ok(show(&session.status().await?, shown, table::nodes)),
        NodeCommand::Add { address } => nodes::add(session, &address).await,
        NodeCommand::Drain { node } => drain(session, &node).await,
        NodeCommand::Undrain { node } => undrain(session, &node).await,
        NodeCommand::Remove { node } => {
            let node = session.node(&node).await?;
            session.command(AdminRequest::Remove(node)).await?;
            Ok(changed(node, "removed", format!("node {node} is removed\n")))
        }
        NodeCommand::Replace { node, with, accept_data_loss } => {
            let old = session.node(&node).await?;
            let new = match with {
                Some(new) => Some(session.node(&new).await?),
                None => None,
            };
            let loss = if accept_data_loss { DataLoss::Accepted } else { DataLoss::Refused };
            session.command(AdminRequest::Replace(old, new, loss)).await?;
            Ok(changed(
                old,
                "lost",
                format!("node {old} is declared lost; what it held is being rebuilt elsewhere\n"),
            ))
        }
    }
}

async fn drain(session: &Session, name: &str) -> Result<Report, Error> {
    let before = session.status().await?;
    let node = nodes::find(&before, name)?;
    session.command(AdminRequest::Drain(node)).await?;
    narrowing::tell(session, &before, node).await;
    let text = format!("node {node} is draining; when it is empty, esker admin node remove {node}\n");
    Ok(changed(node, "draining", text))
}

async fn undrain(session: &Session, name: &str) -> Result<Report, Error> {
    let node = session.node(name).await?;
    session.command(AdminRequest::Undrain(node)).await?;
    Ok(changed(node, "active", format!("node {node} stays, and gets its share of the data again\n")))
}

/// The report of a change of a node.
fn changed(node: NodeId, state: &str, text: String) -> Report {
    Report::indented(text, &json!({ "node": node.to_string(), "state": state }))
}

fn show(status: &Status, shown: Shown, table: fn(&Status) -> String) -> Report {
    let mut listed = status.clone();
    listed.nodes.retain(|node| shown.all || node.state != "removed");
    Report::indented(table(&listed), status)
}
