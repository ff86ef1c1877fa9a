//! The identity key: 32 random bytes, with which the cluster seals the secrets of access keys.
//!
//! It is in a file of each node, and in no row, log entry, snapshot or backup of the index. A row says which key it is, so that a
//! cluster has one: the first node that writes the row has made the key, and all others ask for it.

use crate::forming::Peers;
use crate::proposals::Proposals;
use esker_cluster::ViewHandle;
use esker_env::{Disk, DiskError, Permissions, Random, read_file, write_atomically};
use esker_gateway::IdentityKeys;
use esker_iam::{Directory, IdentityKey, KeyMark, RootKeys};
use esker_index::command::ChangeIdentities;
use esker_index::query::ListIdentities;
use esker_rpc::transport::PlainCalls;
use esker_rpc::{ControlError, IdentityKeyBytes, Metadata, MetadataError, MetadataExt as _};
use esker_types::{FormatLevel, GroupId, NodeId};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const FILE: &str = "identity.key";
const BYTES: usize = 32;
/// Between two attempts to get the key. Nobody but root can sign until there is one.
const PAUSE: Duration = Duration::from_millis(500);
/// Between two looks whether the cluster's level allows for a key: a glance at memory.
const LEVEL_PAUSE: Duration = Duration::from_millis(50);
/// How often others may be without it before that is an error. Whoever made it hands it over only a moment after the row names
/// it, and others may be starting.
const QUIET_ATTEMPTS: u32 = 20;
/// Between two attempts once it is clear that nobody has it: each one is logged.
const MISSING_PAUSE: Duration = Duration::from_secs(30);

/// The key that is in force, as soon as this node has it.
#[derive(Clone)]
pub struct InForce(watch::Sender<State>);

enum State {
    /// The node has yet to look for it.
    Awaited,
    /// The node looked, and nobody who answers has it.
    Lost,
    Held([u8; BYTES], Arc<IdentityKey>),
}

impl Default for InForce {
    fn default() -> InForce {
        InForce(watch::Sender::new(State::Awaited))
    }
}

impl InForce {
    fn set(&self, key: [u8; BYTES]) {
        self.0.send_replace(State::Held(key, Arc::new(IdentityKey::new(key))));
    }

    /// Notes that the key may never come.
    fn give_up(&self) {
        self.0.send_if_modified(|state| {
            let is_news = matches!(state, State::Awaited);
            if is_news {
                *state = State::Lost;
            }
            is_news
        });
    }

    /// Whether the node has neither got the key nor given up on it.
    pub(crate) fn is_awaited(&self) -> bool {
        matches!(*self.0.borrow(), State::Awaited)
    }

    /// Waits for the key.
    pub(crate) async fn held(&self) -> Arc<IdentityKey> {
        let mut states = self.0.subscribe();
        loop {
            if let State::Held(_, key) = &*states.borrow_and_update() {
                return Arc::clone(key);
            }
            // There is always a sender: this one.
            let _ = states.changed().await;
        }
    }

    /// For another node of the cluster.
    pub fn bytes(&self) -> Result<IdentityKeyBytes, ControlError> {
        match &*self.0.borrow() {
            State::Held(bytes, _) => Ok(IdentityKeyBytes(*bytes)),
            _ => Err(ControlError::Unavailable("this node does not have the identity key".to_owned())),
        }
    }
}

impl IdentityKeys for InForce {
    fn key(&self) -> Option<Arc<IdentityKey>> {
        match &*self.0.borrow() {
            State::Held(_, key) => Some(Arc::clone(key)),
            _ => None,
        }
    }

    fn is_lost(&self) -> bool {
        matches!(*self.0.borrow(), State::Lost)
    }
}

/// Why a node does not have the key.
#[derive(Debug, thiserror::Error)]
enum KeyError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    #[error("somebody else is changing identities")]
    Busy,
    #[error(
        "the row that says which identity key is in force can't be read: a later release wrote it, or it is damaged"
    )]
    Unreadable,
    #[error(
        "no node that answers has the identity key. Start one that has it, or restore {} from a backup. If it is lost for good, \
         esker admin identity-key replace makes another", path.display()
    )]
    Missing { path: PathBuf },
}

