//! Brings a node's own root keys and the cluster's together, once at each start.

use super::decide::{Decision, Known, Own, decide};
use super::last_start::LastStart;
use super::row::{RowError, is_key_of_user, read_row};
use super::{OwnKeys, RootRow, Source};
use crate::settings::RootKeys as Keys;
use esker_env::{Disk, DiskError};
use esker_iam::{IdentityKey, RootKey, RootKeys};
use esker_types::{GroupId, Timestamp};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(200);
/// How long a new node leaves it to others to say what the cluster's keys are, if it knows none but those that follow from the
/// secret.
const PATIENCE: Duration = Duration::from_secs(3);

/// How a node's own root keys and the cluster's go together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// The node's are in force on every node.
    Own,
    /// The node has none to offer. These access keys are in force.
    Cluster(Vec<String>),
    /// The settings give others than these, and are ignored.
    Ignored(Vec<String>),
}

/// What a node needs to agree with the others.
pub(crate) struct Settling {
    pub(crate) row: RootRow,
    pub(crate) own: Option<OwnKeys>,
    /// Whether clients may have used the node's own keys before this start.
    pub(crate) is_old: bool,
    /// Whether the node has just formed the cluster.
    pub(crate) founds: bool,
    pub(crate) data_dir: PathBuf,
    pub(crate) disk: Arc<dyn Disk>,
}

#[derive(Debug, thiserror::Error)]
enum SettleError {
    #[error(transparent)]
    Row(#[from] RowError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("the node stops")]
    Stopping,
}

impl Settling {
    /// Works until it is done: the cluster may have yet to finish its upgrade, and to make the identity key.
    pub(crate) async fn run(self, agreed: watch::Sender<Option<Agreement>>) {
        let key = self.row.identity_key.held().await;
        let began = Instant::now();
        loop {
            match self.attempt(&key, began.elapsed() >= PATIENCE).await {
                Ok(Some(agreement)) => {
                    agreed.send_replace(Some(agreement));
                    return;
                }
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "waiting to agree on root keys"),
            }
            sleep(PAUSE).await;
        }
    }

    /// What the settings say. Those of a node on its own include the file with the keys that it made.
    fn given(&self) -> Option<&Keys> {
        let counts = |own: &&OwnKeys| own.source == Source::Given || self.row.is_alone;
        self.own.as_ref().filter(counts).map(|own| &own.keys)
    }

    /// `None`: it is for others to begin.
    async fn attempt(&self, key: &IdentityKey, is_late: bool) -> Result<Option<Agreement>, SettleError> {
        let (version, row) = read_row(&*self.row.metadata).await.map_err(RowError::from)?;
        let given = self.given();
        if row.is_none() && given.is_none() && !(self.is_old || self.founds || is_late) {
            return Ok(None);
        }
        let last = self.last_start().await?;
        let now = self.row.now();
        let mut pairs: Vec<RootKey> = row.iter().flat_map(|row| row.pairs().to_vec()).collect();
        // Those that don't open were sealed with a key that was lost.
        pairs.retain(|pair| pair.is_valid_at(now) && pair.secret(key).is_some());
        let known = |pair: &RootKey| Known {
            keys: Keys {
                access_key: pair.access_key.clone(),
                secret_key: pair.secret(key).unwrap_or_default().to_owned(),
            },
            ends: pair.until().is_some(),
        };
        let cluster: Option<Vec<Known>> = row.as_ref().map(|_| pairs.iter().map(known).collect());
        let row = row.unwrap_or_default();
        let has_ended =
            self.own.as_ref().is_some_and(|own| row.ended(now).any(|pair| is_pair(pair, &own.keys, key)));
        let used = self.own.as_ref().filter(|_| self.is_old || cluster.is_none()).map(|own| &own.keys);
        let access_keys = || pairs.iter().map(|pair| pair.access_key.clone()).collect::<Vec<String>>();
        let decision = decide(&Own { given, used, last: &last, has_ended }, cluster.as_deref());
        if self.yields_to_user(&decision, &pairs).await? {
            // The start is not noted, so the next one tries these keys again.
            return Ok(Some(Agreement::Ignored(access_keys())));
        }
        let agreement = match decision {
            Decision::Agreed if given.is_some() => Agreement::Own,
            Decision::Agreed => match &self.own {
                Some(own) if cluster.iter().flatten().any(|known| known.keys == own.keys) => Agreement::Own,
                _ => Agreement::Cluster(access_keys()),
            },
            Decision::Ignored => {
                if let Some(given) = given.filter(|given| !has_ended && last.gave(given)) {
                    self.remember(version, &row, given, key).await?;
                }
                warn_of_ignored(&last, &access_keys());
                Agreement::Ignored(access_keys())
            }
            Decision::Add(keys) => {
                let others = access_keys();
                pairs.push(self.row.seal(&keys, &self.row.node, key)?);
                self.row.write(version, &row, pairs).await?;
                if !others.is_empty() {
                    tracing::warn!(
                        access_key = keys.access_key,
                        others = others.join(", "),
                        "this node has other root keys than the cluster. All of them work on every node now: keep one pair, and \
                         end the others with esker admin root-key retire"
                    );
                }
                Agreement::Own
            }
            Decision::Replace(keys, former) => {
                let end = self.row.end_of_former();
                for place in former {
                    if let Some(pair) = pairs.get_mut(place) {
                        pair.end(end);
                    }
                }
                pairs.retain(|pair| !is_pair(pair, &keys, key));
                pairs.push(self.row.seal(&keys, &self.row.node, key)?);
                self.row.write(version, &row, pairs).await?;
                tracing::info!(
                    access_key = keys.access_key,
                    "the root keys in this node's settings are the cluster's from now on"
                );
                if has_ended {
                    tracing::warn!(
                        access_key = keys.access_key,
                        "this node's settings were changed back to root keys that had been replaced or retired. Whoever has them \
                         is root again: if they may have leaked, set new ones and restart"
                    );
                }
                Agreement::Own
            }
        };
        self.note_start().await?;
        Ok(Some(agreement))
    }

