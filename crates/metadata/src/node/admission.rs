//! Which commands a node takes: how many may wait, and which ones a nearly full disk has room for.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use esker_env::Clock as _;
use esker_index::command::{CommandBody, ObjectCommand, VersionCommand};
use esker_index::query::{Detail, GetBucket, GetVersion, QuerySpec as _};
use esker_kv::Reserve;
use esker_rpc::metadata::MetadataError;
use esker_types::{FormatLevel, NodeId, ObjectKey, VersionId, VersioningState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::membership::silence;
use crate::node::ration::{FreeBytes, Ration, weight};
use crate::node::{Group, NotDone, Settings, Trace};

/// What a log that can get no further segment keeps for deletions, in bytes.
const LOG_RESERVE_BYTES: u64 = 32 << 20;
/// What the log keeps for votes, memberships and purges once the disk has nothing left to give, in bytes.
const LOG_FLOOR_BYTES: u64 = 1 << 20;

/// The proposals that wait, bounded by their number and by their bytes. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Admission {
    places: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    bytes_max: usize,
    ration: Arc<Mutex<Ration>>,
}

/// The place of a proposal that waits.
#[derive(Debug)]
pub(crate) struct Place {
    _place: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

impl Admission {
    pub(super) fn new(settings: &Settings) -> Admission {
        let bytes_max = settings.proposals_bytes_max.min(Semaphore::MAX_PERMITS);
        Admission {
            places: Arc::new(Semaphore::new(settings.proposals_max)),
            bytes: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
            ration: Arc::new(Mutex::new(Ration::new(settings.garbage_grace))),
        }
    }

    fn enter(&self, bytes: usize) -> Option<Place> {
        let bytes = u32::try_from(bytes.min(self.bytes_max)).ok()?;
        Some(Place {
            _place: Arc::clone(&self.places).try_acquire_owned().ok()?,
            _bytes: Arc::clone(&self.bytes).try_acquire_many_owned(bytes).ok()?,
        })
    }
}

impl Group {
    /// A place for a command of so many bytes.
    ///
    /// # Errors
    /// `Unavailable` if too much waits already. Waiting here, too, would only hide that.
    pub(crate) fn admit(&self, bytes: usize) -> Result<Place, MetadataError> {
        let full = || MetadataError::Unavailable("too many proposals wait".to_owned());
        self.parts.admission.enter(bytes).ok_or_else(full)
    }

    /// Whether the group is at this format level, though the rows do not say so: the entry that raised it may be committed and
    /// not applied yet, if this replica has begun to lead. A command of a higher level must not get into the log, since a
    /// replica of an earlier release could not read it there.
    pub(super) async fn has_reached(&self, level: FormatLevel, limit: Duration) -> Result<bool, NotDone> {
        let index = self.read_index_here().await?;
        let mut applied = self.rows().watch_applied();
        let reached = tokio::time::timeout(limit, applied.wait_for(|entries| *entries > index)).await;
        match reached {
            Ok(Ok(_)) => Ok(self.rows().level() >= level),
            Ok(Err(_)) | Err(_) => Err(NotDone::NotLeader(Trace::None)),
        }
    }

    /// Whether the disk of the log and the rows has space for a command of so many bytes. Neither may ever meet a
    /// full disk: they could not go on.
    pub(super) fn has_room_for(&self, body: &CommandBody, bytes: u64) -> bool {
        (self.has_room_for_data() || !body.adds_data())
            && (self.disk_free_bytes() >= self.reserve().deletion_floor() || body.deletions() == 0)
            && self.has_room_for_entries(bytes)
    }

    fn only_adds_markers(&self, body: &CommandBody) -> bool {
        let (bucket, keys) = match body.unguarded() {
            CommandBody::Object(ObjectCommand::DeleteObject(delete)) if delete.version.is_none() => {
                (delete.target.bucket, vec![&delete.target.key])
            }
            CommandBody::Version(VersionCommand::ExpireObjects(expire)) => {
                (expire.bucket, expire.objects.iter().map(|(key, _)| key).collect())
            }
            _ => return false,
        };
        let rows = self.rows().view();
        let replaces_nothing = |key: &ObjectKey| {
            let null = GetVersion {
                bucket,
                key: key.clone(),
                version: Some(VersionId::Null),
                detail: Detail::Record,
            };
            matches!(null.answer(&*rows), Ok(Some(answer)) if answer.found.is_none())
        };
        let found = GetBucket { bucket }.answer(&*rows).ok().flatten();
        found.is_some_and(|bucket| match bucket.versioning {
            VersioningState::Unversioned => false,
            VersioningState::Enabled => true,
            VersioningState::Suspended => keys.into_iter().all(replaces_nothing),
        })
    }

