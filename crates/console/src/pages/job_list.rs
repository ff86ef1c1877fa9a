//! The jobs of every kind that the user may see.

use super::{Outcome, job_sentences, jobs, mirrors};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::PAGE_ENTRIES;
use crate::url::Url;
use crate::view::format::{count, person, time_text};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_client::api::jobs::{Job, JobStatus};
use esker_client::api::mirrors::{Mirror, MirrorState};
use esker_s3::printable::printable;
use maud::{Html, html};

const ACTIONS: [(&str, &str); 3] = [("pause", "Pause"), ("resume", "Resume"), ("cancel", "Cancel")];

/// The cards of the page, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    Attention,
    Running,
    Ended,
    Upkeep,
}

impl Section {
    fn of(job: &Job) -> Section {
        let is_incomplete = job.state != JobStatus::Cancelled && job.unresolved() > 0;
        match job.state {
            JobStatus::Paused | JobStatus::Failed => Section::Attention,
            _ if is_incomplete || job.is_failing() => Section::Attention,
            // Such as paused schedules of snapshots.
            _ if job.created.is_none() && job.reason.is_some() => Section::Attention,
            _ if job.created.is_none() && !job.is_delivery() => Section::Upkeep,
            JobStatus::Running => Section::Running,
            _ => Section::Ended,
        }
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let mut page = cx.store.client.jobs(None, true, cx.params.get("next")).await?;
    page.sort();
    let has_mirrors = page.jobs.iter().any(Job::is_mirror);
    let mut mirrors = if has_mirrors { cx.store.client.mirrors().await?.mirrors } else { Vec::new() };
    let is_stopped = |mirror: &Mirror| matches!(mirror.state, MirrorState::Failing | MirrorState::Paused);
    mirrors.sort_by_key(|mirror| !is_stopped(mirror));
    let mirrors_are_first = mirrors.first().is_some_and(is_stopped);
    page.jobs.retain(|job| !job.is_mirror());
    // What still fails comes before what has failed.
    page.jobs.sort_by_key(|job| job.state.has_ended());
    let card = |section: Section, title: &str| {
        let jobs: Vec<&Job> = page.jobs.iter().filter(|job| Section::of(job) == section).collect();
        let note = if jobs.len() > PAGE_ENTRIES { "The command esker job list shows all." } else { "" };
        html! { @if !jobs.is_empty() { (view::card(title, note, &table(cx, &jobs))) } }
    };
    let is_running = page
        .jobs
        .iter()
        .any(|job| job.created.is_some() && !job.is_delivery() && job.state == JobStatus::Running);
    let content = html! {
        (view::heading("Jobs", "Long work on the server. It continues if you close this page.", ""))
        div.stack data-poll[is_running] {
            @if mirrors_are_first { (mirrors::card(cx, &mirrors)) }
            (card(Section::Attention, "Failing, paused or incomplete"))
            (card(Section::Running, "Running"))
            @if has_mirrors && !mirrors_are_first { (mirrors::card(cx, &mirrors)) }
            (card(Section::Ended, "Ended"))
            @if !has_mirrors && page.jobs.iter().all(|job| Section::of(job) == Section::Upkeep) {
                div.card {
                    (view::empty("No jobs", "Restoring a folder, emptying or encrypting a bucket, and batch operations run as jobs."))
                }
            }
            (view::next_page(page.next.as_ref().map(|next| Url::page("jobs").with("next", next))))
            (card(Section::Upkeep, "The cluster’s own jobs"))
        }
    };
    Ok(Page::new("Jobs", content))
}

fn table(cx: &Context<'_>, jobs: &[&Job]) -> Html {
    html! {
        table.jobs {
            thead.unseen { tr { th { "Job" } th { "State" } th { "Actions" } } }
            tbody {
                @for job in jobs.iter().take(PAGE_ENTRIES) {
                    tr {
                        td.name { (name(cx, job)) (facts(job)) (problems(job)) }
                        td { @if Section::of(job) != Section::Upkeep { (state(job)) } }
                        td.row-actions { (buttons(cx, job)) }
                    }
                }
            }
        }
    }
}

/// Who started it and how far it is, with the id that commands take.
pub(super) fn facts(job: &Job) -> Html {
    let done = match job.kind.as_str() {
        _ if job.is_delivery() => "delivered",
        "verify" | "import-verify" | "mirror-verify" => "checked",
        _ => "changed",
    };
    let changed = if job.kind == "import-verify" { job.compared.unwrap_or(0) } else { job.changed };
    html! {
        small.detail {
            @if let Some(created) = &job.created {
                "Started " (time_text(created)) @if let Some(creator) = &job.creator { " by " (person(creator)) } " · "
            }
            @if changed > 0 { (count(changed)) " " (done) " · " }
            @if let Some(remaining @ 1..) = job.remaining { (count(remaining)) " waiting · " }
            code { (job.id) }
        }
    }
}

fn buttons(cx: &Context<'_>, job: &Job) -> Html {
    html! {
        @for (action, label) in ACTIONS {
            @if job.actions.iter().any(|allowed| allowed == action) {
                (cx.button(&Url::page("jobs").with("id", &job.id).action(action), label))
            }
        }
    }
}

/// An undo job has a page of its own, where it can also be reversed. The details of a delivery are with its target.
fn name(cx: &Context<'_>, job: &Job) -> Html {
    let undo = job.id.strip_prefix("undo:").and_then(|name| name.split_once(':'));
    let prefix = job.parameters.get("prefix").map_or("", String::as_str);
    let task = job_sentences::task(job);
    let url = undo.and_then(|(bucket, number)| Some(jobs::url(bucket, prefix, number.parse().ok()?)));
    let has_target = job.is_delivery() && cx.rights.on_cluster(Action::ManageTargets);
    match url.or_else(|| has_target.then(|| Url::page("targets"))) {
        Some(url) => html! { a href=(url) { (printable(&task)) } },
        None => html! { (printable(&task)) },
    }
}

pub(super) fn state(job: &Job) -> Html {
    match job.state {
        JobStatus::Running if job.is_failing() => badge(Tone::Bad, "Failing"),
        JobStatus::Running => badge(Tone::Plain, "Running"),
        JobStatus::Paused => badge(Tone::Warning, "Paused"),
        JobStatus::Done if job.unresolved() > 0 && job.changed == 0 && job.kind == "batch" => {
            badge(Tone::Bad, "Failed")
        }
        JobStatus::Done if job.unresolved() > 0 => badge(Tone::Warning, "Done in part"),
        JobStatus::Done => badge(Tone::Good, "Done"),
        JobStatus::Cancelled => badge(Tone::Plain, "Cancelled"),
        JobStatus::Failed => badge(Tone::Bad, "Failed"),
    }
}

pub(super) fn problems(job: &Job) -> Html {
    html! {
        @if let Some(reason) = &job.reason { div.muted { (reason) } }
        @if job.is_scanning() { div.muted { "Still comparing the existing objects." } }
        @for failure in &job.failures { div.muted { (count(failure.count)) " left: " (failure.reason) } }
        @if job.failures.is_empty() && job.failed > 0 { div.muted { (count(job.failed)) " failed." } }
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    if ACTIONS.iter().all(|(known, _)| *known != action) {
        return Err(Failure::unknown_action());
    }
    let job = cx.store.client.steer_job(cx.params.required("id")?, action).await?;
    Ok(Outcome::done(&format!("The job {} is {}.", job.id, job.state)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_fails_or_waits_for_somebody_comes_first() {
        let job = |kind: &str, state, failed| Job {
            kind: kind.to_owned(),
            state,
            failed,
            created: Some(String::new()),
            ..Job::default()
        };
        let refused = Job { reason: Some("refused".to_owned()), ..job("replication", JobStatus::Running, 0) };
        let all_failed = job("batch", JobStatus::Done, 2);
        for troubled in [&refused, &all_failed, &job("undo", JobStatus::Paused, 0)] {
            assert_eq!(Section::of(troubled), Section::Attention, "{troubled:?}");
        }
        assert!(state(&all_failed).into_string().contains("Failed"));
        assert_eq!(Section::of(&job("delivery", JobStatus::Running, 0)), Section::Running);
        assert_eq!(Section::of(&job("empty", JobStatus::Cancelled, 1)), Section::Ended);
        assert_eq!(Section::of(&Job::default()), Section::Upkeep);
    }
}
