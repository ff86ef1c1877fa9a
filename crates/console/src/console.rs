//! Admits a request: checks its origin, its session and its token, and hands it to a page.

use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::pages::{self, sign_in, single_sign_on};
use crate::security::{self, Attempts, Cookies, Key, Purpose, Session, header_text};
use crate::settings::{PlainSignIn, Settings};
use crate::store::Store;
use crate::url::Url;
use crate::view::layout;
use crate::{archive, assets, reply, transfer};
use async_trait::async_trait;
use esker_env::{Clock, Random};
use esker_gateway::{KeyHolder, LocalClient, Pages, Reply, ReplyBody, Scheme, Visitor};
use esker_s3::ErrorCode;
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::http::uri::PathAndQuery;
use hyper::http::{Method, Request, StatusCode, header};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::Semaphore;

/// Longest form of somebody who is signed in: room for a thousand long keys.
const FORM_BYTES_MAX: usize = 4 << 20;
/// Most pages that are worked on at a time, since each may hold a few megabytes. Transfers stream, and don't count.
const PAGES_MAX: usize = 64;

/// What the console works with.
#[derive(Clone, Debug)]
pub struct Components {
    /// The gateway of this process.
    pub gateway: LocalClient,
    /// Where time comes from.
    pub clock: Arc<dyn Clock>,
    /// Where randomness comes from.
    pub random: Arc<dyn Random>,
}

/// The web console.
pub struct Console {
    pub(crate) components: Components,
    pub(crate) settings: Settings,
    pub(crate) attempts: Mutex<Attempts>,
    sign_outs: Mutex<Attempts>,
    pages: Semaphore,
    pub(crate) archives: Arc<Semaphore>,
}

#[async_trait]
impl Pages for Console {
    async fn answer(&self, request: Request<Incoming>, visitor: Visitor) -> Reply {
        let (head, body) = request.into_parts();
        let result = self.admit(&head, body, visitor).await;
        let mut reply =
            result.unwrap_or_else(|failure| reply::html(failure.status, layout::refusal(&failure)));
        reply::protect(&mut reply);
        if head.method == Method::HEAD {
            *reply.body_mut() = ReplyBody::Empty;
        } else if header_text(&head.headers, "accept-encoding").contains("gzip") {
            reply::compress(&mut reply);
        }
        reply
    }
}

impl Console {
    /// A console, ready to answer.
    pub fn new(components: Components, settings: Settings) -> Console {
        let pages = Semaphore::new(PAGES_MAX);
        Console {
            components,
            settings,
            attempts: Mutex::default(),
            sign_outs: Mutex::default(),
            pages,
            archives: Arc::new(Semaphore::new(archive::RUNNING_MAX)),
        }
    }

    async fn admit(&self, head: &Parts, body: Incoming, visitor: Visitor) -> Result<Reply> {
        let Some(name) = head.uri.path().strip_prefix("/ui/") else { return Ok(reply::redirect("/ui/")) };
        if let Some(asset) = assets::serve(head.uri.path()) {
            return Ok(asset);
        }
        self.check_transport(head, visitor)?;
        if is_change(head) && !security::is_same_origin(head, visitor) {
            return Err(Failure::new(
                StatusCode::FORBIDDEN,
                "The request did not come from a page of this console.",
            ));
        }
        match name {
            "sign-in" => return sign_in::answer(self, head, body, visitor).await,
            "sso" => return Ok(single_sign_on::begin(self, head, visitor).await),
            "sso/callback" => return Ok(single_sign_on::finish(self, head, visitor).await),
            _ => {}
        }
        let Some(session) = self.session(head, visitor).await? else { return signed_out(name, head) };
        let reply = self.serve(name, head, body, visitor, &session).await?;
        let is_due = session.needs_renewal(self.components.gateway.access_time());
        Ok(match is_due && !reply.headers().contains_key(header::SET_COOKIE) {
            true => self.with_cookie(reply, &session, visitor),
            false => reply,
        })
    }

    async fn serve(
        &self,
        name: &str,
        head: &Parts,
        body: Incoming,
        visitor: Visitor,
        session: &Session,
    ) -> Result<Reply> {
        let store = Store::new(self.components.gateway.clone(), session, visitor, head);
        if name == "upload" {
            check_token(session, header_text(&head.headers, "x-esker-token"))?;
            return transfer::upload(&store, head, body).await;
        }
        let busy =
            |_| Failure::new(StatusCode::SERVICE_UNAVAILABLE, "The console is busy. Try again in a moment.");
        let _permit = self.pages.try_acquire().map_err(busy)?;
        let params = Params::read(head, body, FORM_BYTES_MAX).await?;
        if is_change(head) {
            check_token(session, params.text("token"))?;
        }
        if name == "sign-out" && is_change(head) {
            return Ok(self.sign_out(session, head, visitor).await);
        }
        let (now, token) = (self.components.clock.now(), session.token(&*self.components.random));
        let rights = store.rights(head)?;
        Ok(pages::answer(name, &Context { console: self, head, session, store, rights, params, token, now })
            .await)
    }

