//! Backups and prunes that overlap, stall and die at any request.

use super::plan::{Listed, Plan, plan};
use crate::piece::{self, PieceId};
use crate::*;
use async_trait::async_trait;
use esker_env::{Disk as _, DiskOperation, Fault, FaultDuration, ManualClock, SeededRandom, SimDisk};
use esker_types::{BlobId, ClusterId, DataId, Timestamp};
use futures::future::LocalBoxFuture;
use futures::{FutureExt as _, TryStreamExt as _};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

#[derive(Default)]
struct Files {
    present: BTreeMap<String, Bytes>,
    /// Deleted since the last sync, so a power cut may bring them back.
    unsynced: BTreeMap<String, Bytes>,
    /// What deletions fail with.
    failure: Option<fn() -> Error>,
    has_stray_deletions: bool,
    archived: BTreeSet<String>,
}

/// A store that returns to the scheduler after each request.
#[derive(Clone, Default)]
struct Stepped(Arc<Mutex<Files>>);

impl Stepped {
    fn files(&self) -> MutexGuard<'_, Files> {
        self.0.lock().unwrap()
    }
}

async fn step<T>(reply: T) -> Result<T, Error> {
    tokio::task::yield_now().await;
    Ok(reply)
}

#[async_trait]
impl Store for Stepped {
    fn location(&self) -> String {
        "memory".to_owned()
    }

    async fn put(&self, name: &str, file: Bytes) -> Result<(), Error> {
        self.files().present.insert(name.to_owned(), file);
        step(()).await
    }

    async fn delete(&self, name: &str) -> Result<Deletion, Error> {
        {
            let mut files = self.files();
            if let Some(failure) = files.failure {
                return Err(failure());
            }
            let deleted = files.present.remove_entry(name);
            files.unsynced.extend(deleted);
        }
        step(Deletion::Freed).await
    }

    fn has_stray_deletions(&self) -> bool {
        self.files().has_stray_deletions
    }

    async fn sync(&self) -> Result<(), Error> {
        self.files().unsynced.clear();
        step(()).await
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        if self.files().archived.contains(name) {
            return Err(Error::Archived(name.to_owned()));
        }
        let file = self.files().present.get(name).cloned();
        step(file).await
    }

    async fn state(&self, name: &str) -> Result<FileState, Error> {
        Ok(self.get(name).await?.map_or(FileState::Missing, |file| FileState::Present(file.len() as u64)))
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let prefix = format!("{folder}/");
        let within = |name: &String| name.strip_prefix(&prefix).map(str::to_owned);
        let names: Vec<_> = self.files().present.keys().filter_map(within).collect();
        // Steps for 500 empty folders would drown the others.
        if names.is_empty() { Ok(names) } else { step(names).await }
    }
}

struct Zeros;

#[async_trait]
impl BlobSource for Zeros {
    async fn blob(&self, _: BlobId, _: u64) -> Result<Option<Bytes>, Error> {
        Ok(Some(Bytes::from_static(&[0])))
    }
}

/// Few objects, so that backups share files and return to earlier ones. They lie in folders that different passes sweep.
fn objects(set: u8) -> impl Iterator<Item = DataId> {
    (0..3).filter(move |bit| set >> bit & 1 == 1).map(|bit: u8| DataId::from_bytes([bit * 127; 16]))
}

/// Files that look much like a repository's own.
fn strays() -> [String; 7] {
    let (data, piece) = ("ab".repeat(16), "ab".repeat(32));
    [
        "backups/Thumbs.db".to_owned(),
        "leases/1-ended".to_owned(),
        format!("blobs/00/{data}-0"),
        format!("blobs/ab/{data}-00"),
        format!("blobs/ab/{data}-0.bak"),
        format!("pieces/00/{piece}"),
        format!("pieces/ab/{}", piece.to_uppercase()),
    ]
}

