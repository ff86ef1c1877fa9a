//! What a token with a correct signature says of its bearer.

use super::invalid_token;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::inputs::{TAGS_MAX, check_name, check_tag, is_same_key};
use crate::rows::Tag;
use esker_access::Session;
use esker_types::Timestamp;
use serde_json::Value;
use std::time::Duration;

/// How far a provider's clock may be ahead of ours.
const SKEW_SECONDS: f64 = 60.0;

/// The claims that AWS has defined.
const TAGS: &str = "https://aws.amazon.com/tags";
const SOURCE_IDENTITY: &str = "https://aws.amazon.com/source_identity";
/// Followed by a tag's key, for providers that can't nest claims.
const FLAT_TAG: &str = "https://aws.amazon.com/tags/principal_tags/";

/// Condition keys whose values are not simply the claim of that name. Keys ignore case, so `SUB` must not add to `sub`.
const DERIVED: [&str; 4] = ["aud", "email", "oaud", "sub"];

/// Somebody for whom an identity provider vouches.
pub(crate) struct WebIdentity {
    pub(crate) subject: String,
    /// The registered client that the token was issued to.
    pub(crate) audience: String,
    /// What conditions can ask for. A list has an entry for each value.
    pub(crate) claims: Vec<(String, String)>,
    /// The claim `email` if the provider does not vouch for it: people can often enter any address that they like.
    pub(crate) unverified: Vec<(String, String)>,
    /// Whether the provider says that the address is unverified, rather than nothing.
    pub(crate) disowns_email: bool,
    /// Claims that the bearer has, but whose values the provider left out of the token.
    pub(crate) omitted: Vec<String>,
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

        let mut claims = vec![("aud".to_owned(), audience.clone()), ("sub".to_owned(), subject.clone())];
        claims.extend(entries("oaud", &token["aud"]));
        for (name, claim) in token.as_object().into_iter().flatten() {
            if !DERIVED.iter().any(|derived| *derived == name.to_lowercase()) {
                claims.extend(entries(name, claim));
            }
        }
        let mut unverified: Vec<_> = entries("email", &token["email"]).collect();
        if token["email_verified"] == true || token["email_verified"] == "true" {
            claims.append(&mut unverified);
        }
        let disowns_email = token["email_verified"] == false || token["email_verified"] == "false";
        let source_identity = match &token[SOURCE_IDENTITY] {
            Value::Null => None,
            Value::String(name) => Some(check_name("SourceIdentity", name, 64)?.to_owned()),
            _ => return Err(invalid_token(format!("The claim {SOURCE_IDENTITY} must be a text."))),
        };
        Ok(WebIdentity {
            subject,
            audience,
            claims,
            unverified,
            disowns_email,
            omitted: omitted(token)?,
            tags: tags(token)?,
            source_identity,
        })
    }

    /// The claims that the policies of its session can ask for.
    pub(crate) fn kept_claims(&self) -> impl Iterator<Item = &(String, String)> {
        self.claims.iter().filter(|(name, _)| Session::CLAIMS.contains(&name.as_str()))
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

/// The claims that a token only refers to (OpenID Connect Core 5.6.2), as Microsoft Entra ID does with long lists of groups.
fn omitted(token: &Value) -> Result<Vec<String>, ApiError> {
    let mut names: Vec<String> = match &token["_claim_names"] {
        Value::Null => Vec::new(),
        Value::Object(names) => names.keys().cloned().collect(),
        _ => return Err(invalid_token("The claim _claim_names must be a JSON object.")),
    };
    // Entra's implicit flow has only this marker.
    if token["hasgroups"] == true || token["hasgroups"] == "true" {
        names.push("groups".to_owned());
    }
    // Any policy could test these later, and would take them for absent.
    let is_kept = |name: &&String| {
        Session::CLAIMS.contains(&name.to_lowercase().as_str())
            || name.starts_with(TAGS)
            || *name == SOURCE_IDENTITY
    };
    match names.iter().find(is_kept) {
        Some(name) => Err(invalid_token(format!(
            "The token only refers to the claim {name:?}. Have the provider include its value."
        ))),
        None => Ok(names),
    }
}

/// The values of a claim that is a text, a number, a boolean, or a list of them.
fn texts(claim: &Value) -> impl Iterator<Item = String> {
    let values = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    values.iter().filter_map(|value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    })
}

fn entries(name: &str, claim: &Value) -> impl Iterator<Item = (String, String)> {
    texts(claim).map(move |value| (name.to_owned(), value))
}

/// The session tags, nested or flat. None is skipped, since a `Deny` may depend on it.
fn tags(token: &Value) -> Result<Vec<Tag>, ApiError> {
    let nested = &token[TAGS]["principal_tags"];
    if ![&token[TAGS], nested].iter().all(|claim| claim.is_object() || claim.is_null()) {
        return Err(invalid_token(format!("The claim {TAGS} and its principal_tags must be JSON objects.")));
    }
    let nested = nested.as_object().into_iter().flatten().map(|(key, values)| (key.as_str(), values));
    let all = token.as_object().into_iter().flatten();
    let flat = all.filter_map(|(name, values)| Some((name.strip_prefix(FLAT_TAG)?, values)));
    let mut tags: Vec<Tag> = Vec::new();
    for (key, values) in nested.chain(flat) {
        let fits = tags.len() < TAGS_MAX && !tags.iter().any(|(other, _)| is_same_key(other, key));
        let mut values = texts(values);
        let (Some(value), None, true) = (values.next(), values.next(), fits) else {
            return Err(invalid_token(format!(
                "A token may have {TAGS_MAX} different tags with one value each."
            )));
        };
        check_tag(key, &value)?;
        tags.push((key.to_owned(), value));
    }
    Ok(tags)
}
