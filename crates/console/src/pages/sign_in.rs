//! Signing in with an access key and its secret key.

use crate::console::Console;
use crate::context::Params;
use crate::failure::{Failure, Result};
use crate::reply;
use crate::security::Session;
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
    // Only a page of the console: a link must not be able to send people elsewhere after they sign in.
    let next = params.get("next").filter(|next| next.starts_with("/ui/")).unwrap_or("/ui/");
    if head.method != Method::POST {
        return Ok(form(next, None));
    }
    Ok(match begin(console, &params, visitor).await {
        Ok(session) => console.with_cookie(reply::redirect(next), &session, visitor),
        Err(failure) => form(next, Some(&failure)),
    })
}

async fn begin(console: &Console, params: &Params, visitor: Visitor) -> Result<Session> {
    let wrong = || Failure::new(StatusCode::FORBIDDEN, "The access key or the secret key is wrong.");
    let access_key = params.text("access-key").trim();
    if access_key.len() > ACCESS_KEY_BYTES_MAX {
        return Err(wrong());
    }
    let holder = console.key_holder(access_key).await?;
    let (clock, random) = (&console.components.clock, &*console.components.random);
    // Checked, compared and counted under one lock, so that parallel guesses can't pass the limit together.
    let mut attempts = console.attempts.lock().unwrap_or_else(PoisonError::into_inner);
    if !attempts.allows(access_key, visitor.network(), clock.monotonic()) {
        return Err(Failure::new(
            StatusCode::TOO_MANY_REQUESTS,
            "Too many failed attempts. Try again in a minute.",
        ));
    }
    let session = holder.and_then(|holder| {
        Session::begin(access_key, params.text("secret-key"), holder, clock.now(), random)
    });
    session.ok_or_else(|| {
        attempts.failed(access_key, visitor.network(), clock.monotonic());
        // Without the access key, which may be a secret key in the wrong field.
        tracing::info!(address = %visitor.address, "a sign-in to the console failed");
        wrong()
    })
}

fn form(next: &str, failure: Option<&Failure>) -> Reply {
    let content = html! {
        form.stack method="post" action="/ui/sign-in" {
            @if let Some(failure) = failure { (layout::alert(failure)) }
            (hidden("next", next))
            label {
                "Access key" input name="access-key" required autofocus autocomplete="username" autocapitalize="off" spellcheck="false";
            }
            label { "Secret key" input name="secret-key" type="password" required autocomplete="current-password"; }
            button.primary { "Sign in" }
        }
        p.muted { "Use the same keys as in your S3 client. A new server prints its root keys when it first starts." }
    };
    reply::html(
        failure.map_or(StatusCode::OK, |failure| failure.status),
        layout::signed_out("Sign in", &content),
    )
}
