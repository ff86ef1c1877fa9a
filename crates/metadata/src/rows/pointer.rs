//! The pointer row: which keyspace holds a group's rows, and which log entry they are the result of.

use std::sync::Arc;

use bytes::Bytes;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_kv::{Engine, KvError};
use esker_types::GroupId;

use crate::codec::{Encoded, encode_option};
use crate::rows::{Spaces, StoredRows};
use crate::types::{LogId, SnapshotMeta, StoredMembership};

/// The keyspace of the pointer rows of all groups.
pub(crate) const POINTERS: &str = "meta";

/// The key of a row of the main keyspace that names the last applied entry, as the pointer row does. It is greater than
/// every key of the index, and no part of what is hashed or sent.
pub(crate) const MARK: &[u8] = &[0xff];

/// By what the keyspaces show that they have not lost what was written to them and the pointer row at once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Marks {
    /// By nothing. All rows are in one keyspace.
    #[default]
    None,
    /// By the row [`MARK`]. All rows are in one keyspace.
    Main,
    /// The main keyspace by the row [`MARK`]; the one of inline manifests by the row with this key, the newest it had, if
    /// that was not deleted since.
    Both {
        /// The row's key.
        inline: Option<Bytes>,
    },
}

/// The value of a pointer row. It is written in the same batch as the rows that it describes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pointer {
    /// Counts snapshot installs; part of the keyspace's name.
    pub(crate) generation: u64,
    /// The last log entry that was applied.
    pub(crate) applied: Option<LogId>,
    /// The last membership that was applied.
    pub(crate) membership: Arc<StoredMembership>,
    pub(crate) marks: Marks,
}

impl Pointer {
    pub(crate) fn key(group: GroupId) -> [u8; 8] {
        let mut key = *b"group/..";
        key[6..].copy_from_slice(&group.0.to_be_bytes());
        key
    }

    /// Whether the rows have not lost what was written to them and this row at once.
    pub(crate) fn agrees_with(&self, rows: &StoredRows) -> Result<bool, KvError> {
        let has_mark = || Ok(rows.mark()? == Some(encode_option(self.applied.as_ref())));
        match &self.marks {
            Marks::None => Ok(true),
            Marks::Main | Marks::Both { inline: None } => has_mark(),
            Marks::Both { inline: Some(key) } => Ok(has_mark()? && rows.has(key)?),
        }
    }

    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.applied, last_membership: (*self.membership).clone() }
    }
}

impl Encoded for Pointer {
    const NAME: &'static str = "pointer row";
    const VERSION: u8 = 3;

    fn write(&self, w: &mut Writer) {
        w.u64(self.generation).option(self.applied.as_ref(), |w, id| id.write(w));
        self.membership.write(w);
        match &self.marks {
            Marks::None => w.u8(0),
            Marks::Main => w.u8(1),
            Marks::Both { inline: None } => w.u8(2).flag(false),
            Marks::Both { inline: Some(key) } => w.u8(2).flag(true).bytes(key),
        };
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let pointer = Pointer::read_old(r, 1)?;
        let marks = match r.u8()? {
            0 => Marks::None,
            1 => Marks::Main,
            2 => Marks::Both { inline: r.option(Reader::bytes)? },
            _ => return Err(r.malformed()),
        };
        Ok(Pointer { marks, ..pointer })
    }

    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        if version == 2 {
            // It had only the first two kinds of marks.
            return Pointer::read(r);
        }
        Ok(Pointer {
            generation: r.u64()?,
            applied: r.option(LogId::read)?,
            membership: Arc::new(StoredMembership::read(r)?),
            marks: Marks::None,
        })
    }
}

/// A group's pointer row, if the engine has one that can be read. For those who look for what a lost log leaves.
pub(crate) fn read_pointer(engine: &dyn Engine, group: GroupId) -> Option<Pointer> {
    let pointers = engine.open_keyspace(POINTERS).ok()?;
    Pointer::decode(engine.get(&pointers, &Pointer::key(group)).ok()??).ok()
}

/// The name of a generation's main keyspace.
pub(crate) fn keyspace_name(group: GroupId, generation: u64) -> String {
    format!("{}{generation}", keyspace_prefix(group))
}

/// Whether a keyspace is a group's, and may have rows although it is none of these. Those of a group that was left are empty.
pub(crate) fn has_other_rows(engine: &dyn Engine, name: &str, current: &[Spaces]) -> bool {
    let group = name.strip_prefix(KEYSPACE_PREFIX).and_then(|rest| rest.split('-').next()?.parse().ok());
    let Some(group) = group.map(GroupId) else { return false };
    let cleared = read_pointer(engine, group).filter(|pointer| pointer.applied.is_none());
    let cleared = cleared.map(|pointer| keyspace_name(group, pointer.generation));
    let mut mains = current.iter().map(|spaces| spaces.main.name()).chain(cleared.as_deref());
    !mains.any(|main| Spaces::are_named(name, main))
}

const KEYSPACE_PREFIX: &str = "sm-";

/// What the names of all keyspaces of a group start with.
pub(crate) fn keyspace_prefix(group: GroupId) -> String {
    format!("{KEYSPACE_PREFIX}{}-", group.0)
}
