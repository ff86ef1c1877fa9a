//! The signing keys of OpenID Connect providers: fetched when a token needs them, and kept for a while.
//!
//! Anybody can send tokens that name unknown keys. So each provider is asked at most once a second, and one answer serves all who
//! waited for it. Tokens with known keys never wait.

mod fetch;

use esker_iam::{ApiError, ErrorCode, Issuer, ProviderKeys, WantedKey};
use esker_objects::cache::Generations;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// How long a key may still count after its provider has withdrawn it.
const AGE_MAX: Duration = Duration::from_secs(300);
/// Between the beginnings of two fetches from one provider.
const PAUSE: Duration = Duration::from_secs(1);
/// For both requests of a fetch together.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
const PROVIDERS_MAX: usize = 256;

/// What is known of all providers.
pub(crate) struct Providers(Mutex<Generations<Issuer, Arc<Provider>>>);

#[derive(Default)]
struct Provider {
    /// The keys, and when they were asked for.
    known: Mutex<Option<(Arc<ProviderKeys>, Instant)>>,
    /// One fetch at a time.
    turn: tokio::sync::Mutex<Fetches>,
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
    pub(crate) async fn keys(&self, wanted: &WantedKey) -> Result<Arc<ProviderKeys>, ApiError> {
        let WantedKey { issuer, id } = wanted;
        let fetch = async {
            let fetched = timeout(FETCH_TIMEOUT, fetch::keys(issuer)).await;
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
        fetch: impl Future<Output = Option<ProviderKeys>>,
    ) -> Option<Arc<ProviderKeys>> {
        let arrived = Instant::now();
        let usable = || {
            let (keys, as_of) = lock(&self.known).clone()?;
            (as_of >= arrived || keys.has(id) && arrived < as_of + AGE_MAX).then_some(keys)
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
            if let Some(keys) = fetch.await {
                *lock(&self.known) = Some((Arc::new(keys), now));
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
                ProviderKeys::parse(document.get().as_bytes())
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
        advance(AGE_MAX).await;
        assert!(ask("a").await.is_none());
    }
}
