//! How much buckets hold, as metrics: of the largest ones each, and of all others together, so that there are never more
//! series than that.
//!
//! With them come the bytes in each erasure code. They are read when they are asked for and not kept by the recorder, which would show a bucket for ever that is gone.

use esker_index::query::{GetErasureStatus, ListUsages, Usage, UsageReport};
use esker_metric::{label, label_of};
use esker_rpc::{Metadata, MetadataExt as _};
use esker_types::{BucketId, BucketName, Code, FormatLevel, GroupId};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

esker_metric::catalogue! {
    /// How much buckets hold and may hold, and how much is coded.
    pub const METRICS;

    BYTES = gauge("esker_bucket_bytes",
        "Bytes in each of the 100 largest buckets, and in all others together, for which `bucket` is empty; only the leader of the metadata group tells")
        .by(&[label("bucket"), label_of("kind", &["current", "noncurrent", "uploads"])]);
    QUOTA_BYTES = gauge("esker_bucket_quota_bytes",
        "Most bytes that a bucket may hold, for those of the 100 largest that have a quota")
        .by(&[label("bucket")]);
    CODED_BYTES = gauge("esker_erasure_stored_bytes",
        "Bytes stored in each erasure code, without parity; only the leader of the metadata group reports them")
        .by(&[label("code")]);
}

/// Buckets that have series of their own.
const BUCKETS_SHOWN: usize = 100;
/// Buckets that are read at a time.
const BUCKETS_PER_PAGE: usize = 1_000;
/// How long a look at the index may take.
const TIME_MAX: Duration = Duration::from_secs(10);
/// How long a request for metrics waits for it. An index without a leader must not make it miss the others.
const PATIENCE: Duration = Duration::from_millis(100);

/// What the index said last.
#[derive(Default)]
struct Latest {
    text: String,
    is_being_read: bool,
}

/// The series of buckets.
#[derive(Default)]
pub(crate) struct BucketMetrics(Arc<Mutex<Latest>>);

impl BucketMetrics {
    /// In Prometheus' text format, as of now or of the request before; nothing on a node that does not lead.
    pub(crate) async fn text<M: Metadata + Clone>(&self, metadata: &M) -> String {
        let was_being_read = std::mem::replace(&mut lock(&self.0).is_being_read, true);
        if !was_being_read {
            let (latest, metadata) = (Arc::clone(&self.0), metadata.clone());
            let look = tokio::spawn(async move {
                let text = look(&metadata).await;
                *lock(&latest) = Latest { text, is_being_read: false };
            });
            // It goes on if that is too long.
            let _ = timeout(PATIENCE, look).await;
        }
        lock(&self.0).text.clone()
    }
}

fn lock(latest: &Mutex<Latest>) -> MutexGuard<'_, Latest> {
    // Every change leaves it whole.
    latest.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn look(metadata: &dyn Metadata) -> String {
    // Below this level nothing is counted.
    let is_counted = metadata.level(GroupId::DIRECTORY) >= FormatLevel::Three;
    if !is_counted || !metadata.leads(GroupId::DIRECTORY) {
        return String::new();
    }
    let buckets = timeout(2 * TIME_MAX, read(metadata)).await.ok().flatten();
    let codes = timeout(TIME_MAX, coded(metadata)).await.ok().flatten();
    buckets.map_or_else(String::new, |buckets| text(&buckets)) + &codes.unwrap_or_default()
}

async fn coded(metadata: &dyn Metadata) -> Option<String> {
    let mut text = head(CODED_BYTES);
    if metadata.level(GroupId::DIRECTORY) >= FormatLevel::Five {
        let mut codes = BTreeMap::<Code, u64>::new();
        for group in metadata.groups().await.ok()?.open() {
            for (code, tally) in metadata.ask(group, GetErasureStatus).await.ok()?.codes {
                *codes.entry(code).or_default() += tally.bytes;
            }
        }
        for (code, bytes) in codes {
            let _ = writeln!(text, "{CODED_BYTES}{{code=\"{code}\"}} {bytes}");
        }
    }
    Some(text)
}

