//! Calls of IAM and STS: requests to `/` with parameters in a form or in the query, signed for the service that they call.
//!
//! `esker_iam` decides each call by all identities as of one version, and says which rows change. They are committed only if
//! the version is still the same, and the call is decided again otherwise.

use crate::account_removal;
use crate::arrival::Arrival;
use crate::auth::Authenticator;
use crate::core::Core;
use crate::ldap::SignIns;
use crate::oidc::Providers;
use crate::reply::{Reply, xml};
use crate::request_body::RequestBody;
use crate::request_trace;
use crate::telemetry::count_error;
use crate::throttle::Throttle;
use bytes::{Bytes, BytesMut};
use esker_access::Action;
use esker_iam::{Answer, ApiError, Call, CallContext, Directory, ErrorCode, Service, UserInfo, answer};
use esker_objects::authorize::{Authenticated, Scheme, Sender, is_read};
use esker_objects::observer;
use esker_s3::request::query::Query;
use esker_s3::request::target::Resource;
use esker_s3::request::{Hosting, RequestHead};
use esker_s3::{ErrorCode as S3ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use hyper::http::{HeaderValue, Method, StatusCode, header};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Longest form, in bytes.
const FORM_BYTES_MAX: usize = 1 << 20;
/// Longest form without a signature, and longest call of SQS. It takes no more memory than the head of a request, so these
/// need not be counted, and strangers can't take the room of other calls.
const SMALL_BODY_BYTES_MAX: usize = 64 << 10;
const SMALL_BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Most forms that are read at a time, since their signature is checked only when they are there.
const FORMS_MAX: usize = 64;
/// Most changes that wait for their turn, each with its form. They are counted apart, so that other calls still have room.
const CHANGES_MAX: usize = 64;
/// How much of a refusal the audit log gets. It may repeat a parameter of any length.
const REASON_CHARS_MAX: usize = 1_024;
/// The calls in which a token or a password says who calls.
const UNSIGNED: [Action; 2] = [Action::AssumeRoleWithWebIdentity, Action::AssumeRoleWithLDAPIdentity];

/// Whether a request is a call, and no operation on buckets or objects.
pub(crate) fn is_call(head: &RequestHead<'_>, hosting: &Hosting) -> bool {
    let is_post = *head.method == Method::POST;
    let kind =
        || head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let is_form =
        || kind().split(';').next().is_some_and(|kind| kind.trim() == "application/x-www-form-urlencoded");
    let has_action = || head.query.split('&').any(|pair| pair.starts_with("Action="));
    let has_parameters = (is_post || *head.method == Method::GET) && has_action() || is_post && is_form();
    has_parameters && matches!(hosting.resolve(head), Ok(Resource::Service))
}

/// All parameters of a call as one form. A signature covers both parts.
fn parameters(head: &RequestHead<'_>, body: &[u8]) -> Vec<u8> {
    [head.query.as_bytes(), b"&", body].concat()
}

/// Reads a signed call. A secret key is refused in the URL, which proxies log.
fn parse_signed(head: &RequestHead<'_>, body: &[u8]) -> Result<Call, ApiError> {
    if head.query.split('&').any(|pair| pair.starts_with("SecretAccessKey=")) {
        let message = "SecretAccessKey must not be in the URL; send it in the body of a POST.";
        return Err(ApiError::new(ErrorCode::InvalidInput, message));
    }
    Call::parse(&parameters(head, body))
}

/// What a call must pass before it is decided.
#[derive(Clone, Copy)]
pub(crate) struct Doors<'a> {
    pub(crate) authenticator: &'a Authenticator,
    pub(crate) throttle: &'a Throttle,
}

