//! Many versions at once, each as long as it is what the proposer saw: how buckets are emptied, and how lifecycle acts.

use super::family::Payload;
use crate::apply::{Applied, Context, removals};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{read_version_id, write_version_id};
use crate::rows::Rows;
use esker_types::{BucketId, FormatLevel, ObjectKey, Sequence, VersionId};

/// Removes versions and delete markers for good. What no longer is as expected stays, and so does what is locked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveVersions {
    /// The incarnation.
    pub bucket: BucketId,
    /// What goes, at most [`REMOVALS_MAX`](super::CommandBody::REMOVALS_MAX) versions of all keys together.
    pub keys: Vec<KeyRemovals>,
}

/// The versions of one key that are to go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRemovals {
    /// The key.
    pub key: ObjectKey,
    /// Newer objects which are the reason that these versions may go. If one of them is gone or current, they stay. In
    /// ascending order, and at most [`RETAINED_MAX`](super::CommandBody::RETAINED_MAX) of all keys together.
    pub retained: Vec<Sequence>,
    /// The versions, oldest first: to find the version that is newest afterwards, an engine steps over the traces of all
    /// removed ones that were newer.
    pub versions: Vec<VersionRemoval>,
}

/// A version that is to go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRemoval {
    /// Its place in the bucket's order, which no other version of the key has once the bucket is open.
    pub sequence: Sequence,
    /// What else must hold. All of a key's versions are looked at before the first one goes.
    pub expected: Expected,
}

/// What must hold of a version that is to go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    /// It has this id.
    Id(VersionId),
    /// The version that followed it is there, too. Nothing ever comes between two versions, so it has been noncurrent since
    /// then.
    Noncurrent {
        /// The place of the version that followed it.
        successor: Sequence,
    },
    /// It is the key's newest version.
    Newest,
}

impl VersionRemoval {
    fn write(&self, w: &mut Writer) {
        w.u64(self.sequence.0);
        match &self.expected {
            Expected::Id(id) => write_version_id(w.u8(0), id),
            Expected::Noncurrent { successor } => {
                w.u8(1).u64(successor.0);
            }
            Expected::Newest => {
                w.u8(2);
            }
        }
    }

    fn read(r: &mut Reader) -> Result<VersionRemoval, Malformed> {
        let sequence = Sequence(r.u64()?);
        let expected = match r.u8()? {
            0 => Expected::Id(read_version_id(r)?),
            1 => Expected::Noncurrent { successor: Sequence(r.u64()?) },
            2 => Expected::Newest,
            _ => return Err(r.malformed()),
        };
        Ok(VersionRemoval { sequence, expected })
    }
}

fn read_key(r: &mut Reader) -> Result<ObjectKey, Malformed> {
    ObjectKey::parse(r.text()?).map_err(|_| r.malformed())
}

impl Payload for RemoveVersions {
    const NUMBER: u8 = 73;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).list(&self.keys, |w, removals| {
            w.text(removals.key.as_str());
            w.list(&removals.retained, |w, sequence| {
                w.u64(sequence.0);
            });
            w.list(&removals.versions, |w, version| version.write(w));
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let bucket = BucketId(r.u64()?);
        let keys = r.list(|r| {
            Ok(KeyRemovals {
                key: read_key(r)?,
                retained: r.list(|r| r.u64().map(Sequence))?,
                versions: r.list(VersionRemoval::read)?,
            })
        })?;
        Ok(RemoveVersions { bucket, keys })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        removals::remove(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}

/// Deletes keys as DeleteObject does that names no version, each only as long as the expected object is its current one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpireObjects {
    /// The incarnation.
    pub bucket: BucketId,
    /// The keys with the places of their current objects, at most [`REMOVALS_MAX`](super::CommandBody::REMOVALS_MAX).
    pub objects: Vec<(ObjectKey, Sequence)>,
    /// For the version ids of the delete markers.
    pub entropy: u64,
}

impl Payload for ExpireObjects {
    const NUMBER: u8 = 74;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.bucket.0).u64(self.entropy).list(&self.objects, |w, (key, current)| {
            w.text(key.as_str()).u64(current.0);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let (bucket, entropy) = (BucketId(r.u64()?), r.u64()?);
        let objects = r.list(|r| Ok((read_key(r)?, Sequence(r.u64()?))))?;
        Ok(ExpireObjects { bucket, objects, entropy })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        removals::expire(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}
