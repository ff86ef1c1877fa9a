//! What nodes derive without talking to each other.

use super::*;
use esker_backup::{Check, DirectoryStore, IndexWriter, Origin, Repository};
use esker_env::{SeededRandom, SimDisk};
use esker_index::command::Discard;
use esker_index::rows::MemoryRows;
use esker_index::{apply, invariants};
use esker_types::{CHUNK_BYTES, GroupId, Timestamp, blobs_of};
use hyper::body::Bytes;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::sync::Arc;

const LENGTH: u64 = 40 * CHUNK_BYTES + 1000;

fn data(number: u64) -> DataId {
    DataId::new(1, GroupId::DIRECTORY, number)
}

fn run(rows: &mut MemoryRows, command: &Command) {
    apply(rows, GroupId::DIRECTORY, command).unwrap().unwrap();
}

/// A backup at format level 4, which holds `data(0)`.
async fn backup() -> (Catalog, MemoryRows) {
    let mut rows = MemoryRows::default();
    let bodies: [CommandBody; 2] =
        [RaiseLevel { level: FormatLevel::Four }.into(), Discard { data: vec![(data(0), LENGTH)] }.into()];
    for (number, body) in (0..).zip(bodies) {
        let (request, time) = (RequestId::from_bytes([number; 16]), Timestamp(1));
        run(&mut rows, &Command { request, deadline: time, proposed_at: time, body });
    }
    let (disk, random) = (Arc::new(SimDisk::new()), Arc::new(SeededRandom::new(1)));
    let repository =
        Repository::new(Box::new(DirectoryStore { disk, root: "/b".into(), random }), Check::Length);
    let mut writer = IndexWriter::new(&repository, |_| false);
    writer
        .add(
            GroupId::DIRECTORY,
            rows.iter().map(|(key, value)| (Bytes::copy_from_slice(key), value.clone())).collect(),
        )
        .await
        .unwrap();
    (writer.finish(ClusterId::from_bytes([1; 16]), |_| Origin::Live).await.unwrap().0, rows)
}

/// `machines` machines with a disk of each weight.
fn cluster<'a>(
    catalog: &'a Catalog,
    machines: usize,
    weights: &[u32],
    erasure: &str,
) -> Result<NewCluster<'a>, Misfit> {
    let disks = weights.iter().enumerate().flat_map(|(disk, &weight)| {
        (0..machines).map(move |machine| Founder {
            address: format!("m{machine}:1/d{disk}"),
            machine,
            weight,
        })
    });
    let three = NonZeroU8::new(3).unwrap();
    let (founders, settings) =
        (disks.collect::<Vec<_>>(), ClusterSettings { replicas: three, voters: three });
    NewCluster::new(catalog, &founders, settings, erasure.parse().unwrap(), Secrets::Kept, [data(1)].into())
}

