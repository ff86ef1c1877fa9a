//! A folder as it was, with what has happened to each entry since.

use super::Folder;
use crate::context::Context;
use crate::store::past::diff_url;
use crate::store::{Entry, Kind, ListPage};
use crate::url::Url;
use crate::view::format::time;
use crate::view::{self, Tone, badge, untitled};
use esker_client::api::{Diff, Effect};
use maud::{Markup, html};

/// Most pages of differences that are read for one page of a folder.
const DIFF_PAGES_MAX: usize = 2;

pub(super) fn back(folder: &Folder<'_>) -> Markup {
    html! { a.button href=(Url::folder(folder.bucket, folder.prefix)) { "Back to now" } }
}

pub(super) fn actions(folder: &Folder<'_>) -> Markup {
    let plan = Url::page("restore")
        .with("bucket", folder.bucket)
        .with("prefix", folder.prefix)
        .with_some("at", folder.moment());
    html! {
        (back(folder))
        a.button.primary href=(plan) { "Restore this " @if folder.prefix.is_empty() { "bucket…" } @else { "folder…" } }
    }
}

pub(super) async fn entries(cx: &Context<'_>, folder: &Folder<'_>, listing: &ListPage, at: &str) -> Markup {
    let url = diff_url(folder.bucket, &folder.listed_prefix(), at);
    let diff = cx.store.diff(&url, None, cx.params.get("after"), DIFF_PAGES_MAX).await.ok();
    let table = html! {
        table {
            thead {
                tr {
                    th { "Name" }
                    th.number.wide { "Size" }
                    th.wide { "Changed" }
                    th { "Since then" }
                    (untitled("Actions"))
                }
            }
            tbody {
                @for entry in &listing.entries { tr { (folder.cells(entry)) (since(folder, entry, diff.as_ref())) } }
            }
        }
    };
    html! {
        @if diff.as_ref().is_some_and(|diff| diff.imported) {
            p.notice.warning {
                "This moment is before the bucket’s import finished. Objects that the source had removed for good are missing."
            }
        }
        div.card.past {
            div.card-head {
                p data-announce {
                    @if let Some(at) = folder.at { "As it was on " strong { (time(at)) } } @else { "The snapshot " strong { (at) } }
                    ". Read only."
                } (folder.search_form())
            }
            @if !listing.entries.is_empty() { (cx.form(&folder.url(), &table)) }
            @else if listing.next.is_none() {
                (view::empty("Nothing was here at that time", "Move the slider to another moment."))
            }
            (folder.next_page(listing))
        }
    }
}

/// The cells that say what became of an entry, and offer the way back.
fn since(folder: &Folder<'_>, entry: &Entry, diff: Option<&Diff>) -> Markup {
    let concerns =
        |key: &str| key == entry.key || (entry.kind == Kind::Folder && key.starts_with(&entry.key));
    let Some(difference) =
        diff.and_then(|diff| diff.differences.iter().find(|difference| concerns(&difference.key)))
    else {
        // The differences that were read may end before this entry does.
        let is_covered = diff
            .is_some_and(|diff| diff.next.as_ref().is_none_or(|next| *next > entry.key && !concerns(next)));
        return html! { td.muted { @if is_covered { "Unchanged" } @else { "Not compared" } } td {} };
    };
    let (Kind::Object, Some(before)) = (entry.kind, &difference.before) else {
        return html! { td { (badge(Tone::Warning, "Changed")) } td {} };
    };
    let state = match difference.undo {
        Effect::Gone => return html! { td { (badge(Tone::Plain, "Removed for good")) } td {} },
        Effect::Restored => badge(Tone::Bad, "Deleted"),
        _ => badge(Tone::Warning, "Overwritten"),
    };
    let compare = Url::of_key("compare", folder.bucket, &entry.key).with("old", &before.version_id);
    html! {
        td { (state) @if let Some(after) = &difference.after { " " span.wide.muted { (time(after.last_modified.0)) } } }
        td.row-actions {
            @if let (Effect::Returned, Some(after), None) = (difference.undo, &difference.after, folder.snapshot) {
                a.wide href=(compare.with("new", &after.version_id)) { "Compare" }
            }
            button name="version" value=(before.version_id) formaction=(folder.url().action("restore").with("target", &entry.key)) {
                "Restore"
            }
        }
    }
}
