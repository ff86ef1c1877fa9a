//! Reports the stages and access decisions of a task to its observer: for a request, the slow log and the audit log.
//!
//! The observer is task-local, so no signature carries it. Without one, reports cost a lookup and are dropped.

use crate::logging::LoggedBucket;
use esker_access::{AuthType, SignatureVersion};
use esker_iam::Caller;
use esker_rpc::trace;
use esker_types::ObjectKey;
use futures::FutureExt as _;
use std::any::Any;
use std::sync::Arc;
use tracing::{Instrument as _, Level, Span};

/// What a request spends its time on. Stages may overlap, when a request does several things at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Checking the signature.
    Auth,
    /// Asking the index.
    Find,
    /// Waiting for bytes of the client.
    Receive,
    /// Taking the body, from its first byte until all of it is safe.
    Store,
    /// From proposing a command until it is applied.
    Commit,
    /// Reading an object's bytes.
    Read,
    /// Waiting for the client to take bytes.
    Send,
}

/// What only the audit log and the live trace want to know of a request.
#[derive(Default)]
pub struct AuditNotes {
    /// Whether the request would change something.
    pub is_change: bool,
    /// Whether it is a refusal without the status 403: of an identity provider's token, or one that could not be confirmed.
    pub is_refusal: bool,
    /// The access key that signed.
    pub access_key: Option<String>,
    /// What a call of IAM or STS is about.
    pub resource: Option<String>,
    /// The key of the object.
    pub key: Option<ObjectKey>,
    /// The id of the version.
    pub version: Option<String>,
    /// The statement or whatever else decided.
    pub decision: Option<String>,
    /// What a copy reads: `BUCKET/KEY`, and `?versionId=ID` if it names a version.
    pub copy_source: Option<String>,
}

/// What the access logs of buckets want to know of a decision.
pub struct LogNotes {
    /// Who asked.
    pub caller: Arc<Caller>,
    /// None: nobody signed.
    pub signed: Option<(SignatureVersion, AuthType)>,
    /// Whether the decision is about a bucket that exists.
    pub has_bucket: bool,
    /// None unless the request's bucket is logged.
    pub own: Option<Logged>,
    /// None unless it copies from a bucket that is logged.
    pub source: Option<Logged>,
}

/// What a request names in a logged bucket.
pub struct Logged {
    /// The bucket.
    pub bucket: Arc<LoggedBucket>,
    /// The key.
    pub key: Option<ObjectKey>,
    /// The id of the version.
    pub version: Option<String>,
}

/// Receives the reports of a piece of work, from all tasks that take part in it.
pub trait Observer: Any + Send + Sync {
    /// The work enters a stage. It may be in the same one several times at once.
    fn begin(&self, stage: Stage);

    /// The work leaves a stage.
    fn end(&self, stage: Stage);

    /// Bytes of a body were transferred.
    fn moved(&self, bytes: u64);

    /// Calls `note` once if the work is audited.
    fn audit(&self, note: &mut dyn FnMut(&mut AuditNotes));

    /// The work is about to be decided. A later report replaces this one.
    fn logged(&self, _: LogNotes) {}
}

#[derive(Clone)]
struct Current(Arc<dyn Observer>);

tokio::task_local! {
    static CURRENT: Current;
}

/// Runs `work` with an observer.
pub fn observed<O: Observer, F: Future>(observer: Arc<O>, work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(Current(observer), work)
}

/// Calls `visit` with this task's observer, if it has one of this type.
pub fn with<O: Observer>(visit: impl FnOnce(&O)) {
    let _ = CURRENT.try_with(|current| (&*current.0 as &dyn Any).downcast_ref().map(visit));
}

/// Adds to the audit notes of this task's work. `note` is not called unless the work is audited.
pub fn audited(note: impl FnOnce(&mut AuditNotes)) {
    let mut note = Some(note);
    let mut once = |notes: &mut AuditNotes| {
        if let Some(note) = note.take() {
            note(notes);
        }
    };
    let _ = CURRENT.try_with(|current| current.0.audit(&mut once));
}

/// Reports a decision that the access log of a bucket may need.
pub(crate) fn logged(notes: impl FnOnce() -> LogNotes) {
    let _ = CURRENT.try_with(|current| current.0.logged(notes()));
}

/// Reports that bytes of a body were transferred.
pub fn moved(bytes: usize) {
    let _ = CURRENT.try_with(|current| current.0.moved(bytes as u64));
}

/// Keeps the work in a stage until it is dropped.
struct StageTimer(Option<(Current, Stage)>);

impl StageTimer {
    fn begin(stage: Stage) -> StageTimer {
        let current = CURRENT.try_with(Current::clone).ok();
        StageTimer(current.inspect(|current| current.0.begin(stage)).map(|current| (current, stage)))
    }
}

impl Drop for StageTimer {
    fn drop(&mut self) {
        if let Some((current, stage)) = &self.0 {
            current.0.end(*stage);
        }
    }
}

/// Carries out a stage that waits for nothing, in a span of its own.
pub fn stage_here<T>(stage: Stage, work: impl FnOnce() -> T) -> T {
    let _timer = StageTimer::begin(stage);
    stage_span(stage).in_scope(work)
}

/// Carries out a stage, in a span of its own.
pub fn stage<F: Future>(stage: Stage, work: F) -> impl Future<Output = F::Output> {
    timed(stage, work.instrument(stage_span(stage)))
}

/// Counts the time of some work to a stage, from now on. It makes no span: for what a request does again and again.
pub fn timed<F: Future>(stage: Stage, work: F) -> impl Future<Output = F::Output> {
    let timer = StageTimer::begin(stage);
    // Not an async block: that would be twice as large as the work, and each one around it twice as large again.
    work.inspect(move |_| drop(timer))
}

/// Continues this task's work in a stage, with the same observer. It runs here until it first has to wait, and only then
/// becomes a task.
pub fn spawn(stage: Stage, work: impl Future<Output = ()> + Send + 'static) {
    let mut work = Box::pin(work.instrument(stage_span(stage)));
    if work.as_mut().now_or_never().is_some() {
        return;
    }
    match CURRENT.try_with(Current::clone) {
        Ok(current) => tokio::spawn(CURRENT.scope(current, work).in_current_span()),
        Err(_) => tokio::spawn(work.in_current_span()),
    };
}

/// The span of a stage, which is disabled unless spans are exported. There are too many waits for a client's bytes.
fn stage_span(stage: Stage) -> Span {
    macro_rules! span {
        ($name:literal) => {
            tracing::span!(target: trace::TARGET, Level::TRACE, $name)
        };
    }
    match stage {
        Stage::Auth => span!("authenticate"),
        Stage::Find => span!("find"),
        Stage::Receive => Span::none(),
        Stage::Store => span!("store"),
        Stage::Commit => span!("commit"),
        Stage::Read => span!("read"),
        Stage::Send => span!("send"),
    }
}
