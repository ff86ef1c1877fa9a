//! Follows a job of any kind to its end, across elections and restarts.

use crate::{Error, terminal};
use esker_env::Backoff;
use std::time::Duration;
use tokio::time::Instant;

const POLL: Backoff = Backoff::doubling(Duration::from_millis(10), Duration::from_millis(500));
/// How long the store may be away before a command stops watching.
const OUTAGE_MAX: Duration = Duration::from_secs(120);

/// Reads a job again for as long as `is_running`, which also shows the progress. Returns its last state.
pub(crate) async fn until_stopped<J, F: Future<Output = Result<J, Error>>>(
    mut job: J,
    read: impl Fn() -> F,
    mut is_running: impl FnMut(&J) -> bool,
) -> Result<J, Error> {
    let mut poll = POLL;
    while is_running(&job) {
        poll.wait().await;
        job = across_outage(&read).await?;
    }
    Ok(job)
}

/// Reads a job once.
pub(crate) async fn across_outage<J, F: Future<Output = Result<J, Error>>>(
    read: &impl Fn() -> F,
) -> Result<J, Error> {
    let (mut backoff, deadline, mut has_said) = (POLL, Instant::now() + OUTAGE_MAX, false);
    loop {
        match read().await {
            Err(error) if is_transient(&error) && backoff.wait_before(deadline).await => {
                if !std::mem::replace(&mut has_said, true) {
                    terminal::note(&format!("{error}; trying again"));
                }
            }
            reply => return reply,
        }
    }
}

fn is_transient(error: &Error) -> bool {
    match error {
        Error::Refused(refusal) => esker_client::Error::Refused(refusal.clone()).is_transient(),
        error => matches!(error, Error::Unreachable { .. }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_outage_ends_the_watch_only_after_two_minutes() {
        for (outages, ended) in [([1..100, 101..200], Some(300)), ([1..100, 101..230], None)] {
            let began = Instant::now();
            let read = || {
                let seconds = began.elapsed().as_secs();
                let away = Error::Unreachable { endpoint: String::new(), why: String::new() };
                let is_away = outages.iter().any(|outage| outage.contains(&seconds));
                std::future::ready(if is_away { Err(away) } else { Ok(seconds) })
            };
            assert_eq!(until_stopped(0, read, |seconds| *seconds < 300).await.ok(), ended);
        }
    }
}
