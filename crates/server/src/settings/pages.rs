//! The settings of the web console.

use super::signatures::Switch;
use super::{SettingsError, SettingsSource, invalid};
use esker_console::{PlainSignIn, PublicUrl};

/// How the web console is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PageSettings {
    pub(crate) plain_sign_in: PlainSignIn,
    /// None: share links name the host that the browser used, with the S3 port.
    pub(crate) public_url: Option<PublicUrl>,
}

impl PageSettings {
    /// `None`: the pages are turned off.
    pub(super) fn complete(given: &SettingsSource) -> Result<Option<PageSettings>, SettingsError> {
        let public_url =
            given.public_url.as_deref().filter(|url| !url.is_empty()).map(str::parse::<PublicUrl>);
        let public_url = public_url.transpose().map_err(|error| invalid("public_url", error))?;
        let plain_sign_in = match given.console_plain {
            Some(true) => PlainSignIn::Anywhere,
            _ => PlainSignIn::SameMachine,
        };
        Ok(match given.console_pages {
            Some(Switch::Off) => None,
            Some(Switch::On) | None => Some(PageSettings { plain_sign_in, public_url }),
        })
    }
}
