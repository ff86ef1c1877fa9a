//! One mirror, and promoting it.
//!
//! A planned promotion needs an operator of each cluster, and the console has no keys but the session's. So it takes one step
//! in each cluster's console. The servers refuse the steps in the wrong order.

use super::crumbs;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::{Outcome, mirrors};
use crate::url::Url;
use crate::view::format::{bytes, count, period, plural, span, time_text};
use crate::view::layout::Page;
use crate::view::{self, card, fields};
use esker_access::Action;
use esker_client::api::mirrors::{Keep, Mirror, Obstacle, deny_statements};
use esker_s3::printable::printable;
use hyper::StatusCode;
use maud::{Html, html};

const WITH_SETTINGS: &str =
    "Apply the source’s default encryption, tags, website, CORS and lifecycle rules, the last paused";

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let mirror = cx.store.client.mirror(cx.params.bucket()?).await?;
    let may_promote = mirror.open && cx.rights.on_cluster(Action::ManageMirrors);
    let open =
        html! { @if mirror.open { a.button href=(Url::folder(&mirror.bucket, "")) { "Open the bucket" } } };
    let content = html! {
        (crumbs("Mirrors", "mirrors"))
        (view::heading(&mirror.bucket, mirrors::state(&mirror), open))
        (mirrors::warnings(cx, &mirrors::url(&mirror.bucket), &mirror.warnings))
        div.card data-poll[!mirror.open] { (facts(&mirror)) }
        (denies(&mirror))
        @if let Some(source) = mirror.source.as_deref().filter(|_| may_promote) {
            div.grid { (planned(cx, &mirror, source)) (forced(cx, &mirror, source)) }
        }
    };
    Ok(Page::new(&format!("The mirror {}", mirror.bucket), content))
}

fn facts(mirror: &Mirror) -> Html {
    let keeps = match mirror.keep_removed {
        Keep::Nothing => "Not kept".to_owned(),
        Keep::Seconds(seconds) => format!("Kept for {}", period(seconds)),
        Keep::Forever => "Kept forever".to_owned(),
    };
    html! {
        dl.facts {
            @if let Some(source) = &mirror.source {
                dt { "Source" } dd { (source) }
                dt { "Has" } dd { @if mirror.open { (how_far(mirror)) } @else { "a part of it. It can be read once it is filled." } }
            }
            @if let Some(error) = &mirror.error { dt { "Last error" } dd { (printable(error)) } }
            dt { "Versions" } dd { (count(mirror.versions)) }
            dt { "Removed versions" } dd { (keeps) "; now " (count(mirror.kept.count)) " (" (bytes(mirror.kept.bytes)) ")" }
            @if let Some(rate) = mirror.rate { dt { "Rate limit" } dd { (bytes(rate)) " a second" } }
        }
    }
}

fn how_far(mirror: &Mirror) -> Html {
    html! {
        "all changes as of "
        @if let Some((time, lag)) = mirror.as_of.as_ref().zip(mirror.lag_seconds) { (time_text(time)) " (" (span(lag)) " ago)" }
        @else { "an unknown time" }
        @if mirror.behind > 0 { ", but lacks " (plural(mirror.behind, "known change")) " of its source" }
        "."
    }
}

/// The source's Deny statements, which nobody should believe to protect the mirror too.
fn denies(mirror: &Mirror) -> Html {
    let statements = deny_statements(&mirror.source_settings);
    let list = html! {
        p.body { "They do not apply here. Add those that you need to this bucket’s own policy." }
        @for (_, statement) in &statements { pre { (format!("{statement:#}")) } }
    };
    html! { @if !statements.is_empty() { (card("The source’s Deny statements", "", &list)) } }
}

fn planned(cx: &Context<'_>, mirror: &Mirror, source: &str) -> Html {
    let of = source.split_once('/').map_or(source, |(_, of)| of);
    let obstacle = mirror.obstacle().map(|obstacle| match obstacle {
        Obstacle::Paused => "Don’t begin now: this mirror is paused. Resume it first.",
        Obstacle::Failing => "Don’t begin now: this mirror fails. Remove the cause first.",
        Obstacle::Lag => "Don’t begin now: this mirror lags. Reload this page until it has caught up.",
    });
    let finish = html! { (fields::checkbox(WITH_SETTINGS, "with-settings")) div { button.primary { "Finish promotion" } } };
    let steps = html! {
        div.body.stack {
            p.muted { "No write is lost, and the source then follows this bucket. It needs a target that leads back here." }
            p { strong { "Step 1." } " In the source’s console, open Connections, Mirrors, Hand over…, and enter these values." }
            @if let Some(obstacle) = obstacle { p.notice.warning { (obstacle) } }
            @else {
                (view::copyable("Bucket", of)) (view::copyable("Mirror", &mirror.bucket))
                (view::copyable("Reader", mirror.reader.as_deref().unwrap_or_default()))
            }
            p { strong { "Step 2." } " Finish here at once. Neither side takes writes in between." }
            (cx.form(&mirrors::url(&mirror.bucket).action("promote"), &finish))
            p.muted { code { "esker mirror promote " (mirror.bucket) " --source-profile NAME" } " takes both steps." }
        }
    };
    card("Planned promotion", "", &steps)
}

fn forced(cx: &Context<'_>, mirror: &Mirror, source: &str) -> Html {
    let form = html! {
        p { (mirror.bucket) " has " (how_far(mirror)) " Later changes of " (source) " will not arrive." }
        @for (name, _) in deny_statements(&mirror.source_settings) {
            p.notice.warning { "The Deny statement " (printable(&name)) " of the source’s policy does not apply here." }
        }
        (view::hidden("force", "1"))
        (fields::checkbox(WITH_SETTINGS, "with-settings"))
        (view::confirmation("force", &mirror.bucket, "Promote by force"))
    };
    let form = cx.form(&mirrors::url(&mirror.bucket).action("promote"), &form);
    let content = html! {
        div.body.stack {
            p.muted { "This opens the mirror for writes at once. The source may still take writes too, so keep clients away from it." }
            div.actions { button.danger popovertarget="force" { "Promote by force…" } }
        }
        (view::dialog("force", "Promote this mirror by force?", &form))
    };
    card("If the source is gone", "", &content)
}

async fn promote(cx: &Context<'_>) -> Result<Outcome> {
    let (client, bucket) = (&cx.store.client, cx.params.bucket()?);
    let (force, with_settings) = (cx.params.has("force"), cx.params.has("with-settings"));
    if force {
        cx.params.confirm(bucket)?;
    }
    // The server accepts a repetition, but the notice would then promise what this request has not done.
    let Some(source) = client.mirror(bucket).await?.source else {
        return Err(Failure::new(
            StatusCode::CONFLICT,
            format!("{bucket} is promoted already. Reload the page."),
        ));
    };
    let promoted = client.promote(bucket, force, with_settings).await.map_err(|error| {
        match !force && error.is("InvalidBucketState") {
            true => Failure::from(error).after("The mirror was not promoted; check that step 1 is done."),
            false => Failure::from(error),
        }
    })?;
    Ok(Outcome::Notice(html! {
        div {
            p {
                (bucket) " takes writes, with all changes up to " (promoted.sequence) ". " (source)
                @if force { " may still take writes too: keep clients away from it." } @else { " is now its mirror." }
            }
            @for setting in &promoted.source_settings { p { "The source’s " (setting.name) ": " (setting.fate(with_settings)) "." } }
        }
    }))
}

pub(in crate::pages) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    match action {
        "promote" => promote(cx).await,
        "dismiss" => mirrors::dismiss(cx).await,
        _ => Err(Failure::unknown_action()),
    }
}
