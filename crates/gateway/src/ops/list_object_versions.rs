//! ListObjectVersions.

use super::OpContext;
use super::list_details::{self, Details};
use super::list_objects::{checksum_kind, storage_class};
use crate::reply::{Reply, xml};
use esker_index::query::{
    self, KeyFilter, ListVersions, Listed, LocateVersion, PastEntry, PastMarker, PastPage, VersionMarker,
    VersionsPage,
};
use esker_index::records::VersionBody;
use esker_objects::find_version::Naming;
use esker_objects::route::BucketRef;
use esker_objects::view::{At, Listing};
use esker_s3::S3Error;
use esker_s3::request::operation::{ListObjectVersions, MetadataField, VersionsMarker};
use esker_s3::xml::results::{ListVersionsResult, Owner, VersionEntry, VersionKind};
use esker_types::{ObjectKey, Sequence, VersionId, VersionUuid};

pub(super) async fn run(cx: OpContext<'_>, request: &ListObjectVersions) -> Result<Reply, S3Error> {
    let ListObjectVersions { prefix, delimiter, max_keys, marker, .. } = request;
    let bucket = cx.bucket()?;
    let filter = KeyFilter { prefix: prefix.clone(), delimiter: delimiter.clone() };
    if let Some(at) = cx.at {
        return Box::pin(run_at(cx, request, filter, at)).await;
    }
    let after = marker.clone().map(|marker| VersionMarker { key: marker.key, version: marker.version });
    let query = |bucket| ListVersions {
        bucket,
        filter: filter.clone(),
        after: after.clone(),
        limit: usize::from(*max_keys),
    };
    let (_, page) = cx.core.ask(bucket, query).await?;
    let VersionsPage { entries, common_prefixes, next } = page;
    let entries: Vec<_> = entries.into_iter().map(|entry| PastEntry { entry, removed: None }).collect();
    let result = ListVersionsResult {
        request,
        versions: versions(cx, request, entries).await?,
        common_prefixes,
        next: next.map(|next| VersionsMarker { key: next.key, version: next.version }),
    };
    Ok(xml(result.to_xml()))
}

/// The list as of a sequence.
async fn run_at(
    cx: OpContext<'_>,
    request: &ListObjectVersions,
    filter: KeyFilter,
    at: At,
) -> Result<Reply, S3Error> {
    let after = match &request.marker {
        // A snapshot has one version of each key.
        Some(marker) if at.is_snapshot => {
            Some(PastMarker { key: marker.key.clone(), version: None, is_inside: false })
        }
        Some(marker) => Some(past_marker(cx, cx.bucket()?, marker).await?),
        None => None,
    };
    let listing = Listing { bucket: cx.bucket()?, filter, after, limit: usize::from(request.max_keys) };
    let PastPage { entries, common_prefixes, next } = cx.core.list_at(Listed::Versions, listing, at).await?;
    let marker = |next: PastMarker| {
        let version = next.version.map(|sequence| VersionId::Id(VersionUuid::new(sequence, 0)));
        VersionsMarker { key: next.key, version }
    };
    let result = ListVersionsResult {
        request,
        versions: versions(cx, request, entries).await?,
        common_prefixes,
        next: next.map(marker),
    };
    Ok(xml(result.to_xml()))
}

async fn past_marker(
    cx: OpContext<'_>,
    name: &BucketRef,
    marker: &VersionsMarker,
) -> Result<PastMarker, S3Error> {
    let sequence = match (&marker.version, ObjectKey::parse(marker.key.clone())) {
        (None | Some(VersionId::Null), _) => None,
        (Some(id), Ok(key)) if cx.allowed.bucket()?.is_imported() => {
            cx.core
                .ask(name, |bucket| LocateVersion { bucket, key: key.clone(), version: id.clone() })
                .await?
                .1
        }
        (Some(VersionId::Id(id)), _) => Some(id.sequence()),
        (Some(VersionId::Foreign(_)), _) => None,
    };
    // This list never ends with an id whose place is unknown. Whoever sends one sees all of the key's versions, rather than too few.
    let version = marker.version.as_ref().map(|_| sequence.unwrap_or(Sequence(u64::MAX)));
    Ok(PastMarker { key: marker.key.clone(), version, is_inside: false })
}

async fn versions(
    cx: OpContext<'_>,
    request: &ListObjectVersions,
    entries: Vec<PastEntry>,
) -> Result<Vec<VersionEntry>, S3Error> {
    let mut details = list_details::of_page(cx, &entries, request.metadata, Naming::ById).await?.into_iter();
    let owner = cx.owner()?;
    let with_authors = request.metadata == MetadataField::Authors;
    let version = |entry: PastEntry| {
        let author = with_authors.then(|| cx.author_shown(&entry.entry.record)).flatten();
        VersionEntry { author, ..shown(cx, entry, &owner, details.next().flatten()) }
    };
    Ok(entries.into_iter().map(version).collect())
}

fn shown(cx: OpContext<'_>, entry: PastEntry, owner: &Owner, details: Details) -> VersionEntry {
    let storage_class = storage_class(&entry);
    let query::VersionEntry { key, record, latest, .. } = entry.entry;
    let owner = cx.owner_shown(&record, owner);
    let kind = match record.body {
        VersionBody::DeleteMarker => VersionKind::DeleteMarker,
        VersionBody::Object(object) => VersionKind::Object {
            checksum: checksum_kind(object.checksum.as_ref()),
            etag: object.etag,
            size: object.size,
            storage_class,
        },
    };
    VersionEntry {
        key,
        version: record.id,
        is_latest: latest,
        last_modified: record.last_modified,
        owner,
        kind,
        author: None,
        details,
    }
}
