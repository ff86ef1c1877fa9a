//! The first page: all buckets.

use super::Outcome;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{Bucket, Versioning, call};
use crate::url::Url;
use crate::view::format::{bytes, count};
use crate::view::layout::Page;
use crate::view::{self, Tone, badge};
use hyper::{Method, StatusCode};
use maud::{Markup, html};

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let list = match cx.store.buckets(cx.params.get("next")).await {
        Ok((buckets, _)) if buckets.is_empty() => {
            view::empty("No buckets yet", "A bucket holds your files. Create one, then drop files into it.")
        }
        Ok((buckets, next)) => {
            html! { (table(&buckets)) (view::next_page(next.map(|next| Url::page("").with("next", next)))) }
        }
        Err(failure) if failure.is_denied() => html! {
            div.body.stack {
                p { "Your key may not list buckets, but you can open one that you have access to." }
                form.inline action="/ui/browse" {
                    (view::field("Bucket", "bucket")) label {
                        "Folder (optional)" input name="prefix" placeholder="reports/";
                    }
                    button { "Open" }
                }
            }
        },
        Err(failure) => return Err(failure),
    };
    let fields = html! {
        (view::field("Name", "bucket"))
        p.muted { "3 to 63 lower-case letters, digits, dots and hyphens." }
        label.check { input type="checkbox" name="versioning" checked; "Keep versions, so that changes can be undone" }
        label.check { input type="checkbox" name="lock"; "Allow versions to be locked against deletion" }
        (view::submit("create", "Create"))
    };
    let create = html! { button.primary popovertarget="create" { "Create bucket" } };
    let content = html! {
        (view::heading("Buckets", "Open a bucket to browse, upload, or go back in time.", create))
        div.card { (list) }
        (view::dialog("create", "Create a bucket", &cx.form(&Url::page(""), &fields)))
    };
    Ok(Page::new("Buckets", content))
}

fn table(buckets: &[Bucket]) -> Markup {
    html! {
        table {
            thead {
                tr {
                    th { "Name" }
                    th { "Versioning" }
                    th.number.wide { "Objects" }
                    th.number { "Size" }
                    th.number.wide { "Older versions" }
                }
            }
            tbody {
                @for bucket in buckets {
                    tr {
                        td.name { a.bucket href=(Url::folder(&bucket.name, "")) { (bucket.name) } }
                        td { (versioning_badge(bucket.versioning)) }
                        @if let Some(held) = bucket.held {
                            td.number.wide { (count(held.current.count)) }
                            td.number { (bytes(held.current.bytes)) }
                            td.number.wide { (bytes(held.noncurrent.bytes)) }
                        } @else { td.number.wide { "–" } td.number { "–" } td.number.wide { "–" } }
                    }
                }
            }
        }
    }
}

pub(super) fn versioning_badge(versioning: Versioning) -> Markup {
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
