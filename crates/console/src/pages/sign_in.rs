//! Signing in with an access key and its secret key.

use crate::console::Console;
use crate::context::Params;
use crate::failure::{Failure, Result};
use crate::reply;
use crate::security::{Key, Session};
use crate::url::Url;
use crate::view::{hidden, layout};
use esker_gateway::{Reply, Visitor};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::http::{Method, StatusCode};
use maud::html;
use std::sync::PoisonError;

/// Room for two keys and the address to return to.
const FORM_BYTES_MAX: usize = 16 << 10;
const ACCESS_KEY_BYTES_MAX: usize = 128;

pub(crate) async fn answer(
    console: &Console,
    head: &Parts,
    body: Incoming,
    visitor: Visitor,
) -> Result<Reply> {
    let params = Params::read(head, body, FORM_BYTES_MAX).await?;
    let next = local_page(params.text("next"));
    if head.method != Method::POST {
        let unrevoked = "You are signed out in this browser, but the cluster could not record it. A copy of the session’s \
                         cookie, if anybody has one, would still work.";
        let warning = params.has("unrevoked").then(|| Failure::new(StatusCode::OK, unrevoked));
        return Ok(form(console, next, warning.as_ref()));
    }
    Ok(match begin(console, &params, visitor).await {
        Ok(session) => console.with_cookie(reply::redirect(next), &session, visitor),
        Err(failure) => form(console, next, Some(&failure)),
    })
}

/// Only a page of the console: a link must not be able to send people elsewhere after they sign in.
pub(crate) fn local_page(next: &str) -> &str {
    if next.starts_with("/ui/") { next } else { "/ui/" }
}

async fn begin(console: &Console, params: &Params, visitor: Visitor) -> Result<Session> {
    let wrong = || Failure::new(StatusCode::FORBIDDEN, "The access key or the secret key is wrong.");
    let access_key = params.text("access-key").trim();
    if access_key.len() > ACCESS_KEY_BYTES_MAX {
        return Err(wrong());
    }
    let key = Key { access_key: access_key.to_owned(), token: None };
    let holder = console.key_holder(&key).await?;
    let (clock, random) = (&console.components.clock, &*console.components.random);
    // Checked, compared and counted under one lock, so that parallel guesses can't pass the limit together.
    let mut attempts = console.attempts.lock().unwrap_or_else(PoisonError::into_inner);
    if !attempts.allows(access_key, Some(visitor.network()), clock.monotonic()) {
        return Err(too_many_attempts());
    }
    let now = console.components.gateway.access_time();
    let session =
        holder.and_then(|holder| Session::begin(key, params.text("secret-key"), holder, now, random));
    session.ok_or_else(|| {
        attempts.count(access_key, Some(visitor.network()), clock.monotonic());
        // Without the access key, which may be a secret key in the wrong field.
        tracing::info!(address = %visitor.address, "a sign-in to the console failed");
        wrong()
    })
}

pub(super) fn too_many_attempts() -> Failure {
    Failure::new(StatusCode::TOO_MANY_REQUESTS, "Too many failed attempts. Try again in a minute.")
}

pub(super) fn form(console: &Console, next: &str, failure: Option<&Failure>) -> Reply {
    let has_provider = console.settings.single_sign_on.is_some();
    let content = html! {
        form.stack method="post" action="/ui/sign-in" {
            @if let Some(failure) = failure { (layout::alert(failure)) }
            @if has_provider {
                // A link, since pages may not send forms to other origins, not even by a redirect.
                a.button.primary href=(Url::page("sso").with("next", next)) autofocus { "Sign in with single sign-on" }
                p.or { "or with a key" }
            }
            (hidden("next", next))
            label {
                "Access key" input name="access-key" required autofocus[!has_provider] autocomplete="username" autocapitalize="off" spellcheck="false";
            }
            label { "Secret key" input name="secret-key" type="password" required autocomplete="current-password"; }
            button.primary[!has_provider] { "Sign in" }
        }
        p.muted { "Use the same keys as in your S3 client. A new server prints its root keys when it first starts." }
    };
    reply::html(
        failure.map_or(StatusCode::OK, |failure| failure.status),
        layout::signed_out("Sign in", &content),
    )
}
