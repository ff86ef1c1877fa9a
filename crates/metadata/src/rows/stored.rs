//! The two keyspaces of a group's rows, read as one.
//!
//! The bytes of small objects are most of what the index holds. Their keys rise with time, so an engine of sorted tables
//! never has to merge them, unless the same tables hold other rows. So they have a keyspace of their own.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use esker_index::keys;
use esker_index::rows::{ReadRows, RowsError, Visit};
use esker_kv::{Direction, Engine, KeyRange, Keyspace, KvError, Pairs, View};

use crate::rows::MARK;

/// Where the rows of one generation are.
#[derive(Clone, Debug)]
pub(crate) struct Spaces {
    /// The manifests that hold an object's bytes, by the range [`keys::INLINE_MANIFESTS`].
    pub(crate) inline: Keyspace,
    /// Everything else.
    pub(crate) main: Keyspace,
}

impl Spaces {
    /// What the name of the keyspace of inline manifests has after that of the main one.
    pub(crate) const INLINE: &str = "-inline";

    /// Whether one of the two keyspaces, of which `main` is the main one, has this name.
    pub(crate) fn are_named(name: &str, main: &str) -> bool {
        name.strip_prefix(main).is_some_and(|rest| rest.is_empty() || rest == Spaces::INLINE)
    }

    /// Opens or makes the keyspaces, of which the main one has this name.
    pub(crate) fn open(engine: &dyn Engine, name: &str) -> Result<Spaces, KvError> {
        let inline = engine.open_keyspace(&format!("{name}{}", Spaces::INLINE))?;
        Ok(Spaces { inline, main: engine.open_keyspace(name)? })
    }

    pub(crate) fn drop(&self, engine: &dyn Engine) -> Result<(), KvError> {
        engine.drop_keyspace(self.main.name())?;
        engine.drop_keyspace(self.inline.name())
    }

    /// Splits a range of keys by keyspace, in order.
    fn parts<'a>(
        &self,
        from: &'a [u8],
        to: &'a [u8],
    ) -> impl Iterator<Item = (&Keyspace, &'a [u8], &'a [u8])> {
        let (apart, to) = (keys::INLINE_MANIFESTS, to.min(MARK));
        let parts = [
            (&self.main, from, to.min(apart.start)),
            (&self.inline, from.max(apart.start), to.min(apart.end)),
            (&self.main, from.max(apart.end), to),
        ];
        parts.into_iter().filter(|(_, from, to)| from < to)
    }

    /// The keyspace of a row.
    pub(crate) fn of(&self, key: &[u8]) -> &Keyspace {
        if keys::INLINE_MANIFESTS.contains(&key) { &self.inline } else { &self.main }
    }
}

/// A group's rows as an engine has them at one moment. Reading blocks on the engine.
#[derive(Clone, Debug)]
pub struct StoredRows {
    view: Arc<dyn View>,
    spaces: Spaces,
}

impl StoredRows {
    pub(crate) fn new(view: Arc<dyn View>, spaces: Spaces) -> StoredRows {
        StoredRows { view, spaces }
    }

    /// The rows in the main keyspace `main`, for those who look at an engine from outside. Its other keyspace is looked up
    /// by its name.
    pub fn in_keyspace(
        view: Arc<dyn View>,
        main: Keyspace,
        named: impl FnOnce(&str) -> Option<Keyspace>,
    ) -> Option<StoredRows> {
        let inline = named(&format!("{}{}", main.name(), Spaces::INLINE))?;
        Some(StoredRows { view, spaces: Spaces { inline, main } })
    }

    pub(crate) fn spaces(&self) -> &Spaces {
        &self.spaces
    }

    /// The last applied log entry as the main keyspace names it; none in rows that are still being received.
    ///
    /// # Errors
    /// The engine's.
    pub fn mark(&self) -> Result<Option<Bytes>, KvError> {
        self.view.get(&self.spaces.main, MARK)
    }

    /// Whether there is a row with this key.
    pub(crate) fn has(&self, key: &[u8]) -> Result<bool, KvError> {
        Ok(self.view.get(self.spaces.of(key), key)?.is_some())
    }

    /// The newest row with an object's bytes.
    pub(crate) fn newest_inline(&self) -> Result<Option<Bytes>, KvError> {
        self.last_key(&self.spaces.inline, KeyRange::all())
    }

    /// The key of the outcome with the latest deadline.
    pub(super) fn last_outcome(&self) -> Result<Option<Bytes>, KvError> {
        self.last_key(&self.spaces.main, KeyRange::prefix(keys::RowKind::Outcome.tag()))
    }

    fn last_key(&self, keyspace: &Keyspace, range: KeyRange) -> Result<Option<Bytes>, KvError> {
        Ok(self.view.range(keyspace, range, Direction::Backward)?.next().transpose()?.map(|(key, _)| key))
    }

    /// All rows of the index in the order of their keys, as a scan that outlives the view.
    pub(crate) fn all(&self) -> Result<Pairs<'static>, KvError> {
        let scans = self.spaces.parts(&[], MARK).map(|(keyspace, from, to)| {
            Arc::clone(&self.view).into_range(keyspace, KeyRange::from_to(from.to_vec(), to.to_vec()))
        });
        Ok(Box::new(scans.collect::<Result<Vec<_>, _>>()?.into_iter().flatten()))
    }
}

fn failed(error: &KvError) -> RowsError {
    RowsError::Engine(error.to_string())
}

impl ReadRows for StoredRows {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.view.get(self.spaces.of(key), key).map_err(|error| failed(&error))
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: &mut Visit<'_>) -> Result<(), RowsError> {
        let mut flow = ControlFlow::Continue(());
        for (keyspace, from, to) in self.spaces.parts(start, end) {
            let scanned = self.view.scan(keyspace, from, to, &mut |key, value| {
                flow = visit(key, value);
                flow
            });
            scanned.map_err(|error| failed(&error))?;
            if flow.is_break() {
                break;
            }
        }
        Ok(())
    }
}
