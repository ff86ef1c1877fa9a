//! The file of `--apply`, as [`start_file`] applies it.

use super::{RETRY_PAUSE, RootAccess};
use esker_cli::declaration::{ApplyError, Declaration, LogLine};
use esker_env::{Backoff, OsRandom, Random as _};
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
/// Between two comparisons of store and file, each of which reads all that the file declares.
const COMPARISONS: Backoff = Backoff::doubling(Duration::from_secs(1), Duration::from_secs(300));

const OUTDATED: &str = "the file of --apply is NOT applied: another node has started with a newer one. Give this node that \
                        file, or go back to this one with esker apply, after removing revoked users and keys from it";
const OVERTAKEN: &str = "the file of --apply is NOT applied: another node's file came first. Restart this node with the file \
                         that you want";
const PARTIAL: &str = "the file of --apply was only partly applied: esker apply FILE --check shows what still differs. \
     Remove revoked users and keys from the file, or esker apply creates them again";
const IN_DOUBT: &str = "a start creates no users or keys in a store that was restored, recovered or upgraded from format \
                        level 5 or earlier: check that the file has none that were revoked, and run esker apply FILE";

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
        let identities = &self.root.identities;
        while let Err(error) = identities.update(|it| ((), Vec::from_iter(it.doubt_unrecorded()))).await {
            tracing::info!(%error, "waiting for the record of removals");
            sleep(RETRY_PAUSE).await;
        }
        let remark = match start_file::apply(identities, &self.start, self).await? {
            Outcome::Applied => {
                tracing::info!(
                    "the file of --apply is applied; a start never replaces secrets, so use esker apply for that"
                );
                return Ok(None);
            }
            Outcome::Partial if identities.latest().doubts_all_names() && !self.has_all(&self.names()) => {
                tracing::warn!("{IN_DOUBT}");
                PARTIAL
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

    /// Ends when the store matches the file, as after `esker apply`, whose ordinary requests don't say which file they serve.
    /// A match is provisional while another file may still change the store, so `show` gets the result of each comparison.
    pub(super) async fn await_match(&self, show: impl Fn(bool)) {
        let (client, names, mut pauses) = (self.root.client(None), self.names(), COMPARISONS);
        let files = || self.root.identities.latest().applied_files().clone();
        loop {
            // A revoked user may stay in the file for good, and this needs no request.
            if !self.has_all(&names) {
                show(false);
                pauses = COMPARISONS;
                sleep(RETRY_PAUSE).await;
                continue;
            }
            let before = files();
            let matches = self.declaration.check_at_start(&client, &names).await;
            if !matches.as_ref().is_err_and(ApplyError::is_transient) {
                show(matches!(matches, Ok(true)));
            }
            match matches {
                Ok(true) if start_file::confirm(&self.root.identities, &self.start, &before).await => break,
                Ok(true) => {}
                Ok(false) => tracing::info!(
                    "the store is not known to match the file of --apply: it differs, or this node lacks a secret"
                ),
                Err(error) => tracing::info!(%error, "can't compare the store with the file of --apply"),
            }
            let before = before.without_renewals();
            let outdated = async {
                while self.has_all(&names) && files().without_renewals() == before {
                    sleep(RETRY_PAUSE).await;
                }
            };
            tokio::select! {
                _ = pauses.wait() => {}
                () = outdated => pauses = COMPARISONS,
            }
        }
        tracing::info!("the store now matches the file of --apply");
    }

    fn has_all(&self, names: &BTreeSet<String>) -> bool {
        let directory = self.root.identities.latest();
        names.iter().all(|name| directory.has_declared(name))
    }
}

#[async_trait::async_trait]
impl Declared for StartFile {
    type Error = ApplyError;

    fn names(&self) -> BTreeSet<String> {
        self.declaration.names()
    }

    async fn check(&self, not_to_create: BTreeSet<String>) -> Result<(), ApplyError> {
        self.declaration.check_at_start(&self.root.client(None), &not_to_create).await.map(drop)
    }

    async fn establish(&self, claim: StartId, not_to_create: BTreeSet<String>) -> Result<bool, ApplyError> {
        tracing::info!("applying the file of --apply");
        let log = |line| match line {
            LogLine::Change(text) => tracing::info!("{text}"),
            LogLine::Warning(text) => tracing::warn!("{text}"),
        };
        self.declaration.apply_at_start(&self.root.client(Some(claim)), &not_to_create, log).await
    }
}
