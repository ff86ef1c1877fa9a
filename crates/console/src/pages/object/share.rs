//! Share links: presigned GETs of the S3 address, signed with the session's key.

use super::Object;
use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::security::header_text;
use crate::view::{self, format::time};
use esker_s3::auth::{PRESIGNED_SECONDS_MAX, Signer};
use maud::{Html, html};

const LIFETIMES: [(u64, &str); 4] =
    [(60, "1 minute"), (3600, "1 hour"), (86_400, "1 day"), (PRESIGNED_SECONDS_MAX, "7 days")];

pub(super) fn button(cx: &Context<'_>, object: Object<'_>) -> Html {
    let fields = html! {
        p.muted { "Anyone with the link can download this object until the link expires or your key is disabled." }
        @if let Some(expires) = cx.session.expires() { p.muted { "It can’t outlast your sign-in, which ends on " (time(expires)) "." } }
        label {
            "Valid for" select name="seconds" {
                @for (seconds, label) in LIFETIMES { option value=(seconds) selected[seconds == 86_400] { (label) } }
            }
        }
        @if object.version.is_none() {
            label.check { input type="checkbox" name="pin"; "Keep to this version if the object changes" }
        }
        (view::submit("share", "Create link"))
    };
    html! {
        button popovertarget="share" { "Share…" }
        (view::dialog("share", "Share a link", &cx.form(&object.url("object").action("share"), &fields)))
    }
}

/// How long the link is to last.
pub(crate) fn link_seconds(params: &Params) -> Result<u64> {
    let seconds = params
        .text("seconds")
        .parse::<u64>()
        .ok()
        .filter(|seconds| (60..=PRESIGNED_SECONDS_MAX).contains(seconds));
    seconds.ok_or_else(|| Failure::invalid("A link lasts from 1 minute to 7 days."))
}

pub(super) async fn create(cx: &Context<'_>, object: Object<'_>) -> Result<Outcome> {
    let seconds = link_seconds(&cx.params)?;
    // Also finds out now, and not when the link is opened, whether the key may read the object.
    let headers = cx.store.head(&object.s3(), None).await?;
    let version = match header_text(&headers, "x-amz-version-id") {
        _ if !cx.params.has("pin") => object.version,
        "" | "null" => {
            return Err(Failure::invalid(
                "This object was stored without versioning, so a link can’t keep to one version.",
            ));
        }
        id => Some(id),
    };
    let settings = &cx.console.settings;
    let url = cx.s3_url()?;
    let target =
        Object { version, ..object }.s3().with_some("X-Amz-Security-Token", cx.session.key.token.as_ref());
    let (path, query) = target.as_str().split_once('?').unwrap_or((target.as_str(), ""));
    let signer =
        Signer::new(&cx.session.key.access_key, cx.session.secret.expose(), &settings.region, cx.now);
    let query = signer.presign_get(&url.host, path, query, cx.now, seconds)?;
    let ends = cx.session.expires().into_iter().fold(cx.now.plus_millis(seconds * 1000), Ord::min);
    Ok(Outcome::Notice(html! {
        div.stack.grow {
            p { "This link works until " (time(ends)) "." }
            (view::copyable("Link", &format!("{url}{path}?{query}")))
        }
    }))
}
