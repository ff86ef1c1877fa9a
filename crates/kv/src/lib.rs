//! A narrow ordered key-value store: what Esker needs from a storage engine, and nothing an engine could not promise.
//!
//! The trait [`Engine`] has three adapters: [fjall](FjallEngine) (the default), [sled](SledEngine) and
//! [memory](MemoryEngine). One contract suite (`contract`, behind the feature `testing`) defines what every engine owes;
//! an adapter is finished when it passes the suite, and a caller may rely on nothing that the suite does not check.
//!
//! **Architecture Invariant:** no type of an engine's own crate appears in this crate's interface.
//!
//! **Architecture Invariant:** after a crash an engine holds exactly the first *n* commits, over all keyspaces together,
//! where *n* covers at least every commit that was acknowledged as [`Durability::Synced`].

mod aside;
mod batch;
#[cfg(feature = "testing")]
pub mod contract;
mod damage;
mod engine;
mod error;
mod files;
mod fjall;
mod group;
mod keyspace;
mod memory;
mod open;
mod owner;
mod pairs;
mod range;
mod reserve;
mod shred;
mod sled;
mod telemetry;
mod wait;

pub use self::fjall::{Commits, FjallEngine, Gap, Salvage, SalvagedRow, SalvagedRows, find_corrupt_file};
pub use self::sled::SledEngine;
pub use aside::{aside, discarded, is_aside, put_aside, remove_aside};
pub use batch::{Batch, Op};
pub use damage::{Damage, recorded_damage};
pub use engine::{Durability, Engine, Pace, Pairs, View, Visit};
pub use error::{JournalDamage, KvError};
pub use keyspace::Keyspace;
pub use memory::{MemoryEngine, Tombstones};
pub use open::{EngineKind, Options, UnknownEngine, open};
pub use owner::made_by;
pub use range::{Direction, KeyRange};
pub use reserve::{Reserve, scale_to_disk};
pub use shred::{ShredState, Shredding};
pub use telemetry::METRICS;
