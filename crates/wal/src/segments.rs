//! The segment that is being written, and the empty ones kept ready, so that a full disk is noticed before an
//! append meets it.

use crate::error::WalError;
use crate::segment::{SEGMENT_HEADER_BYTES, SegmentHeader, segment_name, spare_name};
use crate::tail::Tail;
use crate::zero_fill::ZeroFill;
use esker_env::{Allocation, Disk, DiskFile, OpenMode, PAGE_BYTES, Permissions, Random};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Free space that nothing on the disk uses up within moments.
pub(crate) const AMPLE_BYTES: u64 = 1 << 30;
/// About what one purge of a busy log frees.
const RECYCLED_MAX: usize = 4;
/// A log that takes longer to fill a segment keeps no recycled ones.
const BUSY_SEGMENT_AGE_MAX: Duration = Duration::from_secs(30);

/// The segment that is being written.
#[derive(Debug)]
pub(crate) struct Active {
    pub(crate) number: u64,
    pub(crate) salt: u64,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) file_bytes: u64,
    /// Where the next frame goes. Everything before is synced.
    pub(crate) end: u64,
    /// Whether the head is written.
    pub(crate) has_frames: bool,
    pub(crate) tail: Tail,
    pub(crate) zero_fill: ZeroFill,
}

impl Active {
    pub(crate) fn free_bytes(&self) -> u64 {
        self.file_bytes.saturating_sub(self.end)
    }

    /// Appends the frame in `buffer`, which it overwrites, and syncs it. Returns how many bytes that wrote.
    pub(crate) fn append(&mut self, buffer: &mut Vec<u8>) -> Result<u64, WalError> {
        let frame_bytes = buffer.len() as u64;
        let zeros = self.zero_fill.bytes_to_write(self.end, frame_bytes, self.file_bytes) - frame_bytes;
        let pages = self.tail.append(buffer, usize::try_from(zeros).unwrap_or_default());
        self.file.write_direct_at(pages, self.end - self.end % PAGE_BYTES as u64)?;
        self.file.sync_data()?;
        self.end += frame_bytes;
        self.has_frames = true;
        Ok(pages.len() as u64)
    }
}

/// Makes segments, keeps spare ones, and takes back old ones.
#[derive(Debug)]
pub(crate) struct Pool {
    disk: Arc<dyn Disk>,
    random: Arc<dyn Random>,
    dir: PathBuf,
    identity: [u8; 32],
    segment_bytes: u64,
    early_end_bytes: u64,
    disk_reserve_bytes: u64,
    spares_wanted: usize,
    spares: Vec<PathBuf>,
    /// Purged segments that a busy log keeps besides its spares. Writing over their blocks changes no extent tree, so a sync takes a
    /// third less time.
    recycled: Vec<PathBuf>,
    /// When the active segment was started or opened.
    started_at: Instant,
    next_spare: u64,
    /// The files of earlier segments are removed, since their bytes must not stay.
    pub(crate) reusable_from: u64,
}

