//! Replication to another S3 store: a delivery whose items are objects (changes 29 to 31). See `docs/internals/replication.md`.
//!
//! This file decides what there is to do, from changes and from scans of the bucket. `copy` does it for one key.

mod copy;
mod encryption;
mod paths;
mod store;
mod upload;

pub(super) use store::{check, check_keys, connect, find, open};
pub(super) use upload::Room;

use super::courier::{Courier, Steps};
use super::window::Item;
use super::{Deliveries, DeliveryId};
use crate::job::{S3Future, StepError};
use copy::{Copier, Notes};
use esker_index::command::{CopyReport, DeliveryChange, DeliveryReport, ScanStep};
use esker_index::query::{DeliveryPage, GetBucketSetting, GetRestored};
use esker_index::records::{
    Cause, ChangeRecord, DeliveryRecord, Event, ExternalTarget, Position, ReplicationProgress,
    RestoredRecord, VersionEvent,
};
use esker_objects::Objects;
use esker_objects::authorize::Creator;
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::replication::{Candidate, Replication};
use esker_objects::route::Route;
use esker_objects::walk::{self, List, Walk};
use esker_s3::S3Error;
use esker_types::{FormatLevel, ObjectKey, Sequence, VersionId};
use std::collections::VecDeque;
use std::sync::Arc;

/// How many versions a scan lists at once.
const SCAN_PAGE: usize = 250;
/// A scan waits with this many unreported steps. Pages without tasks don't fill the window, and pile up behind a slow upload.
const SCAN_STEPS_MAX: usize = 50_000;

/// One claim's work on a replication.
pub(crate) struct Replicator {
    job: Arc<Job>,
    late_millis: u64,
    /// The index's account of the scans; none between the end of a scan and the next look at the row.
    progress: Option<ReplicationProgress>,
    scan: Option<Scan>,
    /// The version that an operator has skipped, and the one at which this attempt fails.
    skipped: Option<Sequence>,
    stuck: Option<Sequence>,
    copier: Option<(ExternalTarget, Copier)>,
}

/// What all tasks of a claim share.
struct Job {
    id: DeliveryId,
    rules: Replication,
    creator: Creator,
    restored: Option<RestoredRecord>,
    notes: Notes,
}

/// A pass over the current objects that are newer than `after`.
struct Scan {
    after: Sequence,
    /// None once all are listed.
    next: Option<walk::Position>,
    /// What to report for each step that is not yet settled.
    steps: VecDeque<ScanStep>,
}

