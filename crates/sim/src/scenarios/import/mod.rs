//! An operator who imports a bucket from a store that changes and fails: copy, catch up, finish. In some seeds the first
//! attempt is abandoned.
//!
//! Whenever a job ends without a loss, and the source stood still meanwhile, the bucket must equal the model.

mod abandon;
mod compare;
mod model;
mod source;

pub use compare::audit;
pub use source::ModelSource;

use super::job_client::JobClient;
use super::{CLIENT, encryption, undo};
use crate::clients::{Portion, Session, Unread};
use crate::world::gateway::{Gateway, await_level};
use crate::world::plan::Ending;
use compare::{Name, boundary, difference, source_name, stored_name};
use esker_checker::ReadOutcome;
use esker_client::api::import::{COPY, FINISH, INCOMPLETE, ImportRequest, is_note};
use esker_client::api::jobs::{Job, JobFailure, JobStatus};
use esker_index::command::{CommandBody, Guard};
use esker_index::outcome::Written;
use esker_objects::fill::{Filler, GivenVersion};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, Moment, ObjectKey, Sequence, VersionId};
use futures::future::join_all;
use model::{CREATED, Change, HIDDEN_KEY};

/// The bucket's name.
pub const BUCKET: &str = "imported";
/// The key that a client writes. It has imported versions.
const KEY: &str = "a";
const VALUE_BYTES_MAX: usize = 32 << 10;

pub(super) async fn run(host: &Gateway, session: &Session) {
    let features = &host.plan.scale.features;
    let level = if host.plan.source.has_foreign_etags { FormatLevel::Six } else { FormatLevel::Five };
    await_level(session, level).await;
    let (session, source) = (&session.in_bucket(BUCKET), &host.plan.source);
    let request = ImportRequest {
        source: source::URL.to_owned(),
        access_key: "reader".to_owned(),
        secret_key: "secret".to_owned(),
        unencrypted: features.key_percent.is_none(),
        accept_etags: source.has_foreign_etags,
        ..ImportRequest::default()
    };
    let mut operator = Operator { host, session, jobs: JobClient::new(host, session), request };
    source.populate();
    // Only a clean ending would notice leaked data, so each of those gets an abandoned import.
    let abandons = features.abandons_import || host.plan.scale.ending == Ending::Clean;
    if abandons {
        Box::pin(operator.abandon()).await;
        // It creates the bucket anew. `finish` replaces it and does all the copying, which makes up for the time.
        if operator.start(COPY).await.is_none() {
            return operator.wrong("it can't be imported again after it was deleted");
        }
    } else {
        operator.repeat(COPY, |job| job.state == JobStatus::Done).await;
    }
    source.change(&Change::ALL);
    operator.check_filling().await;
    if features.key_percent.is_some() {
        // Until then, encrypted versions are reported as not copied.
        encryption::await_key(session).await;
    }
    if source.hides_key {
        Box::pin(operator.copy_hidden()).await;
    }
    // Once the faults are over, `finish` alone catches up, so that most runs don't wait for two more jobs.
    let has_time = !abandons && (features.catches_up_import || *host.go_on.borrow());
    if has_time {
        operator.catch_up().await;
        source.change(&[Change::NewVersion, Change::LateArrival, Change::Attachments]);
    } else {
        operator.request.yes = true;
    }
    operator.repeat(FINISH, is_complete).await;
    if source.hides_key {
        Box::pin(operator.accept_hidden()).await;
    }
    operator.check_open().await;
    if source.has_foreign_etags {
        host.oracle.saw("foreign ETags accepted");
    }
}

/// Whether nothing is lost but the history of the hidden key.
fn is_complete(job: &Job) -> bool {
    let is_hidden = |it: &JobFailure| {
        it.reason == INCOMPLETE && it.count == 1 && it.items.iter().all(|item| item.starts_with(HIDDEN_KEY))
    };
    job.state == JobStatus::Done
        && job.failures.iter().all(|failure| is_note(&failure.reason) || is_hidden(failure))
}

struct Operator<'a> {
    host: &'a Gateway,
    session: &'a Session,
    jobs: JobClient<'a>,
    request: ImportRequest,
}

