//! Mirrors whose source was written to during a jump of the clocks. Its changes keep dates in the future, which no mirror takes
//! until then (changes 18, `docs/clocks.md`).
//!
//! All of this reads the machines' rows, which takes no time.

use super::{BUCKET, PAIR};
use crate::clients;
use crate::invariants::MachineRows;
use crate::watch::Watch;
use crate::world::gateway::Gateway;
use esker_index::keys;
use esker_index::records::{BucketRecord, ChangeRecord, MirrorRecord};
use esker_types::{BucketId, Sequence};

fn rows_of(watch: &Watch, name: &str) -> Option<(BucketId, MachineRows)> {
    MachineRows::of_bucket(&watch.machines(), name).ok()?
}

fn record_of(watch: &Watch, name: &str) -> Option<MirrorRecord> {
    let (bucket, rows) = rows_of(watch, name)?;
    rows.load(&keys::mirror(bucket))
}

fn is_dated_ahead(watch: &Watch, name: &str) -> bool {
    rows_of(watch, name).is_some_and(|(bucket, rows)| {
        rows.load::<BucketRecord>(&keys::bucket(bucket)).is_some_and(|it| rows.is_future(it.last_modified))
    })
}

/// Whether to give up adding, filling or promoting a mirror of this source. While faults last, another jump may help.
pub(super) fn is_futile(host: &Gateway, source: &str) -> bool {
    !*host.go_on.borrow() && is_dated_ahead(&host.plan.watch, source)
}

/// Whether such dates explain that the pair has not changed places.
pub(super) fn was_never_promoted(watch: &Watch) -> bool {
    is_dated_ahead(watch, PAIR[0]) && record_of(watch, PAIR[1]).is_none_or(|record| record.link.is_some())
}

/// Whether such dates explain that there is no mirror of this name.
pub fn was_never_added(watch: &Watch, name: &str) -> bool {
    let pair = [[clients::BUCKET, BUCKET], PAIR].into_iter().find(|[_, mirror]| *mirror == name);
    pair.is_some_and(|[source, _]| is_dated_ahead(watch, source)) && record_of(watch, name).is_none()
}

/// Whether the very next change that a mirror needs has such a date.
pub fn is_waiting(watch: &Watch, mirror: &str) -> bool {
    let is_next_future = || -> Option<bool> {
        let (bucket, rows) = rows_of(watch, mirror)?;
        let next = Sequence(rows.load::<BucketRecord>(&keys::bucket(bucket))?.sequence.0 + 1);
        let source = rows.load::<MirrorRecord>(&keys::mirror(bucket))?.link?.source;
        let (bucket, rows) = rows_of(watch, source.bucket.as_str())?;
        Some(rows.is_future(rows.load::<ChangeRecord>(&keys::change(bucket, next))?.date))
    };
    is_next_future().unwrap_or(false)
}
