//! Requests about a bucket's past: differences, the timeline, and undo jobs.

use super::{Call, Store};
use crate::failure::Result;
use crate::url::Url;
use esker_s3::times::parse_iso8601;
use esker_types::Timestamp;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// A page of `esker-diff`.
#[derive(Deserialize)]
pub(crate) struct Diff {
    /// The sequence that the past was compared with.
    pub(crate) to: u64,
    pub(crate) differences: Vec<Difference>,
    pub(crate) next: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Difference {
    pub(crate) key: String,
    pub(crate) before: Option<Version>,
    pub(crate) after: Option<Version>,
    pub(crate) undo: Undo,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Version {
    pub(crate) version_id: String,
    #[serde(deserialize_with = "time")]
    pub(crate) last_modified: Timestamp,
}

/// What an undo does about a key.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Undo {
    Restored,
    Returned,
    Deleted,
    Gone,
}

/// A step of the timeline.
#[derive(Deserialize)]
pub(crate) struct Step {
    #[serde(deserialize_with = "time")]
    pub(crate) from: Timestamp,
    #[serde(deserialize_with = "time")]
    pub(crate) to: Timestamp,
    pub(crate) changes: u64,
}

#[derive(Deserialize)]
pub(crate) struct Job {
    pub(crate) id: u64,
    pub(crate) state: JobState,
    /// Why it paused itself.
    pub(crate) reason: Option<String>,
    pub(crate) prefix: String,
    pub(crate) reverses: Option<u64>,
    pub(crate) creator: String,
    #[serde(deserialize_with = "time")]
    pub(crate) created: Timestamp,
    pub(crate) planned: Option<u64>,
    pub(crate) restored: u64,
    pub(crate) returned: u64,
    pub(crate) deleted: u64,
    gone: u64,
    changed: u64,
    denied: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum JobState {
    Running,
    Paused,
    Done,
    Cancelled,
}

/// A page of the keys that a job left alone.
#[derive(Deserialize)]
pub(crate) struct SkippedPage {
    pub(crate) skipped: Vec<Skipped>,
    pub(crate) next: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Skipped {
    pub(crate) key: String,
    pub(crate) why: String,
}

impl Job {
    pub(crate) fn done(&self) -> u64 {
        self.restored + self.returned + self.deleted
    }

    pub(crate) fn skipped(&self) -> u64 {
        self.gone + self.changed + self.denied
    }
}

fn time<'de, D: Deserializer<'de>>(given: D) -> std::result::Result<Timestamp, D::Error> {
    parse_iso8601(&String::deserialize(given)?).ok_or_else(|| D::Error::custom("not a time"))
}

pub(crate) fn diff_url(bucket: &str, prefix: &str, from: &str) -> Url {
    Url::s3(bucket).flag("esker-diff").with("prefix", prefix).with("from", from)
}

pub(crate) fn jobs_url(bucket: &str) -> Url {
    Url::s3(bucket).flag("esker-jobs")
}

impl Store {
    /// Reads up to `pages` pages of differences, all against the same base: `to`, or the present.
    pub(crate) async fn diff(
        &self,
        url: &Url,
        to: Option<&str>,
        after: Option<&str>,
        pages: usize,
    ) -> Result<Diff> {
        let mut diff: Diff = self.json(Call::get(&url.with_some("to", to).with_some("after", after))).await?;
        for _ in 1..pages {
            let Some(after) = &diff.next else { break };
            let page: Diff = self.json(Call::get(&url.with("to", diff.to).with("after", after))).await?;
            diff.differences.extend(page.differences);
            diff.next = page.next;
        }
        Ok(diff)
    }

    pub(crate) async fn timeline(
        &self,
        bucket: &str,
        from: Option<&str>,
        to: Option<&str>,
        steps: usize,
    ) -> Result<Vec<Step>> {
        #[derive(Deserialize)]
        struct Timeline {
            steps: Vec<Step>,
        }
        let url = Url::s3(bucket)
            .flag("esker-timeline")
            .with("steps", steps)
            .with_some("from", from)
            .with_some("to", to);
        Ok(self.json::<Timeline>(Call::get(&url)).await?.steps)
    }

    pub(crate) async fn jobs(&self, bucket: &str) -> Result<Vec<Job>> {
        #[derive(Deserialize)]
        struct Jobs {
            jobs: Vec<Job>,
        }
        Ok(self.json::<Jobs>(Call::get(&jobs_url(bucket))).await?.jobs)
    }
}
