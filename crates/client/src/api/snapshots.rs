//! A bucket's snapshots, schedules and forks.

use super::{Held, Time};
use crate::{Client, Error, Method, Request};
use serde::{Deserialize, Serialize};

/// The kind of job that fills a fork.
pub const FORK: &str = "fork";

/// The reply of `GET /B?esker-snapshots`. An action's reply has only what the action was about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Snapshots {
    /// Oldest first.
    pub snapshots: Vec<Snapshot>,
    /// By name.
    pub schedules: Vec<Schedule>,
    /// The removed versions and delete markers that are kept for snapshots.
    pub kept: Held,
    /// Whether some of those may be about to be released. For an erasure: whether the request must be repeated.
    pub pending: bool,
    /// The bucket's forks, which hold their own references to its data.
    pub forks: Vec<Fork>,
    /// The bucket that this one was forked from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forked_from: Option<Fork>,
}

impl Snapshots {
    /// What it would cost to give a schedule this count and lock, in sentences: the snapshots that it drops, and the
    /// protection that later ones lose. `period` spells a number of seconds.
    pub fn weakening(
        &self,
        name: &str,
        count: usize,
        lock: Option<u32>,
        period: fn(u32) -> String,
    ) -> Vec<String> {
        let mut losses = Vec::new();
        let taken =
            self.snapshots.iter().filter(|snapshot| snapshot.schedule.as_deref() == Some(name)).count();
        if let Some(excess) = taken.checked_sub(count).filter(|excess| *excess > 0) {
            losses.push(format!("{name} has {taken} snapshots. Keeping {count} drops the oldest {excess}."));
        }
        let old = self.schedules.iter().find(|schedule| schedule.name == name);
        if let Some(old) = old.and_then(|old| old.lock_seconds).filter(|old| lock < Some(*old)) {
            let new =
                lock.map_or("not be locked".to_owned(), |lock| format!("be locked for {}", period(lock)));
            losses.push(format!("{name} locks its snapshots for {}. Later ones would {new}.", period(old)));
        }
        losses
    }
}

/// A snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Snapshot {
    /// Its name.
    pub name: String,
    /// The bucket's last change that it shows.
    pub sequence: u64,
    /// When it was taken.
    pub taken: Time,
    /// Who took it or set its schedule; shown only within the bucket's account.
    pub author: Option<String>,
    /// When it is dropped.
    pub expires: Option<Time>,
    /// When its lock ends; none if it is not locked any more.
    pub locked_until: Option<Time>,
    /// The schedule that took it.
    pub schedule: Option<String>,
    /// What it shows under the key that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<SnapshotObject>,
}

/// An object in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotObject {
    /// Its version's id.
    pub version_id: String,
    /// Its length in bytes.
    pub size: u64,
    /// Where it is.
    pub state: ObjectState,
}

/// Where an object of a snapshot is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ObjectState {
    /// The bucket still has the version.
    Present,
    /// Only snapshots have it.
    Kept,
    /// Its data was given up.
    Erased,
}

/// A schedule of snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// Its name.
    pub name: String,
    /// The time between its snapshots.
    pub every_seconds: u32,
    /// How many of them stay.
    pub count: u16,
    /// For how long each is locked.
    pub lock_seconds: Option<u32>,
    /// When the next is due; none while it is paused, as after a restore.
    pub next: Option<Time>,
    /// Who set it; shown only within the bucket's account.
    pub author: Option<String>,
    /// Whether that user or role has been removed, which pauses the schedule from format level 6.
    #[serde(default)]
    pub author_removed: bool,
}

/// One side of a fork.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// The other bucket.
    pub bucket: String,
    /// The source's last change that the fork has.
    pub sequence: u64,
    /// When the fork is removed.
    pub expires: Option<Time>,
    /// Whether the source keeps the moment's versions for it, and so can't be deleted. It does while the fork is filling.
    pub pinned: bool,
}

/// The reply of `GET /B?esker-snapshots&action=measure`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusive {
    /// The objects of this step that only the snapshot keeps.
    #[serde(flatten)]
    pub held: Held,
    /// The parameter `after` of the next step, if there is one.
    pub next: Option<u64>,
}

/// A request that lists a bucket's snapshots.
pub fn list(bucket: &str) -> Request {
    Request::bucket(Method::GET, bucket).flag("esker-snapshots")
}

/// A request that changes a bucket's snapshots.
pub fn action(bucket: &str, action: &str) -> Request {
    Request::bucket(Method::POST, bucket).flag("esker-snapshots").query("action", action)
}

impl Client {
    /// A bucket's snapshots, schedules and forks.
    pub async fn snapshots(&self, bucket: &str) -> Result<Snapshots, Error> {
        self.json(list(bucket)).await
    }

    /// The objects that dropping a snapshot would release.
    pub async fn measure_snapshot(&self, bucket: &str, name: &str) -> Result<Held, Error> {
        let (mut sum, mut after) = (Held::default(), None);
        loop {
            let request =
                list(bucket).query("action", "measure").query("name", name).query_some("after", after);
            let Exclusive { held, next } = self.json(request).await?;
            (sum, after) = (Held { count: sum.count + held.count, bytes: sum.bytes + held.bytes }, next);
            if after.is_none() {
                return Ok(sum);
            }
        }
    }
}
