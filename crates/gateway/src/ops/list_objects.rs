//! ListObjects and ListObjectsV2.

use super::OpContext;
use super::list_details::{self, Details};
use crate::reply::{Reply, xml};
use esker_index::query::{CurrentPage, KeyFilter, ListCurrent, Listed, PastEntry, PastMarker, PastPage};
use esker_objects::find_version::Naming;
use esker_objects::route::BucketRef;
use esker_objects::view::{Listing, no_such_snapshot};
use esker_s3::S3Error;
use esker_s3::request::list::snapshot_of_token;
use esker_s3::request::operation::{ListObjects, ListObjectsV2, OwnerField};
use esker_s3::xml::results::{
    ChecksumKind, ListObjectsResult, ListObjectsV2Result, ObjectEntry, Owner, ReportedClass,
};
use esker_types::ObjectChecksum;

pub(super) async fn v1(cx: OpContext<'_>, request: &ListObjects) -> Result<Reply, S3Error> {
    let ListObjects { prefix, delimiter, max_keys, marker, .. } = request;
    let bucket = cx.bucket()?;
    let filter = KeyFilter { prefix: prefix.clone(), delimiter: delimiter.clone() };
    let page = page(cx, bucket, filter, marker.clone(), *max_keys).await?;
    let result = ListObjectsResult {
        request,
        next: page.next.clone(),
        common_prefixes: page.common_prefixes.clone(),
        contents: contents(cx, page, Some(&cx.owner()?), Vec::new()),
    };
    Ok(xml(result.to_xml()))
}

pub(super) async fn v2(cx: OpContext<'_>, request: &ListObjectsV2) -> Result<Reply, S3Error> {
    let ListObjectsV2 { prefix, delimiter, max_keys, .. } = request;
    let bucket = cx.bucket()?;
    let filter = KeyFilter { prefix: prefix.clone(), delimiter: delimiter.clone() };
    let after = request.resume_after().map(str::to_owned);
    let begun = request.continuation.as_ref().and_then(|continuation| snapshot_of_token(&continuation.token));
    // The name has passed to another snapshot since the first page.
    if begun.is_some_and(|begun| cx.at.is_some_and(|at| at.sequence != begun)) {
        return Err(no_such_snapshot(bucket, None));
    }
    let page = page(cx, bucket, filter, after, *max_keys).await?;
    let details = list_details::of_page(cx, &page.entries, request.metadata, Naming::AsCurrent).await?;
    let owner = cx.owner()?;
    let shown = (request.owner == OwnerField::Include).then_some(&owner);
    let result = ListObjectsV2Result {
        request,
        next: page.next.clone(),
        common_prefixes: page.common_prefixes.clone(),
        contents: contents(cx, page, shown, details),
        snapshot: cx.at.filter(|at| at.is_snapshot).map(|at| at.sequence),
    };
    Ok(xml(result.to_xml()))
}

/// A page of objects.
struct Page {
    entries: Vec<PastEntry>,
    common_prefixes: Vec<String>,
    /// The last key or common prefix that was looked at, if there may be more.
    next: Option<String>,
}

async fn page(
    cx: OpContext<'_>,
    bucket: &BucketRef,
    filter: KeyFilter,
    after: Option<String>,
    max_keys: u16,
) -> Result<Page, S3Error> {
    let limit = usize::from(max_keys);
    if let Some(at) = cx.at {
        let after = after.map(|key| PastMarker { key, version: None, is_inside: false });
        let listing = Listing { bucket, filter, after, limit };
        let page = Box::pin(cx.core.list_at(Listed::Current, listing, at)).await?;
        let PastPage { entries, common_prefixes, next } = page;
        return Ok(Page { entries, common_prefixes, next: next.map(|next| next.key) });
    }
    let query = |bucket| ListCurrent { bucket, filter: filter.clone(), after: after.clone(), limit };
    let (_, CurrentPage { entries, common_prefixes, next }) = cx.core.ask(bucket, query).await?;
    let entries = entries.into_iter().map(|entry| PastEntry { entry, removed: None }).collect();
    Ok(Page { entries, common_prefixes, next })
}

fn contents(
    cx: OpContext<'_>,
    page: Page,
    shown_owner: Option<&Owner>,
    details: Vec<Details>,
) -> Vec<ObjectEntry> {
    let mut details = details.into_iter();
    let entry = |listed: PastEntry| {
        let details = details.next().flatten();
        let storage_class = storage_class(&listed);
        let entry = listed.entry;
        let object = entry.record.object()?;
        Some(ObjectEntry {
            last_modified: entry.record.last_modified,
            etag: object.etag.clone(),
            checksum: checksum_kind(object.checksum.as_ref()),
            size: object.size,
            storage_class,
            owner: shown_owner.map(|owner| cx.owner_shown(&entry.record, owner)),
            key: entry.key,
            details,
        })
    };
    page.entries.into_iter().filter_map(entry).collect()
}

/// The storage class that lists report for a version.
pub(super) fn storage_class(listed: &PastEntry) -> ReportedClass {
    let stored = listed.entry.record.object().map(|object| object.storage_class).unwrap_or_default();
    if listed.removed.is_some() { ReportedClass::Gone } else { ReportedClass::Stored(stored) }
}

/// What lists say about a checksum.
pub(super) fn checksum_kind(checksum: Option<&ObjectChecksum>) -> Option<ChecksumKind> {
    checksum.map(|checksum| ChecksumKind {
        algorithm: checksum.value.algorithm(),
        checksum_type: checksum.checksum_type(),
    })
}
