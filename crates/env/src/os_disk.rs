//! The real disk: `std::fs`, and [`os`] for what it lacks.
#![expect(clippy::disallowed_methods, reason = "this is the seam that the bans point to")]

use crate::disk::{
    Allocation, DirEntry, Disk, DiskFile, DiskLock, DiskSpace, EntryKind, LockGuard, Metadata, OpenMode,
    Permissions, WrittenTo,
};
use crate::error::{DiskError, DiskOperation, DiskResult};
use crate::os;
use rustix::fs::FlockOperation;
use rustix::io::Errno;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// The operating system's file systems.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsDisk;

/// Names the operation and the path in an error.
fn at<T>(operation: DiskOperation, path: &Path, result: io::Result<T>) -> DiskResult<T> {
    result.map_err(|error| DiskError::new(operation, path, error))
}

fn sync_directory(dir: &Path) -> io::Result<()> {
    // The parent of a bare relative name is the empty path, which can't be opened.
    let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
    File::open(dir)?.sync_all()
}

/// An existing directory may not be durable yet: the process that created it may have been killed before it synced the parent.
fn sync_existing_entry(dir: &Path) -> io::Result<()> {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    sync_directory(&dir.join("..")).or_else(|error| match error.kind() {
        // We never create a directory in a parent that we can't sync, so this one is the operator's: a mount point in a
        // read-only image, for example.
        InvalidInput | PermissionDenied | ReadOnlyFilesystem | Unsupported => Ok(()),
        // On macOS this is not `EOPNOTSUPP`.
        _ if Errno::from_io_error(&error) == Some(Errno::NOTSUP) => Ok(()),
        _ => Err(error),
    })
}

fn create_durably(dir: &Path) -> io::Result<()> {
    if dir.as_os_str().is_empty() {
        return Ok(());
    }
    if dir.is_dir() {
        return sync_existing_entry(dir);
    }
    let parent = dir.parent().unwrap_or(Path::new(""));
    create_durably(parent)?;
    match fs::create_dir(dir) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && dir.is_dir() => {}
        Err(error) => return Err(error),
    }
    sync_directory(parent)
}

fn kind_of(kind: fs::FileType) -> EntryKind {
    if kind.is_file() {
        EntryKind::File
    } else if kind.is_dir() {
        EntryKind::Directory
    } else {
        EntryKind::Other
    }
}

/// A stream has no length, so it would pass for an empty file. Opening a pipe would also wait for a writer.
fn refuse_stream(path: &Path) -> io::Result<()> {
    let kind = fs::metadata(path)?.file_type();
    // `/dev/null` really is empty.
    let first_byte = || File::open(path)?.read_at(&mut [0], 0);
    if kind.is_file() || kind.is_dir() || !kind.is_fifo() && matches!(first_byte(), Ok(0)) {
        return Ok(());
    }
    let advice = "this is a pipe or a device; save the content in a regular file, and name that";
    Err(io::Error::new(io::ErrorKind::InvalidInput, advice))
}

fn options(mode: OpenMode) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true);
    let permissions = match mode {
        OpenMode::Read => return options,
        OpenMode::ReadWrite => Permissions::Default,
        OpenMode::CreateNew(permissions) => {
            options.create_new(true);
            permissions
        }
        OpenMode::OpenOrCreate(permissions) => {
            options.create(true);
            permissions
        }
    };
    options.write(true);
    if permissions == Permissions::OwnerOnly {
        options.mode(0o600);
    }
    options
}

impl Disk for OsDisk {
    fn create_dir_all(&self, dir: &Path) -> DiskResult<()> {
        at(DiskOperation::CreateDir, dir, create_durably(dir))
    }

    fn list(&self, dir: &Path) -> DiskResult<Vec<DirEntry>> {
        let read = || {
            let mut entries = Vec::new();
            for entry in fs::read_dir(dir)? {
                let entry = entry?;
                entries.push(DirEntry { name: entry.file_name(), kind: kind_of(entry.file_type()?) });
            }
            entries.sort();
            Ok(entries)
        };
        at(DiskOperation::List, dir, read())
    }

    fn open(&self, path: &Path, mode: OpenMode) -> DiskResult<Arc<dyn DiskFile>> {
        if mode == OpenMode::Read {
            at(DiskOperation::Open, path, refuse_stream(path))?;
        }
        let file = at(DiskOperation::Open, path, options(mode).open(path))?;
        os::skip_access_times(&file);
        Ok(Arc::new(OsFile { file, direct: OnceLock::new(), path: path.to_owned() }))
    }

