//! Erasing a key or a folder for good.

use super::jobs::Job;
use super::{Call, Second};
use crate::format::{bytes, counted};
use crate::{Client, Error, Request};
use esker_types::ObjectKey;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The kind of its job.
pub const ERASE: &str = "erase";
/// If the data is shared, a plan reads all versions of its Raft group.
const PLAN_TIMEOUT: Duration = Duration::from_secs(600);

/// What erasing would do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ErasePlan {
    /// The bucket.
    pub bucket: String,
    /// The key, or a folder if it ends with a slash.
    pub key: String,
    /// Everything that has its data, by kind.
    pub holders: Vec<Holder>,
    /// What the cluster can't see, and how erasing affects others.
    pub notes: Vec<String>,
    /// Whether the bucket has MFA delete.
    pub needs_mfa: bool,
}

impl ErasePlan {
    /// Whether anything is known to have the key. If not, it may be mistyped, which must not pass for an erasure.
    pub fn has_data(&self) -> bool {
        self.holders.iter().any(|holder| holder.count > 0)
    }
}

/// Something that has data of the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Holder {
    /// What it is.
    pub kind: HolderKind,
    /// Which one it is, unless it stands for all or for the remaining ones of its kind.
    pub name: Option<String>,
    /// How many versions or uploads it has; 0 if that is unknown.
    pub count: u64,
    /// Their size.
    pub bytes: u64,
    /// When its lock ends.
    pub locked_until: Option<Second>,
    /// What to do about it. None if erasing removes the data from it.
    pub remedy: Option<String>,
}

/// What can have data of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HolderKind {
    /// Versions in the bucket.
    Versions,
    /// Unfinished multipart uploads.
    Uploads,
    /// Removed versions that are kept for snapshots, forks or mirrors.
    Kept,
    /// A snapshot that shows the key.
    Snapshot,
    /// The same under a lock.
    LockedSnapshot,
    /// A version under retention.
    Retention,
    /// A version under a legal hold.
    LegalHold,
    /// Versions or uploads that the caller may not remove.
    Denied,
    /// The source of a bucket that is a mirror.
    Source,
    /// A fork of the bucket, or a bucket that it was forked from.
    Fork,
    /// Another key that shares the data.
    Copy,
    /// A mirror in another cluster.
    Mirror,
    /// A bucket in another store to which the key is replicated.
    Replication,
    /// A backup that is being taken.
    Backup,
    /// A kind of a later release.
    #[serde(other)]
    Other,
}

impl HolderKind {
    /// What it is called.
    pub fn label(self) -> &'static str {
        match self {
            HolderKind::Versions => "the bucket",
            HolderKind::Uploads => "unfinished uploads",
            HolderKind::Kept => "removed versions that are kept",
            HolderKind::Snapshot => "snapshot",
            HolderKind::LockedSnapshot => "locked snapshot",
            HolderKind::Retention => "retention",
            HolderKind::LegalHold => "legal hold",
            HolderKind::Denied => "denied to you",
            HolderKind::Source => "the mirror's source",
            HolderKind::Fork => "fork",
            HolderKind::Copy => "copy",
            HolderKind::Mirror => "mirror",
            HolderKind::Replication => "replication target",
            HolderKind::Backup => "running backup",
            HolderKind::Other => "other",
        }
    }
}

/// Users' text in it is not yet safe to print.
impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.label())?;
        if let Some(name) = &self.name {
            write!(f, ": {name}")?;
        }
        match (self.kind, self.count) {
            (_, 0) => {}
            (HolderKind::Uploads | HolderKind::Denied, count) => write!(f, " ({count})")?,
            (_, count) => write!(f, " ({}, {})", counted(count, "version", "versions"), bytes(self.bytes))?,
        }
        self.locked_until.map_or(Ok(()), |until| write!(f, ", until {until}"))
    }
}

/// A node that has yet to remove the deleted data from its files. Nodes and jobs exchange this.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingNode {
    /// The node, as people are told of it.
    pub node: String,
    /// Why its last attempt failed; none while it works.
    pub obstacle: Option<String>,
}

fn request(call: Call, bucket: &str, key: &str) -> Request {
    call.request().query("bucket", bucket).query("key", key).timeout(PLAN_TIMEOUT)
}

impl Client {
    /// Finds all holders of a key or a folder, and changes nothing.
    pub async fn plan_erase(&self, bucket: &str, key: &str) -> Result<ErasePlan, Error> {
        self.job_call(request(Call::PlanErase, bucket, key)).await
    }

    /// Whether the plan's key is a folder that lacks the slash at its end.
    pub async fn lacks_slash(&self, plan: &ErasePlan) -> Result<bool, Error> {
        let folder = format!("{}/", plan.key);
        if plan.has_data() || plan.key.ends_with('/') || ObjectKey::parse(&folder).is_err() {
            return Ok(false);
        }
        match self.plan_erase(&plan.bucket, &folder).await {
            // The caller may be allowed the key alone.
            Err(error) if error.is("AccessDenied") => Ok(false),
            plan => Ok(plan?.has_data()),
        }
    }

    /// Starts the job. `mfa` is a device's serial number, a space and its code, or empty.
    pub async fn start_erase(&self, bucket: &str, key: &str, mfa: &str) -> Result<Job, Error> {
        self.job_call(request(Call::StartErase, bucket, key).header("x-amz-mfa", mfa)).await
    }
}
