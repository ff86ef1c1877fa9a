//! Mirrors: their card among the jobs, and the notice on a mirror's own pages.

use crate::context::Context;
use crate::url::Url;
use crate::view::format::{bytes, count, time_text};
use crate::view::{self, Tone, badge};
use esker_client::api::mirrors::{MIRROR, Mirror, MirrorState};
use maud::{Markup, html};

pub(super) fn card(cx: &Context<'_>, mirrors: &[Mirror]) -> Markup {
    let button = |mirror: &Mirror| {
        let (action, label) =
            if mirror.state == MirrorState::Paused { ("resume", "Resume") } else { ("pause", "Pause") };
        cx.button(&Url::page("jobs").with("id", format!("{MIRROR}:{}", mirror.bucket)).action(action), label)
    };
    let table = html! {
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
                        td { (button(mirror)) }
                    }
                }
            }
        }
    };
    view::card("Mirrors", "The command esker mirror adds and promotes them.", &table)
}

fn state(mirror: &Mirror) -> Markup {
    match mirror.state {
        MirrorState::Filling => badge(Tone::Plain, "Filling"),
        MirrorState::Following => badge(Tone::Good, "Following"),
        MirrorState::Failing => badge(Tone::Warning, "Failing"),
        MirrorState::Paused => badge(Tone::Warning, "Paused"),
        MirrorState::Promoted => badge(Tone::Plain, "Promoted"),
    }
}

/// None unless the bucket is a mirror and the user may know that.
pub(super) async fn notice(cx: &Context<'_>, bucket: &str) -> Option<Markup> {
    let mirror = cx.store.client.mirror(bucket).await.ok()?;
    let source = mirror.source.as_deref()?;
    Some(html! {
        p.notice.warning[mirror.state != MirrorState::Following] {
            (state(&mirror)) " This bucket is a read-only mirror of " (source)
            @if let Some(time) = &mirror.as_of { ", as of " (time_text(time)) }
            @else if mirror.open { ", as of an unknown time" }
            "."
        }
    })
}
