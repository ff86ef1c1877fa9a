//! NATS JetStream: a stream's acknowledgement confirms a message, and `Nats-Msg-Id` lets the stream drop duplicates.

use crate::address::{Address, user_and_password};
use crate::broker::{Broker, CONNECT_DEADLINE};
use crate::{DEADLINE, Message, SHORT_BYTES_MAX, SinkError};
use async_nats::connection::State;
use async_nats::jetstream::context::{PublishError, PublishErrorKind};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::{self, Context};
use async_nats::{Client, ConnectErrorKind, ConnectOptions, Event, ServerError};
use async_trait::async_trait;
use esker_tls::ClientTls;
use std::sync::Arc;
use tokio::sync::watch;

const DEFAULT_PORT: u16 = 4222;

enum Login {
    Anonymous,
    Token(String),
    User((String, String)),
}

pub(crate) struct Nats {
    server: String,
    subject: String,
    login: Login,
    tls: Option<ClientTls>,
}

impl Nats {
    pub(crate) fn new(
        mut address: Address,
        secret: Option<&str>,
        tls: Option<ClientTls>,
    ) -> Result<Nats, SinkError> {
        let server = format!("nats://{}", address.host(DEFAULT_PORT)?.authority());
        let [] = address.parameters([])?;
        let subject = address.path;
        let is_token = |token: &str| {
            !token.is_empty() && !token.contains(|c: char| c.is_whitespace() || c == '*' || c == '>')
        };
        if subject.len() > SHORT_BYTES_MAX || !subject.split('.').all(is_token) {
            return Err(SinkError::new(
                "the URL needs a subject of at most 255 bytes, without spaces or wildcards, such as nats://HOST/s3.events",
            ));
        }
        let login = match secret {
            None => Login::Anonymous,
            Some(secret) if secret.contains(':') => Login::User(user_and_password(secret)?),
            Some(token) => Login::Token(token.to_owned()),
        };
        Ok(Nats { server, subject, login, tls })
    }
}

pub(crate) struct Link {
    client: Client,
    context: Context,
    /// The server's last error. It reports a forbidden subject in this way, and never answers the message.
    error: watch::Receiver<Option<String>>,
}

#[async_trait]
impl Broker for Nats {
    type Connection = Link;

    async fn connect(&self) -> Result<Self::Connection, String> {
        let options = match &self.login {
            Login::Anonymous => ConnectOptions::new(),
            Login::Token(token) => ConnectOptions::with_token(token.clone()),
            Login::User((user, password)) => {
                ConnectOptions::with_user_and_password(user.clone(), password.clone())
            }
        };
        let (errors, error) = watch::channel(None);
        let options = options.event_callback(move |event| {
            if let Event::ServerError(ServerError::Other(why)) = event {
                errors.send_replace(Some(why));
            }
            std::future::ready(())
        });
        // To the library, zero reconnects means no limit.
        let mut options = options
            .name("esker")
            .max_reconnects(1)
            .ignore_discovered_servers()
            .connection_timeout(CONNECT_DEADLINE);
        if let Some(tls) = &self.tls {
            options = options.require_tls(true).tls_client_config(Arc::unwrap_or_clone(tls.config()));
        }
        let client = options.connect(&self.server).await.map_err(|error| match error.kind() {
            ConnectErrorKind::AuthorizationViolation => {
                "authorization violation; check the target's --secret-file".to_owned()
            }
            ConnectErrorKind::Tls => {
                format!("TLS failed; a server without it needs nats:// in the URL: {error}")
            }
            _ => error.to_string(),
        })?;
        let mut context = jetstream::new(client.clone());
        context.set_timeout(DEADLINE);
        Ok(Link { client, context, error })
    }

    fn is_open(link: &Link) -> bool {
        link.client.connection_state() == State::Connected && link.error.borrow().is_none()
    }

    async fn publish(&self, link: &Link, message: &Message) -> Result<(), String> {
        let publish = PublishMessage::build().payload(message.body.clone()).message_id(message.header_id());
        let explain = |error: PublishError| match error.kind() {
            PublishErrorKind::StreamNotFound => {
                format!("no JetStream stream takes the subject {}; create one", self.subject)
            }
            _ => format!("JetStream did not confirm the event: {error}"),
        };
        let acknowledged = async { link.context.send_publish(self.subject.clone(), publish).await?.await };
        let mut error = link.error.clone();
        let refused = async { error.wait_for(Option::is_some).await.ok().and_then(|why| why.clone()) };
        tokio::select! {
            biased;
            outcome = acknowledged => outcome.map(drop).map_err(explain),
            Some(why) = refused => Err(format!("NATS refused the event: {why}")),
        }
    }
}