fn shards(cluster: &NewCluster<'_>, blob: BlobId) -> Vec<ShardRef> {
    match cluster.form_of(blob, CHUNK_BYTES) {
        Some(Form::Stripe(_, shards)) => shards,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_backup_below_level_5_gets_stripe_rows_that_are_sound_and_the_same_on_every_node() {
    let (catalog, rows) = backup().await;
    let restore = || {
        let (cluster, mut rows) = (cluster(&catalog, 7, &[100], "auto").unwrap(), rows.clone());
        cluster
            .commands(GroupId::DIRECTORY, &rows)
            .unwrap()
            .iter()
            .for_each(|command| run(&mut rows, command));
        let stripe = |(blob, length)| match cluster.form_of(blob, length)? {
            Form::Stripe(code, shards) => {
                Some((blob, StripeRecord { length, code, digest: [7; 16], shards }))
            }
            Form::Replicas(_) => None,
        };
        let stripes: Vec<_> = blobs_of(data(0), LENGTH).filter_map(stripe).collect();
        for (number, stripes) in (0..).zip(stripes.chunks(cluster.stripes_per_command())) {
            run(&mut rows, &cluster.set_stripes(GroupId::DIRECTORY, number, stripes));
        }
        rows
    };
    let rows = restore();
    assert!(rows == restore());
    invariants::check(&rows).unwrap();
    assert_eq!(rows.iter().filter_map(|(key, _)| keys::split_stripe(key)).count(), 40);
    let erasure = esker_index::records::ErasureRecord::decode(rows.get(&keys::erasure()).unwrap().unwrap());
    assert_eq!(erasure.unwrap().settings.mode, ErasureMode::Auto);
}

#[tokio::test]
async fn nodes_with_different_codes_or_weights_belong_to_different_clusters() {
    let (catalog, _) = backup().await;
    let id = |weight, erasure| cluster(&catalog, 6, &[weight], erasure).unwrap().id.to_string();
    let ids = [id(100, "off"), id(100, "auto"), id(100, "4+2"), id(100, "3+2"), id(99, "4+2")];
    assert_eq!(BTreeSet::from(ids).len(), 5);
}

#[tokio::test]
async fn a_code_must_fit_the_machines_and_auto_always_does() {
    let (catalog, _) = backup().await;
    let code = |machines, disks, erasure| {
        let code = cluster(&catalog, machines, &vec![100; disks], erasure).map(|cluster| cluster.code);
        code.map_err(|misfit| misfit.alternative()).map(|code| code.map(|code| code.to_string()))
    };
    assert_eq!(code(4, 1, "4+2"), Err("2+2".parse().ok()));
    assert_eq!(code(3, 4, "6+2"), Err("4+2".parse().ok()));
    assert_eq!(code(1, 6, "auto"), Ok(Some("4+2".to_owned())));
    assert_eq!(code(3, 1, "auto"), Ok(None));
}

#[tokio::test]
async fn small_blobs_and_the_remains_of_lost_data_stay_replicas() {
    let (catalog, _) = backup().await;
    let cluster = cluster(&catalog, 8, &[100], "6+2").unwrap();
    let width = |data, length| match cluster.form_of(BlobId { data, chunk: 0 }, length).unwrap() {
        Form::Stripe(_, shards) => Some(shards.len()),
        Form::Replicas(_) => None,
    };
    let lengths = [Code::BLOB_BYTES_MIN - 1, Code::BLOB_BYTES_MIN, CHUNK_BYTES];
    assert_eq!(lengths.map(|length| width(data(0), length)), [None, Some(6), Some(8)]);
    assert_eq!(width(data(1), CHUNK_BYTES), None);
}

/// A store that was 80 % full fits back if no disk gets a quarter more than its share.
#[tokio::test]
async fn disks_fill_evenly_and_no_machine_gets_more_shards_than_there_is_parity() {
    const BLOBS: u32 = 2000;
    let (catalog, _) = backup().await;
    for (machines, weights) in [(1, &[100, 100, 100, 100, 50, 50, 50, 50][..]), (3, &[100; 3][..])] {
        let cluster = cluster(&catalog, machines, weights, "4+2").unwrap();
        let (infos, mut counts): (BTreeMap<_, _>, BTreeMap<NodeId, u32>) =
            (cluster.members.iter().cloned().collect(), BTreeMap::new());
        for chunk in 0..BLOBS {
            let shards = shards(&cluster, BlobId { data: data(0), chunk });
            shards.iter().for_each(|shard| *counts.entry(shard.node).or_default() += 1);
            let hosts: Vec<_> = shards.iter().map(|shard| &infos[&shard.node].host).collect();
            assert!(
                machines == 1
                    || hosts.iter().all(|host| hosts.iter().filter(|other| *other == host).count() == 2)
            );
        }
        let total: u32 = infos.values().map(|info| info.weight).sum();
        for (node, count) in counts {
            let share = BLOBS * 6 * infos[&node].weight / total;
            assert!(count < share + share / 8, "{count} shards instead of {share}");
        }
    }
}
