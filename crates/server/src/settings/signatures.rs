//! The settings about what requests are believed.

use super::{SettingsError, invalid};
use clap::ValueEnum;
use esker_gateway::{Acls, IpRange, SignatureV2};
use serde::Deserialize;
use serde::de::{Deserializer, Error as _};

/// Something that is done or not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Switch {
    /// It is done.
    #[default]
    // In YAML, `on` is another word for `true`.
    #[value(alias = "true")]
    On,
    /// It is not.
    #[value(alias = "false")]
    Off,
}

impl<'de> Deserialize<'de> for Switch {
    fn deserialize<D: Deserializer<'de>>(given: D) -> Result<Switch, D::Error> {
        let switch = match toml::Value::deserialize(given)? {
            toml::Value::Boolean(is_on) => Some(if is_on { Switch::On } else { Switch::Off }),
            toml::Value::String(text) => Switch::from_str(&text, true).ok(),
            _ => None,
        };
        switch.ok_or_else(|| D::Error::custom("expected \"on\", \"off\", true or false"))
    }
}

pub(super) fn signature_v2(given: Option<Switch>) -> SignatureV2 {
    match given.unwrap_or_default() {
        Switch::On => SignatureV2::Accepted,
        Switch::Off => SignatureV2::Refused,
    }
}

/// What becomes of access control lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AclSetting {
    /// Those that would let others in are refused.
    Refuse,
    /// Canned ones are accepted without effect.
    Ignore,
    /// They count in new buckets.
    S3,
}

pub(super) fn acls(given: Option<AclSetting>) -> Acls {
    match given {
        Some(AclSetting::Refuse) | None => Acls::Refused,
        Some(AclSetting::Ignore) => Acls::Ignored,
        Some(AclSetting::S3) => Acls::Counted,
    }
}

pub(super) fn trusted_proxies(given: &[String]) -> Result<Vec<IpRange>, SettingsError> {
    let range = |text: &String| {
        text.parse().map_err(|error| invalid("trusted_proxies", format_args!("{text:?} is {error}")))
    };
    given.iter().map(range).collect()
}
