//! What every file of a backup looks like: `ESKB`, a format version, the content, and a CRC-64/NVME.
//!
//! The checksum also covers the file's name, so that a file in another one's place does not verify.

use crate::{Error, FileState};
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};
use esker_types::{BlobId, DataId};
use std::cmp::Ordering;

const HEADER: &[u8] = b"ESKB\x01";
const CHECKSUM_BYTES: usize = 8;

/// The state of a file with so many bytes of content.
pub(crate) fn state_with(content_bytes: u64) -> FileState {
    FileState::Present(content_bytes + (HEADER.len() + CHECKSUM_BYTES) as u64)
}

pub(crate) fn encode(name: &str, content: &[u8]) -> Bytes {
    [HEADER, content, &checksum(&[name.as_bytes(), HEADER, content])].concat().into()
}

pub(crate) fn decode(name: &str, file: &Bytes) -> Result<Bytes, Error> {
    match file.split_last_chunk() {
        Some((body, stored)) if *stored == checksum(&[name.as_bytes(), body]) => {
            let content = body.strip_prefix(HEADER).ok_or_else(|| Error::Newer(name.to_owned()))?;
            Ok(file.slice_ref(content))
        }
        _ => Err(Error::damaged(name, "has a wrong checksum")),
    }
}

fn checksum(parts: &[&[u8]]) -> [u8; CHECKSUM_BYTES] {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    parts.iter().for_each(|part| digest.update(part));
    digest.finalize().to_be_bytes()
}

/// The folder is named after the id's last byte, which is random.
pub(crate) fn folder_of(data: DataId) -> u8 {
    data.as_bytes()[15]
}

pub(crate) fn blob_folder(folder: u8) -> String {
    format!("blobs/{folder:02x}")
}

pub(crate) fn blob_name(blob: BlobId) -> String {
    format!("{}/{}-{}", blob_folder(folder_of(blob.data)), hex::encode(blob.data.as_bytes()), blob.chunk)
}

/// A shard is named after its blob and the digest of all its bytes, so no shard can take the place of a different one.
pub(crate) fn shard_name(blob: BlobId, digest: [u8; 16]) -> String {
    format!("{}.{}", blob_name(blob), hex::encode(digest))
}

/// The blob and the digest of the shard that has exactly this name.
pub(crate) fn parse_shard_name(name: &str) -> Option<(BlobId, [u8; 16])> {
    let (blob, digest) = name.rsplit_once('.')?;
    let (blob, digest) = (parse_blob_name(blob)?, hex::decode(digest).ok()?.try_into().ok()?);
    (shard_name(blob, digest) == name).then_some((blob, digest))
}

/// The blob that has exactly this name.
pub(crate) fn parse_blob_name(name: &str) -> Option<BlobId> {
    let (data, chunk) = name.rsplit('/').next()?.split_once('-')?;
    let data = DataId::from_bytes(hex::decode(data).ok()?.try_into().ok()?);
    let blob = BlobId { data, chunk: chunk.parse().ok()? };
    (blob_name(blob) == name).then_some(blob)
}

/// The order of [`blob_name`], without building the names.
pub(crate) fn by_name(a: BlobId, b: BlobId) -> Ordering {
    let [first, second] = [a, b].map(|blob| (folder_of(blob.data), *blob.data.as_bytes()));
    first.cmp(&second).then_with(|| a.chunk.to_string().cmp(&b.chunk.to_string()))
}
