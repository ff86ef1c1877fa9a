//! `/_esker/Mirrors`: buckets that follow a bucket of another cluster (changes 15 to 27).

use super::{Call, Held};
use crate::{Client, Error, Request};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The kind of job that keeps a mirror up to date.
pub const MIRROR: &str = "mirror";
/// The kind of job that compares a mirror with its source.
pub const VERIFY: &str = "mirror-verify";
/// How the name of a mirror's reader begins.
pub const READER_PREFIX: &str = "mirror.";
/// For how long a mirror keeps removed versions unless it is told otherwise.
pub const KEEP_DEFAULT: Keep = Keep::Seconds(35 * 24 * 3600);
/// A planned promotion refuses writes until the mirror has caught up, so it does not begin with a mirror that lags longer.
pub const LAG_SECONDS_MAX: u64 = 20;
/// The server calls the other cluster, and a promotion waits for the last changes.
const TIMEOUT: Duration = Duration::from_secs(90);

/// A bucket that is or was a mirror. Fields are only ever added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Mirror {
    /// The bucket.
    pub bucket: String,
    /// `TARGET/BUCKET`; none once it is promoted.
    pub source: Option<String>,
    /// The name of its reader at the source.
    pub reader: Option<String>,
    /// Its state.
    pub state: MirrorState,
    /// Whether it took writes until it handed them over to its source.
    pub demoted: bool,
    /// Whether it can be read.
    pub open: bool,
    /// The last change that it has.
    pub sequence: u64,
    /// How many more its source had when it last answered.
    pub behind: u64,
    /// It has every change from before this time, in ISO 8601. None unless it is an open mirror, or if a wrong clock has
    /// left that time unknown.
    pub as_of: Option<String>,
    /// The age of that time. An idle mirror renews it every few seconds.
    pub lag_seconds: Option<u64>,
    /// How many versions and delete markers it holds.
    pub versions: u64,
    /// The removed versions that it keeps.
    pub kept: Held,
    /// For how long.
    pub keep_removed: Keep,
    /// Most bytes that it fetches in a second.
    pub rate: Option<u64>,
    /// Why its last step failed.
    pub error: Option<String>,
    /// The source's settings, which have no effect here. Only replies about one mirror have them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_settings: Vec<SourceSetting>,
    /// Its standing warnings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<MirrorWarning>,
}

impl Mirror {
    /// Why its source should not stop taking writes for it now.
    pub fn obstacle(&self) -> Option<Obstacle> {
        let is_unknown = self.open && self.source.is_some() && self.lag_seconds.is_none();
        match self.state {
            MirrorState::Paused => Some(Obstacle::Paused),
            MirrorState::Failing => Some(Obstacle::Failing),
            _ if is_unknown || self.lag_seconds > Some(LAG_SECONDS_MAX) => Some(Obstacle::Lag),
            _ => None,
        }
    }
}

/// What keeps a planned promotion from beginning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// The mirror is paused.
    Paused,
    /// Its last step failed.
    Failing,
    /// It is too far behind, or can't tell how far.
    Lag,
}

/// A warning that stands until its cause is gone, or an operator dismisses it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorWarning {
    /// The bucket of this cluster.
    pub bucket: String,
    /// `former-source`, `promoted-mirror` or `source-denies`.
    pub kind: String,
    /// The cause and the remedy.
    pub message: String,
}

/// The reply to `dismiss`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Dismissed {
    /// The warnings that have ended.
    pub dismissed: Vec<MirrorWarning>,
}

/// The state of a mirror.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MirrorState {
    /// It copies what its source has, and can't be read yet.
    #[default]
    Filling,
    /// It applies its source's changes.
    Following,
    /// Its last step failed, and it keeps trying.
    Failing,
    /// It waits to be resumed.
    Paused,
    /// It takes writes.
    Promoted,
}

impl fmt::Display for MirrorState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A period for which removed versions are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Keep {
    /// None are kept.
    #[default]
    Nothing,
    /// So many seconds.
    Seconds(u32),
    /// Without an end.
    Forever,
}

impl Keep {
    /// Reads the value of the parameter `keep`.
    pub fn parse(text: &str) -> Option<Keep> {
        match text {
            "0" => Some(Keep::Nothing),
            "forever" => Some(Keep::Forever),
            _ => text.parse().ok().filter(|seconds| *seconds > 0).map(Keep::Seconds),
        }
    }

    fn parameter(self) -> String {
        match self {
            Keep::Nothing => "0".to_owned(),
            Keep::Seconds(seconds) => seconds.to_string(),
            Keep::Forever => "forever".to_owned(),
        }
    }
}

/// One setting of a mirror's source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceSetting {
    /// Such as `policy` or `lifecycle rules`.
    pub name: String,
    /// Its document.
    pub text: String,
}

impl SourceSetting {
    /// What a promotion does with it.
    pub fn fate(&self, with_settings: bool) -> &'static str {
        match (self.name.as_str(), with_settings) {
            ("policy", _) => "not applied, since accounts differ between clusters",
            ("lifecycle rules", true) => "applied, and paused until esker lifecycle resume",
            (_, true) => "applied",
            (_, false) => "not applied",
        }
    }
}

