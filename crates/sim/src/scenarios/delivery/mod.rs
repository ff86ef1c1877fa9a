//! Notifications of the buckets whose feeds are followed, to an external target and a built-in queue (changes 7–13).
//!
//! The deliveries run on the gateways that fail. At the end, what arrived is compared with what the readers of [`feed`] saw.

mod filter;
mod format;
mod inbox;
mod policy;
mod replication;
mod store;
mod webhook;

pub use webhook::Webhook;

use super::feed::{self, FeedLogs};
use crate::clients::{BUCKET, Session};
use crate::faults::DISK_FULL;
use crate::world::deal::card;
use crate::world::gateway::{Gateway, PAUSE};
use esker_env::SeededRandom;
use esker_index::command::{PutNotifications, TargetChange};
use esker_index::query::ListDeliveries;
use esker_index::records::{QueueAttributes, TargetOptions};
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::queues::ReceiveRequest;
use esker_objects::subscription::{RuleScope, Subscription};
use esker_objects::targets::target_id;
use esker_s3::S3Error;
use esker_s3::events::Reading;
use esker_s3::xml::read::notification_configuration;
use esker_types::{FormatLevel, GroupId, Sequence};
use filter::Filter;
use format::Format;
use futures::future::join_all;
use inbox::{Expected, Inbox};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;

const QUEUE: &str = "queue";
const WEBHOOK: &str = "webhook";
/// The targets in the order of their names, and the families of events that each gets.
const RULES: [(&str, &[&str]); 2] =
    [(QUEUE, &["ObjectCreated"]), (WEBHOOK, &["ObjectCreated", "ObjectRemoved", "LifecycleExpiration"])];
/// Short, so that messages whose receipt or deletion failed come back soon.
const VISIBILITY_SECONDS: u32 = 2;
const WAIT: Duration = Duration::from_secs(1);
/// Between two turns of the consumer, which bounds its commands.
const TURN_PAUSE: Duration = Duration::from_millis(500);

/// The targets' side of all deliveries. It outlives the processes.
#[derive(Debug)]
pub struct Deliveries {
    state: Mutex<State>,
    random: SeededRandom,
    /// Whether the webhook gets MinIO's format, if the level allows that when it is added.
    prefers_minio: bool,
    /// That of the webhook's rules.
    filter: Option<Filter>,
}

#[derive(Debug, Default)]
struct State {
    webhook: Inbox,
    webhook_format: Format,
    /// By bucket, since the level may rise between their rules.
    filters: BTreeMap<&'static str, Filter>,
    down_until: Duration,
    /// By the numbers that the queue gave them, since a message whose receipt is lost is overtaken.
    queue: Inbox,
    /// Whether the queue's policy refuses the clients' bucket,
    is_refusing: bool,
    /// and whether its delivery showed that.
    was_refused: bool,
    /// The buckets with rules, and their sequences before and after the rules were put.
    configured: BTreeMap<&'static str, RangeInclusive<Sequence>>,
    /// Their sequences before the rules were removed.
    ended: BTreeMap<&'static str, Sequence>,
    /// The buckets that are replicated, and what has arrived of them.
    replicated: Vec<String>,
    store: store::Contents,
}

