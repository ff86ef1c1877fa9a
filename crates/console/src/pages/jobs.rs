//! Undo jobs: the restores of a bucket, and the progress of each.

use super::frame::Frame;
use super::{Outcome, deletion};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::call;
use crate::store::past::jobs_url;
use crate::url::Url;
use crate::view::format::{count, person, time};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_client::api::{Effect, JobState, SkippedPage, UndoJob};
use esker_s3::printable::printable;
use maud::{Html, html};

pub(super) fn url(bucket: &str, prefix: &str, id: u64) -> Url {
    Url::page("job")
        .with("bucket", bucket)
        .with("id", id)
        .with_some("prefix", Some(prefix).filter(|it| !it.is_empty()))
}

pub(super) async fn list(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let prefix = cx.params.text("prefix");
    let jobs = cx.store.jobs(bucket, prefix).await?;
    let heading = Frame::of(cx, bucket, prefix).await.heading(cx, "Restores").await;
    let content = html! { (heading) div.card { (table(bucket, &jobs)) } };
    Ok(Page::new(&format!("Restores of {bucket}"), content))
}

fn table(bucket: &str, jobs: &[UndoJob]) -> Html {
    if jobs.is_empty() {
        return view::empty(
            "No restores yet",
            "Open a folder, move its slider to a moment when all was well, and choose “Restore this folder”.",
        );
    }
    html! {
        table {
            thead {
                tr { th { "Job" } th { "State" } th.number.wide { "Objects" } th.wide { "Started" } th.wide { "By" } }
            }
            tbody {
                @for job in jobs {
                    tr {
                        td.name {
                            a href=(url(bucket, &job.prefix, job.id)) { (title(job)) } " " span.muted { (bucket) "/" (job.prefix) }
                        }
                        td { (state(job)) }
                        td.number.wide { (count(job.undone())) }
                        td.wide.muted { (time(job.created.0)) }
                        td.wide.muted { (person(&job.creator)) }
                    }
                }
            }
        }
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let request = jobs_url(bucket, cx.params.text("prefix")).with("id", cx.params.required("id")?);
    let job: UndoJob = cx.store.json(call::get(&request)).await?;
    let here = url(bucket, &job.prefix, job.id);
    let is_running = job.state == JobState::Running;
    let mut skipped = Html::default();
    if job.skipped() > 0 && !is_running {
        let page = cx
            .store
            .json(call::get(&request.flag("skipped").with_some("after", cx.params.get("next"))))
            .await?;
        skipped = skipped_keys(&page, &here);
    }
    let frame = Frame::of(cx, bucket, &job.prefix).await;
    let verbs: &[(&str, &str)] = match job.state {
        _ if !deletion::may_change(&frame.may, &job.prefix)
            && !frame.may.on_bucket(Action::PutLifecycleConfiguration) =>
        {
            &[]
        }
        JobState::Running => &[("pause", "Pause"), ("cancel", "Cancel")],
        JobState::Paused => &[("resume", "Resume"), ("cancel", "Cancel")],
        JobState::Done | JobState::Cancelled => &[("reverse", "Reverse")],
    };
    let actions = html! {
        @for (verb, label) in verbs { (cx.form(&here.action(verb), &html! { button id=(verb) { (label) } })) }
        a.button.primary id="open" href=(Url::folder(bucket, &job.prefix)) { "Open the folder" }
    };
    let crumbs = frame.crumbs(&job.prefix, None);
    let content = html! {
        (crumbs)
        (view::heading(title(&job), html! { "Started by " (person(&job.creator)) " on " (time(job.created.0)) }, actions))
        div.card.body.stack data-poll[is_running] {
            p data-announce { (state(&job)) " " (job.reason.as_deref().unwrap_or(advice(job.state))) }
            @if is_running {
                progress aria-label="Progress" max=[job.planned] value=[job.planned.map(|_| job.undone() + job.skipped())] {

                }
            }
        }
        (view::figures(&[
            ("Came back", count(job.restored)),
            ("Returned to an older version", count(job.returned)),
            ("Deleted", count(job.deleted)),
            ("Left alone", count(job.skipped())),
        ]))
        (skipped)
    };
    Ok(Page::new(&title(&job), content))
}

fn skipped_keys(page: &SkippedPage, here: &Url) -> Html {
    let why = |why: Effect| match why {
        Effect::Gone => "Its old version was removed for good",
        Effect::Denied => "Not permitted",
        _ => "It was changed again meanwhile",
    };
    let content = html! {
        table {
            thead { tr { th { "Key" } th { "Reason" } } }
            tbody { @for skipped in &page.skipped { tr { td.name { (printable(&skipped.key)) } td.text { (why(skipped.why)) } } } }
        }
        (view::next_page(page.next.as_ref().map(|next| here.with("next", next))))
    };
    view::card("Left alone", "", &content)
}

fn title(job: &UndoJob) -> String {
    job.reverses.map_or_else(|| format!("Restore {}", job.id), |other| format!("Reversal of restore {other}"))
}

fn state(job: &UndoJob) -> Html {
    match job.state {
        JobState::Running => badge(Tone::Plain, "Running"),
        JobState::Paused => badge(Tone::Warning, "Paused"),
        JobState::Done if job.skipped() > 0 => badge(Tone::Warning, "Done in part"),
        JobState::Done => badge(Tone::Good, "Done"),
        JobState::Cancelled => badge(Tone::Plain, "Cancelled"),
    }
}

fn advice(state: JobState) -> &'static str {
    match state {
        JobState::Running => "It goes on if you close this page.",
        JobState::Paused => "Nothing more changes until you resume it.",
        JobState::Done | JobState::Cancelled => "“Reverse” takes back everything that it changed.",
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    if !matches!(action, "pause" | "resume" | "cancel" | "reverse") {
        return Err(Failure::unknown_action());
    }
    let bucket = cx.params.bucket()?;
    let request = jobs_url(bucket, cx.params.text("prefix"))
        .with("action", action)
        .with("id", cx.params.required("id")?);
    let job: UndoJob = cx.store.json(call::post(&request)).await?;
    Ok(Outcome::Go(url(bucket, &job.prefix, job.id)))
}
