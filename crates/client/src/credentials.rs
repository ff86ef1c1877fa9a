//! The keys that sign requests, and their renewal before they expire.

use crate::{Body, Error};
use esker_env::{Clock as _, SystemClock};
use esker_s3::auth::{Service, Signer};
use esker_s3::request::RequestHead;
use esker_s3::times::format_amz_date;
use esker_types::Timestamp;
use futures::future::BoxFuture;
use http::HeaderValue;
use http::header::CONTENT_LENGTH;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Mutex;

/// Temporary keys are renewed this long before they expire, or halfway there if that is later.
const RENEWAL_MARGIN_MICROS: u64 = 5 * 60 * 1_000_000;
/// After a failed renewal, keys that are still valid are used for this long before the next try.
const RENEWAL_RETRY_MILLIS: u64 = 10_000;

/// An access key with its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    /// The access key id.
    pub access_key: String,
    /// Its secret.
    pub secret_key: String,
    /// The token of temporary keys.
    pub session_token: Option<String>,
}

impl Keys {
    /// Adds the date, the payload's hash and the signature to a request that has its host.
    pub(crate) fn sign(
        &self,
        request: &mut http::Request<Body>,
        service: Service,
        region: &str,
        payload: &str,
    ) -> Result<(), Error> {
        let value = |text: &str| {
            let invalid = "the access key, session token or region has characters that HTTP does not allow";
            HeaderValue::try_from(text).map_err(|_| Error::Config(invalid.to_owned()))
        };
        let now = SystemClock::new().now();
        let headers = request.headers_mut();
        headers.insert("x-amz-date", value(&format_amz_date(now.seconds()))?);
        headers.insert("x-amz-content-sha256", value(payload)?);
        if let Some(token) = &self.session_token {
            headers.insert("x-amz-security-token", value(token)?);
        }
        // A proxy may frame the body in another way.
        let mut signed = headers.clone();
        signed.remove(CONTENT_LENGTH);
        // IAM belongs to no region, and is signed for this one wherever the store is.
        let region = if service == Service::Iam { "us-east-1" } else { region };
        let authorization = Signer::of(service, &self.access_key, &self.secret_key, region, now)
            .authorization(&RequestHead::new(request.method(), request.uri(), &signed), now, payload)
            .map_err(|error| Error::Config(error.message.into_owned()))?;
        request.headers_mut().insert(http::header::AUTHORIZATION, value(&authorization)?);
        Ok(())
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Keys").field(&self.access_key).finish()
    }
}

/// Keys, and when they expire.
pub(crate) type Issued = (Keys, Option<Timestamp>);

/// Where keys come from.
pub(crate) trait KeySource: fmt::Debug + Send + Sync {
    fn fetch(&self) -> BoxFuture<'_, Result<Issued, Error>>;

    /// Whether fetching again can return other keys.
    fn can_renew(&self) -> bool;
}

impl KeySource for Keys {
    fn fetch(&self) -> BoxFuture<'_, Result<Issued, Error>> {
        Box::pin(async { Ok((self.clone(), None)) })
    }

    fn can_renew(&self) -> bool {
        false
    }
}

/// Fixed keys, or a source of temporary ones. Clones share what was fetched.
#[derive(Clone, Debug)]
pub struct Credentials(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    source: Box<dyn KeySource>,
    /// Locked during a renewal, so that one serves all who wait.
    cached: Mutex<Option<Cached>>,
    /// The server has called the cached keys expired, whatever our clock says.
    is_invalid: AtomicBool,
}

#[derive(Debug)]
struct Cached {
    keys: Keys,
    renew_at: Timestamp,
    expires: Timestamp,
}

impl From<Keys> for Credentials {
    fn from(keys: Keys) -> Credentials {
        Credentials::new(keys)
    }
}

impl Credentials {
    pub(crate) fn new(source: impl KeySource + 'static) -> Credentials {
        let source = Box::new(source);
        Credentials(Arc::new(Shared { source, cached: Mutex::default(), is_invalid: AtomicBool::new(false) }))
    }

    /// Keys that are valid now, to pass on to a job.
    pub async fn keys(&self) -> Result<Keys, Error> {
        self.keys_at(SystemClock::new().now()).await
    }

    /// Keys that are valid at this time.
    pub(crate) async fn keys_at(&self, now: Timestamp) -> Result<Keys, Error> {
        let mut cached = self.0.cached.lock().await;
        if self.0.is_invalid.swap(false, Ordering::Relaxed) {
            *cached = None;
        }
        if let Some(cached) = cached.as_ref().filter(|cached| now < cached.renew_at) {
            return Ok(cached.keys.clone());
        }
        match (self.0.source.fetch().await, cached.as_mut()) {
            (Ok((keys, expires)), _) => {
                let expires = expires.unwrap_or(Timestamp(u64::MAX));
                let margin = RENEWAL_MARGIN_MICROS.min(expires.0.saturating_sub(now.0) / 2);
                *cached =
                    Some(Cached { keys: keys.clone(), renew_at: Timestamp(expires.0 - margin), expires });
                Ok(keys)
            }
            (Err(_), Some(old)) if now < old.expires => {
                old.renew_at = now.plus_millis(RENEWAL_RETRY_MILLIS).min(old.expires);
                Ok(old.keys.clone())
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Drops the cached keys, and returns whether others can be fetched.
    pub(crate) fn invalidate(&self) -> bool {
        self.0.is_invalid.store(true, Ordering::Relaxed);
        self.0.source.can_renew()
    }
}