    fn metadata(&self, path: &Path) -> DiskResult<Option<Metadata>> {
        match fs::symlink_metadata(path) {
            Ok(found) => Ok(Some(Metadata { kind: kind_of(found.file_type()), len: found.len() })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(DiskError::new(DiskOperation::Stat, path, error)),
        }
    }

    fn remove_file(&self, path: &Path) -> DiskResult<()> {
        at(DiskOperation::Remove, path, fs::remove_file(path))
    }

    fn remove_dir_all(&self, dir: &Path) -> DiskResult<()> {
        match fs::remove_dir_all(dir) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(DiskError::new(DiskOperation::Remove, dir, error)),
        }
        at(DiskOperation::SyncDir, dir, sync_directory(dir.parent().unwrap_or(Path::new(""))))
    }

    fn rename(&self, from: &Path, to: &Path) -> DiskResult<()> {
        at(DiskOperation::Rename, from, fs::rename(from, to))
    }

    fn sync_dir(&self, dir: &Path) -> DiskResult<()> {
        at(DiskOperation::SyncDir, dir, sync_directory(dir))
    }

    fn space(&self, path: &Path) -> DiskResult<DiskSpace> {
        let found = at(DiskOperation::Space, path, rustix::fs::statfs(path).map_err(io::Error::from))?;
        let bytes = |blocks: u64| blocks.saturating_mul(os::block_bytes(&found));
        let margin = os::margin(&found);
        Ok(DiskSpace {
            total_bytes: bytes(found.f_blocks),
            available_bytes: bytes(found.f_bavail).saturating_sub(margin.map_or(0, |margin| margin.bytes)),
            margin,
            // Not `f_fsid`, which is 0 on some file systems.
            file_system: at(DiskOperation::Space, path, fs::metadata(path))?.dev(),
        })
    }

    fn try_lock(&self, path: &Path) -> DiskResult<Option<DiskLock>> {
        let mode = OpenMode::OpenOrCreate(Permissions::Default);
        let file = at(DiskOperation::Lock, path, options(mode).open(path))?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(DiskLock::new(OsLock { _file: file }))),
            Err(Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(DiskError::new(DiskOperation::Lock, path, error.into())),
        }
    }
}

/// The system releases the lock when the file is closed.
#[derive(Debug)]
struct OsLock {
    _file: File,
}

impl LockGuard for OsLock {}

#[derive(Debug)]
struct OsFile {
    file: File,
    /// A second descriptor, opened for the first direct read or write. None if the file system is not suitable.
    direct: OnceLock<Option<File>>,
    path: PathBuf,
}

impl OsFile {
    /// Runs direct IO. None if it is unavailable, if the device needs a coarser alignment, or if the pages can't be pinned.
    fn directly<T>(&self, call: impl FnOnce(&File) -> io::Result<T>) -> Option<io::Result<T>> {
        use io::ErrorKind::{Interrupted, InvalidInput, OutOfMemory};
        let file = self.direct.get_or_init(|| os::reopen_direct(&self.file, &self.path)).as_ref()?;
        match call(file) {
            Err(error) if matches!(error.kind(), InvalidInput | Interrupted | OutOfMemory) => None,
            result => Some(result),
        }
    }

    fn at<T>(&self, operation: DiskOperation, result: io::Result<T>) -> DiskResult<T> {
        at(operation, &self.path, result)
    }
}

impl DiskFile for OsFile {
    fn path(&self) -> &Path {
        &self.path
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> DiskResult<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.file.read_at(&mut buffer[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(DiskError::new(DiskOperation::Read, &self.path, error)),
            }
        }
        Ok(filled)
    }

