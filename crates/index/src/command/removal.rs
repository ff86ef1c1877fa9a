//! Many versions at once, each as long as it is what the proposer saw: how buckets are emptied, and how lifecycle acts.

use super::family::command;
use crate::apply::removals;
use crate::codec::wire;
use esker_types::{BucketId, ObjectKey, Sequence, VersionId};

/// Removes versions and delete markers for good. What no longer is as expected stays, and so does what is locked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveVersions {
    /// The incarnation.
    pub bucket: BucketId,
    /// What goes, at most [`REMOVALS_MAX`](super::CommandBody::REMOVALS_MAX) versions of all keys together.
    pub keys: Vec<KeyRemovals>,
}
command! { RemoveVersions { bucket, keys } = 73, level: Three, adds_data: false => removals::remove }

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
wire! { KeyRemovals { key, retained, versions } }

/// A version that is to go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRemoval {
    /// Its place in the bucket's order, which no other version of the key has once the bucket is open.
    pub sequence: Sequence,
    /// What else must hold. All of a key's versions are looked at before the first one goes.
    pub expected: Expected,
}
wire! { VersionRemoval { sequence, expected } }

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
wire! { enum Expected { 0 => Id(id), 1 => Noncurrent { successor }, 2 => Newest } }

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
command! {
    ExpireObjects { bucket, entropy, objects } = 74, level: Three, adds_data: false => removals::expire
}
