//! AMQP 0-9-1, as RabbitMQ speaks it: persistent, mandatory messages with publisher confirms.

use crate::address::{Address, user_and_password};
use crate::broker::Broker;
use crate::{Message, SHORT_BYTES_MAX, SinkError};
use amqprs::callbacks::ChannelCallback;
use amqprs::channel::{BasicPublishArguments, Channel, ConfirmSelectArguments};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::error::Error;
use amqprs::tls::TlsAdaptor;
use amqprs::{Ack, BasicProperties, Cancel, CloseChannel, Nack, Return};
use async_trait::async_trait;
use esker_tls::ClientTls;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

const DEFAULT_PORT: u16 = 5672;
const DEFAULT_TLS_PORT: u16 = 5671;
/// A dropped connection to a silent broker lingers for two of these.
const HEARTBEAT_SECONDS: u16 = 20;
const BROKEN: &str = "the connection to the broker broke";

pub(crate) struct Amqp {
    connect: OpenConnectionArguments,
    publish: BasicPublishArguments,
}

impl Amqp {
    pub(crate) fn new(
        mut address: Address,
        secret: Option<&str>,
        tls: Option<ClientTls>,
    ) -> Result<Amqp, SinkError> {
        let host = address.host(if tls.is_some() { DEFAULT_TLS_PORT } else { DEFAULT_PORT })?;
        let [exchange, key] = address.parameters(["exchange", "key"])?.map(Option::unwrap_or_default);
        let virtual_host = if address.path.is_empty() { "/" } else { &address.path };
        if exchange.is_empty() && key.is_empty() {
            return Err(SinkError::new(
                "the URL needs an exchange, a routing key or both, such as amqp://HOST/VHOST?exchange=E&key=K",
            ));
        }
        if [virtual_host, &exchange, &key].iter().any(|name| name.len() > SHORT_BYTES_MAX) {
            return Err(SinkError::new("the virtual host, exchange and key can have at most 255 bytes each"));
        }
        let (user, password) = user_and_password(secret.unwrap_or("guest:guest"))?;
        let mut connect = OpenConnectionArguments::new(&host.name, host.port, &user, &password);
        connect.virtual_host(virtual_host).connection_name("esker").heartbeat(HEARTBEAT_SECONDS);
        if let Some(tls) = tls {
            connect
                .tls_adaptor(TlsAdaptor::new(tls.config().into(), host.name.trim_matches(['[', ']']).into()));
        }
        Ok(Amqp { connect, publish: BasicPublishArguments::new(&exchange, &key).mandatory(true).finish() })
    }
}

/// A connection and its only channel.
pub(crate) struct Link {
    channel: Channel,
    connection: Connection,
    /// The broker numbers messages as they arrive, so this is locked while one is queued.
    next_tag: tokio::sync::Mutex<u64>,
    confirms: Confirms,
}

#[async_trait]
impl Broker for Amqp {
    type Connection = Link;

    // RabbitMQ sends its reason only to clients that announce `connection.blocked`, which amqprs has no way to do.
    const SILENCE_HINT: &'static str = ", although it accepted the connection; RabbitMQ blocks publishers during a disk or \
                                        memory alarm, so run rabbitmq-diagnostics alarms";

    async fn connect(&self) -> Result<Link, String> {
        let link = async {
            let (connection, confirms) = (Connection::open(&self.connect).await?, Confirms::default());
            let channel = connection.open_channel(None).await?;
            channel.register_callback(Listener(confirms.clone())).await?;
            channel.confirm_select(ConfirmSelectArguments::default()).await?;
            Ok(Link { channel, connection, next_tag: 1.into(), confirms })
        };
        link.await.map_err(|error: Error| match error {
            // RabbitMQ rejects a login by closing or resetting the socket.
            Error::NetworkError(why) if why.contains("peer shutdown") || why.contains("reset by peer") => {
                "it closed the connection; check the user, the password and the URL's scheme".to_owned()
            }
            Error::ConnectionOpenError(_) => {
                "it refused the connection; check that the virtual host exists and the user may use it"
                    .to_owned()
            }
            error => error.to_string(),
        })
    }

    fn is_open(link: &Link) -> bool {
        link.connection.is_open() && link.confirms.lock().failure.is_none()
    }

