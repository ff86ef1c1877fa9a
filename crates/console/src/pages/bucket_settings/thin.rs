//! A bucket's thin versions.

use super::Settings;
use crate::context::Context;
use crate::failure::Result;
use crate::pages::Outcome;
use crate::view::format::{bytes, plural, time};
use crate::view::{self, Tone, badge, card};
use esker_access::Action;
use esker_client::api::thin::{Census, Pass, ThinSetting, ThinStatus};
use esker_s3::printable::printable;
use maud::{Html, html};

const TITLE: &str = "Thin versions";

impl Settings<'_> {
    pub(super) async fn thin(&self) -> Html {
        if !self.cx.rights.on_cluster(Action::ThinBucket) {
            return Html::default();
        }
        let status = match self.cx.store.client.thin_status(self.bucket).await {
            Ok(status) => status,
            Err(error) => return card(TITLE, "", &view::unavailable(&error.into())),
        };
        let state = match (&status.obstacle, status.setting.is_on()) {
            (Some(_), _) => badge(Tone::Warning, "Waiting"),
            (None, true) => badge(Tone::Good, "On"),
            (None, false) => badge(Tone::Plain, "Off"),
        };
        let content = html! {
            @if status.setting.is_on() || status.last.is_some() || status.running.is_some() { (facts(&status)) }
            div.body.stack {
                p.muted {
                    "Thin versions are compressed, or stored as deltas. Clients see no change. "
                    code { "esker thin estimate" } " tells what that would save."
                }
                div.actions { (self.thin_controls(&status)) }
            }
        };
        card(TITLE, state, &content)
    }

    fn thin_controls(&self, status: &ThinStatus) -> Html {
        let dialog = |verb: &str, (button, title, submit): (&str, &str, &str), fields: Html| {
            let form = self.cx.form(&self.action(verb), &html! { (fields) (view::submit(verb, submit)) });
            html! { button popovertarget=(verb) { (button) } (view::dialog(verb, title, &form)) }
        };
        let (setting, thin) = (status.setting, status.known_thin());
        let fields = html! {
            label.check { input type="checkbox" name="compress" checked[setting.compress]; "Compress versions" }
            label.check { input type="checkbox" name="history" checked[setting.history]; "Store older versions as deltas" }
            label.check {
                input type="checkbox" name="allow-encrypted" checked[setting.allow_encrypted];
                "Include encrypted versions, whose stored sizes then reveal something about their content"
            }
            p.muted { "Files that clients compress or encrypt gain nothing. A lost base costs all its deltas." }
        };
        let room = html! {
            p {
                "This turns thinning off. "
                @if let Some(thin) = thin {
                    "It needs room for about " (bytes(thin.bytes)) ", before replicas and parity. The thin data, "
                    (bytes(thin.stored_bytes)) ", is freed afterwards."
                } @else { "No pass has counted thin versions; any that there are need room for their full size." }
            }
        };
        html! {
            (dialog("thin", ("Edit thinning…", TITLE, "Save thinning"), fields))
            @if setting.is_on() { (self.cx.button(&self.action("thin-run"), "Thin now")) }
            @if setting.is_on() || thin.is_some() {
                (dialog("thin-expand", ("Make whole…", "Make every version whole?", "Make whole"), room))
            }
        }
    }
}

fn facts(status: &ThinStatus) -> Html {
    html! {
        dl.facts {
            dt { "Setting" } dd { (status.setting.to_string()) }
            @if let Some(last) = &status.last {
                dt { "Size" } dd { (sizes(last)) }
                (details(&last.census))
            }
            @if let Some(Pass { goal, began, census, .. }) = &status.running {
                dt { "Under way" }
                dd { (goal.to_string()) " since " (time(began.0)) ": " (plural(census.count(), "version")) " examined" }
            }
            @if let Some(obstacle) = &status.obstacle { dt { "Waiting" } dd { (printable(obstacle)) } }
        }
    }
}

/// What a bucket's versions take, as of a pass.
pub(crate) fn sizes(Pass { census, updated, .. }: &Pass) -> Html {
    html! { (bytes(census.logical_bytes())) " stored in " (bytes(census.stored_bytes())) ", as of " (time(updated.0)) }
}

fn details(census: &Census) -> Html {
    html! {
        @for (name, total) in [("Compressed", census.compressed), ("Deltas", census.deltas)] {
            @if total.count > 0 {
                dt { (name) } dd { (plural(total.count, "version")) ", " (bytes(total.bytes)) " in " (bytes(total.stored_bytes)) }
            }
        }
        @if census.stranded.count > 0 {
            dt { "Stranded" }
            dd { (plural(census.stranded.count, "delta")) ", with " (bytes(census.stranded.bytes)) " of bases that no version of their key uses" }
        }
        @if !census.skipped.is_empty() {
            dt { "Skipped" }
            dd { @for (why, held) in &census.skipped { div { (plural(held.count, "version")) ": " (why.to_string()) } } }
        }
        @if census.failed > 0 {
            dt { "Failed" }
            dd { (plural(census.failed, "version")) @for name in &census.failures { div { (printable(name)) } } }
        }
    }
}

pub(super) async fn set(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    let [compress, history, allow_encrypted] =
        ["compress", "history", "allow-encrypted"].map(|name| cx.params.has(name));
    cx.store.client.set_thin(bucket, ThinSetting { compress, history, allow_encrypted }).await?;
    Ok(Outcome::done("Saved."))
}

pub(super) async fn run(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    cx.store.client.run_thin(bucket).await?;
    Ok(Outcome::done("A pass has begun."))
}

pub(super) async fn expand(cx: &Context<'_>, bucket: &str) -> Result<Outcome> {
    cx.store.client.expand_thin(bucket).await?;
    Ok(Outcome::done("Thinning is off, and a pass is making every version whole."))
}
