//! Carries out one task of a replication, as the user who set the rules (changes 29).

use super::encryption::ENCRYPTION;
use super::paths::Turn;
use super::upload::{Destination, Fault};
use super::{Attribute, Job, SCAN_PAGE, Task, Work};
use crate::deliveries::Deliveries;
use crate::deliveries::courier::Recipient;
use crate::deliveries::destination::IN_FLIGHT_MAX;
use crate::job::shorten;
use crate::request::authorize;
use crate::telemetry::REPLICATION_FAILED_TOTAL;
use esker_access::Action;
use esker_client::api::targets::STORE;
use esker_client::{Client, Method};
use esker_index::clock::is_far_ahead;
use esker_index::command::CopyReport;
use esker_index::query::{Detail, VersionEntry};
use esker_index::records::{Failure, Failures, ObjectRecord};
use esker_objects::Objects;
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::find_version::{Found, FoundObject, Wanted};
use esker_objects::replication::Candidate;
use esker_objects::route::Route;
use esker_objects::walk::{List, Position, Walk};
use esker_s3::replication::ReplicationRule;
use esker_s3::request::operation::{BucketConfiguration, ConfigurationOperation};
use esker_s3::request::{ObjectHeaders, Operation};
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::times::{format_iso8601, parse_http_date, parse_iso8601};
use esker_s3::xml::write;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{LegalHold, ObjectKey, Retention, Sequence, Timestamp, VersionId};
use futures::future::BoxFuture;
use http::header::{CONTENT_LENGTH, ETAG, LAST_MODIFIED};
use http::{HeaderMap, HeaderName, HeaderValue};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A retention that ends within this time is left out, since the destination refuses one that has ended by its clock.
const RETENTION_MARGIN_MILLIS: u64 = 60_000;
/// A destination refuses signed requests if its clock differs by more than this.
const SKEW_SECONDS_MAX: u64 = 15 * 60;
/// Bounds the search of a folder for an object that is sent.
const FOLDER_PAGES_MAX: usize = 40;
const MAY_BE_NEWER: &str = "This version was restored from a backup, and the destination has another object that may be \
                            newer. Copy that back, or write the key again to replace it.";
const ENDED_BY_JUMP: &str = "Its retention was not sent, because it has ended only by an unconfirmed jump of the clock. \
                             Correct or confirm the clock, and put the configuration again. That repairs only current \
                             versions: lock older ones at the destination.";

/// Sends tasks to one bucket of a store.
#[derive(Clone)]
pub(crate) struct Copier {
    objects: Arc<Objects>,
    job: Arc<Job>,
    destination: Arc<Destination>,
}

/// What the next report has to say.
#[derive(Default)]
pub(super) struct Notes {
    sent: AtomicU64,
    has_doubt: Arc<AtomicBool>,
    /// The version at which each key's task has failed, unless the reason concerns all tasks.
    stuck: Mutex<BTreeMap<ObjectKey, Sequence>>,
    report: Mutex<CopyReport>,
}

/// A version that a rule selects, and that may be read.
struct Selected<'a> {
    entry: VersionEntry,
    tags: TagSet,
    rule: &'a ReplicationRule,
}

impl Notes {
    /// How many objects and markers were sent since the last call, and the rest.
    pub(super) fn take(&self) -> (u64, CopyReport) {
        let mut report = std::mem::take(&mut *self.report());
        for failure in report.failures.iter_mut().rev().skip(Failures::EXAMPLES_MAX) {
            (failure.key, failure.reason) = Default::default();
        }
        report.has_doubt = self.has_doubt.swap(false, Ordering::Relaxed);
        (self.sent.swap(0, Ordering::Relaxed), report)
    }

    pub(super) fn stuck_at(&self, key: &ObjectKey) -> Option<Sequence> {
        self.stuck.lock().unwrap_or_else(PoisonError::into_inner).get(key).copied()
    }

    fn report(&self) -> MutexGuard<'_, CopyReport> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note_uncovered(&self, sequence: Sequence) {
        let uncovered = &mut self.report().uncovered;
        *uncovered = Some(uncovered.map_or(sequence, |known| known.min(sequence)));
    }

    fn fail(&self, mut failure: Failure) -> Result<(), String> {
        let failures = &mut self.report().failures;
        if failures.len() == CopyReport::FAILURES_MAX {
            return Err(failure.reason);
        }
        shorten(&mut failure.key, Failure::TEXT_BYTES_MAX);
        shorten(&mut failure.reason, Failure::TEXT_BYTES_MAX);
        failures.push(failure);
        Ok(())
    }
}

