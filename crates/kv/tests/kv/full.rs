//! A store on a real file system that is nearly full.
#![allow(clippy::unwrap_used, reason = "a failing test panics")]
#![allow(clippy::disallowed_methods, reason = "the tests fill real disks")]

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
