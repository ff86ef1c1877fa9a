//! A store on a real file system that is nearly full.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]
#![allow(clippy::disallowed_methods, reason = "the tests fill real disks")]

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use esker_kv::{Batch, Durability, Engine as _, FjallEngine, Options, Reserve};

const MIB: u64 = 1 << 20;

struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    /// None without the right to mount.
    fn mount() -> Option<SmallDisk> {
        let dir = tempfile::tempdir().unwrap();
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", "size=64m", "none"]).arg(dir.path()).status();
        let is_mounted = mounted.is_ok_and(|status| status.success());
        assert!(is_mounted || std::env::var_os("CI").is_none(), "CI mounts a small disk");
        is_mounted.then(|| SmallDisk(dir))
    }

    fn free_bytes(&self) -> u64 {
        let space = rustix::fs::statvfs(self.0.path()).unwrap();
        space.f_bavail * space.f_frsize
    }

    /// Resizes another file, so that this much is free.
    fn leave(&self, bytes: u64) {
        let filler =
            std::fs::File::options().create(true).append(true).open(self.0.path().join("filler")).unwrap();
        let length = (filler.metadata().unwrap().len() + self.free_bytes()).saturating_sub(bytes).max(1);
        filler.set_len(length).unwrap();
        rustix::fs::fallocate(&filler, rustix::fs::FallocateFlags::empty(), 0, length).unwrap();
    }

    /// The table files of the first keyspace of a caller.
    fn tables(&self) -> Vec<PathBuf> {
        let folder = self.0.path().join("kv/keyspaces/2/tables");
        folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect()
    }

    /// Holds up the next reader of a file. Returns the file's bytes.
    fn replace_with_pipe(&self, file: &Path) -> Vec<u8> {
        let bytes = std::fs::read(file).unwrap();
        std::fs::rename(file, self.0.path().join("aside")).unwrap();
        rustix::fs::mkfifoat(rustix::fs::CWD, file, rustix::fs::Mode::RWXU).unwrap();
        bytes
    }

    fn restore(&self, file: &Path) {
        std::fs::rename(self.0.path().join("aside"), file).unwrap();
    }

    fn open(&self, memtable_bytes: u64) -> FjallEngine {
        let options = Options { memtable_bytes, ..Options::default() };
        let engine = FjallEngine::open(&self.0.path().join("kv"), &options).unwrap();
        engine.set_reserve(Reserve(0));
        engine
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(self.0.path()).status();
    }
}

/// Scattered, so that all tables overlap.
fn key(number: u32) -> Vec<u8> {
    number.wrapping_mul(0x9e37_79b9).to_be_bytes().to_vec()
}

/// Writes rows of 16 KiB.
fn put(engine: &FjallEngine, numbers: std::ops::Range<u32>) {
    let rows = engine.open_keyspace("rows").unwrap();
    for number in numbers {
        let mut batch = Batch::new();
        batch.put(&rows, key(number), key(number).repeat(4096));
        engine.commit(batch, Durability::Buffered).unwrap();
    }
}

fn assert_rows(engine: &FjallEngine, count: u32) {
    let rows = engine.open_keyspace("rows").unwrap();
    assert!(
        (0..count).all(|n| engine.get(&rows, &key(n)).unwrap().is_some_and(|row| row == key(n).repeat(4096)))
    );
}

#[test]
fn a_memtable_that_does_not_fit_waits_also_across_a_restart() {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB);
    disk.leave(2 * MIB);
    put(&engine, 0..80);
    assert_eq!(engine.spare_bytes(), 0);
    drop(engine);
    let engine = disk.open(MIB);
    put(&engine, 80..100);
    assert_rows(&engine, 100);
}

#[test]
fn a_merge_that_does_not_fit_neither_fills_the_disk_nor_stalls_commits() {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB / 2);
    // There is room for a flush, but never for merging four.
    engine.set_reserve(Reserve(8 * MIB));
    for step in 0..200 {
        disk.leave(4 * MIB);
        put(&engine, 4 * step..4 * step + 4);
    }
    assert_rows(&engine, 800);

    disk.leave(64 * MIB);
    let begun = Instant::now();
    // Unflushed rows count against the spare bytes.
    while engine.spare_bytes() + 3 * MIB < disk.free_bytes() {
        assert!(begun.elapsed() < Duration::from_secs(60), "flushes have not resumed");
        put(&engine, 0..1);
        std::thread::park_timeout(Duration::from_millis(100));
    }
    drop(engine);
    assert_rows(&disk.open(MIB), 800);
}

fn delete(engine: &FjallEngine, numbers: std::ops::Range<u32>) {
    let (rows, mut batch) = (engine.open_keyspace("rows").unwrap(), Batch::new());
    for number in numbers {
        batch.delete(&rows, key(number));
    }
    engine.commit(batch, Durability::Synced).unwrap();
}