    fn read_cached_at(&self, buffer: &mut [u8], offset: u64) -> bool {
        os::read_cached_at(&self.file, buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> DiskResult<()> {
        self.at(DiskOperation::Write, self.file.write_all_at(bytes, offset))
    }

    fn write_vectored_at(&self, parts: &[IoSlice<'_>], offset: u64) -> DiskResult<()> {
        self.at(DiskOperation::Write, write_all_vectored(&self.file, parts, offset))
    }

    fn read_direct_at(&self, buffer: &mut [u8], offset: u64) -> DiskResult<usize> {
        let direct = self.directly(|file| file.read_at(buffer, offset));
        let filled = self.at(DiskOperation::Read, direct.unwrap_or(Ok(0)))?;
        // The rest of a short read need not be aligned.
        Ok(filled + self.read_at(&mut buffer[filled..], offset + filled as u64)?)
    }

    fn write_direct_at(&self, bytes: &[u8], offset: u64) -> DiskResult<WrittenTo> {
        if let Some(result) = self.directly(|file| file.write_all_at(bytes, offset)) {
            return self.at(DiskOperation::Write, result.map(|()| WrittenTo::Device));
        }
        self.write_at(bytes, offset)?;
        // Otherwise the disk would idle until the sync.
        os::start_writeback(&self.file, offset..offset + bytes.len() as u64);
        Ok(WrittenTo::Cache)
    }

    fn prefetch(&self, range: Range<u64>) {
        os::prefetch(&self.file, range);
    }

    fn evict(&self, range: Range<u64>) {
        os::evict(&self.file, range);
    }

    fn len(&self) -> DiskResult<u64> {
        Ok(self.at(DiskOperation::Stat, self.file.metadata())?.len())
    }

    fn allocated_bytes(&self) -> DiskResult<u64> {
        // stat(2): st_blocks counts units of 512 bytes, whatever the file system's block size is.
        Ok(self.at(DiskOperation::Stat, self.file.metadata())?.blocks().saturating_mul(512))
    }

    fn truncate(&self, len: u64) -> DiskResult<()> {
        self.at(DiskOperation::Truncate, self.file.set_len(len))
    }

    fn allocate(&self, offset: u64, len: u64, allocation: Allocation) -> DiskResult<()> {
        self.at(DiskOperation::Allocate, os::allocate(&self.file, offset, len, allocation))
    }

    fn punch_hole(&self, offset: u64, len: u64) -> DiskResult<()> {
        self.at(DiskOperation::PunchHole, os::punch_hole(&self.file, offset, len))
    }

    fn sync_data(&self) -> DiskResult<()> {
        self.at(DiskOperation::Sync, self.file.sync_data())
    }
}

fn write_all_vectored(file: &File, parts: &[IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    // Linux and macOS take at most IOV_MAX = 1024 parts a call.
    const PARTS_MAX: usize = 1024;
    let mut parts: Vec<IoSlice<'_>> = parts.to_vec();
    let mut rest = &mut parts[..];
    IoSlice::advance_slices(&mut rest, 0);
    while !rest.is_empty() {
        let count = rest.len().min(PARTS_MAX);
        match rustix::io::pwritev(file, &rest[..count], offset) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => {
                IoSlice::advance_slices(&mut rest, written);
                offset += written as u64;
            }
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn cache_hints_lose_no_byte_even_before_it_is_synced() {
        let dir = tempfile::tempdir().unwrap();
        let file = OsDisk.open(&dir.path().join("file"), OpenMode::CreateNew(Permissions::Default)).unwrap();
        let (written, mut read) = (vec![7; 1 << 20], vec![0; 1 << 20]);
        file.write_at(&written, 0).unwrap();
        file.evict(0..1 << 20);
        file.sync_data().unwrap();
        file.evict(0..1 << 20);
        file.prefetch(1 << 19..1 << 21);
        file.read_exact_at(&mut read, 0).unwrap();
        assert!(read == written);
    }

    #[test]
    fn direct_io_that_the_system_refuses_goes_through_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let file = OsDisk.open(&dir.path().join("file"), OpenMode::CreateNew(Permissions::Default)).unwrap();
        assert_eq!(file.write_direct_at(b"unaligned", 1).unwrap(), WrittenTo::Cache);
        let mut read = [0; 7];
        assert_eq!((file.read_direct_at(&mut read, 3).unwrap(), &read), (7, b"aligned"));
    }

    #[test]
    fn pipes_and_devices_are_not_taken_for_empty_files() {
        let dir = tempfile::tempdir().unwrap();
        let pipe = dir.path().join("pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RWXU).unwrap();
        for path in [&pipe, Path::new("/dev/zero")] {
            let error = OsDisk.open(path, OpenMode::Read).unwrap_err();
            assert!(error.to_string().contains("a pipe or a device"), "{error}");
        }
        assert!(OsDisk.open(Path::new("/dev/null"), OpenMode::Read).unwrap().is_empty().unwrap());
    }

    #[test]
    fn an_existing_directory_is_accepted_if_its_parent_cannot_be_synced() {
        assert!(sync_directory(Path::new("/proc")).is_err());
        OsDisk.create_dir_all(Path::new("/proc/self")).unwrap();
    }
}
