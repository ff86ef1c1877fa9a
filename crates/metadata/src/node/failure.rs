//! Notices that a replica has failed for good.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::Fatal;
use tokio::sync::watch;

use crate::node::Group;
use crate::types::TypeConfig;

const DIVERGED: &str = "this node has acknowledged writes that the cluster's leader lacks, probably because another node was \
                        restored from a machine's backup. A restart does not help: keep this node stopped, save them with \
                        `esker salvage`, and then replace it";

/// Watches a replica until it stops, and reports the failure unless it was asked to stop.
pub(super) async fn follow(group: Arc<Group>, failure: watch::Sender<Option<String>>) {
    let (mut observer, mut server) = (group.observe(), group.raft().server_metrics());
    let (id, diverged) = (group.id(), group.lost_entries().diverged.clone());
    // The sender of the metrics lives in openraft's core, so holding the group here would keep nothing alive but
    // itself; still, a stopped node should drop its rows at once.
    drop(group);
    let stopped = async {
        // All metrics change several times with each command, and would wake this task on Raft's thread.
        while server.borrow_and_update().state != ServerState::Shutdown && server.changed().await.is_ok() {}
        observer.wait(|metrics| metrics.running_state.clone().err()).await
    };
    let stopped = tokio::select! {
        biased;
        () = diverged.cancelled() => {
            tracing::error!(group = id.0, "{DIVERGED}");
            failure.send_replace(Some(format!("group {}: {DIVERGED}", id.0)));
            return;
        }
        stopped = stopped => stopped,
    };
    // If openraft's core is gone without an error, it panicked.
    let error = stopped.unwrap_or(Fatal::Panicked);
    if error != Fatal::Stopped {
        tracing::error!(group = id.0, %error, "a metadata replica failed");
        failure.send_replace(Some(format!("group {}: {}", id.0, cause(&error))));
    }
}

/// The part of an error that helps an operator. openraft puts its own state and the name of the cause's type before it, and offers
/// the cause only as text.
fn cause(error: &Fatal<TypeConfig>) -> String {
    let text = error.to_string();
    text.split_once("::Error: ").map_or(&*text, |(_, cause)| cause).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use openraft::{ErrorSubject, ErrorVerb, StorageError};

    #[test]
    fn a_failed_write_is_reported_by_its_cause() {
        let failed = std::io::Error::other("can't write 7.wal");
        let error = StorageError::from_io_error(ErrorSubject::Logs, ErrorVerb::Write, failed);
        assert_eq!(cause(&error.into()), "can't write 7.wal");
        assert_eq!(cause(&Fatal::Panicked), "panicked");
    }
}
