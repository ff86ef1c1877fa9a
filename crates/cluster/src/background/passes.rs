//! Passes over this node's replicas that are large enough for coding, and the pauses between them.
//!
//! Blobs are listed in the order in which their uploads began. A pass covers what the pass before left unsettled, so an idle
//! store is not listed at all, however many small blobs it has. Only a start, a change of the settings and the daily audit
//! interval bring a pass over everything.

use super::task_context::TaskContext;
use crate::interrupted::Interrupted;
use crate::view::ClusterView;
use crate::wake_up::WakeUp;
use esker_env::Backoff;
use esker_index::records::{ErasureRecord, StripeRecord};
use esker_rpc::{BlobInfo, STAT_MAX};
use esker_types::{BlobId, Code, DataId};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Every pass covers uploads that began this recently, since their blobs may still be arriving.
const RECENT_MILLIS: u64 = 15 * 60 * 1000;
/// A pause is at least so many times as long as the search before it: while there is work, and after a while without.
const PAUSE_PER_SEARCH: (u32, u32) = (4, 100);

/// Most unsettled blobs that are remembered one by one.
pub(super) const SINGLES_MAX: usize = STAT_MAX;

/// What the next pass of a task covers.
#[derive(Debug, Default)]
pub(super) struct Bookmark(Mutex<Scope>);

/// Some single blobs, and all from a certain time on. So an old blob that never settles, such as a disputed one or an
/// orphan, does not make every pass list all that follows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Scope {
    singles: BTreeSet<BlobId>,
    /// The time of a data id.
    from: u64,
}

impl Bookmark {
    /// Makes the next pass cover this blob.
    pub(super) fn revisit(&self, blob: BlobId) {
        let mut scope = self.scope();
        if scope.singles.len() < SINGLES_MAX {
            scope.singles.insert(blob);
        } else if !scope.singles.contains(&blob) {
            scope.from = scope.from.min(blob.data.millis());
        }
    }

    /// Makes the next pass cover all that an interrupted one was to.
    fn restore(&self, Scope { singles, from }: Scope) {
        singles.into_iter().for_each(|blob| self.revisit(blob));
        let mut scope = self.scope();
        scope.from = scope.from.min(from);
    }

    /// Returns the scope of a pass, and starts collecting that of the next.
    fn take(&self, from: u64) -> Scope {
        std::mem::replace(&mut self.scope(), Scope { singles: BTreeSet::new(), from })
    }

    fn scope(&self) -> MutexGuard<'_, Scope> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Scope {
    /// Before its blobs whose uploads began at this time or later.
    fn cursor(&self, millis: u64) -> Cursor {
        let is_single = |blob: &BlobId| (millis..self.from).contains(&blob.data.millis());
        let data = DataId::from_bytes((u128::from(millis.max(self.from)) << 80).to_be_bytes());
        Cursor {
            singles: self.singles.iter().copied().filter(is_single).collect(),
            after: Some(BlobId { data, chunk: 0 }),
            searched: Duration::ZERO,
        }
    }
}

/// A position among the blobs of a pass.
#[derive(Debug)]
pub(super) struct Cursor {
    /// They make the first page.
    singles: Vec<BlobId>,
    /// None at the end.
    after: Option<BlobId>,
    /// The time spent on listing blobs and looking up their rows.
    pub(super) searched: Duration,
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
        let singles = std::mem::take(&mut cursor.singles);
        let mut listed: Vec<BlobInfo> = if singles.is_empty() {
            let page = self.local.list(None, Some(after), STAT_MAX).await?;
            cursor.after = page.next;
            page.blobs
        } else {
            let lengths = self.local.stat(&singles).await?;
            singles
                .into_iter()
                .zip(lengths)
                .filter_map(|(blob, it)| Some(BlobInfo { blob, length: it? }))
                .collect()
        };
        let groups = self.raft_groups();
        listed.retain(|BlobInfo { blob, length }| {
            *length >= Code::BLOB_BYTES_MIN && !blob.data.is_shard() && groups.contains(&blob.data.group())
        });
        let blobs: Vec<BlobId> = listed.iter().map(|info| info.blob).collect();
        let rows = self.rows.coded(&blobs).await?;
        let mut page = Page::default();
        for (info, row) in listed.into_iter().zip(rows) {
            match row {
                Some(row) => page.coded.push((info, row)),
                None => page.uncoded.push(info),
            }
        }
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
    scope: Scope,
}

