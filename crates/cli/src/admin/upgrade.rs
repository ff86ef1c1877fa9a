//! `esker admin upgrade`: how far an upgrade has come, when the next node may be restarted, and the last step.

use super::cluster_access::control_at;
use super::{Session, read, table};
use crate::Error;
use crate::report::Report;
use crate::terminal;
use clap::Subcommand;
use esker_client::api::cluster::status::{Group, Node, Status, UNREADABLE};
use esker_client::api::cluster::upgrade::{Upgrade, Upgraded};
use esker_types::units::parse_duration;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Between two looks at the cluster.
const PAUSE: Duration = Duration::from_millis(500);
/// How often somebody who waits is told what for: some reasons only go when an operator sees to them.
const TELL_INTERVAL: Duration = Duration::from_secs(10);
/// A member of a group that was heard later than this may be gone.
const SILENT_SECONDS: f64 = 2.0;
/// Log entries that a member may lack because they are on their way to it.
const LAG_ENTRIES: u64 = 100;

#[derive(Subcommand)]
pub(super) enum UpgradeCommand {
    /// Shows which nodes run an older release
    Status,
    /// Checks whether the next node can be restarted: all nodes answer, and none lacks data
    Check {
        /// Waits until it can
        #[arg(long)]
        wait: bool,
        /// How long to wait at most [default: as long as it takes]
        #[arg(long, value_name = "TIME", requires = "wait", value_parser = patience)]
        timeout: Option<Duration>,
    },
    /// Finishes the upgrade: turns new features on, and rules out going back to the previous release
    Finish,
}

fn patience(text: &str) -> Result<Duration, String> {
    parse_duration(text).map_err(|error| error.to_string())
}

pub(super) async fn run(session: &Session, command: UpgradeCommand) -> Result<Report, Error> {
    match command {
        UpgradeCommand::Status => {
            upgrade(session).await.map(|upgrade| Report::indented(table::upgrade(&upgrade), &upgrade))
        }
        UpgradeCommand::Check { wait: false, .. } => Ok(check(session).await?.verdict()),
        UpgradeCommand::Check { wait: true, timeout } => {
            await_restart(session, timeout.unwrap_or(Duration::MAX)).await
        }
        UpgradeCommand::Finish => {
            session.control.finish_upgrade().await.map_err(session.failed())?;
            let text = "the upgrade is finished: older releases can't take part any more\n";
            Ok(Report::indented(text, &json!({ "finished": true })))
        }
    }
}

const MAY_RESTART: &str = "every node answers and has all its data: the next one may be restarted\n";
const INTERRUPTS: &str =
    "all disks of a server restart together: with fewer than three machines, that interrupts the service\n";

/// Whether the next node may be restarted.
#[derive(Default)]
struct Check {
    /// Why not.
    reasons: Vec<String>,
    /// Whether a server has disks that the cluster can't serve without, however long one waits.
    interrupts_service: bool,
}

impl Check {
    /// The command fails if there are reasons to wait.
    fn verdict(&self) -> Report {
        let Check { reasons, interrupts_service } = self;
        let document = json!({ "ready": reasons.is_empty(), "reasons": reasons, "interrupts_service": interrupts_service });
        match (&reasons[..], *interrupts_service) {
            ([], false) => Report::indented(MAY_RESTART, &document),
            ([], true) => Report::indented(format!("{MAY_RESTART}{INTERRUPTS}"), &document),
            _ => Report::indented("", &document).failing(Error::Failed(reasons.join("; "))),
        }
    }
}

async fn upgrade(session: &Session) -> Result<Upgrade, Error> {
    read(&session.endpoint, session.control.upgrade().await)
}

/// Returns once the next node may be restarted. The node that is asked may itself be restarting.
async fn await_restart(session: &Session, patience: Duration) -> Result<Report, Error> {
    let begun = Instant::now();
    let mut told = begun;
    loop {
        let found = match check(session).await {
            Err(error @ Error::Unreachable { .. }) => {
                Check { reasons: vec![error.to_string()], ..Check::default() }
            }
            found => found?,
        };
        if found.reasons.is_empty() || begun.elapsed() >= patience {
            return Ok(found.verdict());
        }
        if told.elapsed() >= TELL_INTERVAL {
            terminal::waits(&found.reasons.join("; "));
            told = Instant::now();
        }
        sleep(PAUSE).await;
    }
}

async fn check(session: &Session) -> Result<Check, Error> {
    let status = session.status().await?;
    let mut check = check_servers(&status);
    check.reasons.extend(reasons_to_wait(session, &status).await?);
    Ok(check)
}

/// The disks of a server restart together. With three machines, votes and replicas spread until none has a majority, so that
/// is worth waiting for.
fn check_servers(status: &Status) -> Check {
    let servers =
        status.redundancy.as_ref().map_or(&[][..], |redundancy| &redundancy.servers_with_majority[..]);
    let machines = |role: &str| {
        let nodes = status
            .nodes
            .iter()
            .filter(|node| node.state == "active" && node.roles.iter().any(|has| has == role));
        nodes.map(|node| &node.host).collect::<BTreeSet<_>>().len()
    };
    if machines("metadata") < 3 || machines("storage") < 3 {
        return Check { reasons: Vec::new(), interrupts_service: !servers.is_empty() };
    }
    let reason =
        |server| format!("the disks of {server} still have a majority of the voters or of some replicas");
    Check { reasons: servers.iter().map(reason).collect(), interrupts_service: false }
}

