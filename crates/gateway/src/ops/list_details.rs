//! The metadata and tags that `metadata=true` adds to the entries of a list (s3-rules 42).

use super::OpContext;
use esker_index::query::PastEntry;
use esker_objects::find_version::Naming;
use esker_s3::S3Error;
use esker_s3::request::ObjectHeaders;
use esker_s3::request::operation::MetadataField;
use esker_s3::tags::{TagSet, Tagged};
use esker_s3::xml::results::EntryDetails;
use futures::future::try_join_all;

/// Most lookups that one list has under way.
const LOOKUPS_MAX: usize = 16;

/// What an entry has in addition.
pub(super) type Details = Option<Box<EntryDetails>>;

/// The details of each entry, in their order; empty if the request does not ask for them.
pub(super) async fn of_page(
    cx: OpContext<'_>,
    entries: &[PastEntry],
    field: MetadataField,
    naming: Naming,
) -> Result<Vec<Details>, S3Error> {
    let mut details = Vec::new();
    if field == MetadataField::Include {
        for batch in entries.chunks(LOOKUPS_MAX) {
            let lookups: Vec<_> = batch.iter().map(|listed| of_entry(cx, listed, naming)).collect();
            details.extend(try_join_all(lookups).await?);
        }
    }
    Ok(details)
}

async fn of_entry(cx: OpContext<'_>, listed: &PastEntry, naming: Naming) -> Result<Details, S3Error> {
    let record = &listed.entry.record;
    // Without the client's key, HEAD shows nothing of such an object.
    let needs_key = record.envelope().is_some_and(|envelope| envelope.ring_key().is_none());
    let Some(object) = record.object().filter(|_| !needs_key && listed.removed.is_none()) else {
        return Ok(None);
    };
    let readable = cx.allowed.readable(&listed.entry, naming, cx.at.map(|at| at.sequence)).await?;
    let headers = readable.headers.then(|| ObjectHeaders::from_pairs(object.headers.iter().cloned()));
    Ok(Some(Box::new(EntryDetails { headers, tags: TagSet::new(readable.tags, Tagged::Object)? })))
}
