//! An operator who gives up an import half way: empties the filling bucket despite its locks, and deletes it (import 2).

use super::Operator;
use esker_client::api::import::COPY;
use esker_client::api::jobs::JobStatus;
use esker_index::command::SealBucket;
use esker_s3::{ErrorCode, S3Error};
use std::time::Duration;
use tokio::time::sleep;

/// Short enough to catch a copy between its first version and its last.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

impl Operator<'_> {
    /// Starts a copy, and removes its bucket as soon as that has a version.
    pub(super) async fn abandon(&self) {
        let (host, session) = (self.host, self.session);
        let first = self.jobs.start_import(COPY, &self.request).await.ok();
        // Otherwise the failed start may still arrive, and add versions behind the back of an `empty` job.
        let is_only_copy = first.is_some();
        let started = if is_only_copy { first } else { self.start(COPY).await };
        let Some(copy) = started else { return self.wrong("its first copy was refused") };
        while host.retry(async || session.versions().await).await.is_empty()
            && self.jobs.show(&copy).await.state == JobStatus::Running
        {
            sleep(LOOK_INTERVAL).await;
        }
        loop {
            let job = self.jobs.run("empty").await;
            if job.state == JobStatus::Done && is_only_copy {
                let versions = host.retry(async || session.versions().await).await;
                let uploads = host.retry(async || session.open_uploads().await).await;
                if !versions.is_empty() || !uploads.is_empty() {
                    self.wrong(&format!("{} left {versions:?} and {uploads:?}: {:?}", job.id, job.failures));
                }
                match self.jobs.show(&copy).await.state {
                    JobStatus::Cancelled => host.oracle.saw("import cancelled by emptying"),
                    state if state.has_ended() => {}
                    state => self.wrong(&format!("{} is still {state} after {}", copy.id, job.id)),
                }
            }
            if host.retry(async || self.delete().await).await {
                return host.oracle.saw("import abandoned");
            }
        }
    }

    /// Seals the bucket, as a gateway does that dies right after. The next import or the leader must free its name. False if
    /// the bucket is not empty.
    async fn delete(&self) -> Result<bool, S3Error> {
        let session = self.session;
        match session.objects.command(&session.bucket, |bucket| SealBucket { bucket }.into()).await {
            Err(error) if error.code == ErrorCode::BucketNotEmpty => Ok(false),
            // An attempt whose outcome was unknown has sealed it.
            Err(error) if error.code == ErrorCode::NoSuchBucket => Ok(true),
            result => result.map(|_| true),
        }
    }
}
