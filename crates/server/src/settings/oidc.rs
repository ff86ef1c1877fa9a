//! The OpenID Connect provider that needs a CA or a token.

use super::{SettingsError, invalid};
use esker_client::text_file;
use esker_env::OsDisk;
use esker_gateway::PrivateIssuer;
use esker_tls::ClientTls;
use std::path::PathBuf;

const TOKEN_BYTES_MAX: u64 = 64 << 10;

/// Reads the files once, so that a mistake shows at the start and not at the first sign-in.
pub(super) fn private_issuer(
    url: Option<String>,
    ca_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
) -> Result<Option<PrivateIssuer>, SettingsError> {
    let url = match (url, ca_file.is_some() || token_file.is_some()) {
        (None, false) => return Ok(None),
        (None, true) => {
            return Err(invalid("oidc_issuer", "missing, but oidc_ca_file or oidc_token_file is given"));
        }
        (Some(_), false) => return Err(invalid("oidc_issuer", "needs oidc_ca_file or oidc_token_file")),
        (Some(url), true) if url.starts_with("https://") => url,
        (Some(_), true) => return Err(invalid("oidc_issuer", "must begin with https://")),
    };
    if let Some(file) = &ca_file {
        ClientTls::trusting(Some(file), &OsDisk).map_err(|error| invalid("oidc_ca_file", error))?;
    }
    if let Some(file) = &token_file {
        let text =
            text_file::read(file, TOKEN_BYTES_MAX).map_err(|error| invalid("oidc_token_file", error))?;
        if text.trim().is_empty() || !text.trim().bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(invalid("oidc_token_file", "the file must hold one token and nothing else"));
        }
    }
    Ok(Some(PrivateIssuer { url, ca_file, token_file }))
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 65
    #[test]
    fn an_issuer_needs_https_and_usable_files() {
        let ca = concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/testdata/authority.pem");
        let url = Some("https://id.test");
        for (url, ca_file, token_file, expected) in [
            (url, Some(ca), None, "accepted"),
            (None, Some(ca), None, "oidc_issuer: missing"),
            (url, None, None, "oidc_issuer: needs"),
            (Some("http://id.test"), Some(ca), None, "oidc_issuer: must begin"),
            (url, Some("missing.pem"), None, "oidc_ca_file"),
            (url, None, Some("missing"), "oidc_token_file"),
            (url, None, Some(ca), "one token"),
        ] {
            let issuer =
                private_issuer(url.map(Into::into), ca_file.map(Into::into), token_file.map(Into::into));
            let outcome = issuer.map_or_else(|error| error.to_string(), |_| "accepted".to_owned());
            assert!(outcome.contains(expected), "{outcome}");
        }
    }
}
