//! Views of a bucket's past (undo 1): `NAME--at-MOMENT` in place of its name, or the header `x-esker-at`.

use crate::error::{ErrorCode, S3Error};
use crate::request::headers::header_text;
use crate::request::operation::Operation;
use crate::times::{parse_amz_date, parse_iso8601};
use esker_types::{BucketName, Moment, Sequence, SnapshotName, Timestamp};
use http::{HeaderMap, HeaderValue, Method, header};

/// The header that makes any bucket's name one of a view, and that names the sequence in replies.
pub const AT: &str = "x-esker-at";
/// The header of replies about a moment before an import's end, whose value is `imported` (import 16).
pub const PAST: &str = "x-esker-past";
/// What separates a bucket's name from a moment. No bucket has it in its name.
pub const SEPARATOR: &str = "--at-";

/// Parses a moment: a UTC time in whole seconds, such as `20261120T120000Z` or `2026-11-20T12:00:00Z`, in either case, the
/// number of a change, or the name of a snapshot.
///
/// # Errors
/// `InvalidArgument`.
pub fn parse_moment(text: &str) -> Result<Moment, S3Error> {
    let invalid = |message: &'static str| Err(S3Error::invalid_argument(AT, text, message));
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return match text.parse() {
            Ok(number) => Ok(Moment::Sequence(Sequence(number))),
            Err(_) => invalid("The number of a change is too large"),
        };
    }
    if let Ok(name) = SnapshotName::parse(text) {
        return Ok(Moment::Snapshot(name));
    }
    let upper = text.to_ascii_uppercase();
    if upper.contains('.') {
        return invalid(
            "A moment is in whole seconds. To name the one before a certain change, use the change's number less one, or \
             `before:VERSION-ID` with the commands of esker.",
        );
    }
    let seconds = parse_amz_date(&upper).or_else(|| parse_iso8601(&upper).map(Timestamp::seconds));
    match seconds {
        Some(second) => Ok(Moment::Second(second)),
        None => invalid(
            "A moment is a time such as 20261120T120000Z, the number of a change, or the name of a snapshot",
        ),
    }
}

/// The bucket that a name stands for, and the moment if it is the name of a view.
///
/// # Errors
/// `InvalidBucketName`, `InvalidArgument`.
pub(crate) fn parse_name(text: &str) -> Result<(BucketName, Option<Moment>), S3Error> {
    let (name, moment) = match text.split_once(SEPARATOR) {
        Some((name, moment)) => (name, Some(moment)),
        None => (text, None),
    };
    let name = BucketName::parse(name).map_err(|rule| S3Error::from(rule).with_extra("BucketName", text))?;
    Ok((name, moment.map(parse_moment).transpose()?))
}

/// The moment that a request is about, given the one in its bucket's name. The header counts where the name has none.
pub(super) fn of_request(
    named: Option<Moment>,
    operation: &Operation,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Option<Moment>, S3Error> {
    if let (Operation::CreateBucket(create), Some(_)) = (operation, named) {
        // s3-rules 28: the name is kept for views.
        let message =
            format!("The specified bucket is not valid: a bucket's name must not contain {SEPARATOR:?}.");
        return Err(S3Error::message(ErrorCode::InvalidBucketName, message)
            .with_extra("BucketName", create.bucket.as_str()));
    }
    let moment = match (named, header_text(headers, AT)) {
        (Some(moment), _) => moment,
        (None, Some(text)) => parse_moment(text.trim())?,
        (None, None) => return Ok(None),
    };
    if operation.facts().bucket.is_none() {
        return Ok(None);
    }
    if matches!(
        operation,
        Operation::ListChanges(_) | Operation::FeedReaders(_) | Operation::ListenBucketNotification(_)
    ) {
        let message = "A view of the past has no change feed. Name the bucket itself.";
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    if matches!(*method, Method::GET | Method::HEAD) {
        return Ok(Some(moment));
    }
    Err(S3Error::message(ErrorCode::MethodNotAllowed, "The past of a bucket can only be read.")
        .with_extra("Method", method.as_str())
        .with_extra("ResourceType", "VIEW")
        .with_header(header::ALLOW, HeaderValue::from_static("GET, HEAD")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moment(text: &str) -> Result<Moment, ErrorCode> {
        parse_moment(text).map_err(|error| error.code)
    }

    // undo 1
    #[test]
    fn a_moment_is_a_whole_second_a_number_or_a_name() {
        let noon = Ok(Moment::Second(1_795_176_000));
        for text in
            ["20261120t120000z", "20261120T120000Z", "2026-11-20T12:00:00Z", "2026-11-20t13:00:00+01:00"]
        {
            assert_eq!(moment(text), noon, "{text}");
        }
        assert_eq!(moment("1234"), Ok(Moment::Sequence(Sequence(1234))));
        assert!(matches!(moment("release-3"), Ok(Moment::Snapshot(name)) if name.as_str() == "release-3"));
        for text in ["", "X", "2026-11-20", "20261320t120000z", "99999999999999999999999", "-1"] {
            assert_eq!(moment(text), Err(ErrorCode::InvalidArgument), "{text}");
        }
        let fraction = parse_moment("2026-11-20T12:00:00.5Z").expect_err("it has a fraction");
        assert!(fraction.message.contains("before:"), "{fraction}");
    }

    // undo 1
    #[test]
    fn the_name_of_a_view_has_a_buckets_name_and_a_moment() {
        let name = |text| parse_name(text).map(|(name, moment)| (name.to_string(), moment));
        assert_eq!(name("photos"), Ok(("photos".to_owned(), None)));
        assert_eq!(name("photos--at-7"), Ok(("photos".to_owned(), Some(Moment::Sequence(Sequence(7))))));
        assert_eq!(name("a--at-7").map_err(|error| error.code), Err(ErrorCode::InvalidBucketName));
        assert_eq!(name("photos--at-").map_err(|error| error.code), Err(ErrorCode::InvalidArgument));
        assert_eq!(name("photos--at-7--at-8").map_err(|error| error.code), Err(ErrorCode::InvalidArgument));
    }
}