struct World {
    store: Stepped,
    repository: Repository,
    clock: ManualClock,
    /// The files of each backup that was attempted, by the file of its catalog.
    needs: Mutex<BTreeMap<String, Vec<String>>>,
}

impl World {
    fn new() -> World {
        let store = Stepped::default();
        store.files().present.extend(strays().map(|name| (name, Bytes::new())));
        let repository = Repository::new(Box::new(store.clone()), Check::Length);
        World { store, repository, clock: ManualClock::new(Timestamp(0)), needs: Mutex::default() }
    }

    /// The same on a disk. `store` is then unused. The seed names temporary files, so each process needs its own.
    fn on(disk: &SimDisk, seed: u64) -> World {
        let (disk, random) = (Arc::new(disk.clone()), Arc::new(SeededRandom::new(seed)));
        let store = DirectoryStore { disk, root: "/backup".into(), random };
        World { repository: Repository::new(Box::new(store), Check::Length), ..World::new() }
    }

    /// Backs up a set of objects as of a time, which also serves as the holder.
    async fn back_up(&self, time: u64, set: u8) -> Result<Catalog, Error> {
        let lease = Lease::take(&self.repository, Purpose::Backup, time, &self.clock).await?;
        while lease.rival().await?.is_some() {
            lease.renew().await?;
        }
        let mut writer = IndexWriter::new(&self.repository, |_| false);
        writer.add(esker_types::GroupId::DIRECTORY, vec![("Irow".into(), vec![set].into())]).await?;
        let (mut catalog, mut copied) =
            writer.finish(ClusterId::from_bytes([1; 16]), |_| Origin::Live).await?;
        catalog.time = Timestamp(time);
        for data in objects(set) {
            let list =
                piece::encode(&[(data.as_bytes().to_vec().into(), 1u64.to_be_bytes().to_vec().into())]);
            let id = PieceId::of(&list);
            if !self.repository.has(&id.name(), list.len() as u64).await? {
                self.repository.write(&id.name(), &list).await?;
            }
            catalog.data.push(id);
        }
        let blobs = self.repository.blobs(&catalog).try_concat().await?;
        self.repository.copy_blobs(&blobs, &Zeros, &mut copied).await?;
        let pieces = catalog.rows.iter().chain(&catalog.data).map(|id| id.name());
        let files = pieces.chain(blobs.iter().map(|(blob, _)| file::blob_name(*blob))).collect();
        self.needs.lock().unwrap().insert(format!("backups/{}", catalog.name()), files);
        lease.commit(&catalog).await?;
        lease.end().await.map(|()| catalog)
    }

    /// Leaves the catalog of a salvage without data.
    async fn salvage(&self, time: u64) -> Result<Catalog, Error> {
        let (writer, origin) =
            (IndexWriter::new(&self.repository, |_| false), Origin::Salvaged { term: 1, index: time });
        let (catalog, _) = writer.finish(ClusterId::from_bytes([1; 16]), |_| origin).await?;
        let catalog = Catalog { time: Timestamp(time), ..catalog };
        self.repository.write(&format!("backups/{}", catalog.name()), &catalog.encode()).await?;
        Ok(catalog)
    }

    async fn prune(&self, fresh: &Catalog, keep: usize) -> Result<Pruned, Error> {
        let lease = Lease::take(&self.repository, Purpose::Prune, !fresh.time.0, &self.clock).await?;
        let pruned = lease.prune(fresh, &|_| true, &BTreeSet::new(), NonZeroUsize::new(keep).unwrap()).await;
        lease.end().await.and(pruned)
    }

    /// All files but leases.
    fn contents(&self) -> BTreeSet<String> {
        self.store.files().present.keys().filter(|name| !name.starts_with("leases/")).cloned().collect()
    }