impl Doors<'_> {
    /// Reads, authenticates and counts a call of another service, whose body is too small to need room.
    pub(crate) async fn receive_small(
        self,
        arrival: Arrival<'_>,
        body: &mut RequestBody,
        service: &str,
    ) -> Result<(Bytes, Authenticated), ApiError> {
        let core = arrival.core;
        check_caller(self.authenticator, arrival, &arrival.request_head())
            .await
            .map_err(|error| refusal(&error))?;
        let body = read_small(body).await?;
        core.identities.refreshed().await.map_err(|error| refusal(&error))?;
        let signed = self.authenticate(arrival, &body)?.ok_or_else(unsigned)?;
        request_trace::signed_by(&signed.caller.principal);
        observer::audited(|notes| notes.access_key = Some(signed.access_key.clone()));
        core.count(&signed, service).map_err(|error| refusal(&error))?;
        Ok((body, signed))
    }

    fn authenticate(self, arrival: Arrival<'_>, body: &[u8]) -> Result<Option<Authenticated>, ApiError> {
        let signed = self.authenticator.authenticate_call(arrival.after_body(), body);
        signed.map_err(|error| refusal(&self.throttle.failed(arrival.address(), error)))
    }
}

/// Answers calls.
pub(crate) struct Calls {
    room: Semaphore,
    changes: Semaphore,
    providers: Providers,
    sign_ins: SignIns,
}

impl Calls {
    pub(crate) fn new() -> Calls {
        Calls {
            room: Semaphore::new(FORMS_MAX),
            changes: Semaphore::new(CHANGES_MAX),
            providers: Providers::new(),
            sign_ins: SignIns::new(),
        }
    }

    /// Answers a call. `name` becomes its name once it is known.
    pub(crate) async fn answer(
        &self,
        doors: Doors<'_>,
        arrival: Arrival<'_>,
        body: &mut RequestBody,
        id: &str,
        name: &mut &'static str,
    ) -> Reply {
        match self.document(doors, arrival, body, id, name).await {
            Ok(document) => {
                let mut reply = xml(document);
                // It may hold keys, and proxies would keep the reply to a GET.
                reply.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
                reply
            }
            Err(error) => {
                count_error(error.code.text());
                request_trace::refused(error.code.text());
                request_trace::explained(&error.message);
                observer::audited(|notes| {
                    let is_bad_token = matches!(
                        error.code,
                        ErrorCode::InvalidIdentityToken | ErrorCode::ExpiredTokenException
                    );
                    notes.is_refusal |= is_bad_token;
                    if is_bad_token || error.code == ErrorCode::AccessDenied {
                        notes.decision = Some(error.message.chars().take(REASON_CHARS_MAX).collect());
                    }
                });
                tracing::debug!(code = error.code.text(), message = %error.message, "a call was refused");
                let mut reply = xml(error.document(id));
                let status = StatusCode::from_u16(error.status());
                *reply.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                reply
            }
        }
    }

