//! The cluster's own jobs in the list of all. They never end and have no rows; whoever may see the status sees them.

use crate::job::S3Future;
use crate::request::{Family, Filter, Steer, visible};
use esker_access::Action;
use esker_client::api::jobs::{Job, JobPage, JobStatus, LIFECYCLE, SNAPSHOTS};
use esker_cluster::stripe::NodeReport;
use esker_index::command::{PutHistory, SetErasure};
use esker_index::outcome::Refusal;
use esker_index::query::{
    GetErasureStatus, GetGroupSummary, GetTopology, ListPausedByRestore, SurveySnapshots,
};
use esker_index::records::{ReportSource, ScheduleRecord};
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, FormatLevel, GroupId};
use std::sync::Arc;

/// Background erasure coding, which each storage node does for its own replicas.
const CODING: &str = "coding";
/// How many buckets the reason of a pause names.
const NAMED_MAX: usize = 3;

/// The names of the jobs that `start.rs` gives to leaders.
const LEADER_KINDS: [&str; 15] = [
    "garbage",
    LIFECYCLE,
    "placement",
    "stripes",
    "lost-nodes",
    "departed-nodes",
    "unfinished-buckets",
    "usage",
    "usage-history",
    "thin-sizes",
    "feeds",
    "queues",
    SNAPSHOTS,
    "groups",
    "account-quotas",
];

#[derive(Clone)]
pub(crate) struct ClusterFamily(pub(crate) Arc<Objects>);

impl Family for ClusterFamily {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            let objects = &*self.0;
            if filter.bucket.is_some() || visible(sender.may_operate(Action::GetStatus))?.is_none() {
                return Ok(JobPage::default());
            }
            let (mut garbage, mut repairs) = (0, 0);
            for group in objects.metadata.groups().await?.open() {
                let summary = objects.metadata.ask(group, GetGroupSummary).await?;
                (garbage, repairs) = (garbage + summary.garbage_entries, repairs + summary.repairs);
            }
            let job = |kind: &str, remaining| Job {
                id: kind.to_owned(),
                kind: kind.to_owned(),
                remaining,
                ..Job::default()
            };
            let (pause, schedules) = (lifecycle_pause(objects).await?, schedule_pause(objects).await?);
            let leaders = LEADER_KINDS.iter().map(|&kind| match kind {
                LIFECYCLE if pause.is_some() => Job {
                    state: JobStatus::Paused,
                    reason: pause.clone(),
                    actions: vec!["resume".to_owned()],
                    ..job(kind, None)
                },
                SNAPSHOTS => Job { reason: schedules.clone(), ..job(kind, None) },
                _ => job(kind, (kind == "garbage").then_some(garbage)),
            });
            // Each storage node repairs its own replicas, outside the runner.
            Ok(JobPage {
                jobs: leaders.chain([job("repair", Some(repairs))]).chain(coding(objects).await?).collect(),
                next: None,
            })
        })
    }

    /// Only coding can be paused: the others keep data safe, or free its space.
    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            let objects = &*self.0;
            let refusal = match (id, steer) {
                (CODING, Steer::Pause | Steer::Resume) => {
                    sender.may_operate(Action::ChangeSettings)?;
                    let change = SetErasure { paused: Some(steer == Steer::Pause), ..SetErasure::default() };
                    return objects
                        .metadata
                        .propose(GroupId::DIRECTORY, change.into(), None)
                        .await
                        .map(drop)
                        .map_err(s3_error);
                }
                (LIFECYCLE, Steer::Resume) => {
                    sender.may_operate(Action::ChangeSettings)?;
                    return resume_lifecycle(objects).await;
                }
                (CODING, Steer::Cancel) => {
                    "Coding can't be cancelled. Pause it, or use esker admin cluster set --erasure off."
                }
                _ => "The cluster's own jobs can't be paused or cancelled.",
            };
            Err(S3Error::message(ErrorCode::InvalidRequest, refusal))
        })
    }
}

