//! The jobs of every kind that the user may see.

use super::{Outcome, jobs, mirrors};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::PAGE_ENTRIES;
use crate::url::Url;
use crate::view::format::{count, person, time_text};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use esker_client::api::jobs::{Job, JobStatus};
use maud::{Markup, html};

const ACTIONS: [(&str, &str); 3] = [("pause", "Pause"), ("resume", "Resume"), ("cancel", "Cancel")];

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let mut page = cx.store.client.jobs(None, true, cx.params.get("next")).await?;
    page.sort();
    let has_mirrors = page.jobs.iter().any(Job::is_mirror);
    let mirrors = if has_mirrors { cx.store.client.mirrors().await?.mirrors } else { Vec::new() };
    page.jobs.retain(|job| !job.is_mirror());
    let (mut deliveries, others): (Vec<&Job>, Vec<&Job>) =
        page.jobs.iter().partition(|job| job.is_delivery());
    deliveries.sort_by_key(|job| (!job.is_failing(), job.state != JobStatus::Paused, &job.id));
    let note = match deliveries.len() > PAGE_ENTRIES {
        true => "Failing and paused ones come first. The command esker job list shows all.",
        false => "",
    };
    deliveries.truncate(PAGE_ENTRIES);
    let (replications, deliveries): (Vec<&Job>, Vec<&Job>) =
        deliveries.into_iter().partition(|job| job.is_replication());
    let (mut users, cluster): (Vec<&Job>, Vec<&Job>) =
        others.into_iter().partition(|job| job.created.is_some());
    users.truncate(PAGE_ENTRIES);
    let is_running = users.iter().any(|job| job.state == JobStatus::Running);
    let content = html! {
        (view::heading("Jobs", "Long work on the server. It continues if you close this page.", ""))
        div.card data-poll[is_running] {
            (table(cx, &users))
            (view::next_page(page.next.as_ref().map(|next| Url::page("jobs").with("next", next))))
        }
        @if has_mirrors { (mirrors::card(cx, &mirrors)) }
        @if !replications.is_empty() { (view::card("Replication to other stores", note, &delivery_table(cx, &replications))) }
        @if !deliveries.is_empty() { (view::card("Deliveries of events", note, &delivery_table(cx, &deliveries))) }
        @if !cluster.is_empty() { (view::card("The cluster’s own jobs", "", &cluster_table(&cluster))) }
    };
    Ok(Page::new("Jobs", content))
}

fn table(cx: &Context<'_>, jobs: &[&Job]) -> Markup {
    if jobs.is_empty() {
        return view::empty(
            "No jobs",
            "Restoring a folder, emptying or encrypting a bucket, and batch operations run as jobs.",
        );
    }
    html! {
        table {
            thead {
                tr {
                    th { "Job" } th { "State" } th.number.wide { "Changed" } th.wide { "Started" } th.wide { "By" }
                    (view::untitled("Actions"))
                }
            }
            tbody {
                @for job in jobs {
                    tr {
                        td.name { (name(job)) " " span.muted { (job.subject()) } }
                        td.text { (state(job)) (problems(job)) }
                        td.number.wide { (count(job.changed)) }
                        td.wide.muted { (time_text(job.created.as_deref().unwrap_or_default())) }
                        td.wide.muted { (person(job.creator.as_deref().unwrap_or_default())) }
                        td { (buttons(cx, job)) }
                    }
                }
            }
        }
    }
}

fn delivery_table(cx: &Context<'_>, jobs: &[&Job]) -> Markup {
    let parameter = |job: &Job, name: &str| job.parameters.get(name).cloned().unwrap_or_default();
    html! {
        table {
            thead {
                tr {
                    th { "Bucket" } th { "Target" } th { "State" } th.number { "Unread" } th.number.wide { "Delivered" }
                    (view::untitled("Actions"))
                }
            }
            tbody {
                @for job in jobs {
                    tr {
                        td.name { (parameter(job, "bucket")) }
                        td.name { (parameter(job, "target")) }
                        td.text { (state(job)) (problems(job)) }
                        td.number { (job.remaining.map(count).unwrap_or_default()) }
                        td.number.wide { (count(job.changed)) }
                        td { (buttons(cx, job)) }
                    }
                }
            }
        }
    }
}

fn buttons(cx: &Context<'_>, job: &Job) -> Markup {
    html! {
        @for (action, label) in ACTIONS {
            @if job.actions.iter().any(|allowed| allowed == action) {
                (cx.button(&Url::page("jobs").with("id", &job.id).action(action), label))
            }
        }
    }
}

fn cluster_table(jobs: &[&Job]) -> Markup {
    html! {
        table {
            thead { tr { th { "Job" } th.number { "Waiting" } } }
            tbody { @for job in jobs { tr { td.name { (job.id) @if job.state == JobStatus::Paused { " " (state(job)) } } td.number { (job.remaining.map(count).unwrap_or_default()) } } } }
        }
    }
}

/// An undo job has a page of its own, where it can also be reversed.
fn name(job: &Job) -> Markup {
    let undo = job.id.strip_prefix("undo:").and_then(|name| name.split_once(':'));
    let prefix = job.parameters.get("prefix").map_or("", String::as_str);
    match undo.and_then(|(bucket, number)| Some(jobs::url(bucket, prefix, number.parse().ok()?))) {
        Some(url) => html! { a href=(url) { (job.id) } },
        None => html! { (job.id) },
    }
}

fn state(job: &Job) -> Markup {
    match job.state {
        JobStatus::Running if job.is_failing() => badge(Tone::Warning, "Failing"),
        JobStatus::Running => badge(Tone::Plain, "Running"),
        JobStatus::Paused => badge(Tone::Warning, "Paused"),
        JobStatus::Done if job.unresolved() > 0 => badge(Tone::Warning, "Done in part"),
        JobStatus::Done => badge(Tone::Good, "Done"),
        JobStatus::Cancelled => badge(Tone::Plain, "Cancelled"),
        JobStatus::Failed => badge(Tone::Warning, "Failed"),
    }
}

fn problems(job: &Job) -> Markup {
    html! {
        @if let Some(reason) = &job.reason { div.muted { (reason) } }
        @if job.is_scanning() { div.muted { "Still comparing the existing objects." } }
        @for failure in &job.failures { div.muted { (count(failure.count)) " left: " (failure.reason) } }
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    if ACTIONS.iter().all(|(known, _)| *known != action) {
        return Err(Failure::unknown_action());
    }
    let job = cx.store.client.steer_job(cx.params.required("id")?, action).await?;
    Ok(Outcome::done(&format!("The job {} is {}.", job.id, job.state)))
}
