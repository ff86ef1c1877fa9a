//! Backups on a simulated disk: what they share, what survives a power cut, and their bytes.

use crate::piece::PieceId;
use crate::*;
use esker_env::{ManualClock, SeededRandom, SimDisk};
use esker_types::GroupId;
use esker_types::{BlobId, BucketName, ClusterId, DataId, FormatLevel, Sequence, Timestamp};
use futures::TryStreamExt as _;
use std::sync::Arc;

pub(crate) fn repository(disk: &SimDisk) -> Repository {
    let (disk, random) = (Arc::new(disk.clone()), Arc::new(SeededRandom::new(1)));
    Repository::new(Box::new(DirectoryStore { disk, root: "/backup".into(), random }), Check::Length)
}

/// Rows of a kind that backups know nothing about.
fn rows(count: u32) -> Vec<Row> {
    (0..count).map(|number| (format!("I{number:08}").into(), vec![7; 2000].into())).collect()
}

async fn write(repository: &Repository, rows: &[Row]) -> (Catalog, Copied) {
    let mut writer = IndexWriter::new(repository, |_| false);
    writer.add(GroupId::DIRECTORY, rows.to_vec()).await.unwrap();
    writer.finish(ClusterId::from_bytes([1; 16]), |_| Origin::Live).await.unwrap()
}

async fn commit(repository: &Repository, catalog: &Catalog) {
    let clock = ManualClock::new(Timestamp(0));
    Lease::take(repository, Purpose::Backup, 1, &clock).await.unwrap().commit(catalog).await.unwrap();
}

fn catalog(time: u64, origin: Origin) -> Catalog {
    Catalog {
        further: Default::default(),
        cluster: ClusterId::from_bytes([1; 16]),
        origin,
        extent: Extent::Whole,
        time: Timestamp(time),
        level: FormatLevel::Four,
        buckets: vec![(BucketName::parse("bucket").unwrap(), Sequence(2))],
        key_rows: vec![("key".into(), "value".into())],
        rows: vec![PieceId([3; 32])],
        data: vec![PieceId([4; 32])],
    }
}

#[tokio::test]
async fn removing_a_row_rewrites_only_its_piece() {
    let (repository, mut rows) = (repository(&SimDisk::new()), rows(4000));
    let (first, _) = write(&repository, &rows).await;
    rows.remove(10);
    let (second, copied) = write(&repository, &rows).await;
    assert_eq!(second.rows.iter().filter(|id| !first.rows.contains(id)).count(), 1);
    assert!(copied.new_bytes < copied.bytes / 5, "{copied:?}");
    assert!(repository.rows(&second).try_concat().await.unwrap() == rows);
}

#[tokio::test]
async fn a_backup_that_continues_an_interrupted_one_survives_a_power_cut() {
    for seed in 0..8 {
        let (disk, rows) = (SimDisk::new(), rows(300));
        write(&repository(&disk), &rows).await;
        assert!(matches!(repository(&disk).newest().await, Err(Error::NoBackup(_))));
        let (catalog, copied) = write(&repository(&disk), &rows).await;
        assert_eq!(copied.new_bytes, 0);
        commit(&repository(&disk), &catalog).await;

        let after = repository(&disk.power_cut(&SeededRandom::new(seed)));
        assert_eq!(after.newest().await.unwrap(), catalog);
        assert!(after.rows(&catalog).try_concat().await.unwrap() == rows);
    }
}

#[tokio::test]
async fn of_two_survivors_the_later_term_wins_over_the_later_time() {
    let repository = repository(&SimDisk::new());
    let follower = catalog(2, Origin::Salvaged { term: 2, index: 5 });
    let deposed = catalog(3, Origin::Salvaged { term: 1, index: 9 });
    for catalog in [&catalog(1, Origin::Live), &follower, &deposed] {
        commit(&repository, catalog).await;
    }
    assert_eq!(repository.newest().await.unwrap(), follower);
}

