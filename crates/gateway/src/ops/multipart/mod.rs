//! Multipart uploads.

mod abort;
mod complete;
mod create;
mod list_parts;
mod list_uploads;
mod parties;
mod upload_part;
mod upload_part_copy;

pub(super) use abort::run as abort;
pub(super) use complete::run as complete;
pub(super) use create::run as create;
pub(super) use list_parts::run as list_parts;
pub(super) use list_uploads::run as list_uploads;
pub(super) use upload_part::run as upload_part;
pub(super) use upload_part_copy::run as upload_part_copy;

use esker_index::records::UploadChecksum;
use esker_s3::xml::results::ChecksumKind;

fn checksum_kind(checksum: Option<UploadChecksum>) -> Option<ChecksumKind> {
    checksum.map(|checksum| ChecksumKind { algorithm: checksum.algorithm, checksum_type: checksum.kind })
}