    /// Counts a command's deletions against their ration, or refuses it to leave the room that it takes to free space.
    pub(super) fn admit_deletions(
        &self,
        body: &CommandBody,
        command_bytes: usize,
        patience: Duration,
    ) -> Result<(), NotDone> {
        if body.deletions() == 0 && !body.adds_data() {
            return Ok(());
        }
        let ration = || self.parts.admission.ration.lock().unwrap_or_else(PoisonError::into_inner);
        let (free, reserve) = (self.disk_free_bytes(), self.reserve());
        let followers = self.followers_marker_allowance(patience);
        let needs_exhausted = followers.is_some();
        // Data gets this far only with room.
        if body.adds_data() || (free >= reserve.0 && !needs_exhausted) {
            ration().reset();
            return Ok(());
        }
        let weight = weight(body, command_bytes);
        if self.only_adds_markers(body) {
            let own = (free < reserve.marker_floor()).then(|| self.marker_allowance());
            // A lifecycle rule would use up all of it in one pass, and leave none to clients.
            let parts = if matches!(body.unguarded(), CommandBody::Version(_)) { 2 } else { 1 };
            let bytes_max = own.into_iter().chain(followers).min().map(|bytes| bytes / parts);
            if ration().admit_markers(weight, bytes_max) {
                return Ok(());
            }
            // The keeper lets a node with room lead. That helps unless it needs a full one, too.
            let may_wait = !needs_exhausted && self.others_have_room();
            return Err(if may_wait {
                NotDone::NotLeader(Trace::None)
            } else {
                NotDone::Failed(MetadataError::Full)
            });
        }
        let known = if needs_exhausted && free > reserve.follower_floor() {
            FreeBytes::Below(reserve.follower_floor())
        } else {
            FreeBytes::Exactly(free)
        };
        ration()
            .admit(weight, known, Instant::now())
            .then_some(())
            .ok_or(NotDone::Failed(MetadataError::Rationed))
    }

    /// Whether there is space for entries that a leader has accepted.
    pub(crate) fn has_room_for_entries(&self, bytes: u64) -> bool {
        let wal = &self.parts.wal;
        let log_has_room = !wal.is_low() || wal.free_bytes() >= LOG_FLOOR_BYTES.saturating_add(bytes);
        log_has_room && self.disk_free_bytes() >= self.reserve().command_floor()
    }

    /// Whether there is space to start receiving a snapshot. The receiver checks again for each chunk.
    pub(crate) fn has_room_for_snapshot(&self) -> bool {
        self.has_room_for_entries(0) && self.disk_free_bytes() >= self.reserve().upkeep_floor()
    }

    /// Whether there is space for commands that add data.
    pub(crate) fn has_room_for_data(&self) -> bool {
        !self.is_log_full() && self.disk_free_bytes() >= self.reserve().0
    }

    /// Whether the log takes no more data until it is purged.
    pub(super) fn is_log_full(&self) -> bool {
        self.parts.wal.is_low() && self.parts.wal.free_bytes() < LOG_RESERVE_BYTES
    }

    /// Whether more data from a leader would use up the room for deletions.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.is_log_full() || self.disk_free_bytes() < self.reserve().follower_floor()
    }

    /// Whether this leader has no majority without followers that are exhausted. A follower can't pick among entries: once data
    /// has filled its disk, it refuses the deletions behind that data, too. Those silent for over `patience` don't count.
    pub(super) fn depends_on_exhausted(&self, patience: Duration) -> bool {
        self.followers_marker_allowance(patience).is_some()
    }

    /// The bytes that this disk allows delete markers, once they are rationed.
    pub(crate) fn marker_allowance(&self) -> u64 {
        self.reserve().marker_allowance(self.disk_free_bytes())
    }

    /// The same for the fullest of the exhausted followers that this leader depends on, if there is one.
    fn followers_marker_allowance(&self, patience: Duration) -> Option<u64> {
        let exhausted = self.parts.conditions.exhausted();
        if exhausted.is_empty() {
            return None;
        }
        self.observe().look(|metrics| {
            let voters = || metrics.membership_config.voter_ids().map(NodeId);
            let answers = |node: &NodeId| {
                *node == self.node()
                    || silence(*node, metrics)
                        .or_else(|| self.followers().known_for(*node))
                        .is_none_or(|silence| silence <= patience)
            };
            let mut allowances: Vec<_> =
                voters().filter(answers).map(|node| exhausted.get(&node).copied()).collect();
            allowances.sort_by_key(|bytes| std::cmp::Reverse(bytes.unwrap_or(u64::MAX)));
            allowances.into_iter().take(voters().count() / 2 + 1).flatten().min()
        })
    }

    /// Whether there is space to keep the log for replicas that catch up. That ends well before writes are refused.
    pub(super) fn has_room_for_pinned_log(&self) -> bool {
        !self.parts.wal.is_low() && self.disk_free_bytes() / 2 >= self.reserve().0
    }

    /// If this replica leads, a voter that has the room and the clock to lead.
    pub(crate) fn roomier(&self) -> Option<NodeId> {
        let now = self.time().now();
        self.best_follower(|node| self.parts.conditions.has_room(node) && self.time().shows(node, now))
    }

    /// Whether another voter may have room, as far as is known.
    pub(super) fn others_have_room(&self) -> bool {
        let own = self.node();
        self.observe().look(|metrics| {
            let mut others = metrics.membership_config.voter_ids().map(NodeId).filter(|node| *node != own);
            others.any(|node| self.parts.conditions.has_room(node))
        })
    }

    fn disk_free_bytes(&self) -> u64 {
        self.parts.wal.disk_free_bytes()
    }

    fn reserve(&self) -> Reserve {
        Reserve(self.parts.settings.disk_reserve_bytes)
    }
}
