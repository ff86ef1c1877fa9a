//! Taking disks away from a stopped node.

use crate::support::node::{Node, blobs_on, put};
use crate::support::{World, replica, runtime};
use esker_env::{Disk as _, DiskOperation, Fault, FaultDuration, SeededRandom, SimDisk};
use esker_rpc::{Storage as _, Wholeness};
use esker_storage::contract::{blob, content, read_all};
use esker_storage::{IndexStart, Release, ReleaseError, has_data_disks};
use std::io::ErrorKind;
use std::sync::Arc;

const BLOBS: u64 = 16;
const LENGTH: u64 = 3000;

/// A stopped node with three disks, which all have blobs.
async fn filled() -> Node {
    let node = Node::with_disks(3);
    let store = node.open();
    for number in 0..BLOBS {
        put(&store, number, LENGTH).await.unwrap();
    }
    assert!(blobs_on(&store, 1).await > 0 && blobs_on(&store, 2).await > 0);
    store.close().await.unwrap();
    node
}

fn on(disk: SimDisk, node: &Node) -> Node {
    let world =
        World { disk: Arc::new(disk.clone()), engine: replica(&*node.world.engine), ..node.world.clone() };
    Node { world, disk, ..node.clone() }
}

async fn release(node: &Node) -> Result<(), ReleaseError> {
    Release::prepare(&node.opening(IndexStart::Recover), &node.data_dirs).await?.run().await
}

async fn assert_whole(node: &Node) {
    let store = node.open();
    assert_eq!(store.usage().await.unwrap().wholeness, Wholeness::Whole);
    for number in 0..BLOBS {
        assert!(read_all(&store, blob(number), LENGTH).await.as_deref() == Ok(&content(number, LENGTH)[..]));
    }
}

#[test]
fn after_a_failure_and_a_power_cut_at_any_step_a_second_run_finishes() {
    use DiskOperation::{Remove, Rename, Sync, SyncDir, Write};
    runtime().block_on(async {
        let filled = filled().await;
        for operation in [Write, Sync, SyncDir, Rename, Remove] {
            for after in 0.. {
                let node = on(filled.disk.copy(), &filled);
                let opening = node.opening(IndexStart::Recover);
                let first = Release::prepare(&opening, &node.data_dirs).await.unwrap();
                let duration = FaultDuration::Forever;
                node.disk.inject(Fault { operation, after, kind: ErrorKind::Other, duration });
                let is_done = first.run().await.is_ok();
                drop(first);
                let mut node = on(node.disk.power_cut(&SeededRandom::new(after)), &node);
                // The index is a cache, and a power cut takes its last changes.
                if after % 2 == 1 && !is_done {
                    node.world = node.world.without_index();
                }
                release(&node).await.unwrap_or_else(|error| panic!("{operation} after {after}: {error}"));
                for dir in std::mem::take(&mut node.data_dirs) {
                    assert!(node.disk.list(&dir).unwrap().iter().all(|entry| entry.name == "lock"));
                }
                assert!(!has_data_disks(&node.disk, &node.world.data_dir()).unwrap());
                assert_whole(&node).await;
                if is_done {
                    assert!(after > 0, "no {operation} failed");
                    break;
                }
            }
        }
    });
}

#[test]
fn no_disk_is_erased_while_one_has_a_blob_that_cannot_be_read() {
    runtime().block_on(async {
        let node = filled().await;
        let first = Release::prepare(&node.opening(IndexStart::Recover), &node.data_dirs).await.unwrap();
        node.fail(2, DiskOperation::Read, FaultDuration::Once);
        assert!(matches!(first.run().await, Err(ReleaseError::Unreadable { blobs: 1, .. })));
        drop(first);
        assert_whole(&on(node.disk.after_kill(), &node)).await;
    });
}

#[test]
fn a_disk_of_another_node_is_not_erased() {
    runtime().block_on(async {
        let mut node = filled().await;
        let mut other = Node { data_dirs: vec!["/other-disk".into()], ..node.clone() };
        other.world = World { root: "/other".into(), ..other.world.without_index() };
        drop(other.open());
        node.data_dirs.extend(other.data_dirs);
        let error = release(&node).await.unwrap_err().to_string();
        assert!(error.contains("/other-disk") && error.contains("belongs to node"), "{error}");
    });
}
