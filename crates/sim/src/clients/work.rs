//! One client: does one thing after another, and tells the oracle.

use super::content::{has_own_tag, large};
use super::read::{Portion, Unread};
use super::removal::Remembered;
use super::session::{Session, WriteOptions, key};
use super::upload::{Prepared, is_loss};
use crate::oracle::{Attempt, Oracle, Told};
use crate::world::gateway::Gateway;
use crate::world::plan::Versioning;
use esker_checker::{Condition, ReadOutcome, Value, WriteOutcome};
use esker_env::{Random as _, SeededRandom};
use esker_index::outcome::Written;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ETagCondition, ObjectKey, VersionId, WriteCondition};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A client has no more patience than this.
const PATIENCE: Duration = Duration::from_secs(12);

/// What a client is given.
pub struct Work {
    /// Its number.
    pub client: u32,
    /// Its process.
    pub gateway: Arc<Gateway>,
    /// Its way to the cluster.
    pub session: Session,
    /// Its choices.
    pub random: SeededRandom,
}

/// Works until it is told to stop.
pub async fn work(work: Work) {
    let mut seen = vec![None; work.gateway.plan.scale.keys];
    while *work.gateway.go_on.borrow() {
        work.turn(&mut seen).await;
        let pause = Duration::from_millis(work.random.below(200));
        sleep(pause).await;
    }
}

impl Work {
    fn oracle(&self) -> &Oracle {
        &self.gateway.oracle
    }

    fn nanos(&self) -> u64 {
        u64::try_from(self.gateway.time.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn note(&self, event: impl std::fmt::Display) {
        self.gateway.note(format_args!("client {}: {event}", self.client));
    }

    /// One operation. `seen` is what the client last read or wrote at each key.
    async fn turn(&self, seen: &mut [Option<Value>]) {
        let number = self.random.below(seen.len() as u64);
        let (key, seen) = (key(number), &mut seen[usize::try_from(number).unwrap_or(0)]);
        let keeps_versions = self.gateway.plan.scale.versioning == Versioning::Kept;
        if self.random.chance(1, 20) && keeps_versions {
            return self.list().await;
        }
        if self.random.chance(1, 20) && keeps_versions {
            return self.write_and_remove().await;
        }
        let options = self.session.options(self.client);
        let tagged = seen
            .filter(|value| has_own_tag(*value))
            .and_then(|value| Some((value, self.oracle().tag_of(value)?)));
        let (condition, stated) = match (self.random.below(4), tagged) {
            (0, Some((value, tag))) => {
                let if_match = Some(ETagCondition::Tags(vec![tag]));
                (Condition::IfMatch(value), WriteCondition { if_match, ..WriteCondition::NONE })
            }
            (1, _) => (
                Condition::IfAbsent,
                WriteCondition { if_none_match: Some(ETagCondition::Any), ..WriteCondition::NONE },
            ),
            _ => (Condition::Always, WriteCondition::NONE),
        };
        let options = WriteOptions { condition: stated, ..options };
        let value = match self.random.below(20) {
            0..7 => {
                let value = self.session.new_value(usize::MAX);
                let put = async { self.written(value, self.session.put(&key, value, &options).await) };
                self.write(&key, Attempt::Put(value, condition), &options, put).await.then_some(value)
            }
            7 => self.upload(&key, condition, &options).await,
            8 | 9 if condition != Condition::IfAbsent => {
                let delete = self.session.delete(&key, None, &options);
                self.write(&key, Attempt::Delete(condition), &options, delete).await;
                None
            }
            _ => self.get(&key).await,
        };
        *seen = value.or(*seen);
    }

    /// Records a write, and returns whether it is known to have succeeded.
    async fn write(
        &self,
        key: &ObjectKey,
        attempt: Attempt,
        options: &WriteOptions,
        write: impl Future<Output = Result<Option<VersionId>, S3Error>>,
    ) -> bool {
        let ticket = self.oracle().begin(self.client, key.as_str(), attempt, self.nanos());
        let outcome = timeout(PATIENCE, write).await.map_or(WriteOutcome::Unknown, |result| outcome(&result));
        self.oracle().end(ticket, Told::Write(outcome), self.nanos());
        if let WriteOutcome::Done(Some(version)) = outcome {
            self.oracle().written_by(version, options.author.clone(), options.storage_class);
        }
        self.note(format_args!("{key} {attempt:?}: {outcome:?}"));
        matches!(outcome, WriteOutcome::Done(_))
    }

    fn written(&self, value: Value, result: Result<Written, S3Error>) -> Result<Option<VersionId>, S3Error> {
        let written = result.inspect_err(|error| self.check_for_loss(value, error))?;
        self.oracle().tagged(value, written.etag, written.sequence);
        Ok(written.shown_id)
    }

    fn check_for_loss(&self, value: Value, error: &S3Error) {
        if is_loss(error) {
            self.oracle().wrong(format!("the upload of {value} lost what was acknowledged: {error}"));
        }
    }

    /// Uploads a value in parts. To the checker only its completion is a write. Returns the value if that succeeded.
    async fn upload(&self, key: &ObjectKey, condition: Condition, options: &WriteOptions) -> Option<Value> {
        let is_large = condition == Condition::Always && self.gateway.plan.take_large_upload();
        let value =
            if is_large { large(self.oracle().new_value()) } else { self.session.new_value(usize::MAX) };
        let prepared = timeout(PATIENCE, self.session.prepare(key, value, options)).await.ok()?;
        self.note(format_args!("{key} has an upload of {value}: {:?}", prepared.as_ref().map(drop)));
        if is_large && prepared.is_err() {
            self.gateway.plan.return_large_upload();
        }
        let upload = prepared.inspect_err(|error| self.check_for_loss(value, error)).ok()?;
        if !is_large && self.random.chance(1, 4) {
            self.abort(&upload).await;
            return None;
        }
        let complete = async { self.written(value, self.session.complete(&upload, options).await) };
        self.write(key, Attempt::Put(value, condition), options, complete).await.then_some(value)
    }

    async fn abort(&self, upload: &Prepared) {
        let options = self.session.options(self.client);
        if let Ok(Err(Unread::Wrong(what))) = timeout(PATIENCE, self.session.abort(upload, &options)).await {
            self.oracle().wrong(what);
        }
    }

    async fn get(&self, key: &ObjectKey) -> Option<Value> {
        let ticket = self.oracle().begin(self.client, key.as_str(), Attempt::Get, self.nanos());
        let outcome = match timeout(PATIENCE, self.session.get(key, None, Portion::Any)).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(Unread::Wrong(what))) => {
                self.oracle().wrong(what);
                ReadOutcome::Failed
            }
            Ok(Err(Unread::Failed(_))) | Err(_) => ReadOutcome::Failed,
        };
        self.oracle().end(ticket, Told::Read(outcome), self.nanos());
        self.note(format_args!("{key} Get: {outcome:?}"));
        if let ReadOutcome::Found(value, _) = outcome { Some(value) } else { None }
    }

