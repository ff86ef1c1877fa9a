//! OpenID Connect: the tokens of identity providers, and the keys that verify them. The gateway fetches the keys.

mod claims;
mod keys;
mod token;
mod user_info;

pub(crate) use claims::WebIdentity;
pub use keys::ProviderKeys;
pub(crate) use token::WebToken;
pub use user_info::UserInfo;

use crate::error::{ApiError, ErrorCode};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// A registered identity provider, and how to recognise its server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Issuer {
    /// Begins with `https://`.
    pub url: String,
    /// SHA-1 digests of certificates that may vouch for its server, in lower-case hex.
    pub thumbprints: Vec<String>,
}

/// The key that a token claims to be signed with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedKey {
    /// Who publishes it.
    pub issuer: Issuer,
    /// Its `kid`. A provider with one key need not name it.
    pub id: Option<String>,
}

pub(crate) fn invalid_token(why: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidIdentityToken, why)
}

/// Some providers pad, although they should not.
fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}
