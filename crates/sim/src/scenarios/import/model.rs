//! The contents of another store's bucket, and how its writers change them.
//!
//! Dates are whole milliseconds, lie in the past, and never contradict a key's order. So an import may shift them by microseconds
//! at most (import 13).

use crate::clients::content::{bytes, headers, length};
use crate::oracle::Oracle;
use bytes::Bytes;
use esker_checker::Value;
use esker_client::source::{Attachments, Description, NULL_ID, Parts, SourceEncryption, SourceVersion};
use esker_env::{Random as _, SeededRandom};
use esker_s3::checksum::ChecksumState;
use esker_s3::checksum::multipart::multipart_etag;
use esker_s3::md5::Md5;
use esker_s3::request::ObjectHeaders;
use esker_types::{
    ChecksumAlgorithm, Code, ETag, LegalHold, ObjectChecksum, Retention, RetentionMode, Sequence, Timestamp,
    VersionLock, VersionUuid,
};
use std::collections::BTreeMap;

/// When the bucket was created: 2025-12-01, a month before a simulation begins.
pub(super) const CREATED: Timestamp = Timestamp(1_764_547_200_000_000);
const HOUR_MILLIS: u64 = 3_600_000;
/// The keys with a null version,
const NULL_KEYS: [&str; 2] = ["a", "large"];
/// the one that is removed as a whole,
const TEMPORARY_KEY: &str = "temporary";
/// and those that get versions at random.
const KEYS: [&str; 4] = ["a", "a/b", "docs/ü +.txt", "z"];
/// MinIO leaves it out of its lists, since `large` has versions (import 25).
pub(super) const HIDDEN_KEY: &str = "large/hidden";
const RANDOM_VERSIONS: usize = 7;
const SMALL_BYTES_MAX: u64 = 32 << 10;
/// A multipart object's parts before its last. Only the first is long enough to be coded.
const PART_SIZES: [u64; 2] = [Code::BLOB_BYTES_MIN, 500];

/// A version or a delete marker.
#[derive(Clone, Debug)]
pub(super) struct Version {
    pub(super) listed: SourceVersion,
    pub(super) description: Description,
    /// None for a delete marker.
    value: Option<Value>,
}

impl Version {
    pub(super) fn data(&self) -> Bytes {
        self.value.map(bytes).unwrap_or_default()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Marker,
    /// Empty, inline, or a small blob.
    Small,
    Coded,
    Multipart,
}

/// What the source's writers do.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    NewVersion,
    /// A version appears below a newer one, as replication writes it (import 20).
    LateArrival,
    Removal,
    KeyRemoval,
    /// A real store does this only without Object Lock. One bucket has both here, to keep runs short.
    NullReplaced,
    Attachments,
}

impl Change {
    pub(super) const ALL: [Change; 6] = [
        Change::NewVersion,
        Change::LateArrival,
        Change::Removal,
        Change::KeyRemoval,
        Change::NullReplaced,
        Change::Attachments,
    ];
}

/// The bucket.
#[derive(Debug)]
pub(super) struct Model {
    /// Each key's versions, oldest first.
    keys: BTreeMap<&'static str, Vec<Version>>,
    /// The latest date.
    now: Timestamp,
    random: SeededRandom,
    /// Gives out the values, so that the final checks read these objects as they do any other.
    oracle: Oracle,
    /// Whether its ETags are those of `minio --no-compat`, so that only a second read can expose wrong bytes (import 9).
    pub(super) has_random_etags: bool,
}

impl Model {
    pub(super) fn new(random: SeededRandom, oracle: Oracle) -> Model {
        Model { keys: BTreeMap::new(), now: CREATED, random, oracle, has_random_etags: false }
    }

    /// Writes the history that precedes the import.
    pub(super) fn populate(&mut self) {
        self.append("a", Shape::Small);
        self.replace_null("a", Shape::Small);
        self.append("a", Shape::Marker);
        self.replace_null("large", Shape::Coded);
        self.append("large", Shape::Multipart);
        self.append("large", Shape::Coded);
        self.append(TEMPORARY_KEY, Shape::Small);
        for _ in 0..RANDOM_VERSIONS {
            self.change(Change::NewVersion);
        }
    }

    pub(super) fn change(&mut self, change: Change) {
        let shape = if self.random.chance(1, 5) { Shape::Marker } else { Shape::Small };
        match change {
            Change::NewVersion => self.append(self.pick(&KEYS), shape),
            Change::LateArrival => {
                let (key, at) = self.pick_version(|_| true);
                let millis = |at: usize| self.keys[key][at].listed.modified.millis();
                let earlier = at.checked_sub(1).map_or(CREATED.millis(), millis);
                let date = Timestamp::from_millis(earlier.midpoint(millis(at)));
                let version = self.version(self.new_id(), date, shape);
                self.history(key).insert(at, version);
            }
            Change::Removal => {
                let (key, at) = self.pick_version(|_| true);
                self.history(key).remove(at);
            }
            Change::KeyRemoval => self.history(TEMPORARY_KEY).clear(),
            Change::NullReplaced => self.replace_null(self.pick(&NULL_KEYS), shape),
            Change::Attachments => {
                let (key, at) = self.pick_version(|version| !version.listed.is_delete_marker);
                let mut new = self.attachments();
                let old = &mut self.history(key)[at].description.attachments;
                // A legal hold that was set can only be turned off.
                new.lock.legal_hold = new.lock.legal_hold.or(old.lock.legal_hold.and(Some(LegalHold::Off)));
                *old = new;
            }
        }
    }

    /// Its date is a whole second, since only a header tells it.
    pub(super) fn append_hidden(&mut self) {
        self.now = Timestamp::from_millis((self.tick().seconds() + 1) * 1000);
        let version = self.version(self.new_id(), self.now, Shape::Small);
        self.history(HIDDEN_KEY).push(version);
    }

