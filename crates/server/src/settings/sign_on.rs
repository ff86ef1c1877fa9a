//! Warnings about slips in the settings of sign-on. They stop no server, since earlier releases started with them.

use super::SettingsSource;

pub(super) fn remarks(given: &SettingsSource) -> Vec<String> {
    let mut slips = vec![
        ("oidc_issuer", given.oidc_issuer.as_deref().and_then(issuer_slip)),
        ("sso_issuer", given.sso_issuer.as_deref().and_then(issuer_slip)),
        ("sso_client_id", given.sso_client_id.as_deref().and_then(name_slip)),
    ];
    slips.extend(given.sso_role.iter().map(|role| ("sso_role", name_slip(role))));
    // Spaces only separate scopes.
    slips.extend(given.sso_scope.iter().map(|scope| ("sso_scope", name_slip(scope.trim_matches(' ')))));
    slips
        .into_iter()
        .filter_map(|(setting, slip)| Some(format!("sign-on may fail, since {setting} {}", slip?)))
        .collect()
}

/// Why no token can have this URL as its issuer.
fn issuer_slip(url: &str) -> Option<String> {
    const REMEDY: &str = "give the URL exactly as tokens have it in iss";
    if let Some(odd) = url.chars().find(|c| !c.is_ascii_graphic() || "?#\"".contains(*c)) {
        return Some(format!("{url:?} contains {odd:?}; {REMEDY}"));
    }
    if url == "https://" || url.starts_with("https:///") {
        return Some(format!("{url:?} has no host; {REMEDY}"));
    }
    let issuer = url.trim_end_matches('/').strip_suffix("/.well-known/openid-configuration")?;
    Some(format!("names the discovery document; give the issuer that it states, such as {issuer}"))
}

/// What pasting and files of variables leave around a name.
fn name_slip(name: &str) -> Option<String> {
    let is_stray = |c: char| c.is_whitespace() || "\"'\u{200b}\u{feff}".contains(c);
    (name.trim_matches(is_stray) != name)
        .then(|| format!("{name:?} begins or ends with white space or a quote; remove it"))
}

#[cfg(test)]
mod tests {
    use crate::settings::{Settings, SettingsSource};

    const URL: &str = "https://id.test/realm/";

    fn load(issuer: &str, client: &str, role: &str, scope: &str) -> Result<String, String> {
        let given = SettingsSource {
            oidc_issuer: Some(issuer.into()),
            oidc_ca_file: Some(concat!(env!("CARGO_MANIFEST_DIR"), "/../tls/testdata/authority.pem").into()),
            sso_issuer: Some(issuer.into()),
            sso_client_id: Some(client.into()),
            sso_role: vec![role.into()],
            sso_scope: vec![scope.into()],
            ..SettingsSource::default()
        };
        Settings::load(given, None)
            .map(|settings| settings.remarks.join("\n"))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn slips_are_named_and_stop_no_server() {
        let discovery = "https://id.test/.well-known/openid-configuration";
        for (issuer, client, role, scope, expected) in [
            ("https://id.test ", "esker", "staff", "", "contains ' '"),
            ("https://id.test?p=1", "esker", "staff", "", "contains '?'"),
            ("https://", "esker", "staff", "", "sso_issuer \"https://\" has no host"),
            (discovery, "esker", "staff", "", "oidc_issuer names the discovery document"),
            (URL, "esker ", "staff", "", "sso_client_id \"esker \""),
            (URL, "'esker'", "staff", "", "sso_client_id"),
            (URL, "esker", "staff\r", "", "sso_role"),
            (URL, "esker", "staff", "groups\u{a0}", "sso_scope"),
        ] {
            let remarks = load(issuer, client, role, scope).unwrap();
            assert!(remarks.contains(expected), "{expected}: {remarks}");
        }
        assert!(!load(URL, "my console", "staff", " groups roles").unwrap().contains("sign-on"));
    }

    #[test]
    fn what_no_release_started_with_is_refused() {
        assert!(load(" https://id.test", "esker", "staff", "").unwrap_err().starts_with("sso_issuer"));
        assert!(load(URL, "esker", "staff ", "").unwrap_err().starts_with("sso_role"));
    }
}
