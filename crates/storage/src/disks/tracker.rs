//! What the node lost with a disk, until it is made up for.
//!
//! There are two ways to lose a disk. One that is *retired* while in use is still read: its blobs are listed, not claimed,
//! and copied away. One that is *gone* at a start takes its blobs off the lists: from then on the lists prove nothing, until
//! the node has compared itself with others, and the system disk remembers that.

use super::roster::RosterFile;
use crate::put::blocking;
use crate::telemetry;
use async_trait::async_trait;
use esker_rpc::{GroupFilter, Loss, Losses, StorageError, Wholeness};
use esker_types::BlobId;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// What is pending.
#[derive(Debug)]
struct State {
    /// The last loss; 0 if there was none.
    last: Loss,
    /// Whether lists lack blobs.
    lists: Wholeness,
    /// Whether there are readable blobs on retired disks that were not copied away yet.
    copies: Wholeness,
}

/// The losses of one node.
#[derive(Debug)]
pub(super) struct Tracker {
    roster: Arc<RosterFile>,
    state: Mutex<State>,
    pending: watch::Sender<Option<Loss>>,
}

impl Tracker {
    /// Goes on with what the roster remembers.
    pub(super) fn new(roster: Arc<RosterFile>) -> Tracker {
        let lists = roster.get().wholeness;
        let loss = (lists == Wholeness::Lacking).then_some(Loss(1));
        let state = State { last: loss.unwrap_or(Loss(0)), lists, copies: Wholeness::Whole };
        let tracker = Tracker { roster, state: Mutex::new(state), pending: watch::Sender::new(loss) };
        tracker.publish();
        tracker
    }

    /// A disk was retired.
    pub(super) fn retired(&self) {
        let mut state = self.lock();
        state.last = Loss(state.last.0 + 1);
        state.copies = Wholeness::Lacking;
        self.pending.send_replace(Some(state.last));
        drop(state);
        self.publish();
    }

    /// The last loss; 0 if there was none.
    pub(super) fn last(&self) -> Loss {
        self.lock().last
    }

    /// What can be read on disks that were retired up to this loss is elsewhere.
    pub(super) fn rescued(&self, last: Loss) {
        let mut state = self.lock();
        if state.last == last {
            state.copies = Wholeness::Whole;
        }
        drop(state);
        self.publish();
    }

    /// Whether the node's lists, and its word that a blob is not there, can be relied on.
    pub(super) fn lists(&self) -> Wholeness {
        self.lock().lists
    }

    /// Whether the node has what it should have, on disks that are sound.
    pub(super) fn wholeness(&self) -> Wholeness {
        // One after the other: whoever tells of a loss holds the state while it waits for readers of `pending`.
        let pending = self.pending.borrow().is_some();
        match self.lock().copies {
            Wholeness::Whole if !pending => Wholeness::Whole,
            _ => Wholeness::Lacking,
        }
    }

    fn publish(&self) {
        let lacking = if self.wholeness() == Wholeness::Lacking { 1.0 } else { 0.0 };
        esker_metric::node_gauge(telemetry::LACKING, self.roster.dir(), []).set(lacking);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // No holder leaves the state half changed.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Losses for super::NodeStore {
    fn pending(&self) -> watch::Receiver<Option<Loss>> {
        self.tracker().pending.subscribe()
    }

    async fn made_up(&self, loss: Loss) -> Result<(), StorageError> {
        let tracker = self.tracker();
        if tracker.lock().last != loss {
            return Ok(());
        }
        if tracker.lists() == Wholeness::Lacking {
            // Only disks that are gone at a start take blobs off the lists, so no later loss can have done so.
            let roster = Arc::clone(&tracker.roster);
            let marked = blocking(move || roster.mark_whole()).await?;
            marked.map_err(|error| StorageError::Failed(error.to_string()))?;
            tracker.lock().lists = Wholeness::Whole;
        }
        let settled = tracker.pending.send_if_modified(|pending| {
            let settled = *pending == Some(loss);
            if settled {
                *pending = None;
            }
            settled
        });
        if settled {
            tracing::info!("what was lost with a disk is made up for, as far as any node has it");
        }
        tracker.publish();
        Ok(())
    }

    async fn stranded(&self, groups: GroupFilter, limit: usize) -> Result<Vec<BlobId>, StorageError> {
        self.look(move |units| {
            let mut stranded = Vec::new();
            for unit in units.0.iter().filter(|unit| unit.store().is_none()) {
                let mut after = None;
                while stranded.len() < limit {
                    let page = unit.index().list(Some(&groups), after, limit - stranded.len())?;
                    for info in page.blobs {
                        if units.holders(info.blob)?.readable.is_empty() {
                            stranded.push(info.blob);
                        }
                    }
                    let Some(next) = page.next else { break };
                    after = Some(next);
                }
            }
            Ok(stranded)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DataDir;
    use esker_env::{Disk, SeededRandom, SimDisk};
    use std::path::Path;
    use std::sync::mpsc;
    use std::time::Duration;

    #[test]
    fn losses_can_be_told_while_others_ask_how_whole_the_node_is() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
        let dir = Arc::new(DataDir::open(&*disk, Path::new("/d"), &SeededRandom::new(1)).unwrap());
        let tracker = Arc::new(Tracker::new(Arc::new(RosterFile::load(disk, dir).unwrap())));
        let (done, both) = mpsc::channel();
        let jobs: [fn(&Tracker); 2] = [Tracker::retired, |tracker| _ = tracker.wholeness()];
        for job in jobs {
            let (tracker, done) = (Arc::clone(&tracker), done.clone());
            std::thread::spawn(move || {
                (0..100_000).for_each(|_| job(&tracker));
                done.send(()).unwrap();
            });
        }
        for _ in jobs {
            both.recv_timeout(Duration::from_secs(60)).expect("neither waits for the other for ever");
        }
        assert_eq!(tracker.wholeness(), Wholeness::Lacking);
    }
}
