//! A walk over the versions and uploads of one bucket.

use super::Lifecycle;
use super::plan::{Above, Judge, Plan, Tagged};
use crate::telemetry::{LIFECYCLE_ABORTED, LIFECYCLE_EXPIRED, LIFECYCLE_REMOVED, LIFECYCLE_SEEN};
use esker_cluster::Interrupted;
use esker_index::command::{
    AbortUpload, CommandBody, Guard, PutLifecycleWalk, SeenVersion, Target, VersionCommand,
};
use esker_index::outcome::{Done, Outcome, Refusal};
use esker_index::query::{
    Detail, GetReplication, GetVersion, KeyFilter, LifecycleBucket, ListUploads, ListVersions, TypedQuery,
    UploadEntry, UploadsPage, VersionEntry, VersionMarker, VersionsPage,
};
use esker_index::records::LifecycleWalk;
use esker_rpc::MetadataError;
use esker_s3::lifecycle::{Below, LifecycleConfiguration};
use esker_types::{FormatLevel, ObjectKey, Sequence, Timestamp, VersionId, VersionUuid, VersioningState};
use futures::future::try_join_all;

/// Versions whose tags are read at a time.
const TAGS_AT_ONCE: usize = 32;

/// How a turn ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// There is nothing more to do now.
    Finished,
    /// The walk has to go on, or to begin again.
    Unfinished,
}

/// Why a walk ends before it has seen all.
enum Ended {
    /// The bucket is gone.
    Gone,
    /// The bucket's configuration was changed.
    Reconfigured,
    Interrupted(Interrupted),
}

impl From<Interrupted> for Ended {
    fn from(error: Interrupted) -> Ended {
        Ended::Interrupted(error)
    }
}

/// What one turn did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Tally {
    removed: usize,
    expired: usize,
    aborted: usize,
    /// Whether expiries found no room.
    has_postponed: bool,
}

/// A walk in progress.
pub(super) struct Walk<'a> {
    job: &'a Lifecycle,
    bucket: &'a LifecycleBucket,
    rules: &'a LifecycleConfiguration,
    /// The expiry time before this turn began. The clock is not read again, because it may jump.
    now: Timestamp,
    state: LifecycleWalk,
    tally: Tally,
    /// The position of the bucket's slowest replication when this turn began.
    replicated: Option<Sequence>,
}

