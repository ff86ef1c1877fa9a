//! The default engine: [fjall](https://docs.rs/fjall), a log-structured merge tree with one journal for all keyspaces.
//!
//! # Why recovery yields an exact prefix of the commits
//! Every batch is one checksummed record in the one journal, written under the journal's lock in sequence order, and
//! recovery stops at the first incomplete record. Only tables could run ahead of the journal: a memtable that is written
//! out (with `fsync`) while the journal records behind it are still in the page cache would, after a power cut, show
//! writes of one keyspace whose batch is otherwise lost. fjall syncs the journal before it writes a memtable out, but a
//! second memtable that is sealed between the two steps goes out with the first, unsynced. So this adapter decides itself
//! when a memtable is sealed ([`memtables`]), syncs the journal before it seals one, and admits no commit in between.
//!
//! # Why damage does not go unnoticed
//! A power cut may tear the end of the newest journal, and only unsynced commits are there. fjall's recovery cuts any journal at
//! the first record that it can't read, wherever that is. So this adapter reads the journals first ([`mod@examine`]), and
//! refuses the store if a [synced commit](synced) or a [needed journal](needed) is missing. It verifies the manifests then, too,
//! and the tables in the background ([`mod@scrub`]).
//!
//! # Why a view is a commit boundary
//! In fjall, writing out a table or creating a keyspace advances the sequence number that new snapshots read at, past a
//! batch that is just being applied; a snapshot taken then sees half of that batch. So this adapter takes snapshots under
//! the same lock as commits. The device flush of a synced commit happens outside that lock and is shared.

mod abandon;
mod background;
mod chores;
mod commit;
mod error;
mod examine;
mod fold;
mod journal;
mod layout;
mod lease;
mod memtables;
mod merging;
mod needed;
mod pack;
mod reclaim;
mod recover;
mod retire;
mod rewrite;
mod room;
mod salvage;
mod scan;
mod scrub;
mod sealing;
mod shred;
mod survey;
mod synced;
mod table_files;
mod upkeep;
mod view;
mod worker;
mod writeout;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use bytes::Bytes;
use fjall::AbstractTree as _;

use crate::damage::DamageRecord;
use crate::group::GroupSync;
use crate::keyspace::check_name;
use crate::{
    Batch, Damage, Durability, Engine, KeyRange, Keyspace, KvError, Options, Pace, Reserve, ShredState,
    Shredding, View, files, telemetry,
};
use background::Background;
use chores::Chores;
use error::{fjall_error, io_error};
use examine::{Newest, examine};
use lease::SequenceLease;
use memtables::JournalPile;
use merging::Merging;
use recover::{create_options, newest_journal, open_database};
use room::Budget;
pub use salvage::{Commits, Gap, Salvage, SalvagedRow, SalvagedRows};
pub use scrub::find_corrupt_file;
use scrub::scrub;
use sealing::HandedOver;
use shred::Shred;
use synced::SyncedCommits;
use view::FjallView;
use writeout::WriteOut;

/// The adapter's own rows. Not a name that a caller can use.
const HOME_KEYSPACE: &str = "#esker";

/// The open keyspaces by id. A view holds the map of its own time, and with it the keyspaces dropped since.
type Spaces = BTreeMap<u64, fjall::Keyspace>;

/// The engine over fjall. Dropping it closes the store without losing buffered commits.
pub struct FjallEngine {
    /// Before the database, which closes when the last one that uses it is gone.
    merging: Merging,
    write_out: Arc<WriteOut>,
    chores: Chores,
    db: fjall::Database,
    path: PathBuf,
    budget: Arc<Budget>,
    home: fjall::Keyspace,
    spaces: RwLock<Arc<Spaces>>,
    /// Held while commits are applied, snapshots taken, memtables sealed and keyspaces made or dropped.
    order: Arc<Mutex<Ordered>>,
    group: Arc<GroupSync>,
    synced: Arc<SyncedCommits>,
    damage: Arc<DamageRecord>,
}

/// What belongs to the lock that orders commits.
struct Ordered {
    /// Committed since the memtables were last looked at.
    unplanned_bytes: u64,
    /// Committed since the journal was last asked to be synced.
    unsynced_bytes: u64,
    lease: SequenceLease,
    newest_journal: Newest,
    pile: JournalPile,
    handed_over: HandedOver,
}

impl fmt::Debug for FjallEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FjallEngine").field("path", &self.path).finish_non_exhaustive()
    }
}