    /// Asserts that every backup is whole, also after a power cut. Returns their catalogs' files.
    fn whole_backups(&self) -> BTreeSet<String> {
        let (files, needs) = (self.store.files(), self.needs.lock().unwrap());
        for (catalog, needed) in &*needs {
            if files.present.contains_key(catalog) || files.unsynced.contains_key(catalog) {
                let missing = needed.iter().find(|name| !files.present.contains_key(*name));
                assert_eq!(missing, None, "{catalog} is not whole");
            }
        }
        assert!(strays().iter().all(|name| files.present.contains_key(name)));
        needs.keys().filter(|name| files.present.contains_key(*name)).cloned().collect()
    }
}

/// Runs a future that has the store to itself.
fn finish<T>(future: impl Future<Output = T>) -> T {
    let mut future = std::pin::pin!(future);
    std::iter::repeat_with(|| future.as_mut().now_or_never()).flatten().next().unwrap()
}

#[derive(Clone, Debug)]
enum Event {
    /// A command makes so many requests. One that gets no further turn has died.
    Turn(usize, usize),
    /// Minutes pass, in which no command makes any.
    Pause(u64),
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let turn = (0..3usize, 1..25usize).prop_map(|(command, requests)| Event::Turn(command, requests));
    let pause = prop_oneof![Just(15), Just(61)].prop_map(Event::Pause);
    prop::collection::vec(prop_oneof![12 => turn, 1 => pause], 0..40)
}

proptest! {
    #[test]
    fn every_backup_stays_whole_however_backups_and_prunes_overlap(
        earlier in prop::collection::vec(0..8u8, 0..4),
        commands in prop::array::uniform3((0..8u8, 1..4usize)),
        events in events(),
    ) {
        let world = &World::new();
        for (time, set) in (1..).zip(earlier) {
            finish(world.back_up(time, set)).unwrap();
        }
        let fewest = commands.iter().map(|(_, keep)| *keep).min().unwrap();
        let start = |(time, (set, keep))| -> LocalBoxFuture<'_, _> {
            async move { world.prune(&world.back_up(time, set).await?, keep).await }.fuse().boxed_local()
        };
        let mut commands: Vec<_> = (10..).zip(commands).map(start).collect();
        let mut seen = world.whole_backups();
        for event in events {
            match event {
                Event::Pause(minutes) => world.clock.advance(Duration::from_secs(minutes * 60)),
                Event::Turn(command, requests) => for _ in 0..requests {
                    let _ = (&mut commands[command]).now_or_never();
                    let present = world.whole_backups();
                    seen.extend(present.iter().cloned());
                    prop_assert!(seen.iter().rev().take(fewest).all(|newest| present.contains(newest)));
                },
            }
        }

        // Whatever the dead have left behind, a later prune leaves only what its backup needs.
        drop(commands);
        world.clock.advance(Duration::from_secs(61 * 60));
        let last = finish(world.back_up(20, 0b101)).unwrap();
        finish(world.prune(&last, 1)).unwrap();
        let catalog = format!("backups/{}", last.name());
        let mut expected: BTreeSet<_> = world.needs.lock().unwrap()[&catalog].iter().cloned().collect();
        expected.extend(strays().into_iter().filter(|name| !name.starts_with("leases/")).chain([catalog]));
        prop_assert_eq!(world.contents(), expected);
        let leases = finish(world.store.list("leases")).unwrap();
        prop_assert_eq!(leases.len(), 3, "the prune's own, and a stray one: {:?}", leases);
    }
}