    /// All versions in the order of a list: by key, and newest first.
    pub(super) fn versions(&self) -> Vec<(&'static str, Version)> {
        let mut all = Vec::new();
        for (key, history) in &self.keys {
            all.extend(history.iter().rev().map(|version| (*key, version.clone())));
        }
        all
    }

    pub(super) fn find(&self, key: &str, id: &str) -> Option<&Version> {
        self.keys.get(key)?.iter().find(|version| version.listed.id == id)
    }

    fn history(&mut self, key: &'static str) -> &mut Vec<Version> {
        self.keys.entry(key).or_default()
    }

    /// One version in three has the date of its predecessor (import 19).
    fn append(&mut self, key: &'static str, shape: Shape) {
        let last = self.history(key).last().map(|version| version.listed.modified);
        let date = last.filter(|_| self.random.chance(1, 3)).unwrap_or_else(|| self.tick());
        let version = self.version(self.new_id(), date, shape);
        self.history(key).push(version);
    }

    fn replace_null(&mut self, key: &'static str, shape: Shape) {
        let date = self.tick();
        let version = self.version(NULL_ID.to_owned(), date, shape);
        self.history(key).retain(|version| version.listed.id != NULL_ID);
        self.history(key).push(version);
    }

    fn tick(&mut self) -> Timestamp {
        self.now = self.now.plus_millis(1 + self.random.below(HOUR_MILLIS));
        self.now
    }

    fn pick<T: Copy>(&self, choices: &[T]) -> T {
        choices[usize::try_from(self.random.below(choices.len() as u64)).unwrap_or(0)]
    }

    fn pick_version(&self, is_wanted: impl Fn(&Version) -> bool) -> (&'static str, usize) {
        let mut places = Vec::new();
        for (key, history) in self.keys.iter().filter(|(key, _)| **key != HIDDEN_KEY) {
            places.extend((0..history.len()).filter(|at| is_wanted(&history[*at])).map(|at| (*key, at)));
        }
        self.pick(&places)
    }

    /// An id as MinIO, Amazon S3 or another Esker makes them (import 15).
    fn new_id(&self) -> String {
        match self.random.below(3) {
            0 => self.random.uuid_v4().to_string(),
            1 => format!("3/L4+{:X}.", self.random.u64()),
            _ => VersionUuid::new(Sequence(1 + self.random.below(100)), self.random.u64()).to_string(),
        }
    }

    fn version(&self, id: String, modified: Timestamp, shape: Shape) -> Version {
        let listed = SourceVersion { id, modified, ..SourceVersion::default() };
        let lengths = match shape {
            Shape::Marker => {
                let listed = SourceVersion { is_delete_marker: true, ..listed };
                return Version { listed, description: Description::default(), value: None };
            }
            Shape::Small => 0..SMALL_BYTES_MAX,
            Shape::Coded | Shape::Multipart => PART_SIZES.iter().sum::<u64>() + 1..u64::MAX,
        };
        let mut values = std::iter::repeat_with(|| self.oracle.new_value());
        let value = values.find(|value| lengths.contains(&(length(*value) as u64))).expect("they never end");
        let (data, size) = (bytes(value), length(value) as u64);
        let mut description = Description {
            headers: ObjectHeaders::from_pairs(headers(value)),
            attachments: self.attachments(),
            encryption: if self.random.chance(1, 4) { SourceEncryption::S3 } else { SourceEncryption::None },
            ..Description::default()
        };
        let etag = if shape == Shape::Multipart {
            let sizes = [&PART_SIZES[..], &[size - PART_SIZES.iter().sum::<u64>()]].concat();
            let etag = etag_of_parts(data, &sizes);
            description.parts = Parts::Sizes(sizes);
            match etag.parts().filter(|_| self.has_random_etags) {
                Some(parts) => format!("{:032x}-{parts}", self.random.u64()),
                None => etag.to_string(),
            }
        } else if self.has_random_etags {
            self.random.uuid_v4().simple().to_string()
        } else if self.random.chance(1, 6) {
            // Its ETag is no MD5, so only its checksum can expose wrong bytes (import 9).
            let checksum = ChecksumState::of(ChecksumAlgorithm::Crc32, &data);
            description.checksum = Some(ObjectChecksum { value: checksum, composite_of: None });
            description.encryption = SourceEncryption::Kms;
            format!("{:01$x}", self.random.u64(), self.pick(&[32_usize, 17]))
        } else {
            ETag::of_body(Md5::of(&data)).to_string()
        };
        Version { listed: SourceVersion { size, etag, ..listed }, description, value: Some(value) }
    }

    /// Some retentions have ended before the import.
    fn attachments(&self) -> Attachments {
        let tag = |number: u64| (format!("tag-{number}"), self.random.below(100).to_string());
        let until = CREATED.plus_millis(self.pick(&[10_u64, 400]) * 24 * HOUR_MILLIS);
        let mode = self.pick(&[RetentionMode::Governance, RetentionMode::Compliance]);
        let retention = self.random.chance(1, 4).then_some(Retention { mode, until });
        let legal_hold = self.pick(&[None, None, None, Some(LegalHold::On), Some(LegalHold::Off)]);
        Attachments {
            tags: (0..self.random.below(3)).map(tag).collect(),
            lock: VersionLock { retention, legal_hold },
        }
    }
}

fn etag_of_parts(mut data: Bytes, sizes: &[u64]) -> ETag {
    let part = |size: &u64| ETag::of_body(Md5::of(&data.split_to(usize::try_from(*size).unwrap_or(0))));
    multipart_etag(sizes.iter().map(part)).expect("there are parts")
}