    async fn document(
        &self,
        doors: Doors<'_>,
        arrival: Arrival<'_>,
        body: &mut RequestBody,
        id: &str,
        name: &mut &'static str,
    ) -> Result<String, ApiError> {
        let Doors { authenticator, throttle } = doors;
        let (core, head) = (arrival.core, arrival.request_head());
        intended(head.query.as_bytes(), name);
        if !head.headers.contains_key(header::AUTHORIZATION) && arrival.actor().is_none() {
            let call = read_unsigned(&head, body, name).await?;
            understood(core, &call, name);
            return self.answer_stranger(arrival, call, id).await;
        }
        let busy = |message: &str| ApiError::new(ErrorCode::ServiceUnavailable, message);
        let room = self.room.try_acquire().map_err(|_| busy("Too many calls at a time."))?;
        check_caller(authenticator, arrival, &head).await.map_err(|error| refusal(&error))?;
        let body = read(body, FORM_BYTES_MAX).await?;
        intended(&body, name);
        let authenticate = || doors.authenticate(arrival, &body);
        let directory = core.identities.refreshed().await.map_err(|error| refusal(&error))?;
        let signed = authenticate()?;
        let mut sender = arrival.after_body().sender(signed.as_ref());
        request_trace::signed_by(&sender.caller.principal);
        let call = parse_signed(&head, &body)?;
        if let Some(signed) = &signed {
            core.count(signed, call.service().name()).map_err(|error| refusal(&error))?;
            if call.has_mfa_code() {
                // By who it is, who can get new temporary keys all the time.
                throttle.mfa_code(&signed.caller.principal.user_id()).map_err(|error| refusal(&error))?;
            }
        }
        understood(core, &call, name);
        if UNSIGNED.contains(&call.action()) {
            // Some clients sign it all the same. A slow provider must not take the room of other calls.
            drop(room);
            return self.answer_stranger(arrival, call, id).await;
        }
        observer::audited(|notes| {
            notes.access_key = signed.as_ref().map(|signed| signed.access_key.clone());
            notes.is_change = !is_read(call.action());
        });
        // In a box, since every call would be larger for it.
        let explain = |error| Box::pin(account_removal::explain(core, &call, error));
        // Reads and refusals don't wait behind changes.
        let mut decided = decide(core, &sender, &directory, &call, id);
        // Another gateway may have made the user or the permission a moment ago (access 6).
        if decided.is_err()
            && core
                .identities
                .has_changed_since(directory.version())
                .await
                .map_err(|error| refusal(&error))?
        {
            let newest = core.identities.latest();
            sender = arrival.after_body().sender(authenticate()?.as_ref());
            decided = decide(core, &sender, &newest, &call, id);
        }
        let answer = match decided {
            Ok(answer) => answer,
            Err(error) => return Err(explain(error).await),
        };
        if call.action() == Action::GetAccessKeyLastUsed {
            // The caller may ask, so the answer is made again with what this node has seen in the last minute.
            core.key_uses.record().await;
            return Ok(decide(core, &sender, &core.identities.latest(), &call, id)?.document);
        }
        // A change that seems to have no effect may have one on the newest view, which `update` reads.
        let has_effect = !answer.changes.is_empty();
        if !has_effect && (call.service() == Service::Sts || is_read(call.action())) {
            return Ok(answer.document);
        }
        drop(room);
        let _waiting = self
            .changes
            .try_acquire()
            .map_err(|_| busy("Too many changes are waiting. Please try again."))?;
        let updated = core.identities.update(|directory| {
            // The caller may have lost a permission. It is looked up after the directory, so a later loss fails the commit.
            let signed = authenticate();
            match signed.and_then(|signed| {
                decide(core, &arrival.after_body().sender(signed.as_ref()), directory, &call, id)
            }) {
                Ok(Answer { document, changes, .. }) => (Ok(document), changes),
                Err(error) => (Err(error), Vec::new()),
            }
        });
        match updated.await.unwrap_or_else(|error| Err(refusal(&error))) {
            Ok(document) if has_effect => {
                // An imported key was unknown when the call arrived.
                observer::audited(|notes| notes.resource = call.subjects(|_| true));
                Ok(document)
            }
            Ok(document) => Ok(document),
            Err(error) => Err(explain(error).await),
        }
    }

    /// Answers a call that needs no signature.
    async fn answer_stranger(&self, arrival: Arrival<'_>, call: Call, id: &str) -> Result<String, ApiError> {
        match call.action() {
            Action::AssumeRoleWithLDAPIdentity => self.sign_in_with_password(arrival, call, id).await,
            _ => self.assume_role_with_token(arrival, call, id).await,
        }
    }

