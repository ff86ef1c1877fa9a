//! Mirrors, whose workers run on the gateways that fail (changes 15 to 25).
//!
//! One follows the clients' bucket, with all that happens there, and must equal it at the end. Another changes places with its
//! source while both are written to: each list of either must be a state of one history, which has every acknowledged write.

mod expired;
pub(super) mod link;
mod waiting;

pub use waiting::{is_waiting, was_never_added};

use super::CLIENT;
use super::job_client::JobClient;
use super::thinning::{is_delta, thin_all, thin_versions, write_deltas};
use crate::clients::{self, Session, key};
use crate::watch::Watch;
use crate::world::gateway::{Gateway, PAUSE, await_level};
use esker_client::api::mirrors::Mirror;
use esker_index::command::{CommandBody, Guard, ReaderChange, SealBucket, TargetChange};
use esker_index::query::{GetMirror, VersionEntry};
use esker_index::records::{ObjectRecord, VersionBody, VersionRecord};
use esker_objects::feed::ReaderCaller;
use esker_objects::fill::Filler;
use esker_objects::targets::target_id;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, ObjectKey, Sequence};
use expired::has_expired;
use http::Method;
use std::cell::Cell;
use tokio::time::sleep;
use waiting::{is_futile, was_never_promoted};

/// The mirror of the clients' bucket.
pub const BUCKET: &str = "mirrored";
/// A source and its mirror, which change places.
pub const PAIR: [&str; 2] = ["primary", "standby"];
const TARGET: &str = "source";
const KEYS: u64 = 3;
const VALUE_BYTES_MAX: usize = 32 << 10;
/// A longer history would only lengthen the final reads.
const WRITES_MAX: usize = 60;

/// A bucket's versions, apart from where their data is and how it is encrypted.
type Versions = Vec<(ObjectKey, Sequence, VersionRecord)>;

async fn versions(session: &Session) -> Result<Versions, S3Error> {
    let comparable = |VersionEntry { key, sequence, mut record, .. }| {
        if let VersionBody::Object(object) = record.body {
            record.body = VersionBody::Object(ObjectRecord { manifest: None, envelope: None, ..object });
        }
        (key, sequence, record)
    };
    Ok(session.versions().await?.into_iter().map(comparable).collect())
}

pub(super) async fn run(host: &Gateway, session: &Session) {
    await_level(session, FormatLevel::Five).await;
    host.retry(async || add_target(session).await).await;
    let mirrored = session.in_bucket(BUCKET);
    tokio::join!(add(host, &mirrored, clients::BUCKET), change_places(host, session));
}

/// Adds the standby. A mirror that keeps up fetches each version while it is whole, so with thinning its source gets deltas first,
/// and it then makes its own (thin 18).
async fn add_standby(host: &Gateway, primary: &Session, standby: &Session) -> bool {
    if !primary.has_thinning {
        return add(host, standby, PAIR[0]).await;
    }
    write_deltas(host, primary, &key(KEYS)).await;
    let deltas = thin_versions(host, primary, is_delta).await;
    if !add(host, standby, PAIR[0]).await {
        return false;
    }
    thin_all(host, standby).await;
    if !deltas.is_empty() && !thin_versions(host, standby, is_delta).await.is_empty() {
        host.oracle.saw("delta mirrored and thinned again");
    }
    true
}

async fn add_target(session: &Session) -> Result<(), S3Error> {
    let (objects, id) = (&session.objects, target_id(session.objects.first_account().id, TARGET));
    if objects.target(&id).await?.is_none() {
        let store = objects.seal_target(link::URL.to_owned(), Some("access:secret"), None)?;
        objects.change_target(&id, TargetChange::Add(store)).await?;
    }
    Ok(())
}

