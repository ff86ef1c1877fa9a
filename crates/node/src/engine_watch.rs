//! Notices that an engine has failed in the background. An idle node would otherwise look healthy until its next write.

use esker_kv::Engine;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

const CLOSED: &str =
    "the index failed to write to its disk; the log above has the cause. Start the node again";
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Reports a failure once the engine is closed and has room to be opened again. Without room, the node reports a full disk, and
/// still serves reads.
pub(crate) fn start(
    engine: &Arc<dyn Engine>,
    failure: watch::Sender<Option<String>>,
) -> AbortOnDropHandle<()> {
    let engine = Arc::downgrade(engine);
    AbortOnDropHandle::new(tokio::spawn(async move {
        while !engine.upgrade().is_some_and(|engine| engine.is_closed() && engine.spare_bytes() > 0) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        failure.send_modify(|failure| _ = failure.get_or_insert_with(|| CLOSED.to_owned()));
    }))
}
