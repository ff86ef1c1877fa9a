//! The time slider. Stop N shows the folder before bar N, and the last stop shows it after all of them.

use super::Folder;
use crate::context::Context;
use crate::store::Kind;
use crate::url::Url;
use crate::view::format::{moment, parse_moment, time, time_field};
use crate::view::{chart, hidden};
use esker_client::api::snapshots::{self, Snapshot, Snapshots};
use esker_client::{ListKind, Listing};
use esker_types::Timestamp;
use maud::{Html, html};

const STEPS: u64 = 100;
/// Most snapshots that are named below the slider.
const SNAPSHOTS_NAMED: usize = 8;

/// A period with changes: from its first second up to, but without, the other.
type Period = (u64, u64);

/// One of the folder's own changes.
#[derive(Clone, Copy)]
pub(super) struct Change {
    second: u64,
    is_deletion: bool,
}

/// The period of one bar.
struct Step {
    seconds: Period,
    changes: u64,
    /// Known only for the folder's own changes.
    deletions: u64,
}

/// The folder's changes, if one list has them all.
pub(super) async fn own_changes(cx: &Context<'_>, folder: &Folder<'_>) -> Option<Vec<Change>> {
    let listing =
        cx.store.list(&Listing::new(ListKind::Versions, folder.bucket, folder.prefix)).await.ok()?;
    let changes = listing
        .entries
        .iter()
        .map(|it| Change { second: it.modified.seconds(), is_deletion: it.kind == Kind::DeleteMarker });
    listing.next.is_none().then(|| changes.collect())
}

/// The bucket's steps. Somebody who may see only a folder's past gets steps from its first change on.
async fn steps(cx: &Context<'_>, folder: &Folder<'_>, own: Option<&[Change]>) -> Vec<Step> {
    let (from, to) = (cx.params.get("from"), cx.params.get("to"));
    let step = |seconds, changes| Step { seconds, changes, deletions: 0 };
    match cx.store.timeline(folder.bucket, from, to, STEPS).await {
        Ok(steps) => {
            steps.iter().map(|it| step((it.from.0.seconds(), it.to.0.seconds()), it.changes)).collect()
        }
        Err(failure) if failure.is_denied() => {
            let Some(first) = own.into_iter().flatten().map(|change| change.second).min() else {
                return Vec::new();
            };
            let second = |text: Option<&str>| text.and_then(parse_moment).map(Timestamp::seconds);
            let end = cx.now.seconds() + 1;
            let (from, to) = (second(from).unwrap_or(first).max(first), second(to).unwrap_or(end).min(end));
            let width = to.saturating_sub(from).div_ceil(STEPS);
            let starts = (0..STEPS).map(|number| from + number * width).take_while(|start| *start < to);
            starts.map(|start| step((start, to.min(start + width)), 0)).collect()
        }
        Err(_) => Vec::new(),
    }
}

/// Shows the folder's `own` changes, or else the bucket's. It is one line until it is used. `listed` are the snapshots, if the
/// page has read them already.
pub(super) async fn show(
    cx: &Context<'_>,
    folder: &Folder<'_>,
    own: Option<Vec<Change>>,
    listed: Option<Vec<Snapshot>>,
) -> Html {
    let (from, to) = (cx.params.get("from"), cx.params.get("to"));
    let mut steps = steps(cx, folder, own.as_deref()).await;
    let date = html! {
        form.inline action="/ui/browse" {
            (hidden("bucket", folder.bucket)) (hidden("prefix", folder.prefix))
            (time_field("At", "at", folder.time().or(Some(cx.now)))) button { "Go" }
        }
    };
    let (Some(first), Some(last)) = (steps.first(), steps.last()) else {
        let has_past = own.is_none_or(|own| !own.is_empty());
        return html! { @if has_past { section.card.timeline aria-label="Go back in time" { div.controls { h2 { "Go back in time" } (date) } } } };
    };
    let (begins, ends, now) = (first.seconds.0, last.seconds.1, cx.now.seconds());
    let periods = periods(&mut steps, own.as_deref());
    let (earlier, later) = neighbours(&periods, folder.time().map(Timestamp::seconds));
    let present = Url::folder(folder.bucket, folder.prefix);
    let window = present.with_some("from", from).with_some("to", to);
    let go = |second: u64| if second > now { present.clone() } else { window.with("at", at_second(second)) };

    let (centre, width) = (folder.time().map_or(ends, Timestamp::seconds), ends.saturating_sub(begins));
    let zoom = |radius: u64| {
        let to = Some(centre + radius).filter(|to| *to < now).map(at_second);
        folder.url().with("from", at_second(centre.saturating_sub(radius))).with_some("to", to)
    };
    let stops: Vec<u64> = steps.iter().map(|step| step.seconds.0).chain(to.map(|_| ends)).collect();
    let nearest = |at: Timestamp| (0..stops.len()).min_by_key(|stop| stops[*stop].abs_diff(at.seconds()));
    let earlier = control(
        "earlier",
        "Before the previous change",
        "←",
        earlier.filter(|second| *second >= begins).map(go),
    );
    let track = html! {
        div.track {
            (chart::bars(&steps.iter().map(|step| (step.changes, step.deletions)).collect::<Vec<_>>()))
            input.scripted id="slider" type="range" min="0" max=(steps.len()) value=(folder.time().and_then(nearest).unwrap_or(steps.len()))
                aria-label="Moment" data-url=(window) data-stops=(format!("{stops:?}"));
        }
    };
    if folder.moment().is_none() && from.is_none() && !cx.params.has("time") {
        return html! {
            section.card.timeline.resting aria-label="Go back in time" {
                h2 { a id="time" href=(folder.url().flag("time")) { "Go back in time" } } (track) div.group { (earlier) }
            }
        };
    }
    let listed = match listed {
        Some(listed) => listed,
        None => snapshots(cx, folder).await,
    };
    let marks = marks(folder, listed, (at(begins), at(ends)));
    html! {
        section.card.timeline aria-label="Go back in time" {
            div.controls {
                div {
                    h2 id="time" tabindex="-1" { "Go back in time" }
                    p.muted {
                        @if own.is_some() { "Changes in this folder; " span.deletions { "deletions are red" } }
                        @else { "Changes in the whole bucket" }
                    }
                }
                div.group {
                    (earlier)
                    (control("later", "After the next change", "→", later.map(go)))
                    (control("zoom-out", "Show a longer period", "−", from.map(|_| zoom(width * 4))))
                    (control("zoom-in", "Show a shorter period", "+", (width > 60).then(|| zoom(width / 8))))
                }
                (date)
            }
            (track)
            div.axis.ticks {
                @for quarter in 0..4 { span.wide[quarter > 0] { (time(at(begins + width * quarter / 4))) } }
                span { @if to.is_some() { (time(at(ends))) } @else { "Now" } }
            }
            (marks)
        }
    }
}