/// Returns true once the mirror is open, or false if waiting for that is futile. Either way, it removes the readers that failed
/// attempts have reported as left.
async fn add(host: &Gateway, mirror: &Session, of: &str) -> bool {
    let (api, objects) = (JobClient::new(host, mirror), &mirror.objects);
    let (prefix, mut left) = (format!("mirror.{}.", mirror.bucket), Vec::<String>::new());
    let (is_open, own) = loop {
        match api.mirror(Method::GET, "action=show").await {
            Ok(Mirror { open: true, reader, .. }) => break (true, reader),
            Ok(Mirror { reader, .. }) if has_expired(&host.plan.watch, mirror) => {
                left.extend(reader);
                let discarded = api.mirror(Method::POST, "action=discard").await;
                host.note(format_args!(
                    "{} has expired, and is discarded: {:?}",
                    mirror.bucket,
                    discarded.map(drop)
                ));
            }
            Ok(Mirror { reader, .. }) if is_futile(host, of) => break (false, reader),
            Err(error) if error.code == ErrorCode::NoSuchBucket => {
                if is_futile(host, of) {
                    break (false, None);
                }
                let added =
                    api.mirror(Method::POST, &format!("action=add&target={TARGET}&of={of}&keep=0")).await;
                if let Err(error) = &added {
                    left.extend(
                        error.message.split(' ').find(|word| word.starts_with(&prefix)).map(str::to_owned),
                    );
                }
                host.note(format_args!("{} is added: {:?}", mirror.bucket, added.map(drop)));
            }
            // An attempt may have left an ordinary bucket. A mirror refuses this.
            Err(_) => {
                if let Ok(route) = objects.fresh_route(&mirror.bucket).await
                    && objects.command(&mirror.bucket, |bucket| SealBucket { bucket }.into()).await.is_ok()
                {
                    let _ = objects.free_bucket_name(&mirror.bucket, route).await;
                }
            }
            Ok(_) => {}
        }
        sleep(2 * PAUSE).await;
    };
    for reader in left.iter().filter(|reader| own.as_ref() != Some(*reader)) {
        let source = mirror.in_bucket(of);
        host.retry(async || remove_reader(&source, reader).await).await;
    }
    is_open
}

async fn remove_reader(source: &Session, reader: &str) -> Result<(), S3Error> {
    let caller = ReaderCaller { id: "root".to_owned(), may_change_others: true };
    match source.objects.change_reader(&source.bucket, reader, &caller, ReaderChange::Remove).await {
        Err(error) if error.code == ErrorCode::NoSuchReader => Ok(()),
        removed => removed,
    }
}

async fn change_places(host: &Gateway, session: &Session) {
    let [primary, standby] = &PAIR.map(|name| session.in_bucket(name));
    host.retry(async || primary.create(None).await).await;
    host.retry(async || primary.enable_versioning().await).await;
    let (is_open, is_over) = (Cell::new(false), Cell::new(false));
    let handover = async {
        is_open.set(add_standby(host, primary, standby).await);
        sleep(5 * PAUSE).await;
        let is_promoted = is_open.get() && hand_over(host, primary, standby).await;
        sleep(5 * PAUSE).await;
        is_over.set(true);
        is_promoted
    };
    let (mut acknowledged, mut seen) = (Vec::new(), Vec::new());
    let traffic = async {
        while !is_over.get() {
            for session in [primary, standby].into_iter().take(1 + usize::from(is_open.get())) {
                let (key, value) =
                    (key(session.objects.random.below(KEYS)), session.new_value(VALUE_BYTES_MAX));
                if acknowledged.len() < WRITES_MAX
                    && session.put(&key, value, &session.options(CLIENT)).await.is_ok()
                {
                    acknowledged.push(value);
                }
                seen.extend(versions(session).await);
            }
            sleep(2 * PAUSE).await;
        }
    };
    let (is_promoted, ()) = tokio::join!(handover, traffic);

    let mut last =
        if is_open.get() { host.retry(async || versions(standby).await).await } else { Vec::new() };
    if is_promoted {
        host.oracle.saw("mirror promoted");
    } else {
        // A promotion without an outcome may have taken effect, so either can be ahead.
        last = std::cmp::max_by_key(last, host.retry(async || versions(primary).await).await, Vec::len);
    }
    let values: Vec<_> =
        last.iter().filter_map(|(.., record)| record.object().map(clients::content::value_of)).collect();
    if let Some(lost) = acknowledged.iter().find(|value| !values.contains(value)) {
        host.oracle.wrong(format!("{lost} was acknowledged, and the handover has lost it"));
    }
    for state in seen {
        let newest = state.iter().map(|(_, sequence, _)| *sequence).max();
        if !last.iter().filter(|(_, sequence, _)| Some(*sequence) <= newest).eq(&state) {
            host.oracle.wrong(format!("{state:?} is no state of {last:?}"));
        }
    }
}

