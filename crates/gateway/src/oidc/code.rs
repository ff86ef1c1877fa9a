//! The back channel of the authorization code flow (OpenID Connect Core, section 3.1.3).

use super::FETCH_TIMEOUT;
use super::fetch::{DOCUMENT_BYTES_MAX, FetchError, Server};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use esker_client::{Endpoint, Method, Policy, Request};
use esker_iam::UserInfo;
use esker_s3::encoding::encode;
use serde::Deserialize;

/// An authorization code, and what proves that it was meant for this client (RFC 6749, section 4.1.3; RFC 7636).
#[derive(Clone, Copy)]
pub struct CodeGrant<'a> {
    /// The code that the browser brought.
    pub code: &'a str,
    /// What the code's challenge was derived from.
    pub verifier: &'a str,
    /// Where the browser brought it.
    pub redirect_uri: &'a str,
    /// The console's name at the provider.
    pub client_id: &'a str,
    /// None for a public client.
    pub client_secret: Option<&'a str>,
    /// Whether to ask the provider's UserInfo endpoint, too.
    pub reads_user_info: bool,
}

/// What a provider gives for a code.
pub struct Redeemed {
    /// Not yet verified.
    pub id_token: String,
    /// If it was asked for. AssumeRoleWithWebIdentity takes it from the request's extensions.
    pub user_info: Option<UserInfo>,
}

/// The part of a provider's discovery document that browsers' sign-ins need.
#[derive(Clone, Deserialize)]
pub(crate) struct Endpoints {
    pub(crate) authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenReply {
    id_token: Option<String>,
    access_token: Option<String>,
    error: String,
    error_description: String,
}

impl Server {
    pub(crate) async fn endpoints(&self) -> Result<Endpoints, FetchError> {
        let endpoints: Endpoints = self.discover().await?;
        for url in [&endpoints.authorization_endpoint, &endpoints.token_endpoint] {
            check_https(url)?;
        }
        Ok(endpoints)
    }

    /// Fails without the UserInfo that is asked for, since a `Deny` may depend on its claims.
    pub(crate) async fn redeem(
        &self,
        endpoints: &Endpoints,
        grant: CodeGrant<'_>,
    ) -> Result<Redeemed, FetchError> {
        let (endpoint, target) = Endpoint::split(&endpoints.token_endpoint)?;
        let mut request = Request::new(Method::POST, target)
            .header("content-type", "application/x-www-form-urlencoded")
            .header("accept", "application/json")
            .reply_limit(DOCUMENT_BYTES_MAX);
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", grant.code),
            ("code_verifier", grant.verifier),
            ("redirect_uri", grant.redirect_uri),
        ];
        let methods = &endpoints.token_endpoint_auth_methods_supported;
        let takes_basic = methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic");
        match grant.client_secret {
            Some(secret) if takes_basic => {
                let pair = STANDARD.encode(format!("{}:{}", encode(grant.client_id), encode(secret)));
                request = request.header("authorization", &format!("Basic {pair}"));
            }
            secret => form.extend(
                [("client_id", grant.client_id)].into_iter().chain(secret.map(|it| ("client_secret", it))),
            ),
        }
        let form: Vec<_> = form.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
        let client = self.client(endpoint).with_policy(Policy::once(FETCH_TIMEOUT));
        let reply = client.exchange(request.body(form.join("&"))).await?;
        let TokenReply { id_token, access_token, error, error_description } =
            serde_json::from_slice(reply.body()).unwrap_or_default();
        let id_token = id_token.filter(|_| reply.status().is_success()).ok_or_else(|| {
            format!(
                "its token endpoint answers {} without an ID token: {error:?} {error_description:?}",
                reply.status()
            )
        })?;
        let user_info = match grant.reads_user_info {
            true => Some(
                self.user_info(endpoints, access_token)
                    .await
                    .map_err(|error| format!("--sso-userinfo: {error}"))?,
            ),
            false => None,
        };
        Ok(Redeemed { id_token, user_info })
    }

    async fn user_info(&self, endpoints: &Endpoints, token: Option<String>) -> Result<UserInfo, FetchError> {
        let url = endpoints.userinfo_endpoint.as_deref().ok_or("the provider has no userinfo_endpoint")?;
        check_https(url)?;
        let token = token.filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        let token = token.ok_or("the provider sent no usable access token")?;
        let (endpoint, target) = Endpoint::split(url)?;
        let request = Request::new(Method::GET, target)
            .header("authorization", &format!("Bearer {token}"))
            .header("accept", "application/json")
            .reply_limit(DOCUMENT_BYTES_MAX);
        let reply = self.client(endpoint).with_policy(Policy::once(FETCH_TIMEOUT)).exchange(request).await?;
        if !reply.status().is_success() {
            return Err(format!("{url} answers {}", reply.status()).into());
        }
        UserInfo::parse(reply.body()).ok_or_else(|| {
            format!(
                "{url} must answer with plain JSON that has sub; turn off signed UserInfo for this client"
            )
            .into()
        })
    }
}

fn check_https(url: &str) -> Result<(), FetchError> {
    if !url.starts_with("https://") || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("{url:?} is not an HTTPS URL").into());
    }
    Ok(())
}
