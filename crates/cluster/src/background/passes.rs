//! Passes over this node's replicas that are large enough for coding, and the pauses between them.
//!
//! Blobs are listed in the order in which their uploads began. A pass starts at the oldest one that the pass before left
//! unsettled, so an idle store is not listed at all, however many small blobs it has. Only a start, a change of the
//! settings and the daily audit interval bring a pass over everything.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::view::ClusterView;
use crate::wake_up::WakeUp;
use esker_index::records::{ErasureRecord, StripeRecord};
use esker_rpc::{BlobInfo, STAT_MAX};
use esker_types::{BlobId, Code, DataId, GroupId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Every pass covers uploads that began this recently, since their blobs may still be arriving.
const RECENT_MILLIS: u64 = 15 * 60 * 1000;
/// A pause is at least so many times as long as the search before it: while there is work, and after a while without.
const PAUSE_PER_SEARCH: (u32, u32) = (4, 100);

/// Where the next pass of a task starts, as the time of a data id.
#[derive(Debug, Default)]
pub(super) struct Bookmark(AtomicU64);

impl Bookmark {
    /// Makes the next pass cover this blob.
    pub(super) fn revisit(&self, blob: BlobId) {
        self.rewind(blob.data.millis());
    }

    fn rewind(&self, millis: u64) {
        self.0.fetch_min(millis, Ordering::Relaxed);
    }
}

/// A position in the list of this node's blobs.
#[derive(Debug)]
pub(super) struct Cursor {
    /// None at the end.
    after: Option<BlobId>,
    /// The time spent on listing blobs and looking up their rows.
    searched: Duration,
}

impl Cursor {
    /// Before the uploads that began at this time.
    pub(super) fn at(millis: u64) -> Cursor {
        let data = DataId::from_bytes((u128::from(millis) << 80).to_be_bytes());
        Cursor { after: Some(BlobId { data, chunk: 0 }), searched: Duration::ZERO }
    }
}

/// Some replicas, in order.
#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) coded: Vec<(BlobInfo, StripeRecord)>,
    pub(super) uncoded: Vec<BlobInfo>,
}

impl TaskContext {
    /// The next replicas that are large enough for coding, of which there may be none in a page.
    pub(super) async fn next_page(&self, cursor: &mut Cursor) -> Result<Option<Page>, Interrupted> {
        let Some(after) = cursor.after else { return Ok(None) };
        let begin = Instant::now();
        let mut listed = self.local.list(None, Some(after), STAT_MAX).await?;
        listed.blobs.retain(|BlobInfo { blob, length }| {
            *length >= Code::BLOB_BYTES_MIN
                && !blob.data.is_shard()
                && blob.data.group() == GroupId::DIRECTORY
        });
        let blobs: Vec<BlobId> = listed.blobs.iter().map(|info| info.blob).collect();
        let rows = self.rows.coded(&blobs).await?;
        let mut page = Page::default();
        for (info, row) in listed.blobs.into_iter().zip(rows) {
            match row {
                Some(row) => page.coded.push((info, row)),
                None => page.uncoded.push(info),
            }
        }
        cursor.after = listed.next;
        cursor.searched += begin.elapsed();
        Ok(Some(page))
    }

    /// Whether any node has less than 10 % of its space left (erasure 22). Other nodes code most of its replicas.
    pub(super) fn is_space_low(&self) -> bool {
        let mut usages =
            self.liveness.all().into_iter().filter(|(_, it)| !it.is_silent()).filter_map(|(_, it)| it.usage);
        usages.any(|usage| usage.free_bytes < usage.capacity_bytes / 10)
    }
}

/// One pass.
pub(super) struct Pass {
    pub(super) view: Arc<ClusterView>,
    pub(super) cursor: Cursor,
    from: u64,
}

impl Pass {
    /// Whether it covers all blobs.
    pub(super) fn is_complete(&self) -> bool {
        self.from == 0
    }

    /// Whether the settings are still those that the pass began with.
    pub(super) fn is_current(&self, view: &ClusterView) -> bool {
        settings_of(view) == settings_of(&self.view)
    }
}

/// What a pass achieved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Some,
    None,
}

