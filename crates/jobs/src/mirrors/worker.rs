//! One node's work on one mirror: a step takes a page from the source, and commits it in order (changes 17, 19).

use super::intake::{self, Intake};
use super::{Mirrors, dated_ahead, link_of};
use crate::job::{StepError, shorten};
use esker_index::command::{AdvanceMirror, ChangeReader, MirrorStep, ReaderChange};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{CopyPage, MirrorChanges, MirrorStatus, SourceHead};
use esker_index::records::{
    CopiedItem, CopyCursor, CopyNext, MirrorLink, MirrorStage, MirroredChange, MirroredVersion, Position,
    TargetRecord,
};
use esker_objects::fill::Filler;
use esker_objects::metadata::unexpected;
use esker_objects::mirror::READER_OWNER;
use esker_objects::mirror::exchange::{DataKey, DataKeys, Question};
use esker_objects::refusal::{refused, s3_error};
use esker_objects::route::Route;
use esker_s3::printable::printable;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ObjectKey, Sequence, Timestamp};
use futures::future::OptionFuture;
use futures::{StreamExt as _, stream};
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

/// How often a long step shows that its worker is alive. An idle step is shorter, and commits anyway.
const RENEWAL: Duration = Duration::from_secs(3);
/// How often a copy that waits for its turn tells the source that it is alive.
const WAITING_REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// After so many pages of a copy, other mirrors get their turn.
const PAGES_PER_STEP: usize = 8;
/// How many items are prepared at a time.
const WINDOW: usize = 32;
/// A command ends with the item that brings it to this weight.
const COMMAND_BYTES: usize = 256 << 10;
/// How long a page's horizon counts. A time that was set back since was over 2 hours ahead, and must still be over 1 hour ahead
/// for [`MirrorStep::credible_at`] to notice.
const HORIZON_LIFETIME: Duration = Duration::from_mins(10);

/// A mirror that this node has claimed.
pub(crate) struct Worker {
    all: Mirrors,
    route: Route,
    claim: u64,
    /// With the target that it was opened for; none before the first step.
    intake: Option<(Intake, Option<TargetRecord>)>,
    has_finished_page: bool,
    has_released_successor: bool,
}

/// An item of a copy, or a change.
trait Item: Clone + Send + Sync {
    /// The version that it is about.
    fn subject(&self) -> Option<(&ObjectKey, Sequence)>;
    /// The version that it adds.
    fn added(&mut self) -> Option<&mut MirroredVersion>;

    /// Its date, if it is a change.
    fn date(&self) -> Option<Timestamp> {
        None
    }

    /// Most items of a command that has it.
    fn batch_max(&self) -> usize {
        AdvanceMirror::CHANGES_PROPOSED_MAX
    }
}

impl Item for CopiedItem {
    fn subject(&self) -> Option<(&ObjectKey, Sequence)> {
        if let CopiedItem::Version(key, sequence, _) = self { Some((key, *sequence)) } else { None }
    }

    fn added(&mut self) -> Option<&mut MirroredVersion> {
        if let CopiedItem::Version(_, _, version) = self { Some(version) } else { None }
    }

    fn batch_max(&self) -> usize {
        if self.subject().is_some() { AdvanceMirror::VERSIONS_MAX } else { AdvanceMirror::ITEMS_MAX }
    }
}

impl Item for MirroredChange {
    fn subject(&self) -> Option<(&ObjectKey, Sequence)> {
        self.record.version().map(|version| (&version.key, version.sequence))
    }

    fn added(&mut self) -> Option<&mut MirroredVersion> {
        self.version.as_mut()
    }

    fn date(&self) -> Option<Timestamp> {
        Some(self.record.date)
    }
}

impl Worker {
    pub(super) fn new(all: Mirrors, route: Route, claim: u64) -> Worker {
        Worker { all, route, claim, intake: None, has_finished_page: false, has_released_successor: false }
    }

