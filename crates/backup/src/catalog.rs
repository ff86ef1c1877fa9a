//! The file that makes a backup: what it is of, and which pieces belong to it.

use crate::Row;
use crate::piece::PieceId;
use bytes::Bytes;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_s3::times::{format_amz_date, parse_amz_date};
use esker_types::{BucketName, ClusterId, FormatLevel, GroupId, Sequence, Timestamp};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// The second version adds further groups, and the third [`Extent`]. A catalog takes the lowest that can hold it, so that earlier
/// releases read it.
const VERSION: u8 = 3;
/// How the names of partial backups end.
pub(crate) const PARTIAL: &str = "-partial";
/// How the names of salvaged backups end.
pub(crate) const SALVAGED: &str = "-salvaged";

/// Where a backup's rows came from. Of two salvaged ones, the greater knows more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// A running cluster: they include every write that was acknowledged before the backup began.
    Live,
    /// The files of one stopped node, which may have been behind.
    Salvaged {
        /// The term of its last log entry.
        term: u64,
        /// That entry's index.
        index: u64,
    },
}

/// How much of its origin a backup has. Of two with the same origin, the greater has more.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    /// These further groups did not answer. Each is taken from an earlier backup, or else missing.
    Partial(Vec<GroupId>),
    /// Its rows are from a corrupt index, whose repair had losses.
    Repaired {
        /// How many of the repository's shards the repair knew of.
        shards: u64,
    },
    /// Everything.
    Whole,
}

/// One backup. Its own fields describe group 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Catalog {
    /// The cluster that it is of.
    pub cluster: ClusterId,
    /// Where its rows came from.
    pub origin: Origin,
    /// How much of that it has.
    pub extent: Extent,
    /// When the last change in it was made, by the cluster's clock.
    pub time: Timestamp,
    /// The format level of its rows.
    pub level: FormatLevel,
    /// Each bucket, with the sequence of its last change.
    pub buckets: Vec<(BucketName, Sequence)>,
    /// Copies of the rows that say which keys a restore needs, and which store it is of. They hold fingerprints, not keys.
    pub key_rows: Vec<Row>,
    /// The rows, in key order.
    pub(crate) rows: Vec<PieceId>,
    /// The data in use, as rows of id and length.
    pub(crate) data: Vec<PieceId>,
    /// The further groups, each described in the same way, without any of its own.
    pub further: BTreeMap<GroupId, Catalog>,
}

impl Catalog {
    /// Names sort by time, and end in a digest that tells backups of the same moment apart.
    pub fn name(&self) -> String {
        let (second, micros) = (format_amz_date(self.time.seconds()), self.time.0 % 1_000_000);
        let suffix = match self.origin {
            Origin::Live if self.skipped().is_empty() => "",
            Origin::Live => PARTIAL,
            Origin::Salvaged { .. } => SALVAGED,
        };
        format!("{second}-{micros:06}{}{suffix}", hex::encode(&Sha256::digest(self.encode())[..4]))
    }

    /// The groups that make it [partial](Extent::Partial).
    pub fn skipped(&self) -> &[GroupId] {
        if let Extent::Partial(groups) = &self.extent { groups } else { &[] }
    }

    /// Takes the skipped groups that it lacks from an earlier backup. Returns whether it now has them all.
    pub fn carry_over(&mut self, earlier: Catalog) -> bool {
        for (group, part) in earlier.further {
            if self.skipped().contains(&group) {
                self.further.entry(group).or_insert(part);
            }
        }
        !self.lacks_groups()
    }

    /// Whether it has nothing of a skipped group.
    pub fn lacks_groups(&self) -> bool {
        self.skipped().iter().any(|group| !self.further.contains_key(group))
    }

