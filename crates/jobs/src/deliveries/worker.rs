//! One node's work on a delivery that it has claimed: it reads changes, sends their messages, and reports what was confirmed.

use super::courier::{Courier, Recipient as _};
use super::window::{Batch, Progress, Subject, Window};
use super::{Deliveries, DeliveryId};
use crate::job::shorten;
use crate::job::{Step, StepError};
use crate::telemetry::{DELIVERY_EVENTS_TOTAL, DELIVERY_FAILURES_TOTAL, DELIVERY_GAPS_TOTAL};
use esker_index::command::{DeliveryChange, DeliveryReport};
use esker_index::outcome::Done;
use esker_index::query::{DeliveryPage, ReadDelivery};
use esker_index::records::{DeliveryRecord, Position};
use esker_s3::{ErrorCode, S3Error};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

/// How many changes are read at once. The next page is read while the window has fewer messages than this.
const PAGE_CHANGES: u32 = 500;
/// A window with this many messages takes no further change. Overlapping rules can make many messages of one.
const WINDOW_MAX: usize = 1_000;
/// A scan adds a page while the window has fewer messages than this, which leaves room for changes.
const SCAN_BELOW: usize = 250;
/// The least time between two reads at the feed's end, so that a busy bucket is read in pages.
const READ_INTERVAL: Duration = Duration::from_millis(5);
/// How often progress is committed. That is also the heartbeat; a delivery with nothing to send needs none.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a node keeps an idle delivery, so that a commit can wake it. Afterwards the runner's polling finds it.
const LINGER: Duration = Duration::from_secs(300);

/// A claimed delivery.
pub(crate) struct Worker<C: Courier> {
    id: DeliveryId,
    /// The revisions after this node's claim, and after its last report.
    claimed: u64,
    revision: u64,
    window: Window<C::Item>,
    courier: C,
    /// What the index knows of the window's progress.
    reported: Progress,
    /// The last change that was put into the window.
    read: Position,
    read_at: Instant,
    tasks: JoinSet<Finished<C::Item>>,
    is_reading: bool,
    in_flight: usize,
    /// Starts at 1 and grows with each confirmation. A target that is down then gets one message for each attempt, and an event
    /// that it always refuses causes no duplicates of later ones.
    in_flight_max: usize,
    /// The target, and when it was looked up.
    destination: Option<(C::Recipient, Instant)>,
    /// Why the first message failed. The attempt ends when those before it are settled.
    failure: Option<String>,
    active_at: Instant,
    /// Counts this node's workers.
    slot: Arc<()>,
}

enum Finished<I> {
    Read(Result<Option<Box<DeliveryPage>>, S3Error>),
    Sent(Batch<I>, &'static str, Result<(), String>),
}

impl<C: Courier> Worker<C> {
    pub(super) async fn claim(
        all: &Deliveries,
        id: &DeliveryId,
        revision: u64,
        courier: C,
    ) -> Result<Self, StepError> {
        if all.change(id, DeliveryChange::Claim(revision)).await? == Done::Gap {
            metrics::counter!(DELIVERY_GAPS_TOTAL).increment(1);
            tracing::warn!(job = %id, "a delivery has expired, and has missed events");
        }
        let query =
            ReadDelivery { bucket: id.bucket, target: id.target.clone(), after: None, max: 0, waits: false };
        let page = all.objects.metadata.ask(id.group, query).await?.ok_or(StepError::Superseded)?;
        let (window, claimed) = (Window::new(page.page.next), revision.wrapping_add(1));
        let mut worker = Worker {
            id: id.clone(),
            claimed,
            revision: claimed,
            reported: window.progress(),
            window,
            courier,
            read: page.page.next,
            read_at: Instant::now(),
            tasks: JoinSet::new(),
            is_reading: false,
            in_flight: 0,
            in_flight_max: 1,
            destination: None,
            failure: None,
            active_at: Instant::now(),
            slot: Arc::clone(&all.slots),
        };
        worker.accept(all, &page)?;
        Ok(worker)
    }

    /// Works until the next report that shows progress, or that has nothing to wait for.
    pub(super) async fn step(&mut self, all: &Deliveries) -> Result<Step, StepError> {
        loop {
            self.work(all, Instant::now() + REPORT_INTERVAL).await?;
            // A target that was removed during the last sends has failed no message, and nothing would clear the error.
            self.failure.take_if(|_| self.window.is_empty());
            if let Some(error) = self.failure.take_if(|_| self.in_flight == 0) {
                self.report(all, Some(error.clone()), false).await?;
                return Err(StepError::Transient(error));
            }
            let has_advanced = self.window.progress() != self.reported;
            if !has_advanced && self.window.is_empty() {
                let is_crowded = Arc::strong_count(&self.slot) > super::CONCURRENCY / 2;
                if !is_crowded && self.active_at.elapsed() < LINGER {
                    return Ok(Step::More { commands: 0 });
                }
                self.report(all, None, true).await?;
                return Ok(Step::Finished);
            }
            self.report(all, None, false).await?;
            self.active_at = Instant::now();
            if has_advanced && self.failure.is_none() {
                return Ok(Step::More { commands: 1 });
            }
        }
    }

