//! Sends a request until it has an outcome: signs each attempt, enforces the deadlines, retries, follows redirects.

use crate::network::Network;
use crate::retry::retry_after;
use crate::transport::root_cause;
use crate::{
    Body, Credentials, Endpoint, Error, Fields as _, Policy, Proxies, Refusal, Request, Transport,
    TransportError,
};
use bytes::Bytes;
use esker_env::{Backoff, Clock as _, OsDisk, OsRandom, SystemClock};
use esker_s3::xml::Element;
use esker_tls::ClientTls;
use http::header::{HOST, LOCATION, USER_AGENT};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

const REDIRECTS_MAX: usize = 3;

/// A client of one server. Clones share their connections and credentials.
#[derive(Clone)]
pub struct Client {
    transport: Arc<dyn Transport>,
    /// `None` within the process.
    endpoint: Option<Endpoint>,
    credentials: Option<Credentials>,
    region: String,
    /// The region that the server asked for instead.
    corrected_region: Arc<OnceLock<String>>,
    policy: Policy,
    /// Until the server has answered once, a refused connection is not retried: the address is probably wrong.
    has_answered: Arc<AtomicBool>,
}

/// What happens to the body of a successful reply.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    Whole,
    Streamed,
}

/// A reply, and the error that it reports.
struct Outcome {
    reply: Response<Body>,
    refusal: Option<Refusal>,
}

/// Where the next attempt goes. Only redirects and errors that name a region change it.
struct Route {
    endpoint: Option<Endpoint>,
    target: String,
    region: String,
    redirects: usize,
    is_region_corrected: bool,
}

impl Client {
    /// A client that trusts the CAs in `ca_file`, or else the system's, and uses the proxies of the environment.
    /// `ca_setting` is where users name that file, for messages.
    pub fn connect(
        endpoint: Endpoint,
        ca_file: Option<&Path>,
        ca_setting: &'static str,
    ) -> Result<Client, Error> {
        let tls = endpoint.is_https().then(|| ClientTls::trusting(ca_file, &OsDisk)).transpose();
        let tls = tls.map_err(|error| Error::Config(error.to_string()))?;
        let tls = tls.map(|tls| tls.configured_by(ca_setting));
        Ok(Client::new(endpoint, tls, Proxies::from_environment()))
    }

    /// As [`Client::connect`], with the text of the CA file.
    pub fn connect_with_pem(
        endpoint: Endpoint,
        ca: Option<&str>,
        ca_setting: &'static str,
    ) -> Result<Client, Error> {
        let tls = endpoint.is_https().then(|| ClientTls::trusting_pem(ca)).transpose();
        let tls = tls.map_err(|error| Error::Config(error.to_string()))?;
        let tls = tls.map(|tls| tls.configured_by(ca_setting));
        Ok(Client::new(endpoint, tls, Proxies::from_environment()))
    }

    /// A client with its own trust and proxies. An `https` endpoint needs `tls`.
    pub fn new(endpoint: Endpoint, tls: Option<ClientTls>, proxies: Proxies) -> Client {
        Client { endpoint: Some(endpoint), ..Client::over(Arc::new(Network::new(tls, proxies))) }
    }

    /// A client of a transport within the process, which gets requests without a host or a signature.
    pub fn over(transport: Arc<dyn Transport>) -> Client {
        Client {
            transport,
            endpoint: None,
            credentials: None,
            region: String::new(),
            corrected_region: Arc::default(),
            policy: Policy::INTERACTIVE,
            has_answered: Arc::default(),
        }
    }

    /// The same client, signing with Signature Version 4.
    #[must_use]
    pub fn signed(self, credentials: Credentials, region: &str) -> Client {
        let (region, corrected_region) = (region.to_owned(), Arc::default());
        Client { credentials: Some(credentials), region, corrected_region, ..self }
    }

    /// The same client with other deadlines and retries.
    #[must_use]
    pub fn with_policy(self, policy: Policy) -> Client {
        Client { policy, ..self }
    }

    /// The server's URL, for messages.
    pub fn endpoint(&self) -> String {
        self.endpoint.as_ref().map_or_else(|| "the gateway".to_owned(), Endpoint::to_string)
    }

    /// The region that it signs for.
    pub fn region(&self) -> &str {
        self.corrected_region.get().unwrap_or(&self.region)
    }

    /// Returns a successful reply with its whole body.
    pub async fn send(&self, request: Request) -> Result<Response<Bytes>, Error> {
        self.run(request, Reading::Whole).await?.success().map(in_memory)
    }

    /// Returns the last reply, whatever its status.
    pub async fn exchange(&self, request: Request) -> Result<Response<Bytes>, Error> {
        Ok(in_memory(self.run(request, Reading::Whole).await?.reply))
    }

    /// Returns a successful reply as soon as its head has arrived. Its body has only the idle deadline, and is not retried.
    pub async fn open(&self, request: Request) -> Result<Response<Body>, Error> {
        self.run(request, Reading::Streamed).await?.success()
    }