#[tokio::test]
async fn stray_files_are_not_backups() {
    let (repository, catalog) = (repository(&SimDisk::new()), catalog(1, Origin::Live));
    commit(&repository, &catalog).await;
    for stray in ["Thumbs.db".to_owned(), format!("{} (copy)", catalog.name())] {
        repository.write(&format!("backups/{stray}"), b"").await.unwrap();
    }
    assert_eq!(repository.names().await.unwrap(), [catalog.name()]);
}

#[tokio::test]
async fn a_list_of_data_with_an_impossible_length_is_damaged() {
    let (repository, catalog) = (repository(&SimDisk::new()), catalog(1, Origin::Live));
    let list = piece::encode(&[(vec![5; 16].into(), vec![0xff; 8].into())]);
    repository.write(&catalog.data[0].name(), &list).await.unwrap();
    assert!(matches!(repository.blobs(&catalog).try_concat().await, Err(Error::Damaged { .. })));
}

#[test]
fn blobs_sort_as_their_names_do() {
    let ids = [0x0100, 0x0001, 0x0200].map(|id: u128| DataId::from_bytes(id.to_be_bytes()));
    let mut blobs: Vec<_> =
        ids.iter().flat_map(|&data| [2, 10, 1].map(|chunk| BlobId { data, chunk })).collect();
    blobs.sort_by(|a, b| file::by_name(*a, *b));
    assert!(blobs.into_iter().map(file::blob_name).is_sorted());
}

#[test]
fn a_file_that_is_changed_cut_short_or_renamed_is_damaged() {
    let whole = file::encode("name", b"content");
    let is_damaged = |name, bytes: Bytes| matches!(file::decode(name, &bytes), Err(Error::Damaged { .. }));
    assert_eq!(file::decode("name", &whole).unwrap(), "content");
    assert!(is_damaged("other", whole.clone()));
    for at in 0..whole.len() {
        let mut changed = whole.to_vec();
        changed[at] ^= 1;
        assert!(is_damaged("name", changed.into()) && is_damaged("name", whole.slice(..at)), "at {at}");
    }
}

#[test]
fn frames_arrive_in_any_pieces_but_none_may_be_skipped() {
    let mut reader = wire::FrameReader::default();
    for byte in wire::encode_frame(0, GroupId(3), rows(2)) {
        assert_eq!(reader.frame().unwrap(), None);
        reader.push(&[byte]);
    }
    assert_eq!(reader.frame().unwrap(), Some((GroupId(3), rows(2))));
    reader.push(&wire::encode_frame(2, GroupId(3), Vec::new()));
    assert!(reader.frame().is_err());
}

#[test]
fn the_format_is_golden() {
    let piece = piece::encode(&[("key".into(), "value".into())]);
    let blob = BlobId { data: DataId::from_bytes([5; 16]), chunk: 6 };
    let mut files = vec![(PieceId::of(&piece).name(), piece), (file::blob_name(blob), b"blob".to_vec())];
    for origin in [Origin::Live, Origin::Salvaged { term: 7, index: 8 }] {
        let catalog = catalog(1_000_009, origin);
        assert_eq!(Catalog::decode(catalog.encode().into()).as_ref(), Ok(&catalog));
        files.push((format!("backups/{}", catalog.name()), catalog.encode()));
    }
    let shown = files
        .iter()
        .map(|(name, content)| format!("# {name}\n{}\n", hex::encode(file::encode(name, content))));
    expect_test::expect_file!["format-1.txt"].assert_eq(&shown.collect::<String>());
}

// scale 11
#[test]
fn a_regular_backup_stands_in_for_groups_whose_salvaged_replicas_are_missing_old_or_deleted() {
    let salvaged = |time, index| catalog(time, Origin::Salvaged { term: index, index });
    let with = |first: Catalog, further: Vec<(u16, Catalog)>| Catalog {
        further: further.into_iter().map(|(group, part)| (GroupId(group), part)).collect(),
        ..first
    };
    let mut best = with(salvaged(9, 1), vec![(1, salvaged(9, 1)), (2, salvaged(4, 1)), (3, salvaged(9, 0))]);
    best.merge(with(salvaged(8, 2), vec![(1, salvaged(8, 2))]));
    let regular = catalog(5, Origin::Live);
    best.fill_from(with(regular.clone(), (1..=4).map(|group| (group, regular.clone())).collect()));
    assert!(best.groups().map(|(_, part)| part.time.0).eq([8, 8, 5, 5, 5]));
}