impl FjallEngine {
    /// Opens the store in the directory `path`, creating it when it does not exist.
    ///
    /// # Errors
    /// [`KvError::Locked`], [`KvError::Io`], or one that [is damage](KvError::is_damage).
    pub fn open(path: &Path, options: &Options) -> Result<Self, KvError> {
        Self::recover(path, options).map_err(|error| match error {
            // fjall does not say which file it could not read.
            KvError::Corruption { .. } | KvError::Io { .. } => find_corrupt_file(path).unwrap_or(error),
            error => error,
        })
    }

    fn recover(path: &Path, options: &Options) -> Result<Self, KvError> {
        const DOING: &str = "open a fjall store";
        files::create_dir(path).map_err(|e| KvError::io(DOING, e))?;
        let found = examine(path)?;
        let db = open_database(path, options)?;
        let synced = Arc::new(SyncedCommits::start(path, found).map_err(|e| KvError::io(DOING, e))?);
        let open = |name: &str| db.keyspace(name, create_options).map_err(|e| fjall_error(DOING, e));
        let home = open(HOME_KEYSPACE)?;
        let lease = SequenceLease::resume(&db, &home)?;
        let mut spaces = Spaces::new();
        for name in db.list_keyspace_names() {
            if &*name != HOME_KEYSPACE {
                let space = open(&name)?;
                synced.unflushed().note(&space);
                spaces.insert(space.id(), space);
            }
        }
        // Opening has synced all that it recovered.
        synced.keep(&synced.so_far());
        let group = Arc::new(GroupSync::default());
        let damage = Arc::new(DamageRecord::load(path)?);
        let write_out = Arc::new(WriteOut::start(Arc::clone(&group))?);
        let journals = path.to_owned();
        let sync_journal = move || {
            let newest = newest_journal(&journals);
            let synced = newest.and_then(|newest| newest.map_or(Ok(()), |newest| files::sync_data(&newest)));
            synced.map_err(|e| KvError::io("sync the journal", e))
        };
        let (journals, store) = (db.clone(), path.to_owned());
        let count_journals =
            move || telemetry::waiting_journals(&store, journals.journal_count().saturating_sub(1));
        let chores = Chores::start(sync_journal, count_journals, Arc::clone(&group))?;
        let order = Ordered {
            unplanned_bytes: 0,
            unsynced_bytes: 0,
            lease,
            newest_journal: Newest::find(path).map_err(|e| KvError::io(DOING, e))?,
            pile: JournalPile::default(),
            handed_over: HandedOver::recovered(spaces.values().chain([&home])),
        };
        let order = Arc::new(Mutex::new(order));
        let budget = Arc::new(Budget::new(path, options));
        let merging = Merging::start(Background {
            db: db.clone(),
            path: path.to_owned(),
            budget: Arc::clone(&budget),
            home: home.clone(),
            order: Arc::clone(&order),
            commits: Arc::clone(&group),
            synced: Arc::clone(&synced),
            write_out: Arc::clone(&write_out),
            damage: Arc::clone(&damage),
            compactions: Arc::default(),
            shreds: Arc::default(),
        })?;
        Ok(Self {
            merging,
            write_out,
            chores,
            db,
            path: path.to_owned(),
            budget,
            home,
            spaces: RwLock::new(Arc::new(spaces)),
            order,
            group,
            synced,
            damage,
        })
    }

