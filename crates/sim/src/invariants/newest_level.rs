//! Every run ends at the newest format level, and the rows that only newer levels write agree with what clients did.
//!
//! The index's own invariants compare these rows with one another, which they also pass if the rows are missing.

use super::rows::MachineRows;
use crate::clients::BUCKET;
use crate::world::Cluster;
use esker_index::query::{
    GetPastVersion, GetUsage, GetUsageHistory, MomentAnswer, PastError, ResolveMoment, VersionEntry,
};
use esker_types::{BucketId, FormatLevel, GroupId, Moment, VersionId};

/// Checks a cluster whose machines have applied the same entries.
///
/// # Errors
/// What does not hold.
pub(super) fn check(cluster: &Cluster) -> Result<(), String> {
    MachineRows::groups(&cluster.machines).into_iter().try_for_each(|group| level(cluster, group))?;
    let (bucket, rows) = MachineRows::of_bucket(&cluster.machines, BUCKET)?.ok_or("the bucket is gone")?;
    let versions = rows.versions(bucket)?.ok_or("the bucket is gone from its group")?;
    usage(cluster, &rows, bucket, &versions)?;
    for version in &versions {
        let VersionId::Id(id) = version.record.id else { continue };
        let Some((author, class)) = cluster.oracle.labels_of(id) else { continue };
        if version.record.author != author {
            return Err(format!("{version:?} was written by {author:?}"));
        }
        if version.record.object().is_some_and(|object| object.storage_class != class) {
            return Err(format!("{version:?} was written as {class:?}"));
        }
        // Authors and pasts begin with the same level.
        if author.is_some() {
            cluster.oracle.saw("author kept");
            past(cluster, &rows, bucket, version)?;
        }
    }
    Ok(())
}

fn level(cluster: &Cluster, group: GroupId) -> Result<(), String> {
    for machine in &cluster.machines {
        let Some(rows) = MachineRows::of(machine, group) else { continue };
        let stored = esker_index::level(&rows).map_err(|error| error.to_string())?;
        // A process caches the level, also of rows that it received as a snapshot.
        let cached = machine.process().map(|process| esker_rpc::Metadata::level(&process, group));
        if stored != FormatLevel::NEWEST || cached.is_some_and(|level| level != stored) {
            return Err(format!(
                "{} has rows of {group:?} at level {stored}, and reports {cached:?}",
                machine.name
            ));
        }
    }
    Ok(())
}

/// All versions are counted, including those from before the level was raised.
fn usage(
    cluster: &Cluster,
    rows: &MachineRows,
    bucket: BucketId,
    versions: &[VersionEntry],
) -> Result<(), String> {
    let objects = versions.iter().filter_map(|version| version.record.object());
    let listed = (versions.len() as u64, objects.map(|object| object.size).sum::<u64>());
    let answer = rows.ask(&GetUsage { bucket, limit: 0 })?;
    let Some(report) = &answer else { return Err(format!("usage is {answer:?}")) };
    let total = report.total;
    // Only the original's open uploads have been aborted.
    let open_bytes = if cluster.scale.is_restored { total.uploads.bytes } else { 0 };
    let counted = (total.current.count + total.noncurrent.count + total.markers, total.bytes() - open_bytes);
    if !report.is_complete || counted != listed {
        return Err(format!("the bucket has {listed:?} versions and bytes, and counts {report:?}"));
    }
    let history = rows.ask(&GetUsageHistory { bucket })?;
    if !history.0.is_empty() {
        cluster.oracle.saw("usage sampled");
    }
    Ok(())
}

/// A version was current as of its own sequence, which lies within the second that it is dated.
fn past(
    cluster: &Cluster,
    rows: &MachineRows,
    bucket: BucketId,
    version: &VersionEntry,
) -> Result<(), String> {
    let at = version.sequence;
    match rows.ask(&GetPastVersion { bucket, key: version.key.clone(), version: None, at })? {
        Some(Ok(then)) if then.found.as_ref().is_some_and(|it| it.entry.record == version.record) => {
            cluster.oracle.saw("past exact");
        }
        Some(Err(PastError::Forgotten(from, _))) if from > at => return Ok(()),
        other => return Err(format!("as of {version:?} the key held {other:?}")),
    }
    let second = version.record.last_modified.seconds();
    for (edge, includes) in [(second, false), (second + 1, true)] {
        if let Some(MomentAnswer::Exact(last)) =
            rows.ask(&ResolveMoment { bucket, moment: Moment::Second(edge) })?
            && (last >= at) != includes
        {
            return Err(format!("the last change before second {edge} is {last:?}, despite {version:?}"));
        }
    }
    Ok(())
}