impl Recipient<Task> for Copier {
    fn kind(&self) -> &'static str {
        STORE
    }

    fn limits(&self) -> (usize, usize) {
        (1, IN_FLIGHT_MAX)
    }

    fn send<'a>(&'a self, tasks: &'a [Task]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            for task in tasks {
                let mut sequence = task.sequence;
                match self.run(task, &mut sequence).await {
                    Ok(()) => {}
                    Err(Fault::Halt(error)) => return Err(error),
                    Err(Fault::Retry(error)) => {
                        self.job
                            .notes
                            .stuck
                            .lock()
                            .unwrap_or_else(PoisonError::into_inner)
                            .insert(task.key.clone(), sequence);
                        return Err(format!("{}: {error}", task.key));
                    }
                    Err(Fault::Leave(reason)) => {
                        let key = task.key.as_str().to_owned();
                        tracing::warn!(job = %self.job.id, ?key, ?reason, "an object could not be replicated");
                        self.job.notes.fail(Failure { sequence, key, reason })?;
                        metrics::counter!(REPLICATION_FAILED_TOTAL).increment(1);
                    }
                }
            }
            Ok(())
        })
    }
}

impl Copier {
    pub(super) fn new(all: &Deliveries, job: Arc<Job>, client: Client) -> Copier {
        let destination = Destination::new(all, client, job.destination(), Arc::clone(&job.notes.has_doubt));
        Copier { objects: Arc::clone(&all.objects), job, destination: Arc::new(destination) }
    }

    /// `sequence` becomes that of the version which a fault is about.
    async fn run(&self, task: &Task, sequence: &mut Sequence) -> Result<(), Fault> {
        let Task { key, work, .. } = task;
        let delegate = self.job.creator.delegate(&self.objects).await.map_err(revoked)?;
        let allowed = self.admit(&delegate.sender()).await.map_err(revoked)?;
        if let Work::Delete(id) = work {
            if self.rule(key, task.sequence, &[], None).is_some_and(ReplicationRule::sends_markers) {
                self.may(&allowed, Action::GetObjectVersion, key, id).await?;
                let _turn = self.admit_version(task, *sequence).await?;
                self.delete(key).await?;
            }
            return Ok(());
        }
        let Some(version) = self.select(&allowed, task, sequence).await? else { return Ok(()) };
        let _turn = self.admit_version(task, *sequence).await?;
        self.send_version(&allowed, task, &version).await?;
        if version.entry.record.object().is_some() {
            self.destination.check_listed(key.as_str()).await?;
        }
        Ok(())
    }

    async fn send_version(
        &self,
        allowed: &Allowed<'_>,
        task: &Task,
        version: &Selected<'_>,
    ) -> Result<(), Fault> {
        let Task { key, work, .. } = task;
        if matches!(work, Work::Put(_)) {
            return self.put(allowed, version).await;
        }
        if matches!(work, Work::Uncover { .. }) {
            self.job.notes.note_uncovered(version.entry.sequence);
        }
        match (version.entry.record.object(), self.destination.head(key).await?) {
            (None, None) => Ok(()),
            (_, Some(there)) if self.is_same(allowed, &version.entry, &there).await? => {
                self.update(version, work, &there).await
            }
            (_, Some(there)) if self.may_be_newer(&there, task.sequence.max(version.entry.sequence)) => {
                Err(Fault::Leave(MAY_BE_NEWER.to_owned()))
            }
            (None, Some(_)) => self.delete(key).await,
            (Some(_), None)
                if matches!(work, Work::Compare(_)) && self.would_hide_folder(allowed, key).await? =>
            {
                Err(Fault::Leave(
                    "Rename this key: with it, MinIO would not list the keys below it.".to_owned(),
                ))
            }
            (Some(_), _) => self.put(allowed, version).await,
        }
    }

    /// A scan reaches `a` before all of `a/`, whichever is older. One object is the smaller loss.
    async fn would_hide_folder(&self, allowed: &Allowed<'_>, key: &ObjectKey) -> Result<bool, Fault> {
        if !self.destination.is_minio() || key.as_str().ends_with('/') {
            return Ok(false);
        }
        let folder = format!("{}/", key.as_str());
        Ok(self.may_send_below(allowed, &folder).await?
            && !self.destination.has_versions(key.as_str()).await?)
    }

