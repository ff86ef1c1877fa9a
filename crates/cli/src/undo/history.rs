//! `esker history`: how far back a bucket can be seen, and for how long it remembers removed versions.

use super::job::json_line;
use super::store::Store;
use super::{UndoError, place};
use crate::format::counted;
use crate::profile::Reach;
use clap::Args;
use serde::{Deserialize, Serialize};

/// How far a bucket's dates may be ahead of the store's clock before times stop naming what people mean, in seconds.
const AHEAD_SECONDS_MAX: u64 = 5;

/// What `esker history` is given.
#[derive(Args)]
pub struct History {
    #[command(flatten)]
    reach: Reach,
    /// The bucket
    bucket: String,
    /// Remembers versions that are removed from now on for so many days, 1 to 3650. It does not keep their data
    #[arg(long, value_name = "DAYS")]
    days: Option<u16>,
    /// Prints JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Shown {
    days: u16,
    lifecycle: String,
    exact_from: Option<u64>,
    exact_since: Option<String>,
    sequence: u64,
    seconds_ahead: u64,
}

/// Carries out `esker history`, and returns what to print.
pub(crate) async fn run_history(given: History) -> Result<String, UndoError> {
    let (bucket, "") = place(&given.bucket) else {
        return Err(UndoError::Usage("history is kept for a whole bucket: leave out the prefix".to_owned()));
    };
    let store = Store::new(given.reach, bucket, "")?;
    let shown: Shown = match given.days {
        Some(days) => store.post("esker-history", &[("days", Some(&days.to_string()))]).await?,
        None => store.get("esker-history", &[]).await?,
    };
    if given.json {
        return Ok(json_line(&shown));
    }
    let past = match shown.exact_since.zip(shown.exact_from) {
        Some((since, from)) => format!("exact since {since}, changes {from} to {}", shown.sequence),
        None => "none, since versioning was never enabled".to_owned(),
    };
    let days = counted(shown.days, "day", "days");
    Ok(format!("past       {past}\nremovals   remembered for {days}\nlifecycle  {}\n", shown.lifecycle))
}

/// Refuses to go by a time while the bucket's dates are ahead of the clock, as after a clock was set back. A store that does not
/// tell, or not this user, is believed.
pub(super) async fn check_clock(store: &Store) -> Result<(), UndoError> {
    match store.get::<Shown>("esker-history", &[]).await {
        Ok(Shown { seconds_ahead, .. }) if seconds_ahead > AHEAD_SECONDS_MAX => {
            Err(UndoError::Usage(format!(
                "the bucket's dates are {seconds_ahead} s ahead of the store's clock, so a time would name the wrong changes: \
             give before:VERSION-ID, or the number of a change"
            )))
        }
        _ => Ok(()),
    }
}