impl Pass {
    /// A second cursor, which starts at this blob's upload.
    pub(super) fn cursor_at(&self, blob: BlobId) -> Cursor {
        self.scope.cursor(blob.data.millis())
    }

    /// Whether it covers all blobs.
    pub(super) fn is_complete(&self) -> bool {
        self.scope.from == 0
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
        let mut scope = self.bookmark.take(recent);
        let interval = self.context.settings.audit_interval;
        if self
            .complete
            .is_none_or(|(settings, at)| settings != settings_of(&view) || at.elapsed() >= interval)
        {
            (self.complete, self.fruitless) = (Some((settings_of(&view), Instant::now())), 0);
            scope = Scope::default();
        }
        Pass { view, cursor: scope.cursor(0), scope }
    }

    /// Waits until the next pass is due. A change of the settings ends the pause, and so does space that becomes low.
    pub(super) async fn end(&mut self, pass: Pass, outcome: Result<Progress, Interrupted>) {
        let (context, erasure) = (self.context, pass.view.erasure().settings);
        let (settings, was_low) = (&context.settings, context.is_space_low());
        self.fruitless =
            if matches!(outcome, Ok(Progress::Some)) { 0 } else { self.fruitless.saturating_add(1) };
        let (busy, idle) = PAUSE_PER_SEARCH;
        let (longest, per_search_max) = match outcome {
            Ok(_) => {
                let report = context.report().await;
                let is_urgent = was_low || report.is_ok_and(|report| report.finished_run_at < erasure.run_at);
                let due_within = if is_urgent { Duration::ZERO } else { erasure.after };
                // One slow answer of the index would otherwise hold up a run for a hundred times as long.
                let per_search_max = if is_urgent { busy } else { idle };
                (due_within.max(settings.repair_interval).min(settings.repair_retry), per_search_max)
            }
            Err(error) => {
                tracing::warn!(%error, "erasure coding was interrupted; trying again");
                self.bookmark.restore(pass.scope.clone());
                (settings.repair_retry, busy)
            }
        };
        let until = Instant::now()
            + pause(self.fruitless, settings.retry, longest, pass.cursor.searched, per_search_max);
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
fn pause(
    fruitless: u32,
    shortest: Duration,
    longest: Duration,
    searched: Duration,
    per_search_max: u32,
) -> Duration {
    let for_search = Backoff::doubling(searched * PAUSE_PER_SEARCH.0, searched * per_search_max);
    Backoff::doubling(shortest, longest).pause(fruitless).max(for_search.pause(fruitless))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_types::GroupId;

    #[test]
    fn a_cursor_starts_just_before_the_uploads_of_its_time() {
        let blob =
            |millis, entropy| BlobId { data: DataId::new(millis, GroupId::DIRECTORY, entropy), chunk: 0 };
        let after = Scope::default().cursor(1_767_323_045_678).after.unwrap();
        assert!(blob(1_767_323_045_677, u64::MAX) < after && after < blob(1_767_323_045_678, 0));
    }

    #[test]
    fn a_bookmark_covers_every_revisited_blob_and_lists_only_from_the_first_that_it_has_no_room_for() {
        let blob = |millis| BlobId { data: DataId::new(millis, GroupId::DIRECTORY, 1), chunk: 0 };
        let (bookmark, count) = (Bookmark::default(), SINGLES_MAX as u64);
        bookmark.take(9000);
        (1..=count + 5).chain([1]).for_each(|millis| bookmark.revisit(blob(millis)));
        let scope = bookmark.take(9000);
        assert_eq!((scope.from, scope.cursor(0).singles.len()), (count + 1, SINGLES_MAX));
        assert_eq!(scope.cursor(count).singles, [blob(count)]);
        bookmark.restore(scope.clone());
        assert_eq!(bookmark.take(9000), scope);
    }

    #[test]
    fn a_long_search_without_work_takes_a_hundredth_of_the_time_unless_it_is_urgent() {
        let (busy, idle) = PAUSE_PER_SEARCH;
        let seconds = |searched, max| {
            let [shortest, longest, searched] = [1, 30, searched].map(Duration::from_secs);
            [0, 1, 4, 5, u32::MAX]
                .map(|fruitless| pause(fruitless, shortest, longest, searched, max).as_secs())
        };
        assert_eq!(seconds(0, idle), [1, 2, 16, 30, 30]);
        assert_eq!(seconds(10, idle), [40, 80, 640, 1000, 1000]);
        assert_eq!(seconds(10, busy), [40; 5]);
    }
}
