//! One sign-in through an identity provider: the authorization code flow with PKCE (RFC 7636).
//!
//! The browser's cookie holds one secret, from which `state`, `nonce` and the code challenge are derived. So any gateway can finish
//! what another began, and only the browser that began a sign-in can finish it.

use crate::settings::SingleSignOn;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use esker_env::Random;
use esker_gateway::Redeemed;
use esker_s3::encoding::encode;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// A longer address is not returned to, since a cookie has room for 4 KiB.
const NEXT_BYTES_MAX: usize = 2048;
/// The limit of STS.
const NAME_CHARS_MAX: usize = 64;

pub(crate) struct Flow {
    pub(crate) verifier: String,
    /// The page to return to.
    pub(crate) next: String,
}

impl Flow {
    pub(crate) fn begin(next: &str, random: &dyn Random) -> Flow {
        let mut secret = [0; 32];
        random.fill(&mut secret);
        Flow {
            verifier: BASE64.encode(secret),
            next: if next.len() <= NEXT_BYTES_MAX { next } else { "" }.to_owned(),
        }
    }

    pub(crate) fn cookie(&self) -> String {
        format!("{}.{}", self.verifier, BASE64.encode(&self.next))
    }

    /// The sign-in of this cookie, if the provider's answer with this `state` belongs to it.
    pub(crate) fn resume(cookie: &str, state: &str) -> Option<Flow> {
        let (verifier, next) = cookie.split_once('.')?;
        let flow =
            Flow { verifier: verifier.to_owned(), next: String::from_utf8(BASE64.decode(next).ok()?).ok()? };
        (flow.derive("state") == state).then_some(flow)
    }

    /// Where the browser is sent.
    pub(crate) fn authorization_url(
        &self,
        endpoint: &str,
        settings: &SingleSignOn,
        redirect_uri: &str,
    ) -> String {
        let scopes =
            ["openid", "email", "profile"].into_iter().chain(settings.scopes.iter().map(String::as_str));
        let query = [
            ("response_type", "code"),
            ("client_id", &settings.client_id),
            ("redirect_uri", redirect_uri),
            ("scope", &Vec::from_iter(scopes).join(" ")),
            ("state", &self.derive("state")),
            ("nonce", &self.derive("nonce")),
            ("code_challenge", &self.derive("")),
            ("code_challenge_method", "S256"),
        ]
        .map(|(name, value)| format!("{name}={}", encode(value)));
        format!("{endpoint}{}{}", if endpoint.contains('?') { '&' } else { '?' }, query.join("&"))
    }

    /// What to call the token's bearer, if it was issued to this console for this sign-in. STS checks its signature and times.
    pub(crate) fn bearer(&self, redeemed: &Redeemed, settings: &SingleSignOn) -> Option<String> {
        let payload = BASE64.decode(redeemed.id_token.split('.').nth(1)?).ok()?;
        let claims: Value = serde_json::from_slice(&payload).ok()?;
        let audiences = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        // Google leaves out the protocol in some tokens.
        let issuer = claims["iss"].as_str()?.trim_start_matches("https://");
        let is_ours = settings.issuer.strip_prefix("https://") == Some(issuer)
            && audiences.iter().any(|audience| *audience == settings.client_id)
            && claims.get("azp").is_none_or(|party| *party == settings.client_id)
            && claims["nonce"] == self.derive("nonce");
        // STS refuses UserInfo about somebody else, and says so.
        let completed = redeemed.user_info.as_ref().and_then(|user_info| user_info.complete(&claims));
        is_ours.then(|| session_name(&completed.unwrap_or(claims)))
    }

    /// Without a label, this is the code challenge.
    fn derive(&self, label: &str) -> String {
        BASE64.encode(Sha256::digest(format!("{label}{}", self.verifier)))
    }
}

/// A verified address, which nobody else has. People can often choose their other names, so those get a digest of the subject:
/// versions and jobs go by this name, and nobody may pass for a colleague.
fn session_name(claims: &Value) -> String {
    let text = |claim: &str| claims[claim].as_str().filter(|text| !text.is_empty());
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_+=,.@-".contains(c);
    let address = text("email")
        .filter(|it| it.len() <= NAME_CHARS_MAX && it.contains('@') && it.chars().all(is_allowed));
    if let Some(address) = address.filter(|_| claims["email_verified"] == true) {
        return address.to_owned();
    }
    let name = ["preferred_username", "email", "sub"].into_iter().find_map(text).unwrap_or_default();
    let name: String =
        name.chars().take(NAME_CHARS_MAX - 9).map(|c| if is_allowed(c) { c } else { '-' }).collect();
    format!("{name}={:.8}", BASE64.encode(Sha256::digest(text("sub").unwrap_or_default())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::SeededRandom;
    use serde_json::json;

    #[test]
    fn an_answer_counts_only_for_its_own_sign_in_and_client() {
        let random = SeededRandom::new(1);
        let (own, other) = (Flow::begin("/ui/jobs", &random), Flow::begin("", &random));
        assert_eq!(Flow::resume(&own.cookie(), &own.derive("state")).unwrap().next, "/ui/jobs");
        assert!(Flow::resume(&own.cookie(), &other.derive("state")).is_none());

        let (issuer, client_id) = ("https://id.test".to_owned(), "esker".to_owned());
        let settings = SingleSignOn {
            issuer,
            client_id,
            client_secret: None,
            roles: vec![],
            scopes: vec![],
            reads_user_info: false,
        };
        let bearer = |name: &str, value: Value| {
            let mut claims = json!({ "iss": "https://id.test", "aud": ["x", "esker"], "sub": "7", "nonce": own.derive("nonce") });
            claims[name] = value;
            let id_token = format!("a.{}.b", BASE64.encode(claims.to_string()));
            own.bearer(&Redeemed { id_token, user_info: None }, &settings)
        };
        assert_eq!(bearer("azp", json!("esker")).as_deref(), Some("7=eQJpm-Qs"));
        assert_eq!(bearer("email", json!("zoë@a.test")).as_deref(), Some("zo-@a.test=eQJpm-Qs"));
        for (name, value) in
            [("iss", "https://b.test"), ("aud", "x"), ("azp", "x"), ("nonce", &other.derive("nonce"))]
        {
            assert_eq!(bearer(name, json!(value)), None, "{name}");
        }
    }
}
