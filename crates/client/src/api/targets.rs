//! `/_esker/Targets`: the destinations of bucket notifications (changes 11).

use super::Call;
use crate::format::counted;
use crate::{Client, Error, Fields as _, Request};
use esker_s3::printable::printable;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The [kind](Target::kind) of a built-in queue.
pub const QUEUE: &str = "queue";
/// The [kind](Target::kind) of a target that rules name, but that does not exist.
pub const MISSING: &str = "missing";

/// The kind of a target that is another S3 store.
pub const STORE: &str = "s3";
/// Longer than the server waits for a target, so that the caller gets the target's error.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A target. It never includes the secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Target {
    /// Its name, which is unique in its account.
    pub name: String,
    /// The id of the account whose buckets can use it.
    pub account: String,
    /// What rules call it.
    pub arn: String,
    /// `webhook`, `nats`, `amqp`, `kafka`, [`STORE`], [`QUEUE`] or [`MISSING`].
    pub kind: String,
    /// The address of an external target. A webhook's query is left out, because it may hold a token.
    pub url: Option<String>,
    /// Whether a part of its address is left out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_hidden_query: bool,
    /// The CA certificates that are trusted for it, in PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Whether it has a secret.
    pub has_secret: bool,
    /// The format of its events, unless that is S3's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<EventFormat>,
    /// How many messages a queue holds.
    pub messages: Option<u64>,
    /// One for each bucket that sends to it.
    pub deliveries: Vec<Delivery>,
    /// In the reply to `skip`, the one change that it dropped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<Skipped>,
}

impl Target {
    /// What removing it means for the buckets that send to it, in lines; empty if none does.
    pub fn waiting(&self) -> String {
        let buckets: Vec<_> = self.deliveries.iter().map(|delivery| delivery.bucket.as_str()).collect();
        if buckets.is_empty() {
            return String::new();
        }
        format!(
            "{} to it: {}.\nThe events wait until a target of this name is added again, for at most 7 days.\n",
            counted(buckets.len() as u64, "bucket still sends", "buckets still send"),
            buckets.join(", ")
        )
    }

    /// In the reply to `skip`, what was dropped. `all` is that of the request.
    pub fn skipped_text(&self, all: bool) -> String {
        match &self.skipped {
            Some(Skipped { event, key, version_id }) => {
                format!("{event} of {} (version {})", printable(key), printable(version_id))
            }
            None if self.kind == STORE && !all => "the failing object".to_owned(),
            None if self.kind == STORE => "the waiting versions that are not current".to_owned(),
            None if all => "the waiting events".to_owned(),
            None => "the failing message".to_owned(),
        }
    }

    /// What a successful test shows about it, to follow its name.
    pub fn tested_text(&self) -> &'static str {
        if self.kind == STORE { "accepts the keys" } else { "confirmed the test event" }
    }
}

/// Whose messages a webhook or a broker gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventFormat {
    /// Those of Amazon S3.
    S3,
    /// Those of MinIO.
    Minio,
}

/// A change that a target will never hear of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Skipped {
    /// Such as `ObjectCreated:Put`.
    pub event: String,
    /// Its key.
    pub key: String,
    /// Its version.
    pub version_id: String,
}

/// The events or objects of one bucket on their way to one target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Delivery {
    /// The bucket.
    pub bucket: String,
    /// The bucket at the target, if it is a replication.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub destination: Option<String>,
    /// Its state.
    pub state: DeliveryState,
    /// Whether its rules or its bucket are gone, so that it ends after the unread changes.
    pub ending: bool,
    /// Whether it is a replication that has yet to compare the current objects with its destination.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub scanning: bool,
    /// How many changes it has yet to read. Those that match no rule cause no event.
    pub unread: u64,
    /// The age of the oldest of them.
    pub lag_seconds: u64,
    /// Whether that change is dated in the future, so that its age is unknown and shows as 0.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lag_unknown: bool,
    /// How many events the target has confirmed.
    pub delivered: u64,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// The state of a delivery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DeliveryState {
    /// It sends events, or has none to send.
    #[default]
    Active,
    /// Its last attempt failed, and it keeps trying.
    Failing,
    /// It waits to be resumed.
    Paused,
}

impl fmt::Display for DeliveryState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The reply to `list`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TargetList {
    /// Sorted by account and name.
    pub targets: Vec<Target>,
}