    fn order(&self) -> MutexGuard<'_, Ordered> {
        // What the lock protects is in fjall, which poisons itself when it must.
        self.order.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The order lock, for calls that use up sequence numbers.
    fn order_for_write(&self, doing: &'static str) -> Result<MutexGuard<'_, Ordered>, KvError> {
        self.group.check(doing)?;
        let mut order = self.order();
        order.lease.renew(&self.db, &self.home).inspect_err(|_| self.group.fail())?;
        Ok(order)
    }

    fn spaces(&self) -> Arc<Spaces> {
        Arc::clone(&self.spaces.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn change_spaces(&self, change: impl FnOnce(&mut Spaces)) {
        let mut spaces = self.spaces.write().unwrap_or_else(PoisonError::into_inner);
        change(Arc::make_mut(&mut spaces));
    }

    fn space(&self, doing: &'static str, keyspace: &Keyspace) -> Result<fjall::Keyspace, KvError> {
        find(&self.spaces(), doing, keyspace).cloned()
    }
}

impl Engine for FjallEngine {
    fn open_keyspace(&self, name: &str) -> Result<Keyspace, KvError> {
        const DOING: &str = "open a keyspace";
        check_name(name)?;
        let _order = self.order_for_write(DOING)?;
        if let Some((id, _)) = self.spaces().iter().find(|(_, space)| &**space.name() == name) {
            return Ok(Keyspace::new(*id, name));
        }
        let space = self.db.keyspace(name, create_options).map_err(|e| fjall_error(DOING, e))?;
        // fjall syncs the keyspace's own directory, but not the entry for it in the directory above.
        if let Some(parent) = space.path().parent() {
            files::sync(parent).map_err(|e| io_error(DOING, e))?;
        }
        let id = space.id();
        self.change_spaces(|spaces| {
            spaces.insert(id, space);
        });
        Ok(Keyspace::new(id, name))
    }

    fn drop_keyspace(&self, name: &str) -> Result<(), KvError> {
        const DOING: &str = "drop a keyspace";
        let _order = self.order_for_write(DOING)?;
        let found = self.spaces().iter().find(|(_, s)| &**s.name() == name).map(|(id, s)| (*id, s.clone()));
        let Some((id, space)) = found else { return Ok(()) };
        // The drop is durable at once, so everything before it must be, too.
        self.sync_through(self.group.applied())?;
        self.change_spaces(|spaces| {
            spaces.remove(&id);
        });
        self.synced.unflushed().forget(id);
        self.db.delete_keyspace(space).map_err(|e| fjall_error(DOING, e)).inspect_err(|_| self.group.fail())
    }

    fn keyspaces(&self) -> Result<Vec<String>, KvError> {
        let mut names: Vec<_> = self.spaces().values().map(|space| space.name().to_string()).collect();
        names.sort();
        Ok(names)
    }

    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), KvError> {
        let bytes = batch.approximate_bytes();
        let ops = batch.into_last_writes()?;
        let number = if ops.is_empty() { self.group.applied() } else { self.apply(ops, bytes)? };
        match durability {
            Durability::Buffered => Ok(()),
            Durability::Synced => self.sync_through(number),
        }
    }

    fn sync(&self) -> Result<(), KvError> {
        self.sync_through(self.group.applied())
    }

    fn get(&self, keyspace: &Keyspace, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let space = self.space("get", keyspace)?;
        if key.is_empty() {
            return Ok(None);
        }
        Ok(space.get(key).map_err(|e| self.damage.check(fjall_error("get", e)))?.map(Bytes::from))
    }

    fn view(&self) -> Result<Arc<dyn View>, KvError> {
        let order = self.order();
        Ok(Arc::new(FjallView::new(
            self.db.snapshot(),
            self.spaces(),
            Arc::clone(&self.damage),
            order.handed_over.clone(),
        )))
    }

    fn compact(&self, keyspace: &Keyspace) -> Result<(), KvError> {
        const DOING: &str = "compact";
        let space = self.space(DOING, keyspace)?;
        {
            let mut order = self.order_for_write(DOING)?;
            self.seal(&space, &mut order)?;
            self.advance_collection(&mut order)?;
        }
        self.wait_until(DOING, || space.tree.sealed_memtable_count() == 0)?;
        let _rewrites = self.merging.exclude_rewrites();
        space.major_compact().map_err(|e| self.damage.check(fjall_error(DOING, e)))
    }

    fn shred(&self, keyspaces: &[Keyspace], keys: KeyRange) -> Result<Shredding, KvError> {
        const DOING: &str = "remove deleted rows";
        let (_order, shredding) = (self.order_for_write(DOING)?, Shredding::new(ShredState::Running));
        let newest =
            examine::numbers(&self.path).map_err(|e| KvError::io(DOING, e))?.pop().unwrap_or_default();
        let keyspaces = keyspaces.iter().map(Keyspace::id).collect();
        self.merging.shred(Shred::new(&self.db, newest, keyspaces, keys, shredding.reporter()));
        Ok(shredding)
    }

    fn disk_bytes(&self) -> Result<u64, KvError> {
        files::allocated_bytes(&self.path).map_err(|e| KvError::io("measure the store", e))
    }

    fn is_closed(&self) -> bool {
        self.group.check("commit").is_err()
    }

    fn spare_bytes(&self) -> u64 {
        self.budget.room(self.spaces().values()).spare_bytes()
    }

    fn set_reserve(&self, reserve: Reserve) {
        self.budget.set_reserve(reserve);
    }

    fn damage(&self) -> Option<Damage> {
        self.damage.get()
    }

    fn scrub(&self, pace: &mut Pace<'_>) -> Result<(), KvError> {
        match scrub(&self.path, pace) {
            Err(error) if error.is_damage() => self.damage.describe(error.to_string()),
            scrubbed => scrubbed?,
        }
        Ok(())
    }
}

/// The keyspace behind the handle.
fn find<'a>(
    spaces: &'a Spaces,
    doing: &'static str,
    keyspace: &Keyspace,
) -> Result<&'a fjall::Keyspace, KvError> {
    let found = spaces.get(&keyspace.id()).filter(|space| &**space.name() == keyspace.name());
    found.ok_or_else(|| KvError::unknown(doing, keyspace))
}
