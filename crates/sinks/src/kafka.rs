//! Kafka: records keyed by bucket and key, confirmed by all in-sync replicas. rskafka always asks for `acks=all`.

use crate::address::{Address, Host, is_name, user_and_password};
use crate::batcher::{BatchError, Batcher};
use crate::broker::Broker;
use crate::{Message, SinkError};
use async_trait::async_trait;
use esker_env::Clock;
use esker_tls::ClientTls;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use rskafka::BackoffConfig;
use rskafka::chrono::DateTime;
use rskafka::client::error::{Error, ProtocolError};
use rskafka::client::partition::{Compression, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder, Credentials, SaslConfig};
use rskafka::record::Record;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::timeout;

const DEFAULT_PORT: u16 = 9092;
const TOPIC_BYTES_MAX: usize = 249;
/// The largest reply is the list of all topics.
const REPLY_BYTES_MAX: usize = 32 << 20;
/// Less than connecting may take, so that a silent host does not hide the errors of the others.
const HOST_DEADLINE: Duration = Duration::from_secs(7);
/// Enough to follow a new leader, or to replace a connection that the broker closed as idle.
const RETRIES: BackoffConfig = BackoffConfig {
    init_backoff: Duration::from_millis(100),
    max_backoff: Duration::from_millis(400),
    base: 2.0,
    deadline: Some(Duration::from_secs(1)),
};

pub(crate) struct Kafka {
    hosts: Vec<String>,
    topic: String,
    sasl: Option<SaslConfig>,
    tls: Option<ClientTls>,
    clock: Arc<dyn Clock>,
}

impl Kafka {
    pub(crate) fn new(
        mut address: Address,
        secret: Option<&str>,
        tls: Option<ClientTls>,
        clock: Arc<dyn Clock>,
    ) -> Result<Kafka, SinkError> {
        let hosts: Vec<_> = address.hosts(DEFAULT_PORT)?.iter().map(Host::authority).collect();
        if tls.is_some() && hosts.iter().any(|host| host.starts_with('[')) {
            return Err(SinkError::new("kafka+tls does not support IPv6 addresses; use a host name"));
        }
        let [mechanism] = address.parameters(["sasl"])?;
        let topic = address.path;
        if !is_name(&topic) || topic.len() > TOPIC_BYTES_MAX {
            return Err(SinkError::new(
                "the URL needs a topic of at most 249 letters, digits and ._- characters, such as kafka://HOST/events",
            ));
        }
        let login = secret.map(user_and_password).transpose()?;
        let sasl =
            match (login.map(|(user, password)| Credentials::new(user, password)), mechanism.as_deref()) {
                (None, None) => None,
                (Some(login), None | Some("plain")) => Some(SaslConfig::Plain(login)),
                (Some(login), Some("scram-sha-256")) => Some(SaslConfig::ScramSha256(login)),
                (Some(login), Some("scram-sha-512")) => Some(SaslConfig::ScramSha512(login)),
                _ => {
                    return Err(SinkError::new(
                        "sasl must be plain, scram-sha-256 or scram-sha-512, and needs a secret",
                    ));
                }
            };
        Ok(Kafka { hosts, topic, sasl, tls, clock })
    }

    /// Tries all hosts at once. The library would try them in turn, and wait for a silent one without end.
    async fn first_client(&self) -> Result<Client, String> {
        let mut attempts = FuturesUnordered::new();
        for host in &self.hosts {
            attempts.push(self.client(host));
        }
        let mut errors = Vec::new();
        while let Some(outcome) = attempts.next().await {
            match outcome {
                Ok(client) => return Ok(client),
                Err(why) => errors.push(why),
            }
        }
        errors.dedup();
        Err(errors.join("; "))
    }

