//! Tells the operator when a drain makes `auto` choose a code that takes more space.

use super::Session;
use crate::terminal;
use esker_client::api::cluster::erasure::Erasure;
use esker_client::api::cluster::status::Status;
use esker_types::{Code, NodeId};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long the status may take to show the drain.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// Compares the code from `before` the drain with the one that the cluster has chosen since. The drain has begun, so nothing
/// here is an error.
pub(super) async fn tell(session: &Session, before: &Status, node: NodeId) {
    let automatic = before.erasure.as_ref().filter(|erasure| erasure.mode == "auto");
    let Some(old) = automatic.and_then(code) else { return };
    let id = node.to_string();
    let is_drained = |status: &Status| status.nodes.iter().any(|it| it.id == id && it.state != "active");
    let after = async {
        loop {
            match session.status().await.ok().filter(is_drained).and_then(|status| status.erasure) {
                Some(erasure) => return erasure,
                None => sleep(PAUSE).await,
            }
        }
    };
    let change = match timeout(VISIBLE_TIMEOUT, after).await {
        Ok(erasure) if code(&erasure) == Some(old) => return,
        Ok(erasure) => change(old, code(&erasure)),
        Err(_) => format!("auto may choose a narrower code than {old}; see esker admin erasure status"),
    };
    terminal::note(&format!(
        "esker: without this node, {change}. To keep {old}, add a node or run: esker admin node undrain {node}"
    ));
}

fn code(erasure: &Erasure) -> Option<Code> {
    erasure.code.as_ref()?.parse().ok()
}

fn change(old: Code, new: Option<Code>) -> String {
    let factor = |code: Code| code.width() as f64 / code.data() as f64;
    let (name, times) =
        new.map_or_else(|| ("three copies".to_owned(), 3.0), |new| (new.to_string(), factor(new)));
    format!(
        "auto changes from {old} to {name}: coded data is rewritten, and takes {times:.2} times its size instead of {:.2}",
        factor(old)
    )
}
