//! What a token with a correct signature says of its bearer.

use super::invalid_token;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::inputs::{TAGS_MAX, check_name, check_tag, is_same_key};
use crate::rows::Tag;
use esker_types::Timestamp;
use serde_json::Value;
use std::time::Duration;

/// How far a provider's clock may be ahead of ours.
const SKEW_SECONDS: f64 = 60.0;

/// The claims that AWS has defined.
const TAGS: &str = "https://aws.amazon.com/tags";
const SOURCE_IDENTITY: &str = "https://aws.amazon.com/source_identity";

/// Somebody for whom an identity provider vouches.
pub(crate) struct WebIdentity {
    pub(crate) subject: String,
    /// The registered client that the token was issued to.
    pub(crate) audience: String,
    /// What conditions can ask for. A list has an entry for each value.
    pub(crate) claims: Vec<(&'static str, String)>,
    pub(crate) tags: Vec<Tag>,
    pub(crate) source_identity: Option<String>,
}

impl WebIdentity {
    pub(super) fn read(token: &Value, clients: &[String], now: Timestamp) -> Result<WebIdentity, ApiError> {
        check_times(token, now)?;
        let audience = texts(token.get("azp").unwrap_or(&token["aud"]))
            .find(|audience| clients.contains(audience))
            .ok_or_else(|| {
                invalid_token("The token's audience (azp, or else aud) is not a client of the provider.")
            })?;
        let subject = token["sub"].as_str().filter(|subject| !subject.is_empty());
        let subject = subject.ok_or_else(|| invalid_token("The token has no subject (sub)."))?.to_owned();

        let mut claims = vec![("aud", audience.clone()), ("sub", subject.clone())];
        // People can often enter any address that they like.
        let is_unverified = token["email_verified"] == false || token["email_verified"] == "false";
        for name in
            ["amr", "groups", "preferred_username"].into_iter().chain((!is_unverified).then_some("email"))
        {
            claims.extend(texts(&token[name]).map(|value| (name, value)));
        }
        let source_identity =
            token[SOURCE_IDENTITY].as_str().map(|name| check_name("SourceIdentity", name, 64));
        let source_identity = source_identity.transpose()?.map(str::to_owned);
        Ok(WebIdentity { subject, audience, claims, tags: tags(token)?, source_identity })
    }
}

fn check_times(token: &Value, now: Timestamp) -> Result<(), ApiError> {
    let now = Duration::from_millis(now.millis()).as_secs_f64();
    let expires =
        token["exp"].as_f64().ok_or_else(|| invalid_token("The token's expiry (exp) must be a number."))?;
    if expires <= now {
        return refuse(ErrorCode::ExpiredTokenException, "The token has expired.");
    }
    if token.get("nbf").is_some_and(|start| start.as_f64().is_none_or(|start| start > now + SKEW_SECONDS)) {
        return Err(invalid_token("The token is not valid yet (nbf)."));
    }
    Ok(())
}

/// The texts of a claim that is one, or a list of them.
fn texts(claim: &Value) -> impl Iterator<Item = String> {
    let values = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    values.iter().filter_map(Value::as_str).map(str::to_owned)
}

fn tags(token: &Value) -> Result<Vec<Tag>, ApiError> {
    let mut tags: Vec<Tag> = Vec::new();
    for (key, values) in token[TAGS]["principal_tags"].as_object().into_iter().flatten() {
        let fits = tags.len() < TAGS_MAX && !tags.iter().any(|(other, _)| is_same_key(other, key));
        let mut values = texts(values);
        let (Some(value), None, true) = (values.next(), values.next(), fits) else {
            return Err(invalid_token(format!(
                "A token may have {TAGS_MAX} different tags with one value each."
            )));
        };
        check_tag(key, &value)?;
        tags.push((key.clone(), value));
    }
    Ok(tags)
}
