//! `esker queue`: the built-in queues, through the calls and permissions of SQS.

use crate::Error;
use crate::context::Context;
use crate::format::{counted, fields, table};
use crate::report::Report;
use crate::snapshots::{period, seconds};
use crate::terminal::{confirm_change, note};
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::sqs::{Queue, QueueSettings, queue_name};
use esker_s3::notification::TargetArn;
use serde_json::json;

pub(crate) const HELP: &str = "\
A queue holds the events of buckets until a consumer, written for Amazon SQS, has handled them.

Examples:
  esker queue add thumbnails --keep 1w
  esker bucket notification add photos thumbnails --suffix .jpg
  esker queue show thumbnails";

#[derive(Subcommand)]
pub(crate) enum QueueCommand {
    /// Creates a queue, and prints its URL
    Add(Settings),
    /// Lists your account's queues
    List,
    /// Shows a queue's ARN, settings and number of messages
    Show {
        /// The queue's name or ARN
        #[arg(value_parser = address)]
        name: String,
    },
    /// Changes a queue's settings; what you leave out stays as it is
    Set(Settings),
    /// Deletes all messages of a queue
    Purge(Deletion),
    /// Removes a queue with its messages; the events of buckets that still name it wait
    Remove(Deletion),
}

#[derive(Args)]
pub(crate) struct Settings {
    /// The queue's name
    name: String,
    /// How long a message is kept, 1m to 14d [default for a new queue: 4d]
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    keep: Option<u32>,
    /// How long a received message is hidden from consumers, up to 12h [default for a new queue: 30s]
    #[arg(long, value_name = "TIME", value_parser = seconds_or_zero)]
    visibility_timeout: Option<u32>,
    /// How long a consumer waits for a message, up to 20s [default for a new queue: 0]
    #[arg(long, value_name = "TIME", value_parser = seconds_or_zero)]
    receive_wait: Option<u32>,
}

#[derive(Args)]
pub(crate) struct Deletion {
    /// The queue's name
    name: String,
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// What stands for the `QueueUrl` of a queue with this name or ARN.
fn address(text: &str) -> Result<String, String> {
    if !text.starts_with("arn:") {
        return Ok(text.to_owned());
    }
    let TargetArn { account, name, .. } =
        TargetArn::parse(text).map_err(|error| error.message.into_owned())?;
    Ok(match account {
        Some(account) => format!("{account}/{name}"),
        None => name,
    })
}

fn seconds_or_zero(text: &str) -> Result<u32, String> {
    if matches!(text, "0" | "0s") { Ok(0) } else { seconds(text) }
}

impl Settings {
    fn values(&self) -> QueueSettings {
        QueueSettings {
            keep_seconds: self.keep,
            visibility_timeout_seconds: self.visibility_timeout,
            receive_wait_seconds: self.receive_wait,
        }
    }
}

/// Carries out `esker queue`.
pub(crate) async fn run(cx: &Context, command: QueueCommand) -> Result<Report, Error> {
    let client = &cx.client;
    match command {
        QueueCommand::Add(given) => {
            let name = &given.name;
            let added = client.add_queue(name, given.values()).await;
            let url = added.map_err(|error| match error.is("QueueNameExists") {
                true => Error::from(error).with_hint("esker queue set changes an existing queue".to_owned()),
                false => error.into(),
            })?;
            let text = format!(
                "{url}\n\nSend a bucket's events to it:\n  esker bucket notification add BUCKET {name}\n"
            );
            Ok(Report::new(text, &json!({ "name": name, "url": url })))
        }
        QueueCommand::List => list(client).await,
        QueueCommand::Show { name } => Ok(show(&of_queue(&name, client.queue(&name).await)?)),
        QueueCommand::Set(given) => {
            let (name, settings) = (&given.name, given.values());
            if settings == QueueSettings::default() {
                return Err(Error::Usage("give --keep, --visibility-timeout or --receive-wait".to_owned()));
            }
            of_queue(name, client.set_queue(name, settings).await)?;
            Ok(Report::new(format!("{name} is changed\n"), &json!({ "name": name, "changed": true })))
        }
        QueueCommand::Purge(given) => delete(client, &given, client.purge_queue(&given.name), "purged").await,
        QueueCommand::Remove(given) => {
            let report = delete(client, &given, client.remove_queue(&given.name), "removed").await?;
            note(
                "esker: note: any rules that name it stay, and their events wait; see esker bucket notification list BUCKET",
            );
            Ok(report)
        }
    }
}

/// Names the queue in the error if it does not exist.
fn of_queue<T>(name: &str, result: Result<T, esker_client::Error>) -> Result<T, Error> {
    result.map_err(|error| match error.is("QueueDoesNotExist") {
        true => Error::Failed(format!("there is no queue {name}; see esker queue list")),
        false => error.into(),
    })
}

async fn list(client: &Client) -> Result<Report, Error> {
    let urls = client.queue_urls().await?;
    let (mut rows, mut queues) = (table(&["QUEUE", "URL"]), Vec::new());
    for url in &urls {
        let name = queue_name(url);
        rows.add_row([name, url.as_str()]);
        queues.push(json!({ "name": name, "url": url }));
    }
    let text = if queues.is_empty() { "no queues".to_owned() } else { rows.trim_fmt() };
    Ok(Report::new(text + "\n", &json!({ "queues": queues })))
}

fn show(queue: &Queue) -> Report {
    let time = |seconds| if seconds == 0 { "0s".to_owned() } else { period(seconds) };
    let lines = [
        ("ARN", queue.arn.clone()),
        ("messages", format!("{} waiting, {} in flight", queue.messages, queue.messages_in_flight)),
        ("keep", time(queue.keep_seconds)),
        ("visibility timeout", time(queue.visibility_timeout_seconds)),
        ("receive wait", time(queue.receive_wait_seconds)),
        ("policy", queue.policy.as_ref().map_or_else(|| "none".to_owned(), |policy| format!("{policy:#}"))),
    ];
    Report::new(fields(&queue.name, &lines), queue)
}

/// Awaits `deletion` only once it is confirmed.
async fn delete(
    client: &Client,
    Deletion { name, yes }: &Deletion,
    deletion: impl Future<Output = Result<(), esker_client::Error>>,
    outcome: &str,
) -> Result<Report, Error> {
    if !yes {
        let messages = match of_queue(name, client.queue(name).await) {
            Ok(queue) => counted(queue.all_messages(), "message", "messages"),
            Err(error) if error.is("AccessDenied") => "all messages".to_owned(),
            Err(error) => return Err(error),
        };
        confirm_change(
            &format!("The queue {name} will be {outcome}, which deletes {messages} for good.\n"),
            "Continue?",
        )?;
    }
    of_queue(name, deletion.await)?;
    Ok(Report::new(format!("{name} is {outcome}\n"), &json!({ "name": name, outcome: true })))
}