    async fn publish(&self, link: &Link, message: &Message) -> Result<(), String> {
        let mut properties = BasicProperties::default();
        properties
            .with_content_type("application/json")
            .with_persistence(true)
            .with_message_id(&message.header_id());
        let mut tag = link.next_tag.lock().await;
        let confirm = link.confirms.register(*tag)?;
        // If this is cancelled, nothing was queued, and the next message takes the tag.
        let queued =
            link.channel.basic_publish(properties, message.body.to_vec(), self.publish.clone()).await;
        queued.map_err(|_| BROKEN)?;
        *tag += 1;
        drop(tag);
        confirm.await.map_err(|_| BROKEN)?
    }
}

type Outcome = Result<(), String>;

/// The messages of a channel that await their confirms.
#[derive(Clone, Default)]
struct Confirms(Arc<Mutex<Waiting>>);

#[derive(Default)]
struct Waiting {
    by_tag: BTreeMap<u64, oneshot::Sender<Outcome>>,
    /// Why the channel confirms nothing any more.
    failure: Option<String>,
}

impl Confirms {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn register(&self, tag: u64) -> Result<oneshot::Receiver<Outcome>, String> {
        let mut waiting = self.lock();
        waiting.failure.clone().map_or(Ok(()), Err)?;
        let (sender, receiver) = oneshot::channel();
        waiting.by_tag.insert(tag, sender);
        Ok(receiver)
    }

    fn settle(&self, tag: u64, includes_earlier: bool, outcome: &Outcome) {
        let first = if includes_earlier { 0 } else { tag };
        for (_, sender) in self.lock().by_tag.extract_if(first..=tag, |_, _| true) {
            sender.send(outcome.clone()).ok();
        }
    }

    /// Fails all waiting and later messages. The first reason stays.
    fn fail(&self, why: &str) {
        let why = self.lock().failure.get_or_insert_with(|| why.to_owned()).clone();
        self.settle(u64::MAX, true, &Err(why));
    }
}

/// Receives the broker's answers. The library drops it when the channel or the connection ends.
struct Listener(Confirms);

impl Drop for Listener {
    fn drop(&mut self) {
        self.0.fail(BROKEN);
    }
}

#[async_trait]
impl ChannelCallback for Listener {
    async fn close(&mut self, _: &Channel, close: CloseChannel) -> Result<(), Error> {
        // The broker's own text would quote the URL's query.
        self.0.fail(&match close.reply_code() {
            403 => "the user may not publish to the exchange; grant it write permission".to_owned(),
            404 => "the exchange does not exist; create it".to_owned(),
            code => format!("the broker closed the channel with code {code}; see its log"),
        });
        Ok(())
    }

    async fn cancel(&mut self, _: &Channel, _: Cancel) -> Result<(), Error> {
        Ok(())
    }

    async fn flow(&mut self, _: &Channel, is_active: bool) -> Result<bool, Error> {
        Ok(is_active)
    }

    async fn publish_ack(&mut self, _: &Channel, ack: Ack) {
        self.0.settle(ack.delivery_tag(), ack.mutiple(), &Ok(()));
    }

    async fn publish_nack(&mut self, _: &Channel, nack: Nack) {
        let why = "the broker rejected the event; check whether the queue is full".to_owned();
        self.0.settle(nack.delivery_tag(), nack.multiple(), &Err(why));
    }

    /// A returned message has no tag, and is acknowledged next. All messages take the same route, so all fail.
    async fn publish_return(&mut self, _: &Channel, _: Return, _: BasicProperties, _: Vec<u8>) {
        self.0.fail("the broker has no queue for the event; create one, or bind one to the exchange and key");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirm_settles_only_its_messages_and_none_after_a_failure() {
        let confirms = Confirms::default();
        let mut waiting = [1, 2, 3, 4].map(|tag| confirms.register(tag).unwrap());
        confirms.settle(2, false, &Err("rejected".into()));
        confirms.settle(3, true, &Ok(()));
        confirms.fail("returned");
        confirms.settle(4, false, &Ok(()));
        let outcomes = waiting.each_mut().map(|receiver| receiver.try_recv().unwrap());
        assert_eq!(outcomes, [Ok(()), Err("rejected".into()), Ok(()), Err("returned".into())]);
        assert_eq!(confirms.register(5).unwrap_err(), "returned");
    }
}
