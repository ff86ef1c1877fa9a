//! Claims that a provider serves apart from its ID token (OpenID Connect Core, section 5.3).

use serde_json::{Map, Value};
use std::sync::Arc;

/// Claims about the token and the sign-in, which only the token can state.
const OF_TOKEN: [&str; 10] = ["acr", "amr", "aud", "auth_time", "azp", "exp", "iat", "iss", "nbf", "nonce"];

/// A reply of a provider's UserInfo endpoint. It has no signature, so it must come from the provider and never from a caller.
#[derive(Clone, Debug)]
pub struct UserInfo(Arc<Map<String, Value>>);

impl UserInfo {
    /// `None` unless the document is a JSON object with a subject.
    pub fn parse(document: &[u8]) -> Option<UserInfo> {
        let claims: Map<String, Value> = serde_json::from_slice(document).ok()?;
        claims.get("sub")?.is_string().then(|| UserInfo(Arc::new(claims)))
    }

    /// A token's claims with those that it lacks; `None` if it is about somebody else.
    pub fn complete(&self, token: &Value) -> Option<Value> {
        let mut claims = token.as_object().filter(|own| own.get("sub") == self.0.get("sub"))?.clone();
        claims.retain(|_, value| !value.is_null());
        // `email_verified` vouches only for the address that came with it.
        if !claims.contains_key("email") {
            claims.remove("email_verified");
        }
        let has_other_email = claims.get("email").is_some_and(|own| Some(own) != self.0.get("email"));
        // Condition keys ignore case.
        let mut settled: Vec<String> = claims.keys().map(|name| name.to_lowercase()).collect();
        settled.extend(
            OF_TOKEN.into_iter().chain(has_other_email.then_some("email_verified")).map(str::to_owned),
        );
        let added = self.0.iter().filter(|(name, _)| !settled.contains(&name.to_lowercase()));
        claims.extend(added.map(|(name, value)| (name.clone(), value.clone())));
        // What either only refers to stays unknown.
        if let (Some(Value::Object(own)), Some(Value::Object(more))) =
            (claims.get_mut("_claim_names"), self.0.get("_claim_names"))
        {
            own.extend(more.clone());
        }
        Some(Value::Object(claims))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    // access 55
    #[test]
    fn user_info_only_fills_gaps_and_verifies_only_its_own_address() {
        let of_anna = |mut claims: Value| {
            claims["sub"] = json!("anna");
            claims
        };
        let verified = || json!({ "email": "a", "email_verified": true });
        let referring = |names: Value| json!({ "_claim_names": names });
        for (token, served, expected) in [
            (json!({}), json!({ "groups": ["a"], "exp": 9, "AMR": "mfa" }), json!({ "groups": ["a"] })),
            (json!({ "groups": [] }), json!({ "groups": ["a"], "Groups": "b" }), json!({ "groups": [] })),
            (json!({ "email": null }), verified(), verified()),
            (json!({ "email": "a" }), verified(), verified()),
            (json!({ "email": "b" }), verified(), json!({ "email": "b" })),
            (json!({ "email_verified": true }), json!({ "email": "a" }), json!({ "email": "a" })),
            (
                referring(json!({ "a": 1 })),
                referring(json!({ "b": 1 })),
                referring(json!({ "a": 1, "b": 1 })),
            ),
        ] {
            let info = UserInfo::parse(of_anna(served).to_string().as_bytes()).unwrap();
            assert_eq!(info.complete(&of_anna(token)), Some(of_anna(expected)));
            assert_eq!(info.complete(&json!({ "sub": "bob" })), None);
        }
    }
}
