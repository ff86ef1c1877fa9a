//! Finds everything that has data of a key or a folder, and says what erasing does about each.

use super::selection::{Selection, covers};
use crate::request::{authorize, visible};
use esker_access::{Action, Removal};
use esker_client::api::Second;
use esker_client::api::erase::{ErasePlan, Holder, HolderKind};
use esker_client::api::mirrors::READER_PREFIX;
use esker_index::query::{CountReferences, GetFeed, GetGarbageSpan, ListSnapshots, VersionEntry};
use esker_objects::Objects;
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::bucket_access::BucketAccess;
use esker_objects::route::Route;
use esker_objects::walk::{List, Position};
use esker_rpc::walk_directory;
use esker_s3::request::Operation;
use esker_s3::request::operation::{AbortMultipartUpload, BucketSnapshots, SnapshotAction};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, GroupId, LegalHold, ManifestId, ObjectKey, Timestamp};
use futures::TryStreamExt as _;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Further holders of a kind are added up.
const NAMED_MAX: usize = 20;
/// Each key takes a query that seeks once for each snapshot.
const SNAPSHOT_KEYS_MAX: usize = 200;
/// Bounds the memory for the search for copies.
const SHARED_MAX: usize = 200_000;

const NOTES: [&str; 2] = [
    "The cluster can't see finished backups, disks and nodes that it has given up or removed, or copies with data of their own, \
     such as those that were made in parts. Remove those yourself.",
    "All other deleted data is collected early, too. A download may break off a minute after its data was deleted or replaced.",
];

const UNCOVERED: &str = "An older version that stays will become current. To keep it hidden, delete its key first, which adds a delete marker.";

/// None for the kinds from which erasing removes the data. They name nothing, so that a job's failures group by them.
fn remedy(kind: HolderKind) -> Option<&'static str> {
    use HolderKind::*;
    Some(match kind {
        Versions | Uploads | Kept | Snapshot | Other => return None,
        LockedSnapshot | Retention => "Erasing shortens no lock. Erase again once it has ended.",
        LegalHold => "Have the legal hold turned off, and erase again.",
        Denied => "Erase again as a user who may delete these versions, abort uploads and drop snapshots.",
        Source => "Erase the key at the source, and then here again.",
        Fork => "Erase the key in that bucket, too.",
        Copy => "It shares the data, so erase that key, too. Note its name: no later plan will find it.",
        Mirror => "Ask the mirror's operator to erase the key there afterwards.",
        Replication => "Replication sends no removals of versions. Remove the key's versions in that store.",
        Backup => "The job waits for it. Forget that backup afterwards, and prune its repository.",
    })
}

/// Decides as for `esker snapshot erase`.
pub(super) async fn may_erase_kept(
    sender: &Sender<'_>,
    allowed: &Allowed<'_>,
    key: &ObjectKey,
) -> Result<bool, S3Error> {
    let (bucket, action) = (allowed.bucket()?, SnapshotAction::Erase(key.clone()));
    let erase = BucketSnapshots { bucket: bucket.name.clone(), prefix: String::new(), action, mfa: None };
    let decided = authorize(sender, Operation::BucketSnapshots(erase)).await;
    Ok(visible(decided.and_then(|allowed| allowed.for_incarnation(bucket.id)))?.is_some())
}

/// The bucket's mirrors, and the targets to which it replicates the key.
pub(super) async fn other_stores(
    objects: &Objects,
    bucket: &BucketAccess,
    key: &str,
) -> Result<BTreeSet<(HolderKind, String)>, S3Error> {
    let mut stores = BTreeSet::new();
    let feed = objects.metadata.ask(bucket.group, GetFeed { bucket: bucket.id }).await?.flatten();
    for reader in feed.into_iter().flat_map(|feed| feed.readers) {
        if let Some(mirror) = reader.name.strip_prefix(READER_PREFIX) {
            stores.insert((HolderKind::Mirror, mirror.to_owned()));
        }
    }
    for configuration in bucket.replication.iter().map(|replication| &replication.configuration) {
        let target = configuration.role.rsplit(':').next().unwrap_or_default();
        for rule in &configuration.rules {
            if key.starts_with(rule.prefix()) || covers(key, rule.prefix()) {
                stores.insert((HolderKind::Replication, format!("{target}/{}", rule.destination)));
            }
        }
    }
    Ok(stores)
}

