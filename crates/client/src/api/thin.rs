//! Thin versions: a bucket's setting, and what the passes over its versions find.
//!
//! The job also stores [`Pass`] in the index, so a new member needs a default.

use super::{Call, Held, Time};
use crate::{Client, Error, Request};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Add;
use std::time::Duration;

/// An estimate may have to read a large version in full.
const ESTIMATE_TIMEOUT: Duration = Duration::from_secs(1800);
const FAILURES_MERGED_MAX: usize = 20;

/// Which of a bucket's versions may become thin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ThinSetting {
    /// Any version may be compressed.
    pub compress: bool,
    /// Noncurrent versions may become deltas.
    pub history: bool,
    /// Encrypted versions are included.
    pub allow_encrypted: bool,
}

impl ThinSetting {
    /// Whether any version may become thin.
    pub fn is_on(self) -> bool {
        self.compress || self.history
    }
}

impl fmt::Display for ThinSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = [
            (self.compress, "compress"),
            (self.history, "history"),
            (self.allow_encrypted, "allow-encrypted"),
        ];
        let names: Vec<_> = flags.into_iter().filter_map(|(is_set, name)| is_set.then_some(name)).collect();
        if names.is_empty() { f.write_str("off") } else { f.write_str(&names.join(", ")) }
    }
}

/// A bucket's setting and passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ThinStatus {
    /// The bucket.
    pub bucket: String,
    /// Its setting.
    pub setting: ThinSetting,
    /// The pass that is under way, with what it has found so far.
    pub running: Option<Pass>,
    /// Why that makes no progress. It is retried.
    pub obstacle: Option<String>,
    /// The last pass that reached its end.
    pub last: Option<Pass>,
}

impl ThinStatus {
    /// The thin versions that the last pass left, or the running one if it has found more. None if neither has any.
    pub fn known_thin(&self) -> Option<FormTotal> {
        let totals = self.last.iter().chain(&self.running).map(|pass| pass.census.thin());
        totals.filter(|thin| thin.count > 0).max_by_key(|thin| thin.bytes)
    }
}

/// The buckets that have or had thin versions. Their passes name no keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThinList {
    /// In order of their names.
    pub buckets: Vec<ThinStatus>,
}

/// A walk over all versions of a bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pass {
    /// Counts the bucket's passes. A new setting, `run` and `expand` drop a pass that is under way.
    pub number: u64,
    /// What began it.
    pub goal: Goal,
    /// When it began.
    pub began: Time,
    /// When it last made progress, or ended.
    pub updated: Time,
    /// The versions as it has left them.
    pub census: Census,
}

/// What a pass is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Goal {
    /// It takes the versions that have come of age.
    Routine,
    /// It takes versions of any age, and samples again what was rejected before.
    Run,
    /// It makes every version whole.
    Expand,
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Goal::Routine => "routine",
            Goal::Run => "run",
            Goal::Expand => "expand",
        })
    }
}

/// How present and kept versions are stored. Sizes are before replicas and parity, and data that several keys share counts for each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Census {
    /// Those that are stored as they were uploaded.
    pub whole: FormTotal,
    /// Those that are compressed.
    pub compressed: FormTotal,
    /// Those that are deltas against a base.
    pub deltas: FormTotal,
    /// The deltas among these whose base belongs to no version of their key, with the stored bytes of those bases.
    pub stranded: Held,
    /// Why versions have stayed whole although thinning is on.
    pub skipped: BTreeMap<Skip, Held>,
    /// How many versions the pass has rewritten.
    pub rewritten: u64,
    /// How many it could not read, or found damaged.
    pub failed: u64,
    /// The first few of those, each as its key and version id.
    pub failures: Vec<String>,
}

impl Census {
    /// The size of all versions, as clients see them.
    pub fn logical_bytes(&self) -> u64 {
        self.whole.bytes + self.compressed.bytes + self.deltas.bytes
    }

    /// What they take.
    pub fn stored_bytes(&self) -> u64 {
        self.whole.stored_bytes
            + self.compressed.stored_bytes
            + self.deltas.stored_bytes
            + self.stranded.bytes
    }

    /// How many versions are thin.
    pub fn thin_count(&self) -> u64 {
        self.compressed.count + self.deltas.count
    }

    /// How many versions there are.
    pub fn count(&self) -> u64 {
        self.whole.count + self.thin_count()
    }

    /// The thin versions. What they take includes the bases of stranded deltas.
    pub fn thin(&self) -> FormTotal {
        self.compressed
            + self.deltas
            + FormTotal { stored_bytes: self.stranded.bytes, ..FormTotal::default() }
    }

