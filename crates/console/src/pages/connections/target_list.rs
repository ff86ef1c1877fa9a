//! The targets of all accounts, and adding one.

use super::target::{self, delivery_state, kind, progress};
use super::{heading, target_url};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::url::Url;
use crate::view::format::plural;
use crate::view::layout::Page;
use crate::view::{self, fields};
use esker_client::api::targets::{EventFormat, NewTarget, Target};
use esker_s3::printable::printable;
use maud::{Html, html};

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let mut targets = cx.store.client.targets(None).await?.targets;
    targets.sort_by_key(|target| target.deliveries.iter().all(|delivery| delivery.error.is_none()));
    let add = html! { button.primary popovertarget="add" { "Add a target…" } };
    let content = html! {
        (heading(cx, "Targets", "Where buckets send their events and copies, and where mirrors read.", add))
        div.card {
            @if targets.is_empty() { (view::empty("No targets", "Add a webhook, a broker or another S3 store. Then name it in a bucket’s settings.")) }
            @else { (table(cx, &targets)) }
        }
        (view::dialog("add", "Add a target", &cx.form(&Url::page("targets").action("add"), &form())))
    };
    Ok(Page::new("Targets", content))
}

fn table(cx: &Context<'_>, targets: &[Target]) -> Html {
    let has_accounts = targets.iter().any(|target| target.account != targets[0].account);
    html! {
        table.jobs {
            thead.unseen { tr { th { "Target" } th { "Kind" } th { "Actions" } } }
            tbody {
                @for target in targets {
                    tr {
                        td.name {
                            a href=(target_url("target", target)) { (target.name) }
                            @if has_accounts { small.detail { "Account " (target.account) } }
                            @if let Some(url) = &target.url { small.detail { (printable(url)) } }
                            @if let Some(messages) = target.messages { small.detail { (plural(messages, "message")) } }
                            @for delivery in &target.deliveries { div { (delivery_state(delivery)) (progress(delivery)) } }
                        }
                        td { (kind(target)) }
                        td.row-actions { (target::test_button(cx, "targets", target)) }
                    }
                }
            }
        }
    }
}

/// No field gets a value, so that a secret is never sent back.
fn form() -> Html {
    html! {
        div.pair { (view::field("Name", "name")) (fields::optional("Account", "account", "The first")) }
        (view::field("URL, without credentials", "url"))
        p.muted {
            code { "https://HOST/PATH" } ", " code { "nats://HOST/SUBJECT" } ", " code { "amqp://HOST/VHOST?exchange=E&key=K" } ", "
            code { "kafka://HOST/TOPIC" } ", or " code { "s3+https://HOST" } " for another store."
        }
        label { "Secret (optional)" input type="password" name="secret" autocomplete="new-password"; }
        p.muted {
            "For a webhook " code { "bearer:TOKEN" } ", " code { "basic:USER:PASSWORD" } " or " code { "hmac:KEY" } "; for a broker "
            code { "USER:PASSWORD" } "; for a store " code { "ACCESS_KEY:SECRET_KEY" } ". It is never shown again."
        }
        label { "CA certificates to trust, in PEM (optional)" textarea name="ca" rows="3" spellcheck="false" {} }
        label {
            "Format of events"
            select name="format" {
                option value="" { "As it is; S3’s for a new target" } option value="s3" { "S3’s" } option value="minio" { "MinIO’s" }
            }
        }
        (fields::checkbox("Replace the URL, secret and CA of the target with this name", "replace"))
        (view::submit("add", "Add target"))
    }
}

pub(in crate::pages) async fn add(cx: &Context<'_>) -> Result<Outcome> {
    // A space that was pasted along would silently become part of a key or a password.
    let (secret, ca) = (cx.params.text("secret").trim(), cx.params.text("ca").trim());
    let new = NewTarget {
        url: cx.params.required("url")?.trim().to_owned(),
        secret: (!secret.is_empty()).then(|| secret.to_owned()),
        ca: (!ca.is_empty()).then(|| format!("{}\n", ca.replace("\r\n", "\n"))),
        replace: cx.params.has("replace"),
        format: cx
            .params
            .get("format")
            .map(|name| if name == "minio" { EventFormat::Minio } else { EventFormat::S3 }),
    };
    if new.replace
        && new.secret.is_none()
        && cx.store.client.target(target::named(cx)?).await?.is_some_and(|old| old.has_secret)
    {
        return Err(Failure::invalid(
            "Enter the target’s secret again. To do without one, remove the target and add it anew.",
        ));
    }
    let added = cx.store.client.add_target(target::named(cx)?, &new).await?;
    Ok(Outcome::Go(target_url("target", &added)))
}
