//! Object Lock in the headers of requests.

use crate::error::{ErrorCode, S3Error};
use crate::request::headers::{header_single, header_text};
use crate::times::parse_iso8601;
use esker_types::{BucketLock, LegalHold, Retention, RetentionMode, VersionLock};
use http::HeaderMap;

const MODE: &str = "x-amz-object-lock-mode";
const UNTIL: &str = "x-amz-object-lock-retain-until-date";
const LEGAL_HOLD: &str = "x-amz-object-lock-legal-hold";

/// What a request says about going past retention in mode GOVERNANCE (`x-amz-bypass-governance-retention`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GovernanceBypass {
    /// That it does not.
    No,
    /// That it does, which needs a permission of its own.
    Yes,
}

impl GovernanceBypass {
    pub(super) fn parse(headers: &HeaderMap) -> GovernanceBypass {
        match flag(headers, "x-amz-bypass-governance-retention") {
            Ok(true) => GovernanceBypass::Yes,
            // Unlike a lock that is ignored, a bypass that is ignored leaves everything protected.
            Ok(false) | Err(_) => GovernanceBypass::No,
        }
    }
}

/// The mode of this name.
pub(crate) fn retention_mode(text: &str) -> Option<RetentionMode> {
    match text {
        "GOVERNANCE" => Some(RetentionMode::Governance),
        "COMPLIANCE" => Some(RetentionMode::Compliance),
        _ => None,
    }
}

/// The legal hold of this name.
pub(crate) fn legal_hold(text: &str) -> Option<LegalHold> {
    match text {
        "ON" => Some(LegalHold::On),
        "OFF" => Some(LegalHold::Off),
        _ => None,
    }
}

/// What keeps a new version from being removed (lock-lifecycle 6). That its date is to come is the caller's to check.
pub(super) fn version_lock(headers: &HeaderMap) -> Result<VersionLock, S3Error> {
    // Whatever is there counts: a header that was ignored would leave the version unprotected.
    let given = |name| header_text(headers, name).map(|text| text.trim().to_owned());
    let retention = match (given(MODE), given(UNTIL)) {
        (None, None) => None,
        (Some(mode), Some(until)) => Some(Retention {
            mode: retention_mode(&mode)
                .ok_or_else(|| S3Error::invalid_argument(MODE, mode, "Unknown wormMode directive."))?,
            until: parse_iso8601(&until).ok_or_else(|| {
                S3Error::invalid_argument(
                    UNTIL,
                    until,
                    "The retain until date must be provided in ISO 8601 format",
                )
            })?,
        }),
        _ => {
            let message = format!("{UNTIL} and {MODE} must both be supplied");
            return Err(S3Error::message(ErrorCode::InvalidArgument, message));
        }
    };
    let hold = given(LEGAL_HOLD).map(|text| {
        legal_hold(&text).ok_or_else(|| {
            S3Error::invalid_argument(LEGAL_HOLD, text, "Legal Hold must be either of 'ON' or 'OFF'")
        })
    });
    Ok(VersionLock { retention, legal_hold: hold.transpose()? })
}

/// The lock of a new bucket.
pub(super) fn bucket_lock(headers: &HeaderMap) -> Result<Option<BucketLock>, S3Error> {
    Ok(flag(headers, "x-amz-bucket-object-lock-enabled")?.then(BucketLock::default))
}

/// A header whose values are all `true` or all `false`, in any case. An absent or empty one is false.
fn flag(headers: &HeaderMap, name: &'static str) -> Result<bool, S3Error> {
    let text = header_single(headers, name).unwrap_or_default();
    let says = |word: &str| text.split(',').all(|value| value.trim_ascii().eq_ignore_ascii_case(word));
    if says("true") {
        Ok(true)
    } else if text.is_empty() || says("false") {
        Ok(false)
    } else {
        Err(S3Error::invalid_argument(name, text, format!("{name} must be either true or false")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::operation::Operation;
    use crate::request::parse::tests::{code, parse};

    // lock-lifecycle 9
    #[test]
    fn a_bypass_counts_only_if_every_value_asks_for_it() {
        let bypass = |values: [&'static str; 2]| {
            let name = http::HeaderName::from_static("x-amz-bypass-governance-retention");
            let pairs = values.map(|value| (name.clone(), http::HeaderValue::from_static(value)));
            GovernanceBypass::parse(&HeaderMap::from_iter(pairs))
        };
        assert_eq!(bypass(["true", "True"]), GovernanceBypass::Yes);
        assert_eq!(bypass(["true", "false"]), GovernanceBypass::No);
    }

    // lock-lifecycle 6
    #[test]
    fn a_retention_has_a_mode_and_a_date() {
        let (mode, until) = ((MODE, "COMPLIANCE"), (UNTIL, "2030-01-02T03:04:05.678Z"));
        let Ok(Operation::PutObject(put)) = parse("PUT", "/bucket/k", &[mode, until, (LEGAL_HOLD, "OFF")])
        else {
            panic!("a put")
        };
        let retention = put.lock.retention.expect("given");
        assert_eq!(
            (retention.mode, retention.until.millis()),
            (RetentionMode::Compliance, 1_893_553_445_678)
        );
        assert_eq!(put.lock.legal_hold, Some(LegalHold::Off));
        for pairs in [
            &[mode][..],
            &[until],
            &[(MODE, "compliance"), until],
            &[mode, (UNTIL, "tomorrow")],
            &[(LEGAL_HOLD, "on")],
            &[(LEGAL_HOLD, "OFF"), (LEGAL_HOLD, "ON")],
        ] {
            for (method, target) in [("PUT", "/bucket/k"), ("POST", "/bucket/k?uploads")] {
                assert_eq!(code(method, target, pairs), ErrorCode::InvalidArgument, "{pairs:?}");
            }
        }
        // lock-lifecycle 16
        let event = [("x-amz-object-lock-event-hold", "ON")];
        assert_eq!(code("PUT", "/bucket/k", &event), ErrorCode::NotImplemented);
    }
}
