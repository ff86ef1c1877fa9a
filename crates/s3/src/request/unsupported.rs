//! Headers that would change what a request means, if Esker had what they ask for. Ignoring one would report
//! success for something that was not done, so each gets an explicit error (s3-rules 13).

use crate::error::S3Error;
use crate::request::headers::{has_header, header_text};
use crate::request::operation::Operation;
use http::HeaderMap;

/// Refused on what creates an object, by prefix.
const ON_WRITES: [&str; 3] = [
    // lock-lifecycle 16: without it the version would not be protected.
    "x-amz-object-lock-event-hold-",
    "x-amz-write-offset-bytes",
    // RFC 9110 14.5: a server that takes no partial PUT must not store the part as the whole.
    "content-range",
];
/// Values that ask for what is the case anyway; any other value is refused.
const ON_WRITES_WITH_VALUE: [(&str, &[&str]); 2] =
    [("x-amz-object-annotation-directive", &["COPY", "EXCLUDE"]), ("x-amz-object-lock-event-hold", &["OFF"])];
/// The same for CreateBucket.
const ON_CREATE_BUCKET: [(&str, &[&str]); 1] = [("x-amz-bucket-namespace", &["global"])];
const DATES: [&str; 2] = ["if-modified-since", "if-unmodified-since"];
const TAGS: [&str; 2] = ["if-match", "if-none-match"];

/// Refuses what the operation's input does not already account for.
pub(super) fn refuse(operation: &Operation, headers: &HeaderMap) -> Result<(), S3Error> {
    refuse_transfer_codings(headers)?;
    match operation {
        Operation::PutObject(_) => {
            refuse_on_writes(headers)?;
            refuse_names(headers, &DATES)
        }
        Operation::CopyObject(_) => {
            refuse_on_writes(headers)?;
            refuse_names(headers, &DATES)?;
            // Only UploadPartCopy copies a part; the whole would be more than was asked for.
            refuse_names(headers, &["x-amz-copy-source-range"])
        }
        Operation::CreateMultipartUpload(_) => {
            refuse_on_writes(headers)?;
            refuse_names(headers, &DATES)?;
            refuse_names(headers, &TAGS)
        }
        Operation::UploadPart(_) | Operation::UploadPartCopy(_) => {
            refuse_names(headers, &["content-range"])?;
            refuse_names(headers, &DATES)?;
            refuse_names(headers, &TAGS)
        }
        Operation::CompleteMultipartUpload(_) => refuse_names(headers, &DATES),
        Operation::AbortMultipartUpload(_) => refuse_names(headers, &["x-amz-if-match-initiated-time"]),
        Operation::ObjectAnnotations(_) => refuse_names(headers, &["x-amz-object-if-match"]),
        Operation::DeleteObject(_) => {
            refuse_names(headers, &DATES)?;
            refuse_names(
                headers,
                &["if-none-match", "x-amz-if-match-last-modified-time", "x-amz-if-match-size"],
            )
        }
        _ => Ok(()),
    }
}

/// Refuses what a new bucket can't have.
pub(super) fn refuse_of_bucket(headers: &HeaderMap) -> Result<(), S3Error> {
    refuse_values(headers, &ON_CREATE_BUCKET)
}

fn refuse_on_writes(headers: &HeaderMap) -> Result<(), S3Error> {
    refuse_prefixes(headers, &ON_WRITES)?;
    refuse_values(headers, &ON_WRITES_WITH_VALUE)
}

/// RFC 9112 6.1: a body in a coding that is not undone here must not be stored as if it were plain.
fn refuse_transfer_codings(headers: &HeaderMap) -> Result<(), S3Error> {
    match header_text(headers, "transfer-encoding") {
        Some(codings) if !codings.trim().eq_ignore_ascii_case("chunked") => {
            Err(not_implemented("transfer-encoding"))
        }
        _ => Ok(()),
    }
}

fn refuse_prefixes(headers: &HeaderMap, prefixes: &[&str]) -> Result<(), S3Error> {
    let refused = |name: &&http::HeaderName| prefixes.iter().any(|prefix| name.as_str().starts_with(prefix));
    headers.keys().find(refused).map_or(Ok(()), |name| Err(not_implemented(name.as_str())))
}

fn refuse_names(headers: &HeaderMap, names: &[&str]) -> Result<(), S3Error> {
    names.iter().find(|name| has_header(headers, name)).map_or(Ok(()), |name| Err(not_implemented(name)))
}

fn refuse_values(headers: &HeaderMap, accepted: &[(&str, &[&str])]) -> Result<(), S3Error> {
    for (name, values) in accepted {
        let Some(value) = header_text(headers, name) else { continue };
        if value.is_empty() || values.iter().any(|accepted| accepted.eq_ignore_ascii_case(&value)) {
            continue;
        }
        let what = format!("A value of the header {name} other than {}", values.join(" or "));
        return Err(S3Error::not_implemented(&what).with_extra("Header", *name));
    }
    Ok(())
}

fn not_implemented(name: &str) -> S3Error {
    S3Error::not_implemented(&format!("What the header {name} asks for")).with_extra("Header", name)
}

#[cfg(test)]
#[path = "unsupported_tests.rs"]
mod tests;
