//! The loop that a server runs beside a store.

use super::{Round, SegmentFacts, plan};
use crate::core::Core;
use crate::store::SegmentStore;
use crate::telemetry;
use esker_env::RateLimit;
use esker_types::BlobId;
use std::collections::{HashMap, HashSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Publishes the gauges, and returns how many bytes are dead.
#[expect(clippy::cast_precision_loss, reason = "gauges are floating point")]
pub(crate) fn publish(core: &Core, facts: &[SegmentFacts]) -> u64 {
    let (segments, live) = {
        let usages = core.index.usages();
        (usages.len(), usages.values().map(|usage| usage.live_bytes).sum::<u64>())
    };
    let dead: u64 = facts.iter().map(|f| f.allocated_bytes.saturating_sub(f.live_bytes)).sum();
    let label = || core.label.clone();
    metrics::gauge!(telemetry::SEGMENTS, "disk" => label()).set(segments as f64);
    metrics::gauge!(telemetry::LIVE_BYTES, "disk" => label()).set(live as f64);
    metrics::gauge!(telemetry::DEAD_BYTES, "disk" => label()).set(dead as f64);
    core.set_dead_bytes(dead);
    dead
}

/// Compacts and scrubs until `shutdown`. `on_corrupt` gets the blobs that scrubbing or a read found damaged; one that
/// isn't repaired may be told of again.
///
/// Being cancelled anywhere is fine: compaction leaves a valid store after each of its steps.
pub(crate) async fn run(
    store: &SegmentStore,
    shutdown: &CancellationToken,
    on_corrupt: impl Fn(&[BlobId]) + Send + Sync,
) {
    let work = async {
        let core = store.core();
        let throttle = &RateLimit::new(core.options.maintenance_bytes_per_second);
        let (mut stuck, mut last_contents) = (HashSet::new(), None);
        let mut next_round = Duration::ZERO;
        loop {
            if let Err(error) = compact_planned(store, throttle, &mut stuck, &mut last_contents).await {
                tracing::warn!(%error, "compaction stopped; it is tried again");
            }
            if core.clock.monotonic() >= next_round {
                match store.scrub_step(core.options.maintenance_bytes_per_second.max(1), throttle).await {
                    Ok(report) => {
                        tell(core, report.corrupt, &on_corrupt);
                        if report.round == Round::Ongoing {
                            continue;
                        }
                        next_round = core.clock.monotonic() + core.options.scrub_interval;
                    }
                    Err(error) => tracing::warn!(%error, "scrubbing stopped; it is tried again"),
                }
            }
            wait(core, &on_corrupt).await;
        }
    };
    tokio::select! {
        () = shutdown.cancelled() => {}
        () = work => {}
    }
}

/// Tells of the blobs that scrubbing found damaged, and of those that reads did.
fn tell(core: &Core, mut corrupt: Vec<BlobId>, on_corrupt: &impl Fn(&[BlobId])) {
    corrupt.extend(core.suspects.take_untold());
    corrupt.sort();
    corrupt.dedup();
    if !corrupt.is_empty() {
        on_corrupt(&corrupt);
    }
}

/// Waits for the next look at the segments. What reads find damaged meanwhile is told at once.
async fn wait(core: &Core, on_corrupt: &impl Fn(&[BlobId])) {
    let pause = tokio::time::sleep(core.options.maintenance_interval);
    tokio::pin!(pause);
    loop {
        tokio::select! {
            () = &mut pause => return,
            () = core.suspects.found() => tell(core, Vec::new(), on_corrupt),
        }
    }
}

async fn compact_planned(
    store: &SegmentStore,
    throttle: &RateLimit,
    stuck: &mut HashSet<u64>,
    last_contents: &mut Option<(u64, u64)>,
) -> Result<(), esker_rpc::StorageError> {
    let reclaiming = &store.core().reclaiming_bytes;
    let examined_bytes = reclaiming.load(Relaxed);
    let mut facts = store.segment_facts().await?;
    publish(store.core(), &facts);
    let totals = store.core().index.totals();
    if last_contents.replace((totals.blobs, totals.bytes)) == Some((totals.blobs, totals.bytes)) {
        // Merging them yields as many again while their tombstones are needed, which would keep an idle disk busy for ever.
        facts.retain(|segment| !segment.is_full_of_tombstones());
    }
    let mut planned = plan(&facts, store.core().options.segment_bytes, super::pressure(store.core()).await?);
    planned.retain(|segment| !stuck.contains(segment));
    let gains: HashMap<u64, u64> = facts.iter().map(|it| (it.number, it.dead_bytes())).collect();
    let gain = |segments: &[u64]| segments.iter().map(|segment| gains[segment]).sum::<u64>();
    reclaiming.fetch_add(gain(&planned), Relaxed);
    reclaiming.fetch_sub(examined_bytes, Relaxed);
    for (at, &segment) in planned.iter().enumerate() {
        let report = store.compact_segment(segment, throttle).await;
        reclaiming.fetch_sub(if report.is_ok() { gains[&segment] } else { gain(&planned[at..]) }, Relaxed);
        if !report?.removed {
            tracing::warn!(segment, "a segment can't be emptied: a blob in it is damaged");
            stuck.insert(segment);
        }
    }
    Ok(())
}
