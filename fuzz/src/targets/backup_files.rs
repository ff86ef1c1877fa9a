//! The catalogs and pieces of a backup repository. The input is a file's content, without its header and checksum.

use crate::repository::{DATA, Files, LIVE, ROWS, SALVAGED, piece};
use crate::runtime::block_on;
use bytes::Bytes;
use esker_backup::{Catalog, Extent, Lease, Purpose, Repository, Row};
use esker_env::ManualClock;
use esker_index::keys;
use esker_index::records::{BucketRecord, DirectoryEntry, Record as _};
use esker_types::limits::OBJECT_BYTES_MAX;
use esker_types::{DataId, GroupId, Timestamp};
use futures::TryStreamExt as _;

/// Sorts after the golden backups, so that a salvage of this name is merged with them.
const NEWEST: &str = "20300101T000000Z-00000000000000";

/// A catalog of each format version, a piece of rows, and a list of data.
pub fn seeds() -> Vec<Vec<u8>> {
    let files = Files::golden();
    let mut seeds = block_on(catalogs(&files));
    let records = || super::index_records::seeds().into_iter().map(Bytes::from);
    let bucket = records().find(|value| BucketRecord::decode(value.clone()).is_ok()).expect("a bucket");
    let (value, entry) = records()
        .find_map(|value| Some((value.clone(), DirectoryEntry::decode(value).ok()?)))
        .expect("an entry of the directory");
    let name = [&keys::directories()[..], b"bucket"].concat();
    let mut rows: Vec<Row> = vec![(keys::bucket(entry.id).into(), bucket), (name.into(), value)];
    rows.sort();
    seeds.extend([piece(&rows), files.read(DATA).expect("a golden file")]);
    seeds
}

async fn catalogs(files: &Files) -> Vec<Vec<u8>> {
    let (repository, mut contents) = (files.repository(), Vec::new());
    for (name, extent) in
        [(LIVE, Extent::Partial(vec![GroupId(2)])), (SALVAGED, Extent::Repaired { shards: 3 })]
    {
        let single = repository.catalog(name).await.expect("a golden catalog");
        let mut several = single.clone();
        several.further.insert(GroupId(1), single.clone());
        let mut incomplete = several.clone();
        incomplete.extent = extent;
        for catalog in [single, several, incomplete] {
            commit(&repository, &catalog).await;
            contents.extend(files.read(&format!("backups/{}", catalog.name())));
        }
    }
    contents
}

/// Reads `data` as a catalog, and as both kinds of piece.
pub fn run(data: &[u8]) {
    block_on(is_file(data));
}

async fn is_file(data: &[u8]) -> bool {
    is_catalog(data).await | is_piece(data).await
}

async fn is_catalog(data: &[u8]) -> bool {
    let files = Files::golden();
    files.write(&format!("backups/{NEWEST}"), data);
    let repository = files.repository();
    let Ok(catalog) = repository.catalog(NEWEST).await else { return false };
    let merged = repository.newest().await.expect("every catalog is readable");
    assert_eq!(merged.cluster, catalog.cluster);
    assert!(catalog.further.keys().all(|group| merged.further.contains_key(group)), "merging loses no group");

    commit(&repository, &catalog).await;
    assert!(repository.names().await.expect("a list").contains(&catalog.name()), "{}", catalog.name());
    assert_eq!(repository.catalog(&catalog.name()).await.ok(), Some(catalog));
    true
}

async fn is_piece(data: &[u8]) -> bool {
    let files = Files::golden();
    files.write(ROWS, data);
    let repository = files.repository();
    let catalog = repository.catalog(SALVAGED).await.expect("a golden catalog");
    let Ok(rows) = repository.rows(&catalog).try_concat().await else { return false };
    assert_eq!(piece(&rows), data, "a piece is named after its content, so rows have one encoding");
    let _ = repository.missing_buckets(&catalog).await;
    let _ = repository.losses(&catalog, [DataId::from_bytes([5; 16])].into()).await;

    let lengths = rows.iter().filter_map(|(_, length)| Some(u64::from_be_bytes(length[..].try_into().ok()?)));
    // These are valid, but listing their blobs would take all of the fuzzer's time.
    if lengths.clone().any(|length| (1 << 36..=2 * OBJECT_BYTES_MAX).contains(&length)) {
        return true;
    }
    files.write(DATA, data);
    if let Ok(blobs) = repository.blobs(&catalog).try_concat().await {
        assert_eq!(blobs.iter().map(|(_, length)| length).sum::<u64>(), lengths.sum::<u64>());
    }
    true
}

async fn commit(repository: &Repository, catalog: &Catalog) {
    let clock = ManualClock::new(Timestamp(0));
    let lease = Lease::take(repository, Purpose::Backup, 1, &clock).await.expect("a lease");
    lease.commit(catalog).await.expect("the lease is fresh");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_catalogs_and_pieces() {
        assert_eq!(seeds().iter().map(|seed| block_on(is_file(seed))).collect::<Vec<_>>(), [true; 8]);
    }
}
