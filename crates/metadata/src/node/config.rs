//! openraft's settings from ours.

use esker_types::GroupId;
use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy};

use crate::node::Settings;

/// The most entries in one replication message; the log reader bounds their bytes, too.
const ENTRIES_PER_MESSAGE: u64 = 1024;

pub(crate) fn config(settings: &Settings, group: GroupId) -> Result<Arc<Config>, Box<ConfigError>> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: settings.cluster.to_string(),
        election_timeout_min: millis(settings.election_timeout_min),
        election_timeout_max: millis(settings.election_timeout_max),
        heartbeat_interval: millis(heartbeat_interval(settings, group)),
        // openraft only passes this on to the network, which limits idle time with it, not the whole transfer.
        install_snapshot_timeout: millis(settings.snapshot_idle_max),
        max_payload_entries: ENTRIES_PER_MESSAGE,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.entries_per_snapshot),
        // `node/purge.rs` purges instead.
        max_in_snapshot_log_to_keep: u64::MAX,
        // Until it is known that the log is whole (`network/first_vote.rs`).
        enable_elect: !settings.engine_is_new,
        // An isolated node must not disturb the others with ever higher terms.
        enable_pre_vote: Some(true),
        // A restarted leader whose rows are behind must win an election, which brings them up to date, first.
        enable_leader_restore: Some(false),
        // A leader that hears nothing, but is heard, would keep the others from electing one that can commit. The
        // shortest time that openraft accepts.
        quorum_loss_probe_interval: Some(millis(settings.election_timeout_max).saturating_mul(2)),
        // A log that lost entries is a failure to report, not one to paper over.
        allow_log_reversion: Some(false),
        ..Config::default()
    };
    Ok(Arc::new(config.validate().map_err(Box::new)?))
}

/// A node has up to fifteen further groups, whose heartbeats and timers are most of what it does when idle. Elections take no longer
/// for it: a follower still hears its leader several times before it would stand.
fn heartbeat_interval(settings: &Settings, group: GroupId) -> Duration {
    let usual = settings.heartbeat_interval;
    if group == GroupId::DIRECTORY {
        usual
    } else {
        (usual * 2).min(settings.election_timeout_max / 3).max(usual)
    }
}