    /// Whether a folder has an object that a scan sends, or is too large to tell.
    async fn may_send_below(&self, allowed: &Allowed<'_>, folder: &str) -> Result<bool, Fault> {
        let id = &self.job.id;
        let walk =
            Walk { route: Route { group: id.group, bucket: id.bucket }, prefix: folder, limit: SCAN_PAGE };
        let mut at = Position::start(id.name.as_str(), List::Versions);
        for _ in 0..FOLDER_PAGES_MAX {
            let (entries, next) = walk.versions(&self.objects, &at).await?;
            for entry in &entries {
                if entry.latest && entry.key.as_str() != folder && self.sends_object(allowed, entry).await? {
                    return Ok(true);
                }
            }
            let Some(next) = next else { return Ok(false) };
            // The last key's older versions don't count.
            at = entries.last().map_or(next, |last| at.after_key(last.key.as_str()));
        }
        Ok(true)
    }

    async fn sends_object(&self, allowed: &Allowed<'_>, entry: &VersionEntry) -> Result<bool, Fault> {
        let Some(object) = entry.record.object().filter(|object| !has_customer_key(object)) else {
            return Ok(false);
        };
        let mut tags = Vec::new();
        if object.tags > 0 && self.job.rules.asks_for_tags() {
            let answer =
                self.objects.attached(&allowed.bucket()?.bound, &entry.key, Some(&entry.record.id)).await?;
            tags = answer.map(|(_, answer)| answer.tags).unwrap_or_default();
        }
        Ok(self.rule(&entry.key, entry.sequence, &tags, Some(object)).is_some())
    }

    /// Whether a reply to HEAD shows this object. With SSE-KMS there, or after an import here, equal bytes can have another ETag.
    async fn is_same(
        &self,
        allowed: &Allowed<'_>,
        entry: &VersionEntry,
        there: &HeaderMap,
    ) -> Result<bool, Fault> {
        let Some(record) = entry.record.object().filter(|record| has_same_headers(record, there)) else {
            return Ok(false);
        };
        let etag = there.get(ETAG).and_then(|etag| etag.to_str().ok()).unwrap_or_default();
        if etag == record.etag.quoted() {
            return Ok(true);
        }
        let Some(object) = find_readable(allowed, entry).await? else { return Ok(false) };
        Box::pin(self.destination.has_bytes(&object, etag)).await
    }

    /// Whether the version with this sequence is from a backup, after which the destination's object may have been written. Such
    /// versions are always compared first, since a restore turns the backlog into a scan.
    fn may_be_newer(&self, there: &HeaderMap, sequence: Sequence) -> bool {
        self.job.restored.is_some_and(|restored| {
            let written = there.get(LAST_MODIFIED).and_then(|date| parse_http_date(date.to_str().ok()?));
            // The time of a backup whose store had a wrong clock proves nothing.
            let written = written.filter(|_| !is_far_ahead(restored.as_of, self.objects.clock.local_now()));
            sequence <= restored.sequence
                && written.is_none_or(|seconds| seconds + SKEW_SECONDS_MAX >= restored.as_of.seconds())
        })
    }

