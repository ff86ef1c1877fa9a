//! Root keys that work beside one another, because nodes once had different ones.

use crate::root::read_row;
use esker_env::Clock;
use esker_rpc::Metadata;
use std::time::Duration;
use tokio::time::timeout;

/// How long the group may take to answer.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The pairs of root keys that last, by access key and id, if there are several; none if nobody answers.
pub(super) async fn several(metadata: &dyn Metadata, clock: &dyn Clock) -> Vec<String> {
    let Ok(Ok((_, Some(keys)))) = timeout(TIMEOUT, read_row(metadata)).await else { return Vec::new() };
    let now = clock.now();
    let lasting = keys.pairs().iter().filter(|pair| pair.is_valid_at(now) && pair.until().is_none());
    let names: Vec<String> = lasting.map(|pair| format!("{} ({})", pair.access_key, pair.id)).collect();
    if names.len() > 1 { names } else { Vec::new() }
}
