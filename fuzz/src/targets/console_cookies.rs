//! The cookies of the web console: a `Cookie` header, a line break, and the claims of an identity provider's token.

use crate::identities::{CLIENT, ISSUER, NOW_SECONDS};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use esker_access::{AccountId, Principal};
use esker_console::{CookieInput, SingleSignOn};
use esker_gateway::{KeyHolder, SecretKey};
use esker_iam::{Caller, IdentityKey};
use esker_types::{ClusterId, Timestamp};
use http::{HeaderMap, HeaderValue, header};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::sync::{Arc, LazyLock};

/// The secret of the sign-in that is under way.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";

/// The only session that was issued: its id, its start and its last use, sealed for the key pair.
static SESSION: LazyLock<String> = LazyLock::new(|| {
    let text = [&[9; 16][..], &NOW_SECONDS.to_be_bytes(), &NOW_SECONDS.to_be_bytes()].concat();
    let sealed = holder().identity_key.seal_cookie("id/secret", [1; 16], &text).expect("a short text");
    format!("{}.{}", BASE64.encode("id"), BASE64.encode(sealed))
});

/// A session under its name and its former name, and sign-ins with and without a verified address.
pub fn seeds() -> Vec<Vec<u8>> {
    let (cluster, session) = (AccountId::first_of(cluster()), &*SESSION);
    let sign_in = |is_verified: bool| {
        let claims = json!({
            "iss": ISSUER, "aud": ["other", CLIENT], "azp": CLIENT, "nonce": derived("nonce"), "sub": "7",
            "email": "zoe@a.test", "email_verified": is_verified, "preferred_username": "Zoë B",
        });
        format!("esker-sign-in-{cluster}={VERIFIER}.{}\n{claims}", BASE64.encode("/ui/jobs"))
    };
    [
        format!("theme=dark; esker-session-{cluster}={session}; a=b\n"),
        format!("esker-session={session}.token\n"),
        sign_in(true),
        sign_in(false),
    ]
    .map(String::into_bytes)
    .to_vec()
}

/// Reads `data` as a session, and as the end of a sign-in.
pub fn run(data: &[u8]) {
    is_admitted(data);
}

fn is_admitted(data: &[u8]) -> bool {
    let (line, claims) = data.split_at(data.iter().position(|byte| *byte == b'\n').unwrap_or(data.len()));
    let Ok(value) = HeaderValue::from_bytes(line) else { return false };
    let (headers, line) = (HeaderMap::from_iter([(header::COOKIE, value)]), String::from_utf8_lossy(line));
    let input = CookieInput(cluster(), &headers);

    let session = input.session(holder(), Timestamp::from_millis(NOW_SECONDS * 1000));
    if let Some(access_key) = &session {
        assert!(access_key == "id" && line.contains(&*SESSION), "only the issued cookie opens: {line}");
    }

    let (issuer, client_id) = (ISSUER.to_owned(), CLIENT.to_owned());
    let settings = SingleSignOn {
        issuer,
        client_id,
        client_secret: None,
        roles: vec![],
        scopes: vec![],
        reads_user_info: false,
    };
    let token = format!("head.{}.signature", BASE64.encode(claims));
    let Some((name, next)) = input.sign_in(&derived("state"), &token, &settings) else {
        return session.is_some();
    };
    let claims: Value = serde_json::from_slice(claims).expect("it was read");
    assert!(line.contains(VERIFIER) && claims["nonce"] == derived("nonce"), "it belongs to another sign-in");
    assert!(next.starts_with("/ui/"), "signing in leads to no other site: {next:?}");
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
    assert!(name.len() <= 64 && name.bytes().all(is_allowed), "STS would refuse {name:?}");
    assert!(name != "zoe@a.test" || claims["email_verified"] == true, "nobody passes for a colleague");
    true
}

fn cluster() -> ClusterId {
    ClusterId::from_bytes([1; 16])
}

fn holder() -> KeyHolder {
    KeyHolder {
        caller: Arc::new(Caller::new(Principal::Anonymous)),
        secrets: vec![SecretKey::new("secret")],
        expires: None,
        identity_key: Arc::new(IdentityKey::new([7; 32])),
    }
}

fn derived(label: &str) -> String {
    BASE64.encode(Sha256::digest(format!("{label}{VERIFIER}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_admitted() {
        seeds().iter().for_each(|seed| assert!(is_admitted(seed), "{}", seed.escape_ascii()));
    }
}
