//! The first page: the buckets and folders that the session can open.

use super::Outcome;
use super::frame::badges;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Traits, Versioning, call, for_each};
use crate::url::Url;
use crate::view::format::{bytes, count};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_client::api::HeldByKind;
use esker_s3::printable::printable;
use hyper::{Method, StatusCode};
use maud::{Html, html};
use std::collections::BTreeSet;

/// Buckets on a page. Each takes up to six requests.
const PAGE_BUCKETS: usize = 50;
/// Most pages of names that are read to fill one with buckets that the session can open.
const NAME_PAGES_MAX: usize = 4;

/// How many names a search reads at once, which is the most that S3 lists.
const SEARCH_NAMES: usize = 10_000;

/// A bucket, and the folder in it; empty for all of it.
type Place = (String, String);

struct Row {
    traits: Traits,
    versioning: Versioning,
    /// None: the session can't read it.
    held: Option<HeldByKind>,
    /// What keeps removed versions, which `held` leaves out, and their bytes.
    kept: Option<(&'static str, u64)>,
    is_fork: bool,
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let search = cx.params.text("search").trim().to_lowercase();
    let (places, next) = if search.is_empty() { places(cx).await? } else { matches(cx, &search).await? };
    let is_searchable = !search.is_empty() || places.len() > 1 || next.is_some() || cx.params.has("next");
    let may_create = cx.rights.to_create_buckets();
    let rows = for_each(&places, |(bucket, _)| row(cx, bucket)).await;
    let mirrors = mirrors(cx).await;
    let is_whole =
        cx.rights.to_list_buckets() && next.is_none() && !cx.params.has("next") && search.is_empty();
    let list = html! {
        @if is_searchable {
            form.card-head.search action="/ui/" role="search" {
                input id="search" type="search" name="search" value=(search) placeholder="Search by name" aria-label="Search by name";
            }
        }
        @if !places.is_empty() { (table(&places, &rows, &mirrors)) }
        @else if !search.is_empty() && next.is_none() { (view::empty("No match", "No bucket that is open to you has that in its name.")) }
        @else if next.is_some() { (view::empty("None on this page", "These buckets are not open to you.")) }
        @else if cx.params.has("next") { (view::empty("No more buckets", "The others are not open to you.")) }
        @else if may_create && is_whole {
            (view::empty("No buckets yet", "A bucket holds your files. Create one, then drop files into it."))
        }
        @else { (view::empty("No buckets to show", "If somebody has given you access to one, open it by its name.")) }
        (view::next_page(next.map(|next| Url::page("").with_some("search", cx.params.get("search")).with("next", next))))
    };
    let by_name = html! {
        form.inline.body action="/ui/browse" {
            (view::field("Bucket", "bucket"))
            label { "Folder (optional)" input name="prefix" placeholder="reports/"; }
            button { "Open" }
        }
    };
    let fields = html! {
        (view::field("Name", "bucket"))
        p.muted { "3 to 63 lower-case letters, digits, dots and hyphens." }
        label.check { input type="checkbox" name="versioning" checked; "Keep versions, so that changes can be undone" }
        label.check { input type="checkbox" name="lock"; "Allow versions to be locked against deletion" }
        (view::submit("create", "Create"))
    };
    let create = html! { @if may_create { button.primary popovertarget="create" { "Create bucket" } } };
    let content = html! {
        (view::heading("Buckets", "Open a bucket to browse, upload, or go back in time.", create))
        div.card { (list) }
        @if may_create { (view::dialog("create", "Create a bucket", &cx.form(&Url::page(""), &fields))) }
        @if !(is_whole && may_create) { (view::card("Open a bucket by name", "", &by_name)) }
        @else if places.is_empty() { (view::card("Connect a client", "", &client_setup(cx)?)) }
    };
    Ok(Page::new("Buckets", content))
}

/// A page of the account's buckets that the session can list. The first also has what its own policies name, which may be a
/// single folder, another account's bucket, or one that is many pages away.
async fn places(cx: &Context<'_>) -> Result<(Vec<Place>, Option<String>)> {
    let mut next = cx.params.get("next").map(str::to_owned);
    let named = named(cx, "").await;
    let (mut places, mut found) = (if next.is_none() { named.clone() } else { BTreeSet::new() }, 0);
    for _ in 0..if cx.rights.to_list_buckets() { NAME_PAGES_MAX } else { 0 } {
        let (buckets, token) = cx.store.client.bucket_page(PAGE_BUCKETS, next.as_deref()).await?;
        let page = usable(cx, buckets.into_iter().map(|bucket| (bucket.name, String::new())).collect()).await;
        (found, next) = (found + page.len(), token);
        places.extend(page.difference(&named).cloned());
        if next.is_none() || found >= PAGE_BUCKETS / 2 {
            break;
        }
    }
    Ok((outermost(places), next))
}

/// The same for the buckets with `search` in their names. Here `next` is the last name that was looked at.
async fn matches(cx: &Context<'_>, search: &str) -> Result<(Vec<Place>, Option<String>)> {
    let (after, named) = (cx.params.text("next"), named(cx, search).await);
    let (mut names, mut token) = (Vec::new(), None);
    while cx.rights.to_list_buckets() && names.len() <= PAGE_BUCKETS {
        let (buckets, next) = cx.store.client.bucket_page(SEARCH_NAMES, token.as_deref()).await?;
        names.extend(
            buckets
                .into_iter()
                .map(|bucket| bucket.name)
                .filter(|name| name.as_str() > after && name.contains(search)),
        );
        token = next;
        if token.is_none() {
            break;
        }
    }
    let next = (names.len() > PAGE_BUCKETS).then(|| names[PAGE_BUCKETS - 1].clone());
    let page =
        usable(cx, names.into_iter().take(PAGE_BUCKETS).map(|name| (name, String::new())).collect()).await;
    Ok((outermost(if after.is_empty() { &page | &named } else { &page - &named }), next))
}

/// What the session's own policies name, in the buckets with `search` in their names.
async fn named(cx: &Context<'_>, search: &str) -> BTreeSet<Place> {
    let folders =
        cx.rights.places().into_iter().filter(|(bucket, _)| bucket.contains(search)).take(PAGE_BUCKETS);
    let named = folders.flat_map(|(bucket, prefix)| [(bucket.clone(), String::new()), (bucket, prefix)]);
    usable(cx, named.collect()).await
}

fn outermost(places: BTreeSet<Place>) -> Vec<Place> {
    // In order, a folder follows the one that contains it.
    let mut places = Vec::from_iter(places);
    places
        .dedup_by(|inner, outer| inner.0 == outer.0 && !outer.1.is_empty() && inner.1.starts_with(&outer.1));
    places
}

async fn usable(cx: &Context<'_>, places: Vec<Place>) -> BTreeSet<Place> {
    let rights = for_each(&places, |(bucket, _)| cx.rights.in_bucket(bucket)).await;
    let pairs = places.into_iter().zip(rights);
    // Somebody who has locked themselves out with a policy must find the way to its editor.
    let is_usable = pairs.filter(|((_, prefix), may)| {
        let is_open = may.to_list(Action::ListBucket, prefix) || may.on_bucket(Action::PutBucketPolicy);
        // A folder is worth a row only to somebody who can't list the whole bucket.
        !may.is_missing() && is_open && (prefix.is_empty() || !may.to_list_all(Action::ListBucket, ""))
    });
    is_usable.map(|(place, _)| place).collect()
}

/// The names of all mirrors, if the session may know them.
async fn mirrors(cx: &Context<'_>) -> BTreeSet<String> {
    if !cx.rights.on_cluster(Action::GetStatus) && !cx.rights.on_cluster(Action::ManageMirrors) {
        return BTreeSet::new();
    }
    let listed = cx.store.client.mirrors().await.unwrap_or_default();
    listed.mirrors.into_iter().map(|mirror| mirror.bucket).collect()
}

async fn row(cx: &Context<'_>, bucket: &str) -> Row {
    let may = cx.rights.in_bucket(bucket).await;
    let traits = cx.store.traits(bucket, &may).await;
    let mut row = Row {
        traits,
        versioning: Versioning::Unknown,
        held: None,
        kept: None,
        is_fork: may.is_fork() && may.to_list_all(Action::ListBucketVersions, ""),
    };
    if may.on_bucket(Action::GetBucketVersioning) {
        row.versioning = cx.store.versioning(bucket).await;
    }
    if may.on_bucket(Action::ListBucket)
        && let Ok(usage) = cx.store.usage(bucket).await
    {
        let of_mirrors = usage.mirrors.map(|kept| ("Mirroring keeps", kept.bytes));
        row.held = Some(usage.total);
        row.kept = usage.snapshots.map(|kept| ("Snapshots keep", kept.bytes)).or(of_mirrors);
    }
    row
}

fn table(places: &[Place], rows: &[Row], mirrors: &BTreeSet<String>) -> Html {
    let has_versioning = rows.iter().any(|row| row.versioning != Versioning::Unknown);
    let has_sizes = rows.iter().any(|row| row.held.is_some());
    html! {
        table {
            thead {
                tr {
                    th { "Name" }
                    @if has_versioning { th { "Versioning" } }
                    @if has_sizes { th.number.wide { "Objects" } th.number { "Size" } th.number.wide { "Older versions" } }
                }
            }
            tbody {
                @for ((bucket, prefix), row) in places.iter().zip(rows) {
                    tr {
                        td.name {
                            div.actions {
                                a.bucket[prefix.is_empty()].folder[!prefix.is_empty()] href=(Url::folder(bucket, prefix)) {
                                    (bucket) @if !prefix.is_empty() { "/" (printable(prefix)) }
                                }
                                @if mirrors.contains(bucket) { (badge(Tone::Plain, "Mirror")) }
                                @if row.is_fork { (badge(Tone::Plain, "Fork")) }
                                (badges(row.traits))
                            }
                            @if let Some((who, size @ 1..)) = row.kept { small.detail { (who) " " (bytes(size)) " of removed versions" } }
                        }
                        @if has_versioning { td { (versioning_badge(row.versioning)) } }
                        @if let Some(held) = row.held {
                            td.number.wide { (count(held.current.count)) }
                            td.number { (bytes(held.current.bytes)) }
                            td.number.wide { (bytes(held.noncurrent.bytes)) }
                        } @else if has_sizes { td.number.wide { "–" } td.number { "–" } td.number.wide { "–" } }
                    }
                }
            }
        }
    }
}

fn client_setup(cx: &Context<'_>) -> Result<Html> {
    let lines = [
        "export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…".to_owned(),
        format!("export AWS_DEFAULT_REGION={}", cx.console.settings.region),
        format!("export AWS_ENDPOINT_URL={}", cx.s3_url()?),
        "aws s3 mb s3://photos".to_owned(),
    ];
    Ok(
        html! { div.body { (view::copyable_lines("Any S3 client works. For the aws command, with your keys:", &lines)) } },
    )
}

pub(super) fn versioning_badge(versioning: Versioning) -> Html {
    match versioning {
        Versioning::Enabled => badge(Tone::Good, "On"),
        Versioning::Suspended => badge(Tone::Warning, "Suspended"),
        Versioning::Off => badge(Tone::Warning, "Off"),
        Versioning::Unknown => badge(Tone::Plain, "Unknown"),
    }
}

pub(super) async fn create(cx: &Context<'_>) -> Result<Outcome> {
    let bucket = cx.params.bucket()?;
    // S3 lets an owner create a bucket twice, and the second time would change its versioning.
    if cx.store.send(call::new(Method::HEAD, &Url::s3(bucket))).await.is_ok() {
        return Err(Failure::new(StatusCode::CONFLICT, format!("A bucket named {bucket} already exists.")));
    }
    let lock = if cx.params.has("lock") { "true" } else { "" };
    cx.store
        .send(call::new(Method::PUT, &Url::s3(bucket)).header("x-amz-bucket-object-lock-enabled", lock))
        .await?;
    if cx.params.has("versioning") && cx.store.versioning(bucket).await != Versioning::Enabled {
        let enabled = cx.store.set_versioning(bucket, "Enabled").await;
        enabled.map_err(|failure| {
            failure.after("The bucket was created, but versioning could not be turned on.")
        })?;
    }
    Ok(Outcome::Go(Url::folder(bucket, "")))
}
