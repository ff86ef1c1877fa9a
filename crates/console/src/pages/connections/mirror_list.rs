//! This cluster's mirrors and their warnings; adding one, and handing a bucket's writes over to its mirror elsewhere.

use super::{heading, own_targets, stores};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::{Outcome, job_list, mirrors};
use crate::url::Url;
use crate::view::layout::Page;
use crate::view::{self, fields};
use esker_access::Action;
use esker_client::api::mirrors::{Keep, Mirror, MirrorOptions, MirrorState};
use esker_types::units::parse_rate;
use maud::{Html, html};

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let listed = cx.store.client.mirrors().await?;
    let targets = own_targets(cx).await;
    let (stores, here) = (stores(&targets), Url::page("mirrors"));
    let may_manage = cx.rights.on_cluster(Action::ManageMirrors);
    let may_add = may_manage && cx.rights.to_create_buckets();
    let is_filling = listed.mirrors.iter().any(|mirror| mirror.state == MirrorState::Filling);
    let actions = html! {
        @if may_manage { button popovertarget="demote" { "Hand over…" } }
        @if may_add { button.primary popovertarget="add" { "Add a mirror…" } }
    };
    let content = html! {
        (heading(cx, "Mirrors", "Read-only buckets that follow a bucket of another Esker cluster.", actions))
        (mirrors::warnings(cx, &here, &listed.warnings))
        div.card data-poll[is_filling] {
            @if listed.mirrors.is_empty() { (view::empty("No mirrors", "A mirror needs a target that leads to the other cluster.")) }
            @else { (mirrors::table(cx, "mirrors", &listed.mirrors)) }
        }
        @if may_add { (view::dialog("add", "Add a mirror", &cx.form(&here.action("add"), &add_form(&stores)))) }
        @if may_manage {
            (view::dialog("demote", "Hand a bucket’s writes over to its mirror", &cx.form(&here.action("demote"), &demote_form(&stores))))
        }
    };
    Ok(Page::new("Mirrors", content))
}

fn add_form(stores: &[&str]) -> Html {
    html! {
        (fields::choice("Target that leads to the other cluster", "to", stores))
        p.muted { "Its key needs " code { "esker:MirrorBucket" } " there." }
        (view::field("Bucket there", "of"))
        (fields::optional("Name here", "bucket", "The same"))
        (fields::period("Keep removed versions for (optional; 35 days)", "keep", None))
        (fields::optional("Most bytes to fetch in a second", "rate", "50 MiB"))
        (view::submit("add", "Add mirror"))
    }
}

fn demote_form(stores: &[&str]) -> Html {
    html! {
        p {
            "This is step 1 of a planned promotion. The bucket stops taking writes, and follows its mirror from then on. "
            "Its unfinished uploads are aborted. " strong { "Neither side takes writes until step 2." }
        }
        p.muted { "The mirror’s page in the other cluster’s console shows what to enter." }
        div.pair { (view::field("Bucket", "bucket")) (view::field("Mirror", "of")) }
        (view::field("Reader", "reader"))
        (fields::choice("Target that leads to the mirror’s cluster", "to", stores))
        (view::field("Type the bucket’s name again to confirm", "confirm"))
        div.actions { (view::cancel("demote")) button.primary.danger { "Stop writes" } }
    }
}

async fn add(cx: &Context<'_>) -> Result<Outcome> {
    let (target, of) = (cx.params.required("to")?, cx.params.required("of")?);
    let rate = cx.params.get("rate").map(parse_rate).transpose();
    let options = MirrorOptions {
        keep: cx
            .params
            .period("keep")?
            .map(|seconds| if seconds == 0 { Keep::Nothing } else { Keep::Seconds(seconds) }),
        rate: rate.map_err(|error| Failure::invalid(error.to_string()))?,
    };
    let added =
        cx.store.client.add_mirror(cx.params.get("bucket").unwrap_or(of), target, of, options).await?;
    Ok(Outcome::Go(mirrors::url(&added.bucket)))
}

async fn demote(cx: &Context<'_>) -> Result<Outcome> {
    let bucket = cx.params.bucket()?;
    cx.params.confirm(bucket)?;
    // The reader tells the mirror from a namesake in a third cluster.
    let of = Mirror {
        bucket: cx.params.required("of")?.to_owned(),
        reader: Some(cx.params.required("reader")?.trim().to_owned()),
        ..Mirror::default()
    };
    cx.store.client.demote(bucket, Some(cx.params.required("to")?), &of).await?;
    Ok(Outcome::done(&format!(
        "{bucket} has stopped taking writes. Now finish the promotion on the page of {} in the other cluster’s console.",
        of.bucket
    )))
}

pub(in crate::pages) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    match action {
        "add" => add(cx).await,
        "demote" => demote(cx).await,
        "dismiss" => mirrors::dismiss(cx).await,
        _ => job_list::change(cx, action).await,
    }
}
