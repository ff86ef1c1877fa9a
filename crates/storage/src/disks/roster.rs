//! Which data disks the node has: a file on the system disk, as text. A node with one disk has no such file.
//!
//! The file is how a disk is missed that is not there. It also remembers that what was on one is not all here again: what
//! the node must not forget, since till then its lists prove nothing.
//!
//! While it says anything, the data directory's marker keeps builds out that would not read it.
//!
//! A corrupt or missing file is written again from the disks' own markers. It may have named a disk that is gone, so the node
//! counts as lacking.

use super::DiskId;
use crate::datadir::DataDir;
use crate::marker::{MarkerError, MarkerFormat, begin, seal};
use esker_env::{Disk, DiskError, DiskResult, Permissions, read_file, write_atomically};
use esker_rpc::Wholeness;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const FILE_BYTES_MAX: u64 = 1 << 20;
const TITLE: &str = "esker data disks";
const FORMAT: &str = "1";

/// Why the file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum RosterError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A later release wrote the file.
    #[error("{} can't be used: {reason}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: MarkerError,
    },
}

/// Whether a disk is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Use {
    /// It was there at the last start.
    In,
    /// It was not, and the node is to be made whole without it.
    Out,
}

/// A disk that the node has, or had.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) id: DiskId,
    pub(super) used: Use,
    pub(super) path: PathBuf,
}

/// All of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Roster {
    pub(super) wholeness: Wholeness,
    pub(super) disks: Vec<Entry>,
}

impl Roster {
    pub(super) fn get(&self, id: DiskId) -> Option<&Entry> {
        self.disks.iter().find(|entry| entry.id == id)
    }
}

fn encode(roster: &Roster) -> String {
    let standing = match roster.wholeness {
        Wholeness::Whole => "whole",
        Wholeness::Lacking => "lacking",
    };
    let mut text = format!("{TITLE}\nformat {FORMAT}\nstanding {standing}\n");
    for Entry { id, used, path } in &roster.disks {
        let used = match used {
            Use::In => "in",
            Use::Out => "out",
        };
        text += &format!("disk {id} {used} {}\n", path.display());
    }
    seal(text)
}

fn decode(bytes: &[u8]) -> Result<Roster, MarkerError> {
    let (format, mut lines) = begin(bytes, TITLE)?;
    if format != FORMAT {
        return Err(MarkerError::unknown(format));
    }
    let wholeness = match lines.field("standing ")? {
        "whole" => Wholeness::Whole,
        "lacking" => Wholeness::Lacking,
        _ => return Err(MarkerError::Damaged),
    };
    let mut disks = Vec::new();
    while let Ok(entry) = lines.field("disk ") {
        disks.push(decode_entry(entry).ok_or(MarkerError::Damaged)?);
    }
    let roster = Roster { wholeness, disks };
    if encode(&roster).as_bytes() == bytes { Ok(roster) } else { Err(MarkerError::Damaged) }
}

fn decode_entry(text: &str) -> Option<Entry> {
    let (id, rest) = text.split_once(' ')?;
    let (used, path) = rest.split_once(' ')?;
    let used = match used {
        "in" => Use::In,
        "out" => Use::Out,
        _ => return None,
    };
    Some(Entry { id: DiskId::parse(id)?, used, path: PathBuf::from(path) })
}

/// Whether a node has data disks, or may have since its list can't be read. The file's existence doesn't tell: it outlives the
/// last disk, and also records a loss on the system disk.
pub fn has_data_disks(disk: &dyn Disk, dir: &DataDir) -> DiskResult<bool> {
    Ok(match read_file(disk, &dir.disks(), FILE_BYTES_MAX)?.map(|bytes| decode(&bytes)) {
        Some(Ok(roster)) => !roster.disks.is_empty(),
        Some(Err(_)) | None => dir.had_disks(),
    })
}

/// The file, and what it says.
#[derive(Debug)]
pub(crate) struct RosterFile {
    disk: Arc<dyn Disk>,
    dir: Arc<DataDir>,
    roster: Mutex<Roster>,
    /// Whether the file was corrupt or missing at this start.
    pub(super) was_lost: bool,
}

