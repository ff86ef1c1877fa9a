//! Sends events to external targets: webhooks, NATS JetStream, AMQP and Kafka (changes 11).
//!
//! [`open`] checks a [`Target`] and returns its [`Sink`]. Order, retries and backing off are the caller's job.
//!
//! **Architecture Invariant:** a send succeeds only after the target has confirmed the message.
//!
//! **Architecture Invariant:** errors contain neither a secret nor a URL's query, and are safe to print.

mod address;
mod amqp;
mod batcher;
mod broker;
mod kafka;
mod nats;
mod secret;
mod webhook;

pub use secret::{check_new_secret, secret_needs_level_six};

use address::Address;
use bytes::Bytes;
use esker_env::Clock;
use esker_s3::printable::printable;
use esker_tls::ClientTls;
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// For one send, including any wait for a connection.
const DEADLINE: Duration = Duration::from_secs(10);
/// How much of a target's or a library's text an error quotes.
const QUOTED_CHARS_MAX: usize = 300;
/// AMQP's limit for names and ids.
const SHORT_BYTES_MAX: usize = 255;

/// Each scheme, its kind of target, and whether it uses TLS.
const SCHEMES: [(&str, &str, bool); 8] = [
    ("http", "webhook", false),
    ("https", "webhook", true),
    ("nats", "nats", false),
    ("nats+tls", "nats", true),
    ("amqp", "amqp", false),
    ("amqps", "amqp", true),
    ("kafka", "kafka", false),
    ("kafka+tls", "kafka", true),
];

/// An external target. It has no `Debug`, because it holds a secret.
#[derive(Clone)]
pub struct Target {
    /// Where events go. The scheme selects the protocol.
    pub url: String,
    /// `KIND:VALUE`, such as `bearer:TOKEN`, for a webhook, and `USER:PASSWORD` for a broker. NATS also takes a bare token.
    pub secret: Option<String>,
    /// PEM certificates to trust instead of the system's.
    pub ca: Option<String>,
}

/// One event.
#[derive(Clone, Debug)]
pub struct Message {
    /// Unique to the event and its target, and the same on every retry, so that receivers can drop duplicates.
    pub id: String,
    /// `BUCKET/KEY`, which selects the Kafka partition.
    pub key: String,
    /// JSON.
    pub body: Bytes,
}

impl Message {
    /// The id, or its hash if it does not fit into the headers of all protocols.
    fn header_id(&self) -> String {
        match self.id.len() <= SHORT_BYTES_MAX && self.id.bytes().all(|byte| byte.is_ascii_graphic()) {
            true => self.id.clone(),
            false => hex::encode(Sha256::digest(&self.id)),
        }
    }
}

/// Sends messages to one target.
#[async_trait::async_trait]
pub trait Sink: Send + Sync {
    /// Connects if necessary, sends the message and waits for its confirmation, for at most 10 seconds in all. Calls may run
    /// concurrently and may be cancelled. Those beyond a webhook's 64 or a broker's 1,024 first wait for their turn.
    ///
    /// # Errors
    /// There was no confirmation. The message may have arrived anyway.
    async fn send(&self, message: &Message) -> Result<(), SinkError>;
}

/// Why a target is invalid, or did not confirm a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SinkError(pub String);

impl SinkError {
    fn new(text: impl Into<String>) -> SinkError {
        SinkError(text.into())
    }

    fn late() -> SinkError {
        SinkError(format!("the target did not confirm the event within {} s", DEADLINE.as_secs()))
    }

    /// The same error, short and printable.
    fn tidied(&self) -> SinkError {
        SinkError::new(printable(&self.0.chars().take(QUOTED_CHARS_MAX).collect::<String>()))
    }
}

impl fmt::Display for SinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for SinkError {}

/// The kind of target that a URL's scheme selects: `webhook`, `nats`, `amqp` or `kafka`.
pub fn kind(url: &str) -> Option<&'static str> {
    scheme(url).map(|(kind, _)| kind)
}

fn scheme(url: &str) -> Option<(&'static str, bool)> {
    let (scheme, _) = url.split_once("://")?;
    SCHEMES.iter().find(|(name, ..)| *name == scheme).map(|&(_, kind, uses_tls)| (kind, uses_tls))
}

/// Checks a target and returns its sink, without using the network.
///
/// # Errors
/// The URL, the secret or the CA is invalid.
pub fn open(target: &Target, clock: Arc<dyn Clock>) -> Result<Arc<dyn Sink>, SinkError> {
    let (url, secret) = (target.url.as_str(), target.secret.as_deref());
    let Some((kind, uses_tls)) = scheme(url) else {
        let schemes = SCHEMES.map(|(name, ..)| format!("{name}://")).join(", ");
        return Err(SinkError(format!("the URL must begin with one of {schemes}")));
    };
    address::check_characters(url)?;
    if secret.is_some_and(|secret| secret.is_empty() || secret.contains(char::is_control)) {
        return Err(SinkError::new("the secret must be a single line of text"));
    }
    let tls = trust(target.ca.as_deref(), uses_tls)?;
    if kind == "webhook" {
        return Ok(Arc::new(webhook::Webhook::new(url, secret, tls, clock)?));
    }
    // Brokers may refuse a client that offers HTTP.
    let (address, tls) = (Address::parse(url)?, tls.map(|tls| tls.speaking(&[])));
    Ok(match kind {
        "nats" => broker::sink(nats::Nats::new(address, secret, tls)?, secret),
        "amqp" => broker::sink(amqp::Amqp::new(address, secret, tls)?, secret),
        _ => broker::sink(kafka::Kafka::new(address, secret, tls, clock)?, secret),
    })
}

fn trust(ca: Option<&str>, uses_tls: bool) -> Result<Option<ClientTls>, SinkError> {
    match (uses_tls, ca) {
        (false, None) => Ok(None),
        (false, Some(_)) => {
            Err(SinkError::new("a CA needs a URL with TLS; use https, nats+tls, amqps or kafka+tls"))
        }
        (true, _) => match ClientTls::trusting_pem(ca) {
            Ok(tls) => Ok(Some(tls.configured_by("--target-ca"))),
            Err(error) => Err(SinkError(error.to_string()).tidied()),
        },
    }
}