    /// Whatever fails is retried: a source may come back, a lock end, and an operator add a key.
    pub(super) async fn step(&mut self) -> Result<(), StepError> {
        let log = Log { all: self.all.clone(), route: self.route, claim: self.claim };
        let error = tokio::select! {
            biased;
            taken = Box::pin(self.take_page(&log)) => match taken {
                Ok(()) => return Ok(()),
                Err(error) => error,
            },
            Err(error) = log.keep_renewing() => error,
        };
        let mut reason = printable(&error.message).into_owned();
        shorten(&mut reason, MirrorLink::ERROR_BYTES_MAX);
        match log.commit(MirrorStep::Fail(reason.clone())).await {
            Err(error) if matches!(error.code, ErrorCode::OperationAborted | ErrorCode::NoSuchBucket) => {
                Err(StepError::Superseded)
            }
            // Only with its claim intact: a source also refuses the old position of a worker that was superseded.
            Ok(_) if self.intake.as_ref().is_some_and(|(intake, _)| intake.remote.is_dead_end()) => {
                // The next attempt repeats this.
                let _ = self.release_staged().await;
                Err(StepError::Transient(reason))
            }
            _ => Err(StepError::Transient(reason)),
        }
    }

    /// Gives up the data of versions that will never be committed.
    async fn release_staged(&self) -> Result<(), S3Error> {
        let status = self.all.status(self.route).await?;
        intake::filler(&self.all.objects, &status.name, self.route).abort_uploads().await
    }

    async fn take_page(&mut self, log: &Log) -> Result<(), S3Error> {
        let status = self.all.status(self.route).await?;
        let link = link_of(&status)?;
        let target = self.all.objects.target(&link.source.target).await?;
        self.intake.take_if(|(_, opened)| *opened != target);
        let (intake, _) = match &mut self.intake {
            Some(intake) => &*intake,
            none => &*none.insert((Intake::new(self.all.remote(&link.source).await?, link.rate), target)),
        };
        let page = Page { log, intake, filler: intake::filler(&self.all.objects, &status.name, self.route) };
        let before = Position { sequence: status.sequence, mark: link.mark };
        let (position, settings_count) = match &link.stage {
            MirrorStage::Copying(cursor) => {
                let mut turn = pin!(self.all.copies.acquire());
                // Other copies may take days, during which the reader must not expire.
                let _room = loop {
                    match timeout(WAITING_REPORT_INTERVAL, &mut turn).await {
                        Ok(room) => break room,
                        Err(_) => intake.report(&self.all, self.route).await?,
                    }
                };
                page.copy(before, cursor).await?;
                (before, link.source_settings)
            }
            MirrorStage::CatchingUp(_) | MirrorStage::Open => page.replay(before).await?,
        };
        if settings_count.is_none() || settings_count != link.source_settings {
            let head: Box<SourceHead> = intake.remote.ask(Question::Head).await?;
            self.all.announce_denies(self.route, &head.settings).await?;
            log.commit(MirrorStep::Settings(head.settings_count, head.settings)).await?;
        }
        if !self.has_finished_page {
            // What earlier workers staged is committed by now, or useless. So are the uploads of a demoted bucket's clients.
            page.filler.abort_uploads().await?;
            self.has_finished_page = true;
        }
        intake.report(&self.all, self.route).await?;
        if position != before && !self.has_released_successor {
            self.release_successor(&status).await;
            self.has_released_successor = true;
        }
        Ok(())
    }

    /// A successor that has made a change of its own is promoted. It removes its reader itself, unless it crashes first.
    async fn release_successor(&self, status: &MirrorStatus) {
        if let Some(name) = status.record.link.as_ref().and_then(|link| link.successor.clone()) {
            let (bucket, caller) = (self.route.bucket, READER_OWNER.to_owned());
            let remove =
                ChangeReader { bucket, name, caller, may_change_others: false, change: ReaderChange::Remove };
            let _ = self.all.propose(self.route, remove).await;
        }
    }
}

/// Commits the steps of one worker.
struct Log {
    all: Mirrors,
    route: Route,
    claim: u64,
}

impl Log {
    /// Returns the place of the item that was refused, and why.
    async fn commit(&self, step: MirrorStep) -> Result<Option<(usize, Refusal)>, S3Error> {
        // Judged by the time that also gives the command its deadline, which is refused if that time is set back meanwhile.
        let step = step.credible_at(self.all.objects.now());
        let command = AdvanceMirror { bucket: self.route.bucket, claim: self.claim, step };
        match self.all.propose(self.route, command).await.map_err(s3_error)? {
            Done::Batch { outcomes } => {
                Ok(outcomes.iter().enumerate().find_map(|(at, it)| Some((at, it.err()?))))
            }
            other => Err(unexpected(&other)),
        }
    }

    async fn keep_renewing(&self) -> Result<Infallible, S3Error> {
        loop {
            sleep(RENEWAL).await;
            self.commit(MirrorStep::Renew).await?;
        }
    }
}

/// One page on its way into the index.
struct Page<'a> {
    log: &'a Log,
    intake: &'a Intake,
    filler: Filler<'a>,
}