/// Promotes a mirror as planned. Gives up, and returns false, if it has expired or the attempt is futile.
async fn hand_over(host: &Gateway, primary: &Session, standby: &Session) -> bool {
    let demote = format!("action=demote&target={TARGET}&of={}", PAIR[1]);
    for (session, query) in [(primary, demote.as_str()), (standby, "action=promote")] {
        let api = JobClient::new(host, session);
        let attempt = async || match api.mirror(Method::POST, query).await {
            Err(_) if has_expired(&host.plan.watch, standby) || is_futile(host, PAIR[0]) => Ok(false),
            reply => reply.map(|_| true),
        };
        if !host.retry(attempt).await {
            let why = if has_expired(&host.plan.watch, standby) { "has expired" } else { "must wait" };
            host.note(format_args!("{} {why}, and is not promoted", standby.bucket));
            return false;
        }
    }
    true
}

/// Writes to whichever of the pair takes writes. A mirror that has kept the horizon of a jump would refuse that change.
pub async fn write_to_pair(session: &Session) {
    for session in PAIR.map(|name| session.in_bucket(name)) {
        let _ = session.put(&key(0), session.new_value(VALUE_BYTES_MAX), &session.options(CLIENT)).await;
    }
}

/// What a waiting mirror has staged stays until an operator promotes it, which does the same.
async fn abort_staged(mirror: &Session) -> Result<(), S3Error> {
    let Session { objects, bucket, .. } = mirror;
    let (route, (status, _)) =
        objects.ask(bucket, |bucket| GetMirror { bucket, with_settings: false }).await?;
    let guard = |command: CommandBody, _: u64| command.with(Guard::Mirroring);
    Filler { objects, bucket: &status.name, route, guard: &guard }.abort_uploads().await?;
    Ok(())
}

/// How a mirror differs from its source, or what it still has to release, if anything.
///
/// # Errors
/// A request failed.
pub async fn unmirrored(session: &Session, watch: &Watch) -> Result<Option<String>, S3Error> {
    let is_unpromoted = has_expired(watch, &session.in_bucket(PAIR[1])) || was_never_promoted(watch);
    let pair = if is_unpromoted { PAIR } else { [PAIR[1], PAIR[0]] };
    for names in [[clients::BUCKET, BUCKET], pair] {
        if was_never_added(watch, names[1]) {
            continue;
        }
        let [source, mirror] = &names.map(|name| session.in_bucket(name));
        let status = async |session: &Session| {
            let asked = session
                .objects
                .ask(&session.bucket, |bucket| GetMirror { bucket, with_settings: false })
                .await;
            asked.map(|(_, (status, _))| status)
        };
        if has_expired(watch, mirror) {
            if let Some(flaw) = expired::flaw(source, mirror).await? {
                return Ok(Some(flaw));
            }
            session.oracle.saw("mirror expired");
        } else if is_waiting(watch, names[1]) {
            if let Some(flaw) = expired::flaw(source, mirror).await? {
                return Ok(Some(flaw));
            }
            abort_staged(mirror).await?;
            session.oracle.saw("mirror waited for a future date");
            // The source keeps what it has removed since, and each attempt stages data again.
            continue;
        } else {
            let (theirs, ours) = (versions(source).await?, versions(mirror).await?);
            if theirs != ours {
                let status = status(mirror).await?;
                return Ok(Some(format!("{status:?} has {ours:?}, and its source {theirs:?}")));
            }
            session.oracle.saw("bucket mirrored");
        }
        let (kept, uploads) = (status(source).await?.kept.count, mirror.open_uploads().await?);
        if kept > 0 || !uploads.is_empty() {
            return Ok(Some(format!(
                "{} keeps {kept} versions, and its mirror has staged {uploads:?}",
                source.bucket
            )));
        }
    }
    Ok(None)
}
