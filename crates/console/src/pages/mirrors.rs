//! What several pages show of mirrors: their table, their warnings, and the notice above a mirror's objects.

use super::Outcome;
use crate::context::Context;
use crate::failure::Result;
use crate::url::Url;
use crate::view::format::{bytes, count, time_text};
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_client::api::mirrors::{MIRROR, Mirror, MirrorState, MirrorWarning};
use esker_s3::printable::printable;
use maud::{Html, html};

pub(super) fn url(bucket: &str) -> Url {
    Url::page("mirror").with("bucket", bucket)
}

/// Their card among the jobs.
pub(super) fn card(cx: &Context<'_>, mirrors: &[Mirror]) -> Html {
    view::card("Mirrors", "", &table(cx, "jobs", mirrors))
}

/// Its buttons post to `page`.
pub(super) fn table(cx: &Context<'_>, page: &str, mirrors: &[Mirror]) -> Html {
    let may_manage = cx.rights.on_cluster(Action::ManageMirrors);
    let button = |mirror: &Mirror| {
        let (action, label) =
            if mirror.state == MirrorState::Paused { ("resume", "Resume") } else { ("pause", "Pause") };
        cx.button(&Url::page(page).with("id", format!("{MIRROR}:{}", mirror.bucket)).action(action), label)
    };
    html! {
        table {
            thead {
                tr {
                    th { "Bucket" } th.wide { "Source" } th { "State" } th.wide { "As of" } th.number.wide { "Versions" }
                    th.number.wide { "Kept" } (view::untitled("Actions"))
                }
            }
            tbody {
                @for mirror in mirrors {
                    tr {
                        td.name { a.folder href=(Url::folder(&mirror.bucket, "")) { (mirror.bucket) } }
                        td.wide { (mirror.source.as_deref().unwrap_or_default()) }
                        td.text { (state(mirror)) @if let Some(error) = &mirror.error { div.muted { (error) } } }
                        td.wide.muted {
                            @if let Some(time) = &mirror.as_of { (time_text(time)) } @else if mirror.open { "Unknown" }
                        }
                        td.number.wide { (count(mirror.versions)) }
                        td.number.wide { (bytes(mirror.kept.bytes)) }
                        td.row-actions { a href=(url(&mirror.bucket)) { "Details" } @if may_manage { (button(mirror)) } }
                    }
                }
            }
        }
    }
}

/// The buttons dismiss all warnings of a bucket, and post to `page`.
pub(super) fn warnings(cx: &Context<'_>, page: &Url, warnings: &[MirrorWarning]) -> Html {
    let may_dismiss = cx.rights.on_cluster(Action::ManageMirrors);
    html! {
        @for warning in warnings {
            div.notice.warning {
                p.grow { "Warning: " (printable(&warning.message)) }
                @if may_dismiss { (cx.button(&page.action("dismiss").with("target", &warning.bucket), "Dismiss")) }
            }
        }
    }
}

pub(super) async fn dismiss(cx: &Context<'_>) -> Result<Outcome> {
    let bucket = cx.params.required("target")?;
    cx.store.client.dismiss_mirror_warnings(bucket).await?;
    Ok(Outcome::done(&format!("All warnings of {bucket} are dismissed.")))
}

pub(super) fn state(mirror: &Mirror) -> Html {
    match mirror.state {
        MirrorState::Filling => badge(Tone::Plain, "Filling"),
        MirrorState::Following => badge(Tone::Good, "Following"),
        MirrorState::Failing => badge(Tone::Warning, "Failing"),
        MirrorState::Paused => badge(Tone::Warning, "Paused"),
        MirrorState::Promoted => badge(Tone::Plain, "Promoted"),
    }
}

/// None unless the bucket is a mirror and the user may know that.
pub(super) async fn notice(cx: &Context<'_>, bucket: &str) -> Option<Html> {
    let mirror = cx.store.client.mirror(bucket).await.ok()?;
    let source = mirror.source.as_deref()?;
    Some(html! {
        p.notice.warning[mirror.state != MirrorState::Following] {
            (state(&mirror)) " This bucket is a read-only mirror of " (source)
            @if let Some(time) = &mirror.as_of { ", as of " (time_text(time)) }
            @else if mirror.open { ", as of an unknown time" }
            ". " a href=(url(bucket)) { "Details" }
        }
    })
}
