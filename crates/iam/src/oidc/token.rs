//! A signed JSON Web Token (RFC 7515, 7519). Until it is verified, it tells nothing but where its key is.

use super::keys::Algorithm;
use super::{ProviderKeys, UserInfo, WebIdentity, decode, invalid_token};
use crate::error::{ApiError, ErrorCode, refuse};
use esker_types::Timestamp;
use serde::Deserialize;
use serde_json::Value;

/// As in AWS.
const TOKEN_BYTES_MAX: usize = 20_000;

/// A token that anybody may have written.
pub(crate) struct WebToken<'a> {
    header: Header,
    claims: Value,
    /// What the signature covers.
    message: &'a str,
    signature: Vec<u8>,
}

/// Members that bring a key or its address along (`jwk`, `jku`, `x5u`) are ignored on purpose.
#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

impl<'a> WebToken<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<WebToken<'a>, ApiError> {
        if text.len() > TOKEN_BYTES_MAX {
            let message = format!("WebIdentityToken has more than {TOKEN_BYTES_MAX} characters.");
            return refuse(ErrorCode::ValidationError, message);
        }
        // SDKs send a file as it is, with its line end.
        let token =
            WebToken::split(text.trim()).ok_or_else(|| invalid_token("The token is not a signed JWT."))?;
        if Algorithm::named(&token.header.alg).is_none() {
            return Err(invalid_token(
                "The token's algorithm must be RS256/384/512, PS256/384/512, ES256/384 or EdDSA.",
            ));
        }
        if token.header.crit.is_some() {
            return Err(invalid_token("The token depends on an extension (crit) that is not supported."));
        }
        Ok(token)
    }

    fn split(text: &'a str) -> Option<WebToken<'a>> {
        let (message, signature) = text.rsplit_once('.')?;
        let (header, claims) = message.split_once('.')?;
        Some(WebToken {
            header: serde_json::from_slice(&decode(header)?).ok()?,
            claims: serde_json::from_slice(&decode(claims)?).ok()?,
            message,
            signature: decode(signature)?,
        })
    }

    pub(crate) fn issuer(&self) -> &str {
        match self.claims["iss"].as_str().unwrap_or_default() {
            // Google documents both forms.
            "accounts.google.com" => "https://accounts.google.com",
            issuer => issuer,
        }
    }

    pub(crate) fn key_id(&self) -> Option<&str> {
        self.header.kid.as_deref()
    }

    /// Who the bearer is, if the issuer signed the token for one of these clients and it is valid now.
    pub(crate) fn verify(
        &self,
        keys: &ProviderKeys,
        user_info: Option<&UserInfo>,
        clients: &[String],
        now: Timestamp,
    ) -> Result<WebIdentity, ApiError> {
        if !keys.has(self.key_id()) {
            return Err(invalid_token("The provider does not publish the token's key (kid)."));
        }
        if !keys.verify(self.key_id(), &self.header.alg, self.message.as_bytes(), &self.signature) {
            return Err(invalid_token("The token's signature is wrong."));
        }
        let Some(user_info) = user_info else { return WebIdentity::read(&self.claims, clients, now) };
        let claims = user_info.complete(&self.claims);
        let claims =
            claims.ok_or_else(|| invalid_token("The provider's UserInfo is about another subject (sub)."))?;
        WebIdentity::read(&claims, clients, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    // access 56
    #[test]
    fn only_google_may_leave_out_the_scheme() {
        for (claimed, issuer) in
            [("accounts.google.com", "https://accounts.google.com"), ("id.test", "id.test")]
        {
            let claims = format!(r#"{{"iss":"{claimed}"}}"#);
            let parts = [r#"{"alg":"RS256"}"#, &claims, "signature"];
            let text = parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
            assert_eq!(WebToken::parse(&text).expect("a token").issuer(), issuer);
        }
    }
}
