//! A folder as it was, with what has happened to each entry since.

use super::Folder;
use crate::context::Context;
use crate::pages::deletion;
use crate::store::past::diff_url;
use crate::store::{Entry, Kind, ListPage};
use crate::url::Url;
use crate::view::format::time;
use crate::view::{self, Tone, badge, untitled};
use esker_access::Action;
use esker_client::api::{Diff, Difference, Effect};
use esker_gateway::BucketRights;
use maud::{Html, html};

/// Most pages of differences that are read for one page of a folder.
const DIFF_PAGES_MAX: usize = 2;

pub(super) fn back(folder: &Folder<'_>) -> Html {
    html! { a.button href=(Url::folder(folder.bucket, folder.prefix)) { "Back to now" } }
}

pub(super) fn actions(may: &BucketRights<'_>, folder: &Folder<'_>) -> Html {
    let plan = Url::page("restore")
        .with("bucket", folder.bucket)
        .with("prefix", folder.prefix)
        .with_some("at", folder.moment());
    html! {
        (back(folder))
        @if deletion::may_change(may, folder.prefix) {
            a.button.primary href=(plan) { "Restore this " @if folder.prefix.is_empty() { "bucket…" } @else { "folder…" } }
        }
    }
}

pub(super) async fn entries(
    cx: &Context<'_>,
    may: &BucketRights<'_>,
    folder: &Folder<'_>,
    listing: &ListPage,
    at: &str,
) -> Html {
    let url = diff_url(folder.bucket, folder.prefix, at);
    let diff = cx.store.diff(&url, None, cx.params.get("after"), DIFF_PAGES_MAX).await.ok();
    let (may_read, may_restore) = (folder.may_read(may), may.under(Action::PutObject, folder.prefix));
    let table = html! {
        (view::selection(&folder.zip_url(), may_read, ""))
        table {
            thead {
                tr {
                    @if may_read { (view::select_all()) }
                    (folder.headers(cx, listing)) th { "Since then" } (untitled("Actions"))
                }
            }
            tbody {
                @for entry in &listing.entries {
                    @let (state, difference) = since(entry, diff.as_ref());
                    @let is_gone = difference.is_some_and(|it| it.undo == Effect::Gone);
                    tr {
                        @if may_read { (folder.checkbox(entry)) }
                        (folder.cells(entry))
                        td { (state) }
                        td.row-actions {
                            @if may_read && entry.kind == Kind::Object && !is_gone {
                                @if let Some(url) = difference.and_then(|it| comparison(folder, it)) { a.wide href=(url) { "Compare" } }
                                a.wide href=(Url::of_key("download", folder.bucket, &entry.key).with("at", at)) download { "Download" }
                                @if let Some(before) = difference.and_then(|it| it.before.as_ref()).filter(|_| may_restore) {
                                    button name="version" value=(before.version_id)
                                        formaction=(folder.url().action("restore").with("target", &entry.key)) { "Restore" }
                                }
                            }
                        }
                    }
                }
            }
        }
    };
    html! {
        @if diff.as_ref().is_some_and(|diff| diff.imported) {
            p.notice.warning {
                "This moment is before the bucket’s import finished. Objects that the source had removed for good are missing."
            }
        }
        div.card.past.entries {
            div.card-head {
                p data-announce {
                    @if let Some(at) = folder.at { "As it was on " strong { (time(at)) } } @else { "The snapshot " strong { (at) } }
                    @if let Some(taken) = folder.taken { ", taken on " strong { (time(taken)) } }
                    ". Read only."
                } (folder.search_form())
            }
            @if !listing.entries.is_empty() { (cx.form(&folder.url(), &table)) }
            @else if !folder.search.is_empty() { (Folder::no_match(listing)) }
            @else if listing.next.is_none() {
                (view::empty("Nothing was here at that time", "Move the slider to another moment."))
            }
            (folder.next_page(listing))
        }
    }
}

/// What became of an entry, and the difference if it is an object that has changed.
fn since<'d>(entry: &Entry, diff: Option<&'d Diff>) -> (Html, Option<&'d Difference>) {
    let concerns =
        |key: &str| key == entry.key || (entry.kind == Kind::Folder && key.starts_with(&entry.key));
    let Some(difference) =
        diff.and_then(|diff| diff.differences.iter().find(|difference| concerns(&difference.key)))
    else {
        // The differences that were read may end before this entry does.
        let is_covered = diff
            .is_some_and(|diff| diff.next.as_ref().is_none_or(|next| *next > entry.key && !concerns(next)));
        return (html! { span.muted { @if is_covered { "Unchanged" } @else { "Not compared" } } }, None);
    };
    if entry.kind != Kind::Object || difference.before.is_none() {
        return (badge(Tone::Warning, "Changed"), None);
    }
    let state = match difference.undo {
        Effect::Gone => return (badge(Tone::Plain, "Removed for good"), Some(difference)),
        Effect::Restored => badge(Tone::Bad, "Deleted"),
        _ => badge(Tone::Warning, "Overwritten"),
    };
    let when = html! { @if let Some(after) = &difference.after { " " span.wide.muted { (time(after.last_modified.0)) } } };
    (html! { (state) (when) }, Some(difference))
}

/// The page that compares an overwritten object with the present. It can't show versions that only a snapshot keeps.
fn comparison(folder: &Folder<'_>, difference: &Difference) -> Option<Url> {
    let Difference { key, before: Some(before), after: Some(after), undo: Effect::Returned } = difference
    else {
        return None;
    };
    let url = Url::of_key("compare", folder.bucket, key)
        .with("old", &before.version_id)
        .with("new", &after.version_id);
    folder.snapshot.is_none().then_some(url)
}