fn await_that(what: &str, is_reached: impl Fn() -> bool) {
    let begun = Instant::now();
    while !is_reached() {
        assert!(begun.elapsed() < Duration::from_secs(60), "timed out until {what}");
        std::thread::park_timeout(Duration::from_millis(1));
    }
}

/// Opens a pipe for writing once it has a reader.
fn await_reader(pipe: &Path) -> std::fs::File {
    let (pipe, (sender, opened)) = (pipe.to_owned(), std::sync::mpsc::channel());
    std::thread::spawn(move || sender.send(std::fs::File::options().write(true).open(pipe).unwrap()));
    opened.recv_timeout(Duration::from_secs(60)).expect("the pipe is read")
}

/// Adds 16 runs of 0.5 MiB to level zero, without ever leaving the room to merge them. Returns the new number of rows.
fn jam(disk: &SmallDisk, engine: &FjallEngine, mut count: u32) -> u32 {
    engine.open_keyspace("rows").unwrap();
    let (reserve, before) = (Reserve(8 * MIB), disk.tables().len());
    engine.set_reserve(reserve);
    for _ in 0..16 {
        disk.leave(4 * MIB);
        put(engine, count..count + 32);
        count += 32;
        await_that("it is flushed", || {
            engine.spare_bytes() + reserve.upkeep_floor() + MIB / 16 > disk.free_bytes()
        });
    }
    assert_eq!(disk.tables().len(), before + 16);
    count
}

#[test]
fn deletions_free_the_space_of_a_keyspace_that_has_no_room_to_merge() {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB / 2);
    put(&engine, 0..400);
    engine.compact(&engine.open_keyspace("rows").unwrap()).unwrap();
    await_that("replaced tables are gone", || disk.tables().len() == 1);
    let count = jam(&disk, &engine, 400);
    // Only rows of level zero.
    delete(&engine, 410..count);
    await_that("the space is free", || disk.free_bytes() > 8 * MIB);
    drop(engine);
    let engine = disk.open(MIB);
    assert_rows(&engine, 410);
    let rows = engine.open_keyspace("rows").unwrap();
    assert!((410..count).all(|number| engine.get(&rows, &key(number)).unwrap().is_none()));
}

#[test]
fn scattered_deletions_free_space_far_below_the_reserve() {
    std::thread::scope(|scope| {
        // No table is a quarter dead.
        scope.spawn(|| delete_scattered(6, 16 * MIB));
        // The copy takes most of the spare bytes.
        scope.spawn(|| delete_scattered(2, 10 * MIB));
    });
}

/// Deletes one in so many rows of a table of 8 MiB, with so many bytes free.
fn delete_scattered(step: usize, left: u64) {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB);
    let (rows, mut batch) = (engine.open_keyspace("rows").unwrap(), Batch::new());
    for number in 0..8000 {
        batch.put(&rows, key(number), key(number).repeat(256));
    }
    engine.commit(batch, Durability::Synced).unwrap();
    engine.compact(&rows).unwrap();
    await_that("replaced tables are gone", || disk.tables().len() == 1);
    engine.set_reserve(Reserve(64 * MIB));
    disk.leave(left);
    let mut batch = Batch::new();
    for number in (0..8000).step_by(step) {
        batch.delete(&rows, key(number));
    }
    engine.commit(batch, Durability::Synced).unwrap();
    await_that("the space is free", || disk.free_bytes() > left + MIB);
    for (at, number) in (0..8000).enumerate() {
        assert_eq!(engine.get(&rows, &key(number)).unwrap().is_none(), at % step == 0);
    }
}

#[test]
fn a_merge_whose_room_is_taken_is_abandoned_and_tried_again() {
    // It stops at its first row. With 12 MiB it would fit, but must leave them to commits.
    std::thread::scope(|scope| {
        for left in [0, 12 * MIB] {
            scope.spawn(move || take_the_room_of_a_merge(left));
        }
    });
}

fn take_the_room_of_a_merge(left: u64) {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB / 2);
    let count = jam(&disk, &engine, 0);
    engine.set_reserve(Reserve(512 * MIB));
    // A merge opens its tables by name once it has claimed its room. A pipe in the place of one of level zero holds it up there.
    let table = disk.tables().into_iter().max().unwrap();
    let bytes = disk.replace_with_pipe(&table);
    disk.leave(64 * MIB);
    let mut pipe = await_reader(&table);
    disk.restore(&table);
    disk.leave(left);
    pipe.write_all(&bytes).expect_err("the merge ends early");
    await_that("its output is deleted", || disk.tables().len() == 16);

    disk.leave(64 * MIB);
    await_that("it is repeated", || !table.exists());
    put(&engine, count..count + 1);
    drop(engine);
    assert_rows(&disk.open(MIB), count + 1);
}

