//! The signing keys of OpenID Connect providers: fetched when a token needs them, and kept for a while.
//!
//! Anybody can send tokens that name unknown keys. So each provider is asked at most once a second, and one answer serves all who
//! waited for it. Tokens with known keys wait only once those are stale.

mod code;
mod fetch;

pub(crate) use code::Endpoints;
pub use code::{CodeGrant, Redeemed};
pub(crate) use fetch::Server;

use crate::settings::PrivateIssuer;
use esker_iam::{ApiError, ErrorCode, Issuer, ProviderKeys, WantedKey};
use esker_objects::cache::Generations;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// How long keys are used without asking again, if the provider does not say.
const FRESH_USUAL: Duration = Duration::from_secs(300);
/// The bounds on what it says. The upper one is how long a key may still count after a reachable provider has withdrawn it.
const FRESH_MIN: Duration = Duration::from_secs(60);
const FRESH_MAX: Duration = Duration::from_secs(3600);
/// How long stale keys are used while they can't be fetched. A provider that allows more gets up to [`AGE_MAX`] in all.
const GRACE: Duration = Duration::from_secs(3600);
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// After a failed fetch, tokens with stale keys don't wait for another one for this long.
const OUTAGE_PAUSE: Duration = Duration::from_secs(30);
/// Between the beginnings of two fetches from one provider.
const PAUSE: Duration = Duration::from_secs(1);
/// For all requests of a fetch together.
pub(crate) const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
const PROVIDERS_MAX: usize = 256;

/// What is known of all providers.
pub(crate) struct Providers(Mutex<Generations<Issuer, Arc<Provider>>>);

#[derive(Default)]
struct Provider {
    known: Mutex<Option<Known>>,
    /// One fetch at a time.
    turn: tokio::sync::Mutex<Fetches>,
}

#[derive(Clone)]
struct Known {
    keys: Arc<ProviderKeys>,
    /// When they were asked for.
    as_of: Instant,
    /// Until then they are used without asking.
    fresh_until: Instant,
    /// Failed fetches extend that up to here.
    usable_until: Instant,
}

impl Known {
    fn new(keys: ProviderKeys, lifetime: Option<Duration>, as_of: Instant) -> Known {
        let lifetime = lifetime.unwrap_or(FRESH_USUAL);
        let fresh = lifetime.clamp(FRESH_MIN, FRESH_MAX);
        let usable = lifetime.clamp(fresh + GRACE, AGE_MAX);
        Known { keys: Arc::new(keys), as_of, fresh_until: as_of + fresh, usable_until: as_of + usable }
    }
}

/// When the latest fetches began. They differ if a client hung up during its own.
#[derive(Default)]
struct Fetches {
    begun: Option<Instant>,
    completed: Option<Instant>,
}

impl Providers {
    pub(crate) fn new() -> Providers {
        Providers(Mutex::new(Generations::new(PROVIDERS_MAX)))
    }

    /// The issuer's keys. If the wanted one is not among them, they were fetched after this call began.
    ///
    /// # Errors
    /// `IDPCommunicationError`. Only the log has the cause, which would tell strangers about the cluster's network.
    pub(crate) async fn keys(
        &self,
        wanted: &WantedKey,
        private: Option<&PrivateIssuer>,
    ) -> Result<Arc<ProviderKeys>, ApiError> {
        let WantedKey { issuer, id } = wanted;
        let fetch = async {
            let fetched = timeout(FETCH_TIMEOUT, fetch::keys(issuer, private)).await;
            let fetched = fetched.unwrap_or_else(|_| Err("no answer in time".into()));
            fetched
                .inspect_err(
                    |error| tracing::warn!(provider = %issuer.url, %error, "can't fetch signing keys"),
                )
                .ok()
        };
        self.provider(issuer).keys(id.as_deref(), fetch).await.ok_or_else(|| {
            let message = format!("The keys of {} can't be fetched. The server's log says why.", issuer.url);
            ApiError::new(ErrorCode::IDPCommunicationError, message)
        })
    }

