//! Applies a file at a start, on one node at a time. [`AppliedFiles`] decides whether and when.

use esker_gateway::Identities;
use esker_iam::{AppliedFiles, FileClaim, FileStart, FileStep, StartId};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// A claim that is not renewed for this long is taken over. Longer than an election.
const STALL_MAX: Duration = Duration::from_secs(10);

/// What a start asks of its file.
#[async_trait::async_trait]
pub trait Declared {
    /// Why it could not be applied.
    type Error;

    /// Its `user/NAME` (in lower case) and `key/ID`.
    fn names(&self) -> BTreeSet<String>;

    /// Makes a plan, and changes nothing.
    async fn check(&self, not_to_create: BTreeSet<String>) -> Result<(), Self::Error>;

    /// Changes the store, by requests that depend on `claim`. Returns whether it left anything out.
    async fn establish(&self, claim: StartId, not_to_create: BTreeSet<String>) -> Result<bool, Self::Error>;
}

/// What became of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// This start or another has applied it.
    Applied,
    /// The same, but the store may differ from it.
    Partial,
    /// Another node has started with a newer one.
    Outdated,
}

/// Applies the file if that is due. Waits for the cluster and for other starts, however long that takes.
///
/// # Errors
/// The file's. The claim is released then, and the call can be repeated.
pub async fn apply<F: Declared>(
    identities: &Identities,
    start: &FileStart,
    file: &F,
) -> Result<Outcome, F::Error> {
    let id = start.id;
    let mut seen: Option<(FileClaim, Instant)> = None;
    loop {
        let stalled = seen.as_ref().filter(|(_, since)| since.elapsed() >= STALL_MAX).map(|it| &it.0);
        match next_step(identities, start, file, stalled).await? {
            FileStep::Unchanged if identities.latest().applied_files().is_partial() => {
                return Ok(Outcome::Partial);
            }
            FileStep::Unchanged => return Ok(Outcome::Applied),
            FileStep::Outdated => return Ok(Outcome::Outdated),
            FileStep::Wait(claim) => {
                if seen.is_none() {
                    tracing::info!(node = claim.node, "waiting for another node to apply its file");
                }
                seen = seen.filter(|(known, _)| *known == claim).or_else(|| Some((claim, Instant::now())));
                sleep(POLL_INTERVAL).await;
            }
            FileStep::Apply => {
                let outcome = tokio::select! {
                    biased;
                    outcome = file.establish(id, not_to_create(identities, file)) => outcome,
                    () = keep_claim(identities, id) => continue,
                };
                let finished = outcome.as_ref().ok().copied();
                let end = |files: &mut AppliedFiles| match finished {
                    Some(is_partial) => files.finish(id, is_partial),
                    None => files.release(id),
                };
                // Without the claim, an error may only mean that it was lost. The row tells what is left to do.
                if update(identities, end).await {
                    outcome?;
                }
            }
        }
    }
}

/// Records that the store has come to match the file, so that later starts don't call it [partial](Outcome::Partial).
/// False if the comparison, which began with the row as `compared`, may be outdated.
pub async fn confirm(identities: &Identities, start: &FileStart, compared: &AppliedFiles) -> bool {
    update(identities, |files| files.confirm(&start.file, compared)).await
}

/// A file that has no plan is not recorded. Otherwise undoing a typo would count as a change, and revert all drift.
async fn next_step<F: Declared>(
    identities: &Identities,
    start: &FileStart,
    file: &F,
    stalled: Option<&FileClaim>,
) -> Result<FileStep, F::Error> {
    match update(identities, |files| files.clone().begin(start, stalled)).await {
        step @ FileStep::Wait(_) => return Ok(step),
        FileStep::Apply => file.check(not_to_create(identities, file)).await?,
        FileStep::Unchanged | FileStep::Outdated => {}
    }
    Ok(update(identities, |files| files.begin(start, stalled)).await)
}

/// Those that exist count too: somebody may remove one before the plan is made.
fn not_to_create(identities: &Identities, file: &impl Declared) -> BTreeSet<String> {
    identities.latest().ever_existing(file.names())
}

/// Ends when the claim is lost.
async fn keep_claim(identities: &Identities, start: StartId) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        if !update(identities, |files| files.renew(start)).await {
            return;
        }
    }
}

/// Commits what `change` does to the row, if anything, as soon as the cluster answers.
async fn update<T>(identities: &Identities, change: impl Fn(&mut AppliedFiles) -> T) -> T {
    loop {
        let updated = identities.update(|directory| {
            let mut files = directory.applied_files().clone();
            let result = change(&mut files);
            (result, Vec::from_iter((files != *directory.applied_files()).then(|| files.row())))
        });
        match updated.await {
            Ok(result) => return result,
            Err(error) => tracing::info!(%error, "waiting for the record of applied files"),
        }
        sleep(RETRY_PAUSE).await;
    }
}
