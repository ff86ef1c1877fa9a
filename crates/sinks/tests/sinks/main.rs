//! Sinks through their public interface. Real brokers are tested end to end, in `tests/python/brokers.py`.

#![allow(clippy::unwrap_used, reason = "a test's helpers are tests")]

mod targets;
mod webhooks;

use esker_env::ManualClock;
use esker_sinks::{Sink, SinkError, Target};
use esker_types::Timestamp;
use std::sync::Arc;

const AUTHORITY: &str = include_str!("../../../tls/testdata/authority.pem");

fn open(url: &str, secret: Option<&str>, ca: Option<&str>) -> Result<Arc<dyn Sink>, SinkError> {
    let target = Target { url: url.into(), secret: secret.map(Into::into), ca: ca.map(Into::into) };
    esker_sinks::open(&target, Arc::new(ManualClock::new(Timestamp::from_millis(1_700_000_000_000))))
}
