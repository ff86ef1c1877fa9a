//! A reader of a change feed that never reads.

use crate::watched::Watched;
use e2e::bucket::{Bucket, State};
use e2e::http::send;
use e2e::request::Request;
use std::time::Instant;

/// The reader lags for half of this before it expires, which leaves Prometheus time to notice.
const LAG_SECONDS_MIN: u64 = 30;

/// A reader with one unread change, which ages while the test does other things.
pub(crate) struct IdleReader {
    bucket: String,
    unread_since: Instant,
}

impl IdleReader {
    pub(crate) async fn add(watched: &Watched) -> IdleReader {
        let bucket = Bucket::create(watched.cluster.node(0), State::Unversioned).await;
        add(watched, &bucket.name, 3600);
        bucket.put("unread", b"a change").await;
        IdleReader { bucket: bucket.name.clone(), unread_since: Instant::now() }
    }

    /// Shortens its longest lag until it lags, and then until it expires.
    pub(crate) fn fall_behind(&self, watched: &Watched) {
        add(watched, &self.bucket, (2 * self.unread_since.elapsed().as_secs()).max(LAG_SECONDS_MIN));
        watched.await_alert("EskerReaderLagging");
        add(watched, &self.bucket, 1);
        watched.await_alert("EskerReaderExpired");
    }
}

/// Adds the reader, or changes its longest lag.
fn add(watched: &Watched, bucket: &str, lag_seconds_max: u64) {
    let target = format!("/{bucket}?esker-readers&action=add&name=idle&max-lag={lag_seconds_max}");
    send(watched.cluster.node(0), Request::new("POST", &target)).expect_status(200);
}
