//! Requests about a bucket's past: differences, the timeline, and undo jobs.

use super::{Store, call};
use crate::failure::Result;
use crate::url::Url;
use esker_client::api::{Diff, Timeline, TimelineStep, UndoJob, UndoJobs};

pub(crate) fn diff_url(bucket: &str, prefix: &str, from: &str) -> Url {
    Url::s3(bucket).flag("esker-diff").with("prefix", prefix).with("from", from)
}

/// The jobs within a folder. Somebody who may list only that folder must name it.
pub(crate) fn jobs_url(bucket: &str, prefix: &str) -> Url {
    Url::s3(bucket).flag("esker-jobs").with("prefix", prefix)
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
        let mut diff: Diff = self.json(call::get(&url.with_some("to", to).with_some("after", after))).await?;
        for _ in 1..pages {
            let Some(after) = &diff.next else { break };
            let page: Diff = self
                .json(call::get(&url.with_some("to", (!diff.moving).then_some(diff.to)).with("after", after)))
                .await?;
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
        steps: u64,
    ) -> Result<Vec<TimelineStep>> {
        let url = Url::s3(bucket)
            .flag("esker-timeline")
            .with("steps", steps)
            .with_some("from", from)
            .with_some("to", to);
        Ok(self.json::<Timeline>(call::get(&url)).await?.steps)
    }

    pub(crate) async fn jobs(&self, bucket: &str, prefix: &str) -> Result<Vec<UndoJob>> {
        Ok(self.json::<UndoJobs>(call::get(&jobs_url(bucket, prefix))).await?.jobs)
    }
}
