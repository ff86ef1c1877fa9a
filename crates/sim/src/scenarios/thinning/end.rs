//! When all is well, no deleted base stays, `expand` leaves nothing thin, and readers outlast rewrites (thin 5, 16).

use super::super::job_client::JobClient;
use super::{BUCKET, EXPAND, FRAMED_KEY, OFF, forms, is_delta, pass, thin_all, thin_versions};
use crate::clients::content::{bytes, value_of};
use crate::clients::{Session, Unread};
use crate::liveness::{eventually, text};
use crate::watch::stranded;
use crate::world::gateway::{Gateway, PAUSE};
use crate::world::thinning::Finale;
use esker_checker::Value;
use esker_client::api::thin::Pass;
use esker_index::query::{GetThinning, ListBases, StoredForm};
use esker_index::records::ManifestRecord;
use esker_objects::data::VersionReader;
use esker_rpc::BlobInfo;
use esker_types::{ByteRange, blobs_of};
use futures::future::try_join_all;
use http::Method;
use std::time::Duration;

/// Half a day of the job's calendar passes within this time, and the pause after its last failure.
const PASS_LIMIT: Duration = Duration::from_secs(90);
/// Garbage waits for a minute behind older entries, and its shards for another.
const GARBAGE_LIMIT: Duration = Duration::from_secs(200);

/// Makes the seed's last check, and turns thinning off, so that the checks which follow find every blob in its place.
///
/// # Errors
/// What does not hold.
pub async fn check(
    host: &Gateway,
    session: &Session,
    buckets: impl Iterator<Item = &'static str>,
    finale: Finale,
) -> Result<(), String> {
    let sessions: Vec<Session> = buckets.map(|name| session.in_bucket(name)).collect();
    // Nobody asks for the passes that do this.
    try_join_all(sessions.iter().map(bases_are_released)).await?;
    match finale {
        Finale::Emptying => empty(host, &session.in_bucket(BUCKET)).await?,
        Finale::SlowReaders => read_slowly(host, &session.in_bucket(BUCKET)).await?,
        Finale::Expansion => {
            try_join_all(sessions.iter().map(|session| expand(host, session))).await?;
            let bases =
                host.retry(async || session.ask_groups(ListBases { after: None, limit: 1 }).await).await;
            if let Some(base) = bases.iter().flatten().next() {
                return Err(format!("all buckets are expanded, and there is still {base:?}"));
            }
        }
        Finale::Plain => {}
    }
    let turn_off = async |session: &Session| {
        let jobs = JobClient::new(host, session);
        host.retry(async || jobs.thin(Method::POST, OFF).await).await;
        bases_are_released(session).await
    };
    try_join_all(sessions.iter().map(turn_off)).await.map(drop)
}

/// Counts the deltas that a restore has brought, before any job runs.
pub async fn count_restored(host: &Gateway, session: &Session, buckets: impl Iterator<Item = &'static str>) {
    for name in buckets {
        if !thin_versions(host, &session.in_bucket(name), is_delta).await.is_empty() {
            host.oracle.saw("delta restored");
        }
    }
}

/// Nothing is rewritten in a mirror or a fork that was never filled.
async fn is_filling(session: &Session) -> Result<bool, String> {
    let asked = session.objects.ask(&session.bucket, |bucket| GetThinning { bucket }).await;
    Ok(asked.map_err(text)?.1.is_filling)
}

async fn bases_are_released(session: &Session) -> Result<(), String> {
    eventually(PASS_LIMIT, 4 * PAUSE, async || {
        let forms = forms(session).await.map_err(text)?;
        let Some(delta) = stranded(&forms).next() else { return Ok(None) };
        Ok((!is_filling(session).await?)
            .then(|| format!("a stranded delta in {}: {delta:?}", session.bucket)))
    })
    .await
}

fn check_failures(session: &Session, pass: &Pass) -> Result<(), String> {
    match pass.census.failed {
        0 => Ok(()),
        _ => Err(format!("all is well, and a pass over {} reports failures: {pass:?}", session.bucket)),
    }
}