impl RosterFile {
    /// Reads the file, which is in the system disk's data directory.
    pub(crate) fn load(disk: Arc<dyn Disk>, dir: Arc<DataDir>) -> Result<RosterFile, RosterError> {
        let path = dir.disks();
        let (roster, was_lost) = match read_file(&*disk, &path, FILE_BYTES_MAX)?.map(|bytes| decode(&bytes)) {
            Some(Ok(roster)) => (roster, false),
            None if !dir.had_disks() => (Roster::default(), false),
            None | Some(Err(MarkerError::Damaged)) => {
                let file = path.display();
                tracing::error!(%file, "the list of disks is corrupt or missing; deriving it from their markers");
                (Roster { wholeness: Wholeness::Lacking, disks: Vec::new() }, true)
            }
            Some(Err(reason)) => return Err(RosterError::Unreadable { path, reason }),
        };
        Ok(RosterFile { disk, dir, roster: Mutex::new(roster), was_lost })
    }

    /// The node's data directory.
    pub(super) fn dir(&self) -> &std::path::Path {
        self.dir.path()
    }

    /// What the file says.
    pub(super) fn get(&self) -> Roster {
        self.lock().clone()
    }

    /// Replaces what the file says, durably. Blocks on the disk.
    pub(super) fn set(&self, roster: Roster) -> DiskResult<()> {
        self.change(|old| *old = roster)
    }

    /// Remembers that the node lost some of what it had. Blocks on the disk.
    pub(crate) fn mark_lacking(&self) -> DiskResult<()> {
        self.change(|roster| roster.wholeness = Wholeness::Lacking)
    }

    /// Remembers that the node has all again that it can have. Blocks on the disk.
    pub(super) fn mark_whole(&self) -> DiskResult<()> {
        self.change(|roster| roster.wholeness = Wholeness::Whole)
    }

    fn change(&self, change: impl FnOnce(&mut Roster)) -> DiskResult<()> {
        // Locked while the file is written, so that there is one writer.
        let mut known = self.lock();
        let mut new = known.clone();
        change(&mut new);
        let says_something = new != Roster::default();
        if says_something {
            self.dir.mark_format(&*self.disk, MarkerFormat::Disks)?;
        }
        if new != *known {
            write_atomically(&*self.disk, &self.dir.disks(), encode(&new).as_bytes(), Permissions::Default)?;
            *known = new;
        }
        if !says_something {
            self.dir.mark_format(&*self.disk, MarkerFormat::OneDisk)?;
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Roster> {
        // It is replaced as a whole.
        self.roster.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{SeededRandom, SimDisk};
    use std::path::Path;

    fn roster() -> Roster {
        let entry = |id, used, path: &str| Entry { id: DiskId(id), used, path: PathBuf::from(path) };
        let disks = vec![entry(0xb, Use::In, "/srv/b"), entry(0xc, Use::Out, "/srv/a path with spaces")];
        Roster { wholeness: Wholeness::Lacking, disks }
    }

    #[test]
    fn a_roster_is_plain_text() {
        let text = encode(&roster());
        let expected = "esker data disks\nformat 1\nstanding lacking\ndisk 000000000000000b in /srv/b\n\
                        disk 000000000000000c out /srv/a path with spaces\ncrc32c ";
        assert!(text.starts_with(expected), "{text}");
        assert_eq!(decode(text.as_bytes()), Ok(roster()));
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[at] ^= 1;
            assert!(decode(&changed).is_err(), "byte {at}");
            assert!(decode(&text.as_bytes()[..at]).is_err(), "cut at {at}");
        }
        let other = crate::marker::resealed(&text, "format 1", "format 9");
        assert_eq!(decode(other.as_bytes()), Err(MarkerError::Format("9".into())));
    }

    #[test]
    fn the_file_is_written_when_something_changes_and_not_for_a_node_with_one_disk() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
        let dir = Arc::new(DataDir::open(&*disk, Path::new("/d"), &SeededRandom::new(1)).unwrap());
        let marker = || {
            String::from_utf8(read_file(&*disk, Path::new("/d/esker.marker"), 999).unwrap().unwrap()).unwrap()
        };
        let file = RosterFile::load(disk.clone(), dir.clone()).unwrap();
        file.set(Roster::default()).unwrap();
        file.mark_whole().unwrap();
        assert_eq!(disk.metadata(&dir.disks()).unwrap(), None);
        assert!(marker().contains("format 2"));
        file.set(roster()).unwrap();
        file.mark_whole().unwrap();
        let found = RosterFile::load(disk.clone(), dir.clone()).unwrap().get();
        assert_eq!(found, Roster { wholeness: Wholeness::Whole, ..roster() });
        assert!(marker().contains("format 3"), "a build that knows one disk stays out");
        file.set(Roster::default()).unwrap();
        assert!(marker().contains("format 2"), "and may come back when there is one");
    }
}