    /// The browser forgets its cookie even if the cluster can't be told, and the person learns of that.
    async fn sign_out(&self, session: &Session, head: &Parts, visitor: Visitor) -> Reply {
        let revoked = self.revoke(session).await;
        let revoked = revoked.inspect_err(
            |why| tracing::warn!(%why, "a session of the console could not be ended on every node"),
        );
        let page = if revoked.is_ok() { "/ui/sign-in" } else { "/ui/sign-in?unrevoked" };
        let cookies = self.cookies(visitor);
        let held = [Purpose::Session, Purpose::OldSession]
            .into_iter()
            .filter(|it| cookies.find(*it, &head.headers).is_some());
        held.fold(reply::redirect(page), |reply, it| {
            reply::with(reply, header::SET_COOKIE, &cookies.set(it, None))
        })
    }

    /// Any key can sign in, and this is a commit that changes of users and policies wait behind. So it is limited.
    async fn revoke(&self, session: &Session) -> std::result::Result<(), String> {
        let (name, now) = (session.name(), self.components.clock.monotonic());
        {
            let mut recent = self.sign_outs.lock().unwrap_or_else(PoisonError::into_inner);
            if !recent.allows(name.holder, None, now) {
                return Err("its holder signs out too often".to_owned());
            }
            recent.count(name.holder, None, now);
        }
        self.components.gateway.sign_out(&name).await.map_err(|error| error.to_string())
    }

    pub(crate) fn cookies(&self, visitor: Visitor) -> Cookies {
        Cookies::new(self.components.gateway.cluster(), visitor.scheme)
    }

    /// Refuses before the form is shown, so that no secret key is ever sent over a connection that others can read.
    fn check_transport(&self, head: &Parts, visitor: Visitor) -> Result<()> {
        if visitor.scheme == Scheme::Https
            || self.settings.plain_sign_in == PlainSignIn::Anywhere
            || security::is_same_machine(head, visitor)
        {
            return Ok(());
        }
        let why = "Signing in would send your secret key over a connection that is not encrypted. Use HTTPS (--tls-cert, or a \
                   proxy listed in --trusted-proxies), or open the console as localhost on the server. If the network is \
                   private, start the server with --console-plain (ESKER_CONSOLE_PLAIN=true).";
        Err(Failure::new(StatusCode::FORBIDDEN, why))
    }

    async fn session(&self, head: &Parts, visitor: Visitor) -> Result<Option<Session>> {
        let Some(cookie) = self.cookies(visitor).session(&head.headers) else { return Ok(None) };
        let holder = self.key_holder(&cookie.key).await?;
        let session =
            holder.and_then(|holder| Session::resume(cookie, holder, self.components.gateway.access_time()));
        Ok(session.filter(|session| !self.components.gateway.is_signed_out(&session.name())))
    }

    /// `None`: the key is unknown, disabled or expired.
    pub(crate) async fn key_holder(&self, key: &Key) -> Result<Option<KeyHolder>> {
        let is_over = |code| {
            matches!(code, ErrorCode::InvalidAccessKeyId | ErrorCode::InvalidToken | ErrorCode::ExpiredToken)
        };
        match self.components.gateway.key_holder(&key.access_key, key.token.as_deref()).await {
            Err(error) if is_over(error.code) => Ok(None),
            holder => Ok(Some(holder?)),
        }
    }

    pub(crate) fn with_cookie(&self, reply: Reply, session: &Session, visitor: Visitor) -> Reply {
        let value = session.seal(self.components.gateway.access_time(), &*self.components.random);
        let purpose =
            if self.components.gateway.is_before_level_5() { Purpose::OldSession } else { Purpose::Session };
        reply::with(reply, header::SET_COOKIE, &self.cookies(visitor).set(purpose, value.as_deref()))
    }
}

fn is_change(head: &Parts) -> bool {
    !matches!(head.method, Method::GET | Method::HEAD)
}

fn check_token(session: &Session, token: &str) -> Result<()> {
    match session.accepts(token) {
        true => Ok(()),
        false => Err(Failure::new(StatusCode::FORBIDDEN, "This page belongs to another session. Reload it.")),
    }
}

/// The answer to a request without a session. A change is not redirected, which would look as if it had been made.
fn signed_out(name: &str, head: &Parts) -> Result<Reply> {
    match name {
        "" | "sign-out" => Ok(reply::redirect("/ui/sign-in")),
        _ if is_change(head) || name == "upload" => Err(Failure::new(
            StatusCode::UNAUTHORIZED,
            "Your session has ended. Reload the page to sign in again.",
        )),
        _ => {
            let next = head.uri.path_and_query().map(PathAndQuery::as_str);
            Ok(reply::redirect(Url::page("sign-in").with_some("next", next).as_str()))
        }
    }
}
