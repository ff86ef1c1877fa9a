//! What takes up space: by bucket, and within a bucket by top-level folder.

use super::bucket_settings::thin;
use super::frame::Frame;
use crate::context::Context;
use crate::failure::Result;
use crate::store::{Entry, Kind, PAGE_ENTRIES, Versioning, for_each};
use crate::url::Url;
use crate::view::format::{bytes, count, plural};
use crate::view::layout::Page;
use crate::view::{self, card, chart};
use esker_client::api::HeldByKind;
use esker_client::api::thin::Pass;
use esker_client::{ListKind, Listing};
use esker_s3::lifecycle::{
    Action, Below, Content, KeyHistory, LifecycleConfiguration, TransitionMinimum, VersionFacts,
};
use esker_s3::times::parse_iso8601;
use esker_s3::xml::read::lifecycle_rules;
use esker_types::{Timestamp, VersionLock};
use maud::{Html, html};
use std::cmp::Reverse;

/// Most pages of versions that the estimate for lifecycle rules reads.
const ESTIMATE_PAGES_MAX: usize = 10;
const DAY_MILLIS: u64 = 86_400_000;

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    if cx.params.has("bucket") {
        return of_bucket(cx, cx.params.bucket()?).await;
    }
    let (buckets, next) = cx.store.client.bucket_page(PAGE_ENTRIES, cx.params.get("next")).await?;
    let held = for_each(&buckets, |bucket| total(cx, &bucket.name)).await;
    let link = |name: &str| html! { a.bucket href=(Url::page("usage").with("bucket", name)) { (name) } };
    let rows: Vec<_> =
        buckets.iter().zip(held).filter_map(|(bucket, held)| Some((link(&bucket.name), held?))).collect();
    let content = html! {
        (view::heading("Usage", "What the buckets below hold, before replication. Open one to see its folders.", ""))
        (breakdown("Bucket", rows))
        (view::next_page(next.map(|next| Url::page("usage").with("next", next))))
    };
    Ok(Page::new("Usage", content))
}

async fn total(cx: &Context<'_>, bucket: &str) -> Option<HeldByKind> {
    cx.rights.in_bucket(bucket).await.on_bucket(esker_access::Action::ListBucket).then_some(())?;
    Some(cx.store.usage(bucket).await.ok()?.total)
}

async fn of_bucket(cx: &Context<'_>, bucket: &str) -> Result<Page> {
    let usage = cx.store.usage(bucket).await?;
    let lifecycle = lifecycle(cx, bucket).await.unwrap_or_else(|failure| view::unavailable(&failure));
    let link = |prefix: &str| {
        html! {
            a.folder href=(Url::folder(bucket, prefix)) { @if prefix.is_empty() { "Top level" } @else { (prefix) } }
        }
    };
    let mut rows: Vec<_> = usage.prefixes.iter().map(|part| (link(&part.prefix), part.held)).collect();
    if usage.other_prefixes != HeldByKind::default() {
        rows.push((html! { "All other folders" }, usage.other_prefixes));
    }
    let days =
        usage.history.iter().filter_map(|held| Some((parse_iso8601(&held.day)?, Some(held.bytes as f64))));
    let year: Vec<_> = days.chain([(cx.now, Some(usage.total.bytes as f64))]).collect();
    let thinned = thinned(cx, bucket).await;
    let heading = Frame::of(cx, bucket, "").await.heading(cx, "Usage").await;
    let content = html! {
        (heading)
        @if usage.counting {
            p.notice.warning { "Older versions are still being counted, so these figures will grow." }
        }
        @if let Some(quota) = usage.quota {
            p.notice { (bytes(usage.charged_bytes())) " of the quota of " (bytes(quota)) " is used." }
        }
        @if let Some(kept) = usage.snapshots {
            p.notice { "Snapshots keep " (bytes(kept.bytes)) " of removed versions, in addition to the figures below." }
        }
        @if let Some(kept) = usage.mirrors {
            p.notice { "Mirroring keeps " (bytes(kept.bytes)) " of removed versions, in addition to the figures below." }
        }
        @if let Some(pass) = &thinned { p.notice { span { "With thin versions: " (thin::sizes(pass)) "." } } }
        (breakdown("Folder", rows))
        div.grid {
            @if year.len() > 1 { (chart::line("Size over time", &year, chart::Scale::BYTES)) }
            @else {
                (card(
                    "Size over time",
                    "",
                    &view::empty("No samples yet", "One is taken every day, and kept for a year."),
                ))
            }
            (card("What lifecycle rules will free", "", &lifecycle))
        }
    };
    Ok(Page::new(&format!("Usage of {bucket}"), content))
}

