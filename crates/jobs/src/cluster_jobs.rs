//! The cluster's own jobs in the list of all. They never end and have no rows; whoever may see the status sees them.

use crate::request::visible;
use esker_access::Action;
use esker_client::api::jobs::Job;
use esker_index::query::GetGroupSummary;
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_s3::S3Error;

/// The names of the jobs that `start.rs` gives to leaders.
const LEADER_KINDS: [&str; 9] = [
    "garbage",
    "lifecycle",
    "placement",
    "stripes",
    "lost-nodes",
    "departed-nodes",
    "unfinished-buckets",
    "usage",
    "usage-history",
];

pub(crate) async fn list(objects: &Objects, sender: &Sender<'_>) -> Result<Vec<Job>, S3Error> {
    if visible(sender.may_operate(Action::GetStatus))?.is_none() {
        return Ok(Vec::new());
    }
    let (mut garbage, mut repairs) = (0, 0);
    for &group in &objects.settings.data_groups {
        let summary = objects.metadata.ask(group, GetGroupSummary).await?;
        (garbage, repairs) = (garbage + summary.garbage_entries, repairs + summary.repairs);
    }
    let job = |kind: &str, remaining| Job {
        id: kind.to_owned(),
        kind: kind.to_owned(),
        remaining,
        ..Job::default()
    };
    let leaders = LEADER_KINDS.iter().map(|kind| job(kind, (*kind == "garbage").then_some(garbage)));
    // Each storage node repairs its own replicas, outside the runner.
    Ok(leaders.chain([job("repair", Some(repairs))]).collect())
}