/// Gets the key, and keeps it.
pub(crate) struct KeyKeeper {
    pub(crate) in_force: InForce,
    pub(crate) node: NodeId,
    pub(crate) dir: PathBuf,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) metadata: Arc<dyn Metadata>,
    pub(crate) proposals: Proposals,
    pub(crate) views: ViewHandle,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) plain_calls: PlainCalls,
    /// Whether there are other nodes: the key travels by TLS alone.
    pub(crate) has_peers: bool,
}

impl KeyKeeper {
    /// Gets the key once the cluster's level allows for one.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut quiet_attempts = if self.has_peers { QUIET_ATTEMPTS } else { 0 };
        loop {
            if !self.is_due() {
                tokio::time::sleep(LEVEL_PAUSE).await;
                continue;
            }
            if self.in_force.key().is_some() {
                // An operator had it replaced.
                return;
            }
            match self.get().await {
                Ok(key) => {
                    self.in_force.set(key);
                    return;
                }
                Err(KeyError::Missing { .. }) if quiet_attempts > 0 => {
                    quiet_attempts -= 1;
                    tokio::time::sleep(PAUSE).await;
                }
                Err(error @ (KeyError::Disk(_) | KeyError::Unreadable | KeyError::Missing { .. })) => {
                    // Root is the way out, with the keys of this node's settings.
                    self.in_force.give_up();
                    tracing::error!(%error, "access keys of users can't be used on this node");
                    tokio::time::sleep(MISSING_PAUSE).await;
                }
                Err(error) => {
                    tracing::debug!(%error, "waiting for the identity key");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    /// Whether the cluster writes what needs a key, and no other release can read what nodes say.
    fn is_due(&self) -> bool {
        self.proposals.level() >= FormatLevel::Three && (self.plain_calls.are_over() || !self.has_peers)
    }

    /// Makes another key in place of one that is lost. What was sealed with that can't be opened any more: users need new access
    /// keys, and the root keys are again those of the settings.
    ///
    /// # Errors
    /// `Refused` if a node has the key, or may have it.
    pub(crate) async fn replace(&self) -> Result<(), ControlError> {
        if !self.is_due() {
            return Err(ControlError::Refused("the cluster has no identity key yet".to_owned()));
        }
        if self.in_force.key().is_some() {
            return Err(ControlError::Refused("this node has the identity key: nothing is lost".to_owned()));
        }
        let unavailable = |error: KeyError| ControlError::Unavailable(error.to_string());
        let (version, mark) = self.mark().await.map_err(unavailable)?;
        let mark =
            mark.ok_or_else(|| ControlError::Refused("the cluster has no identity key yet".to_owned()))?;
        self.refuse_if_found(&mark).await?;
        let key = self.make();
        self.keep(key).await.map_err(unavailable)?;
        let mark = KeyMark::of(&IdentityKey::new(key)).row();
        let changes = vec![mark, (RootKeys::ROW.to_owned(), None)];
        match self.proposals.propose(ChangeIdentities { known: version, changes }.into()).await {
            Ok(Ok(())) => {
                tracing::warn!("the identity key was replaced: users need new access keys and MFA devices");
                self.in_force.set(key);
                Ok(())
            }
            Ok(Err(_)) => Err(unavailable(KeyError::Busy)),
            Err(error) => Err(unavailable(error.into())),
        }
    }

    /// Makes sure that no other node has the key, nor one that does not answer.
    async fn refuse_if_found(&self, mark: &KeyMark) -> Result<(), ControlError> {
        let view =
            self.views.refresh().await.map_err(|error| ControlError::Unavailable(error.to_string()))?;
        let own = self.node;
        for (node, record) in view.nodes().iter().filter(|(node, record)| record.takes_part() && *node != own)
        {
            let address = &record.info.address;
            let control = self.peers.control(address).map_err(ControlError::Refused)?;
            if let Err(error) = control.hello().await {
                return Err(ControlError::Refused(format!(
                    "node {node} ({address}) does not answer, and may have the key: start it, or give it up (esker admin node \
                     replace {node}): {error}"
                )));
            }
            if control.identity_key().await.is_ok_and(|key| mark.is_of(&IdentityKey::new(key.0))) {
                return Err(ControlError::Refused(format!(
                    "node {node} ({address}) has the key: the others get it from there within half a minute"
                )));
            }
        }
        Ok(())
    }

    async fn get(&self) -> Result<[u8; BYTES], KeyError> {
        let kept = self.kept().await?;
        let (version, mark) = self.mark().await?;
        match (mark, kept) {
            (Some(mark), Some(kept)) if mark.is_of(&IdentityKey::new(kept)) => Ok(kept),
            (Some(mark), kept) => {
                let key = match kept.and_then(|kept| corrected(kept, &mark)) {
                    Some(key) => key,
                    None => self.ask(&mark).await?,
                };
                self.keep(key).await?;
                if kept.is_some() {
                    tracing::info!(file = %self.path().display(), "the file had another key than the cluster, and is replaced");
                }
                Ok(key)
            }
            (None, kept) => {
                let key = kept.unwrap_or_else(|| self.make());
                // First, so that the cluster never counts on a key that nobody has.
                self.keep(key).await?;
                let mut changes = vec![KeyMark::of(&IdentityKey::new(key)).row()];
                if self.proposals.level() >= FormatLevel::Six {
                    changes.extend(Directory::begin_revocations(version));
                }
                let change = ChangeIdentities { known: version, changes };
                match self.proposals.propose(change.into()).await? {
                    Ok(()) => Ok(key),
                    Err(_) => Err(KeyError::Busy),
                }
            }
        }
    }

    fn make(&self) -> [u8; BYTES] {
        let mut key = [0; BYTES];
        self.random.fill(&mut key);
        key
    }

    /// Which key is in force, and the version of the identities that says so.
    async fn mark(&self) -> Result<(u64, Option<KeyMark>), KeyError> {
        let query = ListIdentities { after: Some(KeyMark::BEFORE.to_owned()) };
        let page = self.metadata.ask(GroupId::DIRECTORY, query).await?;
        let mark = match page.entries.iter().find(|(name, _)| name == KeyMark::ROW) {
            // To take it for none would replace the cluster's key.
            Some((_, value)) => Some(KeyMark::read(value).ok_or(KeyError::Unreadable)?),
            None => None,
        };
        Ok((page.version, mark))
    }

    /// Asks the other nodes for the key in force.
    async fn ask(&self, mark: &KeyMark) -> Result<[u8; BYTES], KeyError> {
        let view = self.views.latest();
        let nodes = view.iter().flat_map(|view| view.nodes()).filter(|(_, record)| record.takes_part());
        for (node, record) in nodes {
            let Ok(control) = self.peers.control(&record.info.address) else { continue };
            match control.identity_key().await {
                Ok(key) if mark.is_of(&IdentityKey::new(key.0)) => return Ok(key.0),
                Ok(_) => tracing::warn!(%node, "a node has another identity key than the cluster"),
                Err(error) => tracing::debug!(%node, %error, "a node did not hand over the identity key"),
            }
        }
        Err(KeyError::Missing { path: self.path() })
    }

    fn path(&self) -> PathBuf {
        path(&self.dir)
    }

    async fn kept(&self) -> Result<Option<[u8; BYTES]>, KeyError> {
        let (disk, path) = (self.disk.clone(), self.path());
        let read = esker_env::spawn_blocking(move || {
            let Some(bytes) = read_file(&*disk, &path, 4096)? else { return Ok(None) };
            // A file of another length is corrupt, and as good as none.
            Ok(bytes.try_into().ok())
        });
        read.await.map_err(|_| KeyError::Busy)?
    }

    async fn keep(&self, key: [u8; BYTES]) -> Result<(), KeyError> {
        let (disk, path) = (self.disk.clone(), self.path());
        let write =
            esker_env::spawn_blocking(move || write_atomically(&*disk, &path, &key, Permissions::OwnerOnly));
        Ok(write.await.map_err(|_| KeyError::Busy)??)
    }
}

/// The key in force, if `kept` differs from it in a single byte. A lone node has nobody else to ask.
fn corrected(kept: [u8; BYTES], mark: &KeyMark) -> Option<[u8; BYTES]> {
    let with =
        |at: usize, byte: u8| std::array::from_fn(|other| if other == at { byte } else { kept[other] });
    let mut candidates = (0..BYTES).flat_map(|at| (0..=u8::MAX).map(move |byte| with(at, byte)));
    candidates.find(|key| mark.is_of(&IdentityKey::new(*key)))
}

/// The path of the key's file.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE)
}