    async fn admit_version<'a>(
        &'a self,
        task: &'a Task,
        sequence: Sequence,
    ) -> Result<Option<Turn<'a>>, Fault> {
        if task.skipped == Some(sequence) {
            return Err(Fault::Leave("An operator has skipped it.".to_owned()));
        }
        self.destination.admit(&task.key).await
    }

    /// The creator must still be allowed to set these rules.
    async fn admit<'a>(&self, sender: &Sender<'a>) -> Result<Allowed<'a>, S3Error> {
        let (bucket, operation) = (self.job.id.name.clone(), ConfigurationOperation::PutBucketReplication);
        let put = BucketConfiguration { bucket, operation, skips_validation: false };
        let allowed = authorize(sender, Operation::BucketConfiguration(put)).await?;
        allowed.may_pass_role(&self.job.rules.configuration.role)?;
        allowed.for_incarnation(self.job.id.bucket)
    }

    async fn may(
        &self,
        allowed: &Allowed<'_>,
        action: Action,
        key: &ObjectKey,
        id: &VersionId,
    ) -> Result<(), Fault> {
        match allowed.may(action, &self.job.id.name, key, Some(id)).await {
            Err(error) if error.code == ErrorCode::AccessDenied => {
                Err(Fault::Leave(error.message.into_owned()))
            }
            decided => Ok(decided.map(drop)?),
        }
    }

    fn rule(
        &self,
        key: &ObjectKey,
        sequence: Sequence,
        tags: &[(String, String)],
        object: Option<&ObjectRecord>,
    ) -> Option<&ReplicationRule> {
        self.job
            .rules
            .rule(self.job.destination(), Candidate { key: key.as_str(), sequence, tags: Some(tags), object })
    }

    /// The version that a task has to send or compare, if there is still one.
    async fn select(
        &self,
        allowed: &Allowed<'_>,
        Task { key, sequence: named, work, .. }: &Task,
        sequence: &mut Sequence,
    ) -> Result<Option<Selected<'_>>, Fault> {
        let id = if let Work::Put(id) = work { Some(id) } else { None };
        let answer = self.objects.attached(&allowed.bucket()?.bound, key, id).await?;
        let Some((entry, tags)) = answer.and_then(|(_, answer)| Some((answer.found?, answer.tags))) else {
            return Ok(None);
        };
        let is_meant = match work {
            Work::Uncover { .. } => entry.sequence < *named,
            Work::Compare(read) => entry.sequence <= *read,
            Work::Put(_) | Work::Delete(_) | Work::Update(_) => entry.sequence == *named,
        };
        // An uncovered object is sent even if it is older than its rule, or the removed one would stay current there.
        let Some(rule) =
            self.rule(key, entry.sequence.max(*named), &tags, entry.record.object()).filter(|_| is_meant)
        else {
            return Ok(None);
        };
        let object = entry.record.object();
        // A deletion from before the rule is not meant for the destination, which may have its own object under the key, unless
        // it withdraws an object that was sent. A marker without an author may be a lifecycle rule's.
        let is_new = self.job.rules.is_since_rule(self.job.destination(), key.as_str(), entry.sequence);
        let deletes = is_new || *work == Work::Uncover { was_object: true };
        if object.is_none() && !(deletes && rule.sends_markers() && entry.record.author.is_some()) {
            return Ok(None);
        }
        *sequence = entry.sequence;
        let lock = object.map(|object| object.lock).unwrap_or_default();
        for (action, is_needed) in [
            (Action::GetObjectVersion, true),
            (Action::GetObjectVersionTagging, !tags.is_empty()),
            (Action::GetObjectRetention, lock.retention.is_some()),
            (Action::GetObjectLegalHold, lock.legal_hold.is_some()),
        ] {
            if is_needed {
                self.may(allowed, action, key, &entry.record.id).await?;
            }
        }
        let tags =
            TagSet::new(tags, Tagged::Object).map_err(|error| Fault::Leave(error.message.into_owned()))?;
        Ok(Some(Selected { entry, tags, rule }))
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), Fault> {
        // Then the key has nothing there to delete.
        if self.destination.hidden_by(key.as_str()).await?.is_some() {
            return Ok(());
        }
        self.destination.write(|| self.destination.request(Method::DELETE, key)).await?;
        self.job.notes.sent.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    async fn put(
        &self,
        allowed: &Allowed<'_>,
        Selected { entry, tags, rule }: &Selected<'_>,
    ) -> Result<(), Fault> {
        let Some(object) = find_readable(allowed, entry).await? else { return Ok(()) };
        let record = &object.record;
        let retention = self.lasting(record);
        let hold = record.lock.legal_hold.filter(|hold| *hold == LegalHold::On);
        let mut headers = stored_headers(record);
        for (name, value) in [
            ("x-amz-tagging", (!tags.is_empty()).then(|| tags.to_string())),
            ("x-amz-storage-class", rule.storage_class.clone()),
            ("x-amz-object-lock-mode", retention.map(|it| write::mode_name(it.mode).to_owned())),
            ("x-amz-object-lock-retain-until-date", retention.map(|it| format_iso8601(it.until))),
            ("x-amz-object-lock-legal-hold", hold.map(|it| write::legal_hold_name(it).to_owned())),
        ] {
            let value = value
                .map(HeaderValue::try_from)
                .transpose()
                .map_err(|error| Fault::Leave(error.to_string()))?;
            headers.extend(value.map(|value| (HeaderName::from_static(name), value)));
        }
        Box::pin(self.destination.upload(&object, headers)).await?;
        self.job.notes.sent.fetch_add(1, Ordering::Relaxed);
        self.check_omitted(record.lock.retention.filter(|_| retention.is_none())).await
    }

    fn lasting(&self, record: &ObjectRecord) -> Option<Retention> {
        record.lock.retention.filter(|it| outlasts(*it, self.objects.clock.local_now()))
    }

    /// A copy is incomplete without a retention that only a jump of the clock has ended. Waiting would hold up all later objects.
    async fn check_omitted(&self, omitted: Option<Retention>) -> Result<(), Fault> {
        if let Some(retention) = omitted
            && outlasts(retention, self.objects.metadata.expiry_time(self.job.id.group).await?)
        {
            return Err(Fault::Leave(ENDED_BY_JUMP.to_owned()));
        }
        Ok(())
    }

    /// Sets attributes of an equal object: the one that changed, or else those that it has, whose changes may have been missed.
    async fn update(&self, version: &Selected<'_>, work: &Work, there: &HeaderMap) -> Result<(), Fault> {
        let Some(object) = version.entry.record.object() else { return Ok(()) };
        let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok());
        let is_wanted = |attribute| !matches!(work, Work::Update(changed) if *changed != attribute);
        // Attributes have no dates, so those from a backup only add to the destination's.
        let only_adds = !matches!(work, Work::Update(_))
            && self.job.restored.is_some_and(|restored| version.entry.sequence <= restored.sequence);
        let has_tags = match there.contains_key("x-amz-tagging-count") {
            true => !only_adds,
            false => !version.tags.is_empty() || *work == Work::Update(Attribute::Tags),
        };
        let hold = object.lock.legal_hold.filter(|hold| *hold == LegalHold::On || !only_adds);
        let retention = self.lasting(object);
        for (attribute, name, document) in [
            (Attribute::Tags, "tagging", has_tags.then(|| write::tagging(&version.tags))),
            (Attribute::LegalHold, "legal-hold", hold.map(write::legal_hold)),
            (Attribute::Retention, "retention", retention.map(write::retention)),
        ] {
            let Some(document) = document.filter(|_| is_wanted(attribute)) else { continue };
            // By its id, so that a late request can't change a successor.
            let id = text("x-amz-version-id");
            self.destination.set_attribute(&version.entry.key, (name, id), document.into()).await?;
        }
        let is_there = |it: &Retention| {
            let until = text("x-amz-object-lock-retain-until-date").and_then(parse_iso8601);
            text("x-amz-object-lock-mode") == Some(write::mode_name(it.mode))
                && until.is_some_and(|until| until.seconds() >= it.until.seconds())
        };
        let is_omitted = retention.is_none() && is_wanted(Attribute::Retention);
        self.check_omitted(object.lock.retention.filter(|it| is_omitted && !is_there(it))).await
    }
}

