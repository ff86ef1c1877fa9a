//! An operator who turns erasure coding on and keeps changing its settings, and clients who copy objects and upload slowly.
//!
//! The [watch](crate::watch) checks every stripe and every deletion, and the end of the run reads all that was written here.

use super::{CLIENT, wait};
use crate::clients::content::{bytes, long};
use crate::clients::s3::S3Client;
use crate::clients::{self, Portion, Session, Unread, WriteOptions, key};
use crate::world::coding::{UploadEnd, draw_mode};
use crate::world::gateway::{Gateway, PAUSE, STAGE_AFTER, await_level};
use crate::world::node::ORPHAN_AGE;
use bytes::Bytes;
use esker_checker::ReadOutcome;
use esker_client::{Method, Request};
use esker_env::Random as _;
use esker_index::command::SetErasure;
use esker_index::query::GetStripes;
use esker_objects::data::Source;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{
    Code, ETagCondition, ErasureMode, FormatLevel, GroupId, ObjectKey, Timestamp, VersionId, WriteCondition,
};
use std::time::Duration;
use tokio::time::sleep;

/// The bucket of copies and long uploads. It keeps no versions, so its stripes also become garbage.
pub const BUCKET: &str = "coded";
/// The longest `--erasure-after`.
const AFTER_MILLIS_MAX: u64 = 3_000;
/// The longest time between two changes of the settings, and between two copies.
const CHANGE_MILLIS_MAX: u64 = 8_000;
const COPY_MILLIS_MAX: u64 = 2_000;
/// How many objects are read again and again, and the longest time between two reads.
const KEPT_OBJECTS: u64 = 2;
const READ_MILLIS_MAX: u64 = 1_000;
/// How many puts may find that the gateway does not code yet.
const PROBES_MAX: usize = 8;
/// A slow body comes in such pieces, and pauses before the last one.
const PIECE_BYTES: usize = 64 << 10;

pub(super) async fn run(host: &Gateway, session: &Session, s3: &S3Client) {
    let scale = &host.plan.scale;
    let Some(coding) = &scale.features.coding else { return };
    sleep(scale.trouble * coding.start_percent / 100).await;
    await_level(session, FormatLevel::Five).await;
    let after = Some(Duration::from_millis(host.random.below(AFTER_MILLIS_MAX)));
    let mode = Some(draw_mode(scale, &host.random));
    set(host, session, SetErasure { mode, after, ..SetErasure::default() }).await;
    let session = &session.in_bucket(BUCKET);
    host.retry(async || session.create(None).await).await;
    let [under_faults, after_faults] = coding.long_uploads.map_or([None; 2], |ends| ends.map(Some));
    let settled = async {
        operate(host, session).await;
        if after_faults.is_some() {
            await_coding(host, session).await;
        }
        upload_slowly(host, session, after_faults).await;
    };
    tokio::join!(settled, copy(host, s3), reread(host, session), upload_slowly(host, session, under_faults));
}

async fn set(host: &Gateway, session: &Session, change: SetErasure) {
    let metadata = &session.objects.metadata;
    let propose = async || metadata.propose(GroupId::DIRECTORY, change.clone().into(), None).await;
    host.retry(async || propose().await.map_err(s3_error)).await;
    host.note(format_args!("operator: {change:?}"));
}

/// Dates a run as `erasure run` does: after the last one, even if that began during a jump of the clocks.
pub(crate) fn next_run_at(session: &Session, last: Timestamp) -> Timestamp {
    session.objects.now().max(Timestamp(last.0 + 1))
}

/// Changes the settings until clients stop, and leaves coding on.
async fn operate(host: &Gateway, session: &Session) {
    let (random, unchanged) = (&host.random, SetErasure::default);
    let mode = || Some(draw_mode(&host.plan.scale, random));
    let (mut is_off, mut run_at) = (false, Timestamp(0));
    while wait(host, CHANGE_MILLIS_MAX).await {
        let change = match random.below(8) {
            _ if is_off => SetErasure { mode: mode(), ..unchanged() },
            0 => SetErasure { mode: Some(ErasureMode::Off), ..unchanged() },
            1 | 2 => SetErasure { mode: mode(), ..unchanged() },
            3 => SetErasure { paused: Some(true), ..unchanged() },
            4 | 5 => SetErasure { paused: Some(false), ..unchanged() },
            _ => {
                run_at = next_run_at(session, run_at);
                SetErasure { run_at: Some(run_at), paused: Some(false), ..unchanged() }
            }
        };
        is_off = change.mode == Some(ErasureMode::Off);
        set(host, session, change).await;
    }
    let mode = if is_off { mode() } else { None };
    set(host, session, SetErasure { mode, paused: Some(false), ..unchanged() }).await;
}