impl Page<'_> {
    /// Copies a few pages, and asks for each while it commits the one before.
    async fn copy(&self, at: Position, cursor: &CopyCursor) -> Result<(), S3Error> {
        let ask =
            |cursor: CopyCursor| self.intake.remote.ask::<(CopyPage, DataKeys)>(Question::Copy(at, cursor));
        let (mut fetched, mut left) = (Some(ask(cursor.clone()).await), PAGES_PER_STEP);
        while let Some((CopyPage { items, next, .. }, keys)) = fetched.transpose()? {
            left -= 1;
            let following = match &next {
                CopyNext::More(cursor) if left > 0 => Some(ask(cursor.clone())),
                _ => None,
            };
            let step = |items: &[CopiedItem], _, is_last: bool| MirrorStep::Copy {
                items: items.to_vec(),
                next: is_last.then(|| next.clone()),
            };
            let committed;
            (committed, fetched) =
                tokio::join!(self.commit(items, keys, step), OptionFuture::from(following));
            committed?;
        }
        Ok(())
    }

    /// Returns the mirror's new position, and how often the source's configuration was changed.
    async fn replay(&self, before: Position) -> Result<(Position, Option<u64>), S3Error> {
        let asked = Instant::now();
        let (page, keys): (MirrorChanges, _) = self.intake.remote.ask(Question::Changes(before)).await?;
        let MirrorChanges { changes, sequence: source_sequence, horizon, settings_count } = page;
        let marks: Vec<u64> =
            [before.mark].into_iter().chain(changes.iter().map(|it| it.record.mark)).collect();
        let position =
            |done: usize| Position { sequence: Sequence(before.sequence.0 + done as u64), mark: marks[done] };
        let step = |changes: &[MirroredChange], done, is_last: bool| MirrorStep::Replay {
            after: position(done),
            changes: changes.to_vec(),
            source_sequence,
            horizon: horizon.filter(|_| is_last).map(|horizon| unless_stale(horizon, asked)),
        };
        if changes
            .iter()
            .filter_map(|change| change.version.as_ref())
            .any(|version| !version.extents().is_empty())
        {
            // Fetching may take long, and operators must see the backlog meanwhile.
            self.log.commit(step(&[], 0, false)).await?;
        }
        self.commit(changes, keys, step).await?;
        Ok((position(marks.len() - 1), Some(settings_count)))
    }

    /// Fetches data for several items at a time, and commits those that are ready, in order. `step` is given some of them, how
    /// many came before, and whether they are the last.
    async fn commit<T: Item>(
        &self,
        mut items: Vec<T>,
        DataKeys(keys): DataKeys,
        step: impl Fn(&[T], usize, bool) -> MirrorStep + Sync,
    ) -> Result<(), S3Error> {
        let (mut keys, mut bytes) = (keys.into_iter(), 0);
        let mut key_of = |version: &mut MirroredVersion| {
            bytes += version.weight();
            version.record.envelope()?.ring_key().and_then(|_| keys.next())
        };
        let keys: Vec<Option<DataKey>> =
            items.iter_mut().map(|item| item.added().and_then(&mut key_of)).collect();
        self.intake.rate.pay(bytes as u64).await;
        let (items, keys) = (&items, &keys);
        // Fetches that waited for room here would keep their permits, which a fetch of the committer may need.
        let (sender, mut ready) = mpsc::channel(items.len().max(1));
        let fetching = async move {
            let prepare = |at: usize| self.prepare(items[at].clone(), keys[at].as_ref());
            let mut prepared = stream::iter(0..items.len()).map(prepare).buffered(WINDOW);
            // What is ready before a failure is still committed.
            while let Some(item) = prepared.next().await {
                let has_failed = item.is_err();
                if sender.send(item).await.is_err() || has_failed {
                    break;
                }
            }
            Ok(())
        };
        let committing = async move {
            let (mut done, mut batch) = (0, Vec::new());
            loop {
                let failure = fill(&mut batch, &mut ready).await.err();
                let is_last = failure.is_none() && done + batch.len() == items.len();
                while !batch.is_empty() || (is_last && items.is_empty()) {
                    let (applied, refusal) = match self.log.commit(step(&batch, done, is_last)).await? {
                        None if is_last => return Ok(()),
                        None => (batch.len(), None),
                        Some((at, refusal)) => (at, Some(refusal)),
                    };
                    done += batch.drain(..applied).count();
                    if applied > 0 {
                        self.intake.report(&self.log.all, self.log.route).await?;
                    }
                    if let Some(refusal) = refusal {
                        batch[0] = self
                            .without_sharing(
                                items[done].clone(),
                                keys[done].as_ref(),
                                (&mut batch[0], refusal),
                            )
                            .await?;
                    }
                }
                failure.map_or(Ok(()), Err)?;
            }
        };
        tokio::try_join!(fetching, committing).map(drop)
    }

    async fn prepare<T: Item>(&self, mut item: T, data_key: Option<&DataKey>) -> Result<T, S3Error> {
        let subject = item.subject().map(|(key, sequence)| (key.clone(), sequence));
        if let Some(((key, sequence), version)) = subject.zip(item.added()) {
            let prepared =
                self.intake.prepare(&self.log.all, self.filler, (&key, sequence), version.clone(), data_key);
            *version = Box::pin(prepared).await.map_err(|error| about(Some(&key), error))?;
        }
        Ok(item)
    }

    /// The item with data of its own, if it was refused because the mirror lacks the version that it should share.
    async fn without_sharing<T: Item>(
        &self,
        mut original: T,
        data_key: Option<&DataKey>,
        (sent, refusal): (&mut T, Refusal),
    ) -> Result<T, S3Error> {
        let was_shared = sent.added().is_some_and(|version| version.shares.is_some());
        match original.added().filter(|_| was_shared && refusal == Refusal::NoSuchVersion) {
            Some(version) => version.shares = None,
            None => return Err(about(sent.subject().map(|(key, _)| key), explain(refusal, sent.date()))),
        }
        self.prepare(original, data_key).await
    }
}

