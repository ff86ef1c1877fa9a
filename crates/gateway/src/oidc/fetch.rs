//! Asks a provider for its keys (OpenID Connect Discovery, section 4): by HTTPS only, and without following redirects.

use bytes::Bytes;
use esker_iam::{Issuer, ProviderKeys};
use esker_tls::ClientTls;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper::http::uri::PathAndQuery;
use hyper::http::{Request, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

const DOCUMENT_BYTES_MAX: usize = 128 << 10;
const HTTPS_PORT: u16 = 443;

/// Only ever logged.
type FetchError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
}

/// The caller sets the deadline.
pub(super) async fn keys(issuer: &Issuer) -> Result<ProviderKeys, FetchError> {
    let thumbprints = issuer.thumbprints.clone();
    let tls = tokio::task::spawn_blocking(|| ClientTls::trusting_thumbprints(thumbprints)).await?;
    let url = format!("{}/.well-known/openid-configuration", issuer.url.trim_end_matches('/'));
    let document = get(&tls, &url).await.map_err(|error| format!("{url}: {error}"))?;
    let found: Discovery = serde_json::from_slice(&document).map_err(|error| format!("{url}: {error}"))?;
    if found.issuer != issuer.url {
        return Err(format!("{url} names another issuer: {:?}", found.issuer).into());
    }
    let url = found.jwks_uri;
    let document = get(&tls, &url).await.map_err(|error| format!("{url:?}: {error}"))?;
    ProviderKeys::parse(&document).ok_or_else(|| format!("{url:?} is not a key set").into())
}

async fn get(tls: &ClientTls, url: &str) -> Result<Bytes, FetchError> {
    let url: Uri = url.parse()?;
    let authority = url.authority().filter(|_| url.scheme_str() == Some("https")).ok_or("it is not HTTPS")?;
    let host = authority.host().trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, authority.port_u16().unwrap_or(HTTPS_PORT))).await?;
    let stream = tls.connect(host, stream).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // Its errors reach the request that is under way.
    let _driver = AbortOnDropHandle::new(tokio::spawn(connection.in_current_span()));
    let request = Request::get(url.path_and_query().map_or("/", PathAndQuery::as_str))
        .header(header::HOST, authority.as_str())
        .header(header::USER_AGENT, "Esker")
        .body(Empty::<Bytes>::new())?;
    let response = sender.send_request(request).await?;
    if response.status() != StatusCode::OK {
        return Err(format!("it answers {}", response.status()).into());
    }
    Ok(Limited::new(response.into_body(), DOCUMENT_BYTES_MAX).collect().await?.to_bytes())
}
