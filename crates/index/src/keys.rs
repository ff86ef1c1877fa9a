//! Where each row lives: the tag of its [`RowKind`], then fields whose bytes sort as the values do.
//!
//! An object key inside a row key has its NULs written as `00 FF` and ends in `00 00`, so that row keys sort as
//! (object key, rest) and no object key's rows lie within another's.

mod batch;
mod cluster;
mod erasure;
mod feed;
mod groups;
mod identities;
mod import;
mod jobs;
mod kinds;
mod losses;
mod mirrors;
mod past;
mod snapshots;
mod targets;
mod thin;
mod undo;

pub use batch::*;
pub use cluster::*;
pub use erasure::*;
pub use feed::*;
pub use groups::*;
pub use identities::*;
pub use import::*;
pub use jobs::*;
pub(crate) use kinds::{Keeps, Remedy};
pub use kinds::{Owner, Purge, RowKind};
pub use losses::*;
pub use mirrors::*;
pub use past::*;
pub use snapshots::*;
pub use targets::*;
pub use thin::*;
pub use undo::*;

use crate::records::SettingKind;
use std::ops::Range;

use esker_types::{BucketId, DataId, ManifestId, RequestId, Sequence, Timestamp, UploadId};

/// Most keys fit into this, so that building one allocates once.
const KEY_BYTES_USUAL: usize = 72;

/// Builds row keys.
struct RowKey(Vec<u8>);

impl RowKind {
    fn key(self) -> RowKey {
        RowKey(Vec::with_capacity(KEY_BYTES_USUAL)).raw(self.tag())
    }

    /// The start of a bucket's rows, for a kind that buckets own.
    pub fn of_bucket(self, bucket: BucketId) -> Vec<u8> {
        self.key().bucket(bucket).0
    }

    /// The bucket that owns a row of this kind. None for other owners, and for a key that is too short.
    pub fn bucket_of(self, row: &[u8]) -> Option<BucketId> {
        let Owner::Bucket(_) = self.owner() else { return None };
        Some(BucketId(u64::from_be_bytes(*row.strip_prefix(self.tag())?.first_chunk()?)))
    }
}

impl RowKey {
    fn raw(mut self, bytes: &[u8]) -> RowKey {
        self.0.extend_from_slice(bytes);
        self
    }

    fn bucket(self, bucket: BucketId) -> RowKey {
        self.raw(&bucket.0.to_be_bytes())
    }

    fn object(mut self, key: &[u8]) -> RowKey {
        // With room for the end mark and a sequence.
        self.0.reserve(key.len() + 10);
        escape_into(&mut self.0, key);
        self.raw(&[0, 0])
    }
}

fn escape_into(out: &mut Vec<u8>, key: &[u8]) {
    for part in key.split_inclusive(|byte| *byte == 0) {
        out.extend_from_slice(part);
        if part.ends_with(&[0]) {
            out.push(0xff);
        }
    }
}

/// Reads an object key off the front of `bytes`; returns it and what follows its end mark.
pub fn split_object_key(bytes: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let mut key = Vec::with_capacity(bytes.len());
    let mut i = 0;
    loop {
        match (bytes.get(i)?, bytes.get(i + 1)) {
            (0, Some(0)) => return Some((key, &bytes[i + 2..])),
            (0, Some(0xff)) => {
                key.push(0);
                i += 2;
            }
            (0, _) => return None,
            (byte, _) => {
                key.push(*byte);
                i += 1;
            }
        }
    }
}

/// The first key after every key that starts with `prefix`.
pub fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while end.pop_if(|byte| *byte == 0xff).is_some() {}
    match end.last_mut() {
        Some(last) => *last += 1,
        // Row keys lead with a tag below 0xff, so a prefix of one never gets here.
        None => end.push(0xff),
    }
    end
}

/// The group's own row.
pub fn group() -> Vec<u8> {
    RowKind::Group.key().0
}

/// The directory entry of a bucket's name.
pub fn directory(name: &str) -> Vec<u8> {
    RowKind::Directory.key().raw(name.as_bytes()).0
}

/// The start of all directory entries.
pub fn directories() -> Vec<u8> {
    RowKind::Directory.key().0
}

/// A bucket incarnation.
pub fn bucket(bucket: BucketId) -> Vec<u8> {
    RowKind::Bucket.of_bucket(bucket)
}

/// The start of all bucket incarnations.
pub fn buckets() -> Vec<u8> {
    RowKind::Bucket.key().0
}

/// The start of a bucket's settings.
pub fn bucket_settings(bucket: BucketId) -> Vec<u8> {
    RowKind::Setting.of_bucket(bucket)
}

/// A setting of a bucket.
pub fn bucket_setting(bucket: BucketId, kind: SettingKind) -> Vec<u8> {
    RowKind::Setting.key().bucket(bucket).raw(&[kind.0]).0
}

