//! Finds out which keyspaces of a corrupt engine belong to which group. One that has lost its name is recognised by its rows.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use bytes::Bytes;
use esker_index::keys::{self, INLINE_MANIFESTS, RowKind};
use esker_index::records::{DirectoryEntry, KeptRecord, Record as _, VersionRecord};
use esker_kv::{Commits, KvError, Salvage, SalvagedRow};
use esker_types::{BucketId, DataId, GroupId};
use esker_wal::Wal;

use crate::codec::{Encoded as _, encode_option};
use crate::rows::{MARK, POINTERS, Pointer, Spaces};

/// So many small objects of a keyspace are looked for among the versions of the others.
const SAMPLE_ROWS: usize = 1000;

/// The groups of a corrupt engine, and their keyspaces.
#[derive(Debug, Default)]
pub struct Layout {
    /// The groups other than 0 of which the engine or its log has anything.
    pub further: BTreeSet<GroupId>,
    pub(super) names: BTreeMap<u64, Option<String>>,
    pub(super) pointers: BTreeMap<GroupId, Pointer>,
    pub(super) unnamed_main: BTreeMap<u64, GroupId>,
    pub(super) unnamed_inline: BTreeMap<u64, GroupId>,
}

impl Layout {
    /// Blocks. If names are lost, it reads all rows.
    ///
    /// # Errors
    /// The engine can't be read, or a keyspace with buckets has lost its name and everything else that tells its group.
    pub fn survey(store: &Path, wal: Option<&Wal>) -> io::Result<Layout> {
        let salvage = Salvage::open(store).map_err(io::Error::other)?;
        let mut layout =
            Layout { names: salvage.keyspaces().map_err(io::Error::other)?, ..Layout::default() };
        layout.further.extend(layout.names.values().flatten().filter_map(|name| group_of(name)));
        layout.further.extend(wal.map(Wal::groups).unwrap_or_default().into_iter().map(GroupId));
        let (mains, samples) = layout.classify(&salvage).map_err(io::Error::other)?;
        if !samples.is_empty() || mains.iter().any(|id| layout.names[id].is_none()) {
            let clues = mains.into_iter().map(|id| Ok((id, Clues::read(&salvage, id, &samples)?)));
            let clues: BTreeMap<u64, Clues> =
                clues.collect::<Result<_, KvError>>().map_err(io::Error::other)?;
            layout.attribute(&clues, &samples.into_values().collect())?;
        }
        layout.further.remove(&GroupId::DIRECTORY);
        Ok(layout)
    }

    /// Reads the pointers. Returns all main keyspaces, and the first keys of the unnamed ones of small objects.
    fn classify(&mut self, salvage: &Salvage) -> Result<(Vec<u64>, BTreeMap<Bytes, u64>), KvError> {
        let (mut mains, mut samples) = (Vec::new(), BTreeMap::new());
        for (&id, name) in &self.names {
            if let Some(name) = name.as_deref().filter(|name| *name != POINTERS) {
                mains.extend((group_of(name).is_some() && !name.ends_with(Spaces::INLINE)).then_some(id));
                continue;
            }
            let Some(first) = salvage.rows(id, Commits::All)?.next().transpose()? else { continue };
            if name.is_some() || pointed_at(&first.key).is_some() {
                for row in salvage.rows(id, Commits::All)? {
                    let SalvagedRow { key, value, .. } = row?;
                    self.pointers.extend(pointed_at(&key).zip(Pointer::decode(value).ok()));
                }
            } else if first.key == keys::group() || keys::split_loss(&first.key).is_some() {
                mains.push(id);
            } else if INLINE_MANIFESTS.contains(&&first.key[..]) {
                for row in salvage.rows(id, Commits::All)?.take(SAMPLE_ROWS) {
                    samples.entry(row?.key).or_insert(id);
                }
            }
        }
        Ok((mains, samples))
    }

