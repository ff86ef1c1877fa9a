//! One group's rows in the engine. Every method blocks: async callers use a blocking thread.

use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use bytes::{Bytes, BytesMut};
use esker_index::clock::GroupClock;
use esker_index::codec::Malformed;
use esker_index::keys::{self, RowKind};
use esker_index::records::{GroupRecord, Record};
use esker_index::rows::RowsError;
use esker_kv::{Batch, Direction, Durability, Engine, KeyRange, Keyspace, KvError};
use esker_types::{FormatLevel, GroupId, Timestamp};
use tokio::sync::watch;

use crate::codec::{Encoded, encode_option};
use crate::rows::cache::RowCache;
use crate::rows::pointer::{POINTERS, keyspace_name, keyspace_prefix};
use crate::rows::waiters::Waiters;
use crate::rows::{MARK, Marks, Pointer, RowsView, Spaces, StoredRows, TermBounds};
use crate::types::{LogId, SnapshotMeta, StoredMembership};

/// How much is copied at a time.
const COPY_BATCH_BYTES: usize = 1024 * 1024;

/// The state machine can't go on; its node must stop.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RowsFailure {
    #[error("the rows of a group: {0}")]
    Engine(#[from] KvError),
    #[error("the rows of a group: {0}")]
    Index(#[from] RowsError),
    #[error("the rows of a group: {0}")]
    Malformed(#[from] Malformed),
    #[error(
        "the rows of a group are not the result of log entry {}, as the engine's row about them says: the engine lost \
         what was written to one of its keyspaces",
        entry(*pointer)
    )]
    Torn { pointer: Option<u64> },
    #[error("log entry {index} was to be applied, but not the one before it")]
    Gap { index: u64 },
}

/// The rows of one group's replica on this node.
#[derive(Debug)]
pub(crate) struct GroupRows {
    engine: Arc<dyn Engine>,
    group: GroupId,
    pointers: Keyspace,
    /// The rows as of the last applied entry. One view serves all who read until the next commit, and waits for none.
    current: RwLock<Arc<RowsView>>,
    /// The next generation to be received; unique while this value lives, so that two receptions never share a
    /// keyspace.
    next_generation: AtomicU64,
    /// The number of log entries that are applied: one more than the last one's index.
    applied_entries: watch::Sender<u64>,
    /// The group's logical time.
    clock: RwLock<GroupClock>,
    /// The number of the group's format level.
    level: AtomicU16,
    /// The queries that wait for a row.
    pub(crate) waiters: Waiters,
    /// Commands about objects and uploads that were applied since the rows were opened.
    pub(crate) object_writes: AtomicU64,
}

impl GroupRows {
    /// Opens the group's rows, and removes what interrupted installs left. What it finds is durable on return: a
    /// process that was killed may have left rows that only the kernel knows, and the log may be purged below them.
    pub(crate) fn open(engine: Arc<dyn Engine>, group: GroupId) -> Result<GroupRows, RowsFailure> {
        let pointers = engine.open_keyspace(POINTERS)?;
        let pointer = decode(engine.get(&pointers, &Pointer::key(group))?)?;
        let name = keyspace_name(group, pointer.generation);
        let is_apart = matches!(pointer.marks, Marks::Both { .. });
        for leftover in engine.keyspaces()? {
            let counts = if is_apart { Spaces::are_named(&leftover, &name) } else { leftover == name };
            if leftover.starts_with(&keyspace_prefix(group)) && !counts {
                engine.drop_keyspace(&leftover)?;
            }
        }
        let spaces = Spaces::open(&*engine, &name)?;
        if !is_apart {
            move_apart(&*engine, &spaces)?;
        }
        let rows = StoredRows::new(engine.view()?, spaces);
        if !pointer.agrees_with(&rows)? {
            return Err(RowsFailure::Torn { pointer: pointer.applied.map(|id| id.index) });
        }
        engine.sync()?;
        let next_generation = AtomicU64::new(pointer.generation + 1);
        let applied_entries = watch::Sender::new(applied_entries(&pointer));
        let record = group_record(engine.get(&rows.spaces().main, &keys::group())?)?;
        // An unreadable row only weakens a check, and must not stop the replica.
        let bounds = engine.get(&pointers, &TermBounds::key(group)).ok().flatten();
        let bounds = Arc::new(
            bounds.and_then(|row| TermBounds::from_row(&row, pointer.generation)).unwrap_or_default(),
        );
        Ok(GroupRows {
            engine,
            group,
            pointers,
            current: RwLock::new(Arc::new(RowsView {
                cache: RowCache::of(group, &rows),
                rows,
                pointer,
                bounds,
            })),
            next_generation,
            applied_entries,
            object_writes: AtomicU64::new(0),
            clock: RwLock::new(record.clock()),
            level: AtomicU16::new(record.level.number()),
            waiters: Waiters::default(),
        })
    }