impl Operator<'_> {
    /// Repeats a command until one of its jobs has achieved enough. It adds `--yes` when a job asks for that.
    async fn repeat(&mut self, kind: &str, is_enough: fn(&Job) -> bool) {
        let host = self.host;
        while let Some(started) = self.start(kind).await {
            let job = self.jobs.await_halt(&started).await;
            let Job { id, state, reason, changed, failures, .. } = &job;
            host.note(format_args!("{id} is {state}: {reason:?}, {changed} changed, failed: {failures:?}"));
            if is_enough(&job) {
                return;
            }
            if *state == JobStatus::Paused {
                host.oracle.saw("import repeated after a pause");
                self.request.yes |= reason.as_ref().is_some_and(|reason| reason.contains("--yes"));
            }
        }
        // A finish whose start had an unknown outcome may have opened the bucket.
        if kind != FINISH {
            self.wrong(&format!("{kind} was refused before the import had finished"));
        }
    }

    /// Names the hidden key once. Later passes must find its next version by themselves, and keep the first (import 25).
    async fn copy_hidden(&mut self) {
        self.host.plan.source.append_hidden();
        self.request.keys = vec![HIDDEN_KEY.to_owned()];
        self.repeat(COPY, is_complete).await;
        self.request.keys.clear();
        self.host.plan.source.append_hidden();
    }

    /// A hidden key may have versions that nobody can find, so only `--accept-losses` opens the bucket (import 7).
    async fn accept_hidden(&mut self) {
        let (host, session) = (self.host, self.session);
        if host.retry(async || boundary(session).await).await.is_some() {
            self.wrong("it was opened although a key's history is hidden");
        }
        self.request.accept_losses = true;
        self.repeat(FINISH, is_complete).await;
        host.oracle.saw("hidden key imported");
    }

    async fn catch_up(&mut self) {
        let (host, session) = (self.host, self.session);
        let wanted: Vec<Name> = host.plan.source.snapshot().iter().map(source_name).collect();
        let before = host.retry(async || session.versions().await).await;
        self.repeat(COPY, is_complete).await;
        // The bucket is so small that any removal is over 1 % of it (import 5).
        if !self.request.yes && before.iter().any(|entry| !wanted.contains(&stored_name(entry))) {
            self.wrong("a job did not ask before removing versions");
        }
        self.check_versions().await;
        host.oracle.saw("import caught up");
    }

    /// A filling bucket takes no write, and has no past (import 2).
    async fn check_filling(&self) {
        let Session { objects, bucket, .. } = self.session;
        if let Some(written) = self.unless_refused(async || self.write().await).await {
            self.wrong(&format!("it took {written:?} while it was filling"));
        }
        let moment = Moment::Sequence(Sequence(0));
        if self.unless_refused(async || objects.moment(bucket, moment).await).await.is_some() {
            self.wrong("it had a past while it was filling");
        }
    }

    /// An open bucket takes clients' writes above its boundary, and nothing more from an import (import 3, 14).
    async fn check_open(&self) {
        let (host, session) = (self.host, self.session);
        let Some(boundary) = host.retry(async || boundary(session).await).await else {
            return self.wrong("it is still filling after the import has finished");
        };
        for kind in [COPY, FINISH] {
            if let Some(job) = self.start(kind).await {
                self.wrong(&format!("{} was started after the import had finished", job.id));
            }
        }
        if self.unless_refused(async || self.backdate().await).await.is_some() {
            self.wrong("it took an imported version after the import had finished");
        }
        let opened = undo::sequence(host, session).await;
        let written = host.retry(async || self.write().await).await;
        if written.sequence <= boundary {
            self.wrong(&format!("{written:?} is not above the boundary {boundary:?}"));
        }
        if host.plan.scale.features.undo_keys.is_some() {
            undo::revert(host, session, opened).await;
            host.oracle.saw("write after an import undone");
        }
        self.check_versions().await;
        host.oracle.saw("import finished");
    }

    async fn check_versions(&self) {
        let (host, session) = (self.host, self.session);
        if let Some(wrong) = host.retry(async || difference(session, &host.plan.source).await).await {
            self.wrong(&wrong);
        }
        let versions = host.retry(async || session.versions().await).await;
        let objects = versions.iter().filter(|entry| entry.record.object().is_some());
        let reads = objects.map(async |entry| {
            match session.get(&entry.key, Some(entry.record.id.clone()), Portion::Whole).await {
                // What a fault keeps from being read now is read at the end of the run.
                Ok(ReadOutcome::Found(..)) | Err(Unread::Failed(_)) => {}
                other => self.wrong(&format!("{entry:?} was read as {other:?}")),
            }
        });
        join_all(reads).await;
    }

    async fn start(&self, kind: &str) -> Option<Job> {
        self.unless_refused(async || self.jobs.start_import(kind, &self.request).await).await
    }

    /// A client's write.
    async fn write(&self) -> Result<Written, S3Error> {
        let session = self.session;
        Box::pin(session.put(&key(), session.new_value(VALUE_BYTES_MAX), &session.options(CLIENT))).await
    }

    /// An import's command, as a job that has not noticed the finish would propose it.
    async fn backdate(&self) -> Result<(), S3Error> {
        let Session { objects, bucket, .. } = self.session;
        let (route, _) = objects.route(bucket).await?;
        let guard = |command: CommandBody, _: u64| command.with(Guard::Filler);
        let filler = Filler { objects, bucket, route, guard: &guard };
        let marker = filler.marker(&GivenVersion { key: key(), id: VersionId::Null, date: CREATED });
        filler.commit(marker, 1).await.map(drop)
    }

    /// Retries until the attempt succeeds, or is refused because of the bucket's phase.
    async fn unless_refused<T>(&self, attempt: impl AsyncFn() -> Result<T, S3Error>) -> Option<T> {
        let decided = async || match attempt().await {
            Err(error) if error.code == ErrorCode::InvalidBucketState => Ok(None),
            result => result.map(Some),
        };
        self.host.retry(decided).await
    }

    fn wrong(&self, what: &str) {
        self.host.oracle.wrong(format!("{BUCKET}: {what}"));
    }
}

fn key() -> ObjectKey {
    ObjectKey::parse(KEY).expect("a good key")
}
