//! The preview of restoring a folder. The job starts from the same base, so it does what the preview showed.

use super::frame::Frame;
use super::{Outcome, jobs};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::past::{diff_url, jobs_url};
use crate::store::{PAGE_ENTRIES, call};
use crate::url::Url;
use crate::view::format::{count, plural, time, time_text};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, hidden};
use crate::{reply, transfer};
use esker_client::api::{Diff, Difference, Effect, UndoJob};
use esker_gateway::Reply;
use esker_s3::printable::printable;
use esker_types::SnapshotName;
use hyper::StatusCode;
use maud::{Html, html};

/// Most pages of differences that a preview reads. The job itself has no limit.
const PAGES_MAX: usize = 20;

/// Reads the plan. If it still has a `next`, it is only the beginning.
async fn plan(cx: &Context<'_>) -> Result<Diff> {
    let url = diff_url(cx.params.bucket()?, cx.params.text("prefix"), cx.params.required("at")?);
    let base = cx.params.get("base");
    let exact = cx.store.diff(&url, base, None, PAGES_MAX).await?;
    if !exact.imported {
        return Ok(exact);
    }
    // The only undo that the store accepts for such a moment (import 16).
    cx.store.diff(&url.with("incomplete", true), base, None, PAGES_MAX).await
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let (bucket, prefix, at) = (cx.params.bucket()?, cx.params.text("prefix"), cx.params.required("at")?);
    let plan = plan(cx).await?;
    if plan.moving {
        return Err(Failure::invalid(
            "Turn versioning on first: a restore only adds versions, so that it can be reversed.",
        ));
    }
    let url = |page| {
        Url::page(page).with("bucket", bucket).with("prefix", prefix).with("at", at).with("base", plan.to)
    };
    let number = |undo| plan.differences.iter().filter(|difference| difference.undo == undo).count() as u64;
    let (total, is_whole) = (plan.differences.len() as u64, plan.next.is_none());
    let possible = total - number(Effect::Gone);
    let start = html! {
        @if is_whole { (hidden("planned", &total.to_string())) }
        @if plan.incomplete { (hidden("incomplete", "true")) }
        button.primary { "Restore " @if is_whole { (plural(possible, "object")) } @else { "everything" } }
    };
    let actions = html! {
        a.button href=(Url::folder(bucket, prefix).with("at", at)) { "Cancel" }
        @if possible > 0 || !is_whole { (cx.form(&url("restore"), &start)) }
    };
    let list =
        html! { @if is_whole && total > 0 { a.button href=(url("plan")) download { "Download the list" } } };
    let crumbs = Frame::of(cx, bucket, prefix).await.crumbs(prefix, Some(at));
    let content = html! {
        (crumbs)
        (view::heading(
            html! { "Restore to " @if SnapshotName::parse(at).is_ok() { "the snapshot " (at) } @else { (time_text(at)) } },
            "Nothing has changed yet. A restore only adds versions, so you can reverse it.",
            actions,
        ))
        @if plan.imported {
            p.notice.warning {
                "This moment is before the bucket’s import finished, so what the source had removed for good is unknown. Each object gets the newest version that is left from before it, and nothing is deleted."
            }
        }
        @if !is_whole {
            p.notice.warning {
                "This folder is too large to preview in full. The figures cover its beginning, and the restore covers all of it. The command esker diff lists everything."
            }
        }
        (view::figures(&[
            ("To bring back", count(number(Effect::Restored))),
            ("To revert", count(number(Effect::Returned))),
            ("To delete", count(number(Effect::Deleted))),
            ("Unrecoverable", count(number(Effect::Gone))),
        ]))
        @if total > 0 { (view::card("What will change", list, &table(bucket, prefix, &plan.differences))) }
        @else if is_whole {
            div.card { (view::empty("Nothing to restore", "Everything here is as it was at that moment.")) }
        }
    };
    Ok(Page::new("Restore", content))
}

fn table(bucket: &str, prefix: &str, differences: &[Difference]) -> Html {
    html! {
        table {
            thead { tr { th { "Name" } th { "Effect" } th.wide { "Version to restore" } } }
            tbody {
                @for difference in differences.iter().take(PAGE_ENTRIES) {
                    @let (tone, text) = effect(difference.undo);
                    @let key = difference.key.as_str();
                    tr {
                        td.name {
                            a.file href=(Url::of_key("object", bucket, key)) {
                                (printable(key.strip_prefix(prefix).filter(|name| !name.is_empty()).unwrap_or(key)))
                            }
                        }
                        td { (badge(tone, text)) }
                        td.wide.muted {
                            @if let (Effect::Restored | Effect::Returned, Some(before)) = (difference.undo, &difference.before) {
                                (time(before.last_modified.0))
                            }
                        }
                    }
                }
            }
        }
        @if differences.len() > PAGE_ENTRIES {
            p.card-foot.muted { "And " (count((differences.len() - PAGE_ENTRIES) as u64)) " more." }
        }
    }
}

fn effect(undo: Effect) -> (Tone, &'static str) {
    match undo {
        Effect::Restored => (Tone::Good, "Comes back"),
        Effect::Returned => (Tone::Warning, "Older version"),
        Effect::Deleted => (Tone::Bad, "Gets deleted"),
        Effect::Gone | Effect::Changed | Effect::Denied => (Tone::Plain, "Removed for good"),
    }
}

/// The plan as a text file, a line for each key.
pub(super) async fn download(cx: &Context<'_>) -> Result<Reply> {
    let plan = plan(cx).await?;
    if plan.next.is_some() {
        return Err(Failure::invalid(
            "The list is too long for the console. The command esker diff prints it.",
        ));
    }
    let line =
        |difference: &Difference| format!("{}\t{}\n", effect(difference.undo).1, printable(&difference.key));
    let text: String = plan.differences.iter().map(line).collect();
    Ok(transfer::attachment(reply::full(StatusCode::OK, "text/plain", text), "restore.txt"))
}

pub(super) async fn start(cx: &Context<'_>) -> Result<Outcome> {
    let (bucket, params) = (cx.params.bucket()?, &cx.params);
    let url = jobs_url(bucket, params.text("prefix"))
        .with("action", "start")
        .with("to", params.required("at")?)
        .with("base", params.required("base")?);
    let url = url.with_some("planned", params.get("planned"));
    let url = url.with_some("incomplete", params.get("incomplete"));
    let job: UndoJob = cx.store.json(call::post(&url)).await?;
    Ok(Outcome::Go(jobs::url(bucket, &job.prefix, job.id)))
}
