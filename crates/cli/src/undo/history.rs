//! `esker history`: how far back a bucket can be seen, and for how long it remembers removed versions.

use super::requests::{ask, get, post};
use crate::Error;
use crate::context::Context;
use crate::format::counted;
use crate::location::{Location, whole_bucket};
use crate::report::Report;
use clap::Args;
use esker_client::Client;
use esker_client::api::{self, LifecycleState, Second};
use esker_types::Timestamp;

/// How far a bucket's dates may be ahead of the store's clock before times stop naming what people mean, in seconds.
const AHEAD_SECONDS_MAX: u64 = 5;

/// What `esker history` is given.
#[derive(Args)]
pub(crate) struct History {
    /// The bucket
    #[arg(value_parser = whole_bucket)]
    bucket: String,
    /// Remembers versions that are removed from now on for so many days, 1 to 3650. It does not keep their data
    #[arg(long, value_name = "DAYS")]
    days: Option<u16>,
}

/// Carries out `esker history`.
pub(crate) async fn run_history(cx: &Context, given: History) -> Result<Report, Error> {
    let bucket = Location { bucket: given.bucket, prefix: String::new() };
    let request = match given.days {
        Some(days) => post(&bucket, "esker-history").query("days", days),
        None => get(&bucket, "esker-history"),
    };
    let shown: api::History = ask(&cx.client, request).await?;
    let boundary = shown.boundary.unwrap_or(0);
    let past = match shown.exact_since.zip(shown.exact_from) {
        Some((since, from)) if from < boundary => format!(
            "imported since {since}; what the source had removed for good is unknown\n           \
             exact since {}, changes {boundary} to {}",
            Second(Timestamp::from_millis((Timestamp(boundary).seconds() + 1) * 1000)),
            shown.sequence
        ),
        Some((since, from)) => format!("exact since {since}, changes {from} to {}", shown.sequence),
        None if shown.filling => "none until esker import finish".to_owned(),
        None => "none, since versioning was never enabled".to_owned(),
    };
    let days = counted(shown.days, "day", "days");
    let lifecycle = if shown.lifecycle == LifecycleState::Paused { "paused" } else { "running" };
    Ok(Report::new(
        format!("past       {past}\nremovals   remembered for {days}\nlifecycle  {lifecycle}\n"),
        &shown,
    ))
}

/// Refuses to go by a time while the bucket's dates are ahead of the clock, as after a clock was set back. A store that does not
/// tell, or not this user, is believed.
pub(super) async fn check_clock(client: &Client, location: &Location) -> Result<(), Error> {
    match ask(client, get(location, "esker-history")).await {
        Ok(api::History { seconds_ahead, .. }) if seconds_ahead > AHEAD_SECONDS_MAX => {
            Err(Error::Usage(format!(
                "the bucket's dates are {seconds_ahead} s ahead of the store's clock, so a time would name the wrong changes: \
             give before:VERSION-ID, or the number of a change"
            )))
        }
        _ => Ok(()),
    }
}