    /// A group without rows, whatever the engine has of it. That stays until other rows are committed or installed, and the
    /// next start removes it.
    pub(crate) fn begin_anew(engine: Arc<dyn Engine>, group: GroupId) -> Result<GroupRows, RowsFailure> {
        let pointers = engine.open_keyspace(POINTERS)?;
        let lost = decode(engine.get(&pointers, &Pointer::key(group))?)?;
        let pointer = Pointer { generation: lost.generation + 1, ..Pointer::default() };
        let name = keyspace_name(group, pointer.generation);
        // An earlier attempt may have left some.
        engine.drop_keyspace(&name)?;
        let spaces = Spaces::open(&*engine, &name)?;
        let rows = StoredRows::new(engine.view()?, spaces);
        let next_generation = AtomicU64::new(pointer.generation + 1);
        let cache = RowCache::of(group, &rows);
        let current = RwLock::new(Arc::new(RowsView { rows, pointer, bounds: Arc::default(), cache }));
        let (applied_entries, clock) = (watch::Sender::new(0), RwLock::default());
        let level = AtomicU16::new(FormatLevel::default().number());
        let waiters = Waiters::default();
        Ok(GroupRows {
            engine,
            group,
            pointers,
            current,
            next_generation,
            applied_entries,
            object_writes: AtomicU64::new(0),
            clock,
            level,
            waiters,
        })
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    pub(crate) fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    /// The group's logical time: that of the last command that was applied.
    pub(crate) fn clock(&self) -> GroupClock {
        *self.clock.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The group's format level, as of the last command that was applied.
    pub(crate) fn level(&self) -> FormatLevel {
        FormatLevel::from_number(self.level.load(Ordering::Relaxed)).unwrap_or_default()
    }

    /// The last applied log entry and membership.
    pub(crate) fn pointer(&self) -> Pointer {
        self.view().pointer.clone()
    }

    /// The number of log entries that [`view`](Self::view) includes, as it grows.
    pub(crate) fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied_entries.subscribe()
    }

    /// The rows as of the last applied log entry.
    pub(crate) fn view(&self) -> Arc<RowsView> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Shows the same rows through a view of now. An engine keeps what it has got since its oldest view, whichever
    /// keyspace that is in, and fjall keeps it in memory. So a group must not stay with its view while nothing happens to it.
    pub(crate) fn renew(&self) -> Result<(), RowsFailure> {
        let view = self.engine.view()?;
        let pointer = decode(view.get(&self.pointers, &Pointer::key(self.group))?)?;
        let mut current = self.current.write().unwrap_or_else(PoisonError::into_inner);
        // Otherwise a commit came between, which shows its own.
        if current.pointer == pointer {
            let rows = StoredRows::new(view, current.rows.spaces().clone());
            let renewed =
                RowsView { rows, pointer, bounds: Arc::clone(&current.bounds), cache: current.cache.clone() };
            let before = std::mem::replace(&mut *current, Arc::new(renewed));
            drop(current);
            drop(before);
        }
        Ok(())
    }

    /// Shows the rows that a commit led to. Nobody else writes meanwhile, so they are exactly what the pointer says.
    fn show(
        &self,
        spaces: Spaces,
        pointer: Pointer,
        bounds: Arc<TermBounds>,
        cache: RowCache,
        record: GroupRecord,
    ) -> Result<(), RowsFailure> {
        let entries = applied_entries(&pointer);
        // Before the rows: who reads them finds a level that is no lower than theirs.
        self.level.fetch_max(record.level.number(), Ordering::Relaxed);
        let rows =
            Arc::new(RowsView { rows: StoredRows::new(self.engine.view()?, spaces), pointer, bounds, cache });
        let before =
            std::mem::replace(&mut *self.current.write().unwrap_or_else(PoisonError::into_inner), rows);
        // Closing a view may take the engine a while.
        drop(before);
        if record.time != Timestamp(0) {
            *self.clock.write().unwrap_or_else(PoisonError::into_inner) = record.clock();
        }
        // Last: whoever waits for an entry reads the rows next.
        self.applied_entries.send_replace(entries);
        Ok(())
    }

    /// Commits row changes with the log entry that they result from, without syncing them. For the state machine alone,
    /// like [`switch`](Self::switch): it does one thing at a time.
    pub(crate) fn commit(
        &self,
        changes: &[(Vec<u8>, Option<Bytes>)],
        applied: Option<LogId>,
        membership: Arc<StoredMembership>,
    ) -> Result<(), RowsFailure> {
        let current = self.view();
        let spaces = current.rows.spaces();
        let group_row = changes.iter().find(|(key, _)| key == RowKind::Group.tag());
        let record = group_record(group_row.and_then(|(_, value)| value.clone()))?;
        let mut newest_inline = match &current.pointer.marks {
            Marks::Both { inline } => inline.clone(),
            Marks::None | Marks::Main => None,
        };
        let (mut batch, mut awaitable) = (Batch::with_capacity(changes.len() + 2), Vec::new());
        // Sharing each key by itself would cost an allocation.
        let pointer_key = Pointer::key(self.group);
        let keys = changes.iter().map(|(key, _)| &key[..]).chain([&pointer_key[..]]);
        let mut all_keys = BytesMut::with_capacity(keys.clone().map(<[u8]>::len).sum());
        keys.for_each(|key| all_keys.extend_from_slice(key));
        let mut all_keys = all_keys.freeze();
        for (key, change) in changes {
            let key = all_keys.split_to(key.len());
            if change.is_some() && RowKind::AWAITABLE.iter().any(|kind| key.starts_with(kind.tag())) {
                awaitable.push(key.clone());
            }
            let keyspace = spaces.of(&key);
            if *keyspace == spaces.inline {
                if change.is_some() {
                    newest_inline = newest_inline.max(Some(key.clone()));
                } else if newest_inline.as_ref() == Some(&key) {
                    newest_inline = None;
                }
            }
            match change {
                Some(value) => batch.put(keyspace, key, value.clone()),
                None => batch.delete(keyspace, key),
            }
        }
        let pointer = Pointer {
            generation: current.pointer.generation,
            applied,
            membership,
            marks: Marks::Both { inline: newest_inline },
        };
        batch.put(&spaces.main, MARK, encode_option(pointer.applied.as_ref()));
        batch.put(&self.pointers, all_keys.split_to(pointer_key.len()), pointer.encode());
        self.engine.commit(batch, Durability::Buffered)?;
        self.show(
            spaces.clone(),
            pointer,
            Arc::clone(&current.bounds),
            current.cache.advance(changes),
            record,
        )?;
        self.waiters.wake(&awaitable);
        Ok(())
    }

    /// Records changes of leader among entries that are about to be applied, without syncing.
    pub(crate) fn add_term_bounds(&self, new: &TermBounds) -> Result<(), KvError> {
        if *new == TermBounds::default() {
            return Ok(());
        }
        let view = self.view();
        let (bounds, mut batch) = (view.bounds.merged(new), Batch::new());
        batch.put(&self.pointers, TermBounds::key(self.group), bounds.row(view.pointer.generation));
        self.engine.commit(batch, Durability::Buffered)?;
        let mut current = self.current.write().unwrap_or_else(PoisonError::into_inner);
        Arc::make_mut(&mut current).bounds = Arc::new(bounds);
        Ok(())
    }

    /// Fresh keyspaces for rows that are about to be received.
    pub(crate) fn fresh_spaces(&self) -> Result<(u64, Spaces), RowsFailure> {
        let generation = self.next_generation.fetch_add(1, Ordering::Relaxed);
        Ok((generation, Spaces::open(&*self.engine, &keyspace_name(self.group, generation))?))
    }

    /// Durably leaves a stopped replica without rows.
    pub(crate) fn clear(engine: Arc<dyn Engine>, group: GroupId) -> Result<(), RowsFailure> {
        let rows = match GroupRows::open(Arc::clone(&engine), group) {
            Err(RowsFailure::Torn { .. }) => GroupRows::begin_anew(Arc::clone(&engine), group)?,
            opened => opened?,
        };
        let (generation, spaces) = rows.fresh_spaces()?;
        rows.switch(generation, spaces, SnapshotMeta::default(), TermBounds::default())?;
        // This removes torn rows, which no start would do for a group that the node has left.
        GroupRows::open(engine, group).map(drop)
    }

    /// Makes received rows the group's rows, durably and in one step, and drops the old ones.
    pub(crate) fn switch(
        &self,
        generation: u64,
        spaces: Spaces,
        meta: SnapshotMeta,
        bounds: TermBounds,
    ) -> Result<(), RowsFailure> {
        let SnapshotMeta { last_log_id: applied, last_membership: membership } = meta;
        let received = StoredRows::new(self.engine.view()?, spaces.clone());
        let (marks, cache) =
            (Marks::Both { inline: received.newest_inline()? }, RowCache::of(self.group, &received));
        drop(received);
        let pointer = Pointer { generation, applied, membership: Arc::new(membership), marks };
        let record = group_record(self.engine.get(&spaces.main, &keys::group())?)?;
        let mut batch = Batch::new();
        batch.put(&spaces.main, MARK, encode_option(pointer.applied.as_ref()));
        batch.put(&self.pointers, Pointer::key(self.group).to_vec(), pointer.encode());
        batch.put(&self.pointers, TermBounds::key(self.group), bounds.row(generation));
        let old = self.view().rows.spaces().clone();
        self.engine.commit(batch, Durability::Synced)?;
        self.show(spaces, pointer, Arc::new(bounds), cache, record)?;
        old.drop(&*self.engine)?;
        Ok(())
    }
}

/// Copies the inline manifests that an earlier version wrote into the main keyspace to their own. The next commit's pointer
/// row makes the copies count, and until then a start begins anew; what they were copied from is never read again.
fn move_apart(engine: &dyn Engine, spaces: &Spaces) -> Result<(), KvError> {
    let view = engine.view()?;
    let range = KeyRange::from_to(keys::INLINE_MANIFESTS.start, keys::INLINE_MANIFESTS.end);
    let mut batch = Batch::new();
    for pair in view.range(&spaces.main, range, Direction::Forward)? {
        let (key, value) = pair?;
        batch.put(&spaces.inline, key, value);
        if batch.approximate_bytes() >= COPY_BATCH_BYTES {
            engine.commit(std::mem::take(&mut batch), Durability::Buffered)?;
        }
    }
    engine.commit(batch, Durability::Buffered)
}

/// What a row says about a group's rows; a group without one has none.
fn decode(row: Option<Bytes>) -> Result<Pointer, Malformed> {
    row.map(Pointer::decode).transpose().map(Option::unwrap_or_default)
}

fn entry(index: Option<u64>) -> String {
    index.map_or_else(|| "0".to_owned(), |index| index.to_string())
}

/// A group's own row; a group that has none, or commands that leave it alone, have the smallest values.
fn group_record(row: Option<Bytes>) -> Result<GroupRecord, Malformed> {
    Ok(row.map(GroupRecord::decode).transpose()?.unwrap_or_default())
}

fn applied_entries(pointer: &Pointer) -> u64 {
    pointer.applied.map_or(0, |id| id.index + 1)
}
