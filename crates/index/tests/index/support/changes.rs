//! Applies a command, and checks that the changes it reported explain all it did to the visible rows of buckets.

use bytes::Bytes;
use esker_index::change::{Attribute, Change, Configuration, Version};
use esker_index::command::Command;
use esker_index::keys::{self, Owner, RowKind};
use esker_index::outcome::Outcome;
use esker_index::records::{BucketPhase, BucketRecord, Record, SettingRecord};
use esker_index::rows::{Overlay, ReadRows};
use esker_types::{BucketId, BucketLock, FormatLevel, GroupId, MfaDelete, Sequence, VersioningState};
use std::collections::{BTreeMap, BTreeSet};

/// Rows with their new values, or none where they are deleted.
pub(crate) type Written = BTreeMap<Vec<u8>, Option<Bytes>>;

/// What clients see of an open bucket's own row.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Visible {
    boundary: Option<Sequence>,
    versioning: (VersioningState, Option<MfaDelete>),
    lock: Option<BucketLock>,
    quota: Option<u64>,
}

fn visible(rows: &impl ReadRows, id: BucketId) -> Option<Visible> {
    rows.get(&keys::bucket(id)).expect("a row").and_then(of_row)
}

fn of_row(value: Bytes) -> Option<Visible> {
    let bucket = BucketRecord::decode(value).expect("a bucket");
    let versioning = (bucket.versioning, bucket.mfa_delete);
    (bucket.phase != BucketPhase::Sealed).then_some(Visible {
        boundary: bucket.boundary,
        versioning,
        lock: bucket.lock,
        quota: bucket.usage.quota,
    })
}

/// A new kind that buckets own counts as visible until it is listed here.
fn is_visible(kind: RowKind) -> bool {
    use RowKind::*;
    let derived = [
        Bucket,
        Null,
        Live,
        Usage,
        UsageHistory,
        Restored,
        Past,
        Trace,
        Removal,
        Second,
        Origin,
        ImportedId,
        ImportedHour,
        RowKind::Change,
        Reader,
        Feed,
        Delivery,
        DeliveryRules,
    ];
    let unfinished = [Upload, Parts, Completed, LifecycleWalk, UndoJob, UndoJournal, RunningUndo, Thinning];
    let snapshots = [Kept, KeptQueue, Snapshot, Pin, Schedule, Fork, Mirror, SourceSettings];
    matches!(kind.owner(), Owner::Bucket(_))
        && [&derived[..], &unfinished, &snapshots].iter().all(|kinds| !kinds.contains(&kind))
}

/// What the reported changes alone would make of the rows.
struct Replay {
    level: FormatLevel,
    rows: Written,
    buckets: BTreeMap<BucketId, Option<Visible>>,
    created: BTreeSet<BucketId>,
}

impl Replay {
    fn set(&mut self, row: Vec<u8>, record: Option<&impl Record>) {
        self.rows.insert(row, record.map(|record| record.encode(self.level).into()));
    }

    fn take(&mut self, before: &impl ReadRows, id: BucketId, change: Change<'_>) {
        let rows = |Version { key, sequence, .. }: Version<'_>| {
            [keys::version, keys::tags, keys::acl].map(|row| row(id, key.as_bytes(), sequence))
        };
        let setting = |value: &Bytes| SettingRecord { value: value.clone() };
        let bucket = self.buckets.entry(id).or_insert_with(|| visible(before, id));
        match (change, bucket.as_mut()) {
            (Change::Created(settings), None) => {
                self.created.insert(id);
                for (kind, value) in settings {
                    self.set(keys::bucket_setting(id, *kind), Some(&setting(value)));
                }
            }
            (Change::Created(_), Some(_)) | (_, None) => panic!("{change:?} does not fit bucket {id:?}"),
            (Change::Filled(boundary), Some(bucket)) => bucket.boundary = Some(boundary),
            (Change::Deleted, _) => *bucket = None,
            (Change::Configured(configuration), Some(bucket)) => match configuration {
                Configuration::Versioning(state, mfa_delete) => bucket.versioning = (state, mfa_delete),
                Configuration::Lock(lock) => bucket.lock = Some(lock),
                Configuration::Quota(quota) => bucket.quota = quota,
                Configuration::History(history) => self.set(keys::history(id), Some(history)),
                Configuration::Setting(kind, value) => {
                    self.set(keys::bucket_setting(id, kind), value.map(setting).as_ref());
                }
            },
            (Change::Added(version, tags, acl), _) => {
                let [row, tags_row, acl_row] = rows(version);
                self.set(row, Some(version.record));
                self.set(tags_row, tags);
                self.set(acl_row, acl);
            }
            (Change::Removed(version), _) => self.rows.extend(rows(version).map(|row| (row, None))),
            (Change::Updated(version, attribute), _) => {
                let [row, tags_row, acl_row] = rows(version);
                self.set(row, Some(version.record));
                match attribute {
                    Attribute::Tags(tags) => self.set(tags_row, tags),
                    Attribute::Acl(acl) => self.set(acl_row, acl),
                    Attribute::Retention | Attribute::LegalHold | Attribute::Encryption => {}
                }
            }
        }
    }
}

pub(crate) fn apply(before: &impl ReadRows, group: GroupId, command: &Command) -> (Outcome, Written) {
    let level = esker_index::level(before).expect("rows can be read");
    let mut replay =
        Replay { level, rows: Written::new(), buckets: BTreeMap::new(), created: BTreeSet::new() };
    let mut after = Overlay::new(before);
    let outcome = esker_index::apply_observed(&mut after, group, command, &mut |id, change| {
        replay.take(before, id, change);
    });
    let outcome = outcome.expect("rows can be read");
    assert!(outcome.is_ok() || replay.buckets.is_empty(), "a refused command made a change: {command:?}");
    for (row, value) in &replay.rows {
        assert_eq!(after.get(row).expect("a row"), *value, "{}: {command:?}", row.escape_ascii());
    }
    for (id, bucket) in replay.buckets.iter().filter(|(id, _)| !replay.created.contains(id)) {
        assert_eq!(visible(&after, *id), *bucket, "{command:?}");
    }
    let written = after.into_changes();
    for (row, value) in &written {
        let kind = RowKind::of(row).expect("a known kind");
        let Some(id) = kind.bucket_of(row) else { continue };
        let is_reported = match kind {
            RowKind::Bucket => {
                replay.buckets.contains_key(&id) || visible(before, id) == value.clone().and_then(of_row)
            }
            // A purge deletes rows of a bucket that nobody sees any more.
            _ => {
                !is_visible(kind)
                    || replay.rows.contains_key(row)
                    || (value.is_none() && visible(before, id).is_none())
            }
        };
        assert!(is_reported, "{kind:?} row {} changed unreported: {command:?}", row.escape_ascii());
    }
    (outcome, written)
}