    fn provider(&self, issuer: &Issuer) -> Arc<Provider> {
        let mut providers = lock(&self.0);
        let provider = providers.get(issuer).unwrap_or_default();
        providers.insert(issuer.clone(), Arc::clone(&provider));
        provider
    }
}

impl Provider {
    async fn keys(
        &self,
        id: Option<&str>,
        fetch: impl Future<Output = Option<(ProviderKeys, Option<Duration>)>>,
    ) -> Option<Arc<ProviderKeys>> {
        let arrived = Instant::now();
        let usable = || {
            let Known { keys, as_of, fresh_until, .. } = lock(&self.known).clone()?;
            (as_of >= arrived || keys.has(id) && arrived < fresh_until).then_some(keys)
        };
        if let Some(keys) = usable() {
            return Some(keys);
        }
        let mut fetches = self.turn.lock().await;
        if usable().is_none() && fetches.completed < Some(arrived) {
            if let Some(last) = fetches.begun {
                sleep_until(last + PAUSE).await;
            }
            let now = *fetches.begun.insert(Instant::now());
            if let Some((keys, lifetime)) = fetch.await {
                *lock(&self.known) = Some(Known::new(keys, lifetime, now));
            } else if let Some(known) = lock(&self.known).as_mut() {
                known.fresh_until =
                    (Instant::now() + OUTAGE_PAUSE).clamp(known.fresh_until, known.usable_until);
            }
            fetches.completed = Some(now);
        }
        usable()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use std::cell::Cell;
    use tokio::time::advance;

    // access 56
    #[tokio::test(start_paused = true)]
    async fn a_provider_is_asked_rarely_and_its_keys_are_not_kept_for_ever() {
        let (provider, fetches, document) =
            (Provider::default(), Cell::new(0), Cell::new(r#"{"keys":[{"kid":"a"}]}"#));
        let ask = |id: &'static str| {
            provider.keys(Some(id), async {
                fetches.set(fetches.get() + 1);
                ProviderKeys::parse(document.get().as_bytes()).map(|keys| (keys, None))
            })
        };
        let start = Instant::now();
        assert!(ask("a").await.is_some());
        advance(PAUSE / 2).await;
        document.set("out of order");
        assert!(join_all((0..100).map(|_| ask("unknown"))).await.iter().all(Option::is_none));
        assert!(ask("a").await.is_some(), "a failure forgets nothing");
        assert!(start.elapsed() >= PAUSE);
        assert_eq!(fetches.get(), 2);
        advance(FRESH_USUAL).await;
        assert!(ask("a").await.is_some() && ask("a").await.is_some(), "stale keys bridge an outage");
        assert_eq!(fetches.get(), 3);
        advance(GRACE).await;
        assert!(ask("a").await.is_none());
    }

    // access 56
    #[tokio::test(start_paused = true)]
    async fn a_provider_sets_the_lifetime_of_its_keys_within_bounds() {
        let set = |id: &str| ProviderKeys::parse(format!(r#"{{"keys":[{{"kid":"{id}"}}]}}"#).as_bytes());
        // What it allows, when a withdrawn key stops counting, and when one does during an outage; in minutes.
        for (allowed, withdrawn, down) in [(0, 1, 61), (20, 20, 80), (600, 60, 600), (100_000, 60, 1440)] {
            for (later, limit) in [(Some("b"), withdrawn), (None, down)] {
                let (provider, lifetime) = (Provider::default(), Some(Duration::from_secs(allowed * 60)));
                provider.keys(Some("a"), async { Some((set("a")?, lifetime)) }).await;
                let counts = async || {
                    let keys = provider.keys(Some("a"), async { Some((set(later?)?, lifetime)) }).await;
                    keys.is_some_and(|keys| keys.has(Some("a")))
                };
                advance(Duration::from_secs(limit * 60 - 2)).await;
                assert!(counts().await, "{allowed} {later:?}");
                advance(Duration::from_secs(4)).await;
                assert!(!counts().await, "{allowed} {later:?}");
            }
        }
    }
}