    async fn write_and_remove(&self) {
        match timeout(PATIENCE, self.session.write_and_remove(self.client)).await {
            Ok(Ok(Remembered::Exactly)) => self.oracle().saw("removal remembered"),
            Ok(Err(Unread::Wrong(what))) => self.oracle().wrong(what),
            Ok(Ok(Remembered::Not) | Err(Unread::Failed(_))) | Err(_) => {}
        }
    }

    async fn list(&self) {
        let invoked = self.oracle().moment(self.nanos());
        if let Ok(Ok(versions)) = timeout(PATIENCE, self.session.list()).await {
            self.note(format_args!("{} versions", versions.len()));
            self.oracle().list(invoked, versions, self.nanos());
        }
    }
}

/// What a reply promises. Every error but one says that the write has no effect, now or later.
fn outcome(result: &Result<Option<VersionId>, S3Error>) -> WriteOutcome {
    match result {
        Ok(Some(VersionId::Id(id))) => WriteOutcome::Done(Some(*id)),
        Ok(Some(VersionId::Null | VersionId::Foreign(_)) | None) => WriteOutcome::Done(None),
        Err(error) if matches!(error.code, ErrorCode::PreconditionFailed | ErrorCode::NoSuchKey) => {
            WriteOutcome::Refused
        }
        Err(error) if *error == s3_error(ProposeError::Unknown) => WriteOutcome::Unknown,
        Err(_) => WriteOutcome::Failed,
    }
}