    /// Reads and sends until this time, or until a failure has left nothing in flight.
    async fn work(&mut self, all: &Deliveries, until: Instant) -> Result<(), StepError> {
        loop {
            let mut has_scanned = false;
            if self.failure.is_none() {
                self.begin_read(all);
                has_scanned = self.scan(all).await?;
            }
            self.begin_sends(all).await?;
            if Instant::now() >= until || (self.failure.is_some() && self.in_flight == 0) {
                break;
            }
            let finished = match has_scanned {
                true => self.tasks.try_join_next(),
                false => timeout_at(until, self.tasks.join_next()).await.ok().flatten(),
            };
            let Some(finished) = finished else { if has_scanned { continue } else { break } };
            match finished.map_err(|panic| StepError::Transient(panic.to_string()))? {
                Finished::Read(page) => {
                    self.is_reading = false;
                    self.accept(all, &*page?.ok_or(StepError::Superseded)?)?;
                }
                Finished::Sent(batch, kind, result) => {
                    self.in_flight -= 1;
                    match result {
                        Err(error) if !batch.is_optional => {
                            if self.window.fail(&batch) {
                                self.failure = None;
                                self.courier.note_failure(&batch.messages[0]);
                            }
                            self.fail(kind, error);
                        }
                        _ => {
                            metrics::counter!(DELIVERY_EVENTS_TOTAL, "kind" => kind).increment(batch.events);
                            self.in_flight_max += usize::from(!batch.is_optional);
                            self.window.confirm(&batch);
                        }
                    }
                }
            }
        }
        Ok(())
    }

    fn begin_read(&mut self, all: &Deliveries) {
        if self.is_reading || self.window.len() >= PAGE_CHANGES as usize {
            return;
        }
        let DeliveryId { group, bucket, target, .. } = self.id.clone();
        let query = ReadDelivery { bucket, target, after: Some(self.read), max: PAGE_CHANGES, waits: true };
        let (metadata, at) = (Arc::clone(&all.objects.metadata), self.read_at);
        self.tasks.spawn(async move {
            sleep_until(at).await;
            Finished::Read(metadata.ask(group, query).await.map(|page| page.map(Box::new)))
        });
        (self.is_reading, self.read_at) = (true, at.max(Instant::now()) + READ_INTERVAL);
    }

    /// Puts a page of the courier's scan into the window, if there is one and it has room.
    async fn scan(&mut self, all: &Deliveries) -> Result<bool, StepError> {
        if self.window.len() >= SCAN_BELOW {
            return Ok(false);
        }
        let Some(items) = self.courier.scan(&all.objects, self.read.sequence).await? else {
            return Ok(false);
        };
        for item in items {
            item.into_iter().for_each(|item| self.window.push(Subject::Change, item));
            self.window.pass_step();
        }
        Ok(true)
    }

    /// Puts a page's notices and changes into the window.
    fn accept(&mut self, all: &Deliveries, page: &DeliveryPage) -> Result<(), StepError> {
        // The page may be older than this node's last report.
        if page.record.revision.wrapping_sub(self.claimed) > self.revision.wrapping_sub(self.claimed) {
            return Err(StepError::Superseded);
        }
        if page.record.revision == self.revision {
            self.courier.observe(&page.record);
        }
        self.courier.notices(page).into_iter().for_each(|(subject, item)| self.window.push(subject, item));
        for (sequence, change) in &page.page.changes {
            if self.window.len() >= WINDOW_MAX {
                break;
            }
            self.read = Position { sequence: *sequence, mark: change.mark };
            for message in self.courier.items(&all.objects, page, self.read, change)? {
                self.window.push(Subject::Change, message);
            }
            self.window.pass(self.read);
        }
        if !page.page.is_end {
            self.read_at = Instant::now();
        }
        Ok(())
    }

    async fn begin_sends(&mut self, all: &Deliveries) -> Result<(), StepError> {
        if self.window.is_empty() {
            return Ok(());
        }
        // Looked up again each second, so that removing or replacing a target takes effect.
        if self.destination.as_ref().is_none_or(|(_, at)| at.elapsed() >= REPORT_INTERVAL) {
            match self.courier.recipient(all).await {
                Ok(found) => self.destination = Some((found, Instant::now())),
                Err(error) if error.code == ErrorCode::ServiceUnavailable => return Err(error.into()),
                Err(error) => {
                    self.destination = None;
                    self.fail("missing", error.message.into_owned());
                }
            }
        }
        let Some((destination, _)) = &self.destination else { return Ok(()) };
        let (batch_max, in_flight_max) = destination.limits();
        self.in_flight_max = self.in_flight_max.min(in_flight_max);
        while self.in_flight < self.in_flight_max
            && let Some(batch) = self.window.take(batch_max)
        {
            let destination = destination.clone();
            self.tasks.spawn(async move {
                let result = destination.send(&batch.messages).await;
                Finished::Sent(batch, destination.kind(), result)
            });
            self.in_flight += 1;
        }
        Ok(())
    }

    fn fail(&mut self, kind: &'static str, mut error: String) {
        metrics::counter!(DELIVERY_FAILURES_TOTAL, "kind" => kind).increment(1);
        shorten(&mut error, DeliveryRecord::ERROR_BYTES_MAX);
        self.failure.get_or_insert(error);
    }

    async fn report(
        &mut self,
        all: &Deliveries,
        error: Option<String>,
        releases: bool,
    ) -> Result<(), StepError> {
        let progress @ Progress { position, events, steps, test, gap } = self.window.progress();
        let (revision, delivered) = (self.revision, events - self.reported.events);
        let report = DeliveryReport { revision, position, delivered, test, gap, error, releases };
        all.change(&self.id, self.courier.report(report, steps - self.reported.steps)).await?;
        (self.revision, self.reported) = (revision.wrapping_add(1), progress);
        Ok(())
    }
}
