//! The file of `--apply`, as [`start_file`] applies it.

use super::{RETRY_PAUSE, RootAccess};
use esker_cli::declaration::{ApplyError, Declaration};
use esker_env::{OsRandom, Random as _};
use esker_iam::{FileStart, StartId};
use esker_node::settings::Settings;
use esker_node::start_file::{self, Declared, Outcome};
use esker_storage::Origin;
use esker_types::FormatLevel;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a new node leaves to the founder of its cluster to raise the format level.
const FORMING_TIME: Duration = Duration::from_secs(30);

const OUTDATED: &str = "the file of --apply is NOT applied: another node has started with a newer one. Give this node that \
                        file, or go back to this one with esker apply";
const OVERTAKEN: &str = "the file of --apply is NOT applied: another node's file came first. Restart this node with the file \
                         that you want";
const PARTIAL: &str =
    "the file of --apply was only partly applied: esker apply FILE --check shows what still differs";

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
            postponed_at: None,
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
        let remark = match start_file::apply(&self.root.identities, &self.start, self).await? {
            Outcome::Applied => {
                tracing::info!(
                    "the file of --apply is applied; a start never replaces secrets, so use esker apply for that"
                );
                return Ok(None);
            }
            Outcome::Partial => PARTIAL,
            Outcome::Outdated if self.start.postponed_at.is_some() => OVERTAKEN,
            Outcome::Outdated => OUTDATED,
        };
        Ok(Some(remark.to_owned()))
    }

    pub(super) fn postpone(mut self) -> StartFile {
        self.start.postponed_at = Some(self.root.identities.latest().applied_files().newest().to_owned());
        self
    }

    /// A store that serves below level 6 records no removals, so the users and keys that it lacks then may have been revoked.
    pub(super) async fn await_record_of_removals(&self) {
        let (identities, names) = (&self.root.identities, self.names());
        if identities.level() >= FormatLevel::Six {
            return;
        }
        while identities.level() < FormatLevel::Six {
            sleep(POLL_INTERVAL).await;
        }
        while let Err(error) = identities.update(|it| ((), Vec::from_iter(it.doubt_names(&names)))).await {
            tracing::info!(%error, "waiting for the record of removals");
            sleep(RETRY_PAUSE).await;
        }
    }
}

#[async_trait::async_trait]
impl Declared for StartFile {
    type Error = ApplyError;

    fn names(&self) -> BTreeSet<String> {
        self.declaration.names()
    }

    async fn check(&self, not_to_create: BTreeSet<String>) -> Result<(), ApplyError> {
        self.declaration.check_at_start(&self.root.client(None), &not_to_create).await
    }

    async fn establish(&self, claim: StartId, not_to_create: BTreeSet<String>) -> Result<bool, ApplyError> {
        tracing::info!("applying the file of --apply");
        let applied = self.declaration.apply_at_start(&self.root.client(Some(claim)), &not_to_create).await?;
        applied.changes.iter().for_each(|change| tracing::info!("{change}"));
        applied.marked.iter().chain(&applied.warnings).for_each(|warning| tracing::warn!("{warning}"));
        Ok(applied.is_partial)
    }
}
