//! What applying a command gave. Stored until the command's deadline has passed, so that a retry gets it again.

mod refusal;

pub use refusal::{Refusal, SourceCondition};

use self::refusal::{read_refusal, write_refusal};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{Receipt, Record, read_blob, read_version_id, write_blob, write_version_id};
use esker_types::{BlobId, BucketId, DataId, ETag, GroupId, ObjectChecksum, Sequence, Timestamp, VersionId};

/// What applying a command gave.
pub type Outcome = Result<Done, Refusal>;

/// A version that a command made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// Its id, if its bucket ever kept versions. In groups of level 1 there is none while versioning is suspended.
    pub shown_id: Option<VersionId>,
    /// Its place in the bucket's order.
    pub sequence: Sequence,
    /// When it was ordered.
    pub last_modified: Timestamp,
    /// Its entity tag.
    pub etag: ETag,
    /// Its checksum.
    pub checksum: Option<ObjectChecksum>,
    /// For a copy: the id of the version that was copied, if its bucket shows ids.
    pub source_id: Option<VersionId>,
    /// Its length in bytes.
    pub size: u64,
}

/// What a command did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// `CreateBucket`: the name is taken for this incarnation.
    BucketCreating {
        /// The incarnation.
        bucket: BucketId,
        /// The group that will order it.
        group: GroupId,
    },
    /// It is done, and there is nothing to tell.
    Nothing,
    /// `PutObject`, `CopyObject`, `CompleteUpload`: a version was added.
    Written(Written),
    /// `DeleteObject`.
    Deleted {
        /// The id that the reply names: that of the new marker, or of the version removed.
        version: Option<VersionId>,
        /// Whether a marker was added, or the version removed was one.
        marker: Marker,
    },
    /// `PutPart`.
    PartWritten {
        /// When it was ordered.
        last_modified: Timestamp,
    },
    /// `Condemn`: these are in use, the others are condemned.
    Condemned {
        /// Positions, within the command's list, of the data ids that are in use.
        held: Vec<u32>,
    },
    /// `PurgeBucket`, `Reclaim`, `ForgetRepairs`, `CountUsage`: whether there is more to do.
    Step(Step),
    /// `PutTags`, `PutRetention`, `PutLegalHold`.
    VersionChanged {
        /// The version that was changed, if its bucket ever kept versions.
        version: Option<VersionId>,
    },
    /// `StartUndo`.
    UndoStarted {
        /// The job's number.
        job: u64,
    },
    /// `UndoKeys`.
    Undone {
        /// Positions, within the command's list, of the keys that were left alone.
        skipped: Vec<u32>,
    },
    /// `RemoveVersions`, `ExpireObjects`.
    Batch {
        /// What became of each version or key, in the order in which the command names them.
        outcomes: Vec<Result<Marker, Refusal>>,
    },
    /// `ChangeIdentities`.
    IdentitiesChanged {
        /// The version that all identities together have now.
        version: u64,
    },
    /// `SetStripes`.
    StripesSet {
        /// The changes that did not apply, by their position in the command's list. Their new shards are garbage.
        refused: Vec<(u32, Refusal)>,
    },
    /// `DropStripes`.
    StripesDropped {
        /// The shards that became garbage, with their payload's length. Nobody reads them, so they may be deleted at once.
        shards: Vec<(DataId, u64)>,
        /// The blob at which the next command continues; none if this one reached the end.
        next: Option<BlobId>,
    },
    /// `ChangeQueue`: these messages were received.
    Received(Vec<Receipt>),
    /// `ChangeDelivery`: the claim found that changes were missed.
    Gap,
}

/// What a deletion has to do with delete markers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// Nothing.
    None,
    /// It added one.
    Added,
    /// It removed one.
    Removed,
}

/// Progress of a job that is done in bounded steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Another step is needed.
    More,
    /// The job is done.
    Finished,
}

/// The stored form of an outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeRecord(pub Outcome);

fn read_bucket_and_group(r: &mut Reader) -> Result<(BucketId, GroupId), Malformed> {
    Ok((BucketId(r.u64()?), GroupId(r.u16()?)))
}

impl Record for OutcomeRecord {
    const NAME: &'static str = "outcome";