#[test]
fn the_plan_counts_only_regular_backups_of_the_cluster_and_keeps_the_fresh_one() {
    let salvaged = Origin::Salvaged { term: 1, index: 1 };
    let backups =
        [("a", 2, Origin::Live), ("b", 1, Origin::Live), ("c", 1, Origin::Live), ("d", 1, Origin::Live)];
    let backups =
        backups.into_iter().chain([("e", 1, salvaged), ("f", 2, Origin::Live), ("g", 1, Origin::Live)]);
    let listed = |(name, cluster, origin): (&str, u8, Origin)| Listed {
        name: name.to_owned(),
        cluster: ClusterId::from_bytes([cluster; 16]),
        origin,
        is_own: name != "g",
    };
    let backups: Vec<_> = backups.map(listed).collect();
    let names = |letters: &str| letters.chars().map(String::from).collect();
    for (fresh, keep, kept, removed) in
        [("d", 1, "d", "bc"), ("d", 2, "cd", "b"), ("d", 9, "bcd", ""), ("b", 1, "bd", "c")]
    {
        let expected = Plan {
            kept: names(kept),
            exempt: names("aef"),
            unrecognized: names("g"),
            removed: names(removed),
        };
        assert_eq!(plan(&backups, fresh, NonZeroUsize::new(keep).unwrap()), Some(expected));
    }
    assert_eq!(plan(&backups, "unlisted", NonZeroUsize::MIN), None);
}

#[test]
fn nothing_is_deleted_while_a_kept_backup_is_unreadable() {
    let world = World::new();
    let [_, kept, fresh] =
        [(1, 0b001), (2, 0b010), (3, 0b100)].map(|(time, set)| finish(world.back_up(time, set)).unwrap());
    let before = world.contents();
    for name in [format!("backups/{}", kept.name()), kept.rows[0].name(), kept.data[0].name()] {
        let whole = world.store.files().present.insert(name.clone(), "damaged".into()).unwrap();
        let error = finish(world.prune(&fresh, 2)).unwrap_err();
        assert!(matches!(&error, Error::Unprunable { backup, .. } if *backup == kept.name()), "{error}");
        assert_eq!(world.contents(), before);
        world.store.files().present.insert(name, whole);
    }
    assert_eq!(finish(world.prune(&fresh, 2)).unwrap().files, 3);
}

#[test]
fn backups_wait_after_a_deletion_that_may_still_take_effect_but_not_after_a_refused_one() {
    let refused: fn() -> Error = || Error::Undeletable { file: String::new(), why: String::new() };
    for (failure, must_wait) in [(refused, false), (|| Error::Store("no reply".to_owned()), true)] {
        let world = World::new();
        let [_, fresh] = [1, 2].map(|time| finish(world.back_up(time, 1)).unwrap());
        world.store.files().failure = Some(failure);
        finish(world.prune(&fresh, 1)).unwrap_err();
        let next = finish(Lease::take(&world.repository, Purpose::Backup, 3, &world.clock)).unwrap();
        assert_eq!(finish(next.rival()).unwrap().is_some(), must_wait);
    }
}

#[test]
fn a_renewed_lease_keeps_prunes_away_for_hours() {
    let world = World::new();
    let fresh = finish(world.back_up(1, 1)).unwrap();
    let slow = finish(Lease::take(&world.repository, Purpose::Backup, 2, &world.clock)).unwrap();
    for _ in 0..36 {
        world.clock.advance(Lease::RENEWAL_INTERVAL);
        finish(slow.renew()).unwrap();
    }
    assert!(finish(world.prune(&fresh, 1)).unwrap().rival.is_some());
    finish(slow.commit(&fresh)).unwrap();
}

#[test]
fn blobs_and_shards_that_no_catalog_names_stay_until_the_mark_of_a_salvage_is_removed() {
    let world = World::new();
    let (cluster, blob) =
        (ClusterId::from_bytes([2; 16]), BlobId { data: DataId::from_bytes([9; 16]), chunk: 0 });
    let salvage = finish(Lease::take(&world.repository, Purpose::Backup, 1, &world.clock)).unwrap();
    finish(salvage.mark_salvage(cluster)).unwrap();
    finish(world.repository.copy_blobs(&[(blob, 1)], &Zeros, &mut Copied::default())).unwrap();
    let files = [file::blob_name(blob), file::shard_name(blob, [1; 16])];
    finish(world.repository.write(&files[1], b"shard")).unwrap();
    finish(salvage.end()).unwrap();

    let (fresh, mark) = (finish(world.back_up(2, 1)).unwrap(), format!("salvages/{cluster}"));
    assert_eq!(finish(world.prune(&fresh, 1)).unwrap().salvages, [mark.as_str()]);
    assert!(files.iter().all(|file| world.contents().contains(file)));
    world.store.files().present.remove(&mark);
    finish(world.prune(&fresh, 1)).unwrap();
    assert!(!files.iter().any(|file| world.contents().contains(file)));
}

