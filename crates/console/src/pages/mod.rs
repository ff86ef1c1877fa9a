//! The pages, by name. Each has a `show`, and those with forms have a `change`, whose parameter `do` names the action.

mod browse;
mod bucket_settings;
mod buckets;
mod cluster;
mod compare;
mod connections;
mod deletion;
mod erase;
mod frame;
mod job_list;
mod job_sentences;
mod jobs;
mod lifecycle;
mod metrics;
mod mirrors;
mod object;
mod restore;
mod schedules;
pub(crate) mod sign_in;
pub(crate) mod single_sign_on;
mod snapshots;
mod stranger;
mod trace;
mod usage;
mod users;

pub(crate) use bucket_settings::access::public_prefix;
pub(crate) use bucket_settings::protection::{encryption_document, lock_document};
pub(crate) use bucket_settings::quota_document;
pub(crate) use bucket_settings::website::document as website_document;
pub(crate) use lifecycle::form::read as read_lifecycle_rule;
pub(crate) use object::properties::document as property_document;
pub(crate) use object::share::link_seconds;
pub(crate) use snapshots::days as read_days;
pub(crate) use users::explain::action_and_resource;
pub(crate) use users::marker_before;

use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::url::Url;
use crate::view::layout::{self, Page};
use crate::{archive, reply, transfer};
use esker_gateway::Reply;
use hyper::{Method, StatusCode};
use maud::{Html, html};

/// What follows a change.
enum Outcome {
    /// The same page, with this notice.
    Notice(Html),
    /// This page in its place, because the change is yet to be confirmed.
    Ask(Page),
    /// Another page.
    Go(Url),
}

impl Outcome {
    fn done(text: &str) -> Outcome {
        Outcome::Notice(html! { p { (text) } })
    }
}

pub(crate) async fn answer(name: &str, cx: &Context<'_>) -> Reply {
    let (status, notice) = match cx.head.method {
        // A selection is too long for an address.
        Method::POST if name == "zip" => (None, Html::default()),
        Method::POST => match Box::pin(change(name, cx)).await {
            Ok(Outcome::Go(url)) => return reply::redirect(url.as_str()),
            Ok(Outcome::Ask(page)) => {
                return reply::html(
                    StatusCode::OK,
                    layout::signed_in(cx, section(name, cx), &Html::default(), &page),
                );
            }
            Ok(Outcome::Notice(notice)) => (
                Some(StatusCode::OK),
                html! { div.notice.good id="result" role="status" tabindex="-1" { (notice) } },
            ),
            Err(failure) => (Some(failure.status), layout::alert(&failure)),
        },
        _ => (None, Html::default()),
    };
    // The status of a change stands, even if the page can't be shown after it.
    let render = |page: &Page| {
        reply::html(status.unwrap_or(page.status), layout::signed_in(cx, section(name, cx), &notice, page))
    };
    let result = match name {
        "download" => transfer::download(cx).await,
        "pdf" => transfer::pdf(cx).await,
        "zip" => archive::download(cx).await,
        "plan" => restore::download(cx).await,
        _ => Box::pin(show(name, cx)).await.map(|page| render(&page)),
    };
    result.unwrap_or_else(|failure| render(&Page::failed(&failure)))
}

async fn show(name: &str, cx: &Context<'_>) -> Result<Page> {
    match name {
        "" => buckets::show(cx).await,
        "settings" => bucket_settings::show(cx).await,
        "lifecycle" => lifecycle::show(cx).await,
        "browse" => browse::show(cx).await,
        "object" => object::show(cx).await,
        "compare" => compare::show(cx).await,
        "restore" => restore::show(cx).await,
        "erase" => erase::show(cx).await,
        "undo" if cx.params.has("bucket") => jobs::list(cx).await,
        "jobs" | "undo" => job_list::show(cx).await,
        "job" => jobs::show(cx).await,
        "snapshots" => snapshots::show(cx).await,
        "usage" => usage::show(cx).await,
        "users" => users::list(cx).await,
        "user" => users::user(cx).await,
        "group" => users::group(cx).await,
        "policy" => users::policy(cx).await,
        "targets" => connections::target_list::show(cx).await,
        "target" => connections::target::show(cx).await,
        "queues" => connections::queues::show(cx).await,
        "mirrors" => connections::mirror_list::show(cx).await,
        "mirror" => connections::mirror::show(cx).await,
        "imports" => connections::imports::show(cx).await,
        "cluster" => cluster::show(cx).await,
        "trace" => trace::show(cx).await,
        "metrics" => metrics::show(cx).await,
        _ => Err(Failure::new(StatusCode::NOT_FOUND, "The console has no such page.")),
    }
}

async fn change(name: &str, cx: &Context<'_>) -> Result<Outcome> {
    let action = cx.params.text("do");
    match name {
        "" => buckets::create(cx).await,
        "settings" => bucket_settings::change(cx, action).await,
        "lifecycle" => lifecycle::change(cx, action).await,
        "browse" => browse::change(cx, action).await,
        "object" => object::change(cx, action).await,
        "restore" => restore::start(cx).await,
        "erase" => erase::start(cx).await,
        "snapshots" => snapshots::change(cx, action).await,
        "jobs" => job_list::change(cx, action).await,
        "job" => jobs::change(cx, action).await,
        "users" | "user" | "group" | "policy" => users::change(cx, action).await,
        "targets" if action == "add" => connections::target_list::add(cx).await,
        "targets" | "target" => connections::target::change(cx, action).await,
        "queues" => connections::queues::change(cx, action).await,
        "mirrors" => connections::mirror_list::change(cx, action).await,
        "mirror" => connections::mirror::change(cx, action).await,
        "cluster" => cluster::change(cx, action).await,
        _ => Err(Failure::unknown_action()),
    }
}

/// The entry of the main navigation that a page belongs to.
fn section<'a>(name: &'a str, cx: &Context<'_>) -> &'a str {
    match name {
        "user" | "group" | "policy" => "users",
        "job" => "jobs",
        "targets" | "target" | "queues" | "mirrors" | "mirror" | "imports" => {
            layout::connections(cx).first().map_or(name, |tab| tab.1)
        }
        _ if cx.params.has("bucket") => "",
        _ => name,
    }
}
