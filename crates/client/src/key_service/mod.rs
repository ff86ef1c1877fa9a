//! Vault's transit engine, which wraps the keys of the ring (enterprise 2). Gateways and commands share this client.

mod error;
mod session;

pub use error::KeyServiceError;
pub use session::Session;

use crate::Endpoint;
use std::path::PathBuf;

/// Where the key service is, and how to log in. It has no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyService {
    /// Always HTTPS.
    pub endpoint: Endpoint,
    /// None: the system's CAs are trusted.
    pub ca_file: Option<PathBuf>,
    /// None: the root namespace.
    pub namespace: Option<String>,
    /// How a token is obtained.
    pub login: Login,
    /// The token, the AppRole's secret ID, or the service account's token. Others renew it, so it is read for each login.
    pub secret_file: PathBuf,
}

/// A way to obtain a token.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields have Vault's names")]
pub enum Login {
    /// The secret is the token.
    Token,
    /// The secret is a secret ID of the role.
    AppRole { mount: String, role_id: String },
    /// The secret is the token of a service account.
    Kubernetes { mount: String, role: String },
}
