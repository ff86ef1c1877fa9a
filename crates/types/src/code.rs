//! The shape of a stripe: how many data and parity shards it has.

use std::fmt;
use std::str::FromStr;

const SHARD_BYTES_MIN: u64 = 64 * 1024;

/// An erasure code *k+m*: any k of a stripe's k+m shards restore its blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code {
    data: usize,
    parity: usize,
}

/// Why numbers or a text are not a code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCode {
    /// The text is not two numbers around a plus sign.
    #[error("expected the numbers of data and parity shards, such as 4+2")]
    Syntax,
    /// k is zero.
    #[error("a code needs at least one data shard, such as 4+2")]
    NoData,
    /// m is zero.
    #[error("a code without parity shards survives no failure; add some, such as 4+2")]
    NoParity,
    /// k+m is too large.
    #[error("a code has at most {} shards in total, such as 12+4", Code::WIDTH_MAX)]
    TooWide,
}

impl Code {
    /// The most shards in a stripe (erasure 3).
    pub const WIDTH_MAX: usize = 16;
    /// Shorter blobs stay replicas: their shards' rows and requests would cost more than coding saves.
    pub const BLOB_BYTES_MIN: u64 = 256 * 1024;

    /// Checks the numbers of data and parity shards.
    pub const fn new(data: usize, parity: usize) -> Result<Code, InvalidCode> {
        match (data, parity) {
            (0, _) => Err(InvalidCode::NoData),
            (_, 0) => Err(InvalidCode::NoParity),
            _ if data.saturating_add(parity) > Code::WIDTH_MAX => Err(InvalidCode::TooWide),
            _ => Ok(Code { data, parity }),
        }
    }

    /// k, the number of data shards.
    pub const fn data(self) -> usize {
        self.data
    }

    /// m, the number of parity shards.
    pub const fn parity(self) -> usize {
        self.parity
    }

    /// k+m, the number of shards.
    pub const fn width(self) -> usize {
        self.data + self.parity
    }

    /// The code for a blob of so many bytes, or `None` if it stays replicas (erasure 3). The parity never changes, so
    /// the result fits wherever this code does.
    pub fn for_length(self, length: u64) -> Option<Code> {
        let full_shards = usize::try_from(length / SHARD_BYTES_MIN).unwrap_or(usize::MAX);
        (length >= Code::BLOB_BYTES_MIN).then_some(Code { data: self.data.min(full_shards), ..self })
    }
}

impl FromStr for Code {
    type Err = InvalidCode;

    fn from_str(text: &str) -> Result<Code, InvalidCode> {
        let number = |digits: &str| {
            if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
                return Err(InvalidCode::Syntax);
            }
            digits.parse().map_err(|_| InvalidCode::TooWide)
        };
        let (data, parity) = text.split_once('+').ok_or(InvalidCode::Syntax)?;
        Code::new(number(data)?, number(parity)?)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}+{}", self.data, self.parity))
    }
}
