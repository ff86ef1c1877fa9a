//! Reading coded blobs (erasure 17, 18).

use crate::support::{Call, CodedWorld, Fault, blob, content, corrupt, outage, record, unavailable};
use bytes::Bytes;
use esker_cluster::{Damage, ReadOptions, Undecided};
use esker_rpc::{BlobInfo, BlobReader, BlobStore as _, LossStep, StorageError, StripePurpose};
use esker_types::{BlobId, ByteRange, CHUNK_BYTES, Code, NodeId, NodeState};
use futures::TryStreamExt as _;
use futures::future::join_all;
use metrics_exporter_prometheus::PrometheusBuilder;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, advance};

/// Not a multiple of any k that is used here.
const LENGTH: usize = (256 << 10) + 1;
/// The payload of a shard at 4+2.
const RUN: u64 = (64 << 10) + 1;

fn info() -> BlobInfo {
    BlobInfo { blob: blob(1), length: LENGTH as u64 }
}

/// Checks that these bytes and the reader's are the whole blob.
async fn finish(first: Bytes, reader: BlobReader) {
    let rest: Vec<Bytes> = reader.try_collect().await.unwrap();
    assert!([first.to_vec(), rest.concat()].concat() == content(blob(1), LENGTH));
}

#[tokio::test(start_paused = true)]
async fn any_m_shards_may_be_missing_and_one_more_is_a_loss() {
    for (code, length) in [("1+2", LENGTH), ("2+1", LENGTH - 1), ("3+2", LENGTH + 2), ("4+2", LENGTH)] {
        let (world, info) = (CodedWorld::new().await, BlobInfo { blob: blob(1), length: length as u64 });
        let parsed: Code = code.parse().unwrap();
        for missing in 0..1u32 << parsed.width() {
            let count = missing.count_ones() as usize;
            if count < parsed.parity() || count > parsed.parity() + 1 {
                continue;
            }
            let stripe = world.code(info, code);
            let is_missing = |number: &usize| missing >> number & 1 == 1;
            (0..parsed.width()).filter(is_missing).for_each(|number| world.remove(&stripe.shards[number]));
            let (whole, run, last) = (world.read_all(info).await, stripe.payload_length(), info.length - 1);
            if count > parsed.parity() {
                let is_lost = matches!(whole, Err(StorageError::Corrupt(_) | StorageError::NotFound));
                assert!(is_lost, "{code} without {missing:b}: {whole:?}");
                continue;
            }
            assert_eq!(whole, Ok(()), "{code} without {missing:b}");
            for (first, last) in
                [(0, 0), (run - 1, run.min(last)), (run - 1500, last.min(run + 77)), (last, last)]
            {
                assert_eq!(world.read(info, first, last).await, Ok(()), "{code} without {missing:b}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_range_is_read_only_from_the_shards_that_hold_it() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    world.read(info(), RUN + 10, RUN + 4105).await.unwrap();
    assert_eq!(world.gets(), [0, 1, 0, 0, 0, 0, 0, 0]);
    world.read_all(info()).await.unwrap();
    assert_eq!((world.gets(), world.lookups()), ([1, 2, 1, 1, 0, 0, 0, 0], 1));
    assert_eq!(world.read(info(), 0, LENGTH as u64).await, Err(StorageError::OutOfRange));
}

#[tokio::test(start_paused = true)]
async fn the_next_shard_is_opened_shortly_before_it_is_needed_and_no_other() {
    let (world, info) = (CodedWorld::new().await, BlobInfo { blob: blob(1), length: 4 * 600_000 });
    world.code(info, "4+2");
    let (mut reader, mut read) = (world.open(info).await, 0);
    for (until, second) in [(50_000, 0), (100_000, 1)] {
        while read < until {
            read += reader.try_next().await.unwrap().unwrap().len();
        }
        advance(Duration::from_secs(1)).await;
        assert_eq!(world.gets(), [1, second, 0, 0, 0, 0, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shard_on_a_disk_of_this_process_is_opened_at_once_within_half_of_the_budget() {
    let options = ReadOptions { decode_ahead_bytes: 1_200_000, ..ReadOptions::default() };
    let (world, info) =
        (CodedWorld::reading_with(options).await, BlobInfo { blob: blob(1), length: 2 * 600_000 });
    for node in [9, 10] {
        world.index.topology.change(|topology| topology.nodes.push(record(NodeId(node), NodeState::Active)));
    }
    world.commit(blob(1), world.write_shards(info, "2+1", 8));
    let opened = || world.node(9).seen(Call::Get).begun;
    let paused = [world.open(info).await, world.open(info).await];
    advance(Duration::from_secs(1)).await;
    assert_eq!(opened(), 1);
    drop(paused);
    assert_eq!((world.read_all(info).await, opened()), (Ok(()), 2));
    for fault in [Fault::Fail(0, corrupt()), Fault::Stall(0)] {
        world.node(9).set(Call::Get, fault);
        assert_eq!(world.read_all(info).await, Ok(()));
    }
}

#[tokio::test(start_paused = true)]
async fn decoding_prefers_the_other_disks_of_this_process() {
    let world = CodedWorld::new().await;
    world.index.topology.change(|topology| topology.nodes.push(record(NodeId(9), NodeState::Active)));
    world.commit(blob(1), world.write_shards(info(), "2+2", 6));
    world.node(6).set_all(&outage());
    world.read(info(), 0, 0).await.unwrap();
    assert_eq!([7, 8, 9].map(|node| world.node(node).seen(Call::Get).begun), [1, 0, 1]);
}

/// A blob whose first parity shard is on node 9, a disk of this process. Node 8 has its last data shard.
async fn with_local_parity(code: &str, options: ReadOptions) -> CodedWorld {
    let world = CodedWorld::reading_with(options).await;
    for node in [9, 10] {
        world.index.topology.change(|topology| topology.nodes.push(record(NodeId(node), NodeState::Active)));
    }
    let first_node = 9 - code.parse::<Code>().unwrap().data() as u64;
    world.commit(blob(1), world.write_shards(info(), code, first_node));
    world
}

#[tokio::test(start_paused = true)]
async fn local_parity_saves_fetching_the_last_data_shard() {
    for code in ["1+2", "2+1", "3+2", "4+2"] {
        let world = with_local_parity(code, ReadOptions::default()).await;
        world.read_all(info()).await.unwrap();
        world.read(info(), 0, LENGTH as u64 - 777).await.unwrap();
        let data = code.parse::<Code>().unwrap().data();
        assert_eq!((world.gets()[7], world.gets().iter().sum()), (0, 2 * (data - 1)), "{code}");
        world.read(info(), 1, LENGTH as u64 - 1).await.unwrap();
        assert_eq!(world.gets()[7], usize::from(data > 1), "{code} without its first byte");
    }
}

#[tokio::test(start_paused = true)]
async fn deriving_from_local_parity_survives_any_shard_that_fails_or_stalls() {
    let faults = [0, 30_000].map(|at| [Fault::Fail(at, corrupt()), Fault::Stall(at), Fault::Short(at + 7)]);
    for (code, nodes) in [("2+1", 7..=9), ("3+2", 6..=9)] {
        for node in nodes {
            for fault in faults.as_flattened().iter().chain([&Fault::Long]) {
                let world = with_local_parity(code, ReadOptions::default()).await;
                world.node(node).set(Call::Get, fault.clone());
                let begun = Instant::now();
                assert_eq!(world.read_all(info()).await, Ok(()), "{code}, node {node}: {fault:?}");
                assert!(begun.elapsed() <= Duration::from_millis(100), "{code}, node {node}: {fault:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_derived_read_is_not_degraded_unless_a_shard_fails() {
    let recorder = PrometheusBuilder::new().build_recorder();
    let _recording = metrics::set_default_local_recorder(&recorder);
    let is_counted = || recorder.handle().render().contains("esker_cluster_reads_degraded_total 1\n");
    let world = with_local_parity("2+1", ReadOptions::default()).await;
    assert_eq!((world.read_all(info()).await, world.gets()[7], is_counted()), (Ok(()), 0, false));
    world.node(7).set(Call::Get, Fault::Fail(0, corrupt()));
    assert_eq!((world.read_all(info()).await, is_counted()), (Ok(()), true));
}

#[tokio::test(start_paused = true)]
async fn without_memory_for_deriving_the_last_data_shard_is_fetched() {
    let options = ReadOptions { decode_ahead_bytes: 2 * LENGTH, ..ReadOptions::default() };
    let world = with_local_parity("2+1", options).await;
    let paused = world.open(info()).await;
    assert_eq!((world.read_all(info()).await, world.gets()[7]), (Ok(()), 1));
    drop(paused);
    assert_eq!((world.read_all(info()).await, world.gets()[7]), (Ok(()), 1));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_to_a_hedge_is_decoded_around_until_it_is_prompt_again() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    world.node(1).set(Call::Get, Fault::Stall(0));
    let begun = Instant::now();
    for _ in 0..3 {
        world.read(info(), 0, 0).await.unwrap();
    }
    assert_eq!((begun.elapsed(), world.gets()), (Duration::from_millis(100), [1, 3, 3, 3, 3, 0, 0, 0]));
    world.node(1).heal();
    advance(Duration::from_secs(1)).await;
    for _ in 0..3 {
        world.read(info(), 0, 0).await.unwrap();
    }
    assert_eq!(world.gets(), [4, 3, 3, 3, 3, 0, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_known_to_be_down_is_decoded_around() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    world.node(2).set_all(&outage());
    for _ in 0..3 {
        world.read(info(), RUN, RUN + 4095).await.unwrap();
    }
    assert_eq!((world.gets(), world.lookups()), ([3, 1, 3, 3, 3, 0, 0, 0], 1));
}

#[tokio::test(start_paused = true)]
async fn shards_that_fail_at_any_byte_are_replaced_without_a_seam() {
    let faults = [0, 1000, 64_000]
        .into_iter()
        .flat_map(|at| [Fault::Fail(at, unavailable()), Fault::Fail(at, corrupt()), Fault::Short(at + 7)])
        .chain([Fault::Long, Fault::ExtraPiece]);
    for fault in faults {
        let world = CodedWorld::new().await;
        world.code(info(), "4+2");
        world.node(2).set(Call::Get, fault.clone());
        world.node(5).set(Call::Get, Fault::Short(20_500));
        let begun = Instant::now();
        assert_eq!(world.read(info(), 7, 2 * RUN + 7).await, Ok(()), "{fault:?}");
        assert_eq!((begun.elapsed(), world.lookups()), (Duration::ZERO, 1), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn while_a_paused_client_has_the_memory_for_decoding_others_decode_block_by_block() {
    let (run, options) = (300_000, ReadOptions { decode_ahead_bytes: 1_200_000, ..ReadOptions::default() });
    let (world, info) =
        (CodedWorld::reading_with(options).await, BlobInfo { blob: blob(1), length: 4 * run });
    world.remove(&world.code(info, "4+2").shards[0]);
    let calls = async || {
        let before = world.node(3).seen(Call::Get).begun;
        world.read(info, 7, run - 1).await.unwrap();
        world.node(3).seen(Call::Get).begun - before
    };
    assert_eq!(calls().await, 1);
    let paused = world.open(info).await;
    assert_eq!(calls().await, 5);
    drop(paused);
    assert_eq!(calls().await, 1);
}

#[tokio::test(start_paused = true)]
async fn decoding_block_by_block_survives_shards_that_fail_or_stall() {
    let info = BlobInfo { blob: blob(1), length: 4 * 200_000 - 1 };
    // With the second budget, two streams of a run are long and two are short.
    for decode_ahead_bytes in [0, 400_000] {
        for fault in [Fault::Fail(30_000, corrupt()), Fault::Short(70), Fault::Stall(0), Fault::Stall(30_000)]
        {
            let options = ReadOptions { decode_ahead_bytes, ..ReadOptions::default() };
            let world = CodedWorld::reading_with(options).await;
            world.code(info, "4+2");
            [1, 4].into_iter().for_each(|node| world.node(node).set(Call::Get, fault.clone()));
            assert_eq!(world.read(info, 65_535, info.length - 1).await, Ok(()), "{fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_shards_are_hedged() {
    for (stalled, at, hedges) in [(&[1][..], 0, 1), (&[1], 30_000, 1), (&[1, 3], 0, 2)] {
        let world = CodedWorld::new().await;
        world.code(info(), "4+2");
        stalled.iter().for_each(|node| world.node(*node).set(Call::Get, Fault::Stall(at)));
        let begun = Instant::now();
        world.read(info(), 0, RUN - 1).await.unwrap();
        assert_eq!(begun.elapsed(), hedges * Duration::from_millis(100), "{stalled:?} at {at}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_shard_is_still_used_when_the_others_fail() {
    let world = CodedWorld::new().await;
    world.code(info(), "2+1");
    world.node(1).set(Call::Get, Fault::Trickle(Duration::from_millis(300)));
    world.node(3).set(Call::Get, Fault::Fail(3000, unavailable()));
    assert_eq!((world.read(info(), 0, 9999).await, world.lookups()), (Ok(()), 1));
}

#[tokio::test(start_paused = true)]
async fn a_blob_is_not_lost_while_a_node_or_the_index_is_silent() {
    let world = CodedWorld::new().await;
    let stripe = world.code(info(), "4+2");
    stripe.shards[..3].iter().for_each(|shard| world.remove(shard));
    let is_unavailable = async || matches!(world.read_all(info()).await, Err(StorageError::Unavailable(_)));
    let failing = Fault::Refuse(StorageError::Failed("injected".to_owned()));
    for (node, fault) in [(4, Fault::Stall(0)), (6, Fault::Stall(0)), (6, failing.clone()), (8, failing)] {
        world.node(node).set(Call::Get, fault);
        assert!(is_unavailable().await, "node {node}");
        world.node(node).heal();
    }
    world.index.hangs.store(true, Ordering::Relaxed);
    assert!(is_unavailable().await);
    world.index.hangs.store(false, Ordering::Relaxed);

    world.node(6).set_all(&outage());
    world.index.topology.change(|topology| topology.nodes[5].1.state = NodeState::Lost);
    world.loss_check.views.refresh().await.unwrap();
    assert!(matches!(world.read_all(info()).await, Err(StorageError::Corrupt(_))));
    world.replicate(info());
    assert_eq!(world.read_all(info()).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_read_that_needs_nodes_which_are_known_to_be_down_fails_before_its_first_byte() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    let open = async || world.store.get(info(), ByteRange::whole(LENGTH as u64).unwrap()).await.map(drop);
    for node in [4, 5, 6] {
        world.node(node).set_all(&outage());
        world.loss_check.nodes.health().failed(NodeId(node));
    }
    assert!(matches!(open().await, Err(StorageError::Unavailable(_))));
    assert_eq!(world.read(info(), 0, 3 * RUN - 1).await, Ok(()), "this range needs none of them");
    world.node(6).heal();
    assert_eq!(world.read_all(info()).await, Ok(()), "one is back, which nobody knew");

    world.index.topology.change(|topology| {
        topology.nodes[3..6].iter_mut().for_each(|(_, node)| node.state = NodeState::Lost);
    });
    world.loss_check.views.refresh().await.unwrap();
    assert!(matches!(open().await, Err(StorageError::Corrupt(_))));
    world.replicate(info());
    assert_eq!(world.read_all(info()).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_blob_is_not_found() {
    let world = CodedWorld::new().await;
    let stripe = world.code(info(), "4+2");
    world.read(info(), 0, 0).await.unwrap();
    world.index.rows.lock().unwrap().clear();
    stripe.shards.iter().for_each(|shard| world.remove(shard));
    assert_eq!(world.read_all(info()).await, Err(StorageError::NotFound));
}

#[tokio::test(start_paused = true)]
async fn a_read_follows_shards_that_are_recoded_onto_a_new_node() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    let mut reader = world.open(info()).await;
    let first = reader.try_next().await.unwrap().unwrap();
    world.index.topology.change(|topology| topology.nodes.push(record(NodeId(9), NodeState::Active)));
    let stripe = world.commit(blob(1), world.write_shards(info(), "2+1", 7));
    world.remove(&stripe.shards[1]);
    finish(first, reader).await;
    assert_eq!(world.lookups(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_read_continues_from_shards_when_the_replicas_are_deleted() {
    for world in [CodedWorld::new().await, CodedWorld::unaware().await] {
        world.replicate(info());
        world.node(7).set(Call::Get, Fault::Fail(100_000, StorageError::NotFound));
        let mut reader = world.open(info()).await;
        let first = reader.try_next().await.unwrap().unwrap();
        world.code(info(), "4+2");
        [7, 8].into_iter().for_each(|node| world.node(node).remove(blob(1)));
        finish(first, reader).await;
        assert_eq!(world.gets()[..6], [0, 1, 1, 1, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_hanging_replica_does_not_hide_that_the_blob_was_coded() {
    let world = CodedWorld::new().await;
    world.replicate(info());
    world.read(info(), 0, 0).await.unwrap();
    world.code(info(), "4+2");
    world.node(7).remove(blob(1));
    world.node(8).set(Call::Get, Fault::Stall(0));
    let begun = Instant::now();
    assert_eq!((world.read_all(info()).await, begun.elapsed()), (Ok(()), Duration::from_secs(2)));
}

#[tokio::test(start_paused = true)]
async fn a_stale_row_does_not_keep_reads_degraded() {
    let mut world = CodedWorld::new().await;
    let mut stripe = world.code(info(), "2+1");
    world.read(info(), 0, 0).await.unwrap();
    let (old, new) = (stripe.shards[0], world.write_shards(info(), "2+1", 4).shards[0]);
    stripe.shards[0] = new;
    world.index.rows.lock().unwrap().insert(blob(1), stripe.clone());
    world.remove(&old);
    for _ in 0..3 {
        world.read(info(), 0, 0).await.unwrap();
    }
    assert_eq!((world.gets(), world.lookups()), ([2, 1, 1, 2, 0, 0, 0, 0], 2));
    assert_eq!(world.reports(), [Damage { node: NodeId(1), blob: old.blob() }]);

    // A dead node reports no miss, so the row has to expire.
    world.node(4).set_all(&outage());
    stripe.shards[0] = world.write_shards(info(), "2+1", 5).shards[0];
    world.index.rows.lock().unwrap().insert(blob(1), stripe);
    advance(Duration::from_secs(61)).await;
    world.read(info(), 0, 0).await.unwrap();
    assert_eq!(world.gets(), [2, 1, 1, 2, 1, 0, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn rows_are_looked_up_ahead_and_lookups_are_shared() {
    let world = CodedWorld::new().await;
    // One small stripe stands in for each full blob.
    let stripe = world.write_shards(info(), "2+1", 1);
    let chunk = |chunk| BlobInfo { blob: BlobId { chunk, ..blob(1) }, length: CHUNK_BYTES };
    world.index.rows.lock().unwrap().extend((0..40).map(|at| (chunk(at).blob, stripe.clone())));
    for at in 0..40 {
        let reads = (0..3).map(|_| world.store.get(chunk(at), ByteRange { first: 0, last: 0 }));
        assert!(join_all(reads).await.iter().all(Result::is_ok));
    }
    assert_eq!((world.lookups(), world.gets()), (3, [120, 0, 0, 0, 0, 0, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn a_slow_lookup_still_serves_the_following_blobs() {
    let world = CodedWorld::new().await;
    let stripe = world.write_shards(info(), "2+1", 1);
    let chunk = |chunk| BlobInfo { blob: BlobId { chunk, ..blob(1) }, length: CHUNK_BYTES };
    world.index.rows.lock().unwrap().extend((0..16).map(|at| (chunk(at).blob, stripe.clone())));
    *world.index.delay.lock().unwrap() = Duration::from_millis(1500);
    for at in 0..16 {
        assert!(world.store.get(chunk(at), ByteRange { first: 0, last: 0 }).await.is_ok());
    }
    assert_eq!(world.lookups(), 2, "only the first blob misses its replicas and asks again");
}

#[tokio::test(start_paused = true)]
async fn unreachable_replicas_cost_a_query_only_once_coding_was_on() {
    let world = CodedWorld::unaware().await;
    [7, 8].into_iter().for_each(|node| world.node(node).set_all(&outage()));
    assert_eq!((world.read_all(info()).await, world.lookups()), (Err(unavailable()), 0));

    // The read begins with a view that does not know of this.
    world.index.ever_on.store(true, Ordering::Relaxed);
    world.index.topology.change(|_| {});
    world.code(info(), "4+2");
    assert_eq!(world.read_all(info()).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn blobs_that_can_not_be_coded_cost_no_query() {
    let small = BlobInfo { blob: blob(1), length: Code::BLOB_BYTES_MIN - 1 };
    for (world, info) in [(CodedWorld::new().await, small), (CodedWorld::unaware().await, info())] {
        world.replicate(info);
        assert_eq!((world.read_all(info).await, world.lookups()), (Ok(()), 0));
    }
}

#[tokio::test(start_paused = true)]
async fn replicas_are_read_without_the_index() {
    let world = CodedWorld::new().await;
    world.replicate(info());
    world.index.hangs.store(true, Ordering::Relaxed);
    let begun = Instant::now();
    for _ in 0..2 {
        assert_eq!((world.read_all(info()).await, begun.elapsed()), (Ok(()), Duration::from_secs(1)));
    }
}

#[tokio::test(start_paused = true)]
async fn failing_disks_are_no_verdict_on_a_blob_whose_row_is_unknown() {
    let world = CodedWorld::new().await;
    world.code(info(), "4+2");
    world.index.hangs.store(true, Ordering::Relaxed);
    for node in 1..=8 {
        world.node(node).set(Call::Get, Fault::Refuse(StorageError::Failed("injected".to_owned())));
    }
    assert!(matches!(world.read_all(info()).await, Err(StorageError::Unavailable(_))));
}

#[tokio::test(start_paused = true)]
async fn recovery_joins_the_right_shards_and_has_the_wrong_ones_rebuilt() {
    let mut world = CodedWorld::unaware().await;
    let stripe = world.code(info(), "4+2");
    let spoil = |world: &CodedWorld, number: usize| {
        let (shard, node) = (stripe.shards[number].blob(), world.node(number as u64 + 1));
        let mut bytes = node.stored(shard).unwrap().to_vec();
        bytes[5] ^= 1;
        node.insert(shard, bytes.into());
    };
    let recover = async |world: &CodedWorld| {
        let check = Box::new(|bytes: Bytes| bytes == content(blob(1), LENGTH));
        world.store.recover(blob(1), LENGTH as u64, check).await.map(|bytes| bytes.len())
    };
    spoil(&world, 0);
    spoil(&world, 4);
    world.node(6).set_all(&outage());
    assert!(matches!(recover(&world).await, Err(StorageError::Unavailable(_))));
    world.node(6).heal();
    assert_eq!(recover(&world).await, Ok(LENGTH));
    let tasks = world.tasks.wait_for(|tasks| !tasks.is_empty()).await.unwrap().clone();
    let [task] = &tasks[..] else { panic!("{tasks:?}") };
    assert_eq!((&task.seen, &task.replace[..], task.purpose), (&stripe, &[0, 4][..], StripePurpose::Repair));
    assert!((1..=8).all(|node| world.node(node).seen(Call::Delete).begun == 0));

    spoil(&world, 1);
    assert!(matches!(recover(&world).await, Err(StorageError::Corrupt(_))));
}

#[tokio::test(start_paused = true)]
async fn a_blob_with_k_intact_shards_is_never_lost() {
    for step in [LossStep::Find, LossStep::Accept] {
        let world = CodedWorld::unaware().await;
        let absent = BlobInfo { blob: blob(2), length: 1 };
        let lost = async || world.loss_check.lost(step, vec![info(), absent]).await;
        let stripe = world.code(info(), "4+2");
        stripe.shards[..2].iter().for_each(|shard| world.remove(shard));
        assert_eq!(lost().await.unwrap(), [blob(2)]);
        world.remove(&stripe.shards[5]);
        assert_eq!(lost().await.unwrap(), [blob(1), blob(2)]);

        world.node(6).set_all(&outage());
        assert!(matches!(lost().await, Err(Undecided::Node(NodeId(6), _))));
        world.node(6).heal();
        // The shards move after the check has read their row.
        world.index.next_rows.lock().unwrap().insert(blob(1), world.write_shards(info(), "2+1", 1));
        assert_eq!(lost().await.unwrap(), [blob(2)]);
    }
}
