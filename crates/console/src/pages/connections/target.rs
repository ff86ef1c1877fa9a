//! One target: its deliveries, and testing, skipping and removing.

use super::{crumbs, target_url};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::view::format::{count, plural, span};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, fields};
use esker_client::api::targets::{
    Delivery, DeliveryState, EventFormat, MISSING, QUEUE, STORE, Target, TargetName,
};
use esker_s3::printable::printable;
use hyper::StatusCode;
use maud::{Html, html};

/// The target that a request names.
pub(super) fn named<'a>(cx: &'a Context<'_>) -> Result<TargetName<'a>> {
    Ok(TargetName { name: cx.params.required("name")?, account: cx.params.get("account") })
}

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let found = cx.store.client.target(named(cx)?).await?;
    let target = found.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "There is no such target."))?;
    let mirrors = stopping_mirrors(cx, &target).await;
    let removal = html! {
        @if let Some(messages) = target.messages {
            p { "This deletes the queue and its " (plural(messages, "message")) " for good." } (view::hidden("with-messages", "1"))
        }
        (effects(&target, &mirrors))
        (view::confirmation("remove", &target.name, "Remove target"))
    };
    let removal = cx.form(&target_url("targets", &target).action("remove"), &removal);
    let actions = html! {
        (test_button(cx, "target", &target))
        @if target.kind != MISSING { button.danger popovertarget="remove" { "Remove…" } }
    };
    let content = html! {
        (crumbs("Targets", "targets"))
        (view::heading(&target.name, kind(&target), actions))
        (skip_question(cx, &target))
        div.card { (facts(&target)) }
        (card("Buckets that send to it", "", &deliveries(&target)))
        @if target.kind != MISSING { (view::dialog("remove", "Remove this target?", &removal)) }
    };
    Ok(Page::new(&target.name, content))
}

/// Only the first account's targets lead to sources, and only that account has operators.
async fn stopping_mirrors(cx: &Context<'_>, target: &Target) -> String {
    let client = &cx.store.client;
    if target.kind != STORE || !client.own_account().await.is_ok_and(|own| own == target.account) {
        return String::new();
    }
    client.stopping_mirrors(&target.name).await
}

/// What waits once it is removed.
fn effects(target: &Target, mirrors: &str) -> Html {
    let text = target.waiting() + mirrors;
    html! { @if !text.is_empty() { p { (text) } } }
}

pub(super) fn kind(target: &Target) -> Html {
    let name = match target.kind.as_str() {
        MISSING => return badge(Tone::Bad, "Missing"),
        QUEUE => "Queue",
        STORE => "S3 store",
        "webhook" => "Webhook",
        "nats" => "NATS",
        "amqp" => "AMQP",
        "kafka" => "Kafka",
        other => other,
    };
    badge(Tone::Plain, name)
}

/// The result appears on `page`.
pub(super) fn test_button(cx: &Context<'_>, page: &str, target: &Target) -> Html {
    html! { @if target.kind != MISSING { (cx.button(&target_url(page, target).action("test"), "Test")) } }
}

fn facts(target: &Target) -> Html {
    html! {
        dl.facts {
            dt { "ARN" } dd { code { (target.arn) } }
            @if let Some(messages) = target.messages { dt { "Messages" } dd { (count(messages)) } }
            @if let Some(url) = &target.url {
                dt { "URL" } dd { (printable(url)) @if target.has_hidden_query { span.muted { " (its query is not shown)" } } }
                dt { "Secret" } dd { @if target.has_secret { "Set" } @else { "None" } }
                dt { "Trusts" } dd { @if target.ca.is_some() { "Its own CA certificates" } @else { "The system’s CA certificates" } }
            }
            @if target.format == Some(EventFormat::Minio) { dt { "Format" } dd { "MinIO’s" } }
        }
    }
}