    /// Returns the body of a successful reply as text.
    pub async fn text(&self, request: Request) -> Result<String, Error> {
        Ok(String::from_utf8_lossy(self.send(request).await?.body()).into_owned())
    }

    /// Returns the XML document of a successful reply, which must have this root.
    pub async fn xml(&self, request: Request, root: &str) -> Result<Element, Error> {
        let (head, body) = self.send(request).await?.into_parts();
        Element::parse_reply(&body, root).map_err(|_| match is_error(&body) {
            true => Error::Refused(Refusal::parse(head.status, &head.headers, &body)),
            false => Error::unreadable(&body),
        })
    }

    /// Returns the JSON document of a successful reply.
    pub async fn json<T: DeserializeOwned>(&self, request: Request) -> Result<T, Error> {
        let body = self.send(request).await?.into_body();
        serde_json::from_slice(&body).map_err(|_| Error::unreadable(&body))
    }

    async fn run(&self, mut request: Request, reading: Reading) -> Result<Outcome, Error> {
        let mut deadline = Instant::now() + request.timeout.unwrap_or(self.policy.total);
        let (can_resend, is_repeatable) = (request.body.bytes().is_some(), request.is_repeatable());
        let payload = match request.body.bytes().filter(|_| self.credentials.is_some()) {
            Some(bytes) => hex::encode(Sha256::digest(bytes)),
            None => "UNSIGNED-PAYLOAD".to_owned(),
        };
        let (endpoint, target, region) =
            (self.endpoint.clone(), request.target.clone(), self.region().to_owned());
        let mut route = Route { endpoint, target, region, redirects: 0, is_region_corrected: false };
        let mut backoff = self.policy.backoff;
        let mut is_in_doubt = false;
        loop {
            let begun = Instant::now();
            let prepared = self.prepare(&mut request, &route, &payload).await?;
            // Fetching keys has deadlines of its own, and may wait for a password.
            deadline += begun.elapsed();
            let attempt = timeout_at(deadline, self.attempt(prepared, &request, reading)).await;
            let mut attempt = attempt.unwrap_or_else(|_| Err(timed_out()));
            if is_in_doubt && let Ok(outcome) = &mut attempt {
                outcome.refusal.take_if(|refusal| request.done_code == Some(refusal.code.as_str()));
            }
            is_in_doubt |= may_have_taken_effect(&attempt);
            if let Some(doubt) = &request.doubt {
                doubt.fetch_or(is_in_doubt, Ordering::Relaxed);
            }
            let (should_retry, pause_min) = match &attempt {
                Ok(Outcome { refusal: None, .. }) => (false, Duration::ZERO),
                Ok(Outcome { reply, .. }) if can_resend && self.follow(reply, &mut route) => continue,
                // In this order, so that the request after a streamed one has the right region.
                Ok(Outcome { reply, .. }) if self.correct_region(reply, &mut route) && can_resend => continue,
                Ok(Outcome { reply, refusal: Some(refusal) }) => {
                    // A request with an expired token was not carried out, so any may be sent again.
                    let renews = refusal.is_expired_token()
                        && self.credentials.as_ref().is_some_and(Credentials::invalidate);
                    (renews || (is_repeatable && refusal.is_transient()), retry_after(reply.headers()))
                }
                Err(error) => (self.may_retry(error, is_repeatable), Duration::ZERO),
            };
            let pause =
                backoff.next_pause().filter(|_| can_resend && should_retry).map(|pause| pause.max(pause_min));
            // Within the process nothing is random, so that simulations stay reproducible.
            let jitter =
                |pause| if self.endpoint.is_some() { Backoff::jitter(pause, &OsRandom) } else { pause };
            match pause.map(jitter) {
                Some(pause) if Instant::now() + pause < deadline => sleep(pause).await,
                _ => {
                    let endpoint = route.endpoint.map_or_else(|| self.endpoint(), |it| it.to_string());
                    return attempt
                        .map_err(|error| Error::Unreachable { endpoint, reason: error.to_string() });
                }
            }
        }
    }

    fn may_retry(&self, error: &TransportError, is_repeatable: bool) -> bool {
        match error {
            TransportError::NoServer(_) => self.has_answered.load(Ordering::Relaxed),
            TransportError::NotSent(_) => true,
            TransportError::Interrupted(_) => is_repeatable,
            TransportError::Permanent(_) => false,
        }
    }

    /// Follows a temporary redirect, which Amazon S3 sends for new buckets. Only signed requests do: a signature is useless
    /// at another host, but a bearer token is not.
    fn follow(&self, reply: &Response<Body>, route: &mut Route) -> bool {
        let header = |name: &str| reply.headers().get(name)?.to_str().ok();
        let (Some(own), Some(location)) = (&self.endpoint, header(LOCATION.as_str())) else { return false };
        let Ok((endpoint, target)) = Endpoint::split(location) else { return false };
        let follows = reply.status() == StatusCode::TEMPORARY_REDIRECT
            && self.credentials.is_some()
            && route.redirects < REDIRECTS_MAX
            && own.may_redirect_to(&endpoint);
        if follows {
            route.region = header("x-amz-bucket-region").unwrap_or(&route.region).to_owned();
            (route.endpoint, route.target) = (Some(endpoint), target);
            route.redirects += 1;
        }
        follows
    }

