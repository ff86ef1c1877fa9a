//! `esker reader`: the named readers of a bucket's change feed (changes 2, 4).

use crate::context::Context;
use crate::format::{align_right, counted, span, table};
use crate::location::whole_bucket;
use crate::report::Report;
use crate::{Error, terminal};
use clap::{Args, Subcommand};
use esker_client::Client;
use esker_client::api::feed::{Feed, Reader};
use esker_client::api::mirrors::READER_PREFIX;
use serde_json::json;

pub(crate) const HELP: &str = "\
A reader is a named position in a bucket's change feed. The bucket keeps the changes that a reader has not read.

Examples:
  esker reader add photos thumbnails --max-lag 3d
  esker changes photos --reader thumbnails
  esker reader list photos";

const ENDS_MIRROR: &str = "A mirror stops for good if its reader is removed or skips a change. It can only be replaced, or promoted with --force.\n";

#[derive(Subcommand)]
pub(crate) enum ReaderCommand {
    /// Adds a reader at the end of the feed; an existing one keeps its position
    Add {
        #[command(flatten)]
        reader: ReaderArgs,
        /// The reader expires when its oldest unread change is this old, at most 30d [default for a new reader: 7d]
        #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
        max_lag: Option<u32>,
    },
    /// Lists the readers that you may change, with their lag
    List {
        /// The bucket
        #[arg(value_parser = whole_bucket)]
        bucket: String,
    },
    /// Moves a reader to the end of the feed, past its unread changes; an expired one works again
    Skip {
        #[command(flatten)]
        reader: ReaderArgs,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Removes a reader, and discards its unread changes
    Remove {
        #[command(flatten)]
        reader: ReaderArgs,
        /// Does not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args)]
pub(crate) struct ReaderArgs {
    /// The bucket
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// The reader's name
    name: String,
}

fn whole_seconds(text: &str) -> Result<u32, String> {
    let time = crate::amounts::time(text).map_err(|error| error.to_string())?;
    let seconds = u32::try_from(time.as_secs()).ok().filter(|_| time.subsec_nanos() == 0);
    seconds.ok_or_else(|| "the lag must be a whole number of seconds, from 1s to 30d".to_owned())
}

/// Carries out `esker reader`.
pub(crate) async fn run(cx: &Context, command: ReaderCommand) -> Result<Report, Error> {
    let client = &cx.client;
    match command {
        ReaderCommand::Add { reader: ReaderArgs { bucket, name }, max_lag } => {
            let reader = find(client.add_reader(&bucket, &name, max_lag).await?, &bucket, &name)?;
            if reader.expired { Err(expired(&bucket, &name)) } else { Ok(describe(&reader)) }
        }
        ReaderCommand::List { bucket } => Ok(list(&client.feed(&bucket).await?)),
        ReaderCommand::Skip { reader: ReaderArgs { bucket, name }, yes } => {
            if !yes {
                let note = if name.starts_with(READER_PREFIX) { ENDS_MIRROR } else { "" };
                confirm(client, &bucket, &name, note, "Move it to the end of the feed?").await?;
            }
            Ok(describe(&find(client.skip_reader(&bucket, &name).await?, &bucket, &name)?))
        }
        ReaderCommand::Remove { reader: ReaderArgs { bucket, name }, yes } => {
            let note = if name.starts_with(READER_PREFIX) { ENDS_MIRROR } else { "" };
            if !yes {
                confirm(client, &bucket, &name, note, "Remove it?").await?;
            }
            client.remove_reader(&bucket, &name).await?;
            Ok(Report::new(format!("{name} is removed\n{note}"), &json!({ "name": name, "removed": true })))
        }
    }
}

/// The reader with this name.
pub(crate) fn find(feed: Feed, bucket: &str, name: &str) -> Result<Reader, Error> {
    feed.readers.into_iter().find(|reader| reader.name == name).ok_or_else(|| {
        Error::Failed(format!(
            "{bucket} has no reader {name} that you may use\n\
             see esker reader list {bucket}, or add it with esker reader add {bucket} {name}"
        ))
    })
}

/// The error for a reader that has expired.
pub(crate) fn expired(bucket: &str, name: &str) -> Error {
    Error::Failed(format!(
        "the reader {name} has expired, and has missed changes or was restored from a backup\n\
         run esker reader skip {bucket} {name}, then list the bucket to catch up"
    ))
}

/// Shows what would be discarded, and asks.
async fn confirm(client: &Client, bucket: &str, name: &str, note: &str, question: &str) -> Result<(), Error> {
    let unread = match find(client.feed(bucket).await?, bucket, name)?.unread {
        Some(unread) => format!("has {}", counted(unread, "unread change", "unread changes")),
        None => "has expired".to_owned(),
    };
    let plan =
        format!("The reader {name} {unread}. It will never get the changes that it has not read.\n{note}");
    terminal::confirm_change(&plan, question)
}

fn describe(reader: &Reader) -> Report {
    let (Reader { name, position, .. }, lag) = (reader, span(reader.max_lag_seconds.into()));
    Report::new(format!("{name} is at {position}, and expires if it lags by {lag}\n"), reader)
}

fn list(feed: &Feed) -> Report {
    let mut rows = table(&["READER", "STATE", "UNREAD", "LAG", "MAX LAG", "POSITION", "OWNER"]);
    align_right(&mut rows, &[2, 3, 4]);
    for reader in &feed.readers {
        let (state, unread, lag) = match reader.unread {
            Some(unread) if reader.lag_unknown => ("active", unread.to_string(), "unknown".to_owned()),
            Some(unread) => ("active", unread.to_string(), span(reader.lag_seconds)),
            None => ("expired", "-".to_owned(), "-".to_owned()),
        };
        rows.add_row([
            reader.name.clone(),
            state.to_owned(),
            unread,
            lag,
            span(reader.max_lag_seconds.into()),
            reader.position.clone(),
            reader.owner.clone(),
        ]);
    }
    Report::new(
        if feed.readers.is_empty() { "no readers\n".to_owned() } else { rows.trim_fmt() + "\n" },
        feed,
    )
}
