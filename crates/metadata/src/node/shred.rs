//! Removes the bytes of deleted small objects from this node's log and index files.
//!
//! All groups share the log's segments, so every group purges what it has logged so far.

use std::sync::Arc;
use std::time::Duration;

use esker_index::keys::INLINE_MANIFESTS;
use esker_kv::{Batch, Direction, Durability, Engine, KeyRange, Keyspace, KvError, ShredState};
use tokio::time::{sleep, timeout};

use crate::node::Group;
use crate::rows::{Spaces, has_other_rows};

const PAUSE: Duration = Duration::from_millis(100);
/// A follower that is slower than this gets a snapshot instead of the entries.
const FOLLOWER_PATIENCE: Duration = Duration::from_secs(2);
const PURGE_PATIENCE: Duration = Duration::from_secs(30);
const DELETIONS_PER_COMMIT: usize = 1000;

/// Afterwards no segment of the log has an entry that was acknowledged before the call. An error names the obstacle.
pub(super) async fn log(groups: &[Arc<Group>]) -> Result<(), String> {
    let Some(wal) = groups.first().map(|group| Arc::clone(&group.parts.wal)) else { return Ok(()) };
    if groups.iter().any(|group| group.rows().engine().damage().is_some()) {
        return Err("its index is corrupt, and recovering that takes the log".to_owned());
    }
    // Otherwise such an entry could still arrive.
    catch_up(groups).await?;
    let fresh = wal.start_fresh_segment().await.map_err(|error| error.to_string())?;
    let fresh = fresh.ok_or("the log has no room for a new segment; free some space on its disk")?;
    let purged = async {
        let mut ends = Vec::new();
        for group in groups {
            let Some(last) = wal.state(group.id().0).entries.map(|entries| *entries.end()) else { continue };
            await_durable(group, last).await?;
            ends.push((group, last));
        }
        while wal.has_segments_before(fresh) {
            for (group, last) in &ends {
                // openraft purges only what a snapshot covers, and builds that in the background.
                let trigger = group.raft().trigger();
                trigger.snapshot().await.map_err(|error| error.to_string())?;
                trigger.purge_log(*last).await.map_err(|error| error.to_string())?;
            }
            sleep(5 * PAUSE).await;
        }
        Ok(())
    };
    let late =
        |_| "the log can't be purged yet, because entries are uncommitted or being sent to another node";
    timeout(PURGE_PATIENCE, purged).await.map_err(late)?
}

async fn catch_up(groups: &[Arc<Group>]) -> Result<(), String> {
    for group in groups {
        group
            .catch_up()
            .await
            .map_err(|error| format!("its replica of group {} lags: {error}", group.id().0))?;
    }
    Ok(())
}

/// Waits until this replica's rows no longer need the log up to `last`, and briefly until its followers don't either.
async fn await_durable(group: &Group, last: u64) -> Result<(), String> {
    let mut applied = group.rows().watch_applied();
    applied.wait_for(|entries| *entries > last).await.map(drop).map_err(|_| "the node is stopping")?;
    let mut observer = group.observe();
    let replicated = observer.wait(|metrics| {
        let mut members = metrics.replication.iter().flatten();
        members.all(|(_, matched)| matched.is_some_and(|matched| matched.index >= last)).then_some(())
    });
    let _ = timeout(FOLLOWER_PATIENCE, replicated).await;
    let engine = Arc::clone(group.rows().engine());
    blocking(move || engine.sync()).await
}

/// Afterwards no file of the engine has a small object whose removal was acknowledged before the call.
pub(super) async fn rows(groups: &[Arc<Group>]) -> Result<(), String> {
    let Some(engine) = groups.first().map(|group| Arc::clone(group.rows().engine())) else { return Ok(()) };
    catch_up(groups).await?;
    let all: Vec<Spaces> = groups.iter().map(|group| group.rows().view().rows.spaces().clone()).collect();
    let (mains, shared) = (Vec::from_iter(all.iter().map(|spaces| spaces.main.clone())), Arc::clone(&engine));
    blocking(move || mains.iter().try_for_each(|main| delete_early_copies(&*shared, main))).await?;
    let (current, shared) = (all.clone(), Arc::clone(&engine));
    if blocking(move || Ok(shared.keyspaces()?.iter().any(|name| has_other_rows(&*shared, name, &current))))
        .await?
    {
        let why = "its index has a second set of rows; wait until it has caught up, or else restart it";
        return Err(why.to_owned());
    }
    shred_index(engine, all.into_iter().flat_map(|spaces| [spaces.inline, spaces.main]).collect()).await
}

/// Removes deleted small objects from the engine's journals, from its dropped keyspaces, and from these.
///
/// # Errors
/// The obstacle.
pub async fn shred_index(engine: Arc<dyn Engine>, keyspaces: Vec<Keyspace>) -> Result<(), String> {
    let shredding = blocking(move || engine.shred(&keyspaces, small_objects())).await?;
    loop {
        match shredding.state() {
            ShredState::Running => sleep(PAUSE).await,
            ShredState::Blocked(why) => return Err(why),
            ShredState::Done => return Ok(()),
        }
    }
}

fn small_objects() -> KeyRange {
    KeyRange::from_to(INLINE_MANIFESTS.start, INLINE_MANIFESTS.end)
}

/// An early version kept small objects in the main keyspace. They were copied from there, and nothing reads the originals.
fn delete_early_copies(engine: &dyn Engine, main: &Keyspace) -> Result<(), KvError> {
    let (view, mut batch) = (engine.view()?, Batch::new());
    for (count, pair) in (1..).zip(view.range(main, small_objects(), Direction::Forward)?) {
        batch.delete(main, pair?.0);
        if count % DELETIONS_PER_COMMIT == 0 {
            engine.commit(std::mem::take(&mut batch), Durability::Buffered)?;
        }
    }
    engine.commit(batch, Durability::Buffered)
}

async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, KvError> + Send + 'static,
) -> Result<T, String> {
    let done = esker_env::spawn_blocking(call).await.map_err(|error| error.to_string())?;
    done.map_err(|error| error.to_string())
}
