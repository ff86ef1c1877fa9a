//! A folder, as it is or as it was at any moment.

mod listing;
mod past;
mod present;
mod timeline;

use super::frame::Frame;
use super::{Outcome, deletion, mirrors};
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Entry, Kind, ListPage, Versioning, call};
use crate::url::{Url, split_key};
use crate::view::format::{bytes, moment, parse_moment, time};
use crate::view::layout::Page;
use crate::view::{self, hidden};
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::encoding::encode_path;
use esker_s3::printable::printable;
use esker_types::{SnapshotName, Timestamp};
use hyper::StatusCode;
use listing::Order;
use maud::{Html, html};

/// Which folder is shown, and how.
#[derive(Clone, Copy)]
struct Folder<'a> {
    bucket: &'a str,
    prefix: &'a str,
    /// What the names contain.
    search: &'a str,
    /// Whether a search covers subfolders.
    is_deep: bool,
    order: Order,
    /// None: now, or a snapshot.
    at: Option<Timestamp>,
    snapshot: Option<&'a str>,
    /// When that snapshot was taken, if the user may know.
    taken: Option<Timestamp>,
    with_deleted: bool,
}

impl<'a> Folder<'a> {
    fn of(cx: &'a Context<'_>) -> Result<Folder<'a>> {
        let snapshot = cx.params.get("at").filter(|text| SnapshotName::parse(text).is_ok());
        let at = cx.params.get("at").filter(|_| snapshot.is_none()).map(|text| {
            parse_moment(text).ok_or_else(|| Failure::invalid(format!("“{text}” is not a time.")))
        });
        let at = at.transpose()?;
        let (prefix, search) = (cx.params.text("prefix"), cx.params.text("search").trim());
        Ok(Folder {
            bucket: cx.params.bucket()?,
            prefix,
            search,
            is_deep: !search.is_empty() && cx.params.has("deep"),
            order: Order::parse(cx.params.text("sort")),
            at,
            snapshot,
            taken: None,
            with_deleted: cx.params.get("at").is_none() && cx.params.has("deleted"),
        })
    }

    fn moment(&self) -> Option<String> {
        self.at.map(moment).or(self.snapshot.map(str::to_owned))
    }

    /// Where the slider stands; none for the present.
    fn time(&self) -> Option<Timestamp> {
        self.at.or(self.taken)
    }

    /// A folder, shown in the same way as this one.
    fn url_of(&self, prefix: &str) -> Url {
        Url::folder(self.bucket, prefix)
            .with_some("at", self.moment())
            .with_some("deleted", self.with_deleted.then_some(1))
    }

    fn url(&self) -> Url {
        self.url_of(self.prefix)
            .with_some("search", Some(self.search).filter(|search| !search.is_empty()))
            .with_some("deep", self.is_deep.then_some(1))
            .with_some("sort", self.order.parameter())
    }

    /// Where a selection is downloaded, or with `all` the whole folder.
    fn zip_url(&self) -> Url {
        Url::page("zip")
            .with("bucket", self.bucket)
            .with("prefix", self.prefix)
            .with_some("at", self.moment())
    }

    fn may_read(&self, may: &BucketRights<'_>) -> bool {
        may.under(
            if self.moment().is_some() { Action::GetObjectVersion } else { Action::GetObject },
            self.prefix,
        )
    }

    fn name_of<'k>(&self, key: &'k str) -> &'k str {
        key.strip_prefix(self.prefix).filter(|name| !name.is_empty()).unwrap_or(key)
    }

    /// The cell with an entry's checkbox.
    fn checkbox(&self, entry: &Entry) -> Html {
        let field = if entry.kind == Kind::Folder { "folder" } else { "object" };
        html! {
            td.select {
                @if entry.kind != Kind::DeleteMarker {
                    input type="checkbox" name=(field) value=(encode_path(&entry.key)) aria-label={ "Select " (self.name_of(&entry.key)) };
                }
            }
        }
    }

    /// The cells for name, size and date.
    fn cells(&self, entry: &Entry) -> Html {
        // The page of an object shows only versions that the bucket still has.
        let page = if self.snapshot.is_some() { "download" } else { "object" };
        let object = Url::of_key(page, self.bucket, &entry.key).with_some("at", self.moment());
        let (class, url) = match entry.kind {
            Kind::Folder => ("folder", self.url_of(&entry.key)),
            Kind::Object | Kind::Upload => ("file", object),
            Kind::DeleteMarker => ("file deleted", object),
        };
        html! {
            td.name { a class=(class) href=(url) download[page == "download" && entry.kind != Kind::Folder] { (printable(self.name_of(&entry.key))) } }
            td.number.wide[self.moment().is_some()] {
                @if entry.kind == Kind::Object { (bytes(entry.size)) }
                @if entry.kind == Kind::DeleteMarker { (view::badge(view::Tone::Bad, "Deleted")) }
            }
            td.wide.muted { @if entry.kind != Kind::Folder { (time(entry.modified)) } }
        }
    }

    fn search_form(&self) -> Html {
        html! {
            form.search action="/ui/browse" role="search" {
                (hidden("bucket", self.bucket)) (hidden("prefix", self.prefix))
                @if let Some(at) = self.moment() { (hidden("at", &at)) }
                @if self.with_deleted { (hidden("deleted", "1")) }
                input id="search" type="search" name="search" value=(self.search) placeholder="Search by name" aria-label="Search by name";
                @if self.is_deep { (hidden("deep", "1")) }
            }
        }
    }

    fn next_page(&self, listing: &ListPage) -> Html {
        // `after` is where the next page's differences begin.
        let after = listing.entries.iter().map(|entry| &entry.key).max();
        // A search may show keys from far beyond its cursor.
        let after = after.filter(|_| self.moment().is_some() && self.search.is_empty());
        let next =
            listing.next.as_ref().map(|next| self.url().with("next", &next.marker).with_some("after", after));
        if self.search.is_empty() {
            return view::next_page(next);
        }
        html! {
            div.card-foot.actions {
                @if let Some(next) = next { a.button href=(next) rel="next" { "Search further" } }
                a.button id="deep" href=(Folder { is_deep: !self.is_deep, ..*self }.url()) {
                    @if self.is_deep { "Search only this folder" } @else { "Search subfolders too" }
                }
            }
        }
    }

    /// What stands in place of the entries if a search finds none.
    fn no_match(listing: &ListPage) -> Html {
        match listing.next {
            Some(_) => view::empty("No match so far", "There are more names than one search looks at."),
            None => view::empty("No match", "No name contains that text."),
        }
    }
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let mut folder = Folder::of(cx)?;
    let mut snapshots = None;
    if let Some(name) = folder.snapshot {
        let listed = timeline::snapshots(cx, &folder).await;
        folder.taken = listed.iter().find(|snapshot| snapshot.name == name).map(|snapshot| snapshot.taken.0);
        snapshots = Some(listed);
    }
    let (listing, versioning, mirror) = futures::join!(
        folder.list(cx),
        cx.store.versioning(folder.bucket),
        mirrors::notice(cx, folder.bucket)
    );
    let frame = Frame::of(cx, folder.bucket, folder.prefix).await;
    let may = &frame.may;
    let is_small = listing.as_ref().is_ok_and(|listing| listing.next.is_none());
    let is_filled = listing.as_ref().is_ok_and(|listing| !listing.entries.is_empty());
    let download = html! {
        @if is_filled && folder.search.is_empty() && folder.may_read(may) {
            a.button href=(folder.zip_url().flag("all")) data-download { "Download all" }
        }
    };
    let is_denied = folder.moment().is_none() && listing.is_err();
    let (actions, entries) = match (folder.moment(), listing) {
        (None, Ok(listing)) => (
            if mirror.is_some() { Html::default() } else { present::actions(cx, may, &folder, versioning) },
            present::entries(cx, may, &folder, &listing, versioning).await,
        ),
        // The tabs stay, for somebody who has locked themselves out with a policy.
        (None, Err(failure)) if failure.is_denied() && may.on_bucket(Action::PutBucketPolicy) => {
            (Html::default(), html! { div.card { (view::unavailable(&failure)) } })
        }
        (None, Err(failure)) => return Err(failure),
        (Some(at), Ok(listing)) => {
            (past::actions(may, &folder), past::entries(cx, may, &folder, &listing, &at).await)
        }
        // The slider stays, so that another moment can be chosen.
        (Some(_), Err(failure)) => {
            (past::back(&folder), html! { div.card { (view::unavailable(&failure)) } })
        }
    };
    let timeline = match versioning {
        Versioning::Off => Html::default(),
        _ if !may.to_list(Action::ListBucketVersions, folder.prefix) => Html::default(),
        _ if is_small => {
            timeline::show(cx, &folder, timeline::own_changes(cx, &folder).await, snapshots).await
        }
        _ => timeline::show(cx, &folder, None, snapshots).await,
    };
    let title = Some(split_key(folder.prefix.trim_end_matches('/')).1)
        .filter(|name| !name.is_empty())
        .unwrap_or(folder.bucket);
    let heading = frame.title(cx, title, html! { (download) (actions) }).await;
    let content = html! {
        (frame.crumbs(folder.prefix, folder.moment().as_deref()))
        (heading)
        (frame.tabs("Objects"))
        @if let Some(mirror) = &mirror { (mirror) }
        @else if may.is_importing() {
            p.notice.warning { "This bucket is being imported, and is read-only until " code { "esker import finish" } " opens it." }
        }
        @else if matches!(versioning, Versioning::Off | Versioning::Suspended) {
            div.notice.warning {
                p { "Versioning is not on, so overwriting or deleting an object can’t be undone." }
                @if may.on_bucket(Action::PutBucketVersioning) { (cx.button(&folder.url().action("enable"), "Turn on versioning")) }
            }
        }
        (timeline)
        (entries)
    };
    Ok(Page::new(title, content).with_status(if is_denied { StatusCode::FORBIDDEN } else { StatusCode::OK }))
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
