//! Replicas that only their reader knows to be wrong.

use crate::support::{Call, World, blob, content, outage, state};
use bytes::Bytes;
use esker_rpc::{BlobStore as _, StorageError};

const LENGTH: usize = 12_345;

async fn recover(world: &World) -> Result<Bytes, StorageError> {
    world.store.recover(blob(1), LENGTH as u64, Box::new(|bytes| bytes == content(blob(1), LENGTH))).await
}

/// The first replica has other bytes, and the second too few.
fn damage(world: &World) {
    world.everywhere(blob(1), LENGTH);
    world.node(1).insert(blob(1), vec![0; LENGTH].into());
    world.node(2).insert(blob(1), content(blob(1), LENGTH - 1));
}

fn deletions(world: &World) -> [usize; 3] {
    [1, 2, 3].map(|node| world.node(node).seen(Call::Delete).begun)
}

#[tokio::test(start_paused = true)]
async fn wrong_replicas_are_replaced_only_once_a_right_one_was_read() {
    let world = World::new(3).await;
    damage(&world);
    world.node(3).set_all(&outage());
    assert!(matches!(recover(&world).await, Err(StorageError::Unavailable(_))));
    world.node(3).heal();
    world.node(3).remove(blob(1));
    assert!(matches!(recover(&world).await, Err(StorageError::Corrupt(_))));
    assert_eq!(deletions(&world), [0, 0, 0]);

    damage(&world);
    assert!(recover(&world).await == Ok(content(blob(1), LENGTH)));
    assert_eq!((deletions(&world), world.holders(blob(1), LENGTH)), ([1, 1, 0], vec![1, 2, 3]));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_while_the_blob_moves() {
    let world = World::placed(4, vec![state(0, 2, &[1, 2, 3], &[1, 2, 4])]).await;
    damage(&world);
    assert!(recover(&world).await == Ok(content(blob(1), LENGTH)));
    assert_eq!(deletions(&world), [0, 0, 0]);
}