#[test]
fn shards_of_data_in_use_go_once_their_whole_blob_is_intact_and_right() {
    let world = World::new();
    let fresh = finish(world.back_up(1, 0b111)).unwrap();
    let blobs: Vec<_> = objects(0b111).map(|data| BlobId { data, chunk: 0 }).collect();
    let layout = esker_erasure::Layout::new(esker_erasure::Coder::new(1, 1).unwrap(), 1).unwrap();
    // All whole blobs are one zero, so the second is wrong. The third rots.
    for (blob, byte) in blobs.iter().zip([0, 1, 0]) {
        let mut buffer = vec![0; layout.buffer_length()];
        buffer[0] = byte;
        let trailers = esker_erasure::encode(*blob, layout, &mut buffer).unwrap().trailers;
        let shard = [&buffer[layout.payload(0)], &trailers[0][..]].concat();
        finish(world.repository.write(&file::shard_name(*blob, [1; 16]), &shard)).unwrap();
    }
    world.store.files().present.insert(file::blob_name(blobs[2]), file::encode("another name", &[0]));
    finish(world.prune(&fresh, 1)).unwrap();
    let has_shard = |blob: &BlobId| world.contents().contains(&file::shard_name(*blob, [1; 16]));
    assert_eq!(blobs.iter().map(has_shard).collect::<Vec<_>>(), [false, true, true]);
    assert_eq!(world.whole_backups().len(), 1);
}

#[test]
fn a_backup_fails_if_a_prune_with_a_fast_clock_took_its_lease_for_spent() {
    let world = World::new();
    let fresh = finish(world.back_up(1, 1)).unwrap();
    let own_clock = ManualClock::new(Timestamp(0));
    let running = finish(Lease::take(&world.repository, Purpose::Backup, 2, &own_clock)).unwrap();
    world.clock.advance(Duration::from_secs(61 * 60));
    assert_eq!(finish(world.prune(&fresh, 1)).unwrap().rival, None);
    own_clock.advance(Lease::RENEWAL_INTERVAL);
    finish(running.renew()).unwrap();
    assert!(matches!(finish(running.commit(&fresh)), Err(Error::LeaseRemoved { .. })));
}

#[test]
fn backups_wait_after_a_deletion_that_only_a_retry_confirmed() {
    let world = World::new();
    let [_, fresh] = [1, 2].map(|time| finish(world.back_up(time, 1)).unwrap());
    world.store.files().has_stray_deletions = true;
    finish(world.prune(&fresh, 1)).unwrap();
    let next = finish(Lease::take(&world.repository, Purpose::Backup, 3, &world.clock)).unwrap();
    assert!(finish(next.rival()).unwrap().is_some());
}

/// The files below a folder, except leases.
fn files_on(disk: &SimDisk, folder: &std::path::Path) -> BTreeSet<String> {
    let within = |entry: esker_env::DirEntry| match (folder.join(&entry.name), entry.kind) {
        _ if entry.name == "leases" => BTreeSet::new(),
        (path, esker_env::EntryKind::File) => {
            [path.strip_prefix("/backup").unwrap().display().to_string()].into()
        }
        (path, _) => files_on(disk, &path),
    };
    disk.list(folder).unwrap().into_iter().flat_map(within).collect()
}

