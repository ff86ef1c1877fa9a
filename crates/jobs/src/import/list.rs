//! Finds the buckets whose import is unfinished. Jobs can't tell: none runs between `copy` and `finish`.

use esker_client::api::import::{ImportPage, UnfinishedImport};
use esker_index::query::{GetOrigin, ListDirectory};
use esker_index::records::{DirectoryEntry, OriginRecord};
use esker_objects::Objects;
use esker_s3::S3Error;
use esker_types::GroupId;
use futures::future::try_join_all;

/// Each that was imported costs one lookup.
const PAGE_BUCKETS: usize = 1_000;

/// Those among the next buckets by name.
pub(crate) async fn unfinished(objects: &Objects, after: Option<&str>) -> Result<ImportPage, S3Error> {
    let list = ListDirectory { prefix: String::new(), after: after.map(str::to_owned), limit: PAGE_BUCKETS };
    let page = objects.metadata.ask(GroupId::DIRECTORY, list).await?;
    let is_imported =
        |entry: &DirectoryEntry| entry.origin.as_ref().is_some_and(|it| it.forked_from().is_none());
    let imported: Vec<_> = page.entries.iter().filter(|(_, entry)| is_imported(entry)).collect();
    let mut lookups = Vec::new();
    for (_, entry) in &imported {
        lookups.push(objects.metadata.ask(entry.group, GetOrigin { bucket: entry.id }));
    }
    let origins = try_join_all(lookups).await?;
    let imports = imported.iter().zip(origins).filter_map(|((name, _), record)| {
        let record = record.flatten().filter(OriginRecord::is_filling)?;
        Some(UnfinishedImport { bucket: name.to_string(), source: record.origin.source })
    });
    let next = page.entries.last().filter(|_| page.more).map(|(name, _)| name.to_string());
    Ok(ImportPage { imports: imports.collect(), next })
}
