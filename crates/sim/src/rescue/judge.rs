//! A restored store serves all that it was given, and neither removes nor sends anything until its operator says so.

use super::contents::Contents;
use crate::liveness::{self, text};
use crate::oracle::Oracle;
use crate::scenarios::job_client::JobClient;
use crate::scenarios::{encryption, expiry, thinning};
use crate::world::gateway::{Gateway, await_level, job_components, reach};
use crate::world::thinning::Finale;
use esker_client::Client;
use esker_client::api::import::ImportRequest;
use esker_client::source::SourceError;
use esker_jobs::{ImportSource, Jobs, Sink, SinkError, Sinks, Sources, Target, UserJobComponents};
use esker_types::FormatLevel;
use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Several days of lifecycle rules, and several searches for jobs.
const UNATTENDED: Duration = Duration::from_secs(6);

/// Runs the store's only gateway, with its jobs.
///
/// # Errors
/// What does not hold.
pub async fn run(host: Arc<Gateway>) -> Result<(), String> {
    let (reach, outside) = (reach(&host).map_err(text)?, Arc::new(Outside(host.oracle.clone())));
    let (session, restored) = (&reach.session, host.plan.vault.state().covered.clone());
    let buckets = || host.plan.scale.features.buckets().filter(|bucket| restored.has_versions_in(bucket));
    if session.has_thinning {
        await_level(session, FormatLevel::NEWEST).await;
        thinning::end::count_restored(&host, session, buckets()).await;
    }
    let components =
        UserJobComponents { sources: outside.clone(), sinks: outside, ..job_components(&host, session) };
    Jobs::new(&CancellationToken::new()).start_for_users(components);
    encryption::register(&host, session).await;
    liveness::writes_succeed(session, &host.oracle).await?;
    sleep(UNATTENDED).await;
    if let Some(version) = restored.missing_in(&Contents::of(&host.plan)?) {
        return Err(format!("{version} was removed before anything was resumed"));
    }
    if session.has_thinning {
        Box::pin(thinning::end::check(&host, session, buckets(), Finale::Plain)).await?;
    }
    liveness::all_are_readable(&reach, buckets()).await?;
    if restored.has_versions_in(expiry::BUCKET) {
        JobClient::new(&host, session).resume("lifecycle").await.map_err(text)?;
        liveness::versions_expire(session, &host.time).await?;
    }
    Ok(())
}

/// The original's targets and sources, which a rehearsal of a restore must leave alone.
struct Outside(Oracle);

impl Outside {
    fn called(&self, whom: &str) -> SinkError {
        self.0.wrong(format!("{whom} was called before anything was resumed"));
        SinkError("it belongs to the original".to_owned())
    }
}

impl Sinks for Outside {
    fn open(&self, target: &Target) -> Result<Arc<dyn Sink>, SinkError> {
        Err(self.called(&target.url))
    }

    fn open_store(&self, target: &Target) -> Result<Client, SinkError> {
        Err(self.called(&target.url))
    }
}

impl Sources for Outside {
    fn open<'a>(
        &'a self,
        _: &'a ImportRequest,
        bucket: &'a str,
    ) -> BoxFuture<'a, Result<ImportSource, SourceError>> {
        Box::pin(async move {
            self.called(&format!("the source of {bucket}"));
            std::future::pending().await
        })
    }
}