/// The horizon of a page that was requested at `asked`, or one that has no effect. Until the next page, the date of the last
/// change stands in for it, so a mirror whose pages are all slow still advances.
fn unless_stale(horizon: Timestamp, asked: Instant) -> Timestamp {
    if asked.elapsed() > HORIZON_LIFETIME { Timestamp(0) } else { horizon }
}

/// Waits for an item, unless none is left, and adds those that are ready and fit into one command.
async fn fill<T: Item>(
    batch: &mut Vec<T>,
    ready: &mut mpsc::Receiver<Result<T, S3Error>>,
) -> Result<(), S3Error> {
    let (mut next, mut bytes, mut most) = (ready.recv().await, 0, AdvanceMirror::ITEMS_MAX);
    while let Some(mut item) = next.transpose()? {
        most = most.min(item.batch_max());
        bytes += item.added().map_or(0, |version| version.weight());
        batch.push(item);
        next = if batch.len() < most && bytes < COMMAND_BYTES { ready.try_recv().ok() } else { None };
    }
    Ok(())
}

fn about(key: Option<&ObjectKey>, mut error: S3Error) -> S3Error {
    if let Some(key) = key {
        error.message = format!("object \"{key}\": {}", error.message).into();
    }
    error
}

/// Why the mirror did not apply something that its source has sent.
fn explain(refusal: Refusal, date: Option<Timestamp>) -> S3Error {
    let message = match refusal {
        Refusal::VersionLocked => {
            "The source has removed this version or weakened its lock, which still binds by this cluster's clock. The mirror \
             waits until the lock ends. If the clocks agree and `esker admin status` does not ask for --confirm-time, \
             the source can't be trusted."
                .to_owned()
        }
        Refusal::DateOutOfRange => dated_ahead("next", date),
        Refusal::NoSuchUpload => return refused(refusal),
        _ => format!("The source has sent something that does not fit the mirror ({refusal}). The mirror waits."),
    };
    S3Error::message(ErrorCode::InvalidBucketState, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    // changes 20
    #[tokio::test(start_paused = true)]
    async fn the_horizon_of_a_three_hour_jump_never_counts_however_long_its_page_takes() {
        let minute = |minute: u64| Timestamp::from_millis(minute * 60_000);
        let step = |horizon| MirrorStep::Replay {
            after: Position { sequence: Sequence(1), mark: 0 },
            changes: Vec::new(),
            source_sequence: Sequence(1),
            horizon: Some(horizon),
        };
        let asked = Instant::now();
        for age in 0..240 {
            let proposed = |horizon| step(unless_stale(horizon, asked)).credible_at(minute(1 + age));
            assert_eq!(proposed(minute(181)), step(Timestamp(0)), "after {age} minutes");
            assert_eq!(proposed(minute(1)) == step(minute(1)), age <= 10, "after {age} minutes");
            tokio::time::advance(Duration::from_mins(1)).await;
        }
    }
}