impl Pool {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        random: Arc<dyn Random>,
        dir: PathBuf,
        options: &crate::WalOptions,
    ) -> Pool {
        Pool {
            disk,
            random,
            dir,
            identity: options.identity,
            segment_bytes: options.segment_bytes,
            early_end_bytes: options.early_end_bytes,
            disk_reserve_bytes: options.disk_reserve_bytes,
            spares_wanted: options.spare_segments,
            spares: Vec::new(),
            recycled: Vec::new(),
            started_at: Instant::now(),
            next_spare: 0,
            reusable_from: 0,
        }
    }

    /// Takes over a spare file that an earlier process left, or removes it if it is of no use.
    pub(crate) fn adopt(&mut self, number: u64) -> Result<(), WalError> {
        let path = self.dir.join(spare_name(number));
        self.next_spare = self.next_spare.max(number.wrapping_add(1));
        let file = self.disk.open(&path, OpenMode::ReadWrite)?;
        let usable = file.len()? == self.segment_bytes && self.spares.len() < self.spares_wanted;
        // A power cut may have kept the length of a new file and lost its reservation.
        if usable && self.reserve(&*file)? == Space::Enough {
            self.spares.push(path);
            return Ok(());
        }
        self.disk.remove_file(&path)?;
        Ok(())
    }

    /// How many spare segments are missing.
    pub(crate) fn missing(&self) -> usize {
        self.spares_wanted.saturating_sub(self.spares.len())
    }

    /// See [`WalOptions::early_end_bytes`](crate::WalOptions::early_end_bytes).
    pub(crate) fn ends_early(&self, active: &Active) -> bool {
        active.end >= self.early_end_bytes
            && self.missing() == 0
            && self.disk_free_bytes().saturating_sub(self.disk_reserve_bytes) >= self.segment_bytes
    }

    /// The bytes that all spare segments can take.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.spares.len() as u64 * self.capacity()
    }

    /// The bytes that an empty segment can take.
    pub(crate) fn capacity(&self) -> u64 {
        self.segment_bytes - SEGMENT_HEADER_BYTES
    }

    /// What the disk has left. A disk that can't tell is taken for one with space: writing to it will show.
    pub(crate) fn disk_free_bytes(&self) -> u64 {
        self.disk.space(&self.dir).map_or(u64::MAX, |space| space.available_bytes)
    }

    /// Makes the spare segments that are missing, as far as there is space, for a log that has so many in use.
    pub(crate) fn refill(&mut self, segments: usize) -> Result<(), WalError> {
        // With a single segment there is none to recycle, and the log would end with it.
        let left = if segments > 1 { self.disk_reserve_bytes } else { 0 };
        // Merely trying would harm others: ext4 hands out all that it has before it fails.
        while self.missing() > 0 && self.disk_free_bytes().saturating_sub(left) >= self.segment_bytes {
            match self.make()? {
                Some(path) => self.spares.push(path),
                None => break,
            }
        }
        Ok(())
    }

    /// Starts a segment in a spare file. Everything in the segments before must be synced.
    pub(crate) fn start(
        &mut self,
        number: u64,
        first_frame: u64,
        previous_end: u64,
    ) -> Result<Active, WalError> {
        let mut zero_fill = ZeroFill::default();
        if !self.recycled.is_empty() {
            tracing::trace!(name: "log segment recycled", number, "a segment starts in a purged one's file");
            zero_fill = ZeroFill::NOT_NEEDED;
        }
        let spare = match self.recycled.pop().or_else(|| self.spares.pop()) {
            Some(path) => path,
            None => self.make()?.ok_or(WalError::Full)?,
        };
        let salt = self.random.u64();
        let header = SegmentHeader { number, salt, first_frame, previous_end, identity: self.identity };
        let file = self.disk.open(&spare, OpenMode::ReadWrite)?;
        file.write_at(&header.encode(), 0)?;
        file.sync_data()?;
        let path = self.dir.join(segment_name(number));
        self.disk.rename(&spare, &path)?;
        self.disk.sync_dir(&self.dir)?;
        // The handle names the path that it was opened by, and errors should name the segment's.
        let file = self.disk.open(&path, OpenMode::ReadWrite)?;
        let file_bytes = file.len()?;
        self.started_at = Instant::now();
        let (end, tail) = (SEGMENT_HEADER_BYTES, Tail::default());
        Ok(Active { number, salt, file, file_bytes, end, has_frames: false, tail, zero_fill })
    }

    /// Whether recycled segments are worth their space on a disk that has so much left.
    pub(crate) fn may_recycle(&self, disk_free_bytes: u64) -> bool {
        disk_free_bytes.saturating_sub(AMPLE_BYTES) / 2 > self.disk_reserve_bytes
            && self.started_at.elapsed() < BUSY_SEGMENT_AGE_MAX
    }

    /// Frees the space of recycled segments. One that a crash brings back counts as a spare.
    pub(crate) fn remove_recycled(&mut self) -> Result<(), WalError> {
        Ok(self.recycled.drain(..).try_for_each(|path| self.disk.remove_file(&path))?)
    }

    /// Replaces all spare files with ones that have never been used. Returns false if that, or one segment more, does not fit.
    pub(crate) fn replace_spares(&mut self) -> Result<bool, WalError> {
        self.remove_recycled()?;
        let room = self.disk_free_bytes().saturating_sub(self.disk_reserve_bytes);
        if self.missing() > 0 || room < self.segment_bytes {
            return Ok(false);
        }
        for at in 0..self.spares.len() {
            let Some(fresh) = self.make()? else { return Ok(false) };
            self.disk.remove_file(&std::mem::replace(&mut self.spares[at], fresh))?;
        }
        Ok(true)
    }

    /// Takes back a segment that nothing needs: as a missing spare or a recycled one, else its space is freed. The
    /// change is durable before the next segment's turn, so that no crash leaves a gap between segments.
    pub(crate) fn retire(&mut self, number: u64, file: &Arc<dyn DiskFile>) -> Result<(), WalError> {
        let path = self.dir.join(segment_name(number));
        let unread = Arc::strong_count(file) == 1;
        let is_wanted = self.missing() > 0
            || (self.recycled.len() < RECYCLED_MAX && self.may_recycle(self.disk_free_bytes()));
        if unread && is_wanted && number >= self.reusable_from && file.len()? == self.segment_bytes {
            let spare = self.next_spare_path();
            self.disk.rename(&path, &spare)?;
            self.disk.sync_dir(&self.dir)?;
            let kept = if self.missing() > 0 { &mut self.spares } else { &mut self.recycled };
            kept.push(spare);
        } else {
            self.disk.remove_file(&path)?;
            self.disk.sync_dir(&self.dir)?;
        }
        Ok(())
    }

    /// Makes a spare file with all of its space reserved. None if the disk is full.
    fn make(&mut self) -> Result<Option<PathBuf>, WalError> {
        let path = self.next_spare_path();
        let file = match self.disk.open(&path, OpenMode::CreateNew(Permissions::OwnerOnly)) {
            Ok(file) => file,
            Err(error) if error.is_full() => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        match self.reserve(&*file)? {
            Space::Enough => Ok(Some(path)),
            Space::Full => {
                drop(file);
                self.disk.remove_file(&path)?;
                Ok(None)
            }
        }
    }

    fn reserve(&self, file: &dyn DiskFile) -> Result<Space, WalError> {
        let reserved = file.allocate(0, self.segment_bytes, Allocation::GrowLength);
        match reserved.and_then(|()| file.sync_data()) {
            Ok(()) => Ok(Space::Enough),
            Err(error) if error.is_full() => Ok(Space::Full),
            Err(error) => Err(error.into()),
        }
    }

    fn next_spare_path(&mut self) -> PathBuf {
        let path = self.dir.join(spare_name(self.next_spare));
        self.next_spare = self.next_spare.wrapping_add(1);
        path
    }
}

/// Whether a reservation succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Space {
    Enough,
    Full,
}
