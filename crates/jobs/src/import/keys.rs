//! Plans a page of keys, and runs a task for each version. One bad version is a failure, not the end of the job (import 4, 13, 25).

use super::cursor::Mode;
use super::fault::{Fault, InFlight, RETRIES};
use super::page::{KeyPair, LocalVersion};
use super::pass::Pass;
use super::plan::{Placement, Plan, Stored, Wanted, plan};
use super::properties::Content;
use super::removals::{Gone, Removal};
use super::report::{Finding, version_name};
use super::transfers::VERSIONS_IN_FLIGHT;
use esker_client::api::import::{DATE_SHIFTED, DIFFERS, NOT_COPIED, STILL_CHANGING};
use esker_client::source::losses::{SKEW_MILLIS_MAX, changed_class, lost_history, missing_key};
use esker_client::source::{Configuration, KeyVersions, NULL_ID, SourceError, SourceVersion};
use esker_index::command::ChangeJob;
use esker_objects::refusal::s3_error;
use esker_s3::S3Error;
use esker_s3::times::format_iso8601;
use esker_types::{ObjectKey, Timestamp, VersioningState};
use std::time::Duration;

/// A key that can be planned.
struct Key {
    name: ObjectKey,
    /// Newest first.
    source: Vec<SourceVersion>,
    local: Vec<LocalVersion>,
    /// Whether `source` has only the current version.
    is_hidden: bool,
}

#[derive(Clone, Copy)]
enum Task {
    Keep(Placement),
    Write(Placement),
    /// The index of a local version.
    Remove(usize),
}

