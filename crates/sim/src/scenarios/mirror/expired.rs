//! Mirrors whose readers have expired. A full disk does that to one that is a second behind (changes 2), and it is final.

use super::versions;
use crate::clients::Session;
use crate::faults::DISK_FULL;
use crate::invariants::MachineRows;
use crate::watch::Watch;
use esker_index::keys;
use esker_index::query::GetMirror;
use esker_index::records::{MirrorRecord, ReaderRecord, ReaderState};
use esker_s3::S3Error;

/// False unless a disk was full, since nothing else excuses it. It reads the machines' rows, which takes no time.
pub(super) fn has_expired(watch: &Watch, mirror: &Session) -> bool {
    mirror.oracle.counts().contains_key(DISK_FULL)
        && reader(watch, &mirror.bucket.to_string()).is_some_and(|it| it.state == ReaderState::Expired)
}

fn reader(watch: &Watch, mirror: &str) -> Option<ReaderRecord> {
    let machines = watch.machines();
    let (bucket, rows) = MachineRows::of_bucket(&machines, mirror).ok()??;
    let source = rows.load::<MirrorRecord>(&keys::mirror(bucket))?.link?.source;
    let (bucket, rows) = MachineRows::of_bucket(&machines, source.bucket.as_str()).ok()??;
    rows.load(&keys::reader(bucket, &source.reader))
}

/// What is wrong with an expired or waiting mirror, if anything. It must show an error, and have the source's versions up to its
/// position.
pub(super) async fn flaw(source: &Session, mirror: &Session) -> Result<Option<String>, S3Error> {
    let Session { objects, bucket, .. } = mirror;
    let (_, (status, _)) = objects.ask(bucket, |bucket| GetMirror { bucket, with_settings: false }).await?;
    let (theirs, ours) = (versions(source).await?, versions(mirror).await?);
    let is_failing = status.record.link.as_ref().is_some_and(|link| link.error.is_some());
    if !is_failing || theirs.iter().any(|version| version.1 <= status.sequence && !ours.contains(version)) {
        return Ok(Some(format!("the stopped {status:?} has {ours:?}, and its source {theirs:?}")));
    }
    Ok(None)
}