/// An object with its manifest, unless it has been removed.
async fn find_readable(
    allowed: &Allowed<'_>,
    entry: &VersionEntry,
) -> Result<Option<Box<FoundObject>>, Fault> {
    let (bucket, version) = (&allowed.bucket()?.bound, Some(entry.record.id.clone()));
    let wanted = Wanted { bucket, key: &entry.key, version, detail: Detail::Manifest };
    let Found::Object(object) = allowed.find(wanted).await? else { return Ok(None) };
    if has_customer_key(&object.record) {
        return Err(Fault::Leave("Only its client has the key of an object with SSE-C.".to_owned()));
    }
    Ok(Some(object))
}

fn has_customer_key(object: &ObjectRecord) -> bool {
    object.envelope.as_ref().is_some_and(|envelope| envelope.ring_key().is_none())
}

fn outlasts(retention: Retention, time: Timestamp) -> bool {
    retention.until > time.plus_millis(RETENTION_MARGIN_MILLIS)
}

/// Nothing can be sent until somebody sets the rules again, so the backlog waits.
fn revoked(error: S3Error) -> Fault {
    match error.code {
        ErrorCode::AccessDenied => Fault::Halt(format!(
            "{} Put the replication configuration again as a user who may.",
            error.message
        )),
        _ => error.into(),
    }
}

fn stored_headers(record: &ObjectRecord) -> HeaderMap {
    ObjectHeaders::from_pairs(record.headers.iter().cloned()).reply_headers().into_iter().collect()
}

/// Whether a reply to HEAD fits this object, apart from its ETag.
fn has_same_headers(record: &ObjectRecord, there: &HeaderMap) -> bool {
    let (own, text) = (stored_headers(record), |name| there.get(name).and_then(|value| value.to_str().ok()));
    let metadata = there.keys().filter(|name| name.as_str().starts_with("x-amz-meta-"));
    text(CONTENT_LENGTH) == Some(&record.size.to_string())
        && (record.envelope.is_none() || there.contains_key(ENCRYPTION))
        && own.keys().chain(metadata).all(|name| own.get(name) == there.get(name))
}
