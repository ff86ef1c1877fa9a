//! Applies a file at a start, on one node at a time. [`AppliedFiles`] decides whether and when.

use super::{RETRY_PAUSE, RootAccess};
use esker_cli::declaration::{ApplyError, Declaration};
use esker_env::{OsRandom, Random as _};
use esker_iam::{AppliedFiles, FileClaim, FileStart, FileStep, StartId};
use esker_node::settings::Settings;
use esker_objects::identities::Identities;
use esker_storage::Origin;
use esker_types::FormatLevel;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// A claim that is not renewed for this long is taken over. Longer than an election.
const STALL_MAX: Duration = Duration::from_secs(10);
/// How long a new node leaves to the founder of its cluster to raise the format level.
const FORMING_TIME: Duration = Duration::from_secs(30);

const OUTDATED: &str = "the file of --apply is NOT applied: another node has started with a newer one. Give this node that \
                        file, or go back to this one with esker apply";

/// The file of one start.
pub(super) struct StartFile {
    declaration: Declaration,
    root: RootAccess,
    start: FileStart,
    /// Until then, a low format level may only mean that the cluster is being formed.
    formed_by: Instant,
}

impl StartFile {
    pub(super) fn new(
        declaration: Declaration,
        root: RootAccess,
        node: &Settings,
        origin: Origin,
    ) -> StartFile {
        let start = FileStart {
            id: StartId(OsRandom.u64()),
            node: node.cluster.address(),
            is_first: origin == Origin::Created,
            file: declaration.fingerprint(),
        };
        let may_be_forming = start.is_first && (node.cluster.endpoint.is_some() || node.disks.is_some());
        let formed_by = Instant::now() + if may_be_forming { FORMING_TIME } else { Duration::ZERO };
        StartFile { declaration, root, start, formed_by }
    }

    /// What keeps the file from being applied, with its remedy. That needs ready nodes, so the start does not wait for it.
    pub(super) async fn obstacle(&self) -> Option<String> {
        let identities = &self.root.identities;
        let why = loop {
            if identities.level() < FormatLevel::Six {
                if Instant::now() >= self.formed_by {
                    let command = esker_client::api::cluster::upgrade::COMMAND;
                    break format!("it needs format level 6, and waits for {command}");
                }
            } else if identities.has_lost_key() {
                break "it waits until the identity key is restored or replaced".to_owned();
            } else if identities.key().is_ok() {
                return None;
            }
            sleep(POLL_INTERVAL).await;
        };
        Some(format!("the file of --apply is NOT applied: {why}"))
    }

    /// Applies the file if that is due. Returns why it stays unapplied, if it does.
    pub(super) async fn apply(&self) -> Result<Option<String>, ApplyError> {
        let (identities, id) = (&*self.root.identities, self.start.id);
        let mut seen: Option<(FileClaim, Instant)> = None;
        loop {
            let stalled = seen.as_ref().filter(|(_, since)| since.elapsed() >= STALL_MAX).map(|it| &it.0);
            match self.next_step(stalled).await? {
                FileStep::Unchanged => {
                    tracing::info!("the file of --apply is applied");
                    return Ok(None);
                }
                FileStep::Outdated => return Ok(Some(OUTDATED.to_owned())),
                FileStep::Wait(claim) => {
                    if seen.is_none() {
                        tracing::info!(node = claim.node, "waiting for another node to apply its file");
                    }
                    seen =
                        seen.filter(|(known, _)| *known == claim).or_else(|| Some((claim, Instant::now())));
                    sleep(POLL_INTERVAL).await;
                }
                FileStep::Apply => {
                    let outcome = tokio::select! {
                        outcome = self.establish() => outcome,
                        () = keep_claim(identities, id) => continue,
                    };
                    let end = if outcome.is_ok() { AppliedFiles::finish } else { AppliedFiles::release };
                    // Without the claim, an error may only mean that it was lost. The row tells what is left to do.
                    if update(identities, |files| end(files, id)).await {
                        outcome?;
                    }
                }
            }
        }
    }

    /// A file that has no plan is not recorded. Otherwise undoing a typo would count as a change, and revert all drift.
    async fn next_step(&self, stalled: Option<&FileClaim>) -> Result<FileStep, ApplyError> {
        let identities = &*self.root.identities;
        match update(identities, |files| files.clone().begin(&self.start, stalled)).await {
            step @ FileStep::Wait(_) => return Ok(step),
            FileStep::Apply => {
                self.declaration.check_at_start(&self.root.client(None), &self.not_to_create()).await?;
            }
            FileStep::Unchanged | FileStep::Outdated => {}
        }
        Ok(update(identities, |files| files.begin(&self.start, stalled)).await)
    }

    /// Those that exist count too: somebody may remove one before the plan is made.
    fn not_to_create(&self) -> BTreeSet<String> {
        self.root.identities.latest().ever_existing(self.declaration.names())
    }

    async fn establish(&self) -> Result<(), ApplyError> {
        tracing::info!("applying the file of --apply");
        let client = self.root.client(Some(self.start.id));
        let applied = self.declaration.apply_at_start(&client, &self.not_to_create()).await?;
        applied.changes.iter().for_each(|change| tracing::info!("{change}"));
        applied.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        Ok(())
    }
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
