//! Deleting objects and bringing them back, from a folder or from an object's page.

use super::Outcome;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::{CONCURRENCY, Versioning, call};
use crate::url::Url;
use crate::view::format::plural;
use crate::view::{self, hidden};
use esker_access::Action;
use esker_client::{ListKind, Listing};
use esker_gateway::BucketRights;
use esker_s3::encoding::encode_path;
use futures::future::join_all;
use maud::{Html, html};

/// Most objects that one click deletes.
const KEYS_MAX: usize = 1000;

/// The button that submits a form of keys to delete. Unless versions are known to be kept, it asks first.
pub(super) fn button(versioning: Versioning) -> Html {
    if versioning == Versioning::Enabled {
        return html! { button.danger { "Delete" } };
    }
    let question = html! {
        p { "Unless versioning is on for this bucket or a snapshot keeps it, what you delete can’t be brought back." }
        div.actions { (view::cancel("delete")) button.primary.danger name="for-good" { "Delete for good" } }
    };
    html! {
        button.danger type="button" popovertarget="delete" { "Delete…" }
        (view::dialog("delete", "Delete for good?", &question))
    }
}

/// What it takes to start a restore.
pub(super) fn may_change(may: &BucketRights<'_>, prefix: &str) -> bool {
    may.under(Action::PutObject, prefix) || may.under(Action::DeleteObject, prefix)
}

/// Undeleting removes the marker, or else adds a copy.
pub(super) fn may_undelete(may: &BucketRights<'_>, prefix: &str) -> bool {
    may.under(Action::DeleteObjectVersion, prefix) || may.under(Action::PutObject, prefix)
}

/// Deletes the form's objects and folders. `here` is the page that can undo it.
pub(super) async fn delete(cx: &Context<'_>, here: &Url) -> Result<Outcome> {
    let bucket = cx.params.bucket()?;
    let keeps_versions = cx.store.versioning(bucket).await == Versioning::Enabled;
    if !keeps_versions && !cx.params.has("for-good") {
        return Err(Failure::invalid("Nothing was deleted: versioning is no longer on. Reload the page."));
    }
    let keys = chosen(cx, bucket).await?;
    let mut deleted = 0;
    for keys in keys.chunks(CONCURRENCY) {
        let results =
            join_all(keys.iter().map(|key| cx.store.send(call::delete(&Url::s3_object(bucket, key))))).await;
        tally(results, &mut deleted, "Deleted")?;
    }
    let undo = html! { @for key in &keys { (hidden("object", &encode_path(key))) } button { "Undo" } };
    Ok(Outcome::Notice(html! {
        p { "Deleted " (plural(deleted, "object")) "." @if keeps_versions { " All versions are kept." } }
        @if keeps_versions { (cx.form(&here.action("undelete"), &undo)) }
    }))
}

/// Brings back the object named by `target`, or else the form's objects.
pub(super) async fn undelete(cx: &Context<'_>) -> Result<Outcome> {
    let bucket = cx.params.bucket()?;
    let keys = match cx.params.get("target") {
        Some(key) => vec![key.to_owned()],
        None => decoded(cx, "object")?,
    };
    let mut restored = 0;
    for keys in keys.chunks(CONCURRENCY) {
        let results = join_all(keys.iter().map(|key| cx.store.undelete(bucket, key))).await;
        tally(results, &mut restored, "Brought back")?;
    }
    Ok(Outcome::done(&format!("Brought back {}.", plural(restored, "object"))))
}

/// Counts successes. The first failure says how far the work got.
fn tally<T>(results: Vec<Result<T>>, done: &mut u64, verb: &str) -> Result<()> {
    *done += results.iter().flatten().count() as u64;
    match results.into_iter().find_map(Result::err) {
        Some(failure) if *done > 0 => {
            Err(failure.after(&format!("{verb} {}, then stopped:", plural(*done, "object"))))
        }
        failure => failure.map_or(Ok(()), Err),
    }
}

/// The form's objects, and everything in its folders.
async fn chosen(cx: &Context<'_>, bucket: &str) -> Result<Vec<String>> {
    let mut keys = decoded(cx, "object")?;
    for folder in decoded(cx, "folder")? {
        let listing = cx.store.list(&Listing::new(ListKind::Objects, bucket, &folder)).await?;
        keys.extend(listing.entries.into_iter().map(|entry| entry.key));
        if listing.next.is_some() || keys.len() > KEYS_MAX {
            return Err(too_many());
        }
    }
    if keys.is_empty() { Err(Failure::invalid("Select the objects to delete first.")) } else { Ok(keys) }
}

fn decoded(cx: &Context<'_>, field: &str) -> Result<Vec<String>> {
    let keys = cx.params.decoded(field)?;
    if keys.len() > KEYS_MAX { Err(too_many()) } else { Ok(keys) }
}

fn too_many() -> Failure {
    Failure::invalid(
        "Nothing was changed: that is more than 1,000 objects. Use an S3 client or a lifecycle rule for so many.",
    )
}