    async fn client(&self, host: &str) -> Result<Client, String> {
        let builder = ClientBuilder::new(vec![host.to_owned()]).client_id("esker");
        let mut builder = builder.backoff_config(RETRIES).max_message_size(REPLY_BYTES_MAX);
        if let Some(tls) = &self.tls {
            builder = builder.tls_config(tls.config());
        }
        if let Some(sasl) = &self.sasl {
            builder = builder.sasl_config(sasl.clone());
        }
        let silent = |_| format!("no answer from {host} within {} s", HOST_DEADLINE.as_secs());
        timeout(HOST_DEADLINE, builder.build()).await.map_err(silent)?.map_err(explain)
    }

    async fn producer(&self, client: &Client, number: i32) -> Result<Batcher<Record>, String> {
        let partition = client.partition_client(&self.topic, number, UnknownTopicHandling::Error).await;
        let partition = Arc::new(partition.map_err(explain)?);
        Ok(Batcher::start(move |records| {
            let partition = Arc::clone(&partition);
            async move {
                partition.produce(records, Compression::NoCompression).await.map(drop).map_err(batch_error)
            }
        }))
    }
}

/// A cluster's client, and a producer for each partition that has been used.
pub(crate) struct Partitions {
    client: Client,
    /// Never empty.
    by_number: Vec<OnceCell<Batcher<Record>>>,
}

#[async_trait]
impl Broker for Kafka {
    type Connection = Partitions;

    async fn connect(&self) -> Result<Partitions, String> {
        let client = self.first_client().await?;
        let topics = client.list_topics().await.map_err(explain)?;
        match topics.iter().find(|topic| topic.name == self.topic && !topic.partitions.is_empty()) {
            Some(topic) => Ok(Partitions {
                client,
                by_number: topic.partitions.iter().map(|_| OnceCell::new()).collect(),
            }),
            None => {
                Err(format!("the topic {} is missing; create it, and let the user describe it", self.topic))
            }
        }
    }

    /// The library replaces broken sockets when it next needs them.
    fn is_open(_: &Partitions) -> bool {
        true
    }

    async fn publish(&self, partitions: &Partitions, message: &Message) -> Result<(), String> {
        let record = Record {
            key: Some(message.key.clone().into_bytes()),
            value: Some(message.body.to_vec()),
            headers: [("esker-event-id".to_owned(), message.header_id().into_bytes())].into(),
            timestamp: DateTime::from_timestamp_millis(self.clock.now().millis().cast_signed())
                .unwrap_or_default(),
        };
        let index = (murmur2(message.key.as_bytes()) & 0x7fff_ffff) as usize % partitions.by_number.len();
        let number = i32::try_from(index).unwrap_or_default();
        let open = || self.producer(&partitions.client, number);
        let produced = async { partitions.by_number[index].get_or_try_init(open).await?.send(record).await };
        produced.await.map_err(|why| format!("Kafka did not confirm the event: {why}"))
    }
}

fn batch_error(error: Error) -> BatchError {
    use ProtocolError::{MessageTooLarge, RecordListTooLarge};
    let is_too_large =
        matches!(error, Error::ServerError { protocol_error: MessageTooLarge | RecordListTooLarge, .. });
    BatchError { reason: explain(error), is_too_large }
}

/// The library's text, without the prefixes that its retries add.
fn explain(error: impl std::error::Error) -> String {
    let text = error.to_string();
    text.rsplit("Source: ").next().unwrap_or_default().to_owned()
}

/// The hash of Kafka's default partitioner, so that other producers put a key in the same partition.
fn murmur2(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let (words, rest) = key.as_chunks::<4>();
    let mut hash = 0x9747_b28c ^ u32::try_from(key.len()).unwrap_or_default();
    for word in words {
        let word = u32::from_le_bytes(*word).wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ (word ^ (word >> 24)).wrapping_mul(M);
    }
    if !rest.is_empty() {
        hash = (hash ^ rest.iter().rev().fold(0, |word, &byte| word << 8 | u32::from(byte))).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    hash ^ (hash >> 15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_hash_as_in_kafkas_own_client() {
        for (key, hash) in [
            ("21", -973_932_308),
            ("abc", 479_470_107),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
        ] {
            assert_eq!(murmur2(key.as_bytes()).cast_signed(), hash, "{key}");
        }
    }
}
