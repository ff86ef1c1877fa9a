//! Two versions of an object: texts line by line, images side by side.

use super::frame::Frame;
use super::object::Object;
use super::object::content::Content;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Entry, Kind};
use crate::url::split_key;
use crate::view::format::moment;
use crate::view::layout::Page;
use crate::view::{self, hidden};
use esker_s3::printable::printable;
use maud::{Html, html};
use similar::{ChangeTag, TextDiff};
use std::time::Duration;

const SIDE_BYTES_MAX: u64 = 1 << 20;
const LINES_MAX: usize = 5000;
/// After this time the comparison settles for a longer list of differences than the shortest.
const PATIENCE: Duration = Duration::from_secs(1);

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let (old, new) = (Object::of(cx, "old")?, Object::of(cx, "new")?);
    let versions = cx.store.versions(old.bucket, old.key, None).await?.entries;
    let comparison = match (
        Content::read(cx, old, SIDE_BYTES_MAX).await?,
        Content::read(cx, new, SIDE_BYTES_MAX).await?,
    ) {
        (Content::Text(old), Content::Text(new)) => {
            tokio::task::spawn_blocking(move || lines(&old, &new)).await.map_err(Failure::internal)?
        }
        (Content::Image, Content::Image) => html! {
            div.pair.body {
                @for (label, side) in [("Before", old), ("After", new)] {
                    figure { figcaption { (label) } div.picture { img src=(side.url("download")) alt=(side.name()); } }
                }
            }
        },
        _ => view::empty(
            "These versions can’t be compared here",
            "The console compares images, and texts of up to 1 MiB.",
        ),
    };
    let folder = split_key(old.key).0;
    let crumbs = Frame::of(cx, old.bucket, folder).await.crumbs(folder, None);
    let content = html! {
        (crumbs)
        (view::heading(
            printable(old.name()),
            "What changed between two versions.",
            html! { a.button href=(old.home()) { "All versions" } },
        ))
        div.card {
            form.inline.body action="/ui/compare" {
                (hidden("bucket", old.bucket)) (hidden("key", old.key))
                label { "Before" select name="old" { (options(&versions, old.version.unwrap_or_default())) } }
                label { "After" select name="new" { (options(&versions, new.version.unwrap_or_default())) } }
                button { "Compare" }
            }
            (comparison)
        }
    };
    Ok(Page::new(&format!("Compare {}", old.name()), content))
}

fn options(versions: &[Entry], chosen: &str) -> Html {
    html! {
        @for entry in versions.iter().filter(|entry| entry.kind == Kind::Object) {
            option value=(entry.id) selected[entry.id == chosen] data-time=(moment(entry.modified)) {
                (moment(entry.modified))
            }
        }
        @if !chosen.is_empty() && versions.iter().all(|entry| entry.id != chosen) { option selected { (chosen) } }
    }
}

fn lines(old: &str, new: &str) -> Html {
    if old == new {
        return view::empty("No differences", "Both versions have the same content.");
    }
    let diff = TextDiff::configure().timeout(PATIENCE).diff_lines(old, new);
    let hunks = diff.grouped_ops(3);
    let mut changes =
        hunks.iter().flat_map(|hunk| hunk.iter().flat_map(|op| diff.iter_changes(op)).enumerate());
    html! {
        table.diff {
            thead { tr { th.number { "Old" } th.number { "New" } th { "Line" } } }
            tbody {
                @for (place, change) in changes.by_ref().take(LINES_MAX) {
                    @let line = change.value().trim_end_matches(['\r', '\n']);
                    tr.hunk[place == 0] {
                        @for index in [change.old_index(), change.new_index()] {
                            td.number { @if let Some(index) = index { (index + 1) } }
                        }
                        td {
                            @match change.tag() {
                                ChangeTag::Equal => { "  " (line) },
                                ChangeTag::Delete => { del { "− " (line) } },
                                ChangeTag::Insert => { ins { "+ " (line) } },
                            }
                        }
                    }
                }
            }
        }
        @if changes.next().is_some() {
            p.card-foot.muted { "There are more differences. Download both versions to see them all." }
        }
    }
}
