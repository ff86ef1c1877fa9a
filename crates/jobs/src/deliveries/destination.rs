//! Where a target's messages go: into a queue's rows, or through a connection that all of its deliveries on a node share.

use super::courier::Recipient;
use super::event::Event;
use super::replication;
use esker_client::Client;
use esker_env::{Backoff, Clock};
use esker_index::command::{ChangeQueue, QueueChange};
use esker_index::records::{ExternalTarget, TargetKind};
use esker_objects::Objects;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_sinks::{Message, Sink, SinkError, Target};
use esker_types::GroupId;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Most messages that a delivery has in flight to an external target.
pub(super) const IN_FLIGHT_MAX: usize = 64;
/// The pauses before a message that was refused at once is sent again. They hide a stale connection or a brief restart, which
/// would otherwise cost the runner's backoff and many duplicates.
const RETRIES: Backoff = Backoff::millis(&[50, 400]);
/// No such retry begins later than this after the first try.
const RETRY_WITHIN: Duration = Duration::from_secs(2);

/// Opens external targets. The simulator has no such servers, and supplies its own way.
pub trait Sinks: Send + Sync {
    /// Checks the target, without connecting to it.
    fn open(&self, target: &Target) -> Result<Arc<dyn Sink>, SinkError>;

    /// The same for an S3 store.
    fn open_store(&self, target: &Target) -> Result<Client, SinkError> {
        replication::connect(target).map_err(SinkError)
    }

    /// How long after it was sent a request can still take effect. S3 accepts a signature for this long.
    fn late_max(&self) -> Duration {
        Duration::from_secs(15 * 60)
    }
}

/// Reaches targets over the network.
#[derive(Clone, Debug)]
pub struct NetworkSinks(pub Arc<dyn Clock>);

impl Sinks for NetworkSinks {
    fn open(&self, target: &Target) -> Result<Arc<dyn Sink>, SinkError> {
        esker_sinks::open(target, Arc::clone(&self.0))
    }
}

/// Finds the destinations of targets.
pub(super) struct Destinations {
    objects: Arc<Objects>,
    pub(super) sinks: Arc<dyn Sinks>,
    open: Mutex<BTreeMap<String, Opened>>,
}

/// A sink, for as long as any delivery uses it.
struct Opened {
    target: ExternalTarget,
    sink: Weak<dyn Sink>,
}

/// A target as it was a moment ago.
#[derive(Clone)]
pub(crate) enum Destination {
    External {
        objects: Arc<Objects>,
        kind: &'static str,
        sink: Arc<dyn Sink>,
        has_minio_format: bool,
    },
    Queue {
        objects: Arc<Objects>,
        target: String,
    },
    /// A queue whose policy refuses the bucket, for this reason.
    Refusing(String),
}

impl Destinations {
    pub(super) fn new(objects: Arc<Objects>, sinks: Arc<dyn Sinks>) -> Destinations {
        Destinations { objects, sinks, open: Mutex::default() }
    }

    /// A target as this bucket, or else an operator, may use it.
    ///
    /// # Errors
    /// `NoSuchResource` if the target does not exist.
    pub(super) async fn find(&self, id: &str, bucket: Option<&str>) -> Result<Destination, S3Error> {
        let missing = "The target does not exist. Add it with `esker target add`, or create the queue.";
        let record =
            self.objects.target(id).await?.ok_or(S3Error::message(ErrorCode::NoSuchResource, missing))?;
        if let Some(why) = bucket.and_then(|bucket| self.objects.queue_refusal(id, &record, bucket)) {
            return Ok(Destination::Refusing(why));
        }
        let (objects, has_minio_format) = (Arc::clone(&self.objects), record.has_minio_format());
        let TargetKind::External(target) = record.kind else {
            return Ok(Destination::Queue { objects, target: id.to_owned() });
        };
        if target.is_store() {
            return Err(S3Error::message(
                ErrorCode::InvalidArgument,
                "The target is an S3 store, which takes no events.",
            ));
        }
        let kind = esker_sinks::kind(&target.url).unwrap_or("webhook");
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sink) =
            open.get(id).filter(|opened| opened.target == target).and_then(|opened| opened.sink.upgrade())
        {
            return Ok(Destination::External { objects, kind, sink, has_minio_format });
        }
        let secret = self.objects.target_secret(&target)?;
        let sink = self.sinks.open(&Target { url: target.url.clone(), secret, ca: target.ca.clone() });
        let sink = sink.map_err(|error| S3Error::message(ErrorCode::InvalidArgument, error.0))?;
        open.retain(|_, opened| opened.sink.strong_count() > 0);
        open.insert(id.to_owned(), Opened { target, sink: Arc::downgrade(&sink) });
        Ok(Destination::External { objects, kind, sink, has_minio_format })
    }
}

impl Recipient<Event> for Destination {
    fn kind(&self) -> &'static str {
        match self {
            Destination::External { kind, .. } => kind,
            Destination::Queue { .. } | Destination::Refusing(_) => "queue",
        }
    }

    fn limits(&self) -> (usize, usize) {
        match self {
            Destination::External { .. } => (1, IN_FLIGHT_MAX),
            Destination::Queue { .. } | Destination::Refusing(_) => (ChangeQueue::SEND_MAX, 1),
        }
    }

    fn send<'a>(&'a self, events: &'a [Event]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            match self {
                Destination::Refusing(why) => Err(why.clone()),
                Destination::External { objects, sink, has_minio_format, .. } => {
                    for event in events {
                        let body = match has_minio_format {
                            true => {
                                event.to_minio(objects).await.map_err(|error| error.message.into_owned())?
                            }
                            false => Some(event.to_s3(objects)),
                        };
                        let Some(body) = body else { continue };
                        let message =
                            Message { id: event.id.clone(), key: event.key.clone(), body: body.into() };
                        send_with_retries(&**sink, &message).await.map_err(|error| error.0)?;
                    }
                    Ok(())
                }
                Destination::Queue { objects, target } => {
                    let change =
                        QueueChange::Send(events.iter().map(|event| event.to_s3(objects).into()).collect());
                    let command = ChangeQueue { target: target.clone(), change }.into();
                    let sent = objects.metadata.propose(GroupId::DIRECTORY, command, None).await;
                    sent.map(drop).map_err(|error| s3_error(error).message.into_owned())
                }
            }
        })
    }
}

async fn send_with_retries(sink: &dyn Sink, message: &Message) -> Result<(), SinkError> {
    let (mut retries, deadline) = (RETRIES, Instant::now() + RETRY_WITHIN);
    loop {
        let sent = sink.send(message).await;
        if sent.is_ok() || !retries.wait_before(deadline).await {
            return sent;
        }
    }
}