/// Says which buckets' lifecycle rules are still paused by a restore, if any are.
async fn lifecycle_pause(objects: &Objects) -> Result<Option<String>, S3Error> {
    let mut names = Vec::new();
    for group in objects.metadata.groups_at(FormatLevel::Six).await? {
        let paused = objects.metadata.ask(group, ListPausedByRestore { limit: NAMED_MAX + 1 }).await?;
        names.extend(paused.iter().map(|(_, name)| name.to_string()));
    }
    Ok(some_of(names).map(|names| format!("A restore paused the lifecycle rules of {names}.")))
}

/// Says which buckets have schedules that a restore or the removal of their author has paused, if any have.
async fn schedule_pause(objects: &Objects) -> Result<Option<String>, S3Error> {
    let (metadata, now) = (&objects.metadata, objects.clock.now());
    let is_removed = |author: &str| objects.identities.latest().is_removed(author);
    let is_paused = |it: &ScheduleRecord| it.is_paused || it.author.as_deref().is_some_and(is_removed);
    let mut names = Vec::new();
    for group in metadata.groups_at(FormatLevel::Five).await? {
        let mut next = Some(BucketId(0));
        while let Some(from) = next
            && names.len() <= NAMED_MAX
        {
            let (page, following) = metadata.ask(group, SurveySnapshots { from, now }).await?;
            let paused = page.iter().filter(|bucket| bucket.schedules.iter().any(|(_, it)| is_paused(it)));
            names.extend(paused.map(|bucket| bucket.name.to_string()));
            next = following;
        }
    }
    Ok(some_of(names).map(|names| format!("Snapshot schedules are paused in {names}.")))
}

fn some_of(mut names: Vec<String>) -> Option<String> {
    let more = if names.len() > NAMED_MAX { " and others" } else { "" };
    names.truncate(NAMED_MAX);
    (!names.is_empty()).then(|| names.join(", ") + more)
}

/// Resumes the rules that a restore paused. Those that their owners paused stay so.
async fn resume_lifecycle(objects: &Objects) -> Result<(), S3Error> {
    for group in objects.metadata.groups_at(FormatLevel::Six).await? {
        while let Some((bucket, _)) =
            objects.metadata.ask(group, ListPausedByRestore { limit: 1 }).await?.pop()
        {
            let resume = PutHistory { bucket, days: None, is_lifecycle_paused: Some(false) };
            match objects.metadata.propose(group, resume.into(), None).await {
                Ok(_) | Err(ProposeError::Refused(Refusal::NoSuchBucket)) => {}
                Err(error) => return Err(s3_error(error)),
            }
        }
    }
    Ok(())
}

/// None if erasure coding was never on.
async fn coding(objects: &Objects) -> Result<Option<Job>, S3Error> {
    let (metadata, group) = (&objects.metadata, GroupId::DIRECTORY);
    if metadata.level(group) < FormatLevel::Five {
        return Ok(None);
    }
    let status = metadata.ask(group, GetErasureStatus).await?;
    if !status.erasure.ever_on {
        return Ok(None);
    }
    let nodes =
        metadata.ask(group, GetTopology { newer_than: 0 }).await?.map(|it| it.nodes).unwrap_or_default();
    // A lost node's last report stays, though its backlog has passed to others.
    let is_current =
        |source| nodes.iter().any(|(id, node)| source == ReportSource::Node(*id) && node.takes_part());
    let reports = status.reports.iter().filter(|(source, _)| is_current(*source));
    let (state, action) = match status.erasure.settings.paused {
        true => (JobStatus::Paused, "resume"),
        false => (JobStatus::Running, "pause"),
    };
    Ok(Some(Job {
        id: CODING.to_owned(),
        kind: CODING.to_owned(),
        state,
        parameters: [("erasure".to_owned(), status.erasure.settings.mode.to_string())].into(),
        remaining: Some(reports.map(|(_, record)| NodeReport::from_record(record).uncoded_blobs).sum()),
        actions: vec![action.to_owned()],
        ..Job::default()
    }))
}