impl Pass<'_> {
    /// Brings these keys up to date, or compares them.
    pub(super) async fn keys(&self, mut pairs: Vec<KeyPair>, removable: &mut u64) -> Result<(), Fault> {
        let mut lookups = InFlight::new(VERSIONS_IN_FLIGHT);
        for pair in &mut pairs {
            let is_requested = !self.cx.request.keys.is_empty();
            if pair.source.is_none() && (is_requested || !pair.local.is_empty()) {
                lookups.push(Box::pin(self.look_up(pair))).await?;
            }
        }
        lookups.finish().await?;
        let keys: Vec<Key> = pairs.into_iter().filter_map(|pair| self.admit(pair)).collect();
        let now = self.group_time(&keys).await?;

        let planned: Vec<(&Key, Task)> =
            keys.iter().flat_map(|key| key.tasks(now).into_iter().map(move |task| (key, task))).collect();
        if self.writes() {
            let erased: Vec<Removal> = planned
                .iter()
                .filter_map(|(key, task)| Some((key.name.clone(), key.erased_by(*task)?.clone())))
                .collect();
            self.approve(&erased, removable).await?;
            if planned.iter().any(|(_, task)| matches!(task, Task::Write(_))) {
                let mut versions = Vec::new();
                for key in &keys {
                    versions.extend(key.source.iter().map(|version| (key.name.as_str(), version)));
                }
                self.survey_etags(versions).await?;
            }
        }

        let gone = Gone::default();
        let mut tasks = InFlight::new(VERSIONS_IN_FLIGHT);
        for (key, task) in planned {
            tasks.push(Box::pin(self.run(key, task, &gone))).await?;
        }
        tasks.finish().await?;
        // Last, so that readers never miss a version whose successor has yet to arrive.
        self.remove(gone, removable).await
    }

    /// Asks the source for a key that its list lacks.
    async fn look_up(&self, pair: &mut KeyPair) -> Result<(), Fault> {
        let found = self.source().versions(&pair.key).await;
        match found {
            Ok(versions) => pair.set_source(versions),
            Err(error) if error.is_transient() => return Err(error.into()),
            Err(error) => self.add(&pair.key, self.failure(error.into(), NOT_COPIED).await?),
        }
        Ok(())
    }

    /// Reports what is wrong with a key as a whole; none if nothing of it can be planned.
    fn admit(&self, pair: KeyPair) -> Option<Key> {
        let KeyPair { key, source, local, .. } = pair;
        let source = source?;
        self.add(&key, lost_history(&source, self.bucket.versioning != VersioningState::Unversioned));
        let (source, is_hidden) = match source {
            KeyVersions::Listed(versions) => (versions, false),
            KeyVersions::Hidden(current) => {
                (current.map(|it| after_others(it, &local)).into_iter().collect(), true)
            }
            KeyVersions::TooLarge => return None,
        };
        if !is_hidden && source.is_empty() && local.is_empty() && !self.cx.request.keys.is_empty() {
            let (item, finding) = missing_key(&key);
            self.report.add(&item, finding);
        }
        match ObjectKey::parse(key.as_str()) {
            Ok(name) => Some(Key { name, source, local, is_hidden }),
            Err(error) => {
                for version in &source {
                    self.report.add(&version_name(&key, &version.id), (NOT_COPIED, error.to_string()));
                }
                None
            }
        }
    }

    /// A time that the bucket's group has reached, which no version's date may exceed (import 13).
    async fn group_time(&self, keys: &[Key]) -> Result<Timestamp, S3Error> {
        let known = self.cx.job.updated;
        if newest_date(keys, Timestamp(u64::MAX)) <= known {
            return Ok(known);
        }
        let now = self.renew().await?;
        let ahead = newest_date(keys, now.plus_millis(SKEW_MILLIS_MAX)).micros().saturating_sub(now.micros());
        if ahead == 0 {
            return Ok(now);
        }
        tokio::time::sleep(Duration::from_micros(ahead) + Duration::from_millis(1)).await;
        self.renew().await
    }

    /// Advances the group's time, and reads it from the job's row.
    async fn renew(&self) -> Result<Timestamp, S3Error> {
        let (filler, renew) = (self.cx.filler, ChangeJob::Renew(self.cx.job.id));
        filler.objects.metadata.propose(filler.route.group, renew.into(), None).await.map_err(s3_error)?;
        Ok(self.job_row().await?.updated)
    }

    /// Retries a task, and reports its outcome.
    async fn run(&self, key: &Key, task: Task, gone: &Gone) -> Result<(), Fault> {
        let mut retries = RETRIES;
        let findings = loop {
            match self.perform(key, task, gone).await {
                Ok(findings) => break findings,
                Err(fault) if fault.is_transient() && retries.wait().await => {}
                Err(fault) => {
                    let reason = if matches!(task, Task::Write(_)) { NOT_COPIED } else { DIFFERS };
                    break Vec::from_iter(self.failure(fault, reason).await?);
                }
            }
        };
        if !findings.is_empty() {
            let id = match task {
                Task::Keep(place) | Task::Write(place) => &key.source[place.source].id,
                Task::Remove(at) => &key.local[at].id_text,
            };
            self.add(&version_name(key.name.as_str(), id), findings);
        }
        Ok(())
    }

    async fn perform(&self, key: &Key, task: Task, gone: &Gone) -> Result<Vec<Finding>, Fault> {
        let place = match task {
            Task::Keep(place) | Task::Write(place) => place,
            Task::Remove(at) => {
                let version = &key.local[at];
                if self.source().is_gone(key.name.as_str(), &version.id_text).await? {
                    gone.add(&key.name, version);
                    return Ok(Vec::from_iter(self.difference("the source no longer has it")));
                }
                let detail = "the source no longer lists it, but does not confirm its removal; it stays";
                return Ok(Vec::from_iter((!key.is_hidden).then(|| (DIFFERS, detail.to_owned()))));
            }
        };
        let (version, local) = (&key.source[place.source], place.local.map(|at| &key.local[at]));
        let date = Timestamp(place.sequence.0);
        let mut findings = match (task, local) {
            (Task::Keep(_), Some(_)) if version.is_delete_marker => Vec::new(),
            (Task::Keep(_), Some(local)) if self.mode == Mode::Copy => {
                let attachments = self.source().attachments(key.name.as_str(), version).await?;
                self.follow_attachments(&key.name, local, &attachments).await?
            }
            (Task::Keep(_), Some(local)) => Box::pin(self.compare(&key.name, version, local)).await?,
            _ => {
                let mut findings = Box::pin(self.copy(&key.name, version, date, key.erased_by(task))).await?;
                findings.extend(self.difference(match local {
                    None => "it was missing here",
                    Some(local) if local.content == Content::of(version) => {
                        "its date or its place in the key differed"
                    }
                    Some(_) => "its size or ETag differed",
                }));
                findings
            }
        };
        if place.is_shifted {
            findings.push((
                DATE_SHIFTED,
                format!("{} became {}", format_iso8601(version.modified), format_iso8601(date)),
            ));
        }
        findings.extend(changed_class(version));
        Ok(findings)
    }

    /// The finding for a fault that concerns only one item. Any other fault ends the step.
    async fn failure(&self, fault: Fault, reason: &'static str) -> Result<Option<Finding>, Fault> {
        Ok(match fault {
            Fault::Local(_) => return Err(fault),
            Fault::Item(detail) => Some((reason, detail)),
            Fault::Source(SourceError::Changed) => {
                (self.mode != Mode::Copy).then(|| (STILL_CHANGING, "it changed while it was read".to_owned()))
            }
            Fault::Source(SourceError::NotCopyable(obstacle)) => Some((reason, obstacle.to_string())),
            // Another attempt may succeed, so this is no loss for --accept-losses to accept.
            Fault::Source(error) if self.mode == Mode::Confirm && error.is_transient() => {
                return Err(error.into());
            }
            Fault::Source(error) => {
                // If this fails too, it is the source or the keys, and not the item.
                self.source().configuration(Configuration::Versioning).await?;
                Some((reason, error.to_string()))
            }
        })
    }
}