/// The bucket's snapshots, or none if the user may not list them.
pub(super) async fn snapshots(cx: &Context<'_>, folder: &Folder<'_>) -> Vec<Snapshot> {
    let listed =
        cx.store.json::<Snapshots>(snapshots::list(folder.bucket).query("prefix", folder.prefix)).await;
    listed.unwrap_or_default().snapshots
}

/// A mark at the time of each snapshot within the period, and links to the newest. The one that is shown is named above its entries.
fn marks(folder: &Folder<'_>, mut snapshots: Vec<Snapshot>, (begins, ends): (Timestamp, Timestamp)) -> Html {
    snapshots.retain(|snapshot| {
        (begins.seconds().saturating_sub(1)..=ends.seconds()).contains(&snapshot.taken.0.seconds())
    });
    let others = snapshots.iter().rev().filter(|snapshot| Some(snapshot.name.as_str()) != folder.snapshot);
    let named: Vec<&Snapshot> = others.take(SNAPSHOTS_NAMED).collect();
    let place = |time: Timestamp| {
        time.0.saturating_sub(begins.0) as f64 * 99.5 / ends.0.saturating_sub(begins.0).max(1) as f64
    };
    html! {
        @if !snapshots.is_empty() {
            svg.marks viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true" {
                @for snapshot in &snapshots {
                    rect x=(format!("{:.1}", place(snapshot.taken.0).min(99.5))) width="0.5" height="1" { title { (snapshot.name) } }
                }
            }
        }
        @if !named.is_empty() {
            p.muted {
                @if folder.snapshot.is_some() { "Other snapshots:" } @else { "Snapshots:" }
                @for (number, snapshot) in named.iter().enumerate() {
                    @if number > 0 { "," } " " a href=(Url::folder(folder.bucket, folder.prefix).with("at", &snapshot.name)) { (snapshot.name) }
                }
            }
        }
    }
}

/// When something changed. With the folder's `own` changes, the steps count those instead of the bucket's.
fn periods(steps: &mut [Step], own: Option<&[Change]>) -> Vec<Period> {
    let Some(changes) = own else {
        return steps.iter().filter(|step| step.changes > 0).map(|step| step.seconds).collect();
    };
    for step in steps {
        let within =
            || changes.iter().filter(|change| (step.seconds.0..step.seconds.1).contains(&change.second));
        (step.changes, step.deletions) =
            (within().count() as u64, within().filter(|it| it.is_deletion).count() as u64);
    }
    changes.iter().map(|change| (change.second, change.second + 1)).collect()
}

/// The second before the last change that `at` includes, and the one after the first change that it lacks.
fn neighbours(periods: &[Period], at: Option<u64>) -> (Option<u64>, Option<u64>) {
    let at = at.unwrap_or(u64::MAX);
    let earlier = periods.iter().map(|period| period.0).filter(|from| *from < at).max();
    (earlier, periods.iter().map(|period| period.1).filter(|to| *to > at).min())
}

fn at(second: u64) -> Timestamp {
    Timestamp::from_millis(second * 1000)
}

fn at_second(second: u64) -> String {
    moment(at(second))
}

fn control(id: &str, label: &str, sign: &str, url: Option<Url>) -> Html {
    match url {
        Some(url) => html! { a.button id=(id) href=(url) title=(label) aria-label=(label) { (sign) } },
        None => html! { button disabled title=(label) aria-label=(label) { (sign) } },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_arrow_crosses_one_change() {
        let periods = periods(&mut [], Some(&[20, 10].map(|second| Change { second, is_deletion: false })));
        assert_eq!(neighbours(&periods, None), (Some(20), None));
        assert_eq!(neighbours(&periods, Some(20)), (Some(10), Some(21)));
        assert_eq!(neighbours(&periods, Some(11)), (Some(10), Some(21)));
        assert_eq!(neighbours(&periods, Some(10)), (None, Some(11)));
    }
}
