//! Users, roles, policies and access keys, as the cluster has them.
//!
//! Each node holds all of them in memory and follows what changes. It reads at once, and not only once a second, when it
//! would refuse somebody: an access key that was made a moment ago works everywhere.

use crate::metadata::{MetadataClient, ProposeError};
use crate::{observer, refusal};
use bytes::Bytes;
use esker_access::Account;
use esker_env::Clock;
use esker_iam::{Directory, IdentityKey};
use esker_index::command::ChangeIdentities;
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{GetIdentityChanges, GetTopology, ListIdentities};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use futures::future::BoxFuture;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Between two looks at what has changed.
const PERIOD: Duration = Duration::from_secs(1);
/// Between two looks that refusals led to, so that strangers with invented keys don't keep the metadata layer busy.
const PAUSE: Duration = Duration::from_millis(20);
/// How long a request waits for the first look of all.
const FIRST_LOOK_MAX: Duration = Duration::from_secs(1);
/// Whoever could not read for so long may not know of a revocation, and decides nothing.
const AGE_MAX: Duration = Duration::from_secs(5);
/// How long a change waits for the earlier ones of this node.
const TURN_WAIT_MAX: Duration = Duration::from_secs(20);
/// How often a change is decided anew because another node was faster.
const TRIES_MAX: usize = 20;
/// How many changes in a row a node makes before it lets other nodes in. Far fewer than [`TRIES_MAX`].
const CHANGES_PER_REST: u64 = 4;
/// Longest rest after a change, which may have taken as long as an election.
const REST_MAX: Duration = Duration::from_millis(200);
const UNREADABLE: &str = "This node can't read at the moment which users there are.";

/// Where the key is that opens secrets in rows. A node may get it only after it began to serve.
pub trait IdentityKeys: Send + Sync + 'static {
    /// The key; none until the node has it.
    fn key(&self) -> Option<Arc<IdentityKey>>;

    /// Whether the node looked for the key and did not get it, so that it may never come.
    fn is_lost(&self) -> bool;
}

/// A node that will never have the key: nobody but root can sign.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoIdentityKey;

impl IdentityKeys for NoIdentityKey {
    fn key(&self) -> Option<Arc<IdentityKey>> {
        None
    }

    fn is_lost(&self) -> bool {
        true
    }
}

impl IdentityKeys for Arc<IdentityKey> {
    fn key(&self) -> Option<Arc<IdentityKey>> {
        Some(Arc::clone(self))
    }

    fn is_lost(&self) -> bool {
        false
    }
}

/// What became of a change of identities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changed {
    /// It is done, and known here.
    Yes,
    /// Somebody else changed something first, which is known here now.
    NotYet,
}

struct Known {
    directory: Directory,
    /// When the last look began, by the monotonic clock; none before the first.
    as_of: Option<Duration>,
}

/// All identities, followed.
pub struct Identities {
    /// The first account, as long as no row says otherwise.
    first: Account,
    metadata: Arc<MetadataClient>,
    clock: Arc<dyn Clock>,
    keys: Arc<dyn IdentityKeys>,
    known: RwLock<Known>,
    /// How many looks have begun.
    begun: AtomicU64,
    /// One look at a time. Holds the number of the last one that succeeded.
    look: Mutex<u64>,
    /// One change at a time, in the order of arrival. Holds when the next may begin.
    turn: Mutex<Option<Instant>>,
}

impl Identities {
    pub(crate) fn new(
        first: Account,
        metadata: Arc<MetadataClient>,
        clock: Arc<dyn Clock>,
        keys: Arc<dyn IdentityKeys>,
    ) -> Identities {
        let known = RwLock::new(Known { directory: Directory::new(first.clone()), as_of: None });
        let (begun, look, turn) = (AtomicU64::new(0), Mutex::new(0), Mutex::new(None));
        Identities { first, metadata, clock, keys, known, begun, look, turn }
    }

    /// The first account. In a restored cluster a row gives it the ids that it had before.
    pub fn first_account(&self) -> Arc<Account> {
        Arc::clone(self.known.read().unwrap_or_else(PoisonError::into_inner).directory.first_account())
    }