/// The plan for this sender, but for `needs_mfa`.
pub(super) async fn survey(
    objects: &Objects,
    sender: &Sender<'_>,
    allowed: &Allowed<'_>,
    key: &str,
) -> Result<ErasePlan, S3Error> {
    let bucket = allowed.bucket()?;
    let mut survey = Survey {
        selection: Selection { objects, route: bucket.route(), key },
        sender,
        allowed,
        bucket,
        now: objects.metadata.expiry_time(bucket.group).await?,
        holders: Vec::new(),
        notes: NOTES.map(str::to_owned).into(),
        keys: BTreeSet::new(),
        uncovered: None,
        shared: BTreeMap::new(),
    };
    survey.own_versions().await?;
    survey.uploads().await?;
    survey.snapshots().await?;
    survey.other_buckets().await?;
    survey.outside().await?;
    let Survey { mut holders, notes, .. } = survey;
    holders.sort_by_key(|holder| holder.kind);
    Ok(ErasePlan { bucket: bucket.name.to_string(), key: key.to_owned(), holders, notes, needs_mfa: false })
}

struct Survey<'a> {
    selection: Selection<'a>,
    sender: &'a Sender<'a>,
    allowed: &'a Allowed<'a>,
    bucket: &'a BucketAccess,
    now: Timestamp,
    holders: Vec<Holder>,
    notes: Vec<String>,
    /// The first keys that have data.
    keys: BTreeSet<ObjectKey>,
    /// The last key whose current version is to be removed.
    uncovered: Option<ObjectKey>,
    /// For each manifest with several users, how many of them have not been seen yet.
    shared: BTreeMap<ManifestId, u64>,
}

/// Reads the objects of a selection: the present ones, then the kept ones, so that one that is removed meanwhile is not missed.
struct Pages<'a> {
    selection: Selection<'a>,
    present: Option<Position>,
    kept: Option<super::selection::KeptPosition>,
}

impl<'a> Pages<'a> {
    fn of(selection: Selection<'a>, bucket: &BucketName) -> Pages<'a> {
        Pages { selection, present: Some(Position::start(bucket.as_str(), List::Versions)), kept: Some(None) }
    }

    /// The next page, and whether its objects are kept ones.
    async fn next(&mut self) -> Result<Option<(Vec<VersionEntry>, bool)>, S3Error> {
        if let Some(at) = self.present.take() {
            let (mut page, next) = self.selection.versions(&at).await?;
            page.retain(|version| version.record.object().is_some());
            self.present = next;
            return Ok(Some((page, false)));
        }
        let Some(after) = self.kept.take() else { return Ok(None) };
        let (page, next) = self.selection.kept(after).await?;
        self.kept = next.is_some().then_some(next);
        Ok(Some((page, true)))
    }
}

fn manifest(version: &VersionEntry) -> Option<ManifestId> {
    version.record.object()?.manifest
}

fn amount(version: &VersionEntry) -> (u64, u64) {
    (1, version.record.object().map_or(0, |object| object.size))
}

impl Survey<'_> {
    fn add(
        &mut self,
        kind: HolderKind,
        name: Option<String>,
        (count, bytes): (u64, u64),
        until: Option<Timestamp>,
    ) {
        let of_kind = || self.holders.iter().filter(|holder| holder.kind == kind);
        let has_room = of_kind().any(|holder| holder.name == name) || of_kind().count() < NAMED_MAX;
        let name = if has_room { name } else { Some("others".to_owned()) };
        // A lock is shown as ended no sooner than it has.
        let locked_until = until.map(|until| Second(until.plus_millis(999)));
        match self.holders.iter_mut().find(|holder| holder.kind == kind && holder.name == name) {
            Some(holder) => {
                (holder.count, holder.bytes) = (holder.count + count, holder.bytes + bytes);
                holder.locked_until = holder.locked_until.max(locked_until);
            }
            None => {
                let remedy = remedy(kind).map(str::to_owned);
                self.holders.push(Holder { kind, name, count, bytes, locked_until, remedy });
            }
        }
    }

