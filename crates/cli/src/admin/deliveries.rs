//! The warnings of `esker admin status` about deliveries of notifications (changes 5).

use crate::format::counted;
use esker_client::Client;
use esker_client::api::jobs::{Job, JobStatus};
use std::time::Duration;

/// The status matters most when the cluster is in trouble, so it does not wait long for the jobs.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A delivery with this many unread changes lags.
const LAGGING_UNREAD: u64 = 10_000;
/// How many deliveries a warning names.
const NAMED_MAX: usize = 3;

/// Warns about the deliveries that the caller may see. Says nothing if the server does not list jobs.
pub(super) async fn warnings(client: &Client) -> Vec<String> {
    match tokio::time::timeout(TIMEOUT, client.jobs(None, false, None)).await {
        Ok(Ok(page)) => warnings_of(&page.jobs),
        _ => Vec::new(),
    }
}

fn warnings_of(jobs: &[Job]) -> Vec<String> {
    let (mut failing, mut paused, mut lagging) = (Vec::new(), Vec::new(), Vec::new());
    for job in jobs.iter().filter(|job| job.is_delivery()) {
        if job.is_failing() {
            failing.push(job.subject());
        } else if job.state == JobStatus::Paused {
            paused.push(job.subject());
        } else if job.remaining >= Some(LAGGING_UNREAD) {
            lagging.push(job.subject());
        }
    }
    let warn = |(state, command, mut subjects): (&str, &str, Vec<String>)| {
        let count = counted(subjects.len() as u64, "delivery of events is", "deliveries of events are");
        let more = if subjects.len() > NAMED_MAX { " and others" } else { "" };
        subjects.truncate(NAMED_MAX);
        (!subjects.is_empty())
            .then(|| format!("{count} {state}: {}{more}. See {command}", subjects.join(", ")))
    };
    let states = [
        ("failing", "esker target list", failing),
        ("paused", "esker job list", paused),
        ("lagging", "esker target list", lagging),
    ];
    states.into_iter().filter_map(warn).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::api::jobs::DELIVERY;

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
            Job { kind: "encrypt".to_owned(), state: JobStatus::Paused, ..Job::default() },
        ];
        jobs.extend(["a", "b", "c", "d"].map(|name| delivery(name, JobStatus::Running, Some("refused"), 1)));
        assert_eq!(
            warnings_of(&jobs),
            [
                "4 deliveries of events are failing: a to hook, b to hook, c to hook and others. See esker target list",
                "1 delivery of events is paused: held to hook. See esker job list",
                "1 delivery of events is lagging: slow to hook. See esker target list",
            ]
        );
    }
}
