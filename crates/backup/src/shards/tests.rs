//! What a restore makes of the shards that survivors had.

use super::*;
use crate::tests::repository;
use esker_env::SimDisk;
use esker_erasure::{Coder, Layout, encode};
use esker_types::DataId;

const LENGTH: u64 = 1001;

fn blob(chunk: u32) -> BlobId {
    BlobId { data: DataId::from_bytes([5; 16]), chunk }
}

fn content(chunk: u32) -> Vec<u8> {
    (0..251).cycle().skip(chunk as usize).take(1001).collect()
}

/// All shards of a chunk under a code.
fn shards(chunk: u32, data: usize, parity: usize) -> Vec<Bytes> {
    let layout = Layout::new(Coder::new(data, parity).unwrap(), LENGTH).unwrap();
    let mut buffer = content(chunk);
    buffer.resize(layout.buffer_length(), 0);
    let trailers = encode(blob(chunk), layout, &mut buffer).unwrap().trailers;
    let shard =
        |(number, trailer): (usize, &Vec<u8>)| [&buffer[layout.payload(number)], trailer].concat().into();
    trailers.iter().enumerate().map(shard).collect()
}

/// Returns how many bytes were written.
async fn save(repository: &Repository, shards: &[Bytes]) -> u64 {
    let mut written = 0;
    for shard in shards {
        written += repository.copy_shard(&Shard::parse(shard.clone()).unwrap()).await.unwrap().new_bytes;
    }
    written
}

async fn is_readable(repository: &Repository, chunk: u32) -> bool {
    match repository.blob_reader().read(blob(chunk), LENGTH).await {
        Ok(bytes) => assert_eq!(bytes, content(chunk)),
        Err(Error::Damaged { .. }) => return false,
        Err(error) => panic!("{error}"),
    }
    true
}

#[tokio::test]
async fn a_blob_is_joined_from_any_k_shards_and_lost_with_fewer() {
    for survivors in 0..64_u32 {
        let (repository, all) = (repository(&SimDisk::new()), shards(1, 4, 2));
        let left: Vec<_> =
            (0..6).filter(|number| survivors >> number & 1 == 1).map(|number| all[number].clone()).collect();
        save(&repository, &left).await;
        // Their names begin like those of chunk 1.
        save(&repository, &shards(10, 4, 2)).await;
        assert_eq!(is_readable(&repository, 1).await, left.len() >= 4, "{survivors:06b}");
        assert!(is_readable(&repository, 10).await);
    }
}

#[tokio::test]
async fn shards_of_different_codes_do_not_add_up_and_copies_count_once() {
    let (repository, old, new) = (repository(&SimDisk::new()), shards(0, 3, 2), shards(0, 4, 2));
    save(&repository, &old[..2]).await;
    save(&repository, &new[3..]).await;
    assert_eq!(save(&repository, &new[3..]).await, 0);
    assert!(!is_readable(&repository, 0).await);
    save(&repository, &old[4..]).await;
    assert!(is_readable(&repository, 0).await);
    assert!(repository.blob_reader().read(blob(0), LENGTH - 1).await.is_err());
}

#[tokio::test]
async fn damaged_truncated_and_foreign_shards_are_skipped() {
    let (repository, all) = (repository(&SimDisk::new()), shards(0, 2, 4));
    let mut changed = all[0].to_vec();
    changed[0] ^= 1;
    let wrong = [changed.into(), all[1].slice(1..), all[2].slice(..all[2].len() - 1)];
    assert!(wrong.iter().all(|shard| Shard::parse(shard.clone()).is_err()));
    for (digest, shard) in (0..).zip(wrong.iter().chain(&shards(1, 2, 4))) {
        repository.write(&file::shard_name(blob(0), [digest; 16]), shard).await.unwrap();
    }
    save(&repository, &all[3..5]).await;
    let rotten = file::shard_name(blob(0), Digest::of(&all[3]).0);
    repository.store.put(&rotten, all[3].clone()).await.unwrap();
    assert!(!is_readable(&repository, 0).await);
    save(&repository, &all[5..]).await;
    assert!(is_readable(&repository, 0).await);
}

#[tokio::test]
async fn a_whole_blob_needs_no_shards_and_a_damaged_one_is_joined() {
    let (repository, all, name) = (repository(&SimDisk::new()), shards(0, 2, 2), file::blob_name(blob(0)));
    save(&repository, &all[..2]).await;
    repository.write(&name, &content(0)).await.unwrap();
    assert_eq!(save(&repository, &all[2..]).await, 0);
    repository.store.put(&name, "rot".into()).await.unwrap();
    assert!(is_readable(&repository, 0).await);
}

#[tokio::test]
async fn a_wrong_replica_gives_way_to_shards_whichever_is_saved_first() {
    let (all, name, wrong) = (shards(0, 2, 2), file::blob_name(blob(0)), content(1));
    for before in [0, 2] {
        let repository = repository(&SimDisk::new());
        save(&repository, &all[..before]).await;
        repository.write(&name, &wrong).await.unwrap();
        save(&repository, &all[before..2]).await;
        save(&repository, &shards(1, 2, 2)[..1]).await;
        repository.write(&file::blob_name(blob(1)), &content(1)).await.unwrap();

        let aside = format!("{name}.wrong");
        assert_eq!(repository.set_aside_wrong_blobs().await.unwrap(), [aside.as_str()]);
        assert!(is_readable(&repository, 0).await && is_readable(&repository, 1).await);
        assert!(repository.set_aside_wrong_blobs().await.unwrap().is_empty());
        assert_eq!(repository.read(&aside).await.unwrap(), wrong);
    }
}

/// A worker that codes truncated replicas has written its shards before the index refuses their length.
#[tokio::test]
async fn shards_of_another_length_do_not_displace_a_blob() {
    let (repository, longer) = (repository(&SimDisk::new()), [content(0), vec![7]].concat());
    repository.write(&file::blob_name(blob(0)), &longer).await.unwrap();
    save(&repository, &shards(0, 2, 2)).await;
    assert!(repository.set_aside_wrong_blobs().await.unwrap().is_empty());
    assert_eq!(repository.blob_reader().read(blob(0), LENGTH + 1).await.unwrap(), longer);
    assert!(is_readable(&repository, 0).await, "if the shards have the right length, they are joined");
}

#[test]
fn the_name_of_a_shard_is_golden() {
    let name = "blobs/05/05050505050505050505050505050505-6.abababababababababababababababab";
    assert_eq!(file::shard_name(blob(6), [0xab; 16]), name);
    assert_eq!(file::parse_shard_name(name), Some((blob(6), [0xab; 16])));
    for other in [file::blob_name(blob(6)), format!("{name}.bak"), name.replace("abab", "ABAB")] {
        assert_eq!(file::parse_shard_name(&other), None, "{other}");
    }
}

#[tokio::test]
async fn coded_data_ends_with_the_last_shard_or_replica_of_any_survivor() {
    let repository = repository(&SimDisk::new());
    repository.write(&file::blob_name(blob(0)), &content(0)).await.unwrap();
    assert_eq!(repository.coded_ends().await.unwrap(), []);
    for chunk in [2, 10] {
        save(&repository, &shards(chunk, 2, 1)[..1]).await;
        assert_eq!(repository.coded_ends().await.unwrap(), [(blob(chunk), LENGTH)]);
    }
    repository.write(&file::blob_name(blob(11)), b"tail").await.unwrap();
    assert_eq!(repository.coded_ends().await.unwrap(), [(blob(11), 4)]);
    assert_eq!(repository.count_shards().await.unwrap(), 2);
}