    async fn own_versions(&mut self) -> Result<(), S3Error> {
        let (Selection { objects, route, .. }, bucket) = (self.selection, self.bucket);
        let mut pages = Pages::of(self.selection, &bucket.name);
        while let Some((page, is_kept)) = pages.next().await? {
            for versions in page.chunk_by(|one, next| one.key == next.key) {
                let key = &versions[0].key;
                if self.keys.len() <= SNAPSHOT_KEYS_MAX {
                    self.keys.insert(key.clone());
                }
                if !is_kept {
                    versions.iter().try_for_each(|version| self.present(version))?;
                    continue;
                }
                let (kind, name) = match may_erase_kept(self.sender, self.allowed, key).await? {
                    true => (HolderKind::Kept, None),
                    false => (HolderKind::Denied, Some(key.to_string())),
                };
                versions.iter().for_each(|version| self.add(kind, name.clone(), amount(version), None));
            }
            let manifests: Vec<_> = page.iter().filter_map(manifest).collect();
            let users =
                objects.metadata.ask(route.group, CountReferences { manifests: manifests.clone() }).await?;
            for (manifest, users) in manifests.into_iter().zip(users).filter(|(_, users)| *users > 1) {
                if self.shared.len() < SHARED_MAX {
                    self.shared.entry(manifest).or_insert(users);
                }
                if !self.see(manifest) {
                    self.add(HolderKind::Copy, Some("too many to search for".to_owned()), (0, 0), None);
                }
            }
        }
        Ok(())
    }

    /// Counts one user of a manifest. Returns whether it was being searched for.
    fn see(&mut self, manifest: ManifestId) -> bool {
        let Entry::Occupied(mut unseen) = self.shared.entry(manifest) else { return false };
        *unseen.get_mut() -= 1;
        if *unseen.get() == 0 {
            unseen.remove();
        }
        true
    }

    fn present(&mut self, version: &VersionEntry) -> Result<(), S3Error> {
        let (VersionEntry { key, record, .. }, bucket) = (version, self.bucket);
        let lock = record.object().map(|object| object.lock).unwrap_or_default();
        let until = lock.retention.map(|retention| retention.until).filter(|until| *until > self.now);
        let may = self.allowed.may_at_once(Action::DeleteObjectVersion, &bucket.name, key, Some(&record.id));
        let named = || Some(format!("{key}, version {}", record.id));
        let (kind, name, until) = match (bucket.mirrored(), visible(may)?) {
            (Some(source), _) => (HolderKind::Source, Some(source), None),
            _ if lock.legal_hold == Some(LegalHold::On) => (HolderKind::LegalHold, named(), None),
            _ if until.is_some() => (HolderKind::Retention, named(), until),
            (None, Some(Removal::Allowed)) => (HolderKind::Versions, None, None),
            (None, _) => (HolderKind::Denied, Some(key.to_string()), None),
        };
        if kind == HolderKind::Versions && version.latest {
            self.uncovered = Some(key.clone());
        } else if kind != HolderKind::Versions
            && self.uncovered.as_ref() == Some(key)
            && self.notes.iter().all(|note| note != UNCOVERED)
        {
            self.notes.push(UNCOVERED.to_owned());
        }
        self.add(kind, name, amount(version), until);
        Ok(())
    }

    async fn uploads(&mut self) -> Result<(), S3Error> {
        let bucket = &self.bucket.name;
        let mut next = Some(Position::start(bucket.as_str(), List::Uploads));
        while let Some(at) = next {
            let page;
            (page, next) = self.selection.uploads(&at).await?;
            for entry in page {
                let abort = AbortMultipartUpload {
                    bucket: bucket.clone(),
                    key: entry.key.clone(),
                    upload: entry.upload,
                };
                match authorize(self.sender, Operation::AbortMultipartUpload(abort)).await.map(drop) {
                    Ok(()) => self.add(HolderKind::Uploads, None, (1, 0), None),
                    Err(error) if error.code == ErrorCode::NoSuchUpload => {}
                    Err(error) if error.code != ErrorCode::AccessDenied => return Err(error),
                    Err(_) => self.add(HolderKind::Denied, Some(entry.key.to_string()), (1, 0), None),
                }
            }
        }
        Ok(())
    }

