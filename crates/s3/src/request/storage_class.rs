//! The storage class that a write asks for (s3-rules 13).

use crate::error::{ErrorCode, S3Error};
use crate::request::headers::header_text;
use esker_types::StorageClass;
use http::HeaderMap;

/// Classes whose objects can't be read before RestoreObject.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

/// Reads `x-amz-storage-class`; `None` if the request names no class.
pub(super) fn storage_class(headers: &HeaderMap) -> Result<Option<StorageClass>, S3Error> {
    let Some(name) = header_text(headers, "x-amz-storage-class").filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    // Released versions take STANDARD in any case. Another class in lower case would escape a policy that denies it.
    if name.eq_ignore_ascii_case(StorageClass::Standard.name()) {
        return Ok(Some(StorageClass::Standard));
    }
    if let Some(class) = StorageClass::ALL.into_iter().find(|class| class.name() == name) {
        return Ok(Some(class));
    }
    let cause = match ARCHIVES.contains(&name.as_str()) {
        true => "Archive storage classes are not supported: there is no archive tier and no RestoreObject",
        false => "The storage class you specified is not valid",
    };
    let message = format!(
        "{cause}. Set x-amz-storage-class to one of {}.",
        StorageClass::ALL.map(StorageClass::name).join(", ")
    );
    Err(S3Error::message(ErrorCode::InvalidStorageClass, message).with_extra("StorageClassRequested", name))
}
