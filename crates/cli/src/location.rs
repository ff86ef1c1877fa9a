//! How every command names a bucket or a part of it: `[s3://]BUCKET[/PREFIX]`.

use crate::Error;
use clap::Args;
use std::fmt;
use std::str::FromStr;

/// The name of such an argument in the help.
pub(crate) const LOCATION: &str = "BUCKET[/PREFIX]";

/// A bucket, and a key or a prefix in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) bucket: String,
    /// Empty for the whole bucket.
    pub(crate) prefix: String,
}

impl FromStr for Location {
    type Err = String;

    fn from_str(text: &str) -> Result<Location, String> {
        let path = text.strip_prefix("s3://").unwrap_or(text);
        match path.split_once('/').unwrap_or((path, "")) {
            ("", _) => Err(format!("the bucket's name is missing; write [s3://]{LOCATION}")),
            (bucket, prefix) => Ok(Location { bucket: bucket.to_owned(), prefix: prefix.to_owned() }),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.prefix.is_empty() { "" } else { "/" };
        write!(f, "{}{slash}{}", self.bucket, self.prefix)
    }
}

/// Parses a location where `BUCKET/$DIR` with an empty variable must not come to mean the whole bucket.
pub(crate) fn explicit(text: &str) -> Result<Location, String> {
    let location: Location = text.parse()?;
    match location.prefix.is_empty() && text.ends_with('/') {
        true => {
            Err("the prefix after the slash is empty; for the whole bucket, leave the slash out".to_owned())
        }
        false => Ok(location),
    }
}

/// Parses the argument of a command that acts on a whole bucket. Ignoring a prefix would widen what the user asked for.
pub(crate) fn whole_bucket(text: &str) -> Result<String, String> {
    match text.parse()? {
        Location { bucket, prefix } if prefix.is_empty() => Ok(bucket),
        _ => Err("this command acts on a whole bucket, and takes no prefix".to_owned()),
    }
}

/// A location, for the commands that were released with `--prefix`.
#[derive(Args)]
pub(crate) struct LocationArgs {
    /// The bucket, or the keys in it that begin with a prefix
    #[arg(value_name = LOCATION, value_parser = explicit)]
    location: Location,
    /// Another way to give the prefix
    #[arg(long, value_name = "PREFIX")]
    prefix: Option<String>,
}

impl LocationArgs {
    pub(crate) fn resolve(self) -> Result<Location, Error> {
        match self.prefix {
            None => Ok(self.location),
            Some(prefix) if self.location.prefix.is_empty() => Ok(Location { prefix, ..self.location }),
            Some(_) => Err(Error::Usage(
                "the prefix is given twice; write BUCKET/PREFIX, without --prefix".to_owned(),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scheme_is_optional_and_the_prefix_is_taken_literally() {
        for (text, prefix) in [
            ("photos", ""),
            ("s3://photos/", ""),
            ("photos/2026/a b", "2026/a b"),
            ("s3://photos/2026/", "2026/"),
            ("photos//s3://x", "/s3://x"),
        ] {
            assert_eq!(text.parse(), Ok(Location { bucket: "photos".to_owned(), prefix: prefix.to_owned() }));
            assert_eq!(whole_bucket(text).is_ok(), prefix.is_empty(), "{text}");
        }
        for text in ["", "s3://", "/photos", "s3:///photos"] {
            assert!(text.parse::<Location>().is_err(), "{text}");
        }
    }
}