async fn expand(host: &Gateway, session: &Session) -> Result<(), String> {
    if host.retry(async || is_filling(session).await).await {
        return Ok(());
    }
    let pass = pass(host, session, EXPAND).await;
    check_failures(session, &pass)?;
    if let Some(left) = thin_versions(host, session, |_| true).await.first() {
        return Err(format!("{} is expanded, and has {left:?}", session.bucket));
    }
    if pass.census.rewritten > 0 {
        host.oracle.saw("bucket expanded");
    }
    Ok(())
}

/// The wait until nothing is left over then allows none of the bucket's blobs.
async fn empty(host: &Gateway, session: &Session) -> Result<(), String> {
    check_failures(session, &thin_all(host, session).await)?;
    let deltas = thin_versions(host, session, is_delta).await;
    let job = JobClient::new(host, session).run("empty").await;
    if let Some(left) = host.retry(async || forms(session).await).await.first() {
        return Err(format!("{job:?} has left {left:?}"));
    }
    if !deltas.is_empty() {
        host.oracle.saw("bucket with deltas emptied");
    }
    Ok(())
}

/// Opens long versions while they are thin, and again when they are whole. The readers go on once their data is gone.
async fn read_slowly(host: &Gateway, session: &Session) -> Result<(), String> {
    check_failures(session, &thin_all(host, session).await)?;
    let mut readers = PausedReader::open_all(host, session).await?;
    expand(host, session).await?;
    readers.extend(PausedReader::open_all(host, session).await?);
    check_failures(session, &thin_all(host, session).await)?;
    let now = host.retry(async || forms(session).await).await;
    // With some codes, compression saves too little.
    readers.retain(|reader| now.iter().all(|form| form.manifest != reader.form.manifest));
    for reader in readers {
        reader.finish(session).await?;
    }
    Ok(())
}

struct PausedReader {
    form: StoredForm,
    value: Value,
    /// The only blob that the version had of its own.
    blob: BlobInfo,
    reader: VersionReader,
}

impl PausedReader {
    async fn open_all(host: &Gateway, session: &Session) -> Result<Vec<PausedReader>, String> {
        let mut readers = Vec::new();
        let forms = host.retry(async || forms(session).await).await;
        for form in forms.into_iter().filter(|form| form.key.as_str() == FRAMED_KEY) {
            let found = host.retry(async || session.find(&form.key, Some(form.id.clone())).await).await;
            let object = found.ok_or_else(|| format!("{form:?} is missing"))?;
            let extent = object.manifest.iter().flat_map(ManifestRecord::extents).next();
            let blob = extent.and_then(|extent| blobs_of(extent.data, extent.length).next());
            let ((blob, length), range) = blob.zip(ByteRange::whole(form.size)).expect("it is long");
            let reader =
                session.open(&object, range).await.map_err(|error| format!("{form:?}: {error:?}"))?;
            if is_delta(&form) {
                host.oracle.saw("delta of several frames read");
            }
            let (value, blob) = (value_of(&object.record), BlobInfo { blob, length });
            readers.push(PausedReader { form, value, blob, reader });
        }
        Ok(readers)
    }

    async fn finish(self, session: &Session) -> Result<(), String> {
        let PausedReader { form, value, blob, reader } = self;
        eventually(GARBAGE_LIMIT, 10 * PAUSE, async || {
            let opened = session.objects.blobs().get(blob, ByteRange { first: 0, last: 0 }).await;
            Ok(opened.is_ok().then(|| format!("{blob:?} of a version that was rewritten")))
        })
        .await?;
        match Session::drain(reader).await {
            Ok(read) if read == bytes(value) => session.oracle.saw("reader outlasted a rewrite"),
            Ok(_) => return Err(format!("{form:?} was read with other bytes across a rewrite")),
            Err(Unread::Failed(why) | Unread::Wrong(why)) => {
                return Err(format!("a rewrite has cut off the reader of {form:?}: {why}"));
            }
        }
        Ok(())
    }
}
