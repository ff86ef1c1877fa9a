//! Starts jobs and follows them to their end, as root does with `esker job`.

use crate::clients::Session;
use crate::world::gateway::{Gateway, PAUSE, job_api};
use esker_access::{AuthType, SignatureVersion};
use esker_client::api::Call;
use esker_client::api::import::ImportRequest;
use esker_client::api::jobs::{Job, JobPage, JobStatus};
use esker_client::api::mirrors::Mirror;
use esker_client::api::thin::ThinStatus;
use esker_iam::Caller;
use esker_jobs::UserJobs;
use esker_objects::Objects;
use esker_objects::authorize::{Authenticated, Scheme, Sender, SignedBy};
use esker_objects::jobs::JobApi as _;
use esker_s3::S3Error;
use esker_s3::auth::Payload;
use esker_s3::request::query::Query;
use esker_types::GroupId;
use http::Method;
use http::request::Parts;
use std::net::Ipv4Addr;
use std::sync::{Arc, LazyLock};
use tokio::time::sleep;

/// No policy asks for a header.
static HEAD: LazyLock<Parts> = LazyLock::new(|| http::Request::new(()).into_parts().0);

/// Root, as the sender of a request whose signature was verified just now.
pub(super) fn root(objects: &Objects) -> Sender<'_> {
    let now = objects.now();
    let signed = Authenticated {
        caller: Arc::new(Caller::root(objects.first_account())),
        payload: Payload::Unsigned,
        signed: SignedBy { version: SignatureVersion::V4, auth_type: AuthType::Header, time: Some(now) },
        access_key: "root".to_owned(),
    };
    Sender::new(objects, &HEAD, now, Ipv4Addr::LOCALHOST.into(), Scheme::Https, Some(&signed))
}

/// The API for the jobs of one bucket.
pub(crate) struct JobClient<'a> {
    host: &'a Gateway,
    session: &'a Session,
    api: UserJobs,
}

impl<'a> JobClient<'a> {
    pub(crate) fn new(host: &'a Gateway, session: &'a Session) -> JobClient<'a> {
        JobClient { host, session, api: job_api(host, session) }
    }

    async fn call(&self, method: Method, query: &str) -> Result<String, S3Error> {
        self.send(Call::ListJobs, method, query, &[]).await
    }

    /// Makes one of the calls that share the path of `route`.
    async fn send(&self, route: Call, method: Method, query: &str, body: &[u8]) -> Result<String, S3Error> {
        let (objects, query) = (&self.session.objects, Query::parse(query)?);
        let row = route.row().select(method.as_str(), &query)?;
        objects.metadata.needs_level(GroupId::DIRECTORY, row.level)?;
        self.api.answer(&root(objects), row.call, &query, body).await
    }

    /// Tries a request about the bucket as a mirror once.
    pub(super) async fn mirror(&self, method: Method, query: &str) -> Result<Mirror, S3Error> {
        let query = format!("{query}&bucket={}", self.session.bucket);
        let reply = self.send(Call::ListMirrors, method, &query, &[]).await?;
        Ok(serde_json::from_str(&reply).expect("the API replies with a mirror"))
    }

    /// Tries an action of `esker thin` once.
    pub(super) async fn thin(&self, method: Method, action: &str) -> Result<ThinStatus, S3Error> {
        self.session.learn_level().await?;
        let query = format!("action={action}&bucket={}", self.session.bucket);
        let reply = self.send(Call::ListThin, method, &query, &[]).await?;
        Ok(serde_json::from_str(&reply).expect("the API replies with a status"))
    }

    /// Starts a job, and returns it once it has ended.
    pub(super) async fn run(&self, kind: &str) -> Job {
        self.finish(&self.start(kind, "").await).await
    }

    /// Starts a job with these further parameters.
    pub(super) async fn start(&self, kind: &str, parameters: &str) -> Job {
        self.host.retry(async || self.try_start(kind, parameters).await).await
    }

    /// Tries that once.
    pub(super) async fn try_start(&self, kind: &str, parameters: &str) -> Result<Job, S3Error> {
        let query = format!("action=start&kind={kind}{}{parameters}", self.scope(kind));
        Ok(serde_json::from_str(&self.call(Method::POST, &query).await?).expect("the API replies with a job"))
    }

    /// Tries once to start a job of `esker import`.
    pub(super) async fn start_import(&self, kind: &str, request: &ImportRequest) -> Result<Job, S3Error> {
        let query = format!("action=start&kind={kind}{}", self.scope(kind));
        let body = serde_json::json!(request).to_string();
        let reply = self.send(Call::ListJobs, Method::POST, &query, body.as_bytes()).await?;
        Ok(serde_json::from_str(&reply).expect("the API replies with a job"))
    }

    /// Returns a job once it has ended or paused.
    pub(super) async fn await_halt(&self, started: &Job) -> Job {
        loop {
            sleep(PAUSE).await;
            let job = self.show(started).await;
            if job.state != JobStatus::Running {
                return job;
            }
        }
    }

    /// Returns a job once it has ended.
    pub(super) async fn finish(&self, started: &Job) -> Job {
        self.await_end(&started.kind).await;
        self.show(started).await
    }

    /// Returns a job as it is now.
    pub(super) async fn show(&self, started: &Job) -> Job {
        self.job(Method::GET, &format!("action=show&id={}", started.id)).await
    }

    async fn job(&self, method: Method, query: &str) -> Job {
        let reply = self.host.retry(async || self.call(method.clone(), query).await).await;
        serde_json::from_str(&reply).expect("the API replies with a job")
    }

    /// A rewrap covers all buckets.
    fn scope(&self, kind: &str) -> String {
        if kind == "rewrap" { String::new() } else { format!("&bucket={}", self.session.bucket) }
    }

    /// Waits until all jobs of a kind have ended. There are several if the outcome of a start was unknown.
    pub(super) async fn await_end(&self, kind: &str) {
        loop {
            sleep(2 * PAUSE).await;
            if self.host.retry(async || self.resume_paused(kind).await).await == 0 {
                return;
            }
        }
    }

    /// Tries once to resume a job.
    pub(crate) async fn resume(&self, id: &str) -> Result<(), S3Error> {
        self.call(Method::POST, &format!("action=resume&id={id}")).await.map(drop)
    }

    /// Resumes the jobs of a kind that have paused themselves, as they do when a disk is full or fails. Returns how many jobs of
    /// that kind have not ended.
    pub(super) async fn resume_paused(&self, kind: &str) -> Result<usize, S3Error> {
        let reply = self.call(Method::GET, &format!("action=list{}", self.scope(kind))).await?;
        let JobPage { mut jobs, .. } = serde_json::from_str(&reply).expect("the API replies with a page");
        jobs.retain(|job| job.kind == kind);
        for Job { id, reason, .. } in jobs.iter().filter(|job| job.state == JobStatus::Paused) {
            let resumed = self.resume(id).await;
            self.host.note(format_args!("{id} is resumed after {reason:?}: {resumed:?}"));
            self.host.oracle.saw("job resumed");
        }
        Ok(jobs.len())
    }
}
