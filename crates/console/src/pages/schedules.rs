//! The schedules of a bucket's snapshots.

use super::Outcome;
use super::frame::Frame;
use super::snapshots::url;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::view::format::{bytes, period, time};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, fields};
use esker_access::Action;
use esker_client::api::snapshots::{Schedule, action};
use maud::{Html, html};

/// What the form sends, and a question about it sends again.
const FIELDS: [&str; 6] = ["name", "every", "every-unit", "count", "lock", "lock-unit"];

pub(super) fn card(frame: &Frame<'_>, schedules: &[Schedule]) -> Html {
    let here = url(frame.bucket);
    let (may_set, may_drop) =
        (frame.may.on_bucket(Action::TakeSnapshot), frame.may.on_bucket(Action::DropSnapshot));
    let add = html! { @if may_set { a.button href=(here.flag("schedule")) { "Add a schedule…" } } };
    if schedules.is_empty() {
        let text = html! { p.body.muted { "A schedule takes snapshots regularly, and drops the oldest." } };
        return html! { @if may_set { (view::card("Schedules", add, &text)) } };
    }
    let table = html! {
        table.jobs {
            thead.unseen { tr { th { "Schedule" } th { "Next" } th { "Actions" } } }
            tbody {
                @for schedule in schedules {
                    tr {
                        td.name { (schedule.name) (facts(schedule)) }
                        td.muted { @if let Some(next) = schedule.next { "Next " (time(next.0)) } @else { (badge(Tone::Warning, "Paused")) } }
                        td.row-actions {
                            @if may_set && may_drop { a href=(here.with("schedule", &schedule.name)) { "Change…" } }
                            @if may_drop { a href=(here.with("unschedule", &schedule.name)) { "Remove…" } }
                        }
                    }
                }
            }
        }
    };
    view::card("Schedules", add, &table)
}

fn facts(schedule: &Schedule) -> Html {
    html! {
        small.detail {
            "Every " (period(schedule.every_seconds)) ", keeps " (schedule.count)
            @if let Some(lock) = schedule.lock_seconds { ", locks each for " (period(lock)) }
            @if schedule.author_removed { " · Set by a removed user or role" }
            @else if let Some(author) = &schedule.author { " · Set by " (author) }
            @if schedule.next.is_none() { " · Save it again to resume it" }
        }
    }
}

/// The form that the address asks for: to remove or change a schedule, or to add one.
pub(super) fn editor(cx: &Context<'_>, frame: &Frame<'_>, schedules: &[Schedule]) -> Html {
    let here = url(frame.bucket);
    if let Some(old) = schedules.iter().find(|schedule| schedule.name == cx.params.text("unschedule")) {
        let form = html! {
            p { "It takes no more snapshots. Those that it has taken stay." (facts(old)) }
            (view::hidden("name", &old.name))
            div { button.primary.danger { "Remove schedule" } }
        };
        return cx.question(
            &format!("Remove the schedule {}?", old.name),
            &here,
            &here.action("unschedule"),
            &form,
        );
    }
    if !cx.params.has("schedule") || !frame.may.on_bucket(Action::TakeSnapshot) {
        return Html::default();
    }
    let old = schedules.iter().find(|schedule| schedule.name == cx.params.text("schedule"));
    let form = html! {
        @if let Some(old) = old { (view::hidden("name", &old.name)) } @else { (view::field("Name", "name")) (view::hidden("adds", "true")) }
        (fields::period("Take one every", "every", old.map(|old| old.every_seconds)))
        label { "Snapshots to keep" input type="number" name="count" min="1" required value=[old.map(|old| old.count)]; }
        @if frame.may.on_bucket(Action::LockSnapshot) {
            (fields::period("Lock each for (optional)", "lock", old.and_then(|old| old.lock_seconds)))
        }
        div { button.primary { "Save schedule" } }
    };
    let title = old.map_or_else(|| "Add a schedule".to_owned(), |old| format!("Change {}", old.name));
    cx.question(&title, &here, &here.action("schedule"), &form)
}

pub(super) async fn set(cx: &Context<'_>, bucket: &str, name: &str) -> Result<Outcome> {
    let (every, count) = (cx.params.period("every")?.filter(|every| *every > 0), cx.params.number("count")?);
    let Some((every, count)) = every.zip(count) else {
        return Err(Failure::invalid("Say how often to take a snapshot, and how many to keep."));
    };
    let lock = cx.params.period("lock")?.filter(|lock| *lock > 0);
    if cx.params.has("confirm") {
        cx.params.confirm(name)?;
    } else {
        let listed = cx.store.client.snapshots(bucket).await?;
        if cx.params.has("adds") && listed.schedules.iter().any(|schedule| schedule.name == name) {
            return Err(Failure::invalid(format!(
                "There is a schedule {name} already. Change it, or choose another name."
            )));
        }
        let losses = listed.weakening(name, count as usize, lock, period);
        if lock.is_some() || !losses.is_empty() {
            return Ok(Outcome::Ask(question(cx, (bucket, name), &losses, lock).await));
        }
    }
    let request = action(bucket, "schedule").query("name", name).query("every", every).query("count", count);
    cx.store.send(request.query_some("lock", lock)).await?;
    Ok(Outcome::done(&format!("{name} takes a snapshot every {}, and keeps {count}.", period(every))))
}

async fn question(
    cx: &Context<'_>,
    (bucket, name): (&str, &str),
    losses: &[String],
    lock: Option<u32>,
) -> Page {
    // Locking does not need the permission to see usage.
    let size = cx.store.usage(bucket).await.ok().map(|usage| usage.total.current.bytes);
    let form = html! {
        @for loss in losses { p.notice.warning { (loss) } }
        @if let Some(lock) = lock {
            div.notice.warning {
                p {
                    "A snapshot taken now will be locked for " (period(lock)) ", until " (time(cx.now.plus_millis(u64::from(lock) * 1000)))
                    ". Until then nobody can drop it or free its space, not even root on a full disk."
                    @if let Some(size) = size { " " (bucket) " now has " (bytes(size)) " of current objects." }
                }
            }
        }
        @for field in FIELDS { (view::hidden(field, cx.params.text(field))) }
        (fields::typed_name(name))
        div { button.primary.danger { "Save schedule" } }
    };
    let (title, here) = (format!("Save the schedule {name}?"), url(bucket));
    let content = html! {
        (view::heading(&title, "Nothing has been changed yet.", ""))
        (cx.question("What it means", &here, &here.action("schedule"), &form))
    };
    Page::new(&title, content)
}