impl Deliveries {
    /// Nothing has arrived yet.
    pub fn new(seed: u64) -> Deliveries {
        let filter = card(seed, "event filter");
        Deliveries {
            state: Mutex::new(State { is_refusing: (4..8).contains(&filter), ..State::default() }),
            random: SeededRandom::new(seed),
            prefers_minio: card(seed, "event format") < 5,
            filter: Filter::of_card(filter),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The deliveries that have something to send, if any has.
    ///
    /// # Errors
    /// A request failed.
    pub async fn backlog(session: &Session) -> Result<Option<String>, S3Error> {
        let all = session.ask_groups(ListDeliveries { only_due: false }).await?;
        let due = session.ask_groups(ListDeliveries { only_due: true }).await?;
        Ok(due
            .iter()
            .flatten()
            .chain(all.iter().flatten().filter(|it| it.is_paused))
            .next()
            .map(|it| format!("{it:?}")))
    }

    /// Removes the rules, and returns what is left until their deliveries have ended and the queue is empty.
    ///
    /// # Errors
    /// A request failed.
    pub async fn undelivered(&self, session: &Session) -> Result<Option<String>, S3Error> {
        let buckets: Vec<_> = self.state().configured.keys().copied().collect();
        if buckets.is_empty() {
            return Ok(None);
        }
        let mut left = None;
        for bucket in buckets {
            let session = &session.in_bucket(bucket);
            let last = sequence(session).await?;
            self.state().ended.entry(bucket).or_insert(last);
            let readers = session.objects.feed(&session.bucket).await?.map(|feed| feed.readers);
            if let Some(reader) = readers.into_iter().flatten().find(feed::is_of_target) {
                put_rules(session, &[], Format::S3, None).await?;
                left = Some(format!("events of {bucket} for {reader:?}"));
            }
        }
        while self.consume(session, Duration::ZERO).await? {}
        let queue = session.objects.target(&id(session, QUEUE)).await?.and_then(|target| target.queue());
        Ok(queue.filter(|queue| queue.messages > 0).map(|queue| format!("{queue:?}")).or(left))
    }

    /// Compares what arrived with the feeds, which were read to their ends.
    ///
    /// # Errors
    /// An event was lost, invented or out of order.
    pub fn compare(&self, session: &Session, feeds: &FeedLogs) -> Result<(), String> {
        let (state, oracle) = (self.state(), &session.oracle);
        let was_disk_full = oracle.counts().contains_key(DISK_FULL);
        for (bucket, put_at) in &state.configured {
            let (changes, last) = (&feeds.changes(bucket), state.ended[bucket]);
            let inboxes = [
                (&state.queue, Format::S3, "all events queued"),
                (&state.webhook, state.webhook_format, "all events delivered"),
            ];
            for ((name, families), (inbox, format, complete)) in RULES.into_iter().zip(inboxes) {
                let expected = Expected {
                    bucket,
                    format,
                    families,
                    filter: state.filters.get(bucket).copied().filter(|_| name == WEBHOOK),
                    put_at: put_at.clone(),
                    last,
                    changes,
                    was_disk_full,
                };
                let found =
                    inbox.compare(&expected).map_err(|wrong| format!("the {name} of {bucket}: {wrong}"))?;
                (0..found.events).for_each(|_| oracle.saw("event arrived"));
                (0..found.repeats).for_each(|_| oracle.saw("event arrived again"));
                if let Some(event) = found.filter_coverage {
                    oracle.saw(event);
                }
                if found.has_metadata {
                    oracle.saw("metadata arrived in MinIO's format");
                }
                if found.has_gap {
                    oracle.saw("target told of a gap");
                } else if found.events > 0 {
                    oracle.saw(complete);
                    if state.was_refused && name == QUEUE && *bucket == BUCKET {
                        oracle.saw("events waited for a policy");
                    }
                }
            }
        }
        Ok(())
    }

    /// Receives and deletes a batch of messages. Returns whether there was any.
    async fn consume(&self, session: &Session, wait: Duration) -> Result<bool, S3Error> {
        let (objects, queue) = (&session.objects, &id(session, QUEUE));
        let messages = objects
            .receive_messages(queue, ReceiveRequest { max: 10, visibility_seconds: None, wait: Some(wait) })
            .await?;
        if messages.is_empty() {
            return Ok(false);
        }
        for (receipt, message) in &messages {
            let body: serde_json::Value = serde_json::from_slice(&message.body).expect("a message is JSON");
            let is_of_clients =
                body["Records"][0]["s3"]["bucket"]["name"] == BUCKET || body["Bucket"] == BUCKET;
            if self.state().is_refusing && is_of_clients {
                session.oracle.wrong(format!("{body} was queued against the queue's policy"));
            }
            self.state().queue.0.insert(receipt.number, body);
        }
        objects.delete_messages(queue, messages.into_iter().map(|(receipt, _)| receipt).collect()).await?;
        Ok(true)
    }
}

/// Adds the targets, puts the rules and consumes the queue, until clients are told to stop.
pub(super) async fn run(host: &Gateway, session: &Session) {
    let buckets = feed::buckets(&host.plan.scale.features);
    let consumer = async {
        while *host.go_on.borrow() {
            let is_configured = !host.plan.deliveries.state().configured.is_empty();
            if is_configured && let Err(error) = host.plan.deliveries.consume(session, WAIT).await {
                host.note(format_args!("the consumer retries: {error}"));
            }
            sleep(TURN_PAUSE).await;
        }
    };
    tokio::join!(consumer, join_all(buckets.map(|bucket| configure(host, session, bucket))));
}

/// Waits for the bucket's own reader first, so that the feed's log has the change of every event.
async fn configure(host: &Gateway, session: &Session, bucket: &'static str) {
    let is_refusing = host.plan.deliveries.state().is_refusing;
    while !host.plan.feeds.is_followed(bucket) || (is_refusing && !is_at_level_six(session)) {
        if !*host.go_on.borrow() {
            return;
        }
        sleep(PAUSE).await;
    }
    let session = &session.in_bucket(bucket);
    let format = host.retry(async || add_targets(session, &host.plan.deliveries).await).await;
    host.plan.deliveries.state().webhook_format = format;
    let before = host.retry(async || sequence(session).await).await;
    // Decided once, so that all attempts put a rule with the same meaning.
    let mut filter = host.plan.deliveries.filter;
    if let Some(filter) = &mut filter {
        filter.is_literal |= !is_at_level_six(session);
        host.plan.deliveries.state().filters.insert(bucket, *filter);
    }
    host.retry(async || put_rules(session, &RULES, format, filter).await).await;
    let after = host.retry(async || sequence(session).await).await;
    host.plan.deliveries.state().configured.insert(bucket, before..=after);
    let admission = async {
        if is_refusing && bucket == BUCKET {
            policy::admit_later(host, session).await;
        }
    };
    tokio::join!(replication::configure(host, session), admission);
}

fn is_at_level_six(session: &Session) -> bool {
    session.objects.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Six
}

/// Returns the webhook's format.
async fn add_targets(session: &Session, deliveries: &Deliveries) -> Result<Format, S3Error> {
    let objects = &session.objects;
    let attributes = QueueAttributes { visibility_seconds: VISIBILITY_SECONDS, ..QueueAttributes::default() };
    let external = objects.seal_target(webhook::URL.to_owned(), Some(webhook::SECRET), None)?;
    for (name, change) in
        [(QUEUE, TargetChange::CreateQueue(attributes)), (WEBHOOK, TargetChange::Add(external))]
    {
        if objects.target(&id(session, name)).await?.is_none() {
            let text = if deliveries.state().is_refusing {
                policy::refusing()
            } else {
                policy::ADMITTING.to_owned()
            };
            let policy = (name == QUEUE && is_at_level_six(session)).then_some(text);
            let has_minio_format = name == WEBHOOK && deliveries.prefers_minio && is_at_level_six(session);
            let options = TargetOptions { policy, has_minio_format, ..TargetOptions::default() };
            objects.change_target_with(&id(session, name), change, options).await?;
        }
    }
    // An earlier attempt may have added it, at a lower level.
    let is_minio = deliveries.prefers_minio
        && objects.target(&id(session, WEBHOOK)).await?.is_some_and(|it| it.has_minio_format());
    Ok(if is_minio { Format::Minio } else { Format::S3 })
}

async fn put_rules(
    session: &Session,
    rules: &[(&str, &[&str])],
    webhook: Format,
    filter: Option<Filter>,
) -> Result<(), S3Error> {
    let is_minio = webhook == Format::Minio;
    let scope = is_at_level_six(session).then(|| RuleScope {
        readings: Reading::ALL.to_vec(),
        shows_metadata: is_minio,
        ..RuleScope::default()
    });
    // It selects every key, but only together with its scope.
    let wildcard =
        "<Filter><S3Key><FilterRule><Name>prefix</Name><Value>?</Value></FilterRule></S3Key></Filter>";
    let all_keys = if scope.is_some() { wildcard } else { "" };
    let filter_of = |name: &str| filter.filter(|_| name == WEBHOOK);
    let parse = |rules: &[(&str, &[&str])]| {
        let rule = |(name, families): &(&str, &[&str])| {
            let filter = filter_of(name).map_or_else(|| all_keys.to_owned(), Filter::xml);
            let events = families.iter().map(|family| format!("<Event>s3:{family}:*</Event>"));
            let (events, arn) = (events.collect::<Vec<_>>().concat(), format!("arn:minio:sqs::{name}:any"));
            format!(
                "<QueueConfiguration><Id>{name}</Id><Queue>{arn}</Queue>{events}{filter}</QueueConfiguration>"
            )
        };
        let rules: String = rules.iter().map(rule).collect();
        let xml = format!("<NotificationConfiguration>{rules}</NotificationConfiguration>");
        notification_configuration(xml.as_bytes()).expect("good rules")
    };
    let subscription = |rule: &(&str, &[&str])| {
        let mut subscription = Subscription::default();
        let is_literal = filter_of(rule.0).is_some_and(|it| it.is_literal);
        subscription.push(parse(&[*rule]).rules.remove(0), scope.clone().filter(|_| !is_literal));
        if is_minio && rule.0 == WEBHOOK {
            subscription.use_minio_events();
        }
        subscription.encode()
    };
    let put = |bucket| PutNotifications {
        bucket,
        configuration: (!rules.is_empty()).then(|| parse(rules).encode()),
        targets: rules.iter().map(|rule| (id(session, rule.0), subscription(rule))).collect(),
        sends_test: true,
    };
    session.objects.command(&session.bucket, |bucket| put(bucket).into()).await.map(drop)
}

async fn sequence(session: &Session) -> Result<Sequence, S3Error> {
    Ok(session.objects.bucket(&session.bucket).await?.1.sequence)
}

fn id(session: &Session, name: &str) -> String {
    target_id(session.objects.first_account().id, name)
}
