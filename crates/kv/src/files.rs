//! The few file operations that the adapters need beside their engines.
//!
//! Engines do their own file IO, under their own names in their own directory; the simulated disk of `esker_env` cannot
//! stand in for it. So this module, and no other one in this crate, uses `std::fs`.
#![allow(clippy::disallowed_methods, reason = "engines write real files, so their helpers must too")]

use esker_env::os;
use std::fs::{File, TryLockError};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

/// The unit of `st_blocks`, whatever the file system's block size (POSIX leaves it open; Linux fixes it).
const STAT_BLOCK_BYTES: u64 = 512;

/// Makes a file's content, or a directory's entries, durable.
pub(crate) fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Makes a file's content durable; a missing file has none.
pub(crate) fn sync_data(path: &Path) -> io::Result<()> {
    match File::open(path) {
        Ok(file) => file.sync_data(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// The file to look at, or `None` when there is no such file.
pub(crate) fn open(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Creates the directory with its parents; its own entry is durable on return.
pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    std::fs::create_dir_all(path)?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync(parent),
        _ => Ok(()),
    }
}

/// Takes the exclusive lock on a file, creating it; `None` when another process holds it. The lock lasts as long as the file
/// is open.
pub(crate) fn try_lock(path: &Path) -> io::Result<Option<File>> {
    let file = open_or_create(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// The file's length, or `None` when there is no such file.
pub(crate) fn length(path: &Path) -> io::Result<Option<u64>> {
    match std::fs::metadata(path) {
        Ok(metadata) => Ok(Some(metadata.len())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Writes the file's bytes again, where they are, and makes them durable. After a failed sync Linux shows pages as clean that
/// never reached the disk: a process that starts on the same machine reads them, and another sync would do nothing for them.
pub(crate) fn write_again(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let mut buffer = vec![0; 1 << 20];
    let mut at = 0;
    loop {
        let read = file.read_at(&mut buffer, at)?;
        if read == 0 {
            return file.sync_data();
        }
        // Zeros are mostly space that is only reserved.
        if buffer[..read].iter().any(|byte| *byte != 0) {
            file.write_all_at(&buffer[..read], at)?;
        }
        at += read as u64;
    }
}

/// Whether a file has nothing but zeros from this byte on.
pub(crate) fn is_zero_from(file: &File, mut at: u64) -> io::Result<bool> {
    let mut buffer = vec![0; 1 << 16];
    loop {
        let Some(data) = os::skip_hole(file, at)? else { return Ok(true) };
        at = data;
        let read = file.read_at(&mut buffer, at)?;
        if read == 0 || buffer[..read].iter().any(|byte| *byte != 0) {
            return Ok(read == 0);
        }
        at += read as u64;
    }
}

/// Cuts the file to this length, durably.
pub(crate) fn cut(path: &Path, length: u64) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.set_len(length)?;
    file.sync_all()
}

/// The file, to be written to; a new one if there is none.
pub(crate) fn open_or_create(path: &Path) -> io::Result<File> {
    File::options().create(true).truncate(false).write(true).open(path)
}

/// Writes over the start of the file.
pub(crate) fn write_start(file: &File, bytes: &[u8]) -> io::Result<()> {
    file.write_all_at(bytes, 0)
}

/// Removes the file; a missing file is success.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Removes a directory with everything in it; a missing one is success.
pub(crate) fn remove_tree(path: &Path) -> io::Result<()> {
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Gives a file or directory another name in its directory, durably.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)?;
    match to.parent() {
        Some(parent) => sync(parent),
        None => Ok(()),
    }
}

/// The start of the file, at most `bytes_max` bytes of it, or `None` when there is no such file.
pub(crate) fn read_start(path: &Path, bytes_max: u64) -> io::Result<Option<Vec<u8>>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut bytes = Vec::new();
    file.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(Some(bytes))
}

/// Makes the file hold exactly these bytes, durably; after a crash it holds all of them or is as before. `draft` is a
/// path in the same directory that is used on the way.
pub(crate) fn replace(path: &Path, draft: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create(draft)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    rename(draft, path)
}

/// The names of the directory's entries; none when there is no such directory.
pub(crate) fn entries(path: &Path) -> io::Result<Vec<String>> {
    let listing = match std::fs::read_dir(path) {
        Ok(listing) => listing,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    listing.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// The disk blocks allocated to everything under `path`, in bytes: holes in preallocated journals do not count.
pub(crate) fn allocated_bytes(path: &Path) -> io::Result<u64> {
    let metadata = match std::fs::symlink_metadata(path) {
        Ok(metadata) => metadata,
        // The engine removes files while we look.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        Err(error) => return Err(error),
    };
    let mut total = metadata.blocks() * STAT_BLOCK_BYTES;
    if metadata.is_dir() {
        for name in entries(path)? {
            total += allocated_bytes(&path.join(name))?;
        }
    }
    Ok(total)
}

/// The space that the file system of `path` has left for this process, in bytes.
pub(crate) fn free_bytes(path: &Path) -> io::Result<u64> {
    let space = rustix::fs::statvfs(path)?;
    Ok(space.f_bavail.saturating_mul(space.f_frsize))
}

/// The device number and the size in bytes of the file system of `path`.
pub(crate) fn file_system(path: &Path) -> io::Result<(u64, u64)> {
    let space = rustix::fs::statvfs(path)?;
    Ok((std::fs::metadata(path)?.dev(), space.f_blocks.saturating_mul(space.f_frsize)))
}

/// Pretends that the file was never written to.
#[cfg(test)]
pub(crate) fn age_for_test(path: &Path) -> io::Result<()> {
    File::options().write(true).open(path)?.set_modified(std::time::UNIX_EPOCH)
}

/// Whether the file was written to since it was aged.
#[cfg(test)]
pub(crate) fn is_written_for_test(path: &Path) -> io::Result<bool> {
    Ok(std::fs::metadata(path)?.modified()? > std::time::UNIX_EPOCH)
}
