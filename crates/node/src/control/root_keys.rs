//! Root keys that work beside one another, because nodes once had different ones.

use super::checks::{Unanswered, in_time};
use crate::root::read_row;
use esker_env::Clock;
use esker_rpc::Metadata;

/// The pairs of root keys that last, by access key and id, if there are several.
pub(super) async fn several(metadata: &dyn Metadata, clock: &dyn Clock) -> Result<Vec<String>, Unanswered> {
    let keys = in_time(read_row(metadata)).await?.1.unwrap_or_default();
    let now = clock.now();
    let lasting = keys.pairs().iter().filter(|pair| pair.is_valid_at(now) && pair.until().is_none());
    let names: Vec<String> = lasting.map(|pair| format!("{} ({})", pair.access_key, pair.id)).collect();
    Ok(if names.len() > 1 { names } else { Vec::new() })
}
