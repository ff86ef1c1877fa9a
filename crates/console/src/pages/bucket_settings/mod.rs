//! A bucket's settings, and deleting it. A card is shown to those who may read its setting, and its controls to those who may change it.

pub(super) mod access;
mod deliveries;
mod events;
mod logging;
pub(super) mod protection;
mod replication;
pub(super) mod thin;
pub(super) mod website;

use super::frame::{self, Frame};
use super::{Outcome, users};
use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::store::{Fields as _, Traits, Versioning, call};
use crate::url::Url;
use crate::view::format::exact_bytes;
use crate::view::layout::Page;
use crate::view::{self, card};
use deliveries::Deliveries;
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::xml::Element;
use esker_types::units::parse_bytes;
use hyper::StatusCode;
use maud::{Html, ToHtml, html};

/// What the cards have in common.
struct Settings<'a> {
    cx: &'a Context<'a>,
    bucket: &'a str,
    may: &'a BucketRights<'a>,
    traits: Traits,
    versioning: Versioning,
}

/// A form in a dialog, and the button that opens it.
struct Editor<'a> {
    /// The form's action, and the dialog's id.
    verb: &'a str,
    needs: Action,
    button: &'a str,
    title: &'a str,
    submit: &'a str,
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let frame = Frame::of(cx, bucket, "").await;
    if frame.may.is_missing() {
        // Its refusal says why.
        cx.store.usage(bucket).await?;
    }
    let (traits, versioning) = (cx.store.traits(bucket, &frame.may).await, cx.store.versioning(bucket).await);
    let page = Settings { cx, bucket, may: &frame.may, traits, versioning };
    let deliveries = Deliveries::of(cx, bucket).await;
    let cards = [
        page.versioning(),
        page.lock().await,
        page.public_access().await,
        page.policy().await,
        page.events(&deliveries).await,
        page.replication(&deliveries).await,
        page.website().await,
        page.logging().await,
        page.cors().await,
        page.encryption().await,
        page.tags().await,
        page.quota().await,
        page.thin().await,
        page.erasing(),
        page.deletion(),
    ];
    let grant = users::access::dialog(cx, None, bucket).await;
    let content = html! {
        (frame.crumbs("", None)) (frame::titled(bucket, page.traits, grant)) (frame.tabs("Settings"))
        (page.event_question()) (page.replication_question())
        div.grid { @for card in cards { (card) } }
    };
    Ok(Page::new(&format!("Settings of {bucket}"), content))
}

impl Settings<'_> {
    fn url(&self) -> Url {
        Url::page("settings").with("bucket", self.bucket)
    }

    fn action(&self, verb: &str) -> Url {
        self.url().action(verb)
    }

    fn editor(&self, Editor { verb, needs, button, title, submit }: Editor<'_>, fields: &Html) -> Html {
        html! {
            @if self.may.on_bucket(needs) {
                button popovertarget=(verb) { (button) }
                (view::dialog(verb, title, &self.cx.form(&self.action(verb), &html! { (fields) (view::submit(verb, submit)) })))
            }
        }
    }

    fn button(&self, needs: Action, verb: &str, label: &str) -> Html {
        html! { @if self.may.on_bucket(needs) { (self.cx.button(&self.action(verb), label)) } }
    }

    /// The card of a configuration, which `show` makes of its document, if there is one.
    async fn card_of(
        &self,
        title: &str,
        (name, needs): (&str, Action),
        show: impl FnOnce(Option<&str>) -> Result<(Html, Html, Html)>,
    ) -> Html {
        if !self.may.on_bucket(needs) {
            return Html::default();
        }
        match self
            .cx
            .store
            .configuration(self.bucket, name)
            .await
            .and_then(|document| show(document.as_deref()))
        {
            Ok((state, text, controls)) => setting(title, state, text, controls),
            Err(failure) => card(title, "", &view::unavailable(&failure)),
        }
    }

    async fn tags(&self) -> Html {
        let show = |document: Option<&str>| {
            let set = document.map(|xml| Element::parse_reply(xml.as_bytes(), "Tagging")).transpose()?;
            let set = set.unwrap_or_default().into_child("TagSet");
            let tags: Vec<_> = set.all("Tag").map(|tag| (tag.field("Key"), tag.field("Value"))).collect();
            let text = html! {
                @if tags.is_empty() { "No tags." }
                @for (name, value) in &tags { span.tag { (name) @if !value.is_empty() { ": " (value) } } " " }
            };
            let editor = Editor {
                verb: "tagging",
                needs: Action::PutBucketTagging,
                button: "Edit tags…",
                title: "Edit tags",
                submit: "Save tags",
            };
            Ok((Html::default(), text, self.editor(editor, &view::tag_fields(&tags))))
        };
        self.card_of("Tags", ("tagging", Action::GetBucketTagging), show).await
    }

    async fn quota(&self) -> Html {
        if !self.may.on_bucket(Action::PutBucketQuota) {
            return Html::default();
        }
        let quota = match self.cx.store.usage(self.bucket).await {
            Ok(usage) => usage.quota,
            Err(failure) if failure.is_denied() => None,
            Err(failure) => return card("Quota", "", &view::unavailable(&failure)),
        };
        let fields = html! {
            div.inline {
                label { "Limit" input name="quota" placeholder="500 GiB" value=[quota.map(exact_bytes)]; }
                button { "Save quota" }
            }
        };
        let text =
            "Writes are refused once all versions together reach this size. Leave it empty for no limit.";
        setting("Quota", "", text, self.cx.form(&self.action("quota"), &fields))
    }

    fn erasing(&self) -> Html {
        let text = "Removes a key or a folder for good, also from snapshots and from the nodes’ files. You see a plan first.";
        html! {
            @if self.cx.rights.on_cluster(Action::EraseData) {
                (setting("Erase a key", "", text, super::erase::link(self.cx, self.bucket, "")))
            }
        }
    }

    fn deletion(&self) -> Html {
        let text = html! {
            "Only an empty bucket can be deleted, and older versions count. " code { "esker bucket empty" } " removes them."
        };
        let form =
            self.cx.form(&self.action("delete"), &view::confirmation("delete", self.bucket, "Delete bucket"));
        let controls = html! {
            button.danger popovertarget="delete" { "Delete bucket…" } (view::dialog("delete", "Delete this bucket?", &form))
        };
        html! { @if self.may.on_bucket(Action::DeleteBucket) { (setting("Delete this bucket", "", text, controls)) } }
    }
}

