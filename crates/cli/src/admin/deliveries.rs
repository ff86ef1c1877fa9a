//! The warnings of `esker admin status` about deliveries of events and objects, mirrors (changes 5), and lifecycle
//! rules and snapshot schedules that are paused.

use crate::format::counted;
use esker_client::api::jobs::{DELIVERY, Job, JobStatus, LIFECYCLE, REPLICATION, SNAPSHOTS};
use esker_client::api::mirrors::MIRROR;
use esker_client::{Client, Error};
use esker_s3::printable::printable;
use std::time::Duration;
use tokio::time::timeout;

/// The status matters most when the cluster is in trouble, so it does not wait long for the jobs.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A delivery with this many unread changes lags.
const LAGGING_UNREAD: u64 = 10_000;
/// How many deliveries a warning names.
const NAMED_MAX: usize = 3;

/// Warns about the deliveries that the caller may see. Says nothing if the server does not list jobs.
pub(super) async fn warnings(client: &Client) -> Vec<String> {
    let (mirrors, jobs) =
        tokio::join!(timeout(TIMEOUT, client.mirrors()), timeout(TIMEOUT, client.jobs(None, false, None)));
    let is_incomplete = is_unavailable(&mirrors) || is_unavailable(&jobs);
    let standing = mirrors.ok().and_then(Result::ok).unwrap_or_default().warnings;
    let mut warnings: Vec<_> =
        standing.iter().take(NAMED_MAX).map(|it| printable(&it.message).into_owned()).collect();
    if standing.len() > NAMED_MAX {
        warnings.push(format!("esker mirror status shows all {} warnings about mirrors", standing.len()));
    }
    if let Ok(Ok(page)) = jobs {
        warnings.extend(warnings_of(&page.jobs));
    }
    if is_incomplete {
        warnings.push("the state of jobs and mirrors could not be read. See esker job list".to_owned());
    }
    warnings
}

/// A refusal for the caller's permissions, or by an older server, says nothing about health.
fn is_unavailable<T, Elapsed>(reply: &Result<Result<T, Error>, Elapsed>) -> bool {
    reply.as_ref().map_or(true, |reply| reply.as_ref().is_err_and(Error::is_transient))
}

fn warnings_of(jobs: &[Job]) -> Vec<String> {
    let of_events = warnings_of_kind(jobs, DELIVERY, ["delivery of events is", "deliveries of events are"]);
    let of_objects = warnings_of_kind(jobs, REPLICATION, ["replication is", "replications are"]);
    let pause = |job: &Job| match (job.kind.as_str(), job.reason.as_ref()?) {
        (LIFECYCLE, reason) => {
            Some(format!("{reason} Once you have what you need, run esker job resume {LIFECYCLE}"))
        }
        (SNAPSHOTS, reason) => Some(format!("{reason} Set them again with esker snapshot schedule")),
        _ => None,
    };
    let of_pauses = jobs.iter().filter_map(pause).collect();
    [of_pauses, of_events, of_objects, warnings_of_kind(jobs, MIRROR, ["mirror is", "mirrors are"])].concat()
}

fn warnings_of_kind(jobs: &[Job], kind: &str, [one, many]: [&str; 2]) -> Vec<String> {
    let mut incomplete = Vec::new();
    let (mut failing, mut paused, mut lagging) = (Vec::new(), Vec::new(), Vec::new());
    for job in jobs.iter().filter(|job| job.kind == kind) {
        if job.is_failing() {
            failing.push(job.subject());
        } else if job.state == JobStatus::Paused {
            paused.push(job.subject());
        } else if job.remaining >= Some(LAGGING_UNREAD) || job.is_scanning() {
            lagging.push(job.subject());
        } else if job.failed > 0 {
            incomplete.push(job.subject());
        }
    }
    let warn = |(state, command, mut subjects): (&str, &str, Vec<String>)| {
        let count = counted(subjects.len() as u64, one, many);
        let more = if subjects.len() > NAMED_MAX { " and others" } else { "" };
        subjects.truncate(NAMED_MAX);
        (!subjects.is_empty())
            .then(|| format!("{count} {state}: {}{more}. See {command}", subjects.join(", ")))
    };
    let details = if kind == MIRROR { "esker mirror status" } else { "esker target list" };
    let states = [
        ("failing", details, failing),
        ("paused", "esker job list", paused),
        ("lagging", details, lagging),
        ("missing objects", "esker job list", incomplete),
    ];
    states.into_iter().filter_map(warn).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivery(bucket: &str, state: JobStatus, reason: Option<&str>, unread: u64) -> Job {
        let parameters = [("bucket", bucket), ("target", "hook")];
        Job {
            kind: DELIVERY.to_owned(),
            state,
            reason: reason.map(str::to_owned),
            parameters: parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            remaining: Some(unread),
            ..Job::default()
        }
    }

    #[test]
    fn each_delivery_in_trouble_is_counted_once() {
        let mut jobs = vec![
            delivery("well", JobStatus::Running, None, LAGGING_UNREAD - 1),
            delivery("slow", JobStatus::Running, None, LAGGING_UNREAD),
            delivery("held", JobStatus::Paused, Some("refused"), LAGGING_UNREAD),
            Job { kind: REPLICATION.to_owned(), failed: 1, ..delivery("odd", JobStatus::Running, None, 0) },
            Job { kind: "encrypt".to_owned(), state: JobStatus::Paused, ..Job::default() },
        ];
        jobs.extend(["a", "b", "c", "d"].map(|name| delivery(name, JobStatus::Running, Some("refused"), 1)));
        assert_eq!(
            warnings_of(&jobs),
            [
                "4 deliveries of events are failing: a to hook, b to hook, c to hook and others. See esker target list",
                "1 delivery of events is paused: held to hook. See esker job list",
                "1 delivery of events is lagging: slow to hook. See esker target list",
                "1 replication is missing objects: odd to hook. See esker job list",
            ]
        );
    }
}