/// What is to be done for one key.
#[derive(Clone, Debug)]
pub(crate) struct Task {
    key: ObjectKey,
    /// The version that it is about.
    sequence: Sequence,
    work: Work,
    /// The version that an operator has skipped, which the task may turn out to concern.
    skipped: Option<Sequence>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Work {
    /// Sends the object, unless it was removed.
    Put(VersionId),
    /// Sends the delete marker.
    Delete(VersionId),
    /// The version was removed. Makes the destination match an older one that is current now.
    Uncover { was_object: bool },
    /// Makes the destination match the current version, unless that is later than this and so has a change of its own to come.
    Compare(Sequence),
    /// Sends one attribute of the version, if it is still current.
    Update(Attribute),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attribute {
    Tags,
    Retention,
    LegalHold,
}

impl Item for Task {
    fn key(&self) -> &str {
        self.key.as_str()
    }
}

impl Job {
    fn destination(&self) -> &str {
        DeliveryRecord::split_name(&self.id.target).1.unwrap_or_default()
    }

    /// Tags are examined when the task runs.
    fn task(
        &self,
        key: &ObjectKey,
        sequence: Sequence,
        work: Work,
        skipped: Option<Sequence>,
    ) -> Option<Task> {
        self.rules
            .rule(self.destination(), Candidate { key: key.as_str(), sequence, tags: None, object: None })?;
        Some(Task { key: key.clone(), sequence, work, skipped })
    }
}

impl Replicator {
    pub(super) async fn load(all: &Deliveries, id: &DeliveryId) -> Result<Replicator, StepError> {
        let query = GetBucketSetting { bucket: id.bucket, kind: Replication::KIND };
        let stored = all.objects.metadata.ask(id.group, query).await?.and_then(|setting| setting.value);
        let rules = Replication::decode(&id.name, &stored.ok_or(StepError::Superseded)?);
        let rules =
            rules.ok_or_else(|| StepError::Transient("This release can't read the rules.".to_owned()))?;
        let restored = match all.objects.metadata.level(id.group) >= FormatLevel::Six {
            true => all.objects.metadata.ask(id.group, GetRestored { bucket: id.bucket }).await?,
            false => None,
        };
        let job = Arc::new(Job {
            id: id.clone(),
            restored,
            creator: Creator::decode(rules.creator.as_bytes())?,
            rules,
            notes: Notes::default(),
        });
        Ok(Replicator {
            job,
            late_millis: all.late_millis(),
            progress: None,
            scan: None,
            skipped: None,
            stuck: None,
            copier: None,
        })
    }

    /// The scan that is due, from where it had got to.
    fn due_scan(&self, objects: &Objects) -> Option<Scan> {
        let progress = self.progress.as_ref()?;
        let after = progress.scan_after(objects.now(), self.late_millis)?;
        let reached = progress.cursor.as_deref().and_then(|cursor| walk::Position::parse(cursor).ok());
        let next =
            reached.unwrap_or_else(|| walk::Position::start(self.job.id.name.as_str(), List::Versions));
        Some(Scan { after, next: Some(next), steps: VecDeque::new() })
    }
}

impl Courier for Replicator {
    type Item = Task;
    type Recipient = Copier;

    fn observe(&mut self, record: &DeliveryRecord) {
        self.progress.clone_from(&record.replication);
        self.skipped = record.replication.as_ref().and_then(|progress| progress.skipped);
    }

    fn items(
        &mut self,
        _: &Objects,
        _: &DeliveryPage,
        _: Position,
        change: &ChangeRecord,
    ) -> Result<Vec<Task>, S3Error> {
        let Event::Version(version, event) = &change.event else { return Ok(Vec::new()) };
        let work = match event {
            // The destination has lifecycle rules of its own, and its own access control.
            _ if change.requester.cause == Some(Cause::Lifecycle) => return Ok(Vec::new()),
            VersionEvent::Acl(_) => return Ok(Vec::new()),
            VersionEvent::Added { .. } if version.object.is_some() => Work::Put(version.id.clone()),
            VersionEvent::Added { .. } => Work::Delete(version.id.clone()),
            VersionEvent::Removed => Work::Uncover { was_object: version.object.is_some() },
            VersionEvent::Tags(_) => Work::Update(Attribute::Tags),
            VersionEvent::Retention => Work::Update(Attribute::Retention),
            VersionEvent::LegalHold => Work::Update(Attribute::LegalHold),
        };
        Ok(Vec::from_iter(self.job.task(&version.key, version.sequence, work, self.skipped)))
    }

    fn scan<'a>(&'a mut self, objects: &'a Objects, read: Sequence) -> S3Future<'a, Option<Steps<Task>>> {
        Box::pin(async move {
            if self.scan.is_none() {
                self.scan = self.due_scan(objects);
            }
            let Some(Scan { after, next, steps }) = &mut self.scan else { return Ok(None) };
            let Some(at) = next.as_ref().filter(|_| steps.len() < SCAN_STEPS_MAX) else { return Ok(None) };
            let route = Route { group: self.job.id.group, bucket: self.job.id.bucket };
            let (entries, following) =
                Walk { route, prefix: "", limit: SCAN_PAGE }.versions(objects, at).await?;
            let mut tasks = Vec::new();
            for entry in entries
                .iter()
                .filter(|entry| entry.latest && entry.sequence > *after && entry.sequence <= read)
            {
                if let Some(task) =
                    self.job.task(&entry.key, entry.sequence, Work::Compare(read), self.skipped)
                {
                    tasks.push(Some(task));
                    steps.push_back(ScanStep::Reached(at.after_key(entry.key.as_str()).to_text()));
                }
            }
            tasks.push(None);
            steps.push_back(
                following.as_ref().map_or(ScanStep::Finished, |at| ScanStep::Reached(at.to_text())),
            );
            *next = following;
            Ok(Some(tasks))
        })
    }

    fn note_failure(&mut self, task: &Task) {
        self.stuck = self.job.notes.stuck_at(&task.key);
    }

    fn recipient<'a>(&'a mut self, all: &'a Deliveries) -> S3Future<'a, Copier> {
        Box::pin(async move {
            let target = find(&all.objects, DeliveryRecord::split_name(&self.job.id.target).0).await?;
            if let Some((_, copier)) = self.copier.as_ref().filter(|(known, _)| *known == target) {
                return Ok(copier.clone());
            }
            let copier = Copier::new(all, Arc::clone(&self.job), open(all, &target)?);
            self.copier = Some((target, copier.clone()));
            Ok(copier)
        })
    }

    fn report(&mut self, report: DeliveryReport, steps: usize) -> DeliveryChange {
        let scan = self.scan.as_mut().and_then(|scan| scan.steps.drain(..steps).next_back());
        if scan == Some(ScanStep::Finished) {
            (self.scan, self.progress) = (None, None);
        }
        let (delivered, copies) = self.job.notes.take();
        DeliveryChange::ReportCopies(
            DeliveryReport { delivered, ..report },
            CopyReport { scan, stuck: self.stuck, ..copies },
        )
    }
}
