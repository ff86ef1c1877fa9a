//! Lets a group stand still for a moment, so that a backup finds all groups unchanged at once (scale 11).
//!
//! Nothing relies on a pause: it is in the leader's memory only, and the backup checks afterwards that it has worked.

use std::sync::Arc;
use std::time::Duration;

use esker_rpc::MetadataError;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::node::{Group, NotDone};
use crate::rows::RowsView;

/// The longest that a pause delays a command.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Until when new commands wait.
#[derive(Debug, Default)]
pub(super) struct Pause(watch::Sender<Option<Instant>>);

impl Pause {
    pub(super) async fn passed(&self) {
        let until = *self.0.borrow();
        if let Some(until) = until.filter(|until| *until > Instant::now()) {
            let _ = Box::pin(timeout_at(until, self.0.subscribe().wait_for(Option::is_none))).await;
        }
    }
}

impl Group {
    /// If this replica leads: delays new commands, and returns the rows once those in its log are applied.
    pub(crate) async fn paused_view(&self) -> Result<Arc<RowsView>, NotDone> {
        let until = Instant::now() + PAUSE_MAX;
        self.pause().0.send_replace(Some(until));
        // Meanwhile the commands that just missed the pause reach the log.
        let confirmed = self.read_index_here().await?;
        let last = self.observe().look(|metrics| metrics.last_log_index).unwrap_or(0).max(confirmed);
        let mut applied = self.rows().watch_applied();
        match timeout_at(until, applied.wait_for(|entries| *entries > last)).await.map(|it| it.is_ok()) {
            Ok(true) => Ok(self.rows().view()),
            _ => Err(NotDone::Failed(MetadataError::Unavailable(
                "its commands take too long to apply".to_owned(),
            ))),
        }
    }

    /// The read index if this replica leads, and then the end of its pause.
    pub(crate) async fn resume(&self) -> Result<u64, NotDone> {
        let index = self.read_index_here().await;
        self.pause().0.send_replace(None);
        index
    }
}