    /// All groups, group 0 first.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Catalog)> {
        [(GroupId::DIRECTORY, self)]
            .into_iter()
            .chain(self.further.iter().map(|(group, part)| (*group, part)))
    }

    /// The lists of the data that any group uses.
    pub(crate) fn all_data(&self) -> Vec<PieceId> {
        self.groups().flat_map(|(_, part)| &part.data).copied().collect()
    }

    /// Takes from a regular backup the further groups of which it knows more than any salvaged replica (scale 11). That may be
    /// one which was down for long, or which had been deleted.
    pub(crate) fn fill_from(&mut self, regular: Catalog) {
        let no_log = Origin::Salvaged { term: 0, index: 0 };
        for (group, part) in regular.further {
            if self.further.get(&group).is_none_or(|known| known.origin == no_log || known.time < part.time) {
                self.further.insert(group, part);
            }
        }
    }

    /// Takes from another salvage of the same cluster each group of which that has the later log.
    pub(crate) fn merge(&mut self, mut other: Catalog) {
        let rank = |part: &Catalog| (part.origin, part.extent.clone(), part.time);
        for (group, part) in std::mem::take(&mut other.further) {
            if self.further.get(&group).is_none_or(|known| rank(known) < rank(&part)) {
                self.further.insert(group, part);
            }
        }
        if (other.origin, &other.extent) > (self.origin, &self.extent) {
            *self = Catalog { further: std::mem::take(&mut self.further), ..other };
        }
    }

    /// Whether a backup can have this name.
    pub(crate) fn is_name(name: &str) -> bool {
        let stem = name.strip_suffix(SALVAGED).or(name.strip_suffix(PARTIAL)).unwrap_or(name);
        stem.split_once('-').is_some_and(|(second, rest)| {
            parse_amz_date(second).is_some()
                && rest.len() == 14
                && rest.bytes().all(|it| it.is_ascii_hexdigit())
        })
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let version = match self.extent {
            Extent::Whole if self.further.is_empty() => 1,
            Extent::Whole => 2,
            _ => VERSION,
        };
        let mut w = Writer::versioned(version);
        w.raw(self.cluster.as_bytes());
        match self.origin {
            Origin::Live => w.u8(0),
            Origin::Salvaged { term, index } => w.u8(1).u64(term).u64(index),
        };
        w.time(self.time).level_number(self.level);
        w.list(&self.buckets, |w, (name, sequence)| {
            w.text(name.as_str()).u64(sequence.0);
        });
        w.list(&self.key_rows, |w, (key, value)| {
            w.bytes(key).bytes(value);
        });
        for pieces in [&self.rows, &self.data] {
            w.list(pieces, |w, id| {
                w.raw(&id.0);
            });
        }
        if version > 1 {
            w.list(&Vec::from_iter(&self.further), |w, (group, part)| {
                w.u16(group.0).bytes(&part.encode());
            });
        }
        match &self.extent {
            Extent::Partial(groups) => _ = w.u8(0).list(groups, |w, group| _ = w.u16(group.0)),
            Extent::Repaired { shards } => _ = w.u8(1).u64(*shards),
            Extent::Whole => {}
        }
        w.finish()
    }

    pub(crate) fn decode(content: Bytes) -> Result<Catalog, Malformed> {
        Catalog::decode_part(content, GroupId::DIRECTORY)
    }

    fn decode_part(content: Bytes, own: GroupId) -> Result<Catalog, Malformed> {
        let (mut r, version) = Reader::versioned(content, "catalog", VERSION)?;
        let catalog = Catalog {
            cluster: ClusterId::from_bytes(r.array()?),
            origin: match r.u8()? {
                0 => Origin::Live,
                1 => Origin::Salvaged { term: r.u64()?, index: r.u64()? },
                _ => return Err(r.malformed()),
            },
            time: r.time()?,
            level: r.level_number()?,
            buckets: r.list(|r| {
                Ok((BucketName::parse(&r.text()?).map_err(|_| r.malformed())?, Sequence(r.u64()?)))
            })?,
            key_rows: r.list(|r| Ok((r.bytes()?, r.bytes()?)))?,
            rows: r.list(|r| r.array().map(PieceId))?,
            data: r.list(|r| r.array().map(PieceId))?,
            further: match version {
                1 => BTreeMap::new(),
                _ => r
                    .list(|r| match GroupId(r.u16()?) {
                        group if own == GroupId::DIRECTORY && group != own => {
                            Ok((group, Catalog::decode_part(r.bytes()?, group)?))
                        }
                        _ => Err(r.malformed()),
                    })?
                    .into_iter()
                    .collect(),
            },
            extent: match (version > 2).then(|| r.u8()).transpose()? {
                None => Extent::Whole,
                Some(0) => Extent::Partial(r.list(|r| r.u16().map(GroupId))?),
                Some(1) => Extent::Repaired { shards: r.u64()? },
                Some(_) => return Err(r.malformed()),
            },
        };
        r.finish().map(|()| catalog)
    }
}
