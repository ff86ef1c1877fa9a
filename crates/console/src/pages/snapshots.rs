//! A bucket's snapshots, schedules and forks.

use super::frame::Frame;
use super::{Outcome, schedules};
use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::url::Url;
use crate::view::format::{bytes, count, plural, time};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, untitled};
use esker_access::Action;
use esker_client::api::snapshots::{FORK, Fork, Snapshot, Snapshots, action};
use maud::{Html, html};

const DAY_SECONDS: u32 = 86_400;

pub(super) fn url(bucket: &str) -> Url {
    Url::page("snapshots").with("bucket", bucket)
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let listed = cx.store.client.snapshots(bucket).await?;
    let frame = Frame::of(cx, bucket, "").await;
    let (heading, may) = (frame.heading(cx, "Snapshots").await, &frame.may);
    let take_button = html! { @if may.on_bucket(Action::TakeSnapshot) { button.primary popovertarget="take" { "Take a snapshot…" } } };
    let chosen =
        |verb| listed.snapshots.iter().find(|snapshot| Some(snapshot.name.as_str()) == cx.params.get(verb));
    let take = html! {
        (view::field("Name", "name"))
        label { "Drop it after this many days (optional)" input type="number" name="keep" min="1" max="36500"; }
        label { "Lock it for this many days (optional)" input type="number" name="lock" min="1" max="36500"; }
        p.muted { "While it is locked, nobody can drop it or free its space, not even root on a full disk." }
        (view::submit("take", "Take snapshot"))
    };
    let content = html! {
        (heading)
        @if let Some(source) = &listed.forked_from {
            p.notice.warning[source.expires.is_some()] {
                "This bucket is a fork of " (source.bucket) "."
                @if let Some(expires) = source.expires { " It will be removed with all its contents on " (time(expires.0)) "." }
            }
        }
        @if let Some(snapshot) = chosen("drop") { (drop_card(cx, bucket, snapshot).await) }
        @if let Some(snapshot) = chosen("fork") { (fork_card(cx, bucket, snapshot)) }
        (schedules::editor(cx, &frame, &listed.schedules))
        (view::figures(&[
            ("Snapshots", count(listed.snapshots.len() as u64)),
            ("Removed versions kept", count(listed.kept.count)),
            ("Their size", bytes(listed.kept.bytes)),
        ]))
        (card("Snapshots", take_button, &table(cx, &frame, &listed)))
        (schedules::card(&frame, &listed.schedules))
        @if !listed.forks.is_empty() { (card("Forks", "", &forks(&listed.forks))) }
        (view::dialog("take", "Take a snapshot", &cx.form(&url(bucket).action("take"), &take)))
    };
    Ok(Page::new(&format!("Snapshots of {bucket}"), content))
}

fn table(cx: &Context<'_>, Frame { bucket, may, .. }: &Frame<'_>, listed: &Snapshots) -> Html {
    let (may_restore, may_fork) = (may.under(Action::PutObject, ""), cx.rights.to_create_buckets());
    let may_drop = may.on_bucket(Action::DropSnapshot);
    if listed.snapshots.is_empty() {
        return view::empty("No snapshots", "A snapshot keeps today’s objects, whatever is deleted later.");
    }
    html! {
        table {
            thead { tr { th { "Name" } th.wide { "Taken" } th { "Protection" } (untitled("Actions")) } }
            tbody {
                @for Snapshot { name, taken, expires, locked_until, .. } in listed.snapshots.iter().rev() {
                    tr {
                        td.name { a.folder href=(Url::folder(bucket, "").with("at", name)) { (name) } }
                        td.wide.muted { (time(taken.0)) }
                        td {
                            @if let Some(until) = locked_until { (badge(Tone::Good, "Locked")) span.wide.muted { " until " (time(until.0)) } }
                            @else if let Some(expires) = expires { span.muted { "Expires " (time(expires.0)) } }
                        }
                        td.row-actions {
                            @if may_restore { a href=(Url::page("restore").with("bucket", bucket).with("at", name)) { "Restore…" } }
                            @if may_fork { a href=(url(bucket).with("fork", name)) { "Fork…" } }
                            @if may_drop && locked_until.is_none() { a href=(url(bucket).with("drop", name)) { "Drop…" } }
                        }
                    }
                }
            }
        }
    }
}

