//! `esker admin erasure`, and the erasure flags of `esker admin cluster set`.

mod text;

pub(super) use text::summary;

use super::s3_port::{S3Port, command};
use super::{Wanted, read, with_admin_code};
use crate::follow::until_stopped;
use crate::format::counted;
use crate::location::whole_bucket;
use crate::report::Report;
use crate::{Error, job, terminal};
use clap::Subcommand;
use esker_client::Request;
use esker_client::api::Call;
use esker_client::api::cluster::erasure::{Erasure, Plan};
use esker_types::ErasureMode;
use esker_types::units::parse_rate;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::Instant;

/// How often a run says again what it waits for, if that has not changed.
const REMINDER: Duration = Duration::from_secs(60);

#[derive(Subcommand)]
pub(super) enum ErasureCommand {
    /// Shows the space, the fault tolerance and the conversion time of a code; changes nothing
    Plan {
        /// auto, or a code such as 4+2 [default: the current code, or auto]
        code: Option<ErasureMode>,
    },
    /// Shows the coded data, the backlog, damaged stripes, and each node's shards
    Status,
    /// Codes and recodes all existing data now, without the waiting times and the rate limit
    Run {
        /// Starts the run, and does not wait
        #[arg(long)]
        detach: bool,
    },
    /// Reads all shards, and repairs damaged ones; names the versions at risk, and exits with 1 if there are any
    Verify {
        /// Only this bucket
        #[arg(value_parser = whole_bucket)]
        bucket: Option<String>,
        /// Starts the job, prints its id, and does not wait
        #[arg(long)]
        detach: bool,
    },
}

pub(super) fn rate(text: &str) -> Result<u64, String> {
    match parse_rate(text).map_err(|error| error.to_string())? {
        0 => Err("must be more than 0; to stop background coding, use esker job pause coding".to_owned()),
        _ if text.parse::<u64>().is_ok() => Err(format!("needs a unit, as in {text}MiB/s")),
        rate => Ok(rate),
    }
}

async fn ask<T: DeserializeOwned>(port: &S3Port, request: Request) -> Result<T, Error> {
    read(&port.0.endpoint(), port.send(request).await)
}

/// Sends all settings in one request, so that the server checks them together.
pub(super) async fn set(port: &S3Port, wanted: &Wanted) -> Result<Report, Error> {
    let request = command(Call::SetErasure)
        .query_some("mode", wanted.erasure)
        .query_some("accept_single_parity", wanted.accept_single_parity.then_some(true))
        .query_some("after_millis", wanted.erasure_after.map(|after| after.as_millis()))
        .query_some("bytes_per_second", wanted.erasure_rate)
        .query_some("replicas", wanted.replicas)
        .query_some("voters", wanted.voters);
    let erasure: Erasure = ask(port, request.repeatable()).await?;
    let text = format!(
        "the settings are changed; esker admin erasure status shows the progress\n{}",
        text::settings(&erasure)
    );
    let document =
        serde_json::json!({ "replicas": wanted.replicas, "voters": wanted.voters, "erasure": erasure });
    Ok(Report::indented(text, &document))
}

pub(super) async fn run(port: &S3Port, given: ErasureCommand) -> Result<Report, Error> {
    let erasure = match given {
        ErasureCommand::Plan { code } => {
            let plan: Plan = ask(port, Call::PlanErasure.request().query_some("mode", code)).await?;
            let report = Report::indented(text::plan(&plan), &plan);
            return Ok(match plan.misfit {
                Some(misfit) => report.failing(Error::Failed(misfit)),
                None => report,
            });
        }
        ErasureCommand::Verify { bucket, detach } => {
            let verified = verify(port, bucket.as_deref(), detach).await;
            return verified.map_err(|error| with_admin_code(&port.0.endpoint(), error));
        }
        ErasureCommand::Status => ask(port, Call::ErasureStatus.request()).await?,
        ErasureCommand::Run { detach } => {
            let started = ask(port, command(Call::RunErasure).repeatable()).await?;
            if detach { started } else { follow(port, started).await? }
        }
    };
    Ok(Report::indented(text::status(&erasure), &erasure))
}

async fn verify(port: &S3Port, bucket: Option<&str>, detach: bool) -> Result<Report, Error> {
    let parameters = Vec::from_iter(bucket.map(|bucket| ("bucket", bucket)));
    let started = port.0.start_job("verify", &parameters).await.map_err(job::failed_start)?;
    if detach {
        return Ok(job::detached(&started));
    }
    terminal::note(&format!(
        "esker: running as the job {}, which continues if this terminal closes",
        started.id
    ));
    let job = job::finish(&port.0, started).await?;
    let report = Report::indented(text::verified(&job), &job);
    Ok(match job.unresolved() {
        0 => report,
        at_risk => {
            report.failing(Error::Failed(counted(at_risk, "version is at risk", "versions are at risk")))
        }
    })
}

/// Waits for the end of the run, across elections and restarts.
async fn follow(port: &S3Port, started: Erasure) -> Result<Erasure, Error> {
    let endpoint = &port.0.endpoint();
    let again = || async move { read(endpoint, Ok(port.0.text(Call::ErasureStatus.request()).await?)) };
    let (mut reported, mut reported_at) = (Vec::new(), Instant::now());
    let is_running = |erasure: &Erasure| {
        let Some(run) = erasure.run.as_ref().filter(|run| !run.finished && run.blocked.is_none()) else {
            return false;
        };
        if run.waiting_for != reported || reported_at.elapsed() >= REMINDER {
            terminal::waits(&format!(
                "{}; backlog: {}",
                run.waiting_for.join("; "),
                text::backlog(&erasure.backlog)
            ));
            (reported, reported_at) = (run.waiting_for.clone(), Instant::now());
        }
        true
    };
    let erasure = until_stopped(started, again, is_running).await.map_err(|error| {
        with_admin_code(endpoint, error)
            .with_hint("the run continues; see esker admin erasure status".to_owned())
    })?;
    match erasure.run.as_ref().filter(|run| !run.finished).and_then(|run| run.blocked.as_ref()) {
        Some(why) => Err(Error::Failed(format!("the run can't finish: {why}"))),
        None => Ok(erasure),
    }
}
