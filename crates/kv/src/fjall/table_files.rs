//! Finds fjall's tables without opening the store, and verifies the files that list them.
//!
//! The formats are those of lsm-tree 3.1.14, little-endian. In `keyspaces/ID`, the file `current` has the number and the XXH3 of
//! the manifest `vNUMBER`, which lists the files in `tables`. Manifests and tables end in a table of contents with a checksum.
//! lsm-tree never verifies a manifest, and it allocates what a table of contents asks for before it verifies that.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use bytes::Buf as _;
use xxhash_rust::xxh3::xxh3_128;

use crate::{KvError, files};

/// fjall's own keyspace, which has the names of the others.
pub(super) const DIRECTORY: u64 = 0;
pub(super) const CURRENT: &str = "current";
/// Magic, version, kind of checksum, then checksum, position and length of the table of contents.
const TRAILER_BYTES: u64 = 38;
const TRAILER_START: &[u8] = b"SFA!\x01\x00";
const CONTENTS_BYTES_MAX: u64 = 4096;
const MANIFEST_BYTES_MAX: u64 = 1 << 30;

/// A table as its manifest lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TableFile {
    pub(super) path: PathBuf,
    /// The XXH3 of the whole file.
    pub(super) checksum: u128,
    /// Added to the sequence number of each row.
    pub(super) base_sequence: u64,
}

/// Tables whose keys don't overlap, in key order.
pub(super) type Run = Vec<TableFile>;

/// The error for a file of the store that is not as it was written.
pub(super) fn corrupt_file(path: &Path, fault: &str) -> KvError {
    KvError::CorruptFile { path: path.to_owned(), fault: fault.to_owned() }
}

/// The error for a file that should be readable. A missing file and a bad sector are corruption.
pub(super) fn unreadable(path: &Path, error: io::Error) -> KvError {
    match error.kind() {
        io::ErrorKind::NotFound => corrupt_file(path, "is missing"),
        io::ErrorKind::UnexpectedEof => corrupt_file(path, "is truncated"),
        _ if esker_env::os::is_media_error(&error) => corrupt_file(path, &format!("is unreadable: {error}")),
        _ => KvError::io(format!("read {}", path.display()), error),
    }
}

pub(super) fn open(path: &Path) -> Result<File, KvError> {
    files::open(path)
        .and_then(|file| file.ok_or(io::ErrorKind::NotFound.into()))
        .map_err(|e| unreadable(path, e))
}

/// The entries of a directory whose names are numbers, with their paths.
pub(super) fn numbered(folder: &Path) -> Result<BTreeMap<u64, PathBuf>, KvError> {
    let names = files::entries(folder).map_err(|error| unreadable(folder, error))?;
    Ok(names.iter().filter_map(|name| Some((name.parse().ok()?, folder.join(name)))).collect())
}

/// The directories of all keyspaces, by id.
pub(super) fn keyspaces(store: &Path) -> Result<BTreeMap<u64, PathBuf>, KvError> {
    numbered(&store.join("keyspaces"))
}

/// The number of a keyspace's current manifest, unless that can't be read.
pub(super) fn manifest_number(store: &Path, keyspace: u64) -> Option<u64> {
    let current = store.join("keyspaces").join(keyspace.to_string()).join(CURRENT);
    files::read_start(&current, 8).ok()??.as_slice().try_get_u64_le().ok()
}

/// The runs of a keyspace. Of two runs that have a key, the earlier one has the newer value.
pub(super) fn runs(keyspace: &Path) -> Result<Vec<Run>, KvError> {
    let read = |path: &Path| {
        let bytes = files::read_start(path, MANIFEST_BYTES_MAX).map_err(|error| unreadable(path, error))?;
        bytes.ok_or_else(|| corrupt_file(path, "is missing"))
    };
    let current = keyspace.join(CURRENT);
    let pointer = read(&current)?;
    let mut fields = pointer.as_slice();
    let (Ok(number), Ok(checksum)) = (fields.try_get_u64_le(), fields.try_get_u128_le()) else {
        return Err(corrupt_file(&current, "is truncated"));
    };
    let path = keyspace.join(format!("v{number}"));
    // Neither file has a checksum of its own, so either may be the corrupt one.
    let mismatch = |fault: &str| corrupt_file(&current, &format!("names {}, which {fault}", path.display()));
    let manifest = match read(&path) {
        Err(KvError::CorruptFile { fault, .. }) => return Err(mismatch(&fault)),
        manifest => manifest?,
    };
    if xxh3_128(&manifest) != checksum {
        return Err(mismatch("has another checksum"));
    }
    let start = sections(&path)?.get("tables").and_then(|section| usize::try_from(section.start).ok());
    let listed = start.and_then(|start| parse_runs(manifest.get(start..)?, &keyspace.join("tables")).ok());
    listed.ok_or_else(|| corrupt_file(&path, "lists no tables"))
}

fn parse_runs(mut section: &[u8], folder: &Path) -> Result<Vec<Run>, bytes::TryGetError> {
    let mut runs = Vec::new();
    for _level in 0..section.try_get_u8()? {
        for _run in 0..section.try_get_u8()? {
            let mut run = Run::new();
            for _table in 0..section.try_get_u32_le()? {
                let (id, _checksum_kind) = (section.try_get_u64_le()?, section.try_get_u8()?);
                let (checksum, base_sequence) = (section.try_get_u128_le()?, section.try_get_u64_le()?);
                run.push(TableFile { path: folder.join(id.to_string()), checksum, base_sequence });
            }
            runs.push(run);
        }
    }
    Ok(runs)
}

/// The verified table of contents of a manifest or a table: the bytes of each section, by name.
pub(super) fn sections(path: &Path) -> Result<BTreeMap<String, Range<u64>>, KvError> {
    let file = open(path)?;
    let read = |bytes: Range<u64>| {
        let mut buffer = vec![0; usize::try_from(bytes.end - bytes.start).unwrap_or_default()];
        file.read_exact_at(&mut buffer, bytes.start).map(|()| buffer).map_err(|error| unreadable(path, error))
    };
    let corrupt = || corrupt_file(path, "is truncated, or its end is corrupt");
    let length = file.metadata().map_err(|error| unreadable(path, error))?.len();
    let end = length.checked_sub(TRAILER_BYTES).ok_or_else(corrupt)?;
    let trailer = read(end..length)?;
    let mut fields = trailer.strip_prefix(TRAILER_START).ok_or_else(corrupt)?;
    let (checksum, start) = (fields.get_u128_le(), fields.get_u64_le());
    if end.checked_sub(start).is_none_or(|bytes| bytes > CONTENTS_BYTES_MAX) {
        return Err(corrupt());
    }
    let contents = read(start..end)?;
    parse_sections(&contents).filter(|_| xxh3_128(&contents) == checksum).ok_or_else(corrupt)
}

fn parse_sections(contents: &[u8]) -> Option<BTreeMap<String, Range<u64>>> {
    let mut rest = contents.strip_prefix(b"TOC!")?;
    let mut sections = BTreeMap::new();
    for _ in 0..rest.try_get_u32_le().ok()? {
        let (start, length) = (rest.try_get_u64_le().ok()?, rest.try_get_u64_le().ok()?);
        let name_bytes = rest.try_get_u16_le().ok()?;
        let name = rest.split_off(..usize::from(name_bytes))?;
        sections.insert(String::from_utf8_lossy(name).into_owned(), start..start.checked_add(length)?);
    }
    Some(sections)
}
