//! The list of an object's versions: who wrote them, and what can be done with one or several.

use super::Object;
use crate::context::Context;
use crate::store::{Entry, Kind, ListPage};
use crate::url::Url;
use crate::view::format::{bytes, person, plural, time};
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::encoding::encode_path;
use maud::{Html, html};

/// Ids begin with their sequence, so it is their ends that differ at a glance.
const SHORT_ID_CHARS: usize = 8;

/// `shown` is the id of the version that the page is about.
pub(super) fn show(
    cx: &Context<'_>,
    may: &BucketRights<'_>,
    object: Object<'_>,
    shown: Option<&str>,
    listing: &ListPage,
) -> Html {
    let objects = || listing.entries.iter().filter(|entry| entry.kind == Kind::Object);
    let newest = objects().next().map(|entry| &entry.id);
    let may_read = may.under(Action::GetObjectVersion, object.key);
    let may_restore = may_read && may.under(Action::PutObject, object.key);
    let row = |entry: &Entry| {
        let version = Object { version: Some(&entry.id), ..object };
        let compare =
            Url::of_key("compare", object.bucket, object.key).with("old", &entry.id).with_some("new", newest);
        let short_id = entry.id.get(entry.id.len().saturating_sub(SHORT_ID_CHARS)..).unwrap_or(&entry.id);
        let is_readable = may_read && entry.kind == Kind::Object;
        html! {
            tr aria-current=[(version.version == shown).then_some("true")] {
                @if may_read { td.select {
                    @if is_readable {
                        input type="checkbox" name="versions" value=(encode_path(&entry.id)) aria-label={ "Select version " (short_id) };
                    }
                } }
                td.name {
                    a href=(version.url("object").with_some("next", cx.params.get("next"))) { (time(entry.modified)) }
                    " "
                    @if entry.kind == Kind::DeleteMarker { (badge(Tone::Bad, "Deleted")) }
                    @else if entry.is_current { (badge(Tone::Good, "Current")) }
                    small.detail {
                        @if !entry.author.is_empty() { span title=(entry.author) { "by " (person(&entry.author)) } " · " }
                        @if entry.kind == Kind::Object { (bytes(entry.size)) " · " }
                        code title=(entry.id) { (short_id) }
                    }
                }
                td.row-actions {
                    @if is_readable && newest != Some(&entry.id) { a href=(compare) { "Compare" } }
                    @if is_readable { a href=(version.url("download")) download { "Download" } }
                    @if may_restore && entry.kind == Kind::Object && !entry.is_current {
                        button name="target" value=(entry.id) { "Restore" }
                    }
                }
            }
        }
    };
    let table = html! {
        (view::selection(&Url::of_key("zip", object.bucket, object.key), may_read, Html::default()))
        div.scroll { table {
            thead { tr { @if may_read { (view::select_all()) } th { "Saved" } (view::untitled("Actions")) } }
            tbody { @for entry in &listing.entries { (row(entry)) } }
        } }
    };
    let next = listing.next.as_ref().and_then(|next| next.id.as_ref());
    html! {
        section.card.entries {
            div.card-head {
                h2 { "Versions" }
                span.muted {
                    (plural(objects().count() as u64, "version")) ", " (bytes(objects().map(|entry| entry.size).sum()))
                    @if next.is_some() || cx.params.has("next") { " on this page" }
                }
            }
            (cx.form(&object.home().action("restore"), &table))
            (view::next_page(next.map(|next| object.url("object").with("next", next))))
        }
    }
}
