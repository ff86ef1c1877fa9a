//! `/_esker/Jobs`: the jobs of every kind.

use super::cluster::erasure::REPAIRED;
use super::{Area, Call, ROWS};
use crate::{Client, Error, Refusal, Request};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// The kind of job that sends a bucket's events to a target.
pub const DELIVERY: &str = "delivery";
/// The kind of a job that copies a bucket's objects to another store.
pub const REPLICATION: &str = "replication";
/// The cluster's job that applies lifecycle rules. It is paused while any bucket's rules are paused by a restore.
pub const LIFECYCLE: &str = "lifecycle";
/// The cluster's job that takes scheduled snapshots. Its reason names the buckets with paused schedules.
pub const SNAPSHOTS: &str = "snapshots";

/// A job. Fields are only ever added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Job {
    /// Its kind, then what tells it from others of that kind: `undo:photos:7`, `encrypt:3fa9c2d1`, `garbage`.
    pub id: String,
    /// The first part of its id.
    pub kind: String,
    /// Its state.
    pub state: JobStatus,
    /// Why it paused itself, or failed. For a delivery, its last error.
    pub reason: Option<String>,
    /// What it works on, such as `bucket` and `prefix`.
    pub parameters: BTreeMap<String, String>,
    /// The ARN of the user it acts as, if the kind shows that.
    pub creator: Option<String>,
    /// When it was started, in ISO 8601. None for the cluster's own jobs, which never end.
    pub created: Option<String>,
    /// How many items it has changed.
    pub changed: u64,
    /// How many it had to leave.
    pub failed: u64,
    /// How many are left to do, if that is known.
    pub remaining: Option<u64>,
    /// How many versions an import has compared with its source. `import-finish` compares each twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compared: Option<u64>,
    /// Some of the items that it had to leave.
    pub failures: Vec<JobFailure>,
    /// The actions that its kind and state allow, of `pause`, `resume` and `cancel`.
    pub actions: Vec<String>,
}

/// The state of a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobStatus {
    /// A node works on it, or is about to.
    #[default]
    Running,
    /// It waits to be resumed.
    Paused,
    /// It reached its end, though some items may have failed.
    Done,
    /// It was cancelled.
    Cancelled,
    /// It gave up. Only batch jobs do.
    Failed,
}

impl JobStatus {
    /// Whether it will never change again.
    pub fn has_ended(self) -> bool {
        !matches!(self, JobStatus::Running | JobStatus::Paused)
    }
}

impl fmt::Display for JobStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The items that a job had to leave for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobFailure {
    /// The reason.
    pub reason: String,
    /// How many there are.
    pub count: u64,
    /// The first few of them, if the kind names any.
    pub items: Vec<String>,
}

impl JobFailure {
    /// Whether its items need no attention: `verify` has repaired them, or an import has adapted them.
    pub fn is_note(&self) -> bool {
        self.reason == REPAIRED || super::import::is_note(&self.reason)
    }
}

/// A page of jobs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct JobPage {
    /// In no particular order.
    pub jobs: Vec<Job>,
    /// The parameter `after` of the next page, if there may be one.
    pub next: Option<String>,
}

impl Job {
    /// How many items still need attention: all failures but the notes.
    pub fn unresolved(&self) -> u64 {
        let notes = self.failures.iter().filter(|failure| failure.is_note());
        self.failed.saturating_sub(notes.map(|failure| failure.count).sum())
    }

    /// Whether it sends a bucket's events or objects to a target. Then `changed` counts those, and `remaining` unread changes.
    pub fn is_delivery(&self) -> bool {
        self.kind == DELIVERY || self.is_replication()
    }

    /// Whether it is a delivery of objects.
    pub fn is_replication(&self) -> bool {
        self.kind == REPLICATION
    }

    /// Whether it is a running replication that has yet to compare the current objects with its destination.
    pub fn is_scanning(&self) -> bool {
        self.state == JobStatus::Running && self.parameters.contains_key("scan")
    }

    /// Whether it keeps a mirror up to date. Then `changed` counts the mirror's versions, and `remaining` unread changes.
    pub fn is_mirror(&self) -> bool {
        self.kind == super::mirrors::MIRROR
    }

    /// Whether it is a delivery or a mirror whose last attempt failed, and which keeps trying.
    pub fn is_failing(&self) -> bool {
        (self.is_delivery() || self.is_mirror()) && self.state == JobStatus::Running && self.reason.is_some()
    }

