//! The part of signing in and out of the web console that needs the cluster's identities, or reaches an identity provider.

use super::LocalClient;
use crate::oidc::{CodeGrant, Endpoints, FETCH_TIMEOUT, Redeemed, Server};
use esker_iam::{ConsoleSession, Issuer};
use esker_s3::S3Error;
use esker_types::{ClusterId, FormatLevel, GroupId};
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, timeout};

/// How long a provider's endpoints are used without asking again.
const ENDPOINTS_FRESH: Duration = Duration::from_secs(300);
/// Anybody can begin a sign-in, so a failure is remembered, too.
const FAILURE_FRESH: Duration = Duration::from_secs(2);
/// Most codes that are being redeemed at a time.
const REDEMPTIONS_MAX: usize = 32;

/// What a gateway remembers of the console's provider.
pub(super) struct SignIns {
    endpoints: Mutex<Option<Discovered>>,
    redemptions: Semaphore,
}

struct Discovered {
    issuer: Issuer,
    fresh_until: Instant,
    endpoints: Result<Endpoints, SignInError>,
}

/// Why a sign-in through a provider can't go on. The texts are for strangers, so only the log has the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignInError {
    /// The first account has no such provider.
    #[error(
        "The identity provider is not registered. An administrator must run aws iam create-open-id-connect-provider \
         with exactly the URL of --sso-issuer, down to a slash at its end."
    )]
    Unregistered,
    /// It can't be reached, or refused the code.
    #[error("The identity provider can’t be reached, or refused the sign-in. The server’s log says why.")]
    Provider,
    /// Too many are signing in.
    #[error("Too many people are signing in. Try again in a moment.")]
    Busy,
    /// This node can't read the identities.
    #[error("The server can’t reach its cluster. Try again in a moment.")]
    Unavailable,
}

impl SignIns {
    pub(super) fn new() -> SignIns {
        SignIns { endpoints: Mutex::default(), redemptions: Semaphore::new(REDEMPTIONS_MAX) }
    }
}

impl LocalClient {
    /// The cluster that the gateway belongs to.
    pub fn cluster(&self) -> ClusterId {
        self.service.core.settings.cluster
    }

    /// Whether people can sign in with an LDAP password.
    pub fn has_ldap(&self) -> bool {
        self.service.core.settings.ldap.is_some()
    }

    /// Whether an upgrade is unfinished, so that other gateways may be of an earlier release.
    pub fn is_before_level_5(&self) -> bool {
        self.service.core.metadata.level(GroupId::DIRECTORY) < FormatLevel::Five
    }

    /// Whether a session of the console was signed out of, at any gateway.
    pub fn is_signed_out(&self, session: &ConsoleSession<'_>) -> bool {
        self.service.core.identities.latest().is_signed_out(session)
    }

    /// Ends a session of the console at every gateway.
    ///
    /// # Errors
    /// `NotImplemented` until an upgrade is finished; `ServiceUnavailable`.
    pub async fn sign_out(&self, session: &ConsoleSession<'_>) -> Result<(), S3Error> {
        let core = &self.service.core;
        core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        // This also removes outdated sign-outs, whose sessions would be valid again once a jump of the clock is corrected.
        let now = core.metadata.expiry_time(GroupId::DIRECTORY).await?;
        core.identities.update(|directory| ((), directory.sign_out(session, now))).await
    }

    /// The ARN of one of the first account's roles, and how many seconds its sessions may last.
    pub fn role(&self, name: &str) -> Option<(String, u32)> {
        self.service.core.identities.latest().role_terms(name)
    }

    /// Where browsers sign in at a provider that the first account has registered.
    ///
    /// # Errors
    /// See [`SignInError`].
    pub async fn authorization_endpoint(&self, url: &str) -> Result<String, SignInError> {
        Ok(self.endpoints(&self.issuer(url).await?).await?.authorization_endpoint)
    }

    /// Exchanges a code for an ID token, which is not yet verified.
    ///
    /// # Errors
    /// See [`SignInError`].
    pub async fn redeem(&self, url: &str, grant: CodeGrant<'_>) -> Result<Redeemed, SignInError> {
        let _permit = self.service.sign_ins.redemptions.try_acquire().map_err(|_| SignInError::Busy)?;
        let issuer = self.issuer(url).await?;
        let endpoints = self.endpoints(&issuer).await?;
        let private = self.service.core.settings.private_issuer.as_ref();
        ask(url, async { Server::open(&issuer, private).await?.redeem(&endpoints, grant).await }).await
    }

    async fn issuer(&self, url: &str) -> Result<Issuer, SignInError> {
        let directory = self.service.core.identities.newest().await.map_err(|_| SignInError::Unavailable)?;
        directory.issuer(url).ok_or(SignInError::Unregistered)
    }

    async fn endpoints(&self, issuer: &Issuer) -> Result<Endpoints, SignInError> {
        let mut known = timeout(FETCH_TIMEOUT, self.service.sign_ins.endpoints.lock())
            .await
            .map_err(|_| SignInError::Provider)?;
        if let Some(known) =
            known.as_ref().filter(|it| it.issuer == *issuer && Instant::now() < it.fresh_until)
        {
            return known.endpoints.clone();
        }
        let private = self.service.core.settings.private_issuer.as_ref();
        let endpoints =
            ask(&issuer.url, async { Server::open(issuer, private).await?.endpoints().await }).await;
        let fresh_until = Instant::now() + if endpoints.is_ok() { ENDPOINTS_FRESH } else { FAILURE_FRESH };
        *known = Some(Discovered { issuer: issuer.clone(), fresh_until, endpoints: endpoints.clone() });
        endpoints
    }
}

async fn ask<T>(
    url: &str,
    request: impl Future<Output = Result<T, Box<dyn std::error::Error + Send + Sync>>>,
) -> Result<T, SignInError> {
    let result = timeout(FETCH_TIMEOUT, request).await.unwrap_or_else(|_| Err("no answer in time".into()));
    result.map_err(|error| {
        tracing::warn!(provider = %url, %error, "a single sign-on failed");
        SignInError::Provider
    })
}
