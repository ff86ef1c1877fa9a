//! The settings of the web console.

use super::signatures::Switch;
use super::{SettingsError, SettingsSource, invalid};
use esker_client::text_file;
use esker_console::{PlainSignIn, PublicUrl, SingleSignOn};
use esker_gateway::SecretKey;

const SECRET_BYTES_MAX: u64 = 4096;

/// How the web console is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PageSettings {
    pub(crate) plain_sign_in: PlainSignIn,
    /// None: share links name the host that the browser used, with the S3 port.
    pub(crate) public_url: Option<PublicUrl>,
    pub(crate) single_sign_on: Option<SingleSignOn>,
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
        let single_sign_on = single_sign_on(given)?;
        Ok(match given.console_pages {
            Some(Switch::Off) => None,
            Some(Switch::On) | None => Some(PageSettings { plain_sign_in, public_url, single_sign_on }),
        })
    }
}

fn single_sign_on(given: &SettingsSource) -> Result<Option<SingleSignOn>, SettingsError> {
    let text = |value: &Option<String>| value.clone().filter(|text| !text.is_empty());
    let list = |values: &[String]| Vec::from_iter(values.iter().filter(|text| !text.is_empty()).cloned());
    let (client_id, roles, scopes) =
        (text(&given.sso_client_id), list(&given.sso_role), list(&given.sso_scope));
    let reads_user_info = given.sso_userinfo == Some(true);
    let Some(issuer) = text(&given.sso_issuer) else {
        let is_unused =
            client_id.is_none() && roles.is_empty() && scopes.is_empty() && given.sso_secret_file.is_none();
        return if is_unused && !reads_user_info {
            Ok(None)
        } else {
            Err(invalid("sso_issuer", "missing, but other sso settings are given"))
        };
    };
    if !issuer.starts_with("https://") {
        return Err(invalid("sso_issuer", "must begin with https://"));
    }
    let client_id = client_id.ok_or_else(|| invalid("sso_client_id", "missing, but sso_issuer is given"))?;
    if roles.is_empty() || roles.iter().any(|role| role.contains([':', '/', ' '])) {
        return Err(invalid(
            "sso_role",
            "sso_issuer needs the name of at least one role, such as staff, and no ARN",
        ));
    }
    let read = |file: &std::path::PathBuf| match text_file::read(file, SECRET_BYTES_MAX) {
        Ok(secret) if secret.trim().lines().count() == 1 => Ok(SecretKey::new(secret.trim())),
        Ok(_) => Err(invalid("sso_secret_file", "the file must hold one line with the secret")),
        Err(error) => Err(invalid("sso_secret_file", error)),
    };
    let client_secret = given.sso_secret_file.as_ref().map(read).transpose()?;
    Ok(Some(SingleSignOn { issuer, client_id, client_secret, roles, scopes, reads_user_info }))
}