/// The last pass over a bucket that has thin versions, for those who may see it.
async fn thinned(cx: &Context<'_>, bucket: &str) -> Option<Pass> {
    cx.rights.on_cluster(esker_access::Action::ThinBucket).then_some(())?;
    cx.store.client.thin_status(bucket).await.ok()?.last.filter(|last| last.census.thin_count() > 0)
}

/// The totals, and the largest rows.
fn breakdown(what: &str, mut rows: Vec<(Html, HeldByKind)>) -> Html {
    rows.sort_by_key(|(_, held)| Reverse(held.bytes));
    let Some(largest) = rows.first().map(|(_, held)| held.bytes) else {
        return html! {
            div.card { (view::empty("Nothing to show", "Sizes appear here for buckets that hold something, and that you may list in full.")) }
        };
    };
    let sum = |of: fn(&HeldByKind) -> u64| bytes(rows.iter().map(|(_, held)| of(held)).sum());
    html! {
        div.legend {
            (view::figures(&[
                ("Total", sum(|held| held.bytes)),
                ("Current objects", sum(|held| held.current.bytes)),
                ("Older versions", sum(|held| held.noncurrent.bytes)),
                ("Unfinished uploads", sum(|held| held.uploads.bytes)),
            ]))
        }
        div.card { table {
            thead {
                tr {
                    th { (what) }
                    (view::untitled("Share")) th.number.wide { "Objects" }
                    th.number.wide { "Current" }
                    th.number.wide { "Older versions" }
                    th.number { "Total" }
                }
            }
            tbody {
                @for (name, held) in rows.iter().take(PAGE_ENTRIES) {
                    tr {
                        td.name { (name) }
                        td {
                            (chart::shares(&[held.current.bytes, held.noncurrent.bytes, held.uploads.bytes], largest))
                        }
                        td.number.wide { (count(held.current.count)) }
                        td.number.wide { (bytes(held.current.bytes)) }
                        td.number.wide { (bytes(held.noncurrent.bytes)) }
                        td.number { strong { (bytes(held.bytes)) } }
                    }
                }
            }
        } }
    }
}

async fn lifecycle(cx: &Context<'_>, bucket: &str) -> Result<Html> {
    let Some(document) = cx.store.configuration(bucket, "lifecycle").await? else {
        return Ok(html! {
            p.body.muted { "This bucket has no lifecycle rules, so everything is kept until somebody deletes it." }
        });
    };
    let rules = LifecycleConfiguration {
        rules: lifecycle_rules(document.as_bytes())?,
        transition_minimum: TransitionMinimum::default(),
    };
    // With versioning, an object that expires only becomes an older version.
    let freeing = match cx.store.versioning(bucket).await {
        Versioning::Off => Action::ExpireCurrent,
        _ => Action::RemoveNoncurrent,
    };
    let (mut listing, mut versions) = (Listing::new(ListKind::Versions, bucket, ""), Vec::new());
    for _ in 0..ESTIMATE_PAGES_MAX {
        let page = cx.store.list(&listing).await?;
        versions.extend(page.entries);
        listing.cursor = page.next;
        if listing.cursor.is_none() {
            break;
        }
    }
    let due = removals(cx, &rules, freeing, &versions);
    let within = |days: u64| {
        bytes(
            due.iter()
                .filter(|(at, _)| *at <= cx.now.plus_millis(days * DAY_MILLIS))
                .map(|(_, size)| size)
                .sum(),
        )
    };
    Ok(html! {
        dl.facts {
            @for (label, days) in [("Within a day", 1), ("Within 30 days", 30), ("Within a year", 365)] {
                dt { (label) } dd { (within(days)) }
            }
        }
        p.card-foot.muted {
            "Estimated from " @if listing.cursor.is_some() { "the first " } (plural(versions.len() as u64, "version"))
            ", without regard to tags and locks. " code { "esker lifecycle simulate" } " tells more."
        }
    })
}

/// When the rules remove each version, and its size.
fn removals(
    cx: &Context<'_>,
    rules: &LifecycleConfiguration,
    freeing: Action,
    versions: &[Entry],
) -> Vec<(Timestamp, u64)> {
    let mut removals = Vec::new();
    for of_key in versions.chunk_by(|a, b| a.key == b.key) {
        let mut history = KeyHistory::default();
        for version in of_key {
            let place = history.next(version.modified, version.kind == Kind::Object, Below::Versions);
            let content = Content::Object { size: version.size, tags: &[], lock: VersionLock::default() };
            let facts = VersionFacts { key: &version.key, last_modified: version.modified, content, place };
            let due = rules.due(&facts, cx.console.settings.calendar).filter(|due| due.action == freeing);
            removals.extend(due.map(|due| (due.at, version.size)));
        }
    }
    removals
}
