//! A store on a real file system that is nearly full.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]
#![allow(clippy::disallowed_methods, reason = "the tests fill real disks")]

use std::io::Write as _;
use std::path::PathBuf;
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
    // With nothing left, the merge meets ENOSPC. With 12 MiB it would fit, but must leave them to commits.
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
    let (bytes, aside) = (std::fs::read(&table).unwrap(), disk.0.path().join("aside"));
    std::fs::rename(&table, &aside).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, &table, rustix::fs::Mode::RWXU).unwrap();
    disk.leave(64 * MIB);
    let mut pipe = std::fs::File::options().write(true).open(&table).unwrap();
    std::fs::rename(&aside, &table).unwrap();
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