/// The end of all buckets' settings.
pub fn settings_end() -> Vec<u8> {
    prefix_end(RowKind::Setting.tag())
}

/// Takes a setting's row key apart: bucket and kind.
pub fn split_bucket_setting(row: &[u8]) -> Option<(BucketId, SettingKind)> {
    let bucket = u64::from_be_bytes(row.get(1..9)?.try_into().ok()?);
    let [kind] = row.get(9..)? else { return None };
    Some((BucketId(bucket), SettingKind(*kind)))
}

/// The last walk over a bucket that has lifecycle rules.
pub fn lifecycle_walk(bucket: BucketId) -> Vec<u8> {
    RowKind::LifecycleWalk.of_bucket(bucket)
}

/// How many envelopes a key of the ring opens.
pub fn envelope_count(key_name: &str) -> Vec<u8> {
    RowKind::EnvelopeCount.key().raw(key_name.as_bytes()).0
}

/// What is known of a data id.
pub fn data(data: DataId) -> Vec<u8> {
    RowKind::Data.key().raw(data.as_bytes()).0
}

/// A garbage entry.
pub fn garbage(number: u64) -> Vec<u8> {
    RowKind::Garbage.key().raw(&number.to_be_bytes()).0
}

/// A hold on garbage.
pub fn garbage_hold(holder: u64) -> Vec<u8> {
    RowKind::GarbageHold.key().raw(&holder.to_be_bytes()).0
}

/// The start of all holds on garbage.
pub fn garbage_holds() -> Vec<u8> {
    RowKind::GarbageHold.key().0
}

/// The start of a bucket's live-key index.
pub fn live(bucket: BucketId) -> Vec<u8> {
    RowKind::Live.of_bucket(bucket)
}

/// A manifest.
pub fn manifest(manifest: ManifestId) -> Vec<u8> {
    RowKind::Manifest.key().raw(manifest.as_bytes()).0
}

/// Where the manifests are that hold an object's bytes. A manifest of stored data is there, too, if its id begins like theirs.
pub const INLINE_MANIFESTS: Range<&[u8]> = b"M\x00"..b"M\x01";

/// A manifest's reference count.
pub fn references(manifest: ManifestId) -> Vec<u8> {
    RowKind::References.key().raw(manifest.as_bytes()).0
}

/// The sequence of a key's null version.
pub fn null(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    RowKind::Null.key().bucket(bucket).object(key).0
}

/// The start of what a bucket counts of its prefixes.
pub fn bucket_usage(bucket: BucketId) -> Vec<u8> {
    RowKind::Usage.of_bucket(bucket)
}

/// What a bucket held day by day.
pub fn usage_history(bucket: BucketId) -> Vec<u8> {
    RowKind::UsageHistory.of_bucket(bucket)
}

/// What an account with a quota holds.
pub fn account_usage(owner: &str) -> Vec<u8> {
    RowKind::AccountUsage.key().raw(owner.as_bytes()).0
}

/// What is under a top-level prefix.
pub fn prefix_usage(bucket: BucketId, prefix: &[u8]) -> Vec<u8> {
    RowKind::Usage.key().bucket(bucket).raw(&[0]).raw(prefix).0
}

/// What is under the prefixes that have no row of their own.
pub fn other_usage(bucket: BucketId) -> Vec<u8> {
    RowKind::Usage.key().bucket(bucket).raw(&[1]).0
}

/// The prefix of a [`prefix_usage`] key; none for [`other_usage`].
pub fn split_usage(row: &[u8]) -> Option<&[u8]> {
    row.get(9..)?.strip_prefix(&[0])
}

/// The start of a bucket's versions.
pub fn bucket_versions(bucket: BucketId) -> Vec<u8> {
    RowKind::Version.of_bucket(bucket)
}

/// The start of a key's versions.
pub fn key_versions(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    RowKind::Version.key().bucket(bucket).object(key).0
}

/// Where the versions of the first key that is not below `text` start. `text` may be any bytes, a prefix or a
/// marker that is no key.
pub fn versions_from(bucket: BucketId, text: &[u8]) -> Vec<u8> {
    let mut row = RowKind::Version.of_bucket(bucket);
    escape_into(&mut row, text);
    row
}

/// One version. Newer versions of a key sort first.
pub fn version(bucket: BucketId, key: &[u8], sequence: Sequence) -> Vec<u8> {
    RowKind::Version.key().bucket(bucket).object(key).raw(&(!sequence.0).to_be_bytes()).0
}

/// A version's tags.
pub fn tags(bucket: BucketId, key: &[u8], sequence: Sequence) -> Vec<u8> {
    RowKind::Tags.key().bucket(bucket).object(key).raw(&(!sequence.0).to_be_bytes()).0
}