async fn read(metadata: &dyn Metadata) -> Option<Vec<(BucketName, UsageReport)>> {
    let groups = metadata.groups().await.ok()?.open();
    // The buckets of a group that does not answer are left out.
    let lists = groups.into_iter().map(|group| timeout(TIME_MAX, read_group(metadata, group)));
    let mut lists = join_all(lists).await.into_iter().map(|list| list.ok().flatten());
    Some(lists.next()??.into_iter().chain(lists.flatten().flatten()).collect())
}

/// The size of everything in all buckets; none unless every group answers and has finished counting.
pub(crate) async fn total_bytes(metadata: &dyn Metadata) -> Option<u64> {
    if metadata.level(GroupId::DIRECTORY) < FormatLevel::Three {
        return None;
    }
    let mut total = 0_u64;
    for group in timeout(TIME_MAX, metadata.groups()).await.ok()?.ok()?.open() {
        for (_, report) in timeout(TIME_MAX, read_group(metadata, group)).await.ok()?? {
            total = total.saturating_add(report.is_complete.then(|| report.total.bytes())?);
        }
    }
    Some(total)
}

async fn read_group(metadata: &dyn Metadata, group: GroupId) -> Option<Vec<(BucketName, UsageReport)>> {
    let (mut buckets, mut after): (Vec<(BucketName, UsageReport)>, Option<BucketId>) = (Vec::new(), None);
    loop {
        let page = metadata.ask(group, ListUsages { after, limit: BUCKETS_PER_PAGE }).await.ok()?;
        let Some((last, ..)) = page.last() else { return Some(buckets) };
        after = Some(*last);
        buckets.extend(page.into_iter().map(|(_, name, report)| (name, report)));
    }
}

fn text(buckets: &[(BucketName, UsageReport)]) -> String {
    let mut largest: Vec<_> = buckets.iter().collect();
    largest.sort_by_key(|(_, report)| std::cmp::Reverse(report.total.bytes()));
    let (shown, others) = largest.split_at(largest.len().min(BUCKETS_SHOWN));
    let others = others.iter().fold(Usage::default(), |sum, (_, report)| sum + report.total);
    let (mut bytes, mut quotas) = (head(BYTES), head(QUOTA_BYTES));
    let mut tell = |name: &str, usage: &Usage| {
        for (kind, amount) in
            [("current", usage.current), ("noncurrent", usage.noncurrent), ("uploads", usage.uploads)]
        {
            let _ = writeln!(bytes, "{BYTES}{{bucket=\"{name}\",kind=\"{kind}\"}} {}", amount.bytes);
        }
    };
    for (name, report) in shown {
        tell(name.as_str(), &report.total);
        if let Some(quota) = report.quota {
            let _ = writeln!(quotas, "{QUOTA_BYTES}{{bucket=\"{name}\"}} {quota}");
        }
    }
    tell("", &others);
    bytes + &quotas
}

fn head(name: &str) -> String {
    let meaning = METRICS.iter().find(|metric| metric.name == name).map_or("", |metric| metric.meaning);
    format!("\n# HELP {name} {meaning}\n# TYPE {name} gauge\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::query::Amount;

    #[test]
    fn there_are_as_many_series_for_many_buckets_as_for_a_hundred() {
        let bucket = |number: u64| {
            let current = Amount { count: 1, bytes: number };
            let total = Usage { current, ..Usage::default() };
            let quota = number.is_multiple_of(2).then_some(500);
            let report = UsageReport { total, is_complete: true, quota, prefixes: vec![] };
            (BucketName::parse(&format!("bucket-{number}")).expect("a name"), report)
        };
        let text = text(&(1..=103).map(bucket).collect::<Vec<_>>());
        let series = |start: &str| text.lines().filter(|line| line.starts_with(start)).count();
        assert_eq!((series("esker_bucket_bytes{"), series("esker_bucket_quota_bytes{")), (303, 50));
        assert!(text.contains("esker_bucket_bytes{bucket=\"bucket-103\",kind=\"current\"} 103\n"));
        assert!(text.contains("esker_bucket_bytes{bucket=\"\",kind=\"current\"} 6\n"), "1, 2 and 3: {text}");
    }
}