/// Schedules the passes of one task.
pub(super) struct Passes<'a> {
    context: &'a TaskContext,
    bookmark: &'a Bookmark,
    wake_up: WakeUp,
    /// The settings under which the last pass over everything began, and when.
    complete: Option<((ErasureRecord, Option<Code>), Instant)>,
    /// Consecutive passes without progress.
    fruitless: u32,
}

impl<'a> Passes<'a> {
    pub(super) fn new(context: &'a TaskContext, bookmark: &'a Bookmark) -> Passes<'a> {
        Passes { context, bookmark, wake_up: WakeUp::new(&context.views), complete: None, fruitless: 0 }
    }

    /// Waits for as long as coding was never on. A lost node does nothing either: it keeps everything.
    pub(super) async fn begin(&mut self) -> Pass {
        let view = loop {
            let applies =
                |view: &Arc<ClusterView>| view.erasure().ever_on && view.present(self.context.node).is_some();
            match self.wake_up.view().filter(applies) {
                Some(view) => break view,
                None => self.wake_up.changed().await,
            }
        };
        let recent = self.context.proposer.now().millis().saturating_sub(RECENT_MILLIS);
        let mut from = self.bookmark.0.swap(recent, Ordering::Relaxed);
        let interval = self.context.settings.audit_interval;
        if self
            .complete
            .is_none_or(|(settings, at)| settings != settings_of(&view) || at.elapsed() >= interval)
        {
            (self.complete, self.fruitless) = (Some((settings_of(&view), Instant::now())), 0);
            from = 0;
        }
        Pass { view, cursor: Cursor::at(from), from }
    }

    /// Waits until the next pass is due. A change of the settings ends the pause, and so does space that becomes low.
    pub(super) async fn end(&mut self, pass: Pass, outcome: Result<Progress, Interrupted>) {
        let (context, erasure) = (self.context, pass.view.erasure().settings);
        let (settings, was_low) = (&context.settings, context.is_space_low());
        self.fruitless =
            if matches!(outcome, Ok(Progress::Some)) { 0 } else { self.fruitless.saturating_add(1) };
        let longest = match outcome {
            Ok(_) => {
                let report = context.report().await;
                let is_urgent = was_low || report.is_ok_and(|report| report.finished_run_at < erasure.run_at);
                let due_within = if is_urgent { Duration::ZERO } else { erasure.after };
                due_within.max(settings.repair_interval).min(settings.repair_retry)
            }
            Err(error) => {
                tracing::warn!(%error, "erasure coding was interrupted; trying again");
                self.bookmark.rewind(pass.from);
                settings.repair_retry
            }
        };
        let until = Instant::now() + pause(self.fruitless, settings.retry, longest, pass.cursor.searched);
        while Instant::now() < until
            && self.wake_up.view().is_some_and(|view| pass.is_current(&view))
            && (was_low || !context.is_space_low())
        {
            self.wake_up
                .changed_within(until.duration_since(Instant::now()).min(settings.ping_interval))
                .await;
        }
    }
}

fn settings_of(view: &ClusterView) -> (ErasureRecord, Option<Code>) {
    (view.erasure(), view.code())
}

/// Doubles with each fruitless pass, and keeps searching to a small part of the time.
fn pause(fruitless: u32, shortest: Duration, longest: Duration, searched: Duration) -> Duration {
    let (backoff, (busy, idle)) = (1 << fruitless.min(16), PAUSE_PER_SEARCH);
    (shortest * backoff).min(longest).max(searched * idle.min(busy * backoff))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_starts_just_before_the_uploads_of_its_time() {
        let blob =
            |millis, entropy| BlobId { data: DataId::new(millis, GroupId::DIRECTORY, entropy), chunk: 0 };
        let after = Cursor::at(1_767_323_045_678).after.unwrap();
        assert!(blob(1_767_323_045_677, u64::MAX) < after && after < blob(1_767_323_045_678, 0));
    }

    #[test]
    fn a_long_search_without_work_takes_a_hundredth_of_the_time() {
        let seconds = |searched| {
            let [shortest, longest, searched] = [1, 30, searched].map(Duration::from_secs);
            [0, 1, 4, 5, u32::MAX].map(|fruitless| pause(fruitless, shortest, longest, searched).as_secs())
        };
        assert_eq!(seconds(0), [1, 2, 16, 30, 30]);
        assert_eq!(seconds(10), [40, 80, 640, 1000, 1000]);
    }
}
