//! Reads that find no replica: which of them are recorded as a loss, and what clients get once it is accepted.

use crate::bytes;
use crate::support::World;
use crate::support::people::user_with;
use esker_index::command::{CommandBody, DataCommand, RecordLoss};
use esker_index::records::LossState;
use esker_rpc::StorageError;
use esker_types::{BlobId, FormatLevel};

async fn world_with(size: usize) -> World {
    let world = World::with_bucket_at(FormatLevel::NEWEST, None).await;
    world.put("/bucket/key", bytes(size)).send().await.expect(200);
    world
}

fn recorded(world: &World) -> Vec<BlobId> {
    let blobs = |(_, body)| match body {
        CommandBody::Data(DataCommand::RecordLoss(RecordLoss { state: LossState::Found, blobs })) => blobs,
        _ => Vec::new(),
    };
    world.metadata.applied().into_iter().flat_map(blobs).collect()
}

#[tokio::test]
async fn a_missing_blob_is_recorded_once_and_an_unreachable_one_never() {
    let world = world_with(1 << 20).await;
    world.storage.fail_reads([StorageError::Unavailable("injected".to_owned())]);
    assert_eq!(world.get("/bucket/key").send().await.error(), (503, "ServiceUnavailable"));
    assert_eq!(recorded(&world), []);
    let (blob, _) = world.storage.blobs()[0];
    world.storage.remove(blob);
    for _ in 0..2 {
        assert_eq!(world.get("/bucket/key").send().await.error(), (500, "InternalError"));
        assert_eq!(recorded(&world), [blob]);
    }
}

#[tokio::test]
async fn a_download_that_outlives_its_version_is_no_loss() {
    // More blobs than the gateway and the sockets hold ahead of the client.
    const SIZE: usize = (24 << 20) + 1;
    for is_deleted in [false, true] {
        let world = world_with(SIZE).await;
        let mut connection = world.connect().await;
        connection.write(&world.get("/bucket/key").head(None)).await;
        assert_eq!(connection.head().await.unwrap().0, 200);
        if is_deleted {
            world.request("DELETE", "/bucket/key").send().await.expect(204);
        }
        world.storage.remove(world.storage.blobs()[3].0);
        assert!(connection.rest().await.len() < SIZE);
        assert_eq!(recorded(&world).is_empty(), is_deleted);
    }
}

#[tokio::test]
async fn an_accepted_loss_explains_failed_reads_and_copies_and_hides_no_data() {
    let world = world_with(1 << 20).await;
    let (blob, _) = world.storage.blobs()[0];
    world.metadata.before_read(RecordLoss { state: LossState::Accepted, blobs: vec![blob] });
    assert!(world.get("/bucket/key").send().await.expect(200).body == bytes(1 << 20));
    let copy = || world.request("PUT", "/bucket/copy").header("x-amz-copy-source", "bucket/key");
    copy().send().await.expect(200);

    world.storage.remove(blob);
    assert_eq!(world.get("/bucket/key").send().await.error(), (410, "DataLost"));
    assert_eq!(copy().send().await.error(), (410, "DataLost"));
    world.request("HEAD", "/bucket/key").send().await.expect(200);
    world.get("/bucket/copy").send().await.expect(200);
    assert_eq!(recorded(&world), []);
}

// access 7
#[tokio::test]
async fn no_policy_lets_a_user_accept_a_loss() {
    let world = world_with(1).await;
    let keys = user_with(&world, "admin", "*").await;
    let request = world.request("POST", "/_esker/AcceptDataLoss?step=accept&blobs=1.0.5");
    let reply = request.signed_by(&keys).send().await;
    assert!(reply.status == 403 && reply.text().contains("Only the root account"), "{}", reply.text());
}