    /// Answers AssumeRoleWithLDAPIdentity (enterprise 7).
    async fn sign_in_with_password(
        &self,
        arrival: Arrival<'_>,
        call: Call,
        id: &str,
    ) -> Result<String, ApiError> {
        let core = arrival.core;
        let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidInput, message));
        if Query::parse(arrival.request_head().query).map_or(true, |query| query.has("LDAPPassword")) {
            return invalid(
                "LDAPPassword must not be in the URL, which proxies log; send it in the body of a POST.",
            );
        }
        if arrival.scheme != Scheme::Https {
            return invalid(
                "A password needs HTTPS: the server needs --tls-cert, or a proxy in --trusted-proxies.",
            );
        }
        let directory = core.identities.refreshed().await.map_err(|error| refusal(&error))?;
        // A mistake in another parameter must not cost an attempt.
        match decide(core, &arrival.sender(None), &directory, &call, id) {
            Err(error) if error.code != ErrorCode::AccessDenied => return Err(error),
            _ => {}
        }
        let (name, password) = call.ldap_credentials();
        let user = self.sign_ins.sign_in(core, arrival.address(), name, password).await;
        let call = call.clone().with_ldap_user(user.map_err(|error| refusal(&error))?);
        let directory = core.identities.current().map_err(|error| refusal(&error))?;
        decide(core, &arrival.after_body().sender(None), &directory, &call, id).map(issued)
    }

    /// Answers AssumeRoleWithWebIdentity, which changes no row.
    async fn assume_role_with_token(
        &self,
        arrival: Arrival<'_>,
        call: Call,
        id: &str,
    ) -> Result<String, ApiError> {
        let (core, identities) = (arrival.core, &arrival.core.identities);
        // A role or provider that was made a moment ago works everywhere.
        let directory = identities.newest().await.map_err(|error| refusal(&error))?;
        // Earlier releases can't open a session token that has claims.
        core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Four).map_err(|error| refusal(&error))?;
        let wanted = call.wanted_key(&directory)?;
        // Only the console brings UserInfo: no client can set an extension.
        let user_info = arrival.head.extensions.get::<UserInfo>().cloned();
        // A Deny would miss the claims and tags that the token lacks.
        if user_info.is_none() && core.settings.user_info_issuer.as_ref() == Some(&wanted.issuer.url) {
            let message = "This provider's tokens lack claims, so they work only in the console. \
                           Have it put all claims into its tokens, and turn off --sso-userinfo.";
            return Err(ApiError::new(ErrorCode::InvalidIdentityToken, message));
        }
        let keys = self.providers.keys(&wanted, core.settings.private_issuer.as_ref()).await?;
        // The provider may have taken longer than a revocation may.
        let directory = identities.refreshed().await.map_err(|error| refusal(&error))?;
        let call = call.with_keys(keys).with_user_info(user_info);
        decide(core, &arrival.after_body().sender(None), &directory, &call, id).map(issued)
    }
}

/// Audits a stranger's call only once it has succeeded, or strangers could fill the audit log.
fn issued(answer: Answer) -> String {
    observer::audited(|notes| {
        notes.is_change = true;
        notes.decision = answer.reason;
    });
    answer.document
}

/// Refuses an unknown access key before the form is read, unless it is only too new for this node.
async fn check_caller(
    authenticator: &Authenticator,
    arrival: Arrival<'_>,
    head: &RequestHead<'_>,
) -> Result<(), S3Error> {
    let identities = &arrival.core.identities;
    let known = identities.latest().version();
    if let Err(error) = authenticator.check_caller(head, arrival.at.access_time) {
        if error.code != S3ErrorCode::InvalidAccessKeyId || !identities.has_changed_since(known).await? {
            return Err(error);
        }
        authenticator.check_caller(head, arrival.at.access_time)?;
    }
    Ok(())
}

/// Names a call that may be refused before it is parsed (s3-rules 43).
fn intended(form: &[u8], name: &mut &'static str) {
    if let Some(action) = Call::intended(form) {
        *name = action.text();
        request_trace::understood(name, None);
    }
}

fn understood(core: &Core, call: &Call, name: &mut &'static str) {
    *name = call.action().text();
    request_trace::understood(name, None);
    observer::audited(|notes| {
        notes.resource = call.subjects(|id| core.identities.latest().access_key(id).is_some());
    });
}

fn decide(
    core: &Core,
    sender: &Sender<'_>,
    directory: &Directory,
    call: &Call,
    request_id: &str,
) -> Result<Answer, ApiError> {
    let key = core.identities.key().map_err(|error| refusal(&error))?;
    let account = sender.caller.principal.account().map_or(core.first_account().id, |own| own.id);
    let (request, entropy) = (&sender.circumstances(account), &core.entropy());
    let level = core.metadata.level(GroupId::DIRECTORY);
    let context =
        CallContext { directory, level, caller: &sender.caller, key: &key, request, request_id, entropy };
    if sender.access_time != sender.decided_at {
        // Conditions and providers' tokens must hold then, too. What is issued counts from the earlier time, so it can't last too long.
        let later = esker_access::Circumstances { time: sender.access_time, ..request.clone() };
        answer(call, &CallContext { request: &later, ..context })?;
    }
    answer(call, &context)
}