fn deliveries(target: &Target) -> Html {
    let here = target_url("target", target);
    html! {
        @if target.deliveries.is_empty() { p.body.muted { "None. A bucket’s Settings have the rules for events and replication." } }
        @for delivery in &target.deliveries {
            div.item {
                div.grow { (delivery_state(delivery)) (progress(delivery)) }
                @if delivery.unread > 0 || delivery.error.is_some() {
                    a.button href=(here.with("skip", &delivery.bucket)) { "Skip…" }
                }
            }
        }
    }
}

pub(super) fn delivery_state(delivery: &Delivery) -> Html {
    let state = match delivery.state {
        DeliveryState::Active => badge(Tone::Plain, "Running"),
        DeliveryState::Failing => badge(Tone::Bad, "Failing"),
        DeliveryState::Paused => badge(Tone::Warning, "Paused"),
    };
    html! { (state) " From " (delivery.bucket) @if let Some(destination) = &delivery.destination { " to " (destination) } }
}

pub(super) fn progress(delivery: &Delivery) -> Html {
    html! {
        small.detail {
            (count(delivery.delivered)) " delivered"
            @if delivery.unread > 0 {
                " · " (plural(delivery.unread, "unread change")) " · "
                @if delivery.lag_unknown { "lag unknown" } @else { (span(delivery.lag_seconds)) " behind" }
            }
            @if delivery.scanning { " · comparing the existing objects" }
            @if delivery.ending { " · ending, since its rules or its bucket are gone" }
        }
        @if let Some(error) = &delivery.error { small.detail { "Last error: " (printable(error)) } }
    }
}

/// Asks before the delivery of the bucket that the address names skips anything.
fn skip_question(cx: &Context<'_>, target: &Target) -> Html {
    let chosen: Vec<_> =
        target.deliveries.iter().filter(|delivery| delivery.bucket == cx.params.text("skip")).collect();
    let Some(Delivery { bucket, .. }) = chosen.first() else { return Html::default() };
    let (one, all) = match target.kind == STORE {
        true => (
            "This leaves out the object that fails.",
            "Skip all waiting versions. The store gets the current objects, but not the versions between",
        ),
        false => (
            "This drops the event that fails. The target will never get it.",
            "Drop all waiting events. The target gets a gap message instead",
        ),
    };
    let form = html! {
        @for delivery in &chosen { div { (delivery_state(delivery)) (progress(delivery)) } }
        @if chosen.len() > 1 {
            p.notice.warning {
                "Skipping one item affects the oldest of these that is stuck. Skipping all affects "
                @if target.kind == STORE { "every one of them." } @else { "the newest bucket of this name." }
            }
        }
        p { (one) } (fields::checkbox(all, "all")) (fields::typed_name(bucket))
        div { button.primary.danger { "Skip" } }
    };
    let here = target_url("target", target);
    cx.question(
        &format!("Skip what {bucket} can’t send?"),
        &here,
        &here.action("skip").with("target", bucket),
        &form,
    )
}

pub(in crate::pages) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (client, name) = (&cx.store.client, named(cx)?);
    match action {
        "test" => {
            let tested = client.test_target(name).await?;
            Ok(Outcome::done(&format!("{} {}.", tested.name, tested.tested_text())))
        }
        "skip" => {
            let (bucket, all) = (cx.params.required("target")?, cx.params.has("all"));
            cx.params.confirm(bucket)?;
            let after = client.skip_events(name, bucket, all).await?;
            Ok(Outcome::done(&format!(
                "Skipped {} from {bucket} to {}.",
                after.skipped_text(all),
                after.name
            )))
        }
        "remove" => {
            cx.params.confirm(name.name)?;
            let before = client.target(name).await?.unwrap_or_default();
            let mirrors = stopping_mirrors(cx, &before).await;
            let removed = client.remove_target(name, cx.params.has("with-messages")).await?;
            Ok(Outcome::Notice(html! { p { (removed.name) " is removed." } (effects(&removed, &mirrors)) }))
        }
        _ => Err(Failure::unknown_action()),
    }
}
