//! The operator's settings for erasure coding.

use crate::{Code, InvalidCode, Timestamp};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Whether blobs are coded, and with which code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ErasureMode {
    /// No further blob is coded. Existing stripes stay (erasure 15).
    #[default]
    Off,
    /// The code depends on the active nodes (erasure 2).
    Auto,
    /// The operator chose this code.
    Code(Code),
}

/// Why a text is not an [`ErasureMode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidErasureMode {
    /// It is neither a keyword nor shaped like a code.
    #[error("expected off, auto, or a code such as 4+2")]
    Syntax,
    /// Its numbers are out of range.
    #[error(transparent)]
    Code(InvalidCode),
}

impl FromStr for ErasureMode {
    type Err = InvalidErasureMode;

    fn from_str(text: &str) -> Result<ErasureMode, InvalidErasureMode> {
        match text {
            "off" => Ok(ErasureMode::Off),
            "auto" => Ok(ErasureMode::Auto),
            code => code.parse().map(ErasureMode::Code).map_err(|error| match error {
                InvalidCode::Syntax => InvalidErasureMode::Syntax,
                error => InvalidErasureMode::Code(error),
            }),
        }
    }
}

impl fmt::Display for ErasureMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ErasureMode::Off => f.pad("off"),
            ErasureMode::Auto => f.pad("auto"),
            ErasureMode::Code(code) => code.fmt(f),
        }
    }
}

/// How a cluster codes its blobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasureSettings {
    /// Whether it does, and with which code.
    pub mode: ErasureMode,
    /// The age at which replicas are coded in the background (erasure 19).
    pub after: Duration,
    /// The rate limit of background coding.
    pub bytes_per_second: u64,
    /// Stops background coding, the deletion of replicas, balancing and recoding, but never repairs or drains.
    pub paused: bool,
    /// The last `erasure run`. Older data is due for coding and recoding at once, without the rate limit.
    pub run_at: Timestamp,
}

// A cluster that has never changed a setting stores none, and `apply` starts from these, so they are part of the format.
impl Default for ErasureSettings {
    fn default() -> ErasureSettings {
        ErasureSettings {
            mode: ErasureMode::Off,
            after: Duration::from_secs(600),
            bytes_per_second: 100 << 20,
            paused: false,
            run_at: Timestamp(0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_parse_as_they_are_shown() {
        for text in ["off", "auto", "4+2"] {
            assert_eq!(text.parse::<ErasureMode>().map(|mode| mode.to_string()), Ok(text.to_owned()));
        }
        assert_eq!("on".parse::<ErasureMode>(), Err(InvalidErasureMode::Syntax));
        assert_eq!("4+0".parse::<ErasureMode>(), Err(InvalidErasureMode::Code(InvalidCode::NoParity)));
    }
}
