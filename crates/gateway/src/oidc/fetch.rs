//! Asks a provider for its keys (OpenID Connect Discovery, section 4): by HTTPS only, and without following redirects.

use super::FETCH_TIMEOUT;
use bytes::Bytes;
use esker_client::{Client, Endpoint, Method, Policy, Proxies, Request, StatusCode};
use esker_iam::{Issuer, ProviderKeys};
use esker_tls::ClientTls;
use hyper::http::{HeaderMap, Response, header};
use serde::Deserialize;
use std::time::Duration;

const DOCUMENT_BYTES_MAX: usize = 128 << 10;

/// Only ever logged.
type FetchError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
}

/// The keys, and how long the provider says that they may be cached. The caller sets the deadline.
pub(super) async fn keys(issuer: &Issuer) -> Result<(ProviderKeys, Option<Duration>), FetchError> {
    let thumbprints = issuer.thumbprints.clone();
    let tls = tokio::task::spawn_blocking(|| ClientTls::trusting_thumbprints(thumbprints)).await?;
    let url = format!("{}/.well-known/openid-configuration", issuer.url.trim_end_matches('/'));
    let document = get(&tls, &url).await.map_err(|error| format!("{url}: {error}"))?;
    let found: Discovery =
        serde_json::from_slice(document.body()).map_err(|error| format!("{url}: {error}"))?;
    if found.issuer != issuer.url {
        return Err(format!("{url} names another issuer: {:?}", found.issuer).into());
    }
    let url = found.jwks_uri;
    let document = get(&tls, &url).await.map_err(|error| format!("{url:?}: {error}"))?;
    let keys = ProviderKeys::parse(document.body()).ok_or_else(|| format!("{url:?} is not a key set"))?;
    Ok((keys, lifetime(document.headers())))
}

async fn get(tls: &ClientTls, url: &str) -> Result<Response<Bytes>, FetchError> {
    let (endpoint, target) = Endpoint::split(url)?;
    if !endpoint.is_https() {
        return Err("it is not HTTPS".into());
    }
    let client = Client::new(endpoint, Some(tls.clone()), Proxies::from_environment());
    let request = Request::new(Method::GET, target).reply_limit(DOCUMENT_BYTES_MAX);
    let reply = client.with_policy(Policy::once(FETCH_TIMEOUT)).exchange(request).await?;
    if reply.status() != StatusCode::OK {
        return Err(format!("it answers {}", reply.status()).into());
    }
    Ok(reply)
}

/// What is left of a reply's lifetime by `Cache-Control` and `Age` (RFC 9111, section 4.2).
fn lifetime(headers: &HeaderMap) -> Option<Duration> {
    let values = |name| headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    let limits = values(header::CACHE_CONTROL).flat_map(|value| value.split(',')).filter_map(|directive| {
        match directive.trim().to_ascii_lowercase().as_str() {
            "no-cache" | "no-store" => Some(0),
            directive => directive.strip_prefix("max-age=")?.trim_matches('"').parse::<u64>().ok(),
        }
    });
    let age = values(header::AGE).find_map(|age| age.parse().ok()).unwrap_or(0);
    Some(Duration::from_secs(limits.min()?.saturating_sub(age)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strictest_directive_counts_less_the_age() {
        for (control, age, seconds) in [
            ("public, Max-Age=900, must-revalidate", "100", Some(800)),
            ("max-age=900, no-cache", "", Some(0)),
            ("max-age=9", "100", Some(0)),
            ("private, s-maxage=9", "", None),
        ] {
            let headers = [(header::CACHE_CONTROL, control), (header::AGE, age)];
            let headers = headers.into_iter().map(|(name, value)| (name, value.parse().unwrap())).collect();
            assert_eq!(lifetime(&headers), seconds.map(Duration::from_secs), "{control}");
        }
    }
}