    fn write(&self, w: &mut Writer) {
        match &self.0 {
            Ok(done) => write_done(w, done),
            Err(refusal) => write_refusal(w, refusal),
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(OutcomeRecord(match r.u8()? {
            number @ 1..=99 => Ok(read_done(r, number)?),
            number => Err(read_refusal(r, number)?),
        }))
    }
}

fn marker_number(marker: Marker) -> u8 {
    match marker {
        Marker::None => 0,
        Marker::Added => 1,
        Marker::Removed => 2,
    }
}

fn read_marker(r: &Reader, number: u8) -> Result<Marker, Malformed> {
    match number {
        0 => Ok(Marker::None),
        1 => Ok(Marker::Added),
        2 => Ok(Marker::Removed),
        _ => Err(r.malformed()),
    }
}

fn write_done(w: &mut Writer, done: &Done) {
    match done {
        Done::BucketCreating { bucket, group } => {
            w.u8(1).u64(bucket.0).u16(group.0);
        }
        Done::Nothing => {
            w.u8(2);
        }
        Done::Written(written) => {
            w.u8(3).option(written.shown_id.as_ref(), write_version_id);
            w.u64(written.sequence.0).time(written.last_modified).object_etag(&written.etag);
            w.option(written.checksum.as_ref(), |w, c| {
                w.object_checksum(c);
            });
            w.option(written.source_id.as_ref(), write_version_id).u64(written.size);
        }
        Done::Deleted { version, marker } => {
            w.u8(4).option(version.as_ref(), write_version_id).u8(marker_number(*marker));
        }
        Done::PartWritten { last_modified } => {
            w.u8(5).time(*last_modified);
        }
        Done::Condemned { held } => {
            w.u8(6).list(held, |w, i| {
                w.u32(*i);
            });
        }
        Done::Step(step) => {
            w.u8(7).u8(match step {
                Step::More => 0,
                Step::Finished => 1,
            });
        }
        Done::StripesSet { refused } => {
            w.u8(80).list(refused, |w, (position, refusal)| write_refusal(w.u32(*position), refusal));
        }
        Done::StripesDropped { shards, next } => {
            w.u8(81).option(*next, write_blob).list(shards, |w, (shard, length)| {
                w.raw(shard.as_bytes()).u64(*length);
            });
        }
        Done::Received(receipts) => _ = w.u8(82).list(receipts, |w, receipt| receipt.write(w)),
        Done::Gap => _ = w.u8(83),
        Done::IdentitiesChanged { version } => {
            w.u8(8).u64(*version);
        }
        Done::UndoStarted { job } => {
            w.u8(67).u64(*job);
        }
        Done::Undone { skipped } => {
            w.u8(40).list(skipped, |w, i| {
                w.u32(*i);
            });
        }
        Done::VersionChanged { version } => {
            w.u8(9).option(version.as_ref(), write_version_id);
        }
        Done::Batch { outcomes } => {
            w.u8(10).list(outcomes, |w, outcome| match outcome {
                Ok(marker) => {
                    w.u8(marker_number(*marker));
                }
                Err(refusal) => write_refusal(w, refusal),
            });
        }
    }
}

fn read_done(r: &mut Reader, number: u8) -> Result<Done, Malformed> {
    Ok(match number {
        1 => {
            let (bucket, group) = read_bucket_and_group(r)?;
            Done::BucketCreating { bucket, group }
        }
        2 => Done::Nothing,
        3 => Done::Written(Written {
            shown_id: r.option(read_version_id)?,
            sequence: Sequence(r.u64()?),
            last_modified: r.time()?,
            etag: r.object_etag()?,
            checksum: r.option(Reader::object_checksum)?,
            source_id: r.option(read_version_id)?,
            size: r.u64()?,
        }),
        4 => Done::Deleted {
            version: r.option(read_version_id)?,
            marker: {
                let number = r.u8()?;
                read_marker(r, number)?
            },
        },
        5 => Done::PartWritten { last_modified: r.time()? },
        6 => Done::Condemned { held: r.list(Reader::u32)? },
        7 => Done::Step(match r.u8()? {
            0 => Step::More,
            1 => Step::Finished,
            _ => return Err(r.malformed()),
        }),
        80 => Done::StripesSet {
            refused: r.list(|r| {
                let (position, number) = (r.u32()?, r.u8()?);
                Ok((position, read_refusal(r, number)?))
            })?,
        },
        81 => Done::StripesDropped {
            next: r.option(read_blob)?,
            shards: r.list(|r| Ok((DataId::from_bytes(r.array()?), r.u64()?)))?,
        },
        82 => Done::Received(r.list(Receipt::read)?),
        83 => Done::Gap,
        8 => Done::IdentitiesChanged { version: r.u64()? },
        67 => Done::UndoStarted { job: r.u64()? },
        40 => Done::Undone { skipped: r.list(Reader::u32)? },
        9 => Done::VersionChanged { version: r.option(read_version_id)? },
        10 => Done::Batch {
            outcomes: r.list(|r| {
                Ok(match r.u8()? {
                    number @ 0..=99 => Ok(read_marker(r, number)?),
                    number => Err(read_refusal(r, number)?),
                })
            })?,
        },
        _ => return Err(r.malformed()),
    })
}