/// A version's access control list.
pub fn acl(bucket: BucketId, key: &[u8], sequence: Sequence) -> Vec<u8> {
    RowKind::Acl.key().bucket(bucket).object(key).raw(&(!sequence.0).to_be_bytes()).0
}

/// Takes the row key of a version, of its tags or of its access control list apart: object key and sequence.
pub fn split_version(row: &[u8]) -> Option<(Vec<u8>, Sequence)> {
    let (key, rest) = split_object_key(row.get(9..)?)?;
    Some((key, version_rest(rest)?))
}

/// The [`key_versions`] prefix and the sequence of a version's row key.
pub fn split_key_versions(row: &[u8]) -> Option<(&[u8], Sequence)> {
    let (prefix, rest) = row.split_last_chunk::<8>()?;
    Some((prefix, version_rest(rest)?))
}

/// What follows the object key in a version's row key.
pub fn version_rest(rest: &[u8]) -> Option<Sequence> {
    Some(Sequence(!u64::from_be_bytes(rest.try_into().ok()?)))
}

/// The outcome of a command.
pub fn outcome(deadline: Timestamp, request: RequestId) -> Vec<u8> {
    RowKind::Outcome.key().raw(&deadline.0.to_be_bytes()).raw(request.as_bytes()).0
}

/// The hold on skipped outcomes.
pub fn outcome_hold() -> Vec<u8> {
    RowKind::OutcomeHold.key().0
}

/// Where outcomes with this deadline or a later one start.
pub fn outcomes_from(deadline: Timestamp) -> Vec<u8> {
    RowKind::Outcome.key().raw(&deadline.0.to_be_bytes()).0
}

/// The start of a bucket's uploads in progress.
pub fn bucket_uploads(bucket: BucketId) -> Vec<u8> {
    RowKind::Upload.of_bucket(bucket)
}

/// Where the uploads of the first key that is not below `text` start.
pub fn uploads_from(bucket: BucketId, text: &[u8]) -> Vec<u8> {
    let mut row = RowKind::Upload.of_bucket(bucket);
    escape_into(&mut row, text);
    row
}

/// The start of a key's uploads in progress.
pub fn key_uploads(bucket: BucketId, key: &[u8]) -> Vec<u8> {
    RowKind::Upload.key().bucket(bucket).object(key).0
}

/// An upload in progress.
pub fn upload(bucket: BucketId, key: &[u8], upload: UploadId) -> Vec<u8> {
    RowKind::Upload.key().bucket(bucket).object(key).raw(upload.as_bytes()).0
}

/// Takes an upload's row key apart: object key and upload id.
pub fn split_upload(row: &[u8]) -> Option<(Vec<u8>, UploadId)> {
    let (key, rest) = split_object_key(row.get(9..)?)?;
    Some((key, upload_rest(rest)?))
}

/// What follows the object key in an upload's row key.
pub fn upload_rest(rest: &[u8]) -> Option<UploadId> {
    Some(UploadId::from_bytes(rest.try_into().ok()?))
}

/// The start of an upload's pages of parts.
pub fn parts(bucket: BucketId, upload: UploadId) -> Vec<u8> {
    RowKind::Parts.key().bucket(bucket).raw(upload.as_bytes()).0
}

/// One page of an upload's parts.
pub fn part_page(bucket: BucketId, upload: UploadId, page: u16) -> Vec<u8> {
    RowKind::Parts.key().bucket(bucket).raw(upload.as_bytes()).raw(&page.to_be_bytes()).0
}

/// A completed upload.
pub fn completed(bucket: BucketId, upload: UploadId) -> Vec<u8> {
    RowKind::Completed.key().bucket(bucket).raw(upload.as_bytes()).0
}

/// When a completed upload is forgotten.
pub fn completed_until(time: Timestamp, bucket: BucketId, upload: UploadId) -> Vec<u8> {
    RowKind::CompletedUntil.key().raw(&time.0.to_be_bytes()).bucket(bucket).raw(upload.as_bytes()).0
}

/// Where uploads to be forgotten at this time or later start.
pub fn completed_until_from(time: Timestamp) -> Vec<u8> {
    RowKind::CompletedUntil.key().raw(&time.0.to_be_bytes()).0
}

/// Takes a [`completed_until`] key apart.
pub fn split_completed_until(row: &[u8]) -> Option<(Timestamp, BucketId, UploadId)> {
    let time = u64::from_be_bytes(row.get(1..9)?.try_into().ok()?);
    let bucket = u64::from_be_bytes(row.get(9..17)?.try_into().ok()?);
    Some((Timestamp(time), BucketId(bucket), UploadId::from_bytes(row.get(17..)?.try_into().ok()?)))
}

#[cfg(test)]
mod tests;
