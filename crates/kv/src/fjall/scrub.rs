//! Verifies a store's files: their structure before fjall opens them, and every byte while it runs.

use std::io::Read as _;
use std::ops::ControlFlow;
use std::path::Path;

use xxhash_rust::xxh3::Xxh3;

use super::salvage::keyspace_names;
use super::table_files::{self, CURRENT, DIRECTORY, TableFile, corrupt_file, unreadable};
use crate::{KvError, Pace, files};

const VERSION: &[u8] = b"FJL\x03";
const READ_BYTES: usize = 1 << 20;

/// Refuses a closed store that fjall would misread. It deletes a keyspace whose `current` is missing, and trusts a manifest.
pub(super) fn check_structure(store: &Path) -> Result<(), KvError> {
    let keyspaces = table_files::keyspaces(store)?;
    if keyspaces.keys().all(|id| *id == DIRECTORY) {
        // Its creation never finished, so it has no rows.
        return Ok(());
    }
    let version = store.join("version");
    if files::read_start(&version, 64).map_err(|e| unreadable(&version, e))?.as_deref() != Some(VERSION) {
        return Err(corrupt_file(&version, "is missing or corrupt"));
    }
    table_files::runs(&store.join("keyspaces").join(DIRECTORY.to_string()))?;
    for (id, keyspace) in &keyspaces {
        let check = |tables: Vec<TableFile>| {
            tables.iter().try_for_each(|table| table_files::sections(&table.path).map(drop))
        };
        match table_files::runs(keyspace).and_then(|runs| check(runs.concat())) {
            // A crash while a keyspace is created or removed leaves a part of its directory, which fjall deletes.
            Err(_) if is_nameless(store, *id)? => {}
            checked => checked?,
        }
    }
    Ok(())
}

pub(super) fn is_nameless(store: &Path, id: u64) -> Result<bool, KvError> {
    let (names, is_complete) = keyspace_names(store)?;
    Ok(is_complete && !names.contains_key(&id))
}

/// Compares all manifests and tables with their checksums, until `pace` breaks. The store may be open.
pub(super) fn scrub(store: &Path, pace: &mut Pace<'_>) -> Result<(), KvError> {
    for keyspace in table_files::keyspaces(store)?.values() {
        for table in listed_tables(keyspace)? {
            match verify(&table, pace) {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => return Ok(()),
                // Compaction has replaced it meanwhile.
                Err(_) if !listed_tables(keyspace)?.contains(&table) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// The first manifest or table of a store that is corrupt. Reads all of them if none is.
pub fn find_corrupt_file(store: &Path) -> Option<KvError> {
    scrub(store, &mut |_| ControlFlow::Continue(())).err().filter(KvError::is_damage)
}

/// The tables of a keyspace, which may get a new manifest or be dropped at any moment.
fn listed_tables(keyspace: &Path) -> Result<Vec<TableFile>, KvError> {
    let current = keyspace.join(CURRENT);
    let pointer = || files::read_start(&current, 64).map_err(|error| unreadable(&current, error));
    loop {
        let Some(before) = pointer()? else { return Ok(Vec::new()) };
        match table_files::runs(keyspace) {
            Err(_) if pointer()? != Some(before) => {}
            runs => return Ok(runs?.concat()),
        }
    }
}

fn verify(table: &TableFile, pace: &mut Pace<'_>) -> Result<ControlFlow<()>, KvError> {
    let mut file = table_files::open(&table.path)?;
    let (mut hash, mut buffer) = (Xxh3::new(), vec![0; READ_BYTES]);
    loop {
        let read = file.read(&mut buffer).map_err(|error| unreadable(&table.path, error))?;
        if read == 0 {
            break;
        }
        hash.update(&buffer[..read]);
        if pace(read as u64).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    if hash.digest128() != table.checksum {
        return Err(corrupt_file(&table.path, "does not match its checksum"));
    }
    Ok(ControlFlow::Continue(()))
}