    async fn snapshots(&mut self) -> Result<(), S3Error> {
        let Selection { objects, route: Route { bucket, group }, .. } = self.selection;
        let list = async |key| objects.metadata.ask(group, ListSnapshots { bucket, key }).await;
        if list(None).await?.is_none_or(|found| found.snapshots.is_empty()) {
            return Ok(());
        }
        if self.keys.len() > SNAPSHOT_KEYS_MAX {
            self.notes.push(format!(
                "Snapshots are named for the first {SNAPSHOT_KEYS_MAX} keys; erasing covers all."
            ));
        }
        for key in std::mem::take(&mut self.keys).into_iter().take(SNAPSHOT_KEYS_MAX) {
            let may_erase = may_erase_kept(self.sender, self.allowed, &key).await?;
            for (name, snapshot, shown) in
                list(Some(key)).await?.into_iter().flat_map(|found| found.snapshots)
            {
                let Some(shown) = shown.filter(|shown| !shown.is_erased) else { continue };
                let until = snapshot.locked_until.filter(|until| *until > self.now);
                let (kind, name) = match (until, may_erase) {
                    (Some(_), _) => (HolderKind::LockedSnapshot, name.to_string()),
                    (None, true) => (HolderKind::Snapshot, name.to_string()),
                    (None, false) => (HolderKind::Denied, format!("snapshot {name}")),
                };
                self.add(kind, Some(name), (1, shown.record.object().map_or(0, |object| object.size)), until);
            }
        }
        Ok(())
    }

    /// Forks are found by the key, so also after the shared version has left this bucket. Only one group can share a manifest.
    async fn other_buckets(&mut self) -> Result<(), S3Error> {
        let (selection @ Selection { objects, key, .. }, own) = (self.selection, self.bucket);
        let mut buckets = Vec::new();
        let mut directory = walk_directory("", None, |page| objects.metadata.ask(GroupId::DIRECTORY, page));
        while let Some((name, entry)) = directory.try_next().await? {
            let is_fork = entry.origin.is_some_and(|origin| origin.ancestors().contains(&own.id));
            if entry.group == own.group {
                let route = Route { bucket: entry.id, group: entry.group };
                buckets.push((name, route, is_fork || own.ancestors().contains(&entry.id)));
            }
        }
        for (name, route, _) in buckets.iter().filter(|(.., is_related)| *is_related) {
            let mut pages = Pages::of(Selection { route: *route, ..selection }, name);
            while let Some((page, _)) = visible(pages.next().await)?.flatten() {
                for version in &page {
                    manifest(version).map(|manifest| self.see(manifest));
                    self.add(HolderKind::Fork, Some(name.to_string()), amount(version), None);
                }
            }
        }
        for (name, route, is_related) in &buckets {
            let is_seen =
                |other: &ObjectKey| (*is_related || route.bucket == own.id) && covers(key, other.as_str());
            let mut pages = Pages::of(Selection { route: *route, key: "", objects }, name);
            while !self.shared.is_empty()
                && let Some((page, _)) = visible(pages.next().await)?.flatten()
            {
                for version in page.iter().filter(|version| !is_seen(&version.key)) {
                    if manifest(version).is_some_and(|manifest| self.see(manifest)) {
                        self.add(
                            HolderKind::Copy,
                            Some(format!("{name}/{}", version.key)),
                            amount(version),
                            None,
                        );
                    }
                }
            }
        }
        if !self.shared.is_empty() {
            let name = "in a bucket that is being deleted, or changed during the search";
            self.add(HolderKind::Copy, Some(name.to_owned()), (0, 0), None);
        }
        Ok(())
    }

    async fn outside(&mut self) -> Result<(), S3Error> {
        let Selection { objects, route: Route { group, .. }, key } = self.selection;
        for (kind, name) in other_stores(objects, self.bucket, key).await? {
            self.add(kind, Some(name), (0, 0), None);
        }
        if objects.metadata.ask(group, GetGarbageSpan { now: objects.now() }).await?.first_held.is_some() {
            self.add(HolderKind::Backup, None, (0, 0), None);
        }
        Ok(())
    }
}