#[test]
fn a_merge_of_tombstones_that_fills_the_disk_loses_nothing_and_gives_the_space_back() {
    std::thread::scope(|scope| {
        scope.spawn(|| fill_the_disk_with_tombstones(Meanwhile::Nothing));
        scope.spawn(|| fill_the_disk_with_tombstones(Meanwhile::Commit));
    });
}

/// What else meets the full disk.
#[derive(Clone, Copy, PartialEq)]
enum Meanwhile {
    Nothing,
    Commit,
}

/// 3 MiB of keys with no other key between them.
fn doomed_keys() -> impl Iterator<Item = Vec<u8>> {
    (0..3072).map(|number| [key(0), key(number).repeat(256)].concat())
}

/// Fills a memtable with two rows that sort after the doomed ones. Each is more than a pipe holds.
fn large_rows(engine: &FjallEngine, byte: u8) -> Batch {
    let (rows, mut batch) = (engine.open_keyspace("rows").unwrap(), Batch::new());
    batch.put(&rows, "large", vec![byte; 256 << 10]);
    batch.put(&rows, "larger", vec![byte; 384 << 10]);
    batch
}

fn fill_the_disk_with_tombstones(meanwhile: Meanwhile) {
    let Some(disk) = SmallDisk::mount() else { return };
    let mut engine = disk.open(MIB / 2);
    let rows = engine.open_keyspace("rows").unwrap();
    let (mut puts, mut deletions) = (Batch::new(), large_rows(&engine, 4));
    for doomed in doomed_keys() {
        puts.put(&rows, doomed.clone(), "");
        deletions.delete(&rows, doomed);
    }
    // The last level is so large that the next merge ends above it, and must keep its tombstones.
    put(&engine, 0..300);
    engine.commit(puts, Durability::Synced).unwrap();
    engine.compact(&rows).unwrap();
    await_that("replaced tables are gone", || disk.tables().len() == 1);
    let mut tables = disk.tables();
    for byte in 1..4 {
        engine.commit(large_rows(&engine, byte), Durability::Synced).unwrap();
        await_that("its flush begins", || disk.tables().len() > tables.len());
        let flushed = disk.tables().into_iter().find(|table| !tables.contains(table));
        tables.push(flushed.unwrap());
    }

    // The fourth flush starts the merge. Pipes hold it up before it writes, and again before it cleans up.
    let current = disk.0.path().join("kv/keyspaces/2/current");
    let bytes = disk.replace_with_pipe(&tables[1]);
    let pointer = std::thread::scope(|scope| {
        scope.spawn(|| engine.commit(deletions, Durability::Synced).unwrap());
        let (mut pipe, (start, rest)) = (await_reader(&tables[1]), bytes.split_at(128 << 10));
        pipe.write_all(start).unwrap();
        disk.restore(&tables[1]);
        let pointer = disk.replace_with_pipe(&current);
        disk.leave(2 * MIB);
        pipe.write_all(rest).expect_err("the merge ends before the live rows");
        pointer
    });
    let mut pipe = await_reader(&current);
    disk.restore(&current);
    // A few old manifests may have been deleted since.
    assert!(disk.free_bytes() < MIB / 16, "the merge has not filled the disk");
    if meanwhile == Meanwhile::Commit {
        engine.commit(large_rows(&engine, 5), Durability::Synced).expect_err("the journal has no room");
    }
    pipe.write_all(&pointer).unwrap();
    drop(pipe);
    await_that("its output is deleted", || disk.tables().len() == 5 && disk.free_bytes() > 15 * MIB / 8);
    assert_eq!(engine.is_closed(), meanwhile == Meanwhile::Commit);
    if engine.is_closed() {
        drop(engine);
        engine = disk.open(MIB / 2);
    }

    let assert_intact = |engine: &FjallEngine, count: u32| {
        assert_rows(engine, count);
        assert!(engine.get(&rows, b"large").unwrap().is_some_and(|row| row == vec![4_u8; 256 << 10]));
        assert!(doomed_keys().all(|doomed| engine.get(&rows, &doomed).unwrap().is_none()));
    };
    assert_intact(&engine, 300);
    disk.leave(64 * MIB);
    await_that("the tables with dead rows are gone", || tables.iter().all(|table| !table.exists()));
    put(&engine, 300..301);
    assert_intact(&engine, 301);
    drop(engine);
    assert_intact(&disk.open(MIB), 301);
}

#[test]
fn a_flush_that_fails_is_noticed_without_another_commit_and_loses_nothing() {
    let Some(disk) = SmallDisk::mount() else { return };
    let engine = disk.open(MIB / 2);
    put(&engine, 0..1);
    // The name of its table is taken.
    std::fs::write(disk.0.path().join("kv/keyspaces/2/tables/0"), "").unwrap();
    put(&engine, 1..32);
    await_that("it is closed", || engine.is_closed());
    drop(engine);
    assert_rows(&disk.open(MIB), 32);
}