/// Refuses somebody whom IAM would not allow this call, for an operator's call that has the same effect.
pub(crate) fn authorize(
    core: &Core,
    sender: &Sender<'_>,
    directory: &Directory,
    form: &str,
) -> Result<(), S3Error> {
    match Call::parse(form.as_bytes()).and_then(|call| decide(core, sender, directory, &call, "")) {
        // Both come only after the decision.
        Err(error) if !matches!(error.code, ErrorCode::NoSuchEntity | ErrorCode::InvalidInput) => {
            let code = match error.status() {
                403 => S3ErrorCode::AccessDenied,
                500.. => S3ErrorCode::ServiceUnavailable,
                _ => S3ErrorCode::InvalidArgument,
            };
            Err(S3Error::message(code, error.message))
        }
        _ => Ok(()),
    }
}

/// Reads a call that needs no signature.
async fn read_unsigned(
    head: &RequestHead<'_>,
    body: &mut RequestBody,
    name: &mut &'static str,
) -> Result<Call, ApiError> {
    let is_it = |pair: &[u8]| Call::intended(pair).is_some_and(|action| UNSIGNED.contains(&action));
    match read_small(body).await.ok().inspect(|body| intended(body, name)).map(|body| parameters(head, &body))
    {
        // A form with another Action besides does not parse.
        Some(form) if form.split(|byte| *byte == b'&').any(is_it) => Call::parse(&form),
        _ => Err(unsigned()),
    }
}

fn unsigned() -> ApiError {
    ApiError::new(
        ErrorCode::MissingAuthenticationToken,
        "The call must be signed, in the Authorization header.",
    )
}

async fn read_small(body: &mut RequestBody) -> Result<Bytes, ApiError> {
    let late = |_| ApiError::new(ErrorCode::ValidationError, "The call's body did not arrive in time.");
    timeout(SMALL_BODY_TIMEOUT, read(body, SMALL_BODY_BYTES_MAX)).await.map_err(late)?
}

async fn read(body: &mut RequestBody, bytes_max: usize) -> Result<Bytes, ApiError> {
    let mut form = BytesMut::new();
    while let Some(piece) = body.next().await.map_err(|error| refusal(&error))? {
        if form.len() + piece.len() > bytes_max {
            let message = format!("The call is longer than {bytes_max} bytes.");
            return Err(ApiError::new(ErrorCode::ValidationError, message));
        }
        form.extend_from_slice(&piece);
    }
    Ok(form.freeze())
}

/// What a client of IAM, STS or SQS is told of an error that S3 has another name for.
pub(crate) fn refusal(error: &S3Error) -> ApiError {
    let code = match error.code {
        S3ErrorCode::InvalidAccessKeyId | S3ErrorCode::InvalidToken => ErrorCode::InvalidClientTokenId,
        S3ErrorCode::SignatureDoesNotMatch | S3ErrorCode::RequestTimeTooSkewed => {
            ErrorCode::SignatureDoesNotMatch
        }
        S3ErrorCode::ExpiredToken => ErrorCode::ExpiredToken,
        S3ErrorCode::AccessDenied => ErrorCode::AccessDenied,
        S3ErrorCode::BucketNotEmpty => ErrorCode::DeleteConflict,
        S3ErrorCode::NotImplemented => ErrorCode::NotImplemented,
        _ => match error.status().as_u16() {
            503 | 507 => ErrorCode::ServiceUnavailable,
            500.. => ErrorCode::ServiceFailure,
            _ => ErrorCode::IncompleteSignature,
        },
    };
    ApiError::new(code, &error.message)
}
