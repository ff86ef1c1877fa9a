//! The time slider. Stop N shows the folder before bar N, and the last stop shows it after all of them.

use super::Folder;
use crate::context::Context;
use crate::url::Url;
use crate::view::format::{moment, time, time_field};
use crate::view::{chart, hidden};
use esker_client::api::TimelineStep;
use esker_client::api::snapshots::{self, Snapshots};
use esker_client::{ListKind, Listing};
use esker_types::Timestamp;
use maud::{Markup, html};

const STEPS: usize = 100;
/// Most snapshots that are named below the slider.
const SNAPSHOTS_NAMED: usize = 8;

/// A period with changes: from its first second up to, but without, the other.
type Period = (u64, u64);

/// The seconds in which the folder's versions were made, if one list has them all.
pub(super) async fn own_changes(cx: &Context<'_>, folder: &Folder<'_>) -> Option<Vec<u64>> {
    let listing =
        cx.store.list(&Listing::new(ListKind::Versions, folder.bucket, folder.prefix)).await.ok()?;
    listing.next.is_none().then(|| listing.entries.iter().map(|entry| entry.modified.seconds()).collect())
}

/// Shows the folder's `own` changes, or else the bucket's. Without access to the past there is no slider.
pub(super) async fn show(cx: &Context<'_>, folder: &Folder<'_>, own: Option<Vec<u64>>) -> Markup {
    let (from, to) = (cx.params.get("from"), cx.params.get("to"));
    let Ok(mut steps) = cx.store.timeline(folder.bucket, from, to, STEPS).await else {
        return Markup::default();
    };
    let (Some(first), Some(last)) = (steps.first(), steps.last()) else { return Markup::default() };
    let (begins, ends, now) = (first.from.0, last.to.0, cx.now.seconds());
    let periods = periods(&mut steps, own.as_deref());
    let (earlier, later) = neighbours(&periods, folder.at.map(Timestamp::seconds));
    let present = Url::folder(folder.bucket, folder.prefix);
    let window = present.with_some("from", from).with_some("to", to);
    let go = |second: u64| if second > now { present.clone() } else { window.with("at", at_second(second)) };

    let (centre, width) =
        (folder.at.unwrap_or(ends).seconds(), ends.seconds().saturating_sub(begins.seconds()));
    let zoom = |radius: u64| {
        let to = Some(centre + radius).filter(|to| *to < now).map(at_second);
        folder.url().with("from", at_second(centre.saturating_sub(radius))).with_some("to", to)
    };
    let stops: Vec<u64> =
        steps.iter().map(|step| step.from.0.seconds()).chain(to.map(|_| ends.seconds())).collect();
    let nearest = |at: Timestamp| (0..stops.len()).min_by_key(|stop| stops[*stop].abs_diff(at.seconds()));
    let marks = marks(cx, folder, (begins, ends)).await;
    html! {
        section.card.timeline aria-label="Go back in time" {
            div.controls {
                div {
                    h2 { "Go back in time" }
                    p.muted { "Bars show changes in " @if own.is_some() { "this folder" } @else { "the whole bucket" } }
                }
                div.group {
                    (control(
                        "earlier",
                        "Before the previous change",
                        "←",
                        earlier.filter(|second| *second >= begins.seconds()).map(go),
                    ))
                    (control("later", "After the next change", "→", later.map(go)))
                    (control("zoom-out", "Show a longer period", "−", from.map(|_| zoom(width * 4))))
                    (control("zoom-in", "Show a shorter period", "+", (width > 60).then(|| zoom(width / 8))))
                }
                form.inline action="/ui/browse" {
                    (hidden("bucket", folder.bucket)) (hidden("prefix", folder.prefix))
                    (time_field("At", "at", folder.at.or(Some(cx.now)))) button { "Go" }
                }
            }
            (chart::bars(&steps.iter().map(|step| step.changes).collect::<Vec<_>>()))
            input.scripted id="slider" type="range" min="0" max=(steps.len()) value=(folder.at.and_then(nearest).unwrap_or(steps.len()))
                aria-label="Moment" data-url=(window) data-stops=(format!("{stops:?}"));
            div.axis { (time(begins)) @if to.is_some() { (time(ends)) } @else { span { "Now" } } }
            (marks)
        }
    }
}

/// A mark at the time of each snapshot within the period, and links to the newest.
async fn marks(cx: &Context<'_>, folder: &Folder<'_>, (begins, ends): (Timestamp, Timestamp)) -> Markup {
    let listed =
        cx.store.json::<Snapshots>(snapshots::list(folder.bucket).query("prefix", folder.prefix)).await;
    let mut snapshots = listed.unwrap_or_default().snapshots;
    snapshots.retain(|snapshot| {
        (begins.seconds().saturating_sub(1)..=ends.seconds()).contains(&snapshot.taken.0.seconds())
    });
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
            p.muted {
                "Snapshots:"
                @for snapshot in snapshots.iter().rev().take(SNAPSHOTS_NAMED) {
                    " " a href=(Url::folder(folder.bucket, folder.prefix).with("at", &snapshot.name)) { (snapshot.name) }
                }
            }
        }
    }
}

/// When something changed. With the folder's `own` changes, the steps count those instead of the bucket's.
fn periods(steps: &mut [TimelineStep], own: Option<&[u64]>) -> Vec<Period> {
    let Some(seconds) = own else {
        return steps
            .iter()
            .filter(|step| step.changes > 0)
            .map(|step| (step.from.0.seconds(), step.to.0.seconds()))
            .collect();
    };
    for step in steps {
        let period = step.from.0.seconds()..step.to.0.seconds();
        step.changes = seconds.iter().filter(|second| period.contains(*second)).count() as u64;
    }
    seconds.iter().map(|second| (*second, second + 1)).collect()
}

/// The second before the last change that `at` includes, and the one after the first change that it lacks.
fn neighbours(periods: &[Period], at: Option<u64>) -> (Option<u64>, Option<u64>) {
    let at = at.unwrap_or(u64::MAX);
    let earlier = periods.iter().map(|period| period.0).filter(|from| *from < at).max();
    (earlier, periods.iter().map(|period| period.1).filter(|to| *to > at).min())
}

fn at_second(second: u64) -> String {
    moment(Timestamp::from_millis(second * 1000))
}

fn control(id: &str, label: &str, sign: &str, url: Option<Url>) -> Markup {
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
        let periods = periods(&mut [], Some(&[20, 10]));
        assert_eq!(neighbours(&periods, None), (Some(20), None));
        assert_eq!(neighbours(&periods, Some(20)), (Some(10), Some(21)));
        assert_eq!(neighbours(&periods, Some(11)), (Some(10), Some(21)));
        assert_eq!(neighbours(&periods, Some(10)), (None, Some(11)));
    }
}
