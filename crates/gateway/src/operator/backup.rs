//! The requests of `esker backup` and `esker accept-loss`, and their replies.

use super::{Parameters, invalid};
use crate::reply::{Reply, ReplyBody, binary, pieces_of};
use esker_rpc::{BackupReply, BackupRequest, BlobInfo, LossStep};
use esker_s3::S3Error;
use esker_types::{BlobId, ByteRange, CHUNK_BYTES, DataId, GroupId};
use futures::TryStreamExt as _;

pub(super) fn hold(given: &Parameters) -> Result<BackupRequest, S3Error> {
    let holder = given.parsed("holder")?.ok_or_else(|| invalid("holder"))?;
    match given.required("step")? {
        "probe" => Ok(BackupRequest::Probe),
        "take" => Ok(BackupRequest::Hold(holder, skipped(given)?)),
        "renew" => Ok(BackupRequest::Renew(holder, skipped(given)?)),
        "release" => Ok(BackupRequest::Release(holder, skipped(given)?)),
        _ => Err(invalid("step")),
    }
}

/// `skip` is a list of further groups, joined by underscores.
fn skipped(given: &Parameters) -> Result<Vec<GroupId>, S3Error> {
    let list = given.parsed::<String>("skip")?.unwrap_or_default();
    let further = |text: &str| text.parse().ok().map(GroupId).filter(|group| *group != GroupId::DIRECTORY);
    list.split_terminator('_').map(|text| further(text).ok_or_else(|| invalid("skip"))).collect()
}

pub(super) fn read(given: &Parameters) -> Result<BackupRequest, S3Error> {
    let Some(data) = given.parsed::<u128>("data")? else { return Ok(BackupRequest::Rows(skipped(given)?)) };
    let chunk = given.parsed("chunk")?.ok_or_else(|| invalid("chunk"))?;
    let length = given.parsed::<u64>("length")?.filter(|length| *length <= CHUNK_BYTES);
    let range = length.and_then(ByteRange::whole).ok_or_else(|| invalid("length"))?;
    Ok(BackupRequest::Blob(BlobId { data: DataId::from_bytes(data.to_be_bytes()), chunk }, range))
}

/// `blobs` is a list of `DATA.CHUNK.LENGTH`, in decimal and joined by underscores.
pub(super) fn lost(given: &Parameters) -> Result<BackupRequest, S3Error> {
    let step = match given.required("step")? {
        "find" => LossStep::Find,
        "read" => LossStep::Read,
        "accept" => LossStep::Accept,
        _ => return Err(invalid("step")),
    };
    let blobs: Option<Vec<BlobInfo>> = given.required("blobs")?.split('_').map(blob_info).collect();
    let blobs = blobs.filter(|blobs| blobs.len() <= LossStep::BLOBS_MAX).ok_or_else(|| invalid("blobs"))?;
    Ok(BackupRequest::Lost(step, blobs))
}

fn blob_info(text: &str) -> Option<BlobInfo> {
    let (data, rest) = text.split_once('.')?;
    let (chunk, length) = rest.split_once('.')?;
    let data = DataId::from_bytes(data.parse::<u128>().ok()?.to_be_bytes());
    let length = length.parse().ok().filter(|length| (1..=CHUNK_BYTES).contains(length))?;
    Some(BlobInfo { blob: BlobId { data, chunk: chunk.parse().ok()? }, length })
}

/// Sends bytes as fast as the client takes them. A failure cuts the connection.
pub(super) fn reply(bytes: BackupReply) -> Reply {
    let bytes = bytes.inspect_err(|error| tracing::warn!(%error, "a backup could not read the index"));
    binary(ReplyBody::Chunked(pieces_of(bytes)))
}