    /// The format level of identities, as far as it is known.
    pub fn level(&self) -> FormatLevel {
        self.metadata.level(GroupId::DIRECTORY)
    }

    /// What is known, however old.
    pub fn latest(&self) -> Directory {
        self.known.read().unwrap_or_else(PoisonError::into_inner).directory.clone()
    }

    /// What is known, if that is new enough to decide by.
    ///
    /// # Errors
    /// `ServiceUnavailable`.
    pub fn current(&self) -> Result<Directory, S3Error> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        let now = self.clock.monotonic();
        match known.as_of {
            Some(as_of) if now.saturating_sub(as_of) <= AGE_MAX => Ok(known.directory.clone()),
            _ => Err(unavailable(UNREADABLE)),
        }
    }

    /// The same, after one more look if what is known is too old, as right after the start.
    ///
    /// # Errors
    /// `ServiceUnavailable`.
    pub async fn refreshed(&self) -> Result<Directory, S3Error> {
        if let Ok(directory) = self.current() {
            return Ok(directory);
        }
        self.look_now().await;
        self.current()
    }

    /// Waits for the first look of all, which tells whether root's keys are others than this node's settings say. Nobody can
    /// read anything as long as that can't be read.
    pub async fn await_first_look(&self) {
        if self.known.read().unwrap_or_else(PoisonError::into_inner).as_of.is_none() {
            // In a box, since every request would be larger for it.
            let _ = Box::pin(timeout(FIRST_LOOK_MAX, self.look_now())).await;
        }
    }

    /// Waits for the first look as long as any request waits for the metadata layer. Until then root's account is only a guess,
    /// and a request that outlasted an election would act for the wrong one.
    ///
    /// # Errors
    /// What the metadata layer's failures mean.
    pub async fn require_first_look(&self) -> Result<(), S3Error> {
        if self.known.read().unwrap_or_else(PoisonError::into_inner).as_of.is_none() {
            Box::pin(self.metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: u64::MAX })).await?;
            Box::pin(self.refreshed()).await?;
        }
        Ok(())
    }

    /// Whether the key that opens secrets may never come.
    pub fn has_lost_key(&self) -> bool {
        self.keys.is_lost()
    }

    /// The key that opens secrets.
    ///
    /// # Errors
    /// `ServiceUnavailable`.
    pub fn key(&self) -> Result<Arc<IdentityKey>, S3Error> {
        self.keys.key().ok_or_else(|| unavailable("This node has not got the identity key yet."))
    }

    /// The directory with every change that was acknowledged before this call, through whichever gateway.
    ///
    /// # Errors
    /// `ServiceUnavailable`.
    pub async fn newest(&self) -> Result<Directory, S3Error> {
        match self.look(PAUSE).await {
            true => self.current(),
            false => Err(unavailable(UNREADABLE)),
        }
    }

    /// Looks once more before somebody is refused, even if the version has moved: the look that moved it may have begun before
    /// the sender's key was made.
    ///
    /// # Errors
    /// `ServiceUnavailable`, which clients retry, unlike a refusal that may be outdated.
    pub async fn has_changed_since(&self, version: u64) -> Result<bool, S3Error> {
        // Or guesses at a secret would leave no trace during an outage.
        let audit = |_: &S3Error| observer::audited(|notes| notes.is_refusal = true);
        Ok(self.newest().await.inspect_err(audit)?.version() != version)
    }

    /// Commits the rows that `decide` derives from the newest directory, and returns its result. It is called again if another
    /// node changes identities first.
    ///
    /// Of all changes that were decided by one version, only one can be committed. So those of this node take turns.
    ///
    /// # Errors
    /// As [`Identities::change`]; `ServiceUnavailable` if too many others want to change something.
    pub async fn update<T>(
        &self,
        mut decide: impl FnMut(&Directory) -> (T, Vec<(String, Option<Bytes>)>),
    ) -> Result<T, S3Error> {
        let busy = || unavailable("Others are changing identities. Please try again.");
        let mut next = timeout(TURN_WAIT_MAX, self.turn.lock()).await.map_err(|_| busy())?;
        if let Some(next) = next.filter(|next| *next > Instant::now()) {
            sleep_until(next).await;
        }
        // A decision to change nothing is checked by no commit, so it must not rest on an older view.
        if !self.look(Duration::ZERO).await {
            return Err(unavailable(UNREADABLE));
        }
        for _ in 0..TRIES_MAX {
            let (began, directory) = (Instant::now(), self.current()?);
            let (result, changes) = decide(&directory);
            if changes.is_empty() {
                return Ok(result);
            }
            if self.change(ChangeIdentities { known: directory.version(), changes }).await? == Changed::Yes {
                // A node that has just lost needs about as long for its retry. Without a rest, a busy node would starve it.
                let rests = directory.version().is_multiple_of(CHANGES_PER_REST);
                *next = rests.then(|| Instant::now() + began.elapsed().min(REST_MAX));
                return Ok(result);
            }
        }
        Err(busy())
    }

    /// Carries out what was decided by the directory of this version.
    ///
    /// # Errors
    /// `NotImplemented` until an upgrade is finished; what the metadata layer's refusals mean.
    pub async fn change(&self, command: ChangeIdentities) -> Result<Changed, S3Error> {
        self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Three)?;
        let changed = match self.metadata.propose(GroupId::DIRECTORY, command.into(), None).await {
            Ok(Done::IdentitiesChanged { .. }) => Changed::Yes,
            Ok(other) => return Err(crate::metadata::unexpected(&other)),
            Err(ProposeError::Refused(Refusal::IdentitiesMoved { .. })) => Changed::NotYet,
            Err(error) => return Err(refusal::s3_error(error)),
        };
        self.look(Duration::ZERO).await;
        Ok(changed)
    }

    /// Follows what changes, until `stop`.
    pub async fn follow(self: Arc<Self>, stop: CancellationToken) {
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while stop.run_until_cancelled(ticks.tick()).await.is_some() {
            if stop.run_until_cancelled(self.look_now()).await.is_none() {
                return;
            }
        }
    }

    /// Reads what has changed. Who comes while another look is under way waits for the next one, which serves all who wait.
    pub async fn look_now(&self) {
        self.look(PAUSE).await;
    }

    /// The same without the pause between looks, for work that no client can cause.
    pub async fn look_at_once(&self) {
        self.look(Duration::ZERO).await;
    }

    /// The same, at least `pause` after the last look began. Says whether it succeeded.
    fn look(&self, pause: Duration) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let begun = self.begun.load(Ordering::Relaxed);
            let mut succeeded = self.look.lock().await;
            if *succeeded > begun {
                return true;
            }
            let last = self.known.read().unwrap_or_else(PoisonError::into_inner).as_of;
            let since = last.map_or(pause, |last| self.clock.monotonic().saturating_sub(last));
            if since < pause {
                // Bounds how often strangers make it read; there is no event to wait for.
                sleep(pause - since).await;
            }
            let (number, now) = (self.begun.fetch_add(1, Ordering::Relaxed) + 1, self.clock.monotonic());
            match self.read().await {
                Ok(directory) => {
                    if last.is_none() {
                        tracing::info!(account = %directory.first_account().id, "clients know the root account by this id");
                    }
                    let known = Known { directory, as_of: Some(now) };
                    *self.known.write().unwrap_or_else(PoisonError::into_inner) = known;
                    *succeeded = number;
                }
                Err(error) => tracing::debug!(%error, "can't read which users there are"),
            }
            *succeeded == number
        })
    }

    async fn read(&self) -> Result<Directory, S3Error> {
        let mut directory = self.latest();
        if self.metadata.level(GroupId::DIRECTORY) < FormatLevel::Three {
            // A node that has just started may not have heard of the level. Whoever answers this tells it, and before that
            // nobody can say that there are no users.
            self.metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: u64::MAX }).await?;
            if self.metadata.level(GroupId::DIRECTORY) < FormatLevel::Three {
                return Ok(directory);
            }
        }
        loop {
            let query = GetIdentityChanges { since: directory.version() };
            let changes = self.metadata.ask(GroupId::DIRECTORY, query).await?;
            let applied = match changes {
                Some(changes) if changes.version == directory.version() => return Ok(directory),
                // Part of what changed may contradict the rest, so everything is read then.
                Some(changes) => directory.apply(changes.version, changes.changes).is_ok(),
                None => false,
            };
            if !applied {
                directory = self.read_all().await?;
            }
        }
    }

    /// Reads everything, as of the first page's version. What changes meanwhile is read afterwards.
    async fn read_all(&self) -> Result<Directory, S3Error> {
        let (mut entries, mut after, mut version) = (Vec::new(), None, None);
        loop {
            let query = ListIdentities { after };
            let page = self.metadata.ask(GroupId::DIRECTORY, query).await?;
            let as_of = *version.get_or_insert(page.version);
            after = page.entries.last().map(|(name, _)| name.clone());
            entries.extend(page.entries.into_iter().map(|(name, value)| (name, Some(value))));
            if !page.more {
                let mut directory = Directory::new(self.first.clone());
                return match directory.apply(as_of, entries) {
                    Ok(()) => Ok(directory),
                    Err(error) => {
                        // To go on with what can be read could keep a permission that was taken away.
                        tracing::error!(%error, "this node can't read which users there are");
                        Err(ErrorCode::InternalError.into())
                    }
                };
            }
        }
    }
}

