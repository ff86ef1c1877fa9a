//! A folder, as it is or as it was at any moment.

mod past;
mod present;
mod timeline;

use super::{Outcome, deletion, mirrors};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Entry, Kind, ListPage, PAGE_ENTRIES, Versioning, call};
use crate::url::{Url, split_key};
use crate::view::format::{bytes, moment, parse_moment, time};
use crate::view::layout::Page;
use crate::view::{self, hidden};
use esker_client::{Cursor, ListKind, Listing};
use esker_types::{SnapshotName, Timestamp};
use maud::{Markup, html};

/// Which folder is shown, and how.
struct Folder<'a> {
    bucket: &'a str,
    prefix: &'a str,
    /// What the names begin with.
    search: &'a str,
    /// None: now, or a snapshot.
    at: Option<Timestamp>,
    snapshot: Option<&'a str>,
    with_deleted: bool,
}

impl<'a> Folder<'a> {
    fn of(cx: &'a Context<'_>) -> Result<Folder<'a>> {
        let snapshot = cx.params.get("at").filter(|text| SnapshotName::parse(text).is_ok());
        let at = cx.params.get("at").filter(|_| snapshot.is_none()).map(|text| {
            parse_moment(text).ok_or_else(|| Failure::invalid(format!("“{text}” is not a time.")))
        });
        let at = at.transpose()?;
        let (prefix, search) = (cx.params.text("prefix"), cx.params.text("search"));
        Ok(Folder {
            bucket: cx.params.bucket()?,
            prefix,
            search,
            at,
            snapshot,
            with_deleted: cx.params.get("at").is_none() && cx.params.has("deleted"),
        })
    }

    fn moment(&self) -> Option<String> {
        self.at.map(moment).or(self.snapshot.map(str::to_owned))
    }

    /// A folder, shown in the same way as this one.
    fn url_of(&self, prefix: &str) -> Url {
        Url::folder(self.bucket, prefix)
            .with_some("at", self.moment())
            .with_some("deleted", self.with_deleted.then_some(1))
    }

    fn url(&self) -> Url {
        self.url_of(self.prefix).with_some("search", Some(self.search).filter(|search| !search.is_empty()))
    }

    fn listed_prefix(&self) -> String {
        format!("{}{}", self.prefix, self.search)
    }

    fn name_of<'k>(&self, key: &'k str) -> &'k str {
        key.strip_prefix(self.prefix).filter(|name| !name.is_empty()).unwrap_or(key)
    }

    /// One page of entries, folders first.
    async fn list(&self, cx: &Context<'_>) -> Result<ListPage> {
        let kind = if self.with_deleted { ListKind::Versions } else { ListKind::Objects };
        let request = Listing {
            delimiter: Some('/'),
            page_entries: Some(PAGE_ENTRIES),
            cursor: cx.params.get("next").map(|next| Cursor { marker: next.to_owned(), id: None }),
            at: self.moment().filter(|_| !self.with_deleted),
            ..Listing::new(kind, self.bucket, &self.listed_prefix())
        };
        let mut listing = cx.store.list(&request).await?;
        // An empty object with the folder's own name only marks the folder.
        listing.entries.retain(|entry| entry.is_current && (entry.key != self.prefix || entry.size > 0));
        listing.entries.sort_by_key(|entry| entry.kind != Kind::Folder);
        Ok(listing)
    }

    /// The cells for name, size and date.
    fn cells(&self, entry: &Entry) -> Markup {
        // The page of an object shows only versions that the bucket still has.
        let page = if self.snapshot.is_some() { "download" } else { "object" };
        let object = Url::of_key(page, self.bucket, &entry.key).with_some("at", self.moment());
        let (class, url) = match entry.kind {
            Kind::Folder => ("folder", self.url_of(&entry.key)),
            Kind::Object | Kind::Upload => ("file", object),
            Kind::DeleteMarker => ("file deleted", object),
        };
        html! {
            td.name { a class=(class) href=(url) download[page == "download" && entry.kind != Kind::Folder] { (self.name_of(&entry.key)) } }
            td.number.wide[self.moment().is_some()] {
                @if entry.kind == Kind::Object { (bytes(entry.size)) }
                @if entry.kind == Kind::DeleteMarker { (view::badge(view::Tone::Bad, "Deleted")) }
            }
            td.wide.muted { @if entry.kind != Kind::Folder { (time(entry.modified)) } }
        }
    }

    fn search_form(&self) -> Markup {
        html! {
            form.search action="/ui/browse" role="search" {
                (hidden("bucket", self.bucket)) (hidden("prefix", self.prefix))
                @if let Some(at) = self.moment() { (hidden("at", &at)) }
                @if self.with_deleted { (hidden("deleted", "1")) }
                input id="search" type="search" name="search" value=(self.search) placeholder="Name starts with…" aria-label="Name starts with";
            }
        }
    }

    fn next_page(&self, listing: &ListPage) -> Markup {
        // `after` is where the next page's differences begin.
        let after = listing.entries.iter().map(|entry| &entry.key).max().filter(|_| self.moment().is_some());
        view::next_page(
            listing.next.as_ref().map(|next| self.url().with("next", &next.marker).with_some("after", after)),
        )
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let folder = Folder::of(cx)?;
    let (listing, versioning, mirror) = futures::join!(
        folder.list(cx),
        cx.store.versioning(folder.bucket),
        mirrors::notice(cx, folder.bucket)
    );
    let is_small = listing.as_ref().is_ok_and(|listing| listing.next.is_none());
    let (actions, entries) = match (folder.moment(), listing) {
        (None, listing) => (
            if mirror.is_some() { Markup::default() } else { present::actions(cx, &folder, versioning) },
            present::entries(cx, &folder, &listing?, versioning).await,
        ),
        (Some(at), Ok(listing)) => (past::actions(&folder), past::entries(cx, &folder, &listing, &at).await),
        // The slider stays, so that another moment can be chosen.
        (Some(_), Err(failure)) => {
            (past::back(&folder), html! { div.card { (view::unavailable(&failure)) } })
        }
    };
    let timeline = match versioning {
        Versioning::Off => Markup::default(),
        _ if is_small => timeline::show(cx, &folder, timeline::own_changes(cx, &folder).await).await,
        _ => timeline::show(cx, &folder, None).await,
    };
    let title = Some(split_key(folder.prefix.trim_end_matches('/')).1)
        .filter(|name| !name.is_empty())
        .unwrap_or(folder.bucket);
    let content = html! {
        (view::breadcrumbs(folder.bucket, folder.prefix, folder.moment().as_deref()))
        (view::heading(title, "", actions))
        (view::bucket_tabs(folder.bucket, "Objects"))
        @if let Some(mirror) = &mirror { (mirror) }
        @else if matches!(versioning, Versioning::Off | Versioning::Suspended) {
            div.notice.warning {
                p { "Versioning is not on, so overwriting or deleting an object can’t be undone." }
                (cx.button(&folder.url().action("enable"), "Turn on versioning"))
            }
        }
        (timeline)
        (entries)
    };
    Ok(Page::new(title, content))
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let folder = Folder::of(cx)?;
    match action {
        "enable" => super::bucket_settings::change(cx, action).await,
        "delete" => deletion::delete(cx, &folder.url()).await,
        "undelete" => deletion::undelete(cx).await,
        "restore" => {
            let key = cx.params.required("target")?;
            cx.store
                .restore_from(folder.bucket, key, cx.params.required("version")?, folder.moment().as_deref())
                .await?;
            Ok(Outcome::done(&format!("Restored {}.", folder.name_of(key))))
        }
        "abort" => {
            let upload = Url::s3_object(folder.bucket, cx.params.required("target")?)
                .with("uploadId", cx.params.required("upload")?);
            cx.store.send(call::delete(&upload)).await?;
            Ok(Outcome::done("The unfinished upload was discarded."))
        }
        "folder" => {
            let prefix = format!("{}{}/", folder.prefix, cx.params.required("name")?.trim_matches('/'));
            let marker = call::put(&Url::s3_object(folder.bucket, &prefix), String::new())
                .header("if-none-match", "*");
            match cx.store.send(marker).await {
                Err(failure) if failure.code != "PreconditionFailed" => Err(failure),
                _ => Ok(Outcome::Go(Url::folder(folder.bucket, &prefix))),
            }
        }
        _ => Err(Failure::unknown_action()),
    }
}
