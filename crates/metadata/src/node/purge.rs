//! Purges a group's log, as far as `log/retention.rs` allows.

use std::sync::{Arc, Weak};
use std::time::Duration;

use esker_types::NodeId;
use tokio::time::Instant;

use crate::log::{LogUsage, Retention};
use crate::network::Room;
use crate::node::Group;

/// Where groups share the log, none keeps more of its segments for followers that are away: 2 GiB.
const SEGMENTS_HELD_MAX: u64 = 32;

/// Starts a task that purges the log after each sync of the rows, and whenever pins have moved. It ends with the group.
pub(super) fn start(group: &Arc<Group>, retention: Arc<Retention>) {
    // openraft takes the rows that it starts with for a snapshot, although what it has just applied again is not synced.
    let mut unsynced = group.rows().pointer().applied;
    let mut snapshots = group.raft().watch_snapshot_progress();
    let interval = group.settings().membership_interval;
    let group: Weak<Group> = Arc::downgrade(group);
    tokio::spawn(async move {
        let mut requested = None;
        let (mut expired, mut expired_at) = (None, Instant::now());
        while !matches!(tokio::time::timeout(interval, snapshots.changed()).await, Ok(Err(_))) {
            let Some(group) = group.upgrade() else { return };
            // A full log refuses the entry that a newer snapshot would take.
            if unsynced.is_some() && group.parts.wal.is_low() && sync_rows(&group).await {
                unsynced = None;
            }
            let synced = snapshots.get().filter(|last| Some(*last) > unsynced).map(|last| last.index);
            let is_due = segment_age_max(&group).is_some_and(|age| expired_at.elapsed() >= age);
            if is_due && group.parts.wal.has_full_segments() {
                // What the last round synced expires. This round syncs the rest.
                (expired, expired_at) = (synced, Instant::now());
                if group.raft().trigger().snapshot().await.is_err() {
                    return;
                }
            }
            let Some(synced) = synced else { continue };
            let released = retention.release(&usage(&group, synced, expired), Instant::now());
            if let Some(upto) = released.filter(|_| released > requested) {
                if group.raft().trigger().purge_log(upto).await.is_err() {
                    return;
                }
                requested = released;
            }
        }
    });
}

/// Makes the applied rows durable, and returns whether that worked.
async fn sync_rows(group: &Group) -> bool {
    let rows = Arc::clone(group.rows());
    let Ok(synced) = esker_env::spawn_blocking(move || rows.engine().sync()).await else { return false };
    synced.inspect_err(|error| tracing::warn!(%error, "can't sync the rows to purge the log")).is_ok()
}

/// A follower doesn't know what the others lack, and may lead next. So it keeps enough for one that is restarting, if
/// its disk has the room.
fn segment_age_max(group: &Group) -> Option<Duration> {
    const FOLLOWER_FACTOR: u32 = 24;
    let leads = group.observe().look(|metrics| metrics.replication.is_some());
    group
        .settings()
        .full_segment_age_max
        .map(|age| if leads || group.parts.wal.is_low() { age } else { age * FOLLOWER_FACTOR })
}

fn usage(group: &Group, synced: u64, expired: Option<u64>) -> LogUsage {
    let matched = group.observe().look(|metrics| {
        let members = metrics.replication.iter().flatten();
        members.map(|(node, last)| (NodeId(*node), last.map(|last| last.index))).collect()
    });
    let room = if group.has_room_for_pinned_log() { Room::Enough } else { Room::None };
    let wal = &group.parts.wal;
    let pins_others = wal.segments_held(group.id().0) > SEGMENTS_HELD_MAX && wal.groups().len() > 1;
    LogUsage { synced, expired, pins_others, is_full: group.is_log_full(), matched, room }
}