fn forks(forks: &[Fork]) -> Html {
    html! {
        table {
            thead { tr { th { "Bucket" } th { "Expires" } } }
            tbody {
                @for fork in forks {
                    tr {
                        td.name { a.folder href=(Url::folder(&fork.bucket, "")) { (fork.bucket) } }
                        td.muted { @if let Some(expires) = fork.expires { (time(expires.0)) } @else { "Never" } }
                    }
                }
            }
        }
    }
}

async fn drop_card(cx: &Context<'_>, bucket: &str, Snapshot { name, .. }: &Snapshot) -> Html {
    let fields = html! {
        @if let Ok(held) = cx.store.client.measure_snapshot(bucket, name).await {
            p { "This gives up " (plural(held.count, "removed object")) " (" (bytes(held.bytes)) ") that only this snapshot keeps." }
        }
        (view::fields::typed_name(name))
        div { button.primary.danger { "Drop snapshot" } }
    };
    cx.question(
        &format!("Drop {name}?"),
        &url(bucket),
        &url(bucket).action("drop").with("name", name),
        &fields,
    )
}

fn fork_card(cx: &Context<'_>, bucket: &str, Snapshot { name, .. }: &Snapshot) -> Html {
    let fields = html! {
        p.muted { "A fork is a new bucket with this snapshot’s objects. No data is copied, and you can change it freely." }
        (view::field("Name of the new bucket", "new"))
        label { "Remove it after this many days (optional)" input type="number" name="keep" min="1" max="36500"; }
        div { button.primary { "Create fork" } }
    };
    cx.question(
        &format!("Fork {name}"),
        &url(bucket),
        &url(bucket).action("fork").with("name", name),
        &fields,
    )
}

/// A field with a number of days, in seconds.
pub(crate) fn days(params: &Params, field: &str) -> Result<Option<String>> {
    let seconds = |text: &str| {
        let seconds = text.parse::<u32>().ok().and_then(|days| days.checked_mul(DAY_SECONDS));
        seconds
            .map(|it| it.to_string())
            .ok_or_else(|| Failure::invalid(format!("“{text}” is not a number of days.")))
    };
    params.get(field).map(seconds).transpose()
}

pub(super) async fn change(cx: &Context<'_>, verb: &str) -> Result<Outcome> {
    let (bucket, name, keep) = (cx.params.bucket()?, cx.params.required("name")?, days(&cx.params, "keep")?);
    match verb {
        "take" => {
            let take = action(bucket, verb).query("name", name).query_some("keep", keep);
            cx.store.send(take.query_some("lock", days(&cx.params, "lock")?)).await?;
            Ok(Outcome::done(&format!("Took the snapshot {name}.")))
        }
        "drop" => {
            cx.params.confirm(name)?;
            cx.store.send(action(bucket, verb).query("name", name)).await?;
            Ok(Outcome::done(&format!("Dropped the snapshot {name}.")))
        }
        "schedule" => schedules::set(cx, bucket, name).await,
        "unschedule" => {
            cx.store.send(action(bucket, verb).query("name", name)).await?;
            Ok(Outcome::done(&format!("The schedule {name} is removed. Its snapshots stay.")))
        }
        "fork" => {
            let new = cx.params.required("new")?;
            let mut parameters = vec![("bucket", new), ("of", bucket), ("at", name)];
            parameters.extend(keep.as_deref().map(|keep| ("keep", keep)));
            cx.store.client.start_job(FORK, &parameters).await?;
            Ok(Outcome::Notice(html! {
                p { "Forking into " (new) ". It can be read once its job is done." } a.button href=(Url::page("jobs")) { "Show jobs" }
            }))
        }
        _ => Err(Failure::unknown_action()),
    }
}
