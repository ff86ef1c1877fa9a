//! `esker changes`: prints a bucket's change feed, once or continuously (changes 4).

use crate::context::Context;
use crate::location::{LOCATION, Location, explicit};
use crate::report::{Format, Report};
use crate::{Error, readers, terminal};
use clap::Args;
use esker_client::Client;
use esker_client::api::feed::Change;
use esker_s3::printable::printable;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Short enough for proxies, which often close a connection after 30 idle seconds.
const WAIT_SECONDS: u32 = 20;
/// A lease lasts at least half an hour, so most of that remains for an outage.
const LEASE_INTERVAL: Duration = Duration::from_secs(5 * 60);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(crate) const HELP: &str = "\
A bucket records changes only while it has a reader, or while somebody follows it.

Examples:
  esker changes photos/2026/ --follow
  esker reader add photos thumbnails
  esker changes photos --reader thumbnails --follow --json";

#[derive(Args)]
pub(crate) struct Changes {
    /// The bucket, or the keys in it that begin with a prefix
    #[arg(value_name = LOCATION, value_parser = explicit)]
    location: Location,
    /// Starts after this position, or at start or end [default: start, the oldest change kept; with --follow, end]
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    /// Waits for further changes, also while the server restarts
    #[arg(long)]
    follow: bool,
    /// Starts at this reader's position, and advances it past what was printed
    #[arg(long, value_name = "NAME", conflicts_with = "after")]
    reader: Option<String>,
    /// Allows a prefix with --reader, which then also advances past the changes of all other keys
    #[arg(long, requires = "reader")]
    skip_others: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Errors end the command, so that a wrong address is noticed, and reads don't wait.
    Reading,
    /// A page has arrived, so the position is exact and any request can be retried without a gap.
    Following,
}

impl Phase {
    async fn call<T>(
        self,
        request: impl AsyncFn() -> Result<T, esker_client::Error>,
    ) -> Result<T, esker_client::Error> {
        let mut has_warned = false;
        loop {
            match request().await {
                Err(error) if self == Phase::Following && error.is_transient() => {
                    if !std::mem::replace(&mut has_warned, true) {
                        terminal::note(&format!("esker: warning: {error}; retrying"));
                    }
                    sleep(RETRY_PAUSE).await;
                }
                result => return result,
            }
        }
    }
}

/// Carries out `esker changes`.
pub(crate) async fn run(cx: &Context, given: Changes) -> Result<Report, Error> {
    let (client, Location { bucket, prefix }) = (&cx.client, &given.location);
    let explain = |error: esker_client::Error| match &given.reader {
        Some(name) if error.is("ChangesExpired") => readers::expired(bucket, name),
        _ => Error::from(error),
    };
    let mut position = first_position(client, &given).await?;
    let (mut phase, mut lease_due) = (Phase::Reading, Instant::now());
    loop {
        if given.follow && given.reader.is_none() && lease_due <= Instant::now() {
            lease(client, bucket, phase).await?;
            lease_due = Instant::now() + LEASE_INTERVAL;
        }
        let wait = if phase == Phase::Following { WAIT_SECONDS } else { 0 };
        let page = phase.call(async || client.changes(bucket, prefix, &position, wait).await).await;
        let (changes, end) = page.map_err(explain)?;
        if given.follow && phase == Phase::Reading {
            terminal::note(&format!("esker: following {bucket}"));
            phase = Phase::Following;
        }
        terminal::print(&changes.iter().map(|change| line(change, cx.format)).collect::<String>())?;
        // Only after the page is flushed: an interruption repeats changes, and never loses one.
        if let Some(name) = &given.reader
            && end.next != position
        {
            let advanced = phase.call(async || client.advance_reader(bucket, name, &end.next).await).await;
            advanced.map_err(explain)?;
        }
        if !given.follow && !end.more {
            return Ok(Report::default());
        }
        position = end.next;
    }
}

async fn first_position(client: &Client, given: &Changes) -> Result<String, Error> {
    let Some(name) = &given.reader else {
        let default = if given.follow { "end" } else { "start" };
        return Ok(given.after.as_deref().unwrap_or(default).to_owned());
    };
    let Location { bucket, prefix } = &given.location;
    if !prefix.is_empty() && !given.skip_others {
        return Err(Error::Usage(
            "a reader has one position for the whole bucket, so it would lose the changes outside the prefix; \
             leave the prefix out, or pass --skip-others"
                .to_owned(),
        ));
    }
    let reader = readers::find(client.feed(bucket).await?, bucket, name)?;
    if reader.expired { Err(readers::expired(bucket, name)) } else { Ok(reader.position) }
}

/// Keeps the feed open. A user who may only list can still follow a feed that others keep open.
async fn lease(client: &Client, bucket: &str, phase: Phase) -> Result<(), Error> {
    match phase.call(async || client.lease_feed(bucket).await).await {
        Err(error) if !error.is("AccessDenied") => return Err(error.into()),
        Err(_) if phase == Phase::Reading => terminal::note(
            "esker: warning: without esker:FollowBucket, this works only while others keep the feed open",
        ),
        _ => {}
    }
    Ok(())
}

fn line(change: &Change, format: Format) -> String {
    let Change { position, time, event, key, .. } = change;
    let text = match key {
        Some(key) => format!("{position}  {time:<27}  {event:<33}  {}\n", printable(key)),
        None => format!("{position}  {time:<27}  {event}\n"),
    };
    Report::new(text, change).output(format)
}
