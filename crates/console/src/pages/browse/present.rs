//! A folder as it is now, where objects are uploaded and deleted.

use super::Folder;
use crate::context::Context;
use crate::pages::deletion;
use crate::store::{Kind, ListPage, PAGE_ENTRIES, Versioning};
use crate::url::Url;
use crate::view::format::time;
use crate::view::{self, untitled};
use esker_access::Action;
use esker_client::{ListKind, Listing};
use esker_gateway::BucketRights;
use esker_s3::encoding::encode_path;
use maud::{Html, html};

pub(super) fn actions(
    cx: &Context<'_>,
    may: &BucketRights<'_>,
    folder: &Folder<'_>,
    versioning: Versioning,
) -> Html {
    if !may.under(Action::PutObject, folder.prefix) {
        return Html::default();
    }
    let fields = html! { (view::field("Name", "name")) (view::submit("new-folder", "Create")) };
    html! {
        button popovertarget="new-folder" { "New folder" }
        (view::dialog("new-folder", "New folder", &cx.form(&folder.url().action("folder"), &fields)))
        div.actions.scripted id="destination" data-bucket=(folder.bucket) data-prefix=(encode_path(folder.prefix))
            data-versioned[versioning == Versioning::Enabled] {
            label.button { "Upload folder" input.unseen type="file" webkitdirectory; }
            label.button.primary { "Upload files" input.unseen id="files" type="file" multiple; }
        }
    }
}

pub(super) async fn entries(
    cx: &Context<'_>,
    may: &BucketRights<'_>,
    folder: &Folder<'_>,
    listing: &ListPage,
    versioning: Versioning,
) -> Html {
    let [may_write, may_delete] =
        [Action::PutObject, Action::DeleteObject].map(|action| may.under(action, folder.prefix));
    let (may_read, may_undelete) = (folder.may_read(may), deletion::may_undelete(may, folder.prefix));
    let has_uploads = may_write && may.on_bucket(Action::ListBucketMultipartUploads);
    let uploads = if has_uploads { unfinished_uploads(cx, folder).await } else { Html::default() };
    let is_selectable = may_read || may_delete;
    let table = html! {
        (view::selection(&folder.zip_url(), may_read, html! { @if may_delete { (deletion::button(versioning)) } }))
        table {
            thead { tr { @if is_selectable { (view::select_all()) } (folder.headers(cx, listing)) (untitled("Actions")) } }
            tbody {
                @for entry in &listing.entries {
                    tr {
                        @if is_selectable { (folder.checkbox(entry)) }
                        (folder.cells(entry))
                        td.row-actions {
                            @if may_read && entry.kind == Kind::Object {
                                a.wide href=(Url::of_key("download", folder.bucket, &entry.key)) download { "Download" }
                            }
                            @if may_undelete && entry.kind == Kind::DeleteMarker {
                                button formaction=(folder.url().action("undelete").with("target", &entry.key)) { "Undelete" }
                            }
                        }
                    }
                }
            }
        }
    };
    let toggled = Folder { with_deleted: !folder.with_deleted, ..*folder };
    html! {
        (uploads)
        div.card.entries {
            div.card-head {
                (folder.search_form())
                @if versioning != Versioning::Off && may.to_list(Action::ListBucketVersions, folder.prefix) {
                    a.button id="deleted" href=(toggled.url()) {
                        @if folder.with_deleted { "Hide deleted" } @else { "Show deleted" }
                    }
                }
            }
            @if !listing.entries.is_empty() { (cx.form(&folder.url().action("delete"), &table)) }
            @else if !folder.search.is_empty() { (Folder::no_match(listing)) }
            @else {
                (view::empty("Nothing here", if may_write { "Drop files or folders on this page to upload them." } else { "" }))
            }
            (folder.next_page(listing))
        }
    }
}

/// The folder's open multipart uploads; nothing for those who may not list them.
async fn unfinished_uploads(cx: &Context<'_>, folder: &Folder<'_>) -> Html {
    let all = Listing::new(ListKind::Uploads, folder.bucket, folder.prefix);
    let page =
        cx.store.list(&Listing { delimiter: Some('/'), page_entries: Some(PAGE_ENTRIES), ..all }).await;
    let mut uploads = page.unwrap_or_default().entries;
    uploads.retain(|entry| entry.kind == Kind::Upload);
    if uploads.is_empty() {
        return Html::default();
    }
    let table = html! {
        table {
            thead { tr { th { "Name" } th.wide { "Started" } (untitled("Actions")) } }
            tbody {
                @for upload in &uploads {
                    @let (key, id) = (&upload.key, &upload.id);
                    tr {
                        td.name { (folder.name_of(key)) }
                        td.wide.muted { (time(upload.modified)) }
                        td.row-actions {
                            label.button.scripted {
                                "Resume…" input.unseen type="file" data-key=(encode_path(key)) data-upload=(id);
                            }
                            (cx.form(
                                &folder.url().action("abort").with("target", key),
                                &html! { button name="upload" value=(id) { "Discard" } },
                            ))
                        }
                    }
                }
            }
        }
    };
    view::card(
        "Unfinished uploads",
        html! { span.muted { "Choose the file again to send only what is missing." } },
        &table,
    )
}