impl Key {
    /// The object that a task replaces with a delete marker, as a delete does while versioning is suspended (import 5).
    fn erased_by(&self, task: Task) -> Option<&LocalVersion> {
        let Task::Write(place) = task else { return None };
        let local = &self.local[place.local?];
        (self.source[place.source].is_delete_marker && local.content != Content::DeleteMarker)
            .then_some(local)
    }

    fn tasks(&self, now: Timestamp) -> Vec<Task> {
        let mut wanted = Vec::with_capacity(self.source.len());
        for version in &self.source {
            wanted.push(Wanted {
                id: &version.id,
                modified: version.modified,
                content: Content::of(version),
            });
        }
        let mut stored = Vec::with_capacity(self.local.len());
        for version in &self.local {
            stored.push(Stored {
                id: &version.id_text,
                sequence: version.sequence,
                content: version.content.clone(),
            });
        }
        let Plan { keep, write, remove } = plan(&wanted, &stored, now);
        // Newest first, so that readers see the current version as early as possible.
        let writes = write.into_iter().rev().map(Task::Write);
        writes.chain(keep.into_iter().map(Task::Keep)).chain(remove.into_iter().map(Task::Remove)).collect()
    }
}

/// The latest date up to a limit.
fn newest_date(keys: &[Key], limit: Timestamp) -> Timestamp {
    let dates = keys.iter().flat_map(|key| &key.source).map(|version| version.modified);
    dates.filter(|date| *date <= limit).max().unwrap_or_default()
}

/// Dates the current version of a hidden key after the key's other versions here. The source gives its date only in seconds, and
/// the planner does not order versions that the source does not list.
fn after_others(mut current: SourceVersion, local: &[LocalVersion]) -> SourceVersion {
    let own = local.iter().find(|version| version.id_text == current.id);
    match own {
        Some(own) if current.id != NULL_ID || own.content == Content::of(&current) => {
            if Timestamp(own.sequence.0).seconds() == current.modified.seconds() {
                current.modified = Timestamp(own.sequence.0);
            }
        }
        _ => {
            let others = local.iter().filter(|version| version.id_text != current.id);
            current.modified =
                others.map(|version| Timestamp(version.sequence.0 + 1)).fold(current.modified, Ord::max);
        }
    }
    current
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::{Sequence, VersionId, VersionLock};

    // import 25
    #[test]
    fn the_current_version_of_a_hidden_key_stays_current_and_in_place() {
        let listed = |id: &str| SourceVersion {
            id: id.to_owned(),
            modified: Timestamp(7_000_000),
            ..SourceVersion::default()
        };
        let stored = |id: &str, sequence| LocalVersion {
            id: VersionId::parse_any(id).unwrap(),
            id_text: id.to_owned(),
            sequence: Sequence(sequence),
            content: Content::of(&listed(id)),
            has_tags: false,
            lock: VersionLock::default(),
        };
        for id in ["new", NULL_ID] {
            let older = stored("old", 7_400_000);
            assert_eq!(after_others(listed(id), std::slice::from_ref(&older)).modified, Timestamp(7_400_001));
            assert_eq!(
                after_others(listed(id), &[stored(id, 7_400_001), older]).modified,
                Timestamp(7_400_001)
            );
        }
    }
}