/// Copies the clients' objects while their stripes change. Some copies share the data; another checksum has it coded anew.
async fn copy(host: &Gateway, s3: &S3Client) {
    while wait(host, COPY_MILLIS_MAX).await {
        let key = key(host.random.below(host.plan.scale.keys as u64));
        let request = Request::object(Method::PUT, BUCKET, key.as_str())
            .header("x-amz-copy-source", &format!("{}/{key}", clients::BUCKET))
            .header("x-amz-checksum-algorithm", if host.random.chance(1, 4) { "" } else { "CRC32C" });
        let copied = s3.send(request).await.map(drop);
        host.note(format_args!("{BUCKET}: {key} is copied: {copied:?}"));
        if copied.is_ok() {
            host.oracle.saw("object copied");
        }
    }
}

/// Keeps reading a few objects that stay. The clients overwrite theirs so soon that they rarely read a stripe whose node is down.
async fn reread(host: &Gateway, session: &Session) {
    let kept = |number| ObjectKey::parse(format!("kept-{number}")).expect("a good key");
    for number in 0..KEPT_OBJECTS {
        let value = session.value_of_length(Code::BLOB_BYTES_MIN..=u64::MAX);
        host.retry(async || session.put(&kept(number), value, &session.options(CLIENT)).await).await;
    }
    while wait(host, READ_MILLIS_MAX).await {
        let key = kept(host.random.below(KEPT_OBJECTS));
        match session.get(&key, None, Portion::Any).await {
            Ok(ReadOutcome::Found(..)) | Err(Unread::Failed(_)) => {}
            other => host.oracle.wrong(format!("{key} was read as {other:?}")),
        }
    }
}

/// Puts objects until one is coded at once, or for some seconds. A gateway avoids nodes for a while after they have failed.
async fn await_coding(host: &Gateway, session: &Session) {
    let key = ObjectKey::parse("probe").expect("a good key");
    let stripe = async || {
        session
            .put(&key, session.value_of_length(Code::BLOB_BYTES_MIN..=u64::MAX), &session.options(CLIENT))
            .await
            .ok()?;
        let blobs =
            session.blobs_of(&key, VersionId::Null).await.ok()?.iter().map(|(blob, _)| *blob).collect();
        session.objects.metadata.ask(session.group().await.ok()?, GetStripes { blobs }).await.ok()?.pop()?
    };
    for _ in 0..PROBES_MAX {
        if stripe().await.is_some() {
            return host.note(format_args!("{BUCKET}: uploads are coded"));
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Uploads more than one blob, and pauses long enough for the first one's stripe to be staged.
async fn upload_slowly(host: &Gateway, session: &Session, end: Option<UploadEnd>) {
    let Some(end) = end else { return };
    // The gateway's view has yet to hear of the settings.
    sleep(2 * PAUSE).await;
    let value = long(host.oracle.new_value());
    let key = ObjectKey::parse(format!("long-{}", value.0)).expect("a good key");
    let if_match = (end == UploadEnd::Refused).then_some(ETagCondition::Any);
    let condition = WriteCondition { if_match, ..WriteCondition::NONE };
    let options = WriteOptions { condition, ..session.options(CLIENT) };
    let written = session.put_from(&key, value, SlowBody { rest: bytes(value), end }, &options).await;
    host.note(format_args!("{BUCKET}: {key} was to be {end:?}: {:?}", written.as_ref().map(drop)));
    if written.is_ok() && matches!(end, UploadEnd::Refused | UploadEnd::Broken) {
        host.oracle.wrong(format!("{key} was committed, although it was {end:?}"));
    }
}

struct SlowBody {
    rest: Bytes,
    end: UploadEnd,
}

impl Source for SlowBody {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        match self.rest.len() {
            0 => return Ok(None),
            1..=PIECE_BYTES => {}
            _ => return Ok(Some(self.rest.split_to(PIECE_BYTES))),
        }
        let stall = if self.end == UploadEnd::Stalled { ORPHAN_AGE } else { Duration::ZERO };
        sleep(STAGE_AFTER + Duration::from_secs(3) + stall).await;
        match self.end {
            UploadEnd::Broken => Err(ErrorCode::IncompleteBody.into()),
            _ => Source::next(&mut self.rest).await,
        }
    }
}