    fn attribute(&mut self, mains: &BTreeMap<u64, Clues>, inline: &BTreeSet<u64>) -> io::Result<()> {
        let listed: BTreeMap<_, _> =
            mains.values().flat_map(|clues| clues.directory.iter().copied()).collect();
        let is_alone = self
            .further
            .iter()
            .chain(self.pointers.keys())
            .chain(listed.values())
            .all(|group| *group == GroupId::DIRECTORY);
        let mut owners = BTreeMap::new();
        for (id, clues) in mains {
            let by_name = self.names[id].as_deref().and_then(group_of);
            let by_bucket = clues.buckets.iter().find_map(|bucket| listed.get(bucket).copied());
            let owner = by_name.or(clues.group).or(by_bucket).or(is_alone.then_some(GroupId::DIRECTORY));
            owners.extend(owner.map(|group| (*id, group)));
        }
        for (id, clues) in mains {
            if owners.contains_key(id) {
                continue;
            }
            let unclaimed =
                self.pointers.iter().filter(|(group, _)| !owners.values().any(|owner| owner == *group));
            let alike =
                unclaimed.filter(|(_, pointer)| clues.mark == Some(encode_option(pointer.applied.as_ref())));
            let alike: Vec<GroupId> = alike.map(|(group, _)| *group).collect();
            // Groups without buckets or data that have applied equally many entries are interchangeable.
            if alike.len() != 1 && !clues.buckets.is_empty() {
                return Err(io::Error::other(format!(
                    "keyspace {id} has lost its name, and the directory of buckets that would tell its group. Restore a backup"
                )));
            }
            owners.extend(alike.first().map(|group| (*id, *group)));
        }
        for &id in inline {
            // If its versions are lost: it was created right after its main keyspace.
            let user = owners.iter().find(|(main, _)| mains[*main].inline.contains(&id));
            let owner = user.or_else(|| owners.range(..id).next_back());
            self.unnamed_inline.insert(id, owner.map_or(GroupId::DIRECTORY, |(_, group)| *group));
        }
        self.further.extend(owners.values());
        owners.retain(|id, _| self.names[id].is_none());
        self.unnamed_main = owners;
        Ok(())
    }
}

/// What the rows of a main keyspace say about groups.
#[derive(Default)]
struct Clues {
    /// Its group, by a row that only group 0 has or by a data id.
    group: Option<GroupId>,
    buckets: BTreeSet<BucketId>,
    directory: Vec<(BucketId, GroupId)>,
    /// The unnamed keyspaces that have small objects of its versions.
    inline: BTreeSet<u64>,
    /// The last log entry that it has applied, as stored.
    mark: Option<Bytes>,
}

impl Clues {
    fn read(salvage: &Salvage, keyspace: u64, samples: &BTreeMap<Bytes, u64>) -> Result<Clues, KvError> {
        let mut clues = Clues::default();
        for row in salvage.rows(keyspace, Commits::All)? {
            let SalvagedRow { key, value, .. } = row?;
            match RowKind::of(&key) {
                Ok(RowKind::Identity | RowKind::Topology) => clues.group = Some(GroupId::DIRECTORY),
                Ok(RowKind::Directory) => {
                    clues
                        .directory
                        .extend(DirectoryEntry::decode(value).map(|entry| (entry.id, entry.group)));
                }
                Ok(RowKind::Data) => {
                    clues.group = key[1..].try_into().ok().map(|id| DataId::from_bytes(id).group());
                }
                Ok(RowKind::Bucket) => clues.buckets.extend(RowKind::Bucket.bucket_of(&key)),
                Ok(kind @ (RowKind::Version | RowKind::Kept)) => {
                    clues.buckets.extend(kind.bucket_of(&key));
                    let version = match kind {
                        RowKind::Kept => KeptRecord::decode(value).map(|kept| kept.version),
                        _ => VersionRecord::decode(value),
                    };
                    let manifest = version.ok().and_then(|version| version.object()?.manifest);
                    clues.inline.extend(manifest.and_then(|id| samples.get(&keys::manifest(id)[..])));
                }
                _ if key == MARK => clues.mark = Some(value),
                _ => {}
            }
        }
        Ok(clues)
    }
}

fn group_of(name: &str) -> Option<GroupId> {
    name.strip_prefix("sm-")?.split('-').next()?.parse().ok().map(GroupId)
}

/// The group whose pointer has this key.
fn pointed_at(key: &[u8]) -> Option<GroupId> {
    Some(GroupId(u16::from_be_bytes(*key.last_chunk()?))).filter(|group| Pointer::key(*group) == key)
}
