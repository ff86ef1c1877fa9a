//! A version's headers, tags and lock.

use super::{Object, content};
use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::security::header_text;
use crate::store::{Fields as _, call};
use crate::view::format::{bytes, moment, parse_moment, plural, time, time_field, time_text};
use crate::view::{self, card};
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::times::parse_http_date;
use esker_s3::xml::{Element, Writer};
use esker_types::Timestamp;
use hyper::HeaderMap;
use maud::{Html, html};

/// Headers that are shown, with their labels. Checksums and user metadata are shown too.
const HEADERS: [(&str, &str); 9] = [
    ("content-type", "Type"),
    ("x-amz-server-side-encryption", "Encryption"),
    ("x-amz-storage-class", "Storage class"),
    ("x-amz-expiration", "Expires"),
    ("cache-control", "Cache control"),
    ("content-disposition", "Disposition"),
    ("content-encoding", "Encoding"),
    ("content-language", "Language"),
    ("x-amz-website-redirect-location", "Redirects to"),
];

pub(super) async fn show(
    cx: &Context<'_>,
    may: &BucketRights<'_>,
    object: Object<'_>,
    headers: &HeaderMap,
) -> Html {
    let tagging = cx.store.xml(call::get(&object.s3().flag("tagging")), "Tagging").await;
    let can_lock = matches!(cx.store.configuration(object.bucket, "object-lock").await, Ok(Some(_)));
    html! {
        (card("Details", "", &details(headers)))
        @if let Ok(tagging) = tagging { (tags(cx, may, object, &tagging.into_child("TagSet"))) }
        @if can_lock { (lock(cx, may, object, headers)) }
    }
}

fn details(headers: &HeaderMap) -> Html {
    let named = HEADERS.iter().filter_map(|(name, label)| Some(((*label).to_owned(), headers.get(*name)?)));
    let others = headers.iter().filter_map(|(name, value)| {
        let checksum = name
            .as_str()
            .strip_prefix("x-amz-checksum-")
            .filter(|name| *name != "type")
            .map(str::to_uppercase);
        Some((checksum.or_else(|| name.as_str().strip_prefix("x-amz-meta-").map(str::to_owned))?, value))
    });
    let size = content::size(headers);
    let saved = parse_http_date(header_text(headers, "last-modified")).unwrap_or(0);
    html! {
        dl.facts {
            dt { "Size" } dd title=(plural(size, "byte")) { (bytes(size)) }
            dt { "Saved" } dd { (time(Timestamp::from_millis(saved * 1000))) }
            @for (label, value) in named.chain(others) {
                dt { (label) } dd { (String::from_utf8_lossy(value.as_bytes())) }
            }
            @for (name, label) in [("x-amz-version-id", "Version"), ("etag", "ETag")] {
                @let value = header_text(headers, name).trim_matches('"');
                @if !value.is_empty() {
                    dt { (label) }
                    dd.id {
                        input.mono readonly value=(value) aria-label=(label);
                        button.scripted type="button" data-copy aria-label={ "Copy " (label) } { "Copy" }
                    }
                }
            }
        }
    }
}

fn tags(cx: &Context<'_>, may: &BucketRights<'_>, object: Object<'_>, set: &Element) -> Html {
    let tags: Vec<_> = set.all("Tag").map(|tag| (tag.field("Key"), tag.field("Value"))).collect();
    let fields = html! { (view::tag_fields(&tags)) (view::submit("tags", "Save tags")) };
    let edit =
        if object.version.is_some() { Action::PutObjectVersionTagging } else { Action::PutObjectTagging };
    let content = html! {
        @if tags.is_empty() { p.body.muted { "No tags." } }
        @else { dl.facts { @for (name, value) in &tags { dt { (name) } dd { (value) } } } }
        (view::dialog("tags", "Edit tags", &cx.form(&object.url("object").action("tagging"), &fields)))
    };
    card(
        "Tags",
        html! { @if may.under(edit, object.key) { button popovertarget="tags" { "Edit tags" } } },
        &content,
    )
}

fn lock(cx: &Context<'_>, may: &BucketRights<'_>, object: Object<'_>, headers: &HeaderMap) -> Html {
    let mode = header_text(headers, "x-amz-object-lock-mode");
    let until = header_text(headers, "x-amz-object-lock-retain-until-date");
    let (hold, toggled, label) = match header_text(headers, "x-amz-object-lock-legal-hold") {
        "ON" => ("On", "OFF", "Lift legal hold"),
        _ => ("Off", "ON", "Place legal hold"),
    };
    let fields = html! {
        (time_field("Keep until", "until", parse_moment(until)))
        label.check {
            input type="radio" name="mode" value="GOVERNANCE" checked[mode != "COMPLIANCE"];
            "Governance: users with a special permission can lift it"
        }
        label.check {
            input type="radio" name="mode" value="COMPLIANCE" checked[mode == "COMPLIANCE"];
            "Compliance: nobody can lift or shorten it, not even root"
        }
        (view::submit("retention", "Lock"))
    };
    let here = object.url("object");
    let content = html! {
        dl.facts {
            dt { "Retention" }
            dd { @if mode.is_empty() { "None" } @else { "Until " (time_text(until)) " (" (mode.to_lowercase()) ")" } }
            dt { "Legal hold" } dd { (hold) }
        }
        div.card-foot.actions {
            @if may.under(Action::PutObjectRetention, object.key) { button popovertarget="retention" { "Set retention…" } }
            @if may.under(Action::PutObjectLegalHold, object.key) {
                (cx.button(&here.action("legal-hold").with("target", toggled), label))
            }
        }
        (view::dialog("retention", "Lock this version", &cx.form(&here.action("retention"), &fields)))
    };
    card("Lock", "", &content)
}

/// Puts the subresource that `action` names.
pub(super) async fn change(cx: &Context<'_>, object: Object<'_>, action: &str) -> Result<Outcome> {
    let document = document(&cx.params, action)?;
    cx.store.send(call::put(&object.s3().flag(action), document)).await?;
    Ok(Outcome::done("Saved."))
}

/// The form's document for the subresource that `action` names.
pub(crate) fn document(params: &Params, action: &str) -> Result<String> {
    Ok(match action {
        "tagging" => params.tagging(),
        "legal-hold" => Writer::document("LegalHold", None, |w| w.text("Status", params.text("target"))),
        "retention" => {
            let until = parse_moment(params.text("until"))
                .ok_or_else(|| Failure::invalid("Enter a date and a time."))?;
            Writer::document("Retention", None, |w| {
                w.text("Mode", params.text("mode"));
                w.text("RetainUntilDate", moment(until));
            })
        }
        _ => return Err(Failure::unknown_action()),
    })
}
