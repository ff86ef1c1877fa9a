//! A bucket's settings, and deleting it.

use super::Outcome;
use super::buckets::versioning_badge;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Versioning, call};
use crate::url::Url;
use crate::view::format::{exact_bytes, indented};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card};
use esker_types::units::parse_bytes;
use maud::{Markup, html};

/// Configurations that are edited as S3's own documents: the subresource, a title, and what it is for.
const DOCUMENTS: [(&str, &str, &str); 3] = [
    ("policy", "Bucket policy", "Who else may use this bucket, as S3’s JSON."),
    ("lifecycle", "Lifecycle rules", "When objects and older versions are removed for good, as S3’s XML."),
    ("cors", "CORS", "Which other websites may use this bucket, as S3’s XML."),
];

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let here = Url::page("settings").with("bucket", bucket);
    let quota = match cx.store.usage(bucket).await {
        // The page must stay open to whoever has locked themselves out with a policy.
        Err(failure) if failure.is_denied() => None,
        usage => usage?.quota,
    };
    let versioning = versioning(cx, &here, cx.store.versioning(bucket).await);
    let mut documents = Vec::new();
    for (name, title, purpose) in DOCUMENTS {
        documents.push(match cx.store.configuration(bucket, name).await {
            Ok(text) => document(cx, &here, (name, title, purpose), text.as_deref()),
            Err(failure) => card(title, "", &view::unavailable(&failure)),
        });
    }
    let quota = html! {
        p.muted { "Writes are refused once all versions together reach this size. Leave it empty for no limit." }
        div.inline {
            label { "Limit" input name="quota" placeholder="500 GiB" value=[quota.map(exact_bytes)]; }
            button { "Save quota" }
        }
    };
    let content = html! {
        (view::bucket_heading(bucket, "Settings"))
        div.grid {
            (versioning)
            (card("Quota", "", &html! { div.body { (cx.form(&here.action("quota"), &quota)) } }))
            @for document in documents { (document) }
            (card("Delete this bucket", "", &html! {
                div.body.stack {
                    p.muted {
                        "Only an empty bucket can be deleted, and older versions count. " code { "esker bucket empty" }
                        " removes them."
                    }
                    div { button.danger popovertarget="delete" { "Delete bucket…" } }
                }
            }))
        }
        (view::dialog(
            "delete",
            "Delete this bucket?",
            &cx.form(&here.action("delete"), &view::confirmation("delete", bucket, "Delete bucket")),
        ))
    };
    Ok(Page::new(&format!("Settings of {bucket}"), content))
}

fn versioning(cx: &Context<'_>, here: &Url, state: Versioning) -> Markup {
    let content = html! {
        div.body.stack {
            @if state == Versioning::Enabled {
                p.muted {
                    "Every change is kept and can be undone. If you suspend this, existing versions stay, but later ones replace each other."
                }
                (cx.button(&here.action("suspend"), "Suspend versioning"))
            } @else {
                p.muted { "Without versioning, whatever is overwritten or deleted is gone for good." }
                (cx.button(&here.action("enable"), "Turn on versioning"))
            }
        }
    };
    card("Versioning", versioning_badge(state), &content)
}

fn document(
    cx: &Context<'_>,
    here: &Url,
    (name, title, purpose): (&str, &str, &str),
    text: Option<&str>,
) -> Markup {
    let fields = html! {
        label {
            "Document (leave it empty to remove it)"
            textarea name="document" rows="14" spellcheck="false" { (text.map(indented).unwrap_or_default()) }
        }
        (view::submit(name, "Save"))
    };
    let content = html! {
        div.body.stack { p.muted { (purpose) } div { button popovertarget=(name) { "Edit…" } } }
        (view::dialog(name, title, &cx.form(&here.action(name), &fields)))
    };
    card(title, if text.is_some() { badge(Tone::Good, "Set") } else { badge(Tone::Plain, "None") }, &content)
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let bucket = cx.params.bucket()?;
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
        "quota" => {
            let quota = cx.params.get("quota").map(|text| parse_bytes(&text.replace(' ', ""))).transpose();
            let quota = quota.map_err(|error| Failure::invalid(error.to_string()))?;
            ("esker-quota", quota.map(|bytes| format!("{{\"bytes\":{bytes}}}")).unwrap_or_default())
        }
        name if DOCUMENTS.iter().any(|document| document.0 == name) => {
            (name, cx.params.text("document").trim().to_owned())
        }
        _ => return Err(Failure::unknown_action()),
    };
    let url = Url::s3(bucket).flag(name);
    cx.store.send(if document.is_empty() { call::delete(&url) } else { call::put(&url, document) }).await?;
    Ok(Outcome::done("Saved."))
}
