//! Erasing a key or a folder: the server's plan, and the form that starts the job.

use super::Outcome;
use super::frame::Frame;
use crate::context::Context;
use crate::failure::Result;
use crate::url::{Url, split_key};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card};
use esker_access::Action;
use esker_client::api::erase::ErasePlan;
use esker_s3::printable::printable;
use maud::{Html, html};

/// The way to the plan for a key or a folder, for those who may erase.
pub(super) fn link(cx: &Context<'_>, bucket: &str, key: &str) -> Html {
    html! {
        @if cx.rights.on_cluster(Action::EraseData) {
            a.button.danger href=(Url::of_key("erase", bucket, key)) { "Erase…" }
        }
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let (bucket, key) = (cx.params.bucket()?, cx.params.text("key"));
    let folder = split_key(key).0;
    let plan = match key {
        "" => Html::default(),
        _ => {
            let found = cx.store.client.plan_erase(bucket, key).await?;
            if cx.store.client.lacks_slash(&found).await? { as_folder(bucket, key) } else { plan(cx, &found) }
        }
    };
    let content = html! {
        (Frame::of(cx, bucket, folder).await.crumbs(folder, None))
        (view::heading("Erase for good", "Removes a key or a folder from the bucket, its snapshots and every node’s files.", ""))
        div.card {
            form.inline.body action="/ui/erase" {
                (view::hidden("bucket", bucket))
                label.grow { "Key, or a folder with / at its end" input name="key" value=(key) required autocapitalize="off" spellcheck="false"; }
                button { "Show the plan" }
            }
        }
        (plan)
    };
    Ok(Page::new(&format!("Erase in {bucket}"), content))
}

fn as_folder(bucket: &str, key: &str) -> Html {
    let advice = html! {
        a href=(Url::of_key("erase", bucket, &format!("{key}/"))) { "Show the plan for all of it" }
        ". If you mean a deleted key of that name, enter any unused name."
    };
    html! { div.card { (view::empty("This is a folder", advice)) } }
}

fn plan(cx: &Context<'_>, plan: &ErasePlan) -> Html {
    let ErasePlan { bucket, key, holders, notes, needs_mfa } = plan;
    let table = html! {
        @if !plan.has_data() {
            (view::empty("No version, upload or snapshot has this", "Check the spelling."))
        }
        @if !holders.is_empty() {
            table {
                thead.unseen { tr { th { "Holder" } th { "Result" } } }
                tbody {
                    @for holder in holders {
                        tr {
                            td.name { (printable(&holder.to_string())) @if let Some(remedy) = &holder.remedy { small.detail { (remedy) } } }
                            td { @if holder.remedy.is_some() { (badge(Tone::Warning, "Will stay")) } @else { (badge(Tone::Plain, "Will go")) } }
                        }
                    }
                }
            }
        }
    };
    let fields = html! {
        div.stack {
            @for note in notes { p.muted { (note) } }
            @if !plan.has_data() {
                label.check { input type="checkbox" name="deleted" required; "Its versions are deleted already: erase their bytes" }
            }
            @if *needs_mfa { (view::field("MFA delete: the device’s serial number, a space, and its code", "mfa")) }
            (view::field(html! { span { "Type " code { (printable(key)) } " to confirm" } }, "confirm"))
            div { button.primary.danger { "Erase for good" } }
        }
    };
    let form = cx.form(&Url::of_key("erase", bucket, key), &fields);
    html! { (card("What holds it", "", &table)) (card("This can’t be reversed", "", &html! { div.body { (form) } })) }
}

pub(super) async fn start(cx: &Context<'_>) -> Result<Outcome> {
    let (bucket, key) = (cx.params.bucket()?, cx.params.required("key")?);
    cx.params.confirm(key)?;
    cx.store.client.start_erase(bucket, key, cx.params.text("mfa")).await?;
    Ok(Outcome::Go(Url::page("jobs")))
}