/// Why no node should be restarted now. Each node is asked itself: what others heard of it may be from before its restart.
/// Released nodes answer this, too.
async fn reasons_to_wait(session: &Session, status: &Status) -> Result<Vec<String>, Error> {
    let mut reasons = owed(status);
    let Some(peers) = &session.others else {
        reasons.extend(upgrade(session).await?.nodes.into_iter().filter(|node| !node.serves).map(
            |Upgraded { id, address, .. }| format!("node {id} ({address}) does not answer, or is starting"),
        ));
        return Ok(reasons);
    };
    let others = status.nodes.iter().filter(|node| takes_part(node) && node.id != status.node);
    let asked = others.filter(|node| !node.address.is_empty()).map(|node| async move {
        let told = match control_at(peers, &node.address) {
            Ok(control) => control.status().await.map_err(|error| error.to_string()),
            Err(why) => Err(why),
        };
        match told.and_then(|json| serde_json::from_str::<Status>(&json).map_err(|error| error.to_string())) {
            // A node that starts says that it is no member yet.
            Ok(told) if !told.nodes.is_empty() => None,
            Ok(_) => Some(format!("node {} ({}) is starting", node.id, node.address)),
            Err(why) => Some(format!("node {} ({}) does not answer here: {why}", node.id, node.address)),
        }
    });
    reasons.extend(futures::future::join_all(asked).await.into_iter().flatten());
    Ok(reasons)
}

fn takes_part(node: &Node) -> bool {
    node.state == "active" || node.state == "draining"
}

/// What nodes lack, as the leader knows it.
fn owed(status: &Status) -> Vec<String> {
    let mut reasons = status.problems.clone();
    // That count may never fall, so whoever waited for it would wait for ever.
    reasons.retain(|problem| !problem.contains(UNREADABLE));
    let data = &status.data;
    if data.moving > 0 {
        reasons.push(format!("{} placement groups are moving", data.moving));
    }
    if data.repairs.is_none() {
        reasons.push("it is not known whether replicas are late".to_owned());
    }
    reasons.extend(status.groups.iter().flat_map(late_members));
    reasons
}

/// Members of a group that the leader has not heard of lately, or that lack entries of its log.
fn late_members(group: &Group) -> Vec<String> {
    let late = group.followers.iter().filter_map(|follower| {
        let is_heard = follower.silent_seconds.is_some_and(|silent| silent < SILENT_SECONDS);
        let is_near = follower.lag_entries.is_some_and(|lag| lag <= LAG_ENTRIES);
        (!is_heard || !is_near)
            .then(|| format!("node {} has yet to follow group {}", follower.node, group.group))
    });
    late.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::cluster::status::{Data, Follower, Redundancy};

    #[test]
    fn a_server_whose_disks_have_a_majority_is_waited_for_only_if_they_can_spread() {
        let check = |hosts: &[&str], servers: &[&str]| {
            let node = |host: &&str| Node {
                host: (*host).to_owned(),
                state: "active".to_owned(),
                roles: vec!["metadata".to_owned(), "storage".to_owned()],
                ..Node::default()
            };
            let servers_with_majority = servers.iter().map(|server| (*server).to_owned()).collect();
            let redundancy = Some(Redundancy { servers_with_majority, ..Redundancy::default() });
            let found = check_servers(&Status {
                nodes: hosts.iter().map(node).collect(),
                redundancy,
                ..Status::default()
            });
            (found.reasons.len(), found.interrupts_service)
        };
        assert_eq!(check(&["a", "a", "b", "c"], &["a:1"]), (1, false));
        assert_eq!(check(&["a", "a", "b", "c"], &[]), (0, false));
        assert_eq!(check(&["a", "a", "a"], &[""]), (0, true));
    }

    #[test]
    fn a_blob_that_was_once_unreadable_holds_no_restart_back() {
        let lacking = "1 placement group lacks a replica";
        let status = Status {
            problems: vec!["1 blob was found without a readable replica".to_owned(), lacking.to_owned()],
            data: Data { repairs: Some(0), ..Data::default() },
            ..Status::default()
        };
        assert_eq!(owed(&status), [lacking]);
    }

    #[test]
    fn no_node_is_restarted_while_another_one_lacks_something() {
        let follower = |lag, silent| Follower {
            node: "00b".to_owned(),
            lag_entries: lag,
            silent_seconds: silent,
            ..Follower::default()
        };
        let status = |follower, data| Status {
            groups: vec![Group { quorum: true, followers: vec![follower], ..Group::default() }],
            data,
            ..Status::default()
        };
        let whole = Data { placement_groups: 128, repairs: Some(0), ..Data::default() };
        let near = follower(Some(3), Some(0.2));
        assert_eq!(owed(&status(near.clone(), whole.clone())), Vec::<String>::new());
        for (follower, data, because) in [
            (near.clone(), Data { moving: 2, ..whole.clone() }, "2 placement groups are moving"),
            (near, Data { repairs: None, ..whole.clone() }, "not known"),
            (follower(Some(3), Some(9.0)), whole.clone(), "node 00b has yet to follow group 0"),
            (follower(Some(5000), Some(0.1)), whole.clone(), "yet to follow"),
            (follower(None, None), whole, "yet to follow"),
        ] {
            let reasons = owed(&status(follower, data));
            assert!(reasons.len() == 1 && reasons[0].contains(because), "{reasons:?}");
        }
    }
}
