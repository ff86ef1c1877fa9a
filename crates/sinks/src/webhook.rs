//! Webhooks: one POST for each message, confirmed by a 2xx status.
//!
//! Errors quote only a reply's status, since its body and `Location` often repeat the request's URL or headers.

use crate::{DEADLINE, Message, Sink, SinkError};
use async_trait::async_trait;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use esker_client::{Body, Endpoint, Network, Proxies, Transport as _};
use esker_env::Clock;
use esker_tls::ClientTls;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderValue, Request, Uri};
use sha2::Sha256;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

const REQUESTS_MAX: usize = 64;
/// A reply is read only so that its connection can be reused. Beyond these limits the connection is closed instead.
const REPLY_BYTES_MAX: usize = 64 << 10;
const REPLY_DEADLINE: Duration = Duration::from_millis(250);

/// How the receiver can tell that a request is ours.
enum Proof {
    None,
    Authorization(HeaderValue),
    Signature(Box<Hmac<Sha256>>),
}

impl Proof {
    fn authorization(value: &str) -> Option<Proof> {
        let mut header = HeaderValue::try_from(value).ok()?;
        header.set_sensitive(true);
        Some(Proof::Authorization(header))
    }

    fn parse(secret: &str) -> Option<Proof> {
        match secret.split_once(':').filter(|(_, value)| !value.is_empty())? {
            ("bearer", token) if token.bytes().all(|byte| byte.is_ascii_graphic()) => {
                Proof::authorization(&format!("Bearer {token}"))
            }
            ("basic", login) if login.contains(':') => {
                Proof::authorization(&format!("Basic {}", BASE64_STANDARD.encode(login)))
            }
            ("authorization", value) if value.is_ascii() => Proof::authorization(value),
            ("hmac", key) => Some(Proof::Signature(Box::new(Hmac::new_from_slice(key.as_bytes()).ok()?))),
            _ => None,
        }
    }
}

pub(crate) struct Webhook {
    uri: Uri,
    proof: Proof,
    network: Network,
    requests: Semaphore,
    clock: Arc<dyn Clock>,
}

impl Webhook {
    pub(crate) fn new(
        url: &str,
        secret: Option<&str>,
        tls: Option<ClientTls>,
        clock: Arc<dyn Clock>,
    ) -> Result<Webhook, SinkError> {
        let uri = Endpoint::split(url).ok().and_then(|_| url.parse().ok());
        let uri = uri.ok_or_else(|| SinkError::new("the URL is invalid; use https://HOST[:PORT]/PATH"))?;
        let proof = secret.map_or(Some(Proof::None), Proof::parse).ok_or_else(|| {
            SinkError::new(
                "a webhook's secret must be hmac:KEY, basic:USER:PASSWORD, authorization:SCHEME VALUE, or \
                 bearer:TOKEN with an ASCII token without spaces; \
                 for a store, begin the URL with s3+https:// or s3+http://",
            )
        })?;
        let network = Network::new(tls, Proxies::from_environment());
        Ok(Webhook { uri, proof, network, requests: Semaphore::new(REQUESTS_MAX), clock })
    }

    fn request(&self, message: &Message) -> Result<Request<Body>, http::Error> {
        let request = Request::post(&self.uri)
            .header(CONTENT_TYPE, "application/json")
            .header(USER_AGENT, "esker")
            .header("x-esker-event-id", message.header_id());
        let request = match &self.proof {
            Proof::None => request,
            Proof::Authorization(header) => request.header(AUTHORIZATION, header),
            Proof::Signature(key) => {
                let time = self.clock.now().seconds();
                let signed = Hmac::clone(key).chain_update(format!("{time}.")).chain_update(&message.body);
                let signature = format!("sha256={}", hex::encode(signed.finalize().into_bytes()));
                request.header("x-esker-timestamp", time).header("x-esker-signature", signature)
            }
        };
        request.body(message.body.clone().into())
    }
}

#[async_trait]
impl Sink for Webhook {
    async fn send(&self, message: &Message) -> Result<(), SinkError> {
        // The deadline begins afterwards: a healthy webhook that many buckets share is not to blame for this wait.
        let _permit = self.requests.acquire().await;
        let exchange = async {
            let request = self.request(message).map_err(|error| error.to_string())?;
            self.network.send(request).await.map_err(|error| error.to_string())
        };
        let answered = timeout(DEADLINE, exchange).await.map_err(|_| SinkError::late())?;
        let reply =
            answered.map_err(|why| SinkError(format!("the webhook does not answer: {why}")).tidied())?;
        let status = reply.status();
        timeout(REPLY_DEADLINE, discard(reply.into_body())).await.ok();
        match status.as_u16() {
            200..=299 => Ok(()),
            300..=399 => Err(SinkError(format!(
                "the webhook answered {status}; redirects are not followed, so use the final URL"
            ))),
            401 | 403 => {
                Err(SinkError(format!("the webhook answered {status}; check the target's --secret-file")))
            }
            _ => Err(SinkError(format!("the webhook answered {status}"))),
        }
    }
}

async fn discard(mut body: Body) {
    let mut bytes = 0;
    while bytes <= REPLY_BYTES_MAX
        && let Ok(Some(chunk)) = body.chunk().await
    {
        bytes += chunk.len();
    }
}