fn setting(title: &str, state: impl ToHtml, text: impl ToHtml, controls: impl ToHtml) -> Html {
    card(title, state, &html! { div.body.stack { p.muted { (text) } div.actions { (controls) } } })
}

fn no_such_rule() -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "The bucket no longer has this rule. Reload the page.")
}

/// None if the field was emptied.
pub(crate) fn quota_document(params: &Params) -> Result<Option<String>> {
    let quota = params.get("quota").map(|text| parse_bytes(&text.replace(' ', ""))).transpose();
    let quota = quota.map_err(|error| Failure::invalid(error.to_string()))?;
    Ok(quota.map(|bytes| format!("{{\"bytes\":{bytes}}}")))
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (bucket, client) = (cx.params.bucket()?, &cx.store.client);
    let (name, document) = match action {
        "enable" => {
            return cx
                .store
                .set_versioning(bucket, "Enabled")
                .await
                .map(|()| Outcome::done("Versioning is on."));
        }
        "suspend" => {
            return cx
                .store
                .set_versioning(bucket, "Suspended")
                .await
                .map(|()| Outcome::done("Versioning is suspended."));
        }
        "delete" => {
            cx.params.confirm(bucket)?;
            cx.store.send(call::delete(&Url::s3(bucket))).await?;
            return Ok(Outcome::Go(Url::page("")));
        }
        "publish" | "unpublish" => return access::change_public(cx, action).await,
        "add-event" => return events::add(cx, bucket).await,
        "remove-event" => return events::remove(cx, bucket).await,
        "add-replication" => return replication::add(cx, bucket).await,
        "remove-replication" => return replication::remove(cx, bucket).await,
        "logging" => return logging::set(cx, bucket).await,
        "test-logging" => return logging::test(cx, bucket).await,
        "no-logging" => return logging::stop(cx, bucket).await,
        "thin" => return thin::set(cx, bucket).await,
        "thin-run" => return thin::run(cx, bucket).await,
        "thin-expand" => return thin::expand(cx, bucket).await,
        "quota" => ("esker-quota", quota_document(&cx.params)?),
        "policy" => (action, access::typed(cx).map(str::to_owned)),
        "cors" => (action, access::typed(cx).map(access::cors_document).transpose()?),
        "tagging" => (action, Some(cx.params.tagging())),
        "object-lock" => (action, Some(protection::lock_document(&cx.params)?)),
        "encryption" => {
            let stored = cx.store.configuration(bucket, action).await?;
            (action, Some(protection::encryption_document(&cx.params, stored.as_deref())?))
        }
        "website" => {
            let stored = cx.store.configuration(bucket, action).await?;
            (action, Some(website::document(&cx.params, stored.as_deref())?))
        }
        "no-website" => ("website", None),
        _ => return Err(Failure::unknown_action()),
    };
    client.configure(bucket, name, document).await?;
    Ok(Outcome::done("Saved."))
}
