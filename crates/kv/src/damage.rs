//! Remembers that a store is corrupt. Any thread may find out, and the next start must know, too.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::{KvError, files, telemetry};

const FILE: &str = "corrupt";
const DRAFT: &str = "corrupt.new";
const DESCRIPTION_BYTES_MAX: u64 = 4096;

/// Corruption that was found in an open store. It lasts until the store is replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// What is corrupt, for operators.
    pub description: String,
    /// Whether it stopped compaction, so that the store can only take a limited amount of further writes.
    pub stops_compaction: bool,
}

/// What an earlier process recorded about corruption in the store.
///
/// # Errors
/// [`KvError::Io`].
pub fn recorded_damage(store: &Path) -> Result<Option<String>, KvError> {
    let text = files::read_start(&store.join(FILE), DESCRIPTION_BYTES_MAX);
    let text = text.map_err(|error| KvError::io("look for recorded corruption", error))?;
    Ok(text.map(|text| String::from_utf8_lossy(&text).into_owned()))
}

/// The damage of one store, in memory and in a file.
#[derive(Debug)]
pub(crate) struct DamageRecord {
    store: PathBuf,
    found: Mutex<Option<Damage>>,
}

impl DamageRecord {
    pub(crate) fn load(store: &Path) -> Result<DamageRecord, KvError> {
        let found =
            recorded_damage(store)?.map(|description| Damage { description, stops_compaction: false });
        telemetry::corrupt(store, found.is_some() || crate::is_aside(store)?);
        Ok(DamageRecord { store: store.to_owned(), found: Mutex::new(found) })
    }

    pub(crate) fn get(&self) -> Option<Damage> {
        self.lock().clone()
    }

    /// Records the error of a read if it means corruption, and hands it back.
    pub(crate) fn check(&self, error: KvError) -> KvError {
        let error = error.of_stored_file();
        if error.is_damage() && self.get().is_none() {
            self.describe(format!("a table in {} is corrupt ({error})", self.store.display()));
        }
        error
    }

    /// Records why compaction has ended. Corruption leaves the store usable; any other error is returned.
    pub(crate) fn end_compaction(&self, error: KvError) -> Result<(), KvError> {
        let error = self.check(error);
        match self.lock().as_mut().filter(|_| error.is_damage()) {
            Some(damage) => damage.stops_compaction = true,
            None => return Err(error),
        }
        Ok(())
    }

    /// Records corruption, or replaces its description with a more precise one.
    pub(crate) fn describe(&self, description: String) {
        let mut found = self.lock();
        if found.as_ref().is_some_and(|damage| damage.description == description) {
            return;
        }
        tracing::error!(damage = %description, "the index is corrupt");
        let (file, draft) = (self.store.join(FILE), self.store.join(DRAFT));
        if let Err(error) = files::replace(&file, &draft, description.as_bytes()) {
            tracing::error!(%error, "can't record that the index is corrupt");
        }
        telemetry::corrupt(&self.store, true);
        let stops_compaction = found.as_ref().is_some_and(|damage| damage.stops_compaction);
        *found = Some(Damage { description, stops_compaction });
    }

    fn lock(&self) -> MutexGuard<'_, Option<Damage>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