/// The Deny statements of the policy among a source's settings, each with its `Sid` or else its number.
pub fn deny_statements(settings: &[SourceSetting]) -> Vec<(String, Value)> {
    let policy = settings.iter().find(|setting| setting.name == "policy");
    let policy: Value = policy.and_then(|it| serde_json::from_str(&it.text).ok()).unwrap_or_default();
    let statements =
        policy["Statement"].as_array().map_or(std::slice::from_ref(&policy["Statement"]), Vec::as_slice);
    let named = |(number, statement): (u32, &Value)| {
        (
            statement["Sid"].as_str().map_or_else(|| format!("number {number}"), str::to_owned),
            statement.clone(),
        )
    };
    (1..).zip(statements).filter(|(_, statement)| statement["Effect"] == "Deny").map(named).collect()
}

/// The reply to `list`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MirrorList {
    /// The buckets that follow a source, by name.
    pub mirrors: Vec<Mirror>,
    /// The warnings of all buckets, also of those that follow no source. Those about two primaries come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<MirrorWarning>,
}

/// The reply to `sources`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SourceBuckets {
    /// The buckets that a target's key may mirror.
    pub buckets: Vec<String>,
}

/// What can be set for a mirror. None leaves a value as it is, or chooses the default.
#[derive(Clone, Copy, Debug, Default)]
pub struct MirrorOptions {
    /// For how long it keeps removed versions.
    pub keep: Option<Keep>,
    /// Most bytes that it fetches in a second; 0 for no limit.
    pub rate: Option<u64>,
}

impl MirrorOptions {
    fn add_to(self, request: Request) -> Request {
        request.query_some("keep", self.keep.map(Keep::parameter)).query_some("rate", self.rate)
    }
}

fn change(call: Call, bucket: &str) -> Request {
    call.request().query("bucket", bucket).timeout(TIMEOUT)
}

impl Client {
    async fn mirror_call<T: DeserializeOwned>(&self, request: Request) -> Result<T, Error> {
        self.operator_call(request, "mirrors").await
    }

    /// The buckets that follow a source.
    pub async fn mirrors(&self) -> Result<MirrorList, Error> {
        self.mirror_call(Call::ListMirrors.request()).await
    }

    /// A bucket that is or was a mirror.
    pub async fn mirror(&self, bucket: &str) -> Result<Mirror, Error> {
        self.mirror_call(Call::ShowMirror.request().query("bucket", bucket)).await
    }

    /// The buckets that a target's key may mirror.
    pub async fn mirror_sources(&self, target: &str) -> Result<SourceBuckets, Error> {
        self.mirror_call(Call::ListSources.request().query("target", target).timeout(TIMEOUT)).await
    }

    /// Creates a bucket that mirrors the bucket `of` at a target. If the reply is lost, the error says what may be left.
    pub async fn add_mirror(
        &self,
        bucket: &str,
        target: &str,
        of: &str,
        options: MirrorOptions,
    ) -> Result<Mirror, Error> {
        let doubt = Arc::new(AtomicBool::new(false));
        let request = change(Call::AddMirror, bucket).query("target", target).query("of", of);
        let mut added: Result<Mirror, Error> =
            self.mirror_call(options.add_to(request).noting_doubt(doubt.clone())).await;
        let text = match &mut added {
            Err(Error::Unreachable { reason, .. }) => Some(reason),
            // A load balancer's. The server's own errors name what they leave.
            Err(Error::Refused(refusal)) if refusal.code.is_empty() => Some(&mut refusal.message),
            _ => None,
        };
        if let Some(text) = text.filter(|_| doubt.load(Ordering::Relaxed)) {
            *text = format!(
                "{}. The mirror may have been added; see `esker mirror status`. If it does not appear, an empty bucket {bucket} \
                 may be left here, and at {target}/{of} a reader that keeps removed versions. The server's log has the reader's \
                 name, which begins with mirror.{bucket}; remove it there with `esker reader remove`.",
                text.trim_end_matches('.')
            );
        }
        added
    }

    /// Changes a mirror.
    pub async fn set_mirror(&self, bucket: &str, options: MirrorOptions) -> Result<Mirror, Error> {
        self.mirror_call(options.add_to(change(Call::SetMirror, bucket)).repeatable()).await
    }

    /// Stops the writes to a bucket, which then follows its mirror `of`. Without a target, it is the cluster's only store.
    pub async fn demote(&self, bucket: &str, target: Option<&str>, of: &Mirror) -> Result<Mirror, Error> {
        let request = change(Call::Demote, bucket).query_some("target", target).query("of", &of.bucket);
        self.mirror_call(request.query_some("reader", of.reader.as_deref()).repeatable()).await
    }

    /// Opens a mirror for writes: once it has all changes of a demoted source, or with `force` at once.
    pub async fn promote(&self, bucket: &str, force: bool, with_settings: bool) -> Result<Mirror, Error> {
        let request =
            change(Call::Promote, bucket).query("force", force).query("with-settings", with_settings);
        self.mirror_call(request.repeatable()).await
    }

    /// Ends a bucket's warnings.
    pub async fn dismiss_mirror_warnings(&self, bucket: &str) -> Result<Dismissed, Error> {
        self.mirror_call(change(Call::DismissWarnings, bucket)).await
    }

    /// Deletes a mirror that is still filling. Returns what it was.
    pub async fn discard_mirror(&self, bucket: &str) -> Result<Mirror, Error> {
        self.mirror_call(change(Call::DiscardMirror, bucket)).await
    }
}