fn unavailable(why: &'static str) -> S3Error {
    S3Error::message(ErrorCode::ServiceUnavailable, why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{SeededRandom, SystemClock};
    use esker_rpc::testing::{Fault, FaultyMetadata, MemoryMetadata};
    use esker_rpc::{Metadata, MetadataError};
    use esker_types::ClusterId;
    use tokio_util::task::TaskTracker;

    fn identities() -> (Identities, Arc<FaultyMetadata>) {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let faulty = Arc::new(FaultyMetadata::new(Arc::new(MemoryMetadata::new(Arc::clone(&clock)))));
        (following(Arc::clone(&faulty) as _, clock), faulty)
    }

    fn following(metadata: Arc<dyn Metadata>, clock: Arc<dyn Clock>) -> Identities {
        let (random, tasks) = (Arc::new(SeededRandom::new(1)), TaskTracker::new());
        let metadata =
            MetadataClient::new(metadata, Arc::clone(&clock), random, tasks, Duration::from_secs(1));
        let first = Account::first_of(ClusterId::from_bytes([1; 16]));
        Identities::new(first, metadata, clock, Arc::new(NoIdentityKey))
    }

    fn silence(metadata: &FaultyMetadata) {
        metadata.set_all(&Fault::Refuse(MetadataError::Unavailable("nobody answers".to_owned())));
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_without_effect_is_not_acknowledged_on_an_old_view() {
        let (identities, metadata) = identities();
        identities.update(|_| ((), Vec::new())).await.unwrap();
        silence(&metadata);
        let updated = identities.update(|_| ((), Vec::new())).await;
        assert!(identities.current().is_ok(), "the view still serves requests");
        assert_eq!(updated.map_err(|error| error.code), Err(ErrorCode::ServiceUnavailable));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_has_heard_nobody_does_not_claim_that_there_are_no_users() {
        let (identities, metadata) = identities();
        silence(&metadata);
        identities.look_now().await;
        let known = identities.current().map(drop);
        assert_eq!(known.map_err(|error| error.code), Err(ErrorCode::ServiceUnavailable));
    }

    // access 6
    #[tokio::test(start_paused = true)]
    async fn a_refusal_waits_for_the_newest_change_even_if_an_earlier_one_has_just_arrived() {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let metadata = Arc::new(MemoryMetadata::new(Arc::clone(&clock)));
        metadata.raise_level_to(FormatLevel::Three);
        let identities = following(Arc::clone(&metadata) as _, clock);
        let change_elsewhere = |known| {
            let changes = vec![identities.latest().first_account_row()];
            metadata.apply(GroupId::DIRECTORY, ChangeIdentities { known, changes }.into()).unwrap();
        };
        change_elsewhere(0);
        identities.look_now().await;
        change_elsewhere(1);
        assert!(identities.has_changed_since(0).await.unwrap());
        assert_eq!(identities.latest().version(), 2);
        assert!(!identities.has_changed_since(2).await.unwrap());
    }
}
