//! A background thread that has the system write tables to disk while they grow.
//!
//! fjall syncs a table once, when it is complete. That is 8 to 16 MiB at a time, and every other sync queues up behind it, also
//! that of the Raft log. Other engines start the write-back early (`bytes_per_sync`); fjall neither does so nor has a hook for
//! it. But it numbers tables in order, so this thread finds new ones by name and follows their length.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use fjall::{AbstractTree as _, AnyTree};

use super::worker::Worker;
use crate::group::GroupSync;
use crate::{KvError, files};

/// How often to look at growing tables. Writing one of 8 MiB takes about 20 ms.
const LOOK_INTERVAL: Duration = Duration::from_millis(3);
/// A table is complete when it has not grown for this many looks.
const IDLE_LOOKS_MAX: u32 = 100;
/// The least that is written back at a time, in bytes.
const STEP_BYTES: u64 = 1024 * 1024;
/// The system writes whole pages.
const PAGE_BYTES: u64 = 4096;

/// A keyspace's id, its tree, and the id of the tree's next table. Not the keyspace itself: fjall keeps the files of a dropped
/// keyspace as long as a handle to it exists.
type Growing = (u64, AnyTree, u64);

/// The thread.
pub(super) struct WriteOut(Worker<Growing>);

impl WriteOut {
    /// Starts the thread.
    pub(super) fn start(commits: Arc<GroupSync>) -> Result<WriteOut, KvError> {
        let run = |growing: &Receiver<Growing>| {
            run(growing);
            Ok(())
        };
        Worker::start("kv-writeout", commits, run).map(WriteOut)
    }

    /// A memtable of this keyspace is about to be written out.
    pub(super) fn grows(&self, space: &fjall::Keyspace) {
        self.0.send((space.id(), space.tree.clone(), space.tree.next_table_id()));
    }
}

/// Runs until the sender is dropped.
fn run(growing: &Receiver<Growing>) {
    let mut watched: BTreeMap<u64, Tables> = BTreeMap::new();
    loop {
        let next = match watched.is_empty() {
            true => growing.recv().map_err(|_| RecvTimeoutError::Disconnected),
            false => growing.recv_timeout(LOOK_INTERVAL),
        };
        match next {
            Ok((space, tree, number)) => {
                watched.entry(space).or_insert_with(|| Tables::from(tree, number)).idle_looks = 0;
            }
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => watched.retain(|_, tables| tables.look()),
        }
    }
}

/// The tables of a keyspace that may grow.
struct Tables {
    tree: AnyTree,
    folder: PathBuf,
    /// The number of the next table that has not begun.
    next: u64,
    begun: Vec<Table>,
    idle_looks: u32,
}

impl Tables {
    fn from(tree: AnyTree, next: u64) -> Tables {
        let folder = tree.tree_config().path.join("tables");
        Tables { tree, folder, next, begun: Vec::new(), idle_looks: 0 }
    }

    /// Starts the write-back of new bytes. False once nothing has grown for a while.
    fn look(&mut self) -> bool {
        let next = self.tree.next_table_id();
        self.begun.extend((self.next..next).map(|number| Table::new(self.folder.join(number.to_string()))));
        self.next = next;
        self.begun.retain_mut(Table::look);
        self.idle_looks = if self.begun.is_empty() { self.idle_looks + 1 } else { 0 };
        self.idle_looks < IDLE_LOOKS_MAX
    }
}

/// A table that may grow.
struct Table {
    path: PathBuf,
    /// None before it is there.
    file: Option<File>,
    length: u64,
    written: u64,
    idle_looks: u32,
}

impl Table {
    fn new(path: PathBuf) -> Table {
        Table { path, file: None, length: 0, written: 0, idle_looks: 0 }
    }

    /// Starts the write-back of new bytes. False if the table is complete or can't be read; its sync writes the rest.
    fn look(&mut self) -> bool {
        self.idle_looks += 1;
        if self.file.is_none() {
            self.file = files::open(&self.path).ok().flatten();
        }
        let Some(file) = &self.file else { return self.idle_looks < IDLE_LOOKS_MAX };
        let Ok(length) = file.metadata().map(|metadata| metadata.len()) else { return false };
        if length > self.length {
            (self.length, self.idle_looks) = (length, 0);
        }
        let whole = length - length % PAGE_BYTES;
        if whole >= self.written + STEP_BYTES {
            if esker_env::os::write_out(file, self.written..whole).is_err() {
                return false;
            }
            self.written = whole;
        }
        self.idle_looks < IDLE_LOOKS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Options;
    use crate::fjall::recover::{create_options, open_database};
    use std::io::Write as _;

    #[test]
    fn a_table_is_written_out_in_steps_until_it_grows_no_more() {
        let mut grows = tempfile::NamedTempFile::new().unwrap();
        let mut table = Table::new(grows.path().to_owned());
        let step = usize::try_from(STEP_BYTES).unwrap();
        for (more, written) in
            [(step - 1, 0), (1, STEP_BYTES), (step, 2 * STEP_BYTES), (step + 1, 3 * STEP_BYTES)]
        {
            grows.write_all(&vec![7; more]).unwrap();
            assert!(table.look());
            assert_eq!(table.written, written);
        }
        let looks = (1..).take_while(|_| table.look()).count();
        assert_eq!(looks, IDLE_LOOKS_MAX as usize - 1);
        let mut missing = Table::new(grows.path().join("none"));
        assert!((0..IDLE_LOOKS_MAX).any(|_| !missing.look()));
    }

    #[test]
    fn the_tables_of_the_engine_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let db = open_database(dir.path(), &Options::default()).unwrap();
        let space = db.keyspace("k", create_options).unwrap();
        let mut tables = Tables::from(space.tree.clone(), space.tree.next_table_id());
        assert!(tables.look() && tables.begun.is_empty());
        space.insert("a", "b").unwrap();
        space.rotate_memtable_and_wait().unwrap();
        assert!(tables.look());
        let lengths: Vec<u64> = tables.begun.iter().map(|table| table.length).collect();
        assert!(matches!(lengths[..], [length] if length > 0), "{lengths:?}");
        assert!((0..=2 * IDLE_LOOKS_MAX).any(|_| !tables.look()), "it ends when nothing grows");
    }
}
