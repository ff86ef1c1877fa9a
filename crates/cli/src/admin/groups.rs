//! `esker admin groups`, and `esker admin cluster set --groups`.

use super::read;
use super::s3_port::{S3Port, command};
use crate::format::{align_right, bytes, table};
use crate::location::whole_bucket;
use crate::report::Report;
use crate::{Error, terminal};
use clap::{Args, Subcommand};
use esker_client::Request;
use esker_client::api::Call;
use esker_client::api::cluster::groups::{Group, Groups, State};
use std::num::NonZeroU16;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(250);
/// How long new groups are awaited. Founding one takes about two seconds.
const PATIENCE: Duration = Duration::from_secs(60);
const WAITING: &str = "A group opens once enough active nodes answer to be its voters, and no backup is running or was interrupted in the last ten minutes; esker admin groups shows when";

#[derive(Args)]
pub(super) struct GroupsArgs {
    #[command(subcommand)]
    command: Option<GroupsCommand>,
}

#[derive(Subcommand)]
enum GroupsCommand {
    /// Lists the groups; the default
    List,
    /// Shows the group that holds a bucket
    Show {
        /// The bucket's name
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
    /// Chooses the group of a bucket that does not exist yet
    Assign {
        /// The bucket's name
        #[arg(value_parser = whole_bucket)]
        bucket: String,
        /// `new` founds a group for this bucket alone; a number names an existing group
        #[arg(long, value_name = "new|GROUP", value_parser = target, required_unless_present = "clear")]
        to: Option<String>,
        /// Forgets the choice
        #[arg(long, conflicts_with = "to")]
        clear: bool,
    },
}

pub(super) fn count(text: &str) -> Result<String, &'static str> {
    let is_valid = text == "auto" || text.parse::<NonZeroU16>().is_ok();
    is_valid.then(|| text.to_owned()).ok_or("expected auto, or a number of groups from 1 to 2048")
}

fn target(text: &str) -> Result<String, &'static str> {
    (text == "new" || text.parse::<u16>().is_ok())
        .then(|| text.to_owned())
        .ok_or("expected new, or a group's number")
}

pub(super) async fn run(port: &S3Port, args: GroupsArgs) -> Result<Report, Error> {
    let request = match args.command {
        None | Some(GroupsCommand::List) => Call::ListGroups.request(),
        Some(GroupsCommand::Show { bucket }) => Call::ListGroups.request().query("bucket", &bucket),
        Some(GroupsCommand::Assign { bucket, to, .. }) => return assign(port, bucket, to).await,
    };
    let groups = ask(port, request).await?;
    Ok(Report::indented(text(&groups), &groups))
}

async fn assign(port: &S3Port, bucket: String, to: Option<String>) -> Result<Report, Error> {
    let request = command(Call::AssignBucket).query("bucket", &bucket);
    let groups = ask(port, request.query("to", to.as_deref().unwrap_or("any")).repeatable()).await?;
    let assigned = |groups: &Groups| {
        groups.groups.iter().find(|it| it.assigned.contains(&bucket)).map(|it| (it.group, it.state))
    };
    let groups = wait(port, groups, |groups| !matches!(assigned(groups), Some((_, State::Founding)))).await;
    let text = match assigned(&groups) {
        None => format!("{bucket} is not assigned to a group\n"),
        Some((group, State::Founding)) => {
            return Err(Error::Failed(format!(
                "{bucket} is assigned to group {group}, which is not open yet. {WAITING}"
            )));
        }
        Some((group, State::Abandoned)) => {
            return Err(Error::Failed(format!(
                "group {group} lost a node before it opened; run the command again"
            )));
        }
        Some((group, _)) => format!("{bucket} will be created in group {group}\n"),
    };
    let document =
        serde_json::json!({ "bucket": bucket, "group": assigned(&groups).map(|(group, _)| group) });
    Ok(Report::indented(text, &document))
}

pub(super) async fn set(port: &S3Port, count: &str) -> Result<Report, Error> {
    let groups = ask(port, command(Call::SetGroupCount).query("count", count).repeatable()).await?;
    let wanted = count.parse().ok().filter(|wanted| *wanted > 1).unwrap_or(0);
    let takes_buckets =
        |it: &&Group| it.group > 0 && !it.reserved && !matches!(it.state, State::Founding | State::Abandoned);
    let is_done = |groups: &Groups| groups.groups.iter().filter(takes_buckets).count() >= wanted;
    let groups = wait(port, groups, is_done).await;
    let conclusion = match is_done(&groups) {
        true => "the setting is changed; existing buckets stay in their groups".to_owned(),
        false => format!("the setting is changed, but not all groups are open yet. {WAITING}"),
    };
    Ok(Report::indented(format!("{conclusion}\n\n{}", text(&groups)), &groups))
}

async fn ask(port: &S3Port, request: Request) -> Result<Groups, Error> {
    read(&port.0.endpoint(), port.send(request).await)
}

/// The groups once they are as wanted, or after a while.
async fn wait(port: &S3Port, mut groups: Groups, is_done: impl Fn(&Groups) -> bool) -> Groups {
    if !is_done(&groups) {
        terminal::note("esker: founding; this continues if the command is interrupted");
    }
    let began = Instant::now();
    while !is_done(&groups) && began.elapsed() < PATIENCE {
        sleep(POLL).await;
        // The change is made, even if this user may not list the groups.
        let Ok(newer) = ask(port, Call::ListGroups.request()).await else { break };
        groups = newer;
    }
    groups
}

fn text(groups: &Groups) -> String {
    let mut rows = table(&["GROUP", "STATE", "BUCKETS", "VERSIONS", "DATA", "LEADER", "VOTERS", "ASSIGNED"]);
    for group in groups.groups.iter().filter(|it| it.state != State::Abandoned || !it.assigned.is_empty()) {
        let state = match group.state {
            State::Founding => "founding",
            State::Open => "open",
            State::Moving => "moving",
            State::Unavailable => "UNAVAILABLE",
            State::Abandoned => "abandoned",
        };
        let cells = [
            Some(group.group.to_string()),
            Some(format!("{state}{}", if group.reserved { ", reserved" } else { "" })),
            group.buckets.map(|count| count.to_string()),
            group.versions.map(|count| count.to_string()),
            group.bytes.map(bytes),
            group.leader.clone(),
            Some(if group.group == 0 { "see esker admin status".to_owned() } else { group.voters.join(" ") }),
            Some(group.assigned.join(" ")),
        ];
        rows.add_row(
            cells.map(|cell| cell.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())),
        );
    }
    align_right(&mut rows, &[2, 3, 4]);
    format!("setting: --groups {}\n\n{rows}\n", groups.wanted)
}
