//! Holds a lease on a repository while a command changes it.

use esker_backup::{Error, Lease, Purpose, Repository};
use esker_cli::terminal;
use esker_env::{OsRandom, Random as _, SystemClock};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How often a backup asks whether a prune has ended.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A lease that can't be ended in this time is left to expire.
const END_TIMEOUT: Duration = Duration::from_secs(30);

/// Does `work` under a lease. A backup first waits for any prune; a prune looks for rivals itself.
pub(super) async fn hold<T, E: From<Error>>(
    repository: &Repository,
    purpose: Purpose,
    work: impl AsyncFnOnce(&Lease<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let clock = SystemClock::new();
    let lease = Lease::take(repository, purpose, OsRandom.u64(), &clock).await?;
    let work = async {
        if purpose == Purpose::Backup {
            await_prunes(&lease).await?;
        }
        work(&lease).await
    };
    let done = tokio::select! {
        // After the process was suspended, a lapsed lease must stop the work before that retries a request.
        biased;
        error = keep_renewing(&lease) => Err(error.into()),
        done = work => done,
    };
    let _ = timeout(END_TIMEOUT, lease.end()).await;
    done
}

async fn await_prunes(lease: &Lease<'_>) -> Result<(), Error> {
    let Some(rival) = lease.rival().await? else { return Ok(()) };
    terminal::waits(&format!("the repository is being pruned, or a prune was interrupted ({rival})"));
    while lease.rival().await?.is_some() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn keep_renewing(lease: &Lease<'_>) -> Error {
    loop {
        sleep(Lease::RENEWAL_INTERVAL).await;
        // The lease outlasts a few failed renewals.
        if let Err(lapsed @ Error::LeaseLapsed) = lease.renew().await {
            return lapsed;
        }
    }
}