    /// What it works on, in a few words. Users' text is not yet safe to print.
    pub fn subject(&self) -> String {
        let get = |name: &str| self.parameters.get(name).map(String::as_str);
        if let (Some(bucket), Some(target)) = (get("bucket"), get("target").filter(|_| self.is_delivery())) {
            return format!("{bucket} to {target}");
        }
        if let (Some(bucket), Some(source)) = (get("bucket"), get("of")) {
            let prefix = get("prefix").unwrap_or_default();
            return format!("{source}{}{prefix} to {bucket}", if prefix.is_empty() { "" } else { "/" });
        }
        match (get("bucket"), get("prefix").unwrap_or_default()) {
            (Some(bucket), "") => bucket.to_owned(),
            (Some(bucket), prefix) => format!("{bucket}/{prefix}"),
            (None, _) => {
                let pairs: Vec<_> =
                    self.parameters.iter().map(|(name, value)| format!("{name}={value}")).collect();
                pairs.join(" ")
            }
        }
    }
}

impl JobPage {
    /// Sorts unfinished jobs before ended ones, each newest first, and the cluster's own jobs last.
    pub fn sort(&mut self) {
        self.jobs.sort_by_cached_key(|job| {
            (job.created.is_none(), job.state.has_ended(), Reverse(job.created.clone()))
        });
    }
}

/// The request for an action or a kind that the caller has by name.
pub(super) fn request(selector: &str, name: &str) -> Result<Request, Error> {
    let row = ROWS.iter().find(|row| row.area == Area::Jobs && row.selector(selector) == Some(name));
    row.map(|row| row.call.request()).ok_or_else(|| Error::Config(format!("jobs have no {selector} {name}")))
}

impl Client {
    pub(super) async fn job_call<T: DeserializeOwned>(&self, request: Request) -> Result<T, Error> {
        self.operator_call(request, "jobs").await
    }

    /// Calls one of the APIs below `/_esker/`, which is about `subject`.
    pub(super) async fn operator_call<T: DeserializeOwned>(
        &self,
        request: Request,
        subject: &str,
    ) -> Result<T, Error> {
        self.json(request).await.map_err(|error| match error {
            // A release without this API takes its path for a bucket's.
            Error::Refused(refusal) if refusal.code == "InvalidBucketName" => Error::Refused(Refusal {
                code: "NotImplemented".to_owned(),
                message: format!("The server has no API for {subject}; upgrade it to use this."),
                ..refusal
            }),
            error => error,
        })
    }

    /// A page of the jobs that the caller may see, of one bucket or of all.
    pub async fn jobs(
        &self,
        bucket: Option<&str>,
        with_ended: bool,
        after: Option<&str>,
    ) -> Result<JobPage, Error> {
        let request = Call::ListJobs.request().query_some("bucket", bucket).query("ended", with_ended);
        self.job_call(request.query_some("after", after)).await
    }

    /// One job.
    pub async fn job(&self, id: &str) -> Result<Job, Error> {
        self.job_call(Call::ShowJob.request().query("id", id)).await
    }

    /// Starts a job of the kind `encrypt`, `rewrap`, `empty` or `verify`.
    pub async fn start_job(&self, kind: &str, parameters: &[(&str, &str)]) -> Result<Job, Error> {
        let start = request("kind", kind)?;
        self.job_call(parameters.iter().fold(start, |start, (name, value)| start.query(name, value))).await
    }

    /// Carries out one of a job's [`actions`](Job::actions).
    pub async fn steer_job(&self, id: &str, action: &str) -> Result<Job, Error> {
        self.job_call(request("action", action)?.query("id", id).repeatable()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::import::{DATE_SHIFTED, NOT_COPIED};

    #[test]
    fn repaired_and_adapted_versions_need_no_attention() {
        let failure =
            |reason: &str, count| JobFailure { reason: reason.to_owned(), count, items: Vec::new() };
        let unresolved = |failed, failures| Job { failed, failures, ..Job::default() }.unresolved();
        assert_eq!(unresolved(3, vec![failure(REPAIRED, 3)]), 0);
        assert_eq!(unresolved(5, vec![failure(REPAIRED, 3), failure("locked", 2)]), 2);
        assert_eq!(unresolved(3, vec![failure(DATE_SHIFTED, 2), failure(NOT_COPIED, 1)]), 1);
        assert_eq!(unresolved(4, Vec::new()), 4);
    }
}
