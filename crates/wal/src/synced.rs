//! The file `synced`, which records how far the log is durable.
//!
//! A frame proves that those before it were synced, but nothing in a segment proves that of the last one: zeroed or changed, it
//! looks like a torn write, although it may hold a vote or an acknowledged entry. So the log's end is also written to this file,
//! after each sync and before the acknowledgements.
//!
//! The file is never synced, so a commit costs no second flush. It raises no false alarm, since all that it ever said stays true:
//!
//! - A position is written only once it is durable, and a log's end never moves back. A stale file just proves less.
//! - A missing or torn file proves nothing.
//! - Releases that don't know the file leave it behind when they replace the log. So it applies only to segments with its salts.
//!
//! | offset | bytes | field, little-endian |
//! |---|---|---|
//! | 0 | 4 | magic `EWS1` |
//! | 4 | 4 | CRC-32C of the rest |
//! | 8 | 8 | number of the last segment |
//! | 16 | 8 | offset up to which it is durable |
//! | 24 | 64 | salts of that segment and the seven before it, newest first; 0 where there is none |

use crate::bytes::{crc32c, u32_at, u64_at};
use crate::frame::LogPosition;
use crate::segments::Active;
use esker_env::{Disk, DiskFile, OpenMode, Permissions};
use std::path::Path;
use std::sync::Arc;

pub(crate) const FILE: &str = "synced";
const MAGIC: [u8; 4] = *b"EWS1";
const SALTS: usize = 8;
const BYTES: usize = 24 + 8 * SALTS;

/// The position up to which the log in `dir` was durable, if that is recorded for a log that has a segment with this salt.
pub(crate) fn recorded_end(disk: &dyn Disk, dir: &Path, salt: u64) -> Option<LogPosition> {
    let mut bytes = [0; BYTES];
    disk.open(&dir.join(FILE), OpenMode::Read).ok()?.read_exact_at(&mut bytes, 0).ok()?;
    let is_intact = bytes[..4] == MAGIC && u32_at(&bytes, 4)? == crc32c(&bytes[8..]);
    let is_same_log = bytes[24..].as_chunks().0.contains(&salt.to_le_bytes());
    let end = LogPosition { segment: u64_at(&bytes, 8)?, offset: u64_at(&bytes, 16)? };
    (is_intact && is_same_log).then_some(end)
}

/// Writes the file. Its failures don't fail the log, which must open on a full disk, too.
pub(crate) struct SyncedEnd {
    file: Option<Arc<dyn DiskFile>>,
    salts: [u64; SALTS],
    is_failing: bool,
}

impl SyncedEnd {
    /// Takes the salts of the log's segments, newest first.
    pub(crate) fn open(disk: &dyn Disk, dir: &Path, mut salts: impl Iterator<Item = u64>) -> SyncedEnd {
        let file = disk.open(&dir.join(FILE), OpenMode::OpenOrCreate(Permissions::OwnerOnly));
        let salts = std::array::from_fn(|_| salts.next().unwrap_or(0));
        SyncedEnd { file: file.inspect_err(warn).ok(), salts, is_failing: false }
    }

    /// Records the end of the active segment, which must be durable.
    pub(crate) fn record(&mut self, active: &Active) {
        let Some(file) = &self.file else { return };
        if self.salts[0] != active.salt {
            self.salts.rotate_right(1);
            self.salts[0] = active.salt;
        }
        let mut bytes = [0; BYTES];
        let fields = [active.number, active.end].into_iter().chain(self.salts);
        for (place, field) in bytes[8..].as_chunks_mut().0.iter_mut().zip(fields) {
            *place = field.to_le_bytes();
        }
        let crc = crc32c(&bytes[8..]);
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4..8].copy_from_slice(&crc.to_le_bytes());
        let error = file.write_at(&bytes, 0).err();
        if let Some(error) = error.as_ref().filter(|_| !self.is_failing) {
            warn(error);
        }
        self.is_failing = error.is_some();
    }
}

fn warn(error: &esker_env::DiskError) {
    tracing::warn!(%error, "can't record the end of the log; damage to its last batch would go unnoticed");
}