    /// Tells the cluster of keys that an earlier release replaced and forgot.
    async fn remember(
        &self,
        version: u64,
        row: &RootKeys,
        keys: &Keys,
        key: &IdentityKey,
    ) -> Result<(), RowError> {
        if row.pairs().iter().any(|pair| is_pair(pair, keys, key)) {
            return Ok(());
        }
        let mut ended = self.row.seal(keys, &self.row.node, key)?;
        ended.end(Timestamp(0));
        self.row.write(version, row, row.pairs().iter().cloned().chain([ended]).collect()).await
    }

    /// Whether new root keys are ignored because they would shadow a user's access key. They are not if root has no others, as
    /// after a restore: it would be locked out.
    async fn yields_to_user(&self, decision: &Decision, pairs: &[RootKey]) -> Result<bool, RowError> {
        let (Decision::Add(keys) | Decision::Replace(keys, _)) = decision else { return Ok(false) };
        let access_key = keys.access_key.as_str();
        if !is_key_of_user(&*self.row.metadata, access_key).await? {
            return Ok(false);
        }
        let has_others = pairs.iter().any(|pair| pair.until().is_none());
        let outcome = if has_others {
            "the root keys in this node's settings are ignored"
        } else {
            "root has no other keys, so the user can't sign with it"
        };
        tracing::error!(
            access_key,
            "a user has root's new access key: {outcome}. Give root another one, or remove the user's, and restart"
        );
        Ok(has_others)
    }

    async fn last_start(&self) -> Result<LastStart, SettleError> {
        let (disk, dir) = (self.disk.clone(), self.data_dir.clone());
        let read = esker_env::spawn_blocking(move || LastStart::read(&*disk, &dir));
        Ok(read.await.map_err(|_| SettleError::Stopping)??)
    }

    async fn note_start(&self) -> Result<(), SettleError> {
        let (disk, dir) = (self.disk.clone(), self.data_dir.clone());
        let (random, given) = (self.row.random.clone(), self.given().cloned());
        let level = self.row.metadata.level(GroupId::DIRECTORY);
        let write = esker_env::spawn_blocking(move || {
            LastStart::write(given.as_ref(), level, &*disk, &dir, &*random)
        });
        Ok(write.await.map_err(|_| SettleError::Stopping)??)
    }
}

fn is_pair(pair: &RootKey, keys: &Keys, key: &IdentityKey) -> bool {
    pair.access_key == keys.access_key && pair.secret(key) == Some(keys.secret_key.as_str())
}

fn warn_of_ignored(last: &LastStart, in_force: &[String]) {
    if *last == LastStart::Corrupt {
        tracing::error!("root-keys.given is corrupt, so changed root keys can't be told from retired ones");
    }
    tracing::warn!(
        in_force = in_force.join(", "),
        "the root keys in this node's settings are ignored: the cluster has others since they were set. To make them \
         the cluster's, start this node once without them, and then with them"
    );
}