impl<'a> Walk<'a> {
    /// Goes on where the last walk stopped, if that had the same rules.
    pub(super) fn new(
        job: &'a Lifecycle,
        bucket: &'a LifecycleBucket,
        rules: &'a LifecycleConfiguration,
        now: Timestamp,
    ) -> Walk<'a> {
        let begun = bucket.walk.clone();
        let begun = begun.filter(|walk| walk.settings == bucket.settings && walk.position.is_some());
        let state = begun.unwrap_or(LifecycleWalk {
            settings: bucket.settings,
            began: now,
            sequence: bucket.sequence,
            versions: bucket.versions,
            next_due: None,
            position: None,
        });
        Walk { job, bucket, rules, now, state, tally: Tally::default(), replicated: None }
    }

    pub(super) async fn take_turn(mut self) -> Result<Turn, Interrupted> {
        let ended = self.go_on().await;
        let Tally { removed, expired, aborted, has_postponed } = self.tally;
        metrics::counter!(LIFECYCLE_REMOVED).increment(removed as u64);
        metrics::counter!(LIFECYCLE_EXPIRED).increment(expired as u64);
        metrics::counter!(LIFECYCLE_ABORTED).increment(aborted as u64);
        if has_postponed {
            let bucket = &self.bucket.name;
            tracing::warn!(%bucket, "the disk is too full to expire objects; add space before the next try at midnight");
        }
        if removed + expired + aborted > 0 {
            let bucket = &self.bucket.name;
            tracing::info!(%bucket, removed, expired, aborted, "applied a bucket's lifecycle rules");
        }
        match ended {
            Ok(turn) => Ok(turn),
            Err(Ended::Gone) => Ok(Turn::Finished),
            Err(Ended::Reconfigured) => Ok(Turn::Unfinished),
            Err(Ended::Interrupted(error)) => Err(error),
        }
    }

    async fn go_on(&mut self) -> Result<Turn, Ended> {
        if self.state.position.is_none() {
            self.see_uploads().await?;
        }
        if self.job.proposer.level(self.job.group) >= FormatLevel::Five {
            let destinations = self.ask(GetReplication { bucket: self.bucket.bucket }).await?;
            self.replicated =
                destinations.iter().filter_map(|destination| Some(destination.position?.sequence)).min();
        }
        for _ in 0..self.job.steps.pages_per_turn {
            if !self.job.proposer.leads(self.job.group) {
                return Ok(Turn::Finished);
            }
            self.state.position = self.see_page().await?;
            if self.state.position.is_none() {
                self.save().await?;
                return Ok(Turn::Finished);
            }
        }
        self.save().await?;
        Ok(Turn::Unfinished)
    }

    async fn save(&self) -> Result<(), Ended> {
        let save = PutLifecycleWalk { bucket: self.bucket.bucket, walk: self.state.clone() };
        match self.propose(save.into()).await? {
            Ok(_) => Ok(()),
            Err(Refusal::NoSuchBucket) => Err(Ended::Gone),
            Err(refusal) => Err(Interrupted::Refused(refusal).into()),
        }
    }

    async fn ask<Q: TypedQuery>(&self, query: Q) -> Result<Q::Answer, Ended> {
        Ok(self.job.proposer.ask(self.job.group, query).await.map_err(Interrupted::from)?)
    }

    async fn propose(&self, command: CommandBody) -> Result<Outcome, Ended> {
        Ok(self.job.proposer.propose(self.job.group, command).await.map_err(Interrupted::from)?)
    }

    fn judge(&self) -> Judge<'a> {
        let is_suspended = self.bucket.versioning == VersioningState::Suspended;
        Judge {
            is_suspended,
            rules: self.rules,
            calendar: self.job.calendar,
            now: self.now,
            replicated: self.replicated,
        }
    }

    /// Notes that something is due then.
    fn look_at(&mut self, at: Timestamp) {
        self.state.next_due = self.state.next_due.into_iter().chain([at]).min();
    }

    /// Aborts uploads that are due.
    async fn see_uploads(&mut self) -> Result<(), Ended> {
        let mut after = None;
        loop {
            let bucket = self.bucket.bucket;
            let query =
                ListUploads { bucket, filter: KeyFilter::default(), after, limit: self.job.steps.page };
            let UploadsPage { entries, next, .. } = self.ask(query).await?.ok_or(Ended::Gone)?;
            for UploadEntry { key, upload, record } in entries {
                let due = self.rules.upload_due(key.as_str(), record.initiated, self.job.calendar);
                match due.map(|due| due.at) {
                    None => {}
                    Some(at) if at > self.now => self.look_at(at),
                    Some(_) => {
                        let abort = AbortUpload { target: Target { bucket, key }, upload };
                        self.tally.aborted += self.act(abort.into(), Vec::new()).await?;
                    }
                }
            }
            let Some(next) = next else { return Ok(()) };
            after = Some(next);
        }
    }

    /// Sees to the next keys, and returns the last of them if there are more.
    async fn see_page(&mut self) -> Result<Option<String>, Ended> {
        let after = self.state.position.clone().map(|key| VersionMarker { key, version: None });
        let VersionsPage { entries, next, .. } = self.page(after).await?;
        let mut keys: Vec<&[VersionEntry]> = entries.chunk_by(|one, other| one.key == other.key).collect();
        // The last key may have more versions than are shown. Then it comes first on the next page, unless that is as long.
        let cut = if next.is_some() { keys.pop() } else { None };
        let Some(last) = keys.last().and_then(|versions| versions.first()) else {
            let Some(versions) = cut else { return Ok(None) };
            return self.see_long_key(&versions[0].key).await.map(Some);
        };
        let mut plan = Plan::default();
        for versions in &keys {
            let below = if versions.len() > 1 { Below::Versions } else { Below::Nothing };
            self.judge().plan(&mut plan, &self.tagged(versions).await?, &mut Above::default(), below);
        }
        self.carry_out(plan).await?;
        Ok(next.map(|_| last.key.as_str().to_owned()))
    }

    /// Sees to a key that has more versions than a page. It is read twice: first to find out what is above the versions of each
    /// page, then from its oldest page on, so that no version loses the one that replaced it before it goes itself.
    async fn see_long_key(&mut self, key: &ObjectKey) -> Result<String, Ended> {
        let mut pages: Vec<(Option<Sequence>, Above)> = Vec::new();
        let (mut after, mut above) = (None, Above::default());
        loop {
            pages.push((after, above.clone()));
            let versions = self.page_of(key, after).await?;
            for entry in &versions {
                above.pass(entry, Below::Versions);
            }
            after = match versions.last() {
                Some(last) if versions.len() == self.job.steps.page => Some(last.sequence),
                _ => break,
            };
        }
        while let Some((after, mut above)) = pages.pop() {
            let versions = self.page_of(key, after).await?;
            let mut plan = Plan::default();
            self.judge().plan(&mut plan, &self.tagged(&versions).await?, &mut above, Below::Versions);
            self.carry_out(plan).await?;
        }
        Ok(key.as_str().to_owned())
    }

    /// Versions of a key that are older than a place.
    async fn page_of(&self, key: &ObjectKey, after: Option<Sequence>) -> Result<Vec<VersionEntry>, Ended> {
        let older_than = after.unwrap_or(Sequence(esker_types::version::SEQUENCE_MAX));
        let version = Some(VersionId::Id(VersionUuid::new(older_than, 0)));
        let marker = VersionMarker { key: key.as_str().to_owned(), version };
        let mut entries = self.page(Some(marker)).await?.entries;
        entries.retain(|entry| entry.key == *key);
        Ok(entries)
    }

    async fn page(&self, after: Option<VersionMarker>) -> Result<VersionsPage, Ended> {
        let (bucket, filter) = (self.bucket.bucket, KeyFilter::default());
        let query = ListVersions { bucket, filter, after, limit: self.job.steps.page };
        let page = self.ask(query).await?.ok_or(Ended::Gone)?;
        metrics::counter!(LIFECYCLE_SEEN).increment(page.entries.len() as u64);
        Ok(page)
    }

    /// The versions with their tags, if the rules ask for any.
    async fn tagged<'v>(&self, versions: &'v [VersionEntry]) -> Result<Vec<Tagged<'v>>, Ended> {
        let mut tagged = Vec::with_capacity(versions.len());
        for some in versions.chunks(TAGS_AT_ONCE) {
            let tags = try_join_all(some.iter().map(|entry| self.tags_of(entry))).await?;
            tagged.extend(some.iter().zip(tags).map(|(entry, tags)| Tagged { entry, tags }));
        }
        Ok(tagged)
    }

    async fn tags_of(&self, entry: &VersionEntry) -> Result<Vec<(String, String)>, Ended> {
        let has_tags = entry.record.object().is_some_and(|object| object.tags > 0);
        if !has_tags || !self.rules.asks_for_tags(entry.key.as_str()) {
            return Ok(Vec::new());
        }
        let (bucket, key, version) = (self.bucket.bucket, entry.key.clone(), Some(entry.record.id.clone()));
        let answer = self.ask(GetVersion { bucket, key, version, detail: Detail::Attachments }).await?;
        Ok(answer.map(|version| version.tags).unwrap_or_default())
    }

    async fn carry_out(&mut self, plan: Plan) -> Result<(), Ended> {
        if let Some(at) = plan.next_due {
            self.look_at(at);
        }
        let commands = plan.commands(self.bucket.bucket, || self.job.proposer.entropy());
        for (command, unchanged) in commands {
            let expires = matches!(command, CommandBody::Version(VersionCommand::ExpireObjects(_)));
            let adds_markers = expires && self.bucket.versioning != VersioningState::Unversioned;
            let done = match self.act(command, unchanged).await {
                // A disk without room for delete markers still takes the removals on later pages, which free space.
                Err(Ended::Interrupted(Interrupted::Metadata(MetadataError::Full))) if adds_markers => {
                    self.look_at(self.job.calendar.next_midnight(self.now));
                    self.tally.has_postponed = true;
                    0
                }
                done => done?,
            };
            match expires {
                true => self.tally.expired += done,
                false => self.tally.removed += done,
            }
        }
        Ok(())
    }

    /// Proposes a command as long as the rules and these versions are the same, and returns how much it did. What the group leaves
    /// alone is looked at again after midnight.
    async fn act(&mut self, command: CommandBody, unchanged: Vec<SeenVersion>) -> Result<usize, Ended> {
        let (bucket, settings) = (self.bucket.bucket, self.state.settings);
        let command =
            command.with(Guard::AsConfigured { bucket, settings }).with(Guard::IfUnchanged(unchanged));
        match self.propose(command).await? {
            Ok(Done::Batch { outcomes }) => {
                if outcomes.iter().any(Result::is_err) {
                    self.look_at(self.job.calendar.next_midnight(self.now));
                }
                Ok(outcomes.iter().filter(|outcome| outcome.is_ok()).count())
            }
            Ok(_) => Ok(1),
            Err(Refusal::VersionMoved) => {
                self.look_at(self.job.calendar.next_midnight(self.now));
                Ok(0)
            }
            // It was completed or aborted meanwhile.
            Err(Refusal::NoSuchUpload) => Ok(0),
            Err(Refusal::PreconditionFailed) => Err(Ended::Reconfigured),
            Err(Refusal::NoSuchBucket) => Err(Ended::Gone),
            Err(refusal) => Err(Interrupted::Refused(refusal).into()),
        }
    }
}