    /// Adds the census of other versions.
    pub fn merge(&mut self, other: Census) {
        let add = |sum: &mut Held, part: Held| {
            *sum = Held { count: sum.count + part.count, bytes: sum.bytes + part.bytes }
        };
        self.whole = self.whole + other.whole;
        self.compressed = self.compressed + other.compressed;
        self.deltas = self.deltas + other.deltas;
        add(&mut self.stranded, other.stranded);
        for (why, held) in other.skipped {
            add(self.skipped.entry(why).or_default(), held);
        }
        self.rewritten += other.rewritten;
        self.failed += other.failed;
        self.failures.extend(other.failures);
        self.failures.truncate(FAILURES_MERGED_MAX);
    }
}

/// The versions in one form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FormTotal {
    /// How many.
    pub count: u64,
    /// Their size, as clients see them.
    pub bytes: u64,
    /// What they take.
    pub stored_bytes: u64,
}

impl Add for FormTotal {
    type Output = FormTotal;

    fn add(self, other: FormTotal) -> FormTotal {
        FormTotal {
            count: self.count + other.count,
            bytes: self.bytes + other.bytes,
            stored_bytes: self.stored_bytes + other.stored_bytes,
        }
    }
}

/// Why a version has stayed whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Skip {
    /// It is small enough to be kept in the index.
    Small,
    /// It is above 64 GiB.
    Large,
    /// Only its client has its key (SSE-C).
    CustomerKey,
    /// It is encrypted, and the setting does not allow that.
    Encrypted,
    /// Other keys or forks share its data.
    Shared,
    /// It is current, and only history is thinned.
    Current,
    /// It is not old enough yet.
    Recent,
    /// Deltas refer to it.
    Base,
    /// It would not save a fifth of its space.
    NoGain,
    /// It could not be read, or is damaged.
    Unreadable,
}

impl fmt::Display for Skip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Skip::Small => "small enough to be kept in the index",
            Skip::Large => "larger than 64 GiB",
            Skip::CustomerKey => "encrypted with a client's key (SSE-C)",
            Skip::Encrypted => "encrypted, which needs allow-encrypted",
            Skip::Shared => "shared with other keys or forks",
            Skip::Current => "current, and only history is thinned",
            Skip::Recent => "not old enough yet",
            Skip::Base => "needed as a base of deltas",
            Skip::NoGain => "would save less than a fifth",
            Skip::Unreadable => "unreadable or damaged",
        })
    }
}

/// What a run would make of some versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Estimate {
    /// What they take now.
    pub stored_bytes: u64,
    /// How they would be stored.
    pub census: Census,
    /// Where the next call continues; none after the last version.
    pub next: Option<String>,
}

fn with_setting(request: Request, setting: ThinSetting) -> Request {
    let text = |flag| if flag { "true" } else { "false" };
    let request = request.query("compress", text(setting.compress)).query("history", text(setting.history));
    request.query("allow-encrypted", text(setting.allow_encrypted))
}

impl Client {
    /// The buckets that have or had thin versions.
    pub async fn thin_list(&self) -> Result<ThinList, Error> {
        self.operator_call(Call::ListThin.request(), "thin versions").await
    }

    /// A bucket's setting and passes.
    pub async fn thin_status(&self, bucket: &str) -> Result<ThinStatus, Error> {
        self.thin_call(Call::ShowThin.request(), bucket).await
    }

    /// Samples the versions under a prefix for a few seconds, from `after` on.
    pub async fn thin_estimate(
        &self,
        (bucket, prefix): (&str, &str),
        setting: ThinSetting,
        after: Option<&str>,
    ) -> Result<Estimate, Error> {
        let request = with_setting(Call::EstimateThin.request(), setting).query("prefix", prefix);
        let request = after.into_iter().fold(request, |request, after| request.query("after", after));
        self.thin_call(request.timeout(ESTIMATE_TIMEOUT), bucket).await
    }

    /// Replaces a bucket's setting. Thin versions stay thin.
    pub async fn set_thin(&self, bucket: &str, setting: ThinSetting) -> Result<ThinStatus, Error> {
        self.thin_call(with_setting(Call::SetThin.request(), setting).repeatable(), bucket).await
    }

    /// Begins a pass that takes versions of any age.
    pub async fn run_thin(&self, bucket: &str) -> Result<ThinStatus, Error> {
        self.thin_call(Call::RunThin.request(), bucket).await
    }

    /// Turns thinning off, and begins a pass that makes every version whole.
    pub async fn expand_thin(&self, bucket: &str) -> Result<ThinStatus, Error> {
        self.thin_call(Call::ExpandThin.request(), bucket).await
    }

    async fn thin_call<T: serde::de::DeserializeOwned>(
        &self,
        request: Request,
        bucket: &str,
    ) -> Result<T, Error> {
        self.operator_call(request.query("bucket", bucket), "thin versions").await
    }
}