    /// Switches to the region that an error names, once in a call. Such a request was not carried out, so any may be sent
    /// again. Later calls start with the first region that this server has named.
    fn correct_region(&self, reply: &Response<Body>, route: &mut Route) -> bool {
        if self.credentials.is_none() || route.is_region_corrected {
            return false;
        }
        let Some(region) = expected_region(reply).filter(|region| *region != route.region) else {
            return false;
        };
        if route.redirects == 0 {
            self.corrected_region.get_or_init(|| region.clone());
        }
        (route.region, route.is_region_corrected) = (region, true);
        true
    }

    async fn prepare(
        &self,
        request: &mut Request,
        route: &Route,
        payload: &str,
    ) -> Result<http::Request<Body>, Error> {
        let Some(endpoint) = &route.endpoint else { return request.attempt(&route.target) };
        let mut prepared = request.attempt(&format!("{endpoint}{}", route.target))?;
        prepared.headers_mut().extend(HeaderValue::try_from(endpoint.authority()).map(|host| (HOST, host)));
        if let Some(credentials) = &self.credentials {
            credentials.keys_at(SystemClock::new().now()).await?.sign(
                &mut prepared,
                request.service,
                &route.region,
                payload,
            )?;
        }
        // Not signed, because proxies may change it.
        prepared.headers_mut().entry(USER_AGENT).or_insert(HeaderValue::from_static("Esker"));
        Ok(prepared)
    }

    async fn attempt(
        &self,
        prepared: http::Request<Body>,
        request: &Request,
        reading: Reading,
    ) -> Result<Outcome, TransportError> {
        let (idle, progress) = (request.timeout.unwrap_or(self.policy.idle), Arc::new(Notify::new()));
        let mut reply = self.transport.send(prepared.map(|body| body.reporting_to(Arc::clone(&progress))));
        let (head, body) = loop {
            tokio::select! {
                biased;
                reply = &mut reply => break reply?.into_parts(),
                () = progress.notified() => {}
                () = sleep(idle) => return Err(timed_out()),
            }
        };
        self.has_answered.store(true, Ordering::Relaxed);
        let body = body.with_idle_timeout(idle);
        if reading == Reading::Streamed && head.status.is_success() {
            return Ok(Outcome { reply: Response::from_parts(head, body), refusal: None });
        }
        let body = read(body, request.reply_bytes_max).await?;
        let refusal = refusal_in(request, head.status, &head.headers, &body);
        Ok(Outcome { reply: Response::from_parts(head, body.into()), refusal })
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.endpoint()).finish()
    }
}

impl Outcome {
    fn success(self) -> Result<Response<Body>, Error> {
        self.refusal.map_or(Ok(self.reply), |refusal| Err(Error::Refused(refusal)))
    }
}

/// The region that a 400 says to sign for. The reply to a HEAD has it only in a header (s3-rules 35).
fn expected_region(reply: &Response<Body>) -> Option<String> {
    if reply.status() != StatusCode::BAD_REQUEST {
        return None;
    }
    let in_header = reply.headers().get("x-amz-bucket-region").and_then(|value| value.to_str().ok());
    let in_body = || Element::parse_reply(reply.body().bytes()?, "Error").ok()?.optional("Region");
    // It goes into headers, and commands print it.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let is_name = |text: &String| (1..=64).contains(&text.len()) && text.bytes().all(is_plain);
    in_header.map(str::to_owned).or_else(in_body).filter(is_name)
}

/// Whether a failed attempt leaves it open if the server carried out the request.
fn may_have_taken_effect(attempt: &Result<Outcome, TransportError>) -> bool {
    match attempt {
        Ok(Outcome { refusal: Some(refusal), .. }) => {
            refusal.status.is_server_error() && refusal.code != "SlowDown"
        }
        attempt => matches!(attempt, Err(TransportError::Interrupted(_))),
    }
}

/// A write can fail after its head has said 200. A GET can't, and may return an object that looks like an error.
fn refusal_in(request: &Request, status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Option<Refusal> {
    let has_failed = !status.is_success() || (!request.method.is_safe() && is_error(body));
    has_failed.then(|| Refusal::parse(status, headers, body))
}

fn is_error(body: &[u8]) -> bool {
    Element::parse_reply(body, "Error").is_ok()
}

async fn read(body: Body, bytes_max: usize) -> Result<Bytes, TransportError> {
    match Limited::new(body, bytes_max).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => {
            Err(TransportError::Permanent(format!("the reply is longer than {bytes_max} bytes")))
        }
        Err(error) => Err(TransportError::Interrupted(root_cause(&*error))),
    }
}

fn in_memory(reply: Response<Body>) -> Response<Bytes> {
    reply.map(|body| body.bytes().cloned().unwrap_or_default())
}

fn timed_out() -> TransportError {
    TransportError::Interrupted("timed out".to_owned())
}