/// The body of `add`. It has the secret, so it has no `Debug`, and none of it travels in the request's URL.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewTarget {
    /// Where events go.
    pub url: String,
    /// `KIND:VALUE`, such as `bearer:TOKEN`, for a webhook, and `USER:PASSWORD` for a broker or a store.
    pub secret: Option<String>,
    /// CA certificates to trust for it, in PEM.
    pub ca: Option<String>,
    /// Whether it may replace an external target of the same name.
    #[serde(default)]
    pub replace: bool,
    /// The format of its events; by default that of the target which it replaces, or S3's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<EventFormat>,
}

/// The reply to `check`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TargetCheck {
    /// Whether the target exists with this URL, secret, CA and format.
    pub unchanged: bool,
}

/// Which target is meant.
#[derive(Clone, Copy, Debug)]
pub struct TargetName<'a> {
    /// Its name.
    pub name: &'a str,
    /// The name or id of its account; none for the first account.
    pub account: Option<&'a str>,
}

impl TargetName<'_> {
    fn request(self, call: Call) -> Request {
        call.request().query("name", self.name).query_some("account", self.account)
    }
}

impl Client {
    async fn target_call<T: DeserializeOwned>(&self, request: Request) -> Result<T, Error> {
        self.operator_call(request, "targets").await
    }

    /// The id of the caller's account, whose targets its rules can name.
    pub async fn own_account(&self) -> Result<String, Error> {
        Ok(self.sts("GetCallerIdentity", &[]).await?.field("Account").to_owned())
    }

    /// What removing a target of the first account means for the mirrors that read from it, as far as the caller may see
    /// them. It is a line, or empty.
    pub async fn stopping_mirrors(&self, target: &str) -> String {
        let (all, prefix) = (self.mirrors().await.unwrap_or_default().mirrors, format!("{target}/"));
        let reading =
            all.into_iter().filter(|mirror| mirror.source.as_ref().is_some_and(|it| it.starts_with(&prefix)));
        let names: Vec<_> = reading.map(|mirror| mirror.bucket).collect();
        match names.is_empty() {
            true => String::new(),
            false => {
                format!(
                    "These mirrors stop until a target of this name is added again: {}.\n",
                    names.join(", ")
                )
            }
        }
    }

    /// The targets of all accounts, or of one.
    pub async fn targets(&self, account: Option<&str>) -> Result<TargetList, Error> {
        self.target_call(Call::ListTargets.request().query_some("account", account)).await
    }

    /// One target, unless it does not exist and no bucket sends to it.
    pub async fn target(&self, name: TargetName<'_>) -> Result<Option<Target>, Error> {
        let mut list: TargetList = self.target_call(name.request(Call::ListTargets)).await?;
        Ok(list.targets.pop())
    }

    /// Adds an external target, without contacting it.
    pub async fn add_target(&self, name: TargetName<'_>, new: &NewTarget) -> Result<Target, Error> {
        self.target_call(name.request(Call::AddTarget).body(serde_json::json!(new).to_string())).await
    }

    /// Fails as [`Client::add_target`] would, but changes nothing.
    pub async fn check_target(&self, name: TargetName<'_>, new: &NewTarget) -> Result<TargetCheck, Error> {
        let request = name.request(Call::CheckTarget).body(serde_json::json!(new).to_string());
        self.target_call(request.repeatable()).await
    }

    /// Has the server send a test event, and waits until the target confirms it.
    pub async fn test_target(&self, name: TargetName<'_>) -> Result<Target, Error> {
        self.target_call(name.request(Call::TestTarget).timeout(TEST_TIMEOUT)).await
    }

    /// Drops the event at which a bucket's delivery fails, or with `all` its whole backlog.
    pub async fn skip_events(&self, name: TargetName<'_>, bucket: &str, all: bool) -> Result<Target, Error> {
        self.target_call(name.request(Call::SkipEvents).query("bucket", bucket).query("all", all)).await
    }

    /// Removes an external target, or with `with_messages` a queue too. The reply has the deliveries that now wait for it.
    pub async fn remove_target(&self, name: TargetName<'_>, with_messages: bool) -> Result<Target, Error> {
        self.target_call(name.request(Call::RemoveTarget).query("with-messages", with_messages)).await
    }
}
