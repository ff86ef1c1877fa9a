//! Runs a job's tasks, a window at a time. Rows of one key share a lane, and a lane settles each task before it begins the
//! next, so they take effect in the manifest's order (jobs-events 24).

use super::Stop;
use super::client::JobClient;
use super::manifest::Manifest;
use super::run::step_error;
use crate::job::StepError;
use esker_index::command::BatchChange;
use esker_index::outcome::Refusal;
use esker_index::records::BatchProgress;
use esker_objects::authorize::{Delegate, Task};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_s3::batch::Row;
use futures::future::join_all;
use std::collections::BTreeMap;

/// Requests of one job in flight: it weighs on the cluster like one client with this many connections.
const LANES: usize = 16;

type Lane = Vec<(u64, Row)>;

/// Settles the next window of tasks that `progress` does not have, and returns how many that were.
pub(super) async fn run_window(
    client: &JobClient<'_>,
    manifest: &mut Manifest,
    progress: BatchProgress,
) -> Result<u64, Stop> {
    while let Some(mut rows) = manifest.next(client, BatchProgress::WINDOW).await? {
        rows.retain(|(number, _)| !progress.is_settled(*number));
        if rows.is_empty() {
            continue;
        }
        let (delegate, tasks) = (client.creator.delegate(client.objects).await?, rows.len() as u64);
        // No request is dropped half-way, so that each one gets into the audit log.
        let ended = join_all(lanes(rows).into_iter().map(|lane| run_lane(client, &delegate, lane))).await;
        return ended.into_iter().collect::<Result<(), Stop>>().map(|()| tasks);
    }
    // The last task would have ended the job's status, so one is still open. The next attempt reads from the start.
    Err(Stop::Interrupted(StepError::Transient(
        "the manifest ended before all tasks were settled".to_owned(),
    )))
}

/// By key alone, since copies from several buckets may have one target.
fn lanes(rows: Vec<(u64, Row)>) -> Vec<Lane> {
    let (mut lanes, mut of_key) = (vec![Lane::new(); LANES], BTreeMap::new());
    for (number, row) in rows {
        let next = of_key.len() % LANES;
        lanes[*of_key.entry(row.key.clone()).or_insert(next)].push((number, row));
    }
    lanes
}

async fn run_lane(client: &JobClient<'_>, delegate: &Delegate<'_>, lane: Lane) -> Result<(), Stop> {
    for (number, row) in lane {
        let failure = match attempt(client, delegate, number, &row).await {
            Ok(()) => continue,
            Err(Stop::Failed(failure)) => failure,
            Err(interrupted) => return Err(interrupted),
        };
        // The request also fails if an earlier attempt succeeded, or the job has stopped. Only the job's row can tell.
        match client.objects.change_batch_job(client.id, BatchChange::TaskFailed(number, failure)).await {
            Ok(()) | Err(ProposeError::Refused(Refusal::BatchTaskSettled)) => {}
            Err(error) => return Err(Stop::Interrupted(step_error(s3_error(error)))),
        }
    }
    Ok(())
}

async fn attempt(
    client: &JobClient<'_>,
    delegate: &Delegate<'_>,
    number: u64,
    row: &Row,
) -> Result<(), Stop> {
    let mut request = client.spec.task.request(row)?;
    request.extensions_mut().insert(Task { job: client.id, number });
    client.send_as(delegate, request).await.map(drop)
}
