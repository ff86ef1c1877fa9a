//! Removes all versions of a bucket: by a job, or by ListObjectVersions and DeleteObjects if the server starts none.

use crate::format::counted;
use crate::location::Location;
use crate::prefix_matches::PrefixMatches;
use crate::report::Report;
use crate::{Error, job, terminal};
use esker_client::api::jobs::Job;
use esker_client::{Client, ListKind, Listing, Method, Policy, Request, Undeleted};
use esker_s3::printable::printable;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Most versions that DeleteObjects takes.
const VERSIONS_PER_REQUEST: usize = 1_000;
/// How many of the keys are named whose versions are left.
const KEYS_SHOWN: usize = 5;

/// What could not be removed for the same reason.
#[derive(Default)]
struct Left {
    count: u64,
    keys: Vec<String>,
}

/// What became of a bucket's versions.
pub(super) struct Emptied {
    pub(super) location: Location,
    pub(super) is_bucket_removed: bool,
    /// Ctrl-C came too late to cancel the job.
    pub(super) was_interrupted: bool,
    removed: u64,
    /// By the reason.
    left: BTreeMap<String, Left>,
}

/// Names the folders that emptying would touch, unless the prefix leaves no doubt. An unfinished upload counts as a version.
pub(super) async fn survey(client: &Client, Location { bucket, prefix }: &Location) -> Result<String, Error> {
    let Some(mut matches) = PrefixMatches::new(prefix) else { return Ok(String::new()) };
    let progress = terminal::progress(None, "versions counted");
    for kind in [ListKind::Versions, ListKind::Uploads] {
        let mut pages = client.list(Listing::new(kind, bucket, prefix));
        while let Some(entries) = pages.next().await? {
            entries.iter().for_each(|entry| matches.add(&entry.key, entry.size));
            progress.inc(entries.len() as u64);
        }
    }
    Ok(matches.describe("VERSIONS"))
}

/// Starts the job; see [`job::start`].
pub(super) async fn start(client: &Client, location: &Location, detach: bool) -> Result<Option<Job>, Error> {
    job::start(client, "empty", &[("bucket", &location.bucket), ("prefix", &location.prefix)], detach).await
}

impl Emptied {
    pub(super) fn new(location: Location) -> Emptied {
        Emptied {
            location,
            is_bucket_removed: false,
            was_interrupted: false,
            removed: 0,
            left: BTreeMap::new(),
        }
    }

    /// Removes all versions and delete markers at the location, and ends its unfinished uploads.
    pub(super) async fn empty(&mut self, client: &Client) -> Result<(), Error> {
        let listen = || signal(SignalKind::interrupt()).map_err(|error| Error::Failed(error.to_string()));
        let (first, mut all) = (listen()?, listen()?);
        let second = async {
            all.recv().await;
            all.recv().await
        };
        tokio::select! {
            done = self.empty_until(client, first) => done,
            _ = second => Err(Error::Failed("interrupted; a job may still be running; see esker job list".to_owned())),
        }
    }

    /// Somebody who notices a mistake presses Ctrl-C, and that has to stop the removal.
    async fn empty_until(&mut self, client: &Client, mut interrupt: Signal) -> Result<(), Error> {
        let Some(job) = start(client, &self.location, false).await? else {
            return tokio::select! {
                done = self.empty_from_here(client) => done,
                _ = interrupt.recv() => Err(Error::Failed("interrupted".to_owned())),
            };
        };
        let id = job.id.clone();
        let job = tokio::select! {
            done = job::finish(client, job) => done?,
            _ = interrupt.recv() => {
                self.was_interrupted = true;
                let cancelled = match client.steer_job(&id, "cancel").await {
                    // It has just ended.
                    Err(error) if error.is("OperationAborted") => client.job(&id).await,
                    cancelled => cancelled,
                };
                let cancelled = cancelled.map_err(|error| Error::WithHint {
                    error: Box::new(error.into()),
                    hint: format!("the job may still be running; end it with esker job cancel {id}"),
                })?;
                job::finish(client, cancelled).await?
            }
        };
        self.removed = job.changed;
        let unnamed = job.failed.saturating_sub(job.failures.iter().map(|failure| failure.count).sum());
        for mut failure in job.failures {
            failure.items.truncate(KEYS_SHOWN);
            self.left.insert(failure.reason, Left { count: failure.count, keys: failure.items });
        }
        if unnamed > 0 {
            self.left.insert("other reasons".to_owned(), Left { count: unnamed, keys: Vec::new() });
        }
        Ok(())
    }

    async fn empty_from_here(&mut self, client: &Client) -> Result<(), Error> {
        let (client, Location { bucket, prefix }) =
            (client.clone().with_policy(Policy::BULK), self.location.clone());
        let progress = terminal::progress(None, "versions removed");
        let mut pages = client.list(Listing::new(ListKind::Versions, &bucket, &prefix));
        let (mut due, mut newest) = (Vec::new(), None);
        while let Some(entries) = pages.next().await? {
            for entry in entries {
                // A key's newest version goes last: to find what is newest then, the index steps over the traces of all versions
                // that were removed above it.
                match entry.is_current {
                    true => due.extend(newest.replace((entry.key, entry.id))),
                    false => due.push((entry.key, entry.id)),
                }
            }
            if pages.is_done() {
                due.extend(newest.take());
            }
            while due.len() >= VERSIONS_PER_REQUEST || (pages.is_done() && !due.is_empty()) {
                let versions: Vec<_> = due.drain(..due.len().min(VERSIONS_PER_REQUEST)).collect();
                let refused = client.delete_versions(&bucket, &versions).await?;
                self.removed += versions.len().saturating_sub(refused.len()) as u64;
                refused.into_iter().for_each(|version| self.leave(version));
                progress.set_position(self.removed);
            }
        }
        let mut pages = client.list(Listing::new(ListKind::Uploads, &bucket, &prefix));
        while let Some(uploads) = pages.next().await? {
            for upload in uploads {
                client
                    .find(Request::object(Method::DELETE, &bucket, &upload.key).query("uploadId", upload.id))
                    .await?;
            }
        }
        Ok(())
    }

    fn leave(&mut self, Undeleted { key, message }: Undeleted) {
        let left = self.left.entry(message).or_default();
        left.count += 1;
        if left.keys.len() < KEYS_SHOWN && !left.keys.contains(&key) {
            left.keys.push(key);
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.left.is_empty()
    }

    /// How many were removed, for people.
    pub(super) fn versions(&self) -> String {
        counted(self.removed, "version", "versions")
    }

    /// A report with this text; or, if versions are left, a failure that says which and why.
    pub(super) fn report(&self, text: &str) -> Report {
        let (mut message, mut left) = (format!("{} removed, but not all:", self.versions()), Vec::new());
        for (why, Left { count, keys }) in &self.left {
            let more = match keys.len() as u64 {
                0 => "other keys",
                named if *count > named => ", …",
                _ => "",
            };
            let named = keys.iter().map(|key| printable(key)).collect::<Vec<_>>().join(", ");
            let _ = write!(
                message,
                "\n  {} of {named}{more}: {}",
                counted(*count, "version", "versions"),
                printable(why)
            );
            left.push(json!({ "reason": why, "versions": count, "keys": keys }));
        }
        let document = json!({
            "bucket": self.location.bucket, "prefix": self.location.prefix, "versionsRemoved": self.removed, "left": left,
            "bucketRemoved": self.is_bucket_removed,
        });
        match self.is_complete() {
            true => Report::new(text, &document),
            false => Report::new("", &document).failing(Error::Failed(message + " (BucketNotEmpty)")),
        }
    }
}
