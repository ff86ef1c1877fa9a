//! The operator's confirmation of the clock.

use super::{SettingsError, invalid};
use esker_s3::times::parse_iso8601;
use esker_types::Timestamp;

/// A time rather than a switch, so that a setting that is left behind confirms no later jump.
pub(super) fn confirmed_time(given: Option<&str>) -> Result<Option<Timestamp>, SettingsError> {
    let parse = |text: &str| {
        parse_iso8601(text).ok_or_else(|| {
            invalid(
                "confirm_time",
                format_args!("{text:?} is not a time: give the current one, as in 2027-01-31T09:30:00Z"),
            )
        })
    };
    given.map(parse).transpose()
}