#[tokio::test]
async fn of_equal_logs_a_sound_index_wins_and_then_the_repair_that_saw_more_shards() {
    let repository = repository(&SimDisk::new());
    for (time, extent) in
        [(3, Extent::Repaired { shards: 1 }), (2, Extent::Repaired { shards: 2 }), (1, Extent::Whole)]
    {
        let part = Catalog { extent, ..catalog(time, Origin::Salvaged { term: 1, index: 1 }) };
        let better = Catalog { further: [(GroupId(1), part.clone())].into(), ..part };
        commit(&repository, &better).await;
        assert_eq!(repository.newest().await.unwrap(), better);
    }
}

#[test]
fn a_partial_backup_lacks_its_skipped_groups_until_an_earlier_one_has_them() {
    let with = |group| Catalog {
        further: [(GroupId(group), catalog(1, Origin::Live))].into(),
        ..catalog(1, Origin::Live)
    };
    let mut partial = Catalog { extent: Extent::Partial(vec![GroupId(2)]), ..catalog(2, Origin::Live) };
    assert!(!partial.carry_over(with(1)) && partial.lacks_groups());
    assert!(partial.carry_over(with(2)) && partial.further.len() == 1);
    assert_eq!(Catalog::decode(partial.encode().into()), Ok(partial));
}

#[tokio::test]
async fn a_partial_backup_takes_its_skipped_groups_from_a_salvage_that_knows_more() {
    let repository = repository(&SimDisk::new());
    let with = |time, origin, times: [u64; 3]| Catalog {
        further: (1..).map(GroupId).zip(times.map(|time| catalog(time, origin))).collect(),
        ..catalog(time, origin)
    };
    let extent = Extent::Partial(vec![GroupId(2), GroupId(3)]);
    commit(&repository, &Catalog { extent, ..with(9, Origin::Live, [9, 3, 3]) }).await;
    commit(&repository, &with(5, Origin::Salvaged { term: 1, index: 1 }, [5, 5, 2])).await;
    assert!(repository.newest().await.unwrap().groups().map(|(_, part)| part.time.0).eq([9, 9, 5, 3]));
}

#[tokio::test]
async fn an_unreadable_salvage_blocks_a_partial_backup_only_if_it_may_know_more() {
    let repository = repository(&SimDisk::new());
    let partial = Catalog { extent: Extent::Partial(vec![GroupId(1)]), ..catalog(9, Origin::Live) };
    commit(&repository, &catalog(5, Origin::Live)).await;
    commit(&repository, &partial).await;
    for (time, expected) in [(3, Some(partial)), (7, None)] {
        let name = catalog(time, Origin::Salvaged { term: 1, index: 1 }).name();
        repository.store.put(&format!("backups/{name}"), "damaged".into()).await.unwrap();
        assert_eq!(repository.newest().await.ok(), expected);
    }
    commit(&repository, &catalog(11, Origin::Salvaged { term: 1, index: 1 })).await;
    assert!(repository.newest().await.is_err(), "the partial backup does not supersede it");
}

#[tokio::test]
async fn a_backup_supersedes_an_unreadable_salvage_only_for_the_groups_that_answered() {
    let repository = repository(&SimDisk::new());
    let salvage = |time| catalog(time, Origin::Salvaged { term: 1, index: 1 });
    let without = |group, time| Catalog {
        extent: Extent::Partial(vec![GroupId(group)]),
        ..catalog(time, Origin::Live)
    };
    repository.store.put(&format!("backups/{}", salvage(3).name()), "damaged".into()).await.unwrap();
    commit(&repository, &without(2, 5)).await;
    assert!(repository.completed(without(1, 9)).await.is_ok());
    assert!(repository.completed(without(2, 9)).await.is_err());
    commit(&repository, &salvage(11)).await;
    assert!(repository.newest().await.is_err(), "a salvage needs all groups");
}
