//! Upload ids that say which key they are of.
//!
//! A list of uploads resumes after an upload that may have ended meanwhile, so its marker can't be looked up. Whether
//! it belongs to the key that the client names beside it has to follow from the id alone.

use crate::handle::Objects;
use esker_s3::checksum::ChecksumState;
use esker_types::{ChecksumAlgorithm, ObjectKey, UploadId};

/// Where the key's CRC-32C is in an id.
const KEY_BYTES: std::ops::Range<usize> = 12..16;
/// The version of a UUID whose layout is its maker's own (RFC 9562 section 5.8).
const CUSTOM: u8 = 8;

/// A new id: the time, so that uploads of a key list in the order in which they were begun, then random bits, then the
/// key's checksum.
pub(crate) fn new(objects: &Objects, key: &ObjectKey) -> UploadId {
    let mut bytes = *objects.random.uuid_v7(objects.now().millis()).as_bytes();
    bytes[6] = CUSTOM << 4 | bytes[6] & 0xf;
    bytes[KEY_BYTES].copy_from_slice(ChecksumState::of(ChecksumAlgorithm::Crc32c, key.as_bytes()).digest());
    UploadId::from_bytes(bytes)
}

/// Whether an id may be of this key. Those of earlier releases, of version 7, may be of any.
pub fn may_be_of(upload: UploadId, key: &str) -> bool {
    let bytes = upload.as_bytes();
    let checksum = ChecksumState::of(ChecksumAlgorithm::Crc32c, key.as_bytes());
    bytes[6] >> 4 != CUSTOM || bytes[KEY_BYTES] == *checksum.digest()
}