#[tokio::test]
async fn a_power_cut_at_any_step_of_a_prune_leaves_whole_backups_and_the_next_prune_cleans_up() {
    let filled = SimDisk::new();
    let world = World::on(&filled, 1);
    let mut catalogs = Vec::new();
    for (time, set) in [(1, 0b001), (2, 0b011), (3, 0b100)] {
        catalogs.push(world.back_up(time, set).await.unwrap());
    }
    // As a killed backup leaves it.
    world.repository.write("blobs/00/.0123456789abcdef.tmp", b"").await.unwrap();
    let (fresh, needs) = (&catalogs[2], world.needs.into_inner().unwrap());
    let catalog = format!("backups/{}", fresh.name());
    let expected: BTreeSet<_> = needs[&catalog].iter().chain([&catalog]).cloned().collect();

    for operation in [DiskOperation::Remove, DiskOperation::SyncDir] {
        for after in 0.. {
            let disk = filled.copy();
            disk.inject(Fault {
                operation,
                after,
                kind: std::io::ErrorKind::Other,
                duration: FaultDuration::Forever,
            });
            let has_finished = World::on(&disk, 2).prune(fresh, 1).await.is_ok();
            for seed in 0..3 {
                let disk = disk.power_cut(&SeededRandom::new(after * 3 + seed));
                let files = files_on(&disk, "/backup".as_ref());
                for (catalog, needed) in needs.iter().filter(|(catalog, _)| files.contains(*catalog)) {
                    assert!(
                        needed.iter().all(|file| files.contains(file)),
                        "{catalog}, {operation:?} {after}"
                    );
                }
                let next = World::on(&disk, 3);
                next.clock.advance(Duration::from_secs(61 * 60));
                next.prune(fresh, 1).await.unwrap();
                assert_eq!(files_on(&disk, "/backup".as_ref()), expected, "{operation:?} {after}");
            }
            if has_finished {
                assert!(after > 5, "{operation:?} happened only {after} times");
                break;
            }
        }
    }
}

#[test]
fn an_archived_catalog_stops_the_restore_of_a_salvage_only_if_it_may_be_the_best_survivors() {
    let world = World::new();
    let [old_salvage, rival, best] = [1, 4, 5].map(|time| finish(world.salvage(time)).unwrap());
    let [old_backup, _] = [2, 3].map(|time| finish(world.back_up(time, 1)).unwrap());
    let newest_without = |archived: &Catalog| {
        world.store.files().archived.insert(format!("backups/{}", archived.name()));
        finish(world.repository.newest())
    };
    assert_eq!(newest_without(&old_backup).unwrap(), best);
    assert_eq!(newest_without(&old_salvage).unwrap(), best);
    assert!(matches!(newest_without(&rival), Err(Error::Archived(_))));
}

#[test]
fn coded_data_that_no_catalog_names_stays_as_long_as_a_salvaged_backup() {
    let world = World::new();
    let blob = |data, chunk| BlobId { data: DataId::from_bytes([data; 16]), chunk };
    let files =
        [file::shard_name(blob(9, 0), [1; 16]), file::blob_name(blob(9, 1)), file::blob_name(blob(8, 0))];
    files.iter().for_each(|file| finish(world.repository.write(file, b"bytes")).unwrap());
    let (salvaged, fresh) = (finish(world.salvage(1)).unwrap(), finish(world.back_up(2, 1)).unwrap());
    let prune = || {
        let nameless = finish(world.prune(&fresh, 1)).unwrap().nameless;
        (nameless, files.each_ref().map(|file| world.contents().contains(file)))
    };
    assert_eq!(prune(), (2, [true, true, false]));
    world.store.files().present.remove(&format!("backups/{}", salvaged.name()));
    assert_eq!(prune(), (0, [false; 3]));
}

#[test]
fn partial_backups_age_out_but_displace_none() {
    let cluster = ClusterId::from_bytes([1; 16]);
    let backups = ["1-partial", "2", "3-partial", "4-partial", "5"].map(|name| Listed {
        name: name.to_owned(),
        cluster,
        origin: Origin::Live,
        is_own: true,
    });
    assert_eq!(plan(&backups, "5", NonZeroUsize::new(2).unwrap()).unwrap().removed, ["1-partial"]);
}
